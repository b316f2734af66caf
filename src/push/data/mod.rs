//! Data: inspects and moves databases and persistent paths.

mod clones;
mod dropped_paths;
mod empty_databases;
mod execution;
mod inspection;
mod killed_migrations;
mod left_behind;
mod leftovers;
mod moves;
mod owners;
mod pause;
pub(super) mod persist;
mod planning;
pub(super) mod snapshots;
mod steps;

use std::collections::{BTreeMap, BTreeSet};

use self::killed_migrations::KilledMigrations;
use self::pause::Pause;
use super::cached_state::ScheduleInput;
use crate::data::decision::Intent;
use crate::data::left_behind::LeftBehind;
use crate::data::stamps::Disks;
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
    pub disks: BTreeMap<NodeName, Option<Disks>>,
    /// The inspections that no send has outdated.
    pub inspected: BTreeSet<(NodeName, ServiceName)>,
    /// The machines whose files were compared with those of the remaining ones.
    pub compared: BTreeSet<(NodeName, ServiceName)>,
    /// The databases of moves that are known to change their server, each after its provider and the new machine.
    pub separate_targets: ScheduleInput<BTreeSet<(ServiceName, NodeName, String)>>,
    /// Whether a move has shut out its writers.
    pub has_paused: ScheduleInput<bool>,
    pub pauses: Vec<Pause>,
    /// The servers whose keys or messages stay, each with its first count.
    pub left_behind: Vec<(LeftBehind, Option<u64>)>,
    /// Whether the operator has answered that the writers of a move are not stopped.
    pub is_declined: bool,
    /// The providers that have loaded or verified a grant list.
    pub loaded: BTreeSet<ServiceName>,
    /// The last failure of each service's inspection.
    pub errors: BTreeMap<ServiceName, String>,
    /// The cause for each service whose move has failed.
    pub failed_moves: BTreeMap<ServiceName, String>,
    /// The migrations that must not run, each with the cause.
    pub blocked_migrations: BTreeMap<ServiceName, String>,
    pub killed_migrations: KilledMigrations,
}
