//! The JSON output of `grid store`.

use schemars::JsonSchema;
use serde::Serialize;

use crate::store::{StoreLocation, StoreSummary};

/// The result of a `grid store` command.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct StoreView {
    /// The store's directory or URL; after `migrate`, the new one.
    pub store: String,
    /// The verified contents. Absent for `compact`, `adopt` and `readmit`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub contents: Option<StoreSummary>,
    /// The database's size before `compact`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bytes_before: Option<u64>,
    /// The database's size after `compact`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bytes_after: Option<u64>,
}

impl StoreView {
    pub fn of(location: &StoreLocation) -> Self {
        Self {
            store: location.to_string(),
            contents: None,
            bytes_before: None,
            bytes_after: None,
        }
    }
}
