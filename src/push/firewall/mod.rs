//! Firewalls: admits clients before they start, and tests changed rules.

mod execution;
mod planning;
mod steps;

use std::collections::BTreeSet;

use crate::types::NodeName;

#[derive(Debug, Default)]
pub(super) struct FirewallProgress {
    /// The machines whose firewall this push has tested since its last change.
    tested: BTreeSet<NodeName>,
}
