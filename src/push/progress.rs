//! The facts that a push has gathered so far. The executor records them, and the planner reads them.

use std::collections::{BTreeMap, BTreeSet};

use super::health::Subjects;
use super::load_reports::LoadReports;
use super::report::Problem;
use crate::delivery::traffic::health::Findings;
use crate::types::{NodeName, ServiceName};

#[derive(Debug, Default)]
pub(super) struct Progress {
    /// `None` before the first round.
    pub round: Option<Round>,
    /// Whether a verification has started since the round opened.
    pub is_verifying: bool,
    /// The answers received since the last batch began.
    pub observed: Observations,
    pub failed: BTreeMap<NodeName, Problem>,
    pub sent: BTreeSet<NodeName>,
    pub contacted: BTreeSet<NodeName>,
    pub repaired: BTreeSet<NodeName>,
    pub emptied: BTreeSet<NodeName>,
    /// The queried machines that had no release, as at a new address.
    pub found_empty: BTreeSet<NodeName>,
    /// Machines skipped because the gate was closed, or because an earlier wave of repairs failed.
    pub skipped: BTreeSet<NodeName>,
    /// For each machine sent to, the services that no send of this push has verified.
    pub unverified: BTreeMap<NodeName, BTreeSet<ServiceName>>,
    /// The providers that a consumer waits for.
    pub awaited: BTreeSet<ServiceName>,
    /// The services that a machine has applied.
    pub changed: BTreeSet<ServiceName>,
    /// The services that a standby send has dealt with.
    pub prepared: Subjects,
    /// The services whose early build was planned.
    pub built_early: Subjects,
    pub unhealthy: Findings,
    /// The machines whose firewall this push has tested since its last change.
    pub tested_firewalls: BTreeSet<NodeName>,
    pub images: super::images::ImageProgress,
    pub minted: usize,
    pub data: super::data::DataProgress,
    pub load_reports: BTreeMap<NodeName, LoadReports>,
    pub services: BTreeMap<ServiceName, ServiceProgress>,
    /// The services that rule 7 holds.
    pub held: BTreeSet<ServiceName>,
    /// Whether a service has stopped being held since the round opened.
    pub has_released: bool,
    /// The rollbacks that this push ended, each with the push that it had returned to.
    pub ended_rollbacks: BTreeMap<ServiceName, u64>,
    /// The working machines that a balancer failed to take back, each with the cause.
    pub unreturned: BTreeMap<(ServiceName, NodeName), String>,
}

#[derive(Debug, Clone, Default)]
pub(super) struct Round {
    pub number: usize,
    /// The round's machines that no batch has dealt with.
    pub pending: BTreeSet<NodeName>,
    /// The further rounds that the push may use.
    pub remaining: usize,
}

/// The waves of restarts and repairs of a service with `rollout`. Each push begins with the first wave.
#[derive(Debug, Default)]
pub(super) struct ServiceProgress {
    pub restarted: BTreeSet<NodeName>,
    /// The machines whose restart in a wave has succeeded.
    pub waved: BTreeSet<NodeName>,
    /// The machines that have passed a health test since their last restart.
    pub tested: BTreeSet<NodeName>,
    pub has_failed_restart: bool,
    pub verified: usize,
    pub has_failed_repair: bool,
    /// Whether a dry run has tried to plan the remaining waves together.
    pub is_forecast: bool,
}

#[derive(Debug, Default)]
pub(super) struct Observations {
    /// By service: the names and addresses of the active servers, for each balancer that answered.
    pub servers: BTreeMap<ServiceName, Vec<BTreeSet<String>>>,
    /// The services whose check has passed.
    pub checked: Subjects,
}

impl Progress {
    pub fn open_round(&mut self, round: Round, awaited: BTreeSet<ServiceName>) {
        (self.round, self.awaited) = (Some(round), awaited);
        (self.has_released, self.is_verifying) = (false, false);
    }

    /// Whether `node` could not be reached in this push, or is in an unknown state.
    pub fn is_lost(&self, node: &NodeName) -> bool {
        self.failed.get(node).is_some_and(Problem::is_lost)
    }

    pub fn round_number(&self) -> usize {
        self.round.as_ref().map_or(0, |round| round.number)
    }

    pub fn service(&mut self, name: &ServiceName) -> &mut ServiceProgress {
        self.services.entry(name.clone()).or_default()
    }
}
