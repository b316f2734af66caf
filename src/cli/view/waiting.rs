//! Waiting services and their blockers in `grid push --json` and `grid status --json`.

use std::collections::{BTreeMap, BTreeSet};

use crate::compose::rules::services::Wait;
use crate::push::Blocker;
use crate::types::{NodeName, ServiceName};

/// Why a service waits.
#[derive(Debug, Clone, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "kebab-case", tag = "for")]
pub enum WaitView {
    /// Providers must acknowledge a grant.
    Grant {
        /// The providers.
        providers: BTreeSet<ServiceName>,
    },
    /// Machines must acknowledge the service's removal.
    Removal {
        /// The machines.
        nodes: BTreeSet<NodeName>,
    },
}

/// A service's reason for waiting, with the underlying blockers.
#[derive(Debug, Clone, serde::Serialize, schemars::JsonSchema)]
pub struct WaitingView {
    /// The acknowledgement that the service needs.
    pub wait: WaitView,
    /// The blockers of each awaited provider.
    pub blocked: BTreeMap<ServiceName, Vec<BlockerView>>,
}

/// The reason that a provider has not acknowledged a grant.
#[derive(Debug, Clone, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "kebab-case", tag = "because")]
pub enum BlockerView {
    /// The provider is not assigned to a machine.
    Unassigned,
    /// The provider's machine is on hold.
    OnHold {
        /// The machine.
        node: NodeName,
        /// The reason for the hold.
        reason: String,
    },
    /// The provider's machine failed.
    Failed {
        /// The machine.
        node: NodeName,
    },
    /// The state of the provider's machine is unknown.
    Uncertain {
        /// The machine.
        node: NodeName,
    },
    /// The provider is itself waiting.
    Waits {
        /// The machine.
        node: NodeName,
    },
    /// An account that the provider consumes was revoked.
    Revoked,
    /// The provider's machine has not acknowledged yet.
    Pending {
        /// The machine.
        node: NodeName,
    },
}

impl WaitView {
    pub(super) fn all(waits: &BTreeMap<ServiceName, Wait>) -> BTreeMap<ServiceName, Self> {
        waits
            .iter()
            .map(|(service, wait)| (service.clone(), wait.into()))
            .collect()
    }
}

impl From<&Wait> for WaitView {
    fn from(wait: &Wait) -> Self {
        match wait {
            Wait::Grant(providers) => Self::Grant {
                providers: providers.clone(),
            },
            Wait::Removal(nodes) => Self::Removal {
                nodes: nodes.clone(),
            },
        }
    }
}

impl From<&Blocker> for BlockerView {
    fn from(blocker: &Blocker) -> Self {
        match blocker.clone() {
            Blocker::Unassigned => Self::Unassigned,
            Blocker::OnHold(node, reason) => Self::OnHold { node, reason },
            Blocker::Failed(node) => Self::Failed { node },
            Blocker::Uncertain(node) => Self::Uncertain { node },
            Blocker::Waits(node) => Self::Waits { node },
            Blocker::Revoked => Self::Revoked,
            Blocker::Pending(node) => Self::Pending { node },
        }
    }
}

impl WaitingView {
    /// Combines a reason for waiting with each provider's blockers.
    pub fn new(wait: &Wait, blocked: &BTreeMap<ServiceName, BTreeSet<Blocker>>) -> Self {
        Self {
            wait: wait.into(),
            blocked: blocked
                .iter()
                .map(|(provider, blockers)| {
                    let blockers = blockers.iter().map(BlockerView::from).collect();
                    (provider.clone(), blockers)
                })
                .collect(),
        }
    }
}
