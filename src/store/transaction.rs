//! Short-lived, exclusive access to the sled database.
//!
//! - The `transaction` file is locked for as long as the database is open.
//! - sled treats an empty file as a new database, so truncation and lost commits are detected through the `meta` and
//!   `head` records and the commit marker.
//! - A database is replaced by renaming, so a crash leaves either the old or the new one.

use std::fs;
use std::io;
use std::path::Path;
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};

use super::StoreError;
use super::database::Database;
use super::lock::{FileLock, Holder, LockError, Taking};
use super::place::{self, Place};
use super::vault::{Changed, Rows, damaged};

/// The time to wait for another process's transaction.
const WAIT: Duration = Duration::from_secs(10);
/// The bounds of the exponential backoff.
const POLL_FIRST: Duration = Duration::from_millis(2);
const POLL_LAST: Duration = Duration::from_millis(32);
const COPIED_AT_ONCE: usize = 8 * 1024 * 1024;

/// Maps a row's name and bytes to its new bytes.
type Rewrite<'a> = &'a mut dyn FnMut(&str, &[u8]) -> Result<Vec<u8>, StoreError>;

/// An open database, until it is dropped.
pub(super) struct Transaction {
    place: Place,
    database: Database,
    /// Declared last so that it is released after the database is closed.
    _lock: FileLock,
}

/// The `witness` file, kept outside the database to detect lost commits.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Witness {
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
}

impl Witness {
    /// Returns `None` if the file is missing or was truncated by a system crash.
    pub fn read(place: &Place) -> Option<Self> {
        serde_json::from_slice(&fs::read(place.witness()).ok()?).ok()
    }

    pub fn write(&self, place: &Place) -> Result<(), StoreError> {
        let bytes = serde_json::to_vec(self).unwrap_or_default();
        place::write_file(&place.witness(), &bytes)
            .map_err(StoreError::io("failed to write", place.witness()))
    }
}

/// Acquires the transaction lock. Waiters hold `queue` until they succeed, so a process that commits continuously
/// cannot starve them.
fn lock(place: &Place, holder: &Holder) -> Result<FileLock, StoreError> {
    let until = Instant::now() + WAIT;
    let _turn = take(place, &place.queue(), holder, until)?;
    take(place, &place.transaction(), holder, until)
}

fn take(
    place: &Place,
    path: &Path,
    holder: &Holder,
    until: Instant,
) -> Result<FileLock, StoreError> {
    let mut poll = POLL_FIRST;
    loop {
        let left = until.saturating_duration_since(Instant::now());
        match FileLock::try_take_for_an_instant(path, holder).map_err(|e| of_lock(e, place))? {
            Taking::Taken(lock, _) => return Ok(lock),
            Taking::Held(_) if left.is_zero() => return Err(busy(place)),
            Taking::Held(_) => std::thread::sleep(poll.min(left)),
        }
        poll = poll.saturating_mul(2).min(POLL_LAST);
    }
}

fn busy(place: &Place) -> StoreError {
    StoreError::Busy {
        path: place.path().to_owned(),
        holder: FileLock::holder(&place.transaction()).map(Box::new),
        seconds: WAIT.as_secs(),
    }
}

fn of_lock(e: LockError, place: &Place) -> StoreError {
    match e {
        LockError::Io {
            doing,
            path,
            source,
        } => StoreError::Io {
            doing,
            path,
            source,
        },
        other => StoreError::Io {
            doing: "failed to lock",
            path: place.transaction(),
            source: io::Error::other(other.to_string()),
        },
    }
}

/// Whether a database exists, including one left by an interrupted replacement.
fn is_there(place: &Place) -> Result<bool, StoreError> {
    if place.is_no_store() {
        return Ok(false);
    }
    let exists = |path: std::path::PathBuf| {
        path.try_exists()
            .map_err(StoreError::io("failed to access", path))
    };
    if exists(place.database())? || exists(place.previous())? {
        return Ok(true);
    }
    if exists(place.witness())? {
        return Err(damaged(place.path(), "the database is missing"));
    }
    Ok(false)
}

impl Transaction {
    /// Opens the database of an existing store.
    pub fn open(place: &Place, holder: &Holder) -> Result<Self, StoreError> {
        if !is_there(place)? {
            return Err(StoreError::Missing {
                path: place.path().to_owned(),
            });
        }
        let lock = lock(place, holder)?;
        let tidied = settle_replacement(place).and_then(|()| drop_torn_snapshots(place));
        tidied.map_err(StoreError::io("failed to clean up", place.path()))?;
        let database = Database::open(&place.database(), place.path())?;
        place
            .set_modes()
            .map_err(StoreError::io("failed to set permissions in", place.path()))?;
        Ok(Self {
            place: place.clone(),
            database,
            _lock: lock,
        })
    }

