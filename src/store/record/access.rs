//! The history of a store's recipients.

use serde::{Deserialize, Serialize};

use super::{FORMAT, StoredRecipient};

#[derive(Serialize, Deserialize)]
pub(in crate::store) struct AccessRecord {
    pub(super) format: u32,
    /// Every key that was ever removed. Some may be recipients again.
    pub removed: Vec<StoredRecipient>,
    /// Oldest first.
    pub added: Vec<AddedRecipient>,
}

/// A recipient that gained access to the store.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub(crate) struct AddedRecipient {
    /// The number of the journal entry that records the change.
    pub entry: u64,
    /// The declared name.
    pub name: String,
    /// The age public key.
    pub key: String,
}

impl Default for AccessRecord {
    fn default() -> Self {
        Self {
            format: FORMAT,
            removed: Vec::new(),
            added: Vec::new(),
        }
    }
}
