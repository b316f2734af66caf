//! The embedded backend: a sled database that is open only while it is in use.
//!
//! Only row names and `meta` are written as plaintext, so deleted rows that remain in sled's files are encrypted too.

mod blobs;
mod database;
pub(super) mod directory;
mod idle;
mod location;
pub(crate) mod lock;
mod transaction;

use std::path::Path;

use self::database::Access;
use self::directory::StoreDir;
use self::idle::IdleSlot;
use self::lock::MeshLock;
use self::transaction::{CommitMarker, Transaction};
use super::backend::{Backend, Counters, Lock, Rewrite, Rows, Session, WriteBatch};
use super::error::damaged;
use super::{Compacted, Holder, StoreError};

/// Smaller databases are not worth compacting.
const MIN_COMPACT_BYTES: u64 = 64 * 1024 * 1024;
/// Compact when the files are this many times larger than the live rows.
const COMPACT_RATIO: u64 = 4;

/// The latest push number, read from the commit marker without a lock or an identity. `None` if the store is missing or
/// records no push.
pub fn newest_push(dir: &StoreDir) -> Option<u64> {
    let push = CommitMarker::read(dir)?.push;
    (push > 0).then_some(push)
}

fn moved_to(dir: &StoreDir) -> Option<String> {
    CommitMarker::read(dir)?.moved_to
}

#[derive(Debug)]
pub(super) struct SledBackend {
    dir: StoreDir,
    /// Shown to processes that wait for a transaction.
    holder: Holder,
    /// Declared before the lock, so that the database closes first.
    idle: Option<IdleSlot>,
    lock: Option<MeshLock>,
}

impl SledBackend {
    pub fn reading(dir: StoreDir, holder: Holder) -> Self {
        Self {
            dir,
            holder,
            idle: None,
            lock: None,
        }
    }

    pub fn locked(lock: MeshLock) -> Self {
        Self {
            dir: lock.place().clone(),
            holder: lock.holder.clone(),
            idle: None,
            lock: Some(lock),
        }
    }

    fn open(&self) -> Result<Transaction, StoreError> {
        let idle = self.idle.as_ref().and_then(IdleSlot::take);
        match idle.filter(Transaction::is_reusable) {
            Some(transaction) => Ok(transaction),
            None if self.lock.is_some() => {
                Transaction::open(&self.dir, &self.holder, Access::Write)
            }
            None => Transaction::open(&self.dir, &self.holder, Access::Read),
        }
    }

    /// Ends a successful operation. After a failure the database is closed instead.
    fn release(&self, transaction: Transaction) {
        if let Some(idle) = &self.idle {
            idle.put(transaction);
        }
    }

    /// Must directly precede a write, because opening the transaction may have blocked.
    fn check_lock(&self) -> Result<(), StoreError> {
        self.lock.as_ref().ok_or(StoreError::NotLocked)?.check()
    }

    /// Updates the commit marker and compacts the database if needed.
    fn after_commit(
        &self,
        transaction: Transaction,
        counters: &Counters,
    ) -> Result<(), StoreError> {
        let counted_at = CommitMarker::read(&self.dir).map_or(0, |marker| marker.counted_at);
        let mut marker = CommitMarker {
            counted_at,
            ..CommitMarker::of(counters)
        };
        marker.write(&self.dir)?;
        if transaction.disk_bytes()? <= MIN_COMPACT_BYTES.max(counted_at.saturating_mul(2)) {
            self.release(transaction);
            return Ok(());
        }
        let (transaction, live) = transaction.live_bytes()?;
        let disk_bytes = transaction.disk_bytes()?;
        marker.counted_at = disk_bytes;
        if disk_bytes > live.saturating_mul(COMPACT_RATIO) {
            transaction.rewrite(&mut |_, row| Ok(row.to_vec()))?;
            marker.counted_at = 0;
        }
        marker.write(&self.dir)
    }
}

impl Backend for SledBackend {
    fn path(&self) -> &Path {
        self.dir.path()
    }

    fn lock(&self) -> Option<&dyn Lock> {
        Some(self.lock.as_ref()?)
    }

    fn begin(&self) -> Result<Box<dyn Session + '_>, StoreError> {
        let transaction = self.open()?;
        Ok(Box::new(SledSession {
            backend: self,
            transaction,
        }))
    }

    fn keep_open(&mut self) {
        self.idle = IdleSlot::start();
    }

    fn idle(&self) {
        if let Some(idle) = &self.idle {
            idle.expire();
        }
    }

    fn create(&self, rows: &dyn Rows, counters: &Counters) -> Result<(), StoreError> {
        Transaction::create(&self.dir, &self.holder, rows)?;
        CommitMarker::of(counters).write(&self.dir)
    }

    fn replace(&self, rows: &dyn Rows, counters: &Counters) -> Result<(), StoreError> {
        self.check_lock()?;
        Transaction::replace(&self.dir, &self.holder, rows, &CommitMarker::of(counters))
    }

    fn compact(&self) -> Result<Compacted, StoreError> {
        let transaction = self.open()?;
        let before = transaction.disk_bytes()?;
        transaction.rewrite(&mut |_, row| Ok(row.to_vec()))?;
        let after = self.open()?.disk_bytes()?;
        Ok(Compacted { before, after })
    }
}

struct SledSession<'a> {
    backend: &'a SledBackend,
    transaction: Transaction,
}

impl Session for SledSession<'_> {
    fn rows(&self) -> &dyn Rows {
        self.transaction.rows()
    }

    fn verify(
        &self,
        counters: &dyn Fn() -> Result<Counters, StoreError>,
    ) -> Result<(), StoreError> {
        let dir = &self.backend.dir;
        let Some(marker) = CommitMarker::read(dir) else {
            return Ok(());
        };
        let Counters { store, commits, .. } = counters()?;
        if marker.moved_to.is_none() && marker.store != store.to_string() {
            let why = format!(
                "the `witness` file belongs to store {}, but the database to store {store}",
                marker.store
            );
            return Err(damaged(dir.path(), why));
        }
        if marker.commits > commits {
            let why = format!("expected {} commits, found {commits}", marker.commits);
            return Err(damaged(dir.path(), why));
        }
        Ok(())
    }

    fn finish(self: Box<Self>) {
        self.backend.release(self.transaction);
    }

    fn moved_to(&self) -> Option<String> {
        moved_to(&self.backend.dir)
    }

    fn apply(
        self: Box<Self>,
        batch: WriteBatch,
        counters: Option<&Counters>,
    ) -> Result<(), StoreError> {
        self.backend.check_lock()?;
        self.transaction.apply(batch)?;
        match counters {
            Some(counters) => self.backend.after_commit(self.transaction, counters),
            None => {
                self.finish();
                Ok(())
            }
        }
    }

    fn rewrite(self: Box<Self>, change: Rewrite<'_>) -> Result<(), StoreError> {
        self.backend.check_lock()?;
        self.transaction.rewrite(change)
    }

    fn retire(self: Box<Self>, counters: &Counters, moved_to: &str) -> Result<(), StoreError> {
        self.backend.check_lock()?;
        let marker = CommitMarker {
            // grid 0.1.0 ignores `moved_to`, but refuses a mismatched id and prints it.
            store: format!("{} (migrated to {moved_to})", counters.store),
            moved_to: Some(moved_to.to_owned()),
            ..CommitMarker::of(counters)
        };
        marker.write(&self.backend.dir)
    }
}
