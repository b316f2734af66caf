//! Rollouts: the waves of versions and restarts, migrations, halts and rollbacks.

pub(super) mod deployments;
pub(super) mod migrations;
pub(crate) mod rollback;
mod waves;

use std::collections::{BTreeMap, BTreeSet};

use super::cached_state::{CachedState, ScheduleInput};
use super::report::rollouts::EndedRollback;
use crate::types::{NodeName, ServiceName};

#[derive(Debug, Default)]
pub(super) struct RolloutProgress {
    services: BTreeMap<ServiceName, ServiceProgress>,
    restarts: ScheduleInput<BTreeMap<ServiceName, Restarts>>,
    /// The services that rule 7 holds.
    held: BTreeSet<ServiceName>,
    ended_rollbacks: BTreeMap<ServiceName, EndedRollback>,
}

impl RolloutProgress {
    fn service(&mut self, name: &ServiceName) -> &mut ServiceProgress {
        self.services.entry(name.clone()).or_default()
    }

    pub fn record_restart(
        &mut self,
        state: &mut CachedState,
        name: ServiceName,
        node: &NodeName,
        has_failed: bool,
    ) {
        let restarts = self.restarts.edit(state).entry(name).or_default();
        restarts.nodes.insert(node.clone());
        restarts.has_failed |= has_failed;
    }

    /// `is_waved` says that the send was part of a wave of restarts.
    pub fn record_applied(&mut self, name: &ServiceName, node: &NodeName, is_waved: bool) {
        let progress = self.service(name);
        progress.tested.remove(node);
        progress.waved.extend(is_waved.then(|| node.clone()));
    }

    pub fn record_passed_test(&mut self, name: &ServiceName, nodes: &BTreeSet<NodeName>) {
        self.service(name).tested.extend(nodes.iter().cloned());
    }

    /// `is_of_restart` says that no tested machine had a new version.
    pub fn record_failed_test(
        &mut self,
        state: &mut CachedState,
        name: &ServiceName,
        is_of_restart: bool,
    ) {
        let restarts = self.restarts.edit(state).entry(name.clone()).or_default();
        restarts.has_failed |= is_of_restart;
        self.service(name).waved.clear();
    }

    pub fn count_verification(&mut self, name: &ServiceName) {
        self.service(name).verified += 1;
    }

    pub fn record_failed_repair(&mut self, name: &ServiceName) {
        self.service(name).has_failed_repair = true;
    }

    /// The machines whose restart in a wave has succeeded.
    pub fn waved(&self, name: &ServiceName) -> &BTreeSet<NodeName> {
        static NONE: BTreeSet<NodeName> = BTreeSet::new();
        self.services
            .get(name)
            .map_or(&NONE, |progress| &progress.waved)
    }

    /// Whether `node` has passed a health test since its last restart.
    pub fn is_tested(&self, name: &ServiceName, node: &NodeName) -> bool {
        self.services
            .get(name)
            .is_some_and(|progress| progress.tested.contains(node))
    }

    pub fn has_failed_restart(&self, name: &ServiceName) -> bool {
        self.restarts
            .get(name)
            .is_some_and(|restarts| restarts.has_failed)
    }

    pub fn verified_count(&self, name: &ServiceName) -> usize {
        self.services
            .get(name)
            .map_or(0, |progress| progress.verified)
    }

    pub fn has_failed_repair(&self, name: &ServiceName) -> bool {
        self.services
            .get(name)
            .is_some_and(|progress| progress.has_failed_repair)
    }

    /// The rollbacks that this push ended.
    pub fn ended_rollbacks(&self) -> &BTreeMap<ServiceName, EndedRollback> {
        &self.ended_rollbacks
    }
}

/// The waves of restarts and repairs of a service with `rollout`. Each push begins with the first wave.
#[derive(Debug, Default)]
struct ServiceProgress {
    waved: BTreeSet<NodeName>,
    tested: BTreeSet<NodeName>,

    verified: usize,
    has_failed_repair: bool,
}

/// The restarts that this push has tried, which decide on the next wave.
#[derive(Debug, Default)]
struct Restarts {
    nodes: BTreeSet<NodeName>,
    has_failed: bool,
}
