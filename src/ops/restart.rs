//! Prepares the push of `grid restart`.

use std::collections::BTreeSet;

use crate::store::{Change, State};
use crate::types::{NodeName, ServiceName};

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
