//! The mesh lock, which allows only one writing command at a time.
//!
//! The lock is an `flock` on a file in the store directory, so the system releases it when its process dies. The file
//! contains a record of the holder; a record in an unlocked file means that the holder crashed.
//!
//! `grid unlock` can break the lock of a process that is still running on another host. Writers therefore check
//! [`MeshLock::is_held`] before each commit, and the fence protects the machines.

use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, Seek as _, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use super::directory::StoreDir;
use crate::store::StoreError;
use crate::store::files::FILE_MODE;
use crate::store::holder::{Holder, describe_holder};
use crate::types::file::{is_at, locks_unsupported, read_up_to};

const POLL_INTERVAL: Duration = Duration::from_millis(200);

const MAX_RECORD_BYTES: usize = 16 * 1024;

/// A failure to acquire or break a lock.
#[derive(Debug, thiserror::Error)]
pub enum LockError {
    /// Another process holds the lock. Exit code 7.
    #[error("{} holds the mesh lock", describe_holder(holder.as_deref()))]
    Held {
        /// The holder, or `None` if it has not written its record yet.
        holder: Option<Box<Holder>>,
    },
    /// `grid unlock` found the holder still running.
    #[error("{holder} holds the lock, and its process is running on this host")]
    HolderLives {
        /// The running process.
        holder: Box<Holder>,
    },
    /// The directory contains unrelated files. Creating a store there would make them inaccessible to other users.
    #[error("{} is not a store and is not empty", path.display())]
    NoStore {
        /// The directory.
        path: PathBuf,
    },
    /// The file system does not support locks.
    #[error(
        "the file system of {} does not support the file locks that prevent concurrent pushes: set $GRID_STORE to a \
         directory on another file system",
        path.display()
    )]
    NoLocks {
        /// The lock file.
        path: PathBuf,
    },
    /// A file operation failed.
    #[error("{doing} {}: {source}", path.display())]
    Io {
        /// The start of the message, such as "failed to read".
        doing: &'static str,
        /// The affected path.
        path: PathBuf,
        /// The underlying error.
        source: io::Error,
    },
}

impl LockError {
    pub(in crate::store) fn held(holder: Option<Holder>) -> Self {
        let holder = holder.map(Box::new);
        Self::Held { holder }
    }

    /// Keeps an I/O error, and passes the message of any other to `convert`.
    pub(in crate::store) fn io_or(self, convert: impl FnOnce(String) -> StoreError) -> StoreError {
        match self {
            Self::Io {
                doing,
                path,
                source,
            } => StoreError::io(doing, path)(source),
            other => convert(other.to_string()),
        }
    }
}

/// A locked file with the holder's record in it.
#[derive(Debug)]
pub(super) struct FileLock {
    file: File,
    path: PathBuf,
}

pub(super) enum LockAttempt {
    /// The lock was acquired. Includes the record of a crashed holder, if any.
    Acquired(FileLock, Option<Holder>),
    /// Another process holds the lock; `None` if it has not written its record yet.
    Held(Option<Holder>),
}

impl FileLock {
    /// Tries once to acquire the lock, and records the holder.
    pub fn try_take(path: &Path, holder: &Holder) -> Result<LockAttempt, LockError> {
        let mut attempt = Self::try_lock(path)?;
        if let LockAttempt::Acquired(lock, _) = &mut attempt {
            lock.write(holder)
                .map_err(StoreError::io("failed to write", path))?;
        }
        Ok(attempt)
    }

    /// Like `try_take`, but tolerates a failure to record the holder, so that short-lived locks work on a full disk.
    pub fn try_take_transient(path: &Path, holder: &Holder) -> Result<LockAttempt, LockError> {
        let mut attempt = Self::try_lock(path)?;
        if let LockAttempt::Acquired(lock, _) = &mut attempt {
            let _ = lock.write(holder);
        }
        Ok(attempt)
    }

    fn try_lock(path: &Path) -> Result<LockAttempt, LockError> {
        let io = |doing| StoreError::io(doing, path);
        loop {
            let mut file = OpenOptions::new()
                .read(true)
                .write(true)
                .create(true)
                .truncate(false)
                .mode(FILE_MODE)
                .open(path)
                .map_err(io("failed to open"))?;
            match file.try_lock() {
                Ok(()) => {}
                Err(TryLockError::WouldBlock) => return Ok(LockAttempt::Held(read(&mut file))),
                Err(TryLockError::Error(e)) if locks_unsupported(&e) => {
                    return Err(LockError::NoLocks {
                        path: path.to_owned(),
                    });
                }
                Err(TryLockError::Error(e)) => return Err(io("failed to lock")(e).into()),
            }
            let mut lock = Self {
                file,
                path: path.to_owned(),
            };
            // `grid unlock` may have replaced the file since it was opened.
            if !lock.is_held() {
                continue;
            }
            let left = read(&mut lock.file);
            return Ok(LockAttempt::Acquired(lock, left));
        }
    }

