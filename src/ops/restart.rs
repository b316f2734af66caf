//! Prepares the push of `grid restart`.

use std::collections::BTreeSet;

use jiff::civil::Date;

use crate::compose::Composer;
use crate::mesh::Mesh;
use crate::push::{Difference, Reason, survey};
use crate::store::{Change, State};
use crate::types::{NodeName, ServiceName};

/// The machines to which a push would deliver more than a restart.
pub(crate) fn with_pending_changes(
    composer: &Composer,
    mesh: &Mesh,
    state: &State,
    today: Date,
) -> Vec<NodeName> {
    let is_change = |reason: &Reason| match reason {
        Reason::Differs(differences) => {
            (differences.iter()).any(|difference| !matches!(difference, Difference::Again { .. }))
        }
        // A failed restart leaves this behind, and the push only asks the machine for its state.
        Reason::Uncertain => false,
        _ => true,
    };
    let is_held = |node: &NodeName| {
        let node = mesh.nodes.get(node);
        node.is_some_and(|node| node.hold_in_force(today).is_some())
    };
    survey(composer, &state.world(mesh))
        .into_iter()
        .filter(|(node, summary)| !is_held(node) && summary.reasons.iter().any(is_change))
        .map(|(node, _)| node)
        .collect()
}

/// The changes that make the next push apply `service` again on `nodes`.
pub(crate) fn changes(
    state: &State,
    service: &ServiceName,
    nodes: &BTreeSet<NodeName>,
) -> Vec<Change> {
    let change = |node: &NodeName| {
        let mut machine = state.fleet.get(node)?.clone();
        machine.holds(service)?;
        machine.force_reapply([service]);
        Some(Change::Machine(node.clone(), machine))
    };
    nodes.iter().filter_map(change).collect()
}
