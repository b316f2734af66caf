//! Short-lived, exclusive access to the sled database.
//!
//! - The `transaction` file is locked for as long as the database is open.
//! - sled treats an empty file as a new database, so truncation and lost commits are detected through the `meta` and
//!   `head` records and the commit marker.
//! - A database is replaced by renaming, so a crash leaves either the old or the new one.

use std::cell::Cell;
use std::fs;
use std::io;
use std::path::Path;
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};

use super::database::{Access, Database};
use super::directory::{self, StoreDir};
use super::lock::{FileLock, LockAttempt};
use crate::store::backend::{Counters, Rewrite, Rows, WriteBatch};
use crate::store::error::damaged;
use crate::store::{Holder, StoreError};

/// The time to wait for another process's transaction.
const LOCK_TIMEOUT: Duration = Duration::from_secs(10);
/// The bounds of the exponential backoff.
const MIN_BACKOFF: Duration = Duration::from_millis(2);
const MAX_BACKOFF: Duration = Duration::from_millis(32);
const COPY_BATCH_BYTES: usize = 8 * 1024 * 1024;
/// A shorter log is quick to replay.
const MIN_SNAPSHOT_BYTES: usize = 1024 * 1024;
/// sled checks its cache limit only after thousands of accesses, so it keeps large rows in memory until it is closed.
const MAX_RESIDENT_BYTES: usize = 12 * 1024 * 1024;

/// An open database, until it is dropped.
pub(super) struct Transaction {
    dir: StoreDir,
    database: Database,
    written_bytes: Cell<usize>,
    /// Declared last so that it is released after the database is closed.
    lock: FileLock,
}

/// The `commit_marker` file, kept outside the database to detect lost commits.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct CommitMarker {
    /// The store id.
    pub store: String,
    /// A lower bound on the number of commits.
    pub commits: u64,
    /// The size of the database files when the live rows were last measured.
    #[serde(default)]
    pub counted_at: u64,
    /// The latest push number, for shell completion, which cannot decrypt the database.
    #[serde(default)]
    pub push: u64,
    /// The destination of a migration. The store then refuses writes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub moved_to: Option<String>,
}

impl CommitMarker {
    pub fn of(counters: &Counters) -> Self {
        Self {
            store: counters.store.to_string(),
            commits: counters.commits,
            counted_at: 0,
            push: counters.push,
            moved_to: None,
        }
    }

    /// Returns `None` if the file is missing or was truncated by a system crash.
    pub fn read(dir: &StoreDir) -> Option<Self> {
        serde_json::from_slice(&fs::read(dir.commit_marker()).ok()?).ok()
    }

    pub fn write(&self, dir: &StoreDir) -> Result<(), StoreError> {
        let bytes = serde_json::to_vec(self).unwrap_or_default();
        directory::write_file(&dir.commit_marker(), &bytes)
            .map_err(StoreError::io("failed to write", dir.commit_marker()))
    }
}

/// Acquires the transaction lock. Waiters hold `queue` until they succeed, so a process that commits continuously
/// cannot starve them.
fn lock(dir: &StoreDir, holder: &Holder) -> Result<FileLock, StoreError> {
    let until = Instant::now() + LOCK_TIMEOUT;
    let _turn = take(dir, &dir.queue(), holder, until)?;
    take(dir, &dir.transaction(), holder, until)
}

fn take(
    dir: &StoreDir,
    path: &Path,
    holder: &Holder,
    until: Instant,
) -> Result<FileLock, StoreError> {
    let failed = |why| StoreError::io("failed to lock", dir.transaction())(io::Error::other(why));
    let mut poll = MIN_BACKOFF;
    loop {
        let left = until.saturating_duration_since(Instant::now());
        match FileLock::try_take_transient(path, holder).map_err(|error| error.io_or(failed))? {
            LockAttempt::Acquired(lock, _) => return Ok(lock),
            LockAttempt::Held(_) if left.is_zero() => return Err(busy(dir)),
            LockAttempt::Held(_) => std::thread::sleep(poll.min(left)),
        }
        poll = poll.saturating_mul(2).min(MAX_BACKOFF);
    }
}