    /// Retries every `poll` until the lock is acquired or `wait` has passed.
    pub fn take(
        path: &Path,
        holder: &Holder,
        wait: Duration,
        poll: Duration,
    ) -> Result<LockAttempt, LockError> {
        let started = Instant::now();
        loop {
            let attempt = Self::try_take(path, holder)?;
            let left = wait.saturating_sub(started.elapsed());
            if matches!(attempt, LockAttempt::Acquired(..)) || left.is_zero() {
                return Ok(attempt);
            }
            std::thread::sleep(poll.min(left));
        }
    }

    /// Reads the holder record without locking.
    pub fn holder(path: &Path) -> Option<Holder> {
        read(&mut File::open(path).ok()?)
    }

    /// Whether the locked file is still at its path, where other processes look for it.
    pub fn is_held(&self) -> bool {
        is_at(&self.file, &self.path)
    }

    fn write(&mut self, holder: &Holder) -> io::Result<()> {
        let record = serde_json::to_vec(&holder.clone().cleaned())?;
        self.file.set_len(0)?;
        self.file.rewind()?;
        self.file.write_all(&record)
    }
}

impl Drop for FileLock {
    fn drop(&mut self) {
        // A leftover record only causes a note about a crashed holder.
        let _ = self.file.set_len(0);
        // Closing is not enough: a child that another thread has just forked shares the file, and would keep the lock
        // until it calls exec.
        let _ = self.file.unlock();
    }
}

/// Returns `None` if the record is missing or invalid.
fn read(file: &mut File) -> Option<Holder> {
    file.rewind().ok()?;
    let bytes = read_up_to(file, MAX_RECORD_BYTES).ok()?;
    let holder: Holder = serde_json::from_slice(&bytes).ok()?;
    Some(holder.cleaned())
}

/// The mesh lock, held until it is dropped.
#[derive(Debug)]
pub struct MeshLock {
    lock: FileLock,
    dir: StoreDir,
    /// This process.
    pub holder: Holder,
    /// The previous holder, if it crashed while holding the lock.
    pub took_over_from_dead: Option<Holder>,
}

impl MeshLock {
    /// Acquires the lock, waiting up to `wait`. Creates the store directory, but not the database.
    ///
    /// # Errors
    /// Fails if the lock is held, the file system has no locks, or the directory cannot be created.
    pub fn take(dir: &StoreDir, holder: Holder, wait: Duration) -> Result<Self, LockError> {
        create_directory(dir)?;
        match FileLock::take(&dir.lock(), &holder, wait, POLL_INTERVAL)? {
            LockAttempt::Acquired(lock, left) => Ok(Self {
                lock,
                dir: dir.clone(),
                holder,
                took_over_from_dead: left,
            }),
            LockAttempt::Held(holder) => Err(LockError::held(holder)),
        }
    }

    /// False once `grid unlock` has broken the lock. No send may start after that.
    pub fn is_held(&self) -> bool {
        self.lock.is_held()
    }

    /// Returns an [`is_held`](Self::is_held) check that does not borrow the lock. Valid until the lock is dropped.
    pub fn watch(&self) -> Result<impl Fn() -> bool + Send + Sync + use<>, LockError> {
        let path = self.lock.path.clone();
        // Keeping the file open prevents reuse of its inode number.
        let file = self.lock.file.try_clone();
        let file = file.map_err(StoreError::io("failed to watch", &path))?;
        Ok(move || is_at(&file, &path))
    }

    /// The directory of the locked store.
    pub fn place(&self) -> &StoreDir {
        &self.dir
    }
}

/// The holder of the mesh lock, or `None` if the lock is free or its holder died on this host.
///
/// Only reads the record, because probing the lock could make a concurrent attempt to acquire it fail.
pub fn running(dir: &StoreDir) -> Option<Holder> {
    FileLock::holder(&dir.lock()).filter(|holder| holder.lives() != Some(false))
}

fn create_directory(dir: &StoreDir) -> Result<(), LockError> {
    if dir.is_unrelated() {
        return Err(LockError::NoStore {
            path: dir.path().to_owned(),
        });
    }
    Ok(dir.create_directory()?)
}

impl From<StoreError> for LockError {
    fn from(error: StoreError) -> Self {
        match error {
            StoreError::Io {
                doing,
                path,
                source,
            } => Self::Io {
                doing,
                path,
                source,
            },
            other => Self::Io {
                doing: "failed to lock",
                path: "the store".into(),
                source: io::Error::other(other),
            },
        }
    }
}

