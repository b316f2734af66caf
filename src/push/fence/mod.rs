//! The fence: settles uncertain machines, and explains unexpected tokens.

mod aliases;
mod planning;
mod settle;
mod steps;

use std::collections::BTreeSet;

use crate::types::NodeName;

#[derive(Debug, Default)]
pub(super) struct FenceProgress {
    /// The queried machines that had no release, as at a new address.
    pub found_empty: BTreeSet<NodeName>,
}
