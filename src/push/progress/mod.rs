//! The facts that a push has gathered so far. The executor records them, and the planner reads them.

pub(super) mod round;

use std::collections::{BTreeMap, BTreeSet};

use self::round::RoundState;
use super::accounts::AccountProgress;
use super::backup_key::BackupProgress;
use super::cached_state::ScheduleInput;
use super::data::DataProgress;
use super::failures::Problem;
use super::fence::FenceProgress;
use super::firewall::FirewallProgress;
use super::handover::HandoverProgress;
use super::health::HealthProgress;
use super::images::ImageProgress;
use super::isolation::IsolationProgress;
use super::keeping::KeepingProgress;
use super::logins::LoginProgress;
use super::rollout::RolloutProgress;
use super::rounds::RoundProgress;
use super::sites::SiteProgress;
use super::traffic::TrafficProgress;
use super::tunnel::TunnelProgress;
use super::verification::VerificationProgress;
use crate::types::{NodeName, ServiceName};

/// The results of sends, which all concerns share, and the part of each concern. The fields of a part are private.
#[derive(Debug, Default)]
pub(super) struct Progress {
    pub failed: ScheduleInput<BTreeMap<NodeName, Problem>>,
    pub sent: BTreeSet<NodeName>,
    pub contacted: BTreeSet<NodeName>,
    /// Machines skipped because the gate was closed, or because an earlier wave of repairs failed.
    pub skipped: BTreeSet<NodeName>,
    /// The services that a machine has applied.
    pub changed: BTreeSet<ServiceName>,
    /// The machines whose drift was repaired.
    pub repaired: BTreeSet<NodeName>,
    /// The machines that a send has found without their token.
    pub emptied: BTreeSet<NodeName>,
    /// The service whose `grid maintenance on` has reached no balancer.
    pub withdrawn_window: Option<ServiceName>,
    pub round: RoundState,

    pub accounts: AccountProgress,
    pub backup: BackupProgress,
    pub data: DataProgress,
    pub fence: FenceProgress,
    pub firewall: FirewallProgress,
    pub handover: HandoverProgress,
    pub health: HealthProgress,
    pub images: ImageProgress,
    pub isolation: IsolationProgress,
    pub keeping: KeepingProgress,
    pub logins: LoginProgress,
    pub rollout: RolloutProgress,

    pub rounds: RoundProgress,
    pub sites: SiteProgress,
    pub traffic: TrafficProgress,
    pub tunnel: TunnelProgress,
    pub verification: VerificationProgress,
}

impl Progress {
    /// Whether `node` could not be reached in this push, or is in an unknown state.
    pub fn is_lost(&self, node: &NodeName) -> bool {
        self.failed.get(node).is_some_and(Problem::is_lost)
    }
}
