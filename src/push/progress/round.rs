//! The open round, which limits the sends of every concern.

use std::collections::BTreeSet;

use crate::push::batch::Batch;
use crate::types::{NodeName, ServiceName};

#[derive(Debug, Clone, Default)]
pub(in crate::push) struct Round {
    pub number: usize,
    /// The round's machines that no batch has dealt with.
    pub pending: BTreeSet<NodeName>,
    /// The further rounds that the push may use.
    pub remaining: usize,
}

#[derive(Debug, Default)]
pub(in crate::push) struct RoundState {
    /// `None` before the first round.
    current: Option<Round>,
    awaited: BTreeSet<ServiceName>,
    has_released: bool,
    is_verifying: bool,
}

impl RoundState {
    pub fn open(&mut self, round: Round, awaited: BTreeSet<ServiceName>) {
        *self = Self {
            current: Some(round),
            awaited,
            ..Self::default()
        };
    }

    /// The machines of `batch` leave the round, except for those that it defers.
    pub fn begin_batch(&mut self, batch: &Batch) {
        if let Some(round) = &mut self.current {
            (round.number, round.pending) = (batch.round, batch.rest());
        }
        self.is_verifying = batch.is_verification;
        self.awaited.extend(batch.awaited.iter().cloned());
    }

    /// Gives `nodes` a further send in this round.
    pub fn send_again(&mut self, nodes: &BTreeSet<NodeName>) {
        if let Some(round) = &mut self.current {
            round.pending.extend(nodes.iter().cloned());
        }
    }

    /// Records that a service is no longer held. It may be the first of a chain of consumers, which need more rounds.
    pub fn record_release(&mut self) {
        self.has_released = true;
    }

    pub fn current(&self) -> Option<&Round> {
        self.current.as_ref()
    }

    pub fn has_begun(&self) -> bool {
        self.current.is_some()
    }

    pub fn number(&self) -> usize {
        self.current().map_or(0, |round| round.number)
    }

    /// The providers that a consumer waits for.
    pub fn awaited(&self) -> &BTreeSet<ServiceName> {
        &self.awaited
    }

    /// Whether a service has stopped being held since the round opened.
    pub fn has_released(&self) -> bool {
        self.has_released
    }

    /// Whether the last batch of the round was a verification.
    pub fn is_verifying(&self) -> bool {
        self.is_verifying
    }
}
