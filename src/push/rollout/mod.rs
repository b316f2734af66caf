//! Rollouts: the waves of versions and restarts, migrations, halts and rollbacks.

pub(super) mod deployments;
pub(super) mod migrations;
pub(super) mod rollback;
mod waves;

use std::collections::{BTreeMap, BTreeSet};

use super::cached_state::ScheduleInput;
use crate::types::{NodeName, ServiceName};

#[derive(Debug, Default)]
pub(super) struct RolloutProgress {
    pub services: BTreeMap<ServiceName, ServiceProgress>,
    pub restarts: ScheduleInput<BTreeMap<ServiceName, Restarts>>,
    /// The services that rule 7 holds.
    pub held: BTreeSet<ServiceName>,
    /// The rollbacks that this push ended, each with the push that it had returned to.
    pub ended_rollbacks: BTreeMap<ServiceName, u64>,
}

impl RolloutProgress {
    pub fn service(&mut self, name: &ServiceName) -> &mut ServiceProgress {
        self.services.entry(name.clone()).or_default()
    }
}

/// The waves of restarts and repairs of a service with `rollout`. Each push begins with the first wave.
#[derive(Debug, Default)]
pub(super) struct ServiceProgress {
    /// The machines whose restart in a wave has succeeded.
    pub waved: BTreeSet<NodeName>,
    /// The machines that have passed a health test since their last restart.
    pub tested: BTreeSet<NodeName>,

    pub verified: usize,
    pub has_failed_repair: bool,
}

/// The restarts that this push has tried, which decide on the next wave.
#[derive(Debug, Default)]
pub(super) struct Restarts {
    pub nodes: BTreeSet<NodeName>,
    pub has_failed: bool,
}
