//! Tells two names of one machine from a clone. A clone copies every identity, so only a fresh mark can.

use std::collections::{BTreeMap, BTreeSet};

use crate::delivery::Secrets;
use crate::delivery::traffic::Operation;
use crate::push::inputs::Inputs;
use crate::push::planner::Planner;
use crate::state::sent::Fleet;
use crate::types::NodeName;

/// For each of `nodes` that answered: the names that share its root, including its own.
fn names_of(
    inputs: &Inputs<'_>,
    nodes: &BTreeSet<NodeName>,
) -> BTreeMap<NodeName, BTreeSet<NodeName>> {
    let targets: Vec<_> = nodes
        .iter()
        .filter_map(|node| inputs.target(node))
        .collect();
    let run = |operation| {
        inputs
            .remote
            .machines
            .run(operation, &targets, &Secrets::default())
    };
    let file = format!(".names-{:016x}", rand::random::<u64>());
    let mut names = BTreeMap::<_, BTreeSet<_>>::new();
    for (node, answer) in run(Operation::AppendName(&file)) {
        // A machine that does not answer fails in its send.
        for other in answer
            .unwrap_or_default()
            .lines()
            .filter_map(|line| nodes.get(line))
        {
            names.entry(other.clone()).or_default().insert(node.clone());
            names.entry(node.clone()).or_default().insert(other.clone());
        }
    }
    run(Operation::RemoveNames(&file));
    names
}

/// Whether both machines answered, and each has a root of its own.
pub(in crate::push) fn are_distinct(inputs: &Inputs<'_>, one: &NodeName, other: &NodeName) -> bool {
    let names = names_of(inputs, &BTreeSet::from([one.clone(), other.clone()]));
    names.len() == 2 && names.values().all(|names| names.len() == 1)
}

/// Maps each second name of a machine, which a take-over would let through, to its first. `before` precedes the queries.
pub(in crate::push) fn find_aliases(
    planner: &Planner<'_>,
    before: &Fleet,
) -> BTreeMap<NodeName, NodeName> {
    let first_name = |(node, names): (NodeName, BTreeSet<NodeName>)| {
        let held = planner
            .state
            .fleet
            .get(&node)
            .and_then(|machine| machine.token);
        let had_token = |name: &NodeName| {
            held.zip(before.get(name))
                .is_some_and(|(held, machine)| machine.took(&held))
        };
        let first = names.into_iter().min_by_key(|name| !had_token(name))?;
        (first != node).then_some((node, first))
    };
    let names = names_of(planner.inputs, &planner.possible_aliases());
    names.into_iter().filter_map(first_name).collect()
}
