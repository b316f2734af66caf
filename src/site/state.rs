//! The daemon's state directory: `overlay.json` for gateways and `status.json` for `grid site check`. Both are replaced
//! atomically but not synced, because the daemon rewrites them after a crash.
//!
//! The daemon holds a `flock` on `status.json` to show that it is running. Unlike a PID, which can be reused, the lock
//! disappears with the process.

use std::fs::{self, File, TryLockError};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::signals::faults::Diagnostics;
use crate::types::atomic_file::StagedFile;
use crate::types::file::{is_at, read_up_to};
use crate::types::{Digest, MeshName, NodeName, PeerTrust, SignalMode};

/// The format of `status.json`.
pub const FORMAT: u32 = 1;

/// The site daemon's status, as written to `status.json`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct SiteStatus {
    /// The format version: 1.
    pub format: u32,
    /// The daemon's version.
    pub version: String,
    /// The daemon's process ID.
    pub pid: u32,
    /// The daemon's start time.
    #[schemars(with = "String")]
    pub started: Timestamp,
    /// The mesh. Omitted if the site does not belong to one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub network: Option<MeshName>,
    /// The site.
    pub site: NodeName,
    /// The active signal mode.
    pub mode: SignalMode,
    /// The active trust mode. In gossip mode it can change without a restart.
    pub trust: PeerTrust,
    /// The listen address. Omitted in gossip mode.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub listens: Option<String>,
    /// The SHA-256 of the certificate in use.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub certificate: Option<Digest>,
    /// A SHA-256 over the loaded configuration files, which a push uses to confirm that the daemon has reloaded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub files: Option<Digest>,
    /// The number of known peers.
    pub peers: usize,
    /// Whether the site exchanges signals with peers. False if it reaches none of them, and in gossip mode without a
    /// SWIM key or UDP port.
    pub crosses: bool,
    /// Whether the daemon is shutting down or restarting, and accepts no new connections.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub stopping: bool,
    /// Unresolved problems, such as a failed reload, an unreachable peer or a certificate that peers reject.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub waits_for: Vec<String>,
}

/// The site daemon's status, as written to `status.json`.
#[derive(Serialize, schemars::JsonSchema)]
#[schemars(rename = "SiteStatus")]
pub(crate) struct StatusFile<'a> {
    #[serde(flatten)]
    pub status: &'a SiteStatus,
    #[serde(flatten)]
    pub diagnostics: &'a Diagnostics,
}

/// The path of the evidence file in a state directory.
pub fn evidence_in(dir: &Path) -> PathBuf {
    dir.join("evidence.json")
}

/// The daemon's state directory.
#[derive(Debug, Clone)]
pub struct StateDir(PathBuf);

impl StateDir {
    /// Opens the directory, creating it if necessary.
    pub fn open(path: &Path) -> io::Result<Self> {
        use std::os::unix::fs::DirBuilderExt as _;
        fs::DirBuilder::new()
            .recursive(true)
            .mode(0o755)
            .create(path)?;
        Ok(Self(path.to_owned()))
    }

    /// The path of the evidence file.
    pub fn evidence(&self) -> PathBuf {
        evidence_in(&self.0)
    }

    /// Whether the file `name` exists.
    pub fn has(&self, name: &str) -> bool {
        self.0.join(name).exists()
    }

    /// Reads at most `limit` bytes of the file `name`.
    pub(super) fn read(&self, name: &str, limit: usize) -> io::Result<Vec<u8>> {
        read_up_to(File::open(self.0.join(name))?, limit)
    }

    /// Atomically replaces a JSON file. Recreates a deleted directory, which also lets evidence writes resume.
    pub fn replace(&self, name: &str, document: &impl Serialize) -> io::Result<()> {
        self.hold(name, document).map(drop)
    }

    /// Like [`Self::replace`], but keeps the file locked until the returned handle is dropped.
    pub fn hold(&self, name: &str, document: &impl Serialize) -> io::Result<File> {
        let mut json = serde_json::to_vec(document)?;
        json.push(b'\n');
        match self.put(name, &json) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                Self::open(&self.0)?;
                self.put(name, &json)
            }
            put => put,
        }
    }

    fn put(&self, name: &str, json: &[u8]) -> io::Result<File> {
        let next = self.0.join(format!("{name}.next"));
        let (staged, mut file) = StagedFile::create(&next, 0o644)?;
        file.write_all(json)?;
        // Prefer a read-only handle, which does not block remounting the disk read-only. NFS needs a writable
        // one. If locks are unsupported, readers detect that themselves.
        let held = File::open(&next)?;
        let held = match held.try_lock() {
            Ok(()) => held,
            Err(_) => file.try_lock().map_or(held, |()| file),
        };
        // Rename last, so that readers never see the file unlocked.
        staged.rename(&self.0.join(name))?;
        Ok(held)
    }
}

/// Whether the writer of a file still holds its lock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LockState {
    Locked,
    Released,
    /// The file was replaced after it was opened, so its lock says nothing about the current writer.
    Replaced,
    /// The file system has no locks.
    Unknown,
}

impl LockState {
    /// Tests the lock of `file`, which was opened from `path`. Needs only read access.
    pub fn of(file: &File, path: &Path) -> Self {
        // A shared lock keeps concurrent readers from mistaking each other for the writer.
        match file.try_lock_shared() {
            Err(TryLockError::WouldBlock) => return Self::Locked,
            Err(TryLockError::Error(_)) => return Self::Unknown,
            Ok(()) => {}
        }
        if is_at(file, path) {
            Self::Released
        } else {
            Self::Replaced
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_lock_shows_whether_writer_is_alive() {
        let dir = tempfile::tempdir().unwrap();
        let state = StateDir::open(dir.path()).unwrap();
        let path = dir.path().join("status.json");
        let held = state.hold("status.json", &1).unwrap();
        let (one, other) = (File::open(&path).unwrap(), File::open(&path).unwrap());
        assert_eq!(LockState::of(&one, &path), LockState::Locked);
        // The new file is locked before the old lock is released.
        let next = state.hold("status.json", &2).unwrap();
        drop(held);
        assert_eq!(LockState::of(&one, &path), LockState::Replaced);
        assert_eq!(LockState::of(&other, &path), LockState::Replaced);
        let (one, other) = (File::open(&path).unwrap(), File::open(&path).unwrap());
        assert_eq!(LockState::of(&one, &path), LockState::Locked);
        drop(next);
        assert_eq!(LockState::of(&one, &path), LockState::Released);
        assert_eq!(LockState::of(&other, &path), LockState::Released);
    }
}
