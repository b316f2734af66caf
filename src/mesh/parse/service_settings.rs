//! Parses and validates the keys of a service that describe its application and its data.

use super::raw::application::OrTable;
use super::service::{Draft, Drafts};
use super::{
    application, assets, caches, container, copies, drain, follows, persist, raw, renamed, setup,
    stopped,
};
use crate::mesh::Service;
use crate::mesh::application::Process;
use crate::mesh::diagnostics::span::{At, Problem, Span};

/// The limit on the entries of `persist`, `caches` and `assets`. The machine checks each entry on every send.
pub(super) const MAX_ENTRIES: usize = 64;

pub(super) fn read(raw: &raw::Service, service: &mut Service, problems: &mut Vec<Problem>) {
    service.application = application::read(raw, problems);
    service.setup = setup::read(raw, problems);
    let paths = limited("persist", &raw.persist, problems);
    service.persist = match raw.image {
        Some(_) => persist::read(
            &container::directories("persist", paths, problems),
            problems,
        ),
        None => persist::read(paths, problems),
    };
    service.caches = caches::read(limited("caches", &raw.caches, problems), problems);
    let assets = limited("assets", &raw.assets, problems);
    service.assets = match raw.image {
        Some(_) => assets::read_in_container(assets, &service.persist, problems),
        None => assets::read(assets, &service.persist, problems),
    };
    service.caches.extend(assets::caches(&service.assets));
    let mut processes = service.application.run.values();
    service.has_fixed_port = raw.web.as_ref().is_some_and(|web| web.value.port.is_some())
        || processes.any(|process| process.socket.is_some());
    service.stopped = raw.stopped.iter().cloned().collect();
    service.counts = copies::read(raw, problems);
    for (name, entry) in &raw.run {
        let process = service.application.run.get(name);
        if let OrTable::Table(table) = &entry.value
            && table.everywhere.as_ref().is_some_and(|flag| flag.value)
            && process.is_some_and(Process::only_schedules)
        {
            service.everywhere.insert(name.clone());
        }
    }
    service.is_private = raw.private;
    service.drain = (raw.drain.as_ref()).and_then(|table| drain::read(table, problems));
    service.follows.clone_from(&raw.follows);
    let former_names = raw.renamed_from.iter().flat_map(|names| names.as_slice());
    service.renamed_from = former_names.cloned().collect();
}

/// The checks that need a service's files or other services.
pub(crate) fn validate(drafts: &Drafts<'_>, problems: &mut Vec<Problem>) {
    for draft in drafts.values() {
        application::validate(draft, problems);
        container::validate(draft, problems);
        persist::validate(draft, problems);
        stopped::validate(draft, problems);
        copies::validate(draft, problems);
        validate_private(draft, problems);
        setup::validate_redis_data(draft, problems);
    }
    follows::validate(drafts, problems);
    renamed::validate(drafts, problems);
    drain::validate(drafts, problems);
}

fn validate_private(draft: &Draft<'_>, problems: &mut Vec<Problem>) {
    if draft.service.is_private == Some(true) && draft.service.application.user.is_none() {
        let message = "`private = true` requires `user`, who may still read the directory";
        problems.push(Problem::bare(span_of(draft, "private"), message));
    }
}

pub(super) fn limited<'a>(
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
pub(super) fn span_of(draft: &Draft<'_>, key: &str) -> Span {
    let value = draft.table.and_then(|table| table.get(key));
    value.map_or(draft.span, |value| value.span())
}
