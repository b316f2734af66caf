//! The machines that fail before a push begins, because their host key is not trusted.

use std::collections::BTreeMap;

use super::failures::{Failures, Problem};
use crate::delivery::Failure;
use crate::mesh::Service;
use crate::state::sent::Fleet;
use crate::types::NodeName;

#[derive(Debug, Default)]
pub(crate) struct RejectedHosts(pub BTreeMap<NodeName, Failure>);

impl RejectedHosts {
    /// Whether only these machines could get the files of `service`, so that the push need not store them.
    pub fn blocks(&self, service: &Service, fleet: &Fleet) -> bool {
        let holders = fleet.iter().filter_map(|(node, machine)| {
            let has_service = machine.possible().any(|(name, _)| *name == service.name);
            has_service.then_some(node)
        });
        let mut nodes = service.nodes.iter().chain(holders);
        !service.nodes.is_empty() && nodes.all(|node| self.0.contains_key(node))
    }

    pub(super) fn failures(&self) -> Failures {
        let failures = self.0.clone().into_iter();
        failures
            .map(|(node, failure)| (node, Problem::NotReached(failure)))
            .collect()
    }
}
