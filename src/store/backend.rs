//! The interface between the vault and a storage backend: named rows of opaque bytes.

use std::collections::BTreeMap;

use super::StoreError;

pub(super) type RowVisitor<'a> = &'a mut dyn FnMut(&str, &[u8]) -> Result<(), StoreError>;

/// Read access to a backend's rows.
pub(super) trait Rows {
    fn get(&self, name: &str) -> Result<Option<Vec<u8>>, StoreError>;
    /// Visits the rows whose names start with `prefix`, in name order.
    fn scan(&self, prefix: &str, visit: RowVisitor<'_>) -> Result<(), StoreError>;
}

/// Rows to write atomically. `None` deletes the row.
pub(super) type WriteBatch = BTreeMap<String, Option<Vec<u8>>>;
