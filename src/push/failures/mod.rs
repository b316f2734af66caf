//! The failures of machines in a push.

pub(super) mod fence_owner;

use std::collections::BTreeSet;

use self::fence_owner::FenceOwner;
use crate::compose::ComposeError;
use crate::delivery::{Failure, StepKind};
use crate::types::{NodeName, ServiceName, Token};

/// Why a machine failed in a push.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Problem {
    /// The machine was uncertain, and querying it failed.
    Unsettled(Failure),
    /// Composition failed.
    Uncomposable(Box<ComposeError>),
    /// The connection failed.
    NotReached(Failure),
    /// The machine rejected the send before changing anything.
    Refused(Failure),
    /// The machine has the right release, but verification found a fault that could not be repaired.
    Unwell(Failure),
    /// The machine rolled back to its previous release.
    RolledBack {
        /// The cause.
        failure: Failure,
        /// The providers whose newer grant list stayed loaded.
        lists: BTreeSet<ServiceName>,
    },
    /// The outcome of the send is unknown.
    Uncertain(Failure),
    /// The machine's token differs from the recorded one.
    Fenced {
        /// The token found, if any.
        held: Option<Token>,
        /// The token's origin.
        whose: FenceOwner,
        /// The last lines of the machine's log.
        log: Vec<String>,
    },
}

pub(super) type Failures = Vec<(NodeName, Problem)>;

impl Problem {
    /// Whether the machine's state is unknown, or it cannot be reached.
    pub(super) fn is_lost(&self) -> bool {
        matches!(
            self,
            Self::NotReached(_) | Self::Unsettled(_) | Self::Uncertain(_) | Self::Fenced { .. }
        )
    }

    /// Whether the controller could not produce the release, so that the machine may never have been contacted.
    pub(super) fn is_on_controller(&self) -> bool {
        match self {
            Self::Uncomposable(_) => true,
            Self::Refused(failure) => failure.step.kind == StepKind::Source,
            _ => false,
        }
    }
}
