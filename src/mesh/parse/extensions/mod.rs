//! Parses and validates the keys that are kept in [`Extensions`](crate::mesh::Extensions).

mod application;
mod become_password;
mod caches;
mod follows;
mod persist;
pub(super) mod setup;

use super::items::Items;
use super::raw;
use super::service::{Draft, Drafts};
use crate::mesh::diagnostics::span::{At, Problem, Span};
use crate::mesh::model::extensions::{NodeExtensions, ServiceExtensions};

/// The limit on the entries of `persist` and of `caches`. The machine checks each entry on every send.
const MAX_ENTRIES: usize = 64;

pub(crate) fn service(raw: &raw::Service, problems: &mut Vec<Problem>) -> ServiceExtensions {
    ServiceExtensions {
        application: application::read(raw, problems),
        setup: setup::read(raw, problems),
        persist: persist::read(limited("persist", &raw.persist, problems), problems),
        caches: caches::read(limited("caches", &raw.caches, problems), problems),
        follows: raw.follows.clone(),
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
        sync_timeout: (raw.sync_timeout.as_ref()).map_or(default.sync_timeout, |limit| limit.0),
    }
}

/// The checks that need a service's files or other services.
pub(crate) fn validate(drafts: &Drafts<'_>, problems: &mut Vec<Problem>) {
    for draft in drafts.values() {
        application::validate(draft, problems);
        persist::validate(draft, problems);
    }
    follows::validate(drafts, problems);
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