fn busy(dir: &StoreDir) -> StoreError {
    StoreError::Busy {
        path: dir.path().to_owned(),
        holder: FileLock::holder(&dir.transaction()).map(Box::new),
        seconds: LOCK_TIMEOUT.as_secs(),
    }
}

/// Whether a database exists, including one left by an interrupted replacement.
fn database_exists(dir: &StoreDir) -> Result<bool, StoreError> {
    if dir.is_unrelated() {
        return Ok(false);
    }
    let exists = |path: std::path::PathBuf| {
        path.try_exists()
            .map_err(StoreError::io("failed to access", path))
    };
    if exists(dir.database())? || exists(dir.previous())? {
        return Ok(true);
    }
    if exists(dir.commit_marker())? {
        return Err(damaged(dir.path(), "the database is missing"));
    }
    Ok(false)
}

impl Transaction {
    /// Opens the database of an existing store.
    pub fn open(dir: &StoreDir, holder: &Holder, access: Access) -> Result<Self, StoreError> {
        if !database_exists(dir)? {
            return Err(StoreError::Missing {
                path: dir.path().to_owned(),
            });
        }
        let lock = lock(dir, holder)?;
        let cleaned = clean_up_replacement(dir).and_then(|()| remove_partial_snapshots(dir));
        cleaned.map_err(StoreError::io("failed to clean up", dir.path()))?;
        let database = Database::open(&dir.database(), dir.path(), access)?;
        dir.set_modes()?;
        Ok(Self {
            dir: dir.clone(),
            database,
            written_bytes: Cell::new(0),
            lock,
        })
    }

    /// Creates the database of a new store.
    pub fn create(dir: &StoreDir, holder: &Holder, rows: &dyn Rows) -> Result<(), StoreError> {
        let _lock = lock(dir, holder)?;
        if database_exists(dir)? {
            return Err(StoreError::Exists {
                path: dir.path().to_owned(),
            });
        }
        Replacement::of(dir, rows)?.install()
    }

    /// Replaces the database, which may be missing or damaged.
    pub fn replace(
        dir: &StoreDir,
        holder: &Holder,
        rows: &dyn Rows,
        marker: &CommitMarker,
    ) -> Result<(), StoreError> {
        let _lock = lock(dir, holder)?;
        if dir.previous().exists() {
            clean_up_replacement(dir).map_err(StoreError::io("failed to clean up", dir.path()))?;
        }
        Replacement::of(dir, rows)?.install()?;
        marker.write(dir)
    }

    /// Whether memory is within its limit, the lock is still in place and no other process is waiting for it.
    pub fn is_reusable(&self) -> bool {
        self.written_bytes.get() < MAX_RESIDENT_BYTES
            && self.lock.is_held()
            && fs::File::open(self.dir.queue())
                .is_ok_and(|queue| queue.try_lock().is_ok() && queue.unlock().is_ok())
    }

    pub fn rows(&self) -> &dyn Rows {
        &self.database
    }

    /// Applies the batch atomically and syncs it to disk.
    pub fn apply(&self, changed: WriteBatch) -> Result<(), StoreError> {
        let bytes = changed.values().flatten().map(Vec::len).sum();
        self.written_bytes
            .update(|written| written.saturating_add(bytes));
        self.database.apply(changed)
    }

    /// Closes the database, and spares the next transaction a long replay of the log. sled takes a snapshot only on opening.
    pub fn close_with_snapshot(self) {
        drop(self.database);
        if self.written_bytes.get() >= MIN_SNAPSHOT_BYTES {
            // The next transaction reports any error.
            let _ = Database::open(&self.dir.database(), self.dir.path(), Access::Read);
            let _ = self.dir.set_modes();
        }
    }

    /// Measures the live rows, in bytes, and reopens the database between parts of them.
    pub fn live_bytes(mut self) -> Result<(Self, u64), StoreError> {
        let (mut live, mut next) = (0_u64, Some(Vec::new()));
        while let Some(start) = next {
            drop(self.database);
            self.database = Database::open(&self.dir.database(), self.dir.path(), Access::Write)?;
            let bytes;
            (bytes, next) = self.database.measure(&start, MAX_RESIDENT_BYTES)?;
            live = live.saturating_add(u64::try_from(bytes).unwrap_or(u64::MAX));
        }
        self.dir.set_modes()?;
        Ok((self, live))
    }

