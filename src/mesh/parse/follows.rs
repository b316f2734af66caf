//! Validates `follows`.

use super::read_error::nearest_of_many;
use super::service::Drafts;
use super::service_settings::span_of;
use crate::mesh::diagnostics::span::Problem;
use crate::mesh::model::dependency_graph::Graph;
use crate::types::ServiceName;

/// Reports unknown services and cycles.
pub(super) fn validate(drafts: &Drafts<'_>, problems: &mut Vec<Problem>) {
    for draft in drafts.values() {
        let leader = draft.service.follows.as_ref();
        let Some(unknown) = leader.filter(|leader| !drafts.contains_key(*leader)) else {
            continue;
        };
        let names = drafts.keys().map(ServiceName::as_str);
        let hint = match nearest_of_many(unknown.as_str(), names, problems.len()) {
            Some(near) => format!("did you mean \"{near}\"?"),
            None => format!("declare `[services.{unknown}]`, or remove `follows`"),
        };
        let message = format!("unknown service {unknown}");
        problems.push(Problem::new(span_of(draft, "follows"), message, hint));
    }
    // A follower starts after its leader, so the leader cannot wait for an account of the follower.
    let graph = Graph::new(drafts.iter().map(|(name, draft)| {
        let awaited = draft
            .service
            .consumes
            .iter()
            .filter(|(_, consumption)| consumption.wait);
        (
            name,
            awaited
                .map(|(provider, _)| provider)
                .chain(&draft.service.follows),
        )
    }));
    for cycle in graph.cycles() {
        let names: Vec<&ServiceName> = cycle.iter().chain(cycle.first()).copied().collect();
        let followers: Vec<_> = (cycle.iter().zip(names.iter().skip(1)))
            .filter_map(|(name, next)| {
                drafts
                    .get(*name)
                    .filter(|draft| draft.service.follows.as_ref() == Some(*next))
            })
            .collect();
        let Some(first) = followers.first() else {
            continue; // reported as a dependency cycle
        };
        let names: Vec<&str> = names.iter().map(|name| name.as_str()).collect();
        let (keys, hint) = if followers.len() == cycle.len() {
            (
                "`follows` forms",
                "remove `follows` from the service that migrates",
            )
        } else {
            (
                "`follows` and `consumes` form",
                "remove `follows`, or consume the follower with `wait = false`",
            )
        };
        let message = format!("{keys} a cycle: {}", names.join(" -> "));
        problems.push(Problem::new(span_of(first, "follows"), message, hint));
    }
}
