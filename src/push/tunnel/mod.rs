//! Tunnels: refuses unfit machines, repairs stopped tunnels, and tests each pair before it is routed.

mod connections;
pub(crate) mod handshakes;
mod planning;
mod steps;

use std::collections::{BTreeMap, BTreeSet};

use super::cached_state::ScheduleInput;
use super::failures::Failures;
use crate::compose::tunnel::Pair;
use crate::types::NodeName;

#[derive(Debug, Default)]
pub(super) struct TunnelProgress {
    /// The machines that lacked their tunnel, and so had a preflight.
    joining: BTreeSet<NodeName>,
    /// Whether a preflight has failed before the first round, which ends the push.
    is_refused: bool,
    /// The tested pairs, and whether each has passed.
    handshakes: ScheduleInput<BTreeMap<Pair, bool>>,
    /// The failed tests. They count only at the end, since their machines still need sends for other pairs.
    failures: Failures,
}

impl TunnelProgress {
    pub fn is_refused(&self) -> bool {
        self.is_refused
    }

    pub fn failures(&self) -> &Failures {
        &self.failures
    }
}
