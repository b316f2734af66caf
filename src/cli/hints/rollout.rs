//! Suggests `rollout` after a change has failed on one machine of a service, and has gone to others all the same.

use std::collections::{BTreeMap, BTreeSet};

use crate::cli::output::phrases::{failure_of, short_list};
use crate::mesh::Loaded;
use crate::mesh::firewall::FIREWALL_SERVICE;
use crate::push::{Difference, Event, Problem, Reason};
use crate::types::{NodeName, ServiceName};

#[derive(Default)]
pub(crate) struct RolloutAdvice {
    /// The services whose files or commands each send in progress changes.
    sending: BTreeMap<NodeName, BTreeSet<ServiceName>>,
    /// The machines that have tried the change of each service.
    tried: BTreeMap<ServiceName, BTreeSet<NodeName>>,
    first_failures: BTreeMap<ServiceName, NodeName>,
}

impl RolloutAdvice {
    pub fn record(&mut self, event: &Event) {
        match event {
            Event::Sending { node, reasons, .. } => {
                self.sending.insert(node.clone(), changed_services(reasons));
            }
            Event::Sent { node, .. } => {
                for service in self.sending.remove(node).unwrap_or_default() {
                    self.tried.entry(service).or_default().insert(node.clone());
                }
            }
            Event::Failed { node, problem, .. } => self.record_failure(node, problem),
            _ => {}
        }
    }

    fn record_failure(&mut self, node: &NodeName, problem: &Problem) {
        let changed = self.sending.remove(node).unwrap_or_default();
        let failure =
            failure_of(problem).filter(|failure| failure.step.kind.runs_what_is_declared());
        let Some(service) = failure.and_then(|failure| failure.service.as_ref()) else {
            return;
        };
        let tried = self.tried.entry(service.clone()).or_default();
        // A health test fails after the send has succeeded.
        if changed.contains(service) || tried.contains(node) {
            tried.insert(node.clone());
            self.first_failures
                .entry(service.clone())
                .or_insert_with(|| node.clone());
        }
    }

    pub fn notes(&self, loaded: &Loaded) -> Vec<String> {
        let lacks_rollout = |name: &ServiceName| {
            let is_generated =
                name.as_str() == FIREWALL_SERVICE || loaded.mesh.route(name).is_some();
            loaded.mesh.services.contains_key(name)
                && !is_generated
                && loaded
                    .mesh
                    .policies
                    .get(name)
                    .is_none_or(|policy| policy.waves.is_empty())
        };
        let note = |(name, failed): (&ServiceName, &NodeName)| {
            let tried = self
                .tried
                .get(name)
                .filter(|tried| tried.len() > 1 && lacks_rollout(name))?;
            Some(format!(
                "the change of {name} failed on {failed}, and was also sent to {}; `rollout = {{ waves = [1] }}` in \
                 `[services.{name}]` would have stopped it at the first failure",
                short_list(tried.iter().filter(|node| *node != failed))
            ))
        };
        self.first_failures.iter().filter_map(note).collect()
    }
}

fn changed_services(reasons: &[Reason]) -> BTreeSet<ServiceName> {
    let differences = reasons.iter().flat_map(|reason| match reason {
        Reason::Differs(differences) => differences.as_slice(),
        _ => &[],
    });
    let services = differences.filter_map(|difference| match difference {
        Difference::Files { service, .. }
        | Difference::Access { service, .. }
        | Difference::Commands { service, .. }
        | Difference::Settings { service, .. } => Some(service.clone()),
        _ => None,
    });
    services.collect()
}
