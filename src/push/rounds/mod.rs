//! Rounds: finds the machines that are behind, sends them in batches, and records the outcomes.

mod composition;
pub(super) mod outcome;
mod planning;
pub(super) mod send;
mod steps;
mod upcoming;
