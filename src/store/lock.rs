//! The mesh lock, which allows only one writing command at a time.
//!
//! The lock is an `flock` on a file in the store directory, so the system releases it when its process dies. The file
//! contains a record of the holder; a record in an unlocked file means that the holder crashed.
//!
//! `grid unlock` can break the lock of a process that is still running on another host. Writers therefore check
//! [`MeshLock::is_held`] before each commit, and the fence protects the machines.

mod record;
mod unlocking;

use std::fmt;
use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, Read as _, Seek as _, Write as _};
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::journal::clean;
use super::place::{self, Place};

pub use record::LockRecord;
pub use unlocking::{Unlocked, unlock};

const POLL: Duration = Duration::from_millis(200);

const RECORD_MOST: u64 = 16 * 1024;

/// The process that holds a lock.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct Holder {
    /// The operator as `user@host`; not authenticated.
    pub who: String,
    /// The host name.
    pub host: String,
    /// The process id on that host.
    pub pid: u32,
    /// The command's start time.
    #[schemars(with = "String")]
    pub since: Timestamp,
    /// The operation, such as `push` or `assign`.
    pub what: String,
}

impl Holder {
    /// The value of `what` for a push.
    pub const PUSH: &'static str = "push";

    /// Whether the operation is a push.
    #[must_use]
    pub fn is_a_push(&self) -> bool {
        self.what == Self::PUSH
    }

    /// This process on this host.
    #[must_use]
    pub fn here(user: &str, what: &str, since: Timestamp) -> Self {
        let host = here();
        Self {
            who: format!("{user}@{host}"),
            host,
            pid: std::process::id(),
            since,
            what: what.to_owned(),
        }
    }

    /// Whether the process is running, or `None` if it is on another host.
    #[must_use]
    pub fn lives(&self) -> Option<bool> {
        (self.host == here()).then(|| process_exists(self.pid))
    }

    fn cleaned(mut self) -> Self {
        self.who = clean(&self.who);
        self.host = clean(&self.host);
        self.what = clean(&self.what);
        self
    }
}

impl fmt::Display for Holder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            who,
            host: _,
            pid,
            since,
            what,
        } = self;
        write!(f, "{who} ({what}, process {pid}, since {since:.0})")
    }
}

fn here() -> String {
    rustix::system::uname()
        .nodename()
        .to_string_lossy()
        .into_owned()
}

fn process_exists(pid: u32) -> bool {
    let Some(pid) = i32::try_from(pid)
        .ok()
        .and_then(rustix::process::Pid::from_raw)
    else {
        return false;
    };
    // A permission error means that the process exists and belongs to another user.
    rustix::process::test_kill_process(pid) != Err(rustix::io::Errno::SRCH)
}

/// Describes a holder, which is `None` until it has written its record.
pub(super) fn by(holder: Option<&Holder>) -> String {
    holder.map_or_else(|| "another process".to_owned(), Holder::to_string)
}

/// A failure to acquire or break a lock.
#[derive(Debug, thiserror::Error)]
pub enum LockError {
    /// Another process holds the lock. Exit code 7.
    #[error("{} holds the mesh lock", by(holder.as_deref()))]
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

/// A locked file with the holder's record in it.
#[derive(Debug)]
pub(super) struct FileLock {
    file: File,
    path: PathBuf,
}

pub(super) enum Taking {
    /// The lock was acquired. Includes the record of a crashed holder, if any.
    Taken(FileLock, Option<Holder>),
    /// Another process holds the lock; `None` if it has not written its record yet.
    Held(Option<Holder>),
}

impl FileLock {
    /// Tries once to acquire the lock, and records the holder.
    pub fn try_take(path: &Path, holder: &Holder) -> Result<Taking, LockError> {
        let mut taking = Self::ask(path)?;
        if let Taking::Taken(lock, _) = &mut taking {
            lock.write(holder).map_err(|source| LockError::Io {
                doing: "failed to write",
                path: path.to_owned(),
                source,
            })?;
        }
        Ok(taking)
    }

    /// Like `try_take`, but tolerates a failure to record the holder, so that short-lived locks work on a full disk.
    pub fn try_take_for_an_instant(path: &Path, holder: &Holder) -> Result<Taking, LockError> {
        let mut taking = Self::ask(path)?;
        if let Taking::Taken(lock, _) = &mut taking {
            let _ = lock.write(holder);
        }
        Ok(taking)
    }

