//! `grid history --json`.

use crate::store::{AddedRecipient, Entry};

/// The latest journal entries. The start entry of a push is listed only if the push has no end entry.
#[derive(Debug, serde::Serialize, schemars::JsonSchema)]
pub(crate) struct HistoryView {
    /// Oldest first.
    pub entries: Vec<HistoryEntry>,
    /// The recipients that these entries added.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub recipients_added: Vec<AddedRecipient>,
}

/// A numbered journal entry.
#[derive(Debug, Clone, serde::Serialize, schemars::JsonSchema)]
pub struct HistoryEntry {
    /// The entry number, starting at 1.
    pub number: u64,
    /// The state of an unfinished push. Omitted if the push finished.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unended: Option<UnfinishedPush>,
    /// The recorded operation.
    #[serde(flatten)]
    pub entry: Entry,
}

/// The state of a push that has no end entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(rename = "Unended")]
pub enum UnfinishedPush {
    /// The push is still running and holds the mesh lock.
    Runs,
    /// The controller was killed, or lost.
    KilledOrLost,
}
