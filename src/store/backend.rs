//! The interface between the vault and a storage backend: named rows of opaque bytes.

use std::collections::BTreeMap;
use std::panic::{RefUnwindSafe, UnwindSafe};
use std::path::Path;
use std::time::Duration;

use super::{ExitRelease, Holder, LockError, StoreError, Unlocked};
use crate::types::StoreId;

pub(super) type RowVisitor<'a> = &'a mut dyn FnMut(&str, &[u8]) -> Result<(), StoreError>;

/// Read access to a backend's rows.
pub(super) trait Rows {
    fn get(&self, name: &str) -> Result<Option<Vec<u8>>, StoreError>;
    /// Visits the rows whose names start with `prefix`, in name order.
    fn scan(&self, prefix: &str, visit: RowVisitor<'_>) -> Result<(), StoreError>;

    /// Reads several rows, which a remote backend does in few requests. The result is in the order of `names`.
    fn get_many(&self, names: &[String]) -> Result<Vec<Option<Vec<u8>>>, StoreError> {
        names.iter().map(|name| self.get(name)).collect()
    }

    fn contains(&self, name: &str) -> Result<bool, StoreError> {
        Ok(self.get(name)?.is_some())
    }

    /// Whether [`Rows::names`] also reads the values.
    fn is_slow_to_list(&self) -> bool {
        false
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

impl Rows for BTreeMap<String, Vec<u8>> {
    fn get(&self, name: &str) -> Result<Option<Vec<u8>>, StoreError> {
        Ok(BTreeMap::get(self, name).cloned())
    }

    fn scan(&self, prefix: &str, visit: RowVisitor<'_>) -> Result<(), StoreError> {
        self.iter()
            .filter(|(name, _)| name.starts_with(prefix))
            .try_for_each(|(name, row)| visit(name, row))
    }
}

/// Maps a row's name and bytes to its new bytes.
pub(super) type Rewrite<'a> = &'a mut dyn FnMut(&str, &[u8]) -> Result<Vec<u8>, StoreError>;

/// Values from the encrypted records, which a backend may keep outside its database to detect lost commits.
pub(super) struct Counters {
    pub store: StoreId,
    pub commits: u64,
    pub push: u64,
}

/// The size of the database files around a compaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Compacted {
    /// The size before, in bytes.
    pub before: u64,
    /// The size after, in bytes.
    pub after: u64,
}

/// A directory or URL that may hold a store. No method needs an identity.
pub(super) trait Location:
    std::fmt::Debug + Send + Sync + UnwindSafe + RefUnwindSafe
{
    /// The directory or URL, for messages.
    fn path(&self) -> &Path;
    /// Whether other hosts use the store too.
    fn is_shared(&self) -> bool {
        true
    }
    fn exists(&self) -> Result<bool, StoreError>;
    /// The destination given to [`Session::retire`].
    fn moved_to(&self) -> Result<Option<String>, StoreError>;
    /// Acquires the mesh lock, waiting up to `wait`.
    fn lock(&self, holder: Holder, wait: Duration) -> Result<Box<dyn Lock>, LockError>;
    /// Takes the lock from a holder that is not running on this host.
    fn unlock(&self, by: &Holder) -> Result<(Unlocked, Option<Box<dyn Lock>>), LockError>;
    /// The holder of the lock, or `None` if the lock is free or cannot be read.
    fn running(&self) -> Option<Holder>;
    /// Reclaims space, or returns `None` if that needs the lock.
    fn compact_unlocked(&self) -> Result<Option<Compacted>, StoreError> {
        Ok(None)
    }
    /// A read-only backend. `holder` is shown to processes that wait for it.
    fn reader(&self, holder: Holder) -> Box<dyn Backend>;
}

/// A test for whether a lock is held. It neither borrows the lock nor delays its release.
pub(super) type LockWatch = Box<dyn Fn() -> bool + Send + Sync>;

/// The mesh lock, held until it is dropped.
pub(super) trait Lock: std::fmt::Debug + Send + Sync + UnwindSafe + RefUnwindSafe {
    fn holder(&self) -> &Holder;
    /// Fails unless the lock is still held.
    fn check(&self) -> Result<(), StoreError>;
    fn watch(&self) -> Result<LockWatch, LockError>;
    fn exit_release(&self) -> Option<Box<dyn ExitRelease>>;
    /// The previous holder, if it ended without releasing the lock.
    fn recovered_from(&self) -> Option<&Holder> {
        None
    }
    /// A backend that writes under this lock.
    fn into_backend(self: Box<Self>) -> Box<dyn Backend>;
}

/// Storage for rows of any number and size. Every write is atomic, durable and conditional on the mesh lock.
pub(super) trait Backend:
    std::fmt::Debug + Send + Sync + UnwindSafe + RefUnwindSafe
{
    /// The directory or URL, for messages.
    fn path(&self) -> &Path;
    /// `None` for a reader.
    fn lock(&self) -> Option<&dyn Lock>;
    /// Fails with [`StoreError::Missing`] if no store exists.
    fn begin(&self) -> Result<Box<dyn Session + '_>, StoreError>;
    /// Allows the backend to keep resources for a moment after a session.
    fn keep_open(&mut self) {}
    /// Starts freeing those resources now.
    fn idle(&self) {}
    /// Fails with [`StoreError::Exists`] if a store exists.
    fn create(&self, rows: &dyn Rows, counters: &Counters) -> Result<(), StoreError>;
    /// Replaces the store, even if it is missing, damaged or retired.
    fn replace(&self, rows: &dyn Rows, counters: &Counters) -> Result<(), StoreError>;
    fn compact(&self) -> Result<Compacted, StoreError>;
    /// Problems that fail no operation yet, such as a quota that is nearly used up. Each is returned once.
    fn take_warnings(&self) -> Vec<String> {
        Vec::new()
    }
}

/// A consistent snapshot, which may end in one write.
pub(super) trait Session {
    fn rows(&self) -> &dyn Rows;
    /// Compares the snapshot's counters with any that the backend kept.
    fn verify(
        &self,
        _counters: &dyn Fn() -> Result<Counters, StoreError>,
    ) -> Result<(), StoreError> {
        Ok(())
    }
    /// Ends a successful read.
    fn finish(self: Box<Self>) {}
    /// The destination given to [`Self::retire`].
    fn moved_to(&self) -> Option<String>;
    /// Writes the batch. `counters` are the new values, if the batch changes them.
    fn apply(
        self: Box<Self>,
        batch: WriteBatch,
        counters: Option<&Counters>,
    ) -> Result<(), StoreError>;
    /// Replaces every row and discards the old bytes.
    fn rewrite(self: Box<Self>, change: Rewrite<'_>) -> Result<(), StoreError>;
    /// Records that the store was migrated.
    fn retire(self: Box<Self>, counters: &Counters, moved_to: &str) -> Result<(), StoreError>;
}