    pub fn disk_bytes(&self) -> Result<u64, StoreError> {
        let path = self.dir.database();
        directory::size(&path).map_err(StoreError::io("failed to get the size of", path))
    }

    /// Copies every row through `change` into a new database that replaces this one. No deleted or overwritten data
    /// remains in any file.
    pub fn rewrite(self, change: Rewrite<'_>) -> Result<(), StoreError> {
        let mut next = Replacement::begin(&self.dir)?;
        self.database.scan("", &mut |name, row| {
            next.put(name.to_owned(), change(name, row)?)
        })?;
        // Close the database before moving its files, but keep the lock.
        let Self {
            database,
            lock: _lock,
            ..
        } = self;
        drop(database);
        next.install()
    }
}

/// Cleans up after a replacement. Restores the old database if a crash occurred before the new one was installed.
fn clean_up_replacement(dir: &StoreDir) -> io::Result<()> {
    if !dir.database().exists() {
        fs::rename(dir.previous(), dir.database())?;
        crate::types::atomic_file::sync_parent(&dir.database())?;
    }
    for left in [dir.previous(), dir.next()] {
        if left.exists() {
            fs::remove_dir_all(left)?;
        }
    }
    Ok(())
}

/// On opening, sled writes `snap.N.generating`, renames it to `snap.N` and deletes the previous snapshot. After a crash
/// in between, it mistakes the partial file for its latest snapshot and fails to open. Without that file, it recovers
/// the same state from the previous snapshot.
fn remove_partial_snapshots(dir: &StoreDir) -> io::Result<()> {
    for entry in fs::read_dir(dir.database())? {
        let path = entry?.path();
        if path
            .extension()
            .is_some_and(|extension| extension == "generating")
        {
            fs::remove_file(path)?;
        }
    }
    Ok(())
}

/// A new database that will replace the current one.
struct Replacement<'a> {
    dir: &'a StoreDir,
    database: Database,
    pending: WriteBatch,
    bytes: usize,
}

impl<'a> Replacement<'a> {
    fn begin(dir: &'a StoreDir) -> Result<Replacement<'a>, StoreError> {
        let path = dir.next();
        if path.exists() {
            fs::remove_dir_all(&path).map_err(StoreError::io("failed to remove", &path))?;
        }
        Ok(Replacement {
            dir,
            database: Database::open(&path, dir.path(), Access::Write)?,
            pending: WriteBatch::new(),
            bytes: 0,
        })
    }

    fn of(dir: &'a StoreDir, rows: &dyn Rows) -> Result<Self, StoreError> {
        let mut next = Self::begin(dir)?;
        rows.scan("", &mut |name, row| next.put(name.to_owned(), row.to_vec()))?;
        Ok(next)
    }

    fn put(&mut self, name: String, row: Vec<u8>) -> Result<(), StoreError> {
        self.bytes = self.bytes.saturating_add(row.len());
        self.pending.insert(name, Some(row));
        if self.bytes < COPY_BATCH_BYTES {
            return Ok(());
        }
        self.bytes = 0;
        self.database.apply(std::mem::take(&mut self.pending))
    }

    fn install(self) -> Result<(), StoreError> {
        self.database.apply(self.pending)?;
        drop(self.database);
        let dir = self.dir;
        let replace = || {
            directory::set_modes(&dir.next())?;
            // The new directory entries must be durable before the old database is removed.
            crate::types::atomic_file::sync_parent(&dir.next().join("db"))?;
            if dir.database().exists() {
                fs::rename(dir.database(), dir.previous())?;
            }
            fs::rename(dir.next(), dir.database())?;
            crate::types::atomic_file::sync_parent(&dir.database())?;
            clean_up_replacement(dir)
        };
        replace().map_err(StoreError::io(
            "failed to replace the database in",
            dir.path(),
        ))
    }
}
