//! Validates `follows`.

use super::span_of;
use crate::mesh::diagnostics::span::Problem;
use crate::mesh::model::dependency_graph::Graph;
use crate::mesh::parse::read_error::nearest_of_many;
use crate::mesh::parse::service::Drafts;
use crate::types::ServiceName;

/// Reports unknown services and cycles.
pub(super) fn validate(drafts: &Drafts<'_>, problems: &mut Vec<Problem>) {
    for draft in drafts.values() {
        let leader = draft.extensions.follows.as_ref();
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
    let edges = drafts.iter();
    let graph = Graph::new(edges.map(|(name, draft)| (name, draft.extensions.follows.iter())));
    for cycle in graph.cycles() {
        let Some(first) = cycle.first().and_then(|name| drafts.get(*name)) else {
            continue;
        };
        let names = cycle.iter().chain(cycle.first());
        let names: Vec<&str> = names.map(|name| name.as_str()).collect();
        problems.push(Problem::new(
            span_of(first, "follows"),
            format!("`follows` forms a cycle: {}", names.join(" -> ")),
            "remove `follows` from the service that migrates",
        ));
    }
}
