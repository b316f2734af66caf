//! Tunnels: refuses unfit machines, repairs stopped tunnels, and tests each pair before it is routed.

mod connections;
pub(crate) mod handshakes;
mod planning;
mod steps;

use std::collections::{BTreeMap, BTreeSet};

use super::cached_state::ScheduleInput;
use super::problem::Failures;
use crate::compose::tunnel::Pair;
use crate::types::NodeName;

#[derive(Debug, Default)]
pub(super) struct TunnelProgress {
    /// The machines that lacked their tunnel, and so had a preflight.
    pub joining: BTreeSet<NodeName>,
    /// Whether a preflight has failed before the first round, which ends the push.
    pub is_refused: bool,
    /// The tested pairs, and whether each has passed.
    pub handshakes: ScheduleInput<BTreeMap<Pair, bool>>,
    /// The failed tests. They count only at the end, since their machines still need sends for other pairs.
    pub failures: Failures,
}
