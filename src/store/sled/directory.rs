//! The store directory: `.grid/` beside `mesh.toml`, or `$GRID_STORE`.
//!
//! Directories have mode 0700 and files 0600. Modes are reset whenever the store is opened, regardless of the umask and
//! of how sled created the files.
//!
//! `$GRID_STORE` may point to an unrelated directory by mistake. Such a directory's contents and modes are not changed.

use std::ffi::OsStr;
use std::fs::{self, DirBuilder};
use std::io;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

use crate::store::StoreError;
use crate::store::files::{FILE_MODE, set_mode};
use crate::types::{EnvironmentName, atomic_file};

const DIRECTORY_MODE: u32 = 0o700;

/// The store's files, including temporary ones.
const FILES: [&str; 8] = [
    ".gitignore",
    ".gitignore.next",
    "lock",
    "lock.next",
    "queue",
    "transaction",
    "witness",
    "witness.next",
];
/// The store's subdirectories, except `db`, which is too common a name to identify a store.
const DIRECTORIES: [&str; 2] = ["db.next", "db.previous"];
const DATABASE: &str = "db";
/// The subdirectory with the stores of environments.
const ENVIRONMENTS: &str = "environments";

/// The directory of a store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoreDir(PathBuf);

impl StoreDir {
    /// The default location for the declaration in `dir`.
    pub fn beside(dir: &Path) -> Self {
        Self(dir.join(".grid"))
    }

    /// An explicit location, as given by `$GRID_STORE`.
    pub fn at(directory: PathBuf) -> Self {
        Self(directory)
    }

    /// The store of `environment`, given this store of the base declaration.
    pub fn for_environment(self, environment: Option<&EnvironmentName>) -> Self {
        match environment {
            Some(name) => Self(self.0.join(ENVIRONMENTS).join(name.as_str())),
            None => self,
        }
    }

    /// The directory's path.
    pub fn path(&self) -> &Path {
        &self.0
    }

    /// The file of the mesh lock.
    pub(super) fn lock(&self) -> PathBuf {
        self.0.join("lock")
    }

    /// The replacement lock file that `grid unlock` prepares.
    pub(super) fn next_lock(&self) -> PathBuf {
        self.0.join("lock.next")
    }

    /// The file locked by every transaction, including reads.
    pub(super) fn transaction(&self) -> PathBuf {
        self.0.join("transaction")
    }

    /// The file locked by the process that is next in line for a transaction.
    pub(super) fn queue(&self) -> PathBuf {
        self.0.join("queue")
    }

    pub(super) fn commit_marker(&self) -> PathBuf {
        self.0.join("witness")
    }

    pub(super) fn database(&self) -> PathBuf {
        self.0.join(DATABASE)
    }

    /// A replacement database that is being written.
    pub(super) fn next(&self) -> PathBuf {
        self.0.join("db.next")
    }

    /// The old database during a replacement.
    pub(super) fn previous(&self) -> PathBuf {
        self.0.join("db.previous")
    }

    /// Whether the directory contains unrelated files and no store. Files left by an interrupted store creation do not
    /// count as unrelated.
    pub(super) fn is_unrelated(&self) -> bool {
        let proof = [self.commit_marker(), self.database().join("conf")];
        let is_unrelated = |entry: fs::DirEntry| {
            let is_directory = entry.file_type().is_ok_and(|kind| kind.is_dir());
            let own = if is_directory {
                &DIRECTORIES[..]
            } else {
                &FILES[..]
            };
            !is_among(own, &entry.file_name()) && entry.file_name() != ENVIRONMENTS
        };
        let mut entries = fs::read_dir(&self.0).into_iter().flatten().flatten();
        entries.any(is_unrelated) && !proof.iter().any(|path| path.is_file())
    }

    /// Makes the store's own files private and leaves other files unchanged.
    pub(super) fn set_modes(&self) -> Result<(), StoreError> {
        let is_ours = |name: &OsStr| {
            name == DATABASE || is_among(&DIRECTORIES, name) || is_among(&FILES, name)
        };
        set_modes_of(&self.0, &is_ours)
            .map_err(StoreError::io("failed to set permissions in", &self.0))
    }

    /// Creates the directory and its `.gitignore` if they are missing.
    pub(super) fn create_directory(&self) -> Result<(), StoreError> {
        let made = DirBuilder::new()
            .recursive(true)
            .mode(DIRECTORY_MODE)
            .create(&self.0);
        made.map_err(StoreError::io("failed to create directory", &self.0))?;
        set_mode(&self.0, DIRECTORY_MODE)
            .map_err(StoreError::io("failed to set permissions on", &self.0))?;
        let ignore = self.0.join(".gitignore");
        if !ignore.exists() {
            write_file(&ignore, b"# A store is backed up, not versioned.\n*\n")
                .map_err(StoreError::io("failed to write", &ignore))?;
        }
        Ok(())
    }
}

fn is_among(names: &[&str], name: &OsStr) -> bool {
    names.iter().any(|one| name == *one)
}

/// Makes `directory` private, recursively.
pub(super) fn set_modes(directory: &Path) -> io::Result<()> {
    set_modes_of(directory, &|_| true)
}

/// Like `set_modes`, for entries that match `is_ours`. Skips entries that are removed concurrently.
fn set_modes_of(directory: &Path, is_ours: &dyn Fn(&OsStr) -> bool) -> io::Result<()> {
    set_mode(directory, DIRECTORY_MODE)?;
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        if !is_ours(&entry.file_name()) {
            continue;
        }
        let kind = entry.file_type()?;
        let done = if kind.is_dir() {
            set_modes(&entry.path())
        } else if kind.is_file() {
            set_mode(&entry.path(), FILE_MODE)
        } else {
            Ok(())
        };
        match done {
            Err(e) if e.kind() == io::ErrorKind::NotFound => {}
            other => other?,
        }
    }
    Ok(())
}

/// Replaces a file atomically and durably, with mode 0600.
pub(super) fn write_file(path: &Path, bytes: &[u8]) -> io::Result<()> {
    atomic_file::replace(path, &path.with_extension("next"), bytes, FILE_MODE)
}

/// The total size of the files under `directory`, in bytes.
pub(super) fn size(directory: &Path) -> io::Result<u64> {
    let mut sum = 0_u64;
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        let entry_size = if entry.file_type()?.is_dir() {
            size(&entry.path())
        } else {
            entry.metadata().map(|metadata| metadata.len())
        };
        match entry_size {
            Ok(bytes) => sum = sum.saturating_add(bytes),
            Err(e) if e.kind() == io::ErrorKind::NotFound => {}
            Err(e) => return Err(e),
        }
    }
    Ok(sum)
}
