//! Handovers: prepares a successor and its balancers before the old instance stops.

pub(crate) mod addresses;
mod execution;
mod moves;
mod planning;
pub(crate) mod retained;
mod steps;
mod windows;

use std::collections::BTreeSet;

use super::cached_state::ScheduleInput;
use super::subjects::Subjects;
use crate::types::NodeName;

#[derive(Debug, Default)]
pub(super) struct HandoverProgress {
    /// The services that a standby send has dealt with.
    prepared: ScheduleInput<Subjects>,
    /// The routes on new hosts that a move has tested before its pause.
    tested_routes: Subjects,
    /// The balancers that a move must update. Each was tested, or is on hold.
    required_balancers: BTreeSet<NodeName>,
}

impl HandoverProgress {
    pub fn prepared_count(&self) -> usize {
        self.prepared.len()
    }

    pub fn required_balancers(&self) -> &BTreeSet<NodeName> {
        &self.required_balancers
    }
}
