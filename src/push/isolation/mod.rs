//! Rule 13, isolation: after a service has failed, its machine gets a further send without that service's change.
//!
//! Each further failure restricts more, or ends the machine's sends. The machine counts as failed throughout.

pub(super) mod changes;
mod dependents;
mod execution;
mod former_secrets;
pub(crate) mod outcomes;
mod planning;
pub(super) mod remedies;
mod steps;

use std::collections::{BTreeMap, BTreeSet};

use super::cached_state::{CachedState, ScheduleInput};
use super::subjects::Subjects;
use crate::compose::schedule::Restriction;
use crate::delivery::{Progress, SendRequest, StepKind};
use crate::types::{NodeName, ServiceName};

/// The step by which a machine names a service that its rollback failed to restore.
const DOWN_STEP: &str = "down";

#[derive(Debug, Default)]
pub(super) struct IsolationProgress {
    machines: ScheduleInput<BTreeMap<NodeName, Isolation>>,
    /// The failures that have yet to restrict a service.
    due: BTreeMap<NodeName, ServiceFailure>,
    /// The services that a rollback has failed to restore.
    down: Subjects,
    /// The services that a send was to change, by machine.
    attempts: BTreeMap<NodeName, BTreeMap<ServiceName, Attempts>>,
}

#[derive(Debug, Default, Clone, Copy)]
struct Attempts {
    has_any_arrived: bool,
    has_last_failed: bool,
}

#[derive(Debug, Clone)]
struct ServiceFailure {
    service: ServiceName,
    /// `Source` stands for any failure on the controller.
    step: StepKind,
    is_of_setup: bool,
    protects_files: bool,
}

#[derive(Debug, Default)]
struct Isolation {
    services: Restrictions,
    /// Whether the machine still takes sends.
    continues: bool,
    has_sent: bool,
    /// The first failure of each service.
    failures: BTreeMap<ServiceName, ServiceFailure>,
    /// The providers that have failed to load both their new and their old list.
    dead_providers: BTreeSet<ServiceName>,
}

type Restrictions = BTreeMap<ServiceName, (Restriction, Cause)>;

/// The reason for a restriction.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Cause {
    Failed,
    ChangedWith(ServiceName),
    DependsOn(ServiceName),
    SharesSource(ServiceName),
    SharesSecret(ServiceName),
}

impl std::fmt::Display for Cause {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Failed => write!(f, "it failed"),
            Self::ChangedWith(other) => write!(f, "it changed together with {other}"),
            Self::DependsOn(other) => write!(f, "it depends on the change of {other}"),
            Self::SharesSource(other) => write!(f, "it shares a changed source with {other}"),
            Self::SharesSecret(other) => write!(f, "it shares a secret with {other}"),
        }
    }
}

impl IsolationProgress {
    pub fn observe(&mut self, node: &NodeName, progress: &Progress) {
        if let Progress::Step {
            step,
            service: Some(name),
        } = progress
            && step == DOWN_STEP
        {
            self.down.insert((node.clone(), name.clone()));
        }
    }

    /// A service that a send has applied is no longer down.
    pub fn record_start(&mut self, node: &NodeName, service: &ServiceName) {
        self.down.remove(&(node.clone(), service.clone()));
    }

    pub fn is_down(&self, node: &NodeName, service: &ServiceName) -> bool {
        self.down.contains(&(node.clone(), service.clone()))
    }

    fn down_on(&self, node: &NodeName) -> BTreeSet<ServiceName> {
        let down = self.down.iter().filter(|(other, _)| other == node);
        down.map(|(_, name)| name.clone()).collect()
    }

    pub fn record_send(&mut self, state: &mut CachedState, node: &NodeName) {
        if let Some(isolation) = self.machines.edit(state).get_mut(node) {
            isolation.has_sent = true;
        }
    }

    /// Notes the services that `request` changes, apart from their grant lists.
    pub fn record_attempt(&mut self, request: &SendRequest, has_arrived: bool) {
        let (old, new) = (request.base.as_ref(), &request.bundle.manifest);
        let attempts = self.attempts.entry(new.node.clone()).or_default();
        let earlier = old.into_iter().flat_map(|old| old.services.keys());
        for name in earlier.chain(new.services.keys()).collect::<BTreeSet<_>>() {
            let before = old.and_then(|old| old.services.get(name));
            if changes::differs(name, before, new.services.get(name)) {
                let attempts = attempts.entry(name.clone()).or_default();
                attempts.has_any_arrived |= has_arrived;
                attempts.has_last_failed = !has_arrived;
            }
        }
    }

    /// Ends the further sends to `node`, and returns whether it has restrictions.
    pub fn stop(&mut self, state: &mut CachedState, node: &NodeName) -> bool {
        let Some(isolation) = self.machines.edit(state).get_mut(node) else {
            return false;
        };
        isolation.continues = false;
        true
    }

    /// Whether a further send to `node` may change `service`.
    pub fn may_change(&self, node: &NodeName, service: &ServiceName) -> bool {
        let isolation = self.machines.get(node);
        isolation.is_some_and(|isolation| {
            isolation.continues && !isolation.services.contains_key(service)
        })
    }

    pub fn restrictions(&self) -> BTreeMap<NodeName, BTreeMap<ServiceName, Restriction>> {
        let without_causes = |isolation: &Isolation| {
            let services = isolation.services.iter();
            services
                .map(|(name, (restriction, _))| (name.clone(), restriction.clone()))
                .collect()
        };
        self.machines
            .iter()
            .map(|(node, isolation)| (node.clone(), without_causes(isolation)))
            .collect()
    }
}
