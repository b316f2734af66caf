//! Turns `data` on for a Redis that has a job queue.

use std::collections::BTreeSet;

use super::container::declares;
use super::service::Drafts;
use crate::kinds::{Provider, Wants};

/// Runs after `consumes` is read.
pub(crate) fn protect(drafts: &mut Drafts<'_>) {
    let services = drafts.values().map(|draft| &draft.service);
    let consumed = services
        .filter(|service| !service.nodes.is_empty())
        .flat_map(|service| &service.consumes);
    let queues = consumed.filter_map(|(provider, consumption)| match &consumption.wants {
        Wants::Redis(wants) => wants.job_framework().map(|_| provider.clone()),
        _ => None,
    });
    for name in queues.collect::<BTreeSet<_>>() {
        let Some(draft) = drafts.get_mut(&name) else {
            continue;
        };
        // With `data`, backups and moves would carry the keys instead of the `persist` paths.
        let is_possible = !declares(draft, "provides", "data")
            && draft.service.obstacle_to_redis_data().is_none()
            && draft.service.renamed_from.is_empty()
            && draft.service.persist.is_empty();
        if let Some(provides) = draft.service.provides.as_mut().filter(|_| is_possible)
            && let Provider::Redis(redis) = &mut provides.provider
        {
            redis.enable_data();
            draft.service.has_default_data = true;
        }
    }
}
