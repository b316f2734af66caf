//! Rounds: finds the machines that are behind, sends them in batches, and records the outcomes.

pub(super) mod batch;
pub(super) mod behind;
mod composition;
pub(super) mod outcome;
mod planning;
pub(super) mod send;
mod steps;
mod upcoming;

use std::collections::BTreeSet;

use crate::types::{NodeName, ServiceName};

#[derive(Debug, Default)]
pub(super) struct RoundProgress {
    /// `None` before the first round.
    pub current: Option<Round>,
    /// The providers that a consumer waits for.
    pub awaited: BTreeSet<ServiceName>,
    /// Whether a service has stopped being held since the round opened.
    pub has_released: bool,
}

#[derive(Debug, Clone, Default)]
pub(super) struct Round {
    pub number: usize,
    /// The round's machines that no batch has dealt with.
    pub pending: BTreeSet<NodeName>,
    /// The further rounds that the push may use.
    pub remaining: usize,
}
