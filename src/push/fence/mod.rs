//! The fence: settles uncertain machines, and explains unexpected tokens.

mod aliases;
mod planning;
mod settle;
mod steps;

#[derive(Debug, Default)]
pub(super) struct FenceProgress {
    has_found_empty_machine: bool,
}

impl FenceProgress {
    /// Whether a queried machine had no release, as at a new address.
    pub fn has_found_empty_machine(&self) -> bool {
        self.has_found_empty_machine
    }
}
