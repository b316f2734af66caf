//! Data: inspects and moves databases and persistent paths.

mod clones;
pub(super) mod edits;
mod empty_databases;
mod execution;
mod inspection;
mod killed_migrations;
mod left_behind;
mod leftovers;
mod moves;
mod observations;
mod owners;
mod pause;
pub(super) mod persist;
mod planning;
pub(super) mod snapshots;
mod steps;

use std::collections::{BTreeMap, BTreeSet};

use self::killed_migrations::KilledMigrations;
use self::observations::CurrentObservations;
use self::pause::Pause;
use super::cached_state::ScheduleInput;
use crate::data::decision::Intent;
use crate::data::left_behind::LeftBehind;
use crate::data::problems::DataProblem;
use crate::data::stamps::Disks;
use crate::delivery::{Outcome, Progress, SendRequest};
use crate::types::{NodeName, ServiceName};

/// The operator's decisions about data.
#[derive(Debug, Clone, Default)]
pub(crate) struct DataOptions {
    /// The services that may use whatever data their machines have.
    pub accepted: BTreeSet<ServiceName>,
    /// The services whose migration runs again.
    pub migrated: BTreeSet<ServiceName>,
    /// The services that move with their data.
    pub moves: BTreeSet<ServiceName>,
    /// The entries of `persist` that name a file, although the checkout has a directory there.
    pub without_slash: Vec<(ServiceName, String)>,
}

impl DataOptions {
    pub(super) fn intent(&self, name: &ServiceName) -> Intent {
        if self.moves.contains(name) {
            Intent::Move
        } else if self.accepted.contains(name) {
            Intent::Accept
        } else {
            Intent::Deploy
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct DataProgress {
    /// The comparison of the old and the new address of each machine. `None` if only the new one has answered.
    disks: BTreeMap<NodeName, Option<Disks>>,
    /// The inspections that no send has outdated.
    inspected: BTreeSet<(NodeName, ServiceName)>,
    observations: CurrentObservations,
    /// The machines whose files were compared with those of the remaining ones.
    compared: BTreeSet<(NodeName, ServiceName)>,
    /// The databases of moves that are known to change their server, each after its provider and the new machine.
    separate_targets: ScheduleInput<BTreeSet<(ServiceName, NodeName, String)>>,
    /// Whether a move has shut out its writers.
    has_paused: ScheduleInput<bool>,
    pauses: Vec<Pause>,
    /// The servers whose keys or messages stay, each with its first count.
    left_behind: Vec<(LeftBehind, Option<u64>)>,
    /// The messages that the last count has found on those servers.
    stranded: Vec<DataProblem>,
    /// Whether the operator has answered that the writers of a move are not stopped.
    is_declined: bool,
    /// The providers that have loaded or verified a grant list.
    loaded: BTreeSet<ServiceName>,
    /// The last failure of each service's inspection.
    errors: BTreeMap<ServiceName, String>,
    /// The cause for each service whose move has failed.
    failed_moves: BTreeMap<ServiceName, String>,
    /// The migrations that must not run, each with the cause.
    blocked_migrations: BTreeMap<ServiceName, String>,
    killed_migrations: KilledMigrations,
}

impl DataProgress {
    pub fn observe(&mut self, node: &NodeName, progress: &Progress) {
        self.observations.observe(node, progress);
        self.killed_migrations.observe(progress);
    }

    pub fn record_outcome(&mut self, request: &SendRequest, outcome: &Outcome) {
        self.observations.record_outcome(request, outcome);
        self.killed_migrations.record(request, outcome);
        if let (Outcome::Applied(applied), Some(pause)) = (outcome, self.pauses.last_mut()) {
            pause.observe(request, &applied.applied);
        }
    }

    /// Called before the earlier waves of `service` are watched.
    pub fn observe_wave(&mut self, service: &ServiceName) {
        for pause in &mut self.pauses {
            pause.observe_wave(service);
        }
    }

    /// Whether the new address of `node` leads to the same disk, if both addresses have answered.
    pub fn disks_of(&self, node: &NodeName) -> Option<Disks> {
        self.disks.get(node).copied().flatten()
    }

    pub fn has_paused(&self) -> bool {
        *self.has_paused
    }

    pub fn pauses(&self) -> &[Pause] {
        &self.pauses
    }

    /// Whether a move has stopped `name` on `node`, and no send has started it again.
    pub fn is_paused(&self, node: &NodeName, name: &ServiceName) -> bool {
        let mut stopped = self.pauses.iter().flat_map(Pause::stopped);
        stopped.any(|instance| instance.0 == *node && instance.1 == *name)
    }

    pub fn stranded(&self) -> &[DataProblem] {
        &self.stranded
    }

    pub fn is_declined(&self) -> bool {
        self.is_declined
    }

    pub fn inspection_error(&self, name: &ServiceName) -> Option<&String> {
        self.errors.get(name)
    }

    pub fn move_error(&self, name: &ServiceName) -> Option<&String> {
        self.failed_moves.get(name)
    }

    /// The reason that the migration of `name` must not run.
    pub fn migration_obstacle(&self, name: &ServiceName) -> Option<&String> {
        self.blocked_migrations.get(name)
    }
}
