//! Finds the machines that share a token, which only two names of one machine and a cloned disk can.

use std::collections::{BTreeMap, BTreeSet};

use super::steps::DetectClone;
use crate::push::failures::Problem;
use crate::push::failures::fence_owner::FenceOwner;
use crate::push::planner::Planner;
use crate::types::NodeName;

impl Planner<'_> {
    /// The machines of a take-over that have the same token as another one, or like it have none.
    pub fn possible_aliases(&self) -> BTreeSet<NodeName> {
        let mut by_token = BTreeMap::<_, Vec<_>>::new();
        for node in self
            .mesh
            .nodes
            .keys()
            .filter(|node| self.is_reachable(node))
        {
            let token = self.state.fleet.get(node).and_then(|machine| machine.token);
            if token.is_some() || self.options.takes_over(node) {
                by_token
                    .entry(token.map(|token| token.to_string()))
                    .or_default()
                    .push(node.clone());
            }
        }
        by_token
            .into_values()
            .filter(|nodes| nodes.len() > 1)
            .flatten()
            .collect()
    }

    pub fn detect_clones(&self) -> Vec<DetectClone> {
        let failed = self.progress.failed.iter();
        failed
            .filter_map(|(node, problem)| self.clone_step(node, problem))
            .collect()
    }

    fn clone_step(&self, node: &NodeName, problem: &Problem) -> Option<DetectClone> {
        let Problem::Fenced {
            held,
            whose: FenceOwner::OtherMachine(other),
            ..
        } = problem
        else {
            return None;
        };
        // A release at a former location is a leftover.
        let mut former = self
            .state
            .fleet
            .get(other)
            .into_iter()
            .flat_map(|machine| &machine.former);
        let is_leftover = held.is_some_and(|held| former.any(|former| former.took(&held)));
        let may_be_clone =
            !is_leftover && !self.options.takes_over(node) && self.mesh.nodes.contains_key(other);
        may_be_clone.then(|| DetectClone {
            node: node.clone(),
            original: other.clone(),
        })
    }
}
