//! A file that is replaced atomically, by one writer at a time.
//!
//! Invariants:
//! - Readers never see a partial file and need no lock. A writer writes `NAME.next`, syncs it, renames it over the file
//!   and syncs the directory before reporting success. A killed writer leaves the old or the new file, and possibly a
//!   `NAME.next` that the next writer removes.
//! - Writers hold an `flock` on `NAME.lock`, which is released when the process exits.
//! - The file's mode is independent of the umask, and its owner is preserved even when root writes it.

use std::ffi::OsString;
use std::fs::{self, File, OpenOptions, TryLockError};
use std::io;
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _, fchown};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use super::StorageError;
use crate::types::atomic_file::{StagedFile, sync_parent, write_synced};
use crate::types::file::{is_at, locks_unsupported, read_up_to};

const LOCK_MODE: u32 = 0o600;

/// Interval between attempts to acquire the lock.
const LOCK_RETRY_INTERVAL: Duration = Duration::from_millis(5);

/// A file that is replaced atomically.
#[derive(Debug, Clone)]
pub struct AtomicFile {
    path: PathBuf,
    mode: u32,
    max: usize,
}

impl AtomicFile {
    /// Uses the file at `path`, with permissions `mode` and a limit of `max` bytes. The parent directory must exist;
    /// the file need not.
    pub fn new(path: impl Into<PathBuf>, mode: u32, max: usize) -> Self {
        Self {
            path: path.into(),
            mode,
            max,
        }
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    pub(super) fn with_suffix(&self, suffix: &str) -> PathBuf {
        let mut path = OsString::from(&self.path);
        path.push(suffix);
        path.into()
    }

    fn directory(&self) -> &Path {
        match self.path.parent() {
            Some(directory) if directory != Path::new("") => directory,
            _ => Path::new("."),
        }
    }

    /// Reads up to one byte beyond the size limit, so that callers can detect an oversized file. `None` if the file
    /// does not exist.
    pub fn bytes(&self) -> Result<Option<Vec<u8>>, StorageError> {
        let failed = |doing| io_error(doing, &self.path);
        // Check the type first: opening a FIFO would block until it has a writer.
        let metadata = match fs::metadata(&self.path) {
            Ok(metadata) => metadata,
            Err(e) if e.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(e) => return Err(failed("failed to stat")(e)),
        };
        if !metadata.is_file() {
            return Err(StorageError::NotAFile {
                path: self.path.clone(),
            });
        }
        let file = match File::open(&self.path) {
            Ok(file) => file,
            Err(e) if e.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(e) => return Err(failed("failed to open")(e)),
        };
        let bytes =
            read_up_to(file, self.max.saturating_add(1)).map_err(failed("failed to read"))?;
        Ok(Some(bytes))
    }

    /// Durably replaces the content with `bytes`. The caller must hold the [`Lock`].
    /// Fails on an I/O error, after which the file may have either the old or the new content.
    pub fn replace(&self, bytes: &[u8]) -> Result<(), StorageError> {
        let next = self.with_suffix(".next");
        let failed = |doing| io_error(doing, &next);
        let (staged, file) =
            StagedFile::create(&next, self.mode).map_err(failed("failed to create"))?;
        self.copy_owner(&file)
            .map_err(failed("failed to set the owner of"))?;
        write_synced(&file, bytes, self.mode).map_err(failed("failed to write"))?;
        staged
            .rename(&self.path)
            .map_err(failed("failed to rename"))?;
        sync_parent(&self.path).map_err(io_error("failed to sync directory", self.directory()))
    }

    /// Gives `file` the owner of the file being replaced. If there is none, root uses the directory's owner.
    fn copy_owner(&self, file: &File) -> io::Result<()> {
        let model = match fs::metadata(&self.path) {
            Ok(model) => model,
            Err(e) if e.kind() == io::ErrorKind::NotFound => {
                if !rustix::process::geteuid().is_root() {
                    return Ok(());
                }
                fs::metadata(self.directory())?
            }
            Err(e) => return Err(e),
        };
        let created = file.metadata()?;
        if created.uid() != model.uid() {
            fchown(file, Some(model.uid()), None)?;
        }
        if created.gid() != model.gid() {
            // Changing the group may not be permitted. The group then loses read access, but the daemon keeps it.
            let _ = fchown(file, None, Some(model.gid()));
        }
        Ok(())
    }
}

/// An exclusive write lock, released on drop.
#[derive(Debug)]
pub struct Lock(File);

impl Lock {
    /// Locks `file`, waiting up to `timeout`.
    pub fn take(file: &AtomicFile, timeout: Duration) -> Result<Self, StorageError> {
        let path = &file.with_suffix(".lock");
        let failed = |doing| io_error(doing, path);
        let start = Instant::now();
        loop {
            let lock = Self::open(file, path).map_err(failed("failed to open lock file"))?;
            match lock.try_lock() {
                // The lock file may have been replaced since it was opened.
                Ok(()) if is_at(&lock, path) => return Ok(Self(lock)),
                Ok(()) | Err(TryLockError::WouldBlock) => {}
                Err(TryLockError::Error(e)) if locks_unsupported(&e) => {
                    return Err(StorageError::NoLocks { path: path.clone() });
                }
                Err(TryLockError::Error(e)) => return Err(failed("failed to lock")(e)),
            }
            let left = timeout.saturating_sub(start.elapsed());
            if left.is_zero() {
                return Err(StorageError::Locked {
                    path: path.clone(),
                    waited: timeout,
                });
            }
            std::thread::sleep(LOCK_RETRY_INTERVAL.min(left));
        }
    }

    fn open(owner: &AtomicFile, path: &Path) -> io::Result<File> {
        let mut options = OpenOptions::new();
        options.read(true).write(true).mode(LOCK_MODE);
        match options.clone().create_new(true).open(path) {
            Ok(file) => {
                owner.copy_owner(&file)?;
                Ok(file)
            }
            Err(e) if e.kind() == io::ErrorKind::AlreadyExists => options.open(path),
            Err(e) => Err(e),
        }
    }
}

impl Drop for Lock {
    fn drop(&mut self) {
        // Closing is not enough: a child forked by another thread shares the descriptor until it calls exec.
        let _ = self.0.unlock();
    }
}

pub(super) fn io_error(doing: &'static str, path: &Path) -> impl FnOnce(io::Error) -> StorageError {
    let path = path.to_owned();
    move |source| match source.kind() {
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => StorageError::Full { path },
        io::ErrorKind::ReadOnlyFilesystem => StorageError::ReadOnly { path },
        _ => StorageError::Io {
            doing,
            path,
            source,
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dropped_lock_is_released_despite_inherited_descriptor() {
        let dir = tempfile::tempdir().unwrap();
        let kept = AtomicFile::new(dir.path().join("kept"), 0o600, 10);
        let lock = Lock::take(&kept, Duration::ZERO).unwrap();
        let inherited = lock.0.try_clone().unwrap();
        drop(lock);
        assert!(Lock::take(&kept, Duration::ZERO).is_ok());
        drop(inherited);
    }
}
