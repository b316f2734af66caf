//! Parses and validates the keys that are kept in [`Extensions`](crate::mesh::Extensions).

pub(super) mod application;
mod assets;
mod become_password;
mod caches;
pub(crate) mod container;
mod dependencies;
mod devices;
mod drain;
pub(crate) mod firewall;
mod follows;
pub(crate) mod image;
mod persist;
pub(crate) mod renamed;
mod runtime;
pub(crate) mod setup;
mod stopped;
pub(crate) mod tunnel;
pub(crate) mod web;

use super::items::Items;
use super::raw;
use super::service::{Draft, Drafts};
use crate::mesh::diagnostics::span::{At, Problem, Span};
use crate::mesh::model::extensions::{NodeExtensions, ServiceExtensions};

/// The limit on the entries of `persist`, `caches` and `assets`. The machine checks each entry on every send.
const MAX_ENTRIES: usize = 64;

pub(crate) fn service(raw: &raw::Service, problems: &mut Vec<Problem>) -> ServiceExtensions {
    let application = application::read(raw, problems);
    let setup = setup::read(raw, problems);
    let paths = limited("persist", &raw.persist, problems);
    let persist = match raw.image {
        Some(_) => persist::read(
            &container::directories("persist", paths, problems),
            problems,
        ),
        None => persist::read(paths, problems),
    };
    let mut caches = caches::read(limited("caches", &raw.caches, problems), problems);
    let assets = limited("assets", &raw.assets, problems);
    let assets = match raw.image {
        Some(_) => assets::read_in_container(assets, &persist, problems),
        None => assets::read(assets, &persist, problems),
    };
    caches.extend(assets::caches(&assets));
    let has_fixed_port = raw.web.as_ref().is_some_and(|web| web.value.port.is_some())
        || application
            .run
            .values()
            .any(|process| process.socket.is_some());
    ServiceExtensions {
        has_local_balancer: false,
        application,
        setup,
        persist,
        caches,
        stopped: raw.stopped.iter().cloned().collect(),
        gitignore_sources: Vec::new(),
        assets,
        drain: (raw.drain.as_ref()).and_then(|table| drain::read(table, problems)),
        follows: raw.follows.clone(),
        renamed_from: raw
            .renamed_from
            .iter()
            .flat_map(|names| names.as_slice())
            .cloned()
            .collect(),
        default_databases: Default::default(),
        untested_providers: Default::default(),
        has_fixed_port,
        route: None,
        image_source: None,
        is_administered_inside: false,
        min_test_timeout: std::time::Duration::ZERO,
    }
}

/// `raw` includes the machine's defaults.
pub(crate) fn node(
    raw: &raw::Node,
    items: &Items<'_>,
    problems: &mut Vec<Problem>,
) -> NodeExtensions {
    let default = NodeExtensions::default();
    NodeExtensions {
        become_password: become_password::read(raw, items, problems),
        firewall: firewall::read(raw, problems),
        runtime_mirrors: runtime::mirrors(raw, problems),
        sync_timeout: (raw.sync_timeout.as_ref()).map_or(default.sync_timeout, |limit| limit.0),
    }
}

/// The checks that need a service's files or other services.
pub(crate) fn validate(drafts: &Drafts<'_>, problems: &mut Vec<Problem>) {
    for draft in drafts.values() {
        application::validate(draft, problems);
        container::validate(draft, problems);
        persist::validate(draft, problems);
        stopped::validate(draft, problems);
        setup::validate_redis_data(draft, problems);
    }
    follows::validate(drafts, problems);
    renamed::validate(drafts, problems);
    drain::validate(drafts, problems);
}

fn limited<'a>(
    key: &str,
    entries: &'a [At<String>],
    problems: &mut Vec<Problem>,
) -> &'a [At<String>] {
    if let Some(excess) = entries.get(MAX_ENTRIES) {
        let message = format!("`{key}` may have at most {MAX_ENTRIES} entries");
        problems.push(Problem::bare(excess.span, message));
    }
    entries.get(..MAX_ENTRIES).unwrap_or(entries)
}

/// The span of the value of a service's `key`.
fn span_of(draft: &Draft<'_>, key: &str) -> Span {
    let value = draft.table.and_then(|table| table.get(key));
    value.map_or(draft.span, |value| value.span())
}