/// A handle for clearing this process's holder record when it exits without dropping the lock.
#[derive(Debug)]
pub struct LockRecord {
    file: File,
    holder: Holder,
}

impl LockRecord {
    /// Creates a handle for `lock`.
    pub fn of(lock: &MeshLock) -> io::Result<Self> {
        Ok(Self {
            file: lock.lock.file.try_clone()?,
            holder: lock.holder.clone().cleaned(),
        })
    }

    /// Clears the record so that the exit is not reported as a crash. Does not release the lock, and leaves a later
    /// holder's record unchanged.
    pub fn clear(&mut self) {
        if read(&mut self.file).as_ref() == Some(&self.holder) {
            // A leftover record only causes a note about a crashed holder.
            let _ = self.file.set_len(0);
        }
    }
}

/// The time allowed for a concurrent process to finish acquiring or breaking the lock.
const GRACE_PERIOD: Duration = Duration::from_secs(1);

/// The result of `grid unlock`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Unlocked {
    /// The lock was not held.
    WasFree,
    /// The holder had died, and its record was removed.
    HolderWasDead(Holder),
    /// The holder is not running on this host. The lock was broken, so its further commits fail.
    TakenAway(Option<Holder>),
}

impl Unlocked {
    /// The result of breaking a lease. Fails if its holder is running on this host.
    pub(in crate::store) fn from_lease(holder: Option<Holder>) -> Result<Self, LockError> {
        match (holder.as_ref().and_then(Holder::lives), holder) {
            (Some(true), Some(holder)) => Err(LockError::HolderLives {
                holder: Box::new(holder),
            }),
            (Some(false), Some(holder)) => Ok(Self::HolderWasDead(holder)),
            (_, holder) => Ok(Self::TakenAway(holder)),
        }
    }
}

/// Clears a dead holder's record, or breaks the lock of a holder on another host. In both cases `by` gets the lock, so
/// that no other command runs before the unlock is journaled.
pub fn unlock(dir: &StoreDir, by: &Holder) -> Result<(Unlocked, Option<MeshLock>), LockError> {
    let path = dir.lock();
    if dir.is_unrelated() || !path.exists() {
        return Ok((Unlocked::WasFree, None));
    }
    let mut attempt = FileLock::try_take(&path, by)?;
    if matches!(attempt, LockAttempt::Held(None)) {
        // The holder has just acquired the lock and is about to write its record.
        attempt = FileLock::take(&path, by, GRACE_PERIOD, POLL_INTERVAL)?;
    }
    let (unlocked, lock) = match attempt {
        LockAttempt::Acquired(_, None) => return Ok((Unlocked::WasFree, None)),
        LockAttempt::Acquired(lock, Some(dead)) => (Unlocked::HolderWasDead(dead), lock),
        LockAttempt::Held(Some(holder)) if holder.lives() == Some(true) => {
            return Err(LockError::HolderLives {
                holder: Box::new(holder),
            });
        }
        LockAttempt::Held(holder) => {
            let lock = replace(dir, holder.as_ref(), by)?;
            (Unlocked::TakenAway(holder), lock)
        }
    };
    let lock = MeshLock {
        lock,
        dir: dir.clone(),
        holder: by.clone(),
        took_over_from_dead: None,
    };
    Ok((unlocked, Some(lock)))
}

/// Replaces the lock file with one that `by` has already locked, so that a waiting push never finds it free.
fn replace(dir: &StoreDir, holder: Option<&Holder>, by: &Holder) -> Result<FileLock, LockError> {
    let (path, next) = (dir.lock(), dir.next_lock());
    let mut lock = match FileLock::take(&next, by, GRACE_PERIOD, POLL_INTERVAL)? {
        LockAttempt::Acquired(lock, _) => lock,
        LockAttempt::Held(other) => return Err(LockError::held(other)),
    };
    // Another process may have broken or acquired the lock since the last check.
    let now = FileLock::holder(&path);
    if now.as_ref() != holder {
        // A leftover file is harmless.
        let _ = fs::remove_file(&next);
        return Err(LockError::held(now));
    }
    fs::rename(&next, &path).map_err(StoreError::io("failed to replace", &path))?;
    lock.path = path;
    Ok(lock)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dropped_lock_is_released_despite_inherited_descriptor() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("lock");
        let holder = Holder::here("maria", "push 1", jiff::Timestamp::UNIX_EPOCH);
        let LockAttempt::Acquired(lock, None) = FileLock::try_take(&path, &holder).unwrap() else {
            panic!("a new lock is already held");
        };
        let inherited = lock.file.try_clone().unwrap();
        drop(lock);
        let again = FileLock::try_take(&path, &holder).unwrap();
        assert!(matches!(again, LockAttempt::Acquired(_, None)));
        drop(inherited);
    }
}
