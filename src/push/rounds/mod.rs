//! Rounds: finds the machines that are behind, sends them in batches, and records the outcomes.

mod access;
mod composition;
mod early_builds;
mod forecast;
pub(super) mod outcome;
mod planning;
pub(super) mod send;
mod steps;
mod upcoming;

use std::collections::BTreeSet;

use super::subjects::Subjects;
use crate::types::ServiceName;

#[derive(Debug, Default)]
pub(super) struct RoundProgress {
    /// The services whose early build was planned.
    built_early: Subjects,
    /// Each group of services whose remaining waves a dry run has tried to plan together.
    forecasts: BTreeSet<BTreeSet<ServiceName>>,
}
