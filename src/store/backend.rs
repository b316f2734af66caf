//! The interface between the vault and a storage backend: named rows of opaque bytes.

use std::collections::BTreeMap;

use super::StoreError;

pub(super) type RowVisitor<'a> = &'a mut dyn FnMut(&str, &[u8]) -> Result<(), StoreError>;

/// Read access to a backend's rows.
pub(super) trait Rows {
    fn get(&self, name: &str) -> Result<Option<Vec<u8>>, StoreError>;
    /// Visits the rows whose names start with `prefix`, in name order.
    fn scan(&self, prefix: &str, visit: RowVisitor<'_>) -> Result<(), StoreError>;

    /// Reads several rows, which a remote backend does in few requests. The result is in the order of `names`.
    #[allow(dead_code)]
    fn get_many(&self, names: &[String]) -> Result<Vec<Option<Vec<u8>>>, StoreError> {
        names.iter().map(|name| self.get(name)).collect()
    }

    fn contains(&self, name: &str) -> Result<bool, StoreError> {
        Ok(self.get(name)?.is_some())
    }

    /// The names that start with `prefix`, in order.
    fn names(&self, prefix: &str) -> Result<Vec<String>, StoreError> {
        let mut names = Vec::new();
        self.scan(prefix, &mut |name, _| {
            names.push(name.to_owned());
            Ok(())
        })?;
        Ok(names)
    }
}

/// Rows to write atomically. `None` deletes the row.
pub(super) type WriteBatch = BTreeMap<String, Option<Vec<u8>>>;