    fn ask(path: &Path) -> Result<Taking, LockError> {
        let io = |doing| {
            let path = path.to_owned();
            move |source| LockError::Io {
                doing,
                path,
                source,
            }
        };
        loop {
            let mut file = OpenOptions::new()
                .read(true)
                .write(true)
                .create(true)
                .truncate(false)
                .mode(place::FILE)
                .open(path)
                .map_err(io("failed to open"))?;
            match file.try_lock() {
                Ok(()) => {}
                Err(TryLockError::WouldBlock) => return Ok(Taking::Held(read(&mut file))),
                Err(TryLockError::Error(e)) if knows_no_locks(&e) => {
                    return Err(LockError::NoLocks {
                        path: path.to_owned(),
                    });
                }
                Err(TryLockError::Error(e)) => return Err(io("failed to lock")(e)),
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
            return Ok(Taking::Taken(lock, left));
        }
    }

    /// Retries every `poll` until the lock is acquired or `wait` has passed.
    pub fn take(
        path: &Path,
        holder: &Holder,
        wait: Duration,
        poll: Duration,
    ) -> Result<Taking, LockError> {
        let began = Instant::now();
        loop {
            let taking = Self::try_take(path, holder)?;
            let left = wait.saturating_sub(began.elapsed());
            if matches!(taking, Taking::Taken(..)) || left.is_zero() {
                return Ok(taking);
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

/// NFS without its lock service reports `ENOLCK` rather than an unsupported operation.
fn knows_no_locks(e: &io::Error) -> bool {
    let none = rustix::io::Errno::NOLCK.raw_os_error();
    e.kind() == io::ErrorKind::Unsupported || e.raw_os_error() == Some(none)
}

/// Whether `path` still refers to the open `file`.
fn is_at(file: &File, path: &Path) -> bool {
    match (file.metadata(), fs::metadata(path)) {
        (Ok(locked), Ok(there)) => (locked.dev(), locked.ino()) == (there.dev(), there.ino()),
        _ => false,
    }
}

/// Returns `None` if the record is missing or invalid.
fn read(file: &mut File) -> Option<Holder> {
    let mut bytes = Vec::new();
    file.rewind().ok()?;
    file.take(RECORD_MOST).read_to_end(&mut bytes).ok()?;
    let holder: Holder = serde_json::from_slice(&bytes).ok()?;
    Some(holder.cleaned())
}

/// The mesh lock, held until it is dropped.
#[derive(Debug)]
pub struct MeshLock {
    lock: FileLock,
    place: Place,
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
    pub fn take(place: &Place, holder: Holder, wait: Duration) -> Result<Self, LockError> {
        make(place)?;
        match FileLock::take(&place.lock(), &holder, wait, POLL)? {
            Taking::Taken(lock, left) => Ok(Self {
                lock,
                place: place.clone(),
                holder,
                took_over_from_dead: left,
            }),
            Taking::Held(holder) => Err(LockError::Held {
                holder: holder.map(Box::new),
            }),
        }
    }

    /// False once `grid unlock` has broken the lock. No send may start after that.
    #[must_use]
    pub fn is_held(&self) -> bool {
        self.lock.is_held()
    }

    /// Returns an [`is_held`](Self::is_held) check that does not borrow the lock. Valid until the lock is dropped.
    ///
    /// # Errors
    /// Fails if the file descriptor cannot be duplicated.
    pub fn watch(&self) -> Result<impl Fn() -> bool + Send + Sync + use<>, LockError> {
        let path = self.lock.path.clone();
        // Keeping the file open prevents reuse of its inode number.
        let file = self.lock.file.try_clone();
        let file = file.map_err(|source| LockError::Io {
            doing: "failed to watch",
            path: path.clone(),
            source,
        })?;
        Ok(move || is_at(&file, &path))
    }

    /// The directory of the locked store.
    #[must_use]
    pub fn place(&self) -> &Place {
        &self.place
    }
}

/// The holder of the mesh lock, or `None` if the lock is free or its holder died on this host.
///
/// Only reads the record, because probing the lock could make a concurrent attempt to acquire it fail.
#[must_use]
pub fn running(place: &Place) -> Option<Holder> {
    FileLock::holder(&place.lock()).filter(|holder| holder.lives() != Some(false))
}

fn make(place: &Place) -> Result<(), LockError> {
    if place.is_no_store() {
        return Err(LockError::NoStore {
            path: place.path().to_owned(),
        });
    }
    place.make().map_err(|e| match e {
        super::StoreError::Io {
            doing,
            path,
            source,
        } => LockError::Io {
            doing,
            path,
            source,
        },
        other => LockError::Io {
            doing: "failed to create",
            path: place.path().to_owned(),
            source: io::Error::other(other.to_string()),
        },
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lock_that_is_let_go_is_free_although_a_process_that_starts_still_has_its_file() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("lock");
        let holder = Holder::here("maria", "push 1", Timestamp::UNIX_EPOCH);
        let Taking::Taken(lock, None) = FileLock::try_take(&path, &holder).unwrap() else {
            panic!("a new lock is already held");
        };
        let inherited = lock.file.try_clone().unwrap();
        drop(lock);
        let again = FileLock::try_take(&path, &holder).unwrap();
        assert!(matches!(again, Taking::Taken(_, None)));
        drop(inherited);
    }
}