    /// Creates the database of a new store.
    pub fn create(
        place: &Place,
        holder: &Holder,
        rows: Vec<(String, Vec<u8>)>,
    ) -> Result<(), StoreError> {
        let _lock = lock(place, holder)?;
        if is_there(place)? {
            return Err(StoreError::Exists {
                path: place.path().to_owned(),
            });
        }
        let mut next = Next::begin(place)?;
        for (name, row) in rows {
            next.put(name, row)?;
        }
        next.take_place()
    }

    pub fn rows(&self) -> &dyn Rows {
        &self.database
    }

    /// Applies the batch atomically and syncs it to disk.
    pub fn apply(&self, changed: Changed) -> Result<(), StoreError> {
        self.database.apply(changed)
    }

    /// The sizes of the files and of the live rows, in bytes.
    pub fn sizes(&self) -> Result<(u64, u64), StoreError> {
        let mut live = 0_u64;
        self.database.scan("", &mut |name, row| {
            let bytes = name.len().saturating_add(row.len());
            live = live.saturating_add(u64::try_from(bytes).unwrap_or(u64::MAX));
            Ok(())
        })?;
        Ok((self.files()?, live))
    }

    pub fn files(&self) -> Result<u64, StoreError> {
        let path = self.place.database();
        place::size(&path).map_err(StoreError::io("failed to get the size of", path))
    }

    /// Copies every row through `change` into a new database that replaces this one. No deleted or overwritten data
    /// remains in any file.
    pub fn rewrite(self, change: Rewrite<'_>) -> Result<(), StoreError> {
        let mut next = Next::begin(&self.place)?;
        self.database.scan("", &mut |name, row| {
            next.put(name.to_owned(), change(name, row)?)
        })?;
        // Close the database before moving its files, but keep the lock.
        let Self {
            database, _lock, ..
        } = self;
        drop(database);
        next.take_place()
    }
}

/// Cleans up after a replacement. Restores the old database if a crash occurred before the new one was installed.
fn settle_replacement(place: &Place) -> io::Result<()> {
    if !place.database().exists() {
        fs::rename(place.previous(), place.database())?;
        place::sync_folder(&place.database())?;
    }
    for left in [place.previous(), place.next()] {
        if left.exists() {
            fs::remove_dir_all(left)?;
        }
    }
    Ok(())
}

/// On opening, sled writes `snap.N.generating`, renames it to `snap.N` and deletes the previous snapshot. After a crash
/// in between, it mistakes the partial file for its latest snapshot and fails to open. Without that file, it recovers
/// the same state from the previous snapshot.
fn drop_torn_snapshots(place: &Place) -> io::Result<()> {
    for entry in fs::read_dir(place.database())? {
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
struct Next<'a> {
    place: &'a Place,
    database: Database,
    waiting: Changed,
    bytes: usize,
}

impl<'a> Next<'a> {
    fn begin(place: &'a Place) -> Result<Next<'a>, StoreError> {
        let path = place.next();
        if path.exists() {
            fs::remove_dir_all(&path).map_err(StoreError::io("failed to remove", &path))?;
        }
        Ok(Next {
            place,
            database: Database::open(&path, place.path())?,
            waiting: Changed::new(),
            bytes: 0,
        })
    }

    fn put(&mut self, name: String, row: Vec<u8>) -> Result<(), StoreError> {
        self.bytes = self.bytes.saturating_add(row.len());
        self.waiting.insert(name, Some(row));
        if self.bytes < COPIED_AT_ONCE {
            return Ok(());
        }
        self.bytes = 0;
        self.database.apply(std::mem::take(&mut self.waiting))
    }

    fn take_place(self) -> Result<(), StoreError> {
        self.database.apply(self.waiting)?;
        drop(self.database);
        let place = self.place;
        let replace = || {
            place::set_modes(&place.next())?;
            // The new directory entries must be durable before the old database is removed.
            place::sync_folder(&place.next().join("db"))?;
            if place.database().exists() {
                fs::rename(place.database(), place.previous())?;
            }
            fs::rename(place.next(), place.database())?;
            place::sync_folder(&place.database())?;
            settle_replacement(place)
        };
        replace().map_err(StoreError::io(
            "failed to replace the database in",
            place.path(),
        ))
    }
}
