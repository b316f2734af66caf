//! Storage backends for the status document. Each implements [`StatusStore`].

mod atomic_file;
mod file;
#[cfg(test)]
mod memory;
mod network;

use std::io;
use std::path::PathBuf;
use std::time::Duration;

use jiff::Timestamp;

use super::Document;
use super::document::DocumentError;

pub use atomic_file::{AtomicFile, Lock};
pub use file::FileStatusStore;
#[cfg(test)]
pub use memory::{Fault, MemoryStatusStore};
pub(crate) use network::NetworkStatusStore;

/// An opaque version for optimistic concurrency, such as a file digest or a Kubernetes `resourceVersion`. Only
/// equality is meaningful.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Version {
    /// No document exists.
    Absent,
    /// The version of an existing document.
    At(Box<str>),
}

/// The stored document and its version.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Snapshot {
    /// `None` if no document has been published.
    pub document: Option<Document>,
    /// The version to pass when publishing a change.
    pub version: Version,
}

/// Storage for the status document.
///
/// Calls block. `timeout` limits waits for a lock or a response but cannot interrupt a hung disk, so callers need
/// their own deadline too.
pub trait StatusStore {
    /// Reads the current document, never a cached copy.
    /// Fails if the document is unreadable, corrupt or in a newer format. It must not be overwritten in that case.
    fn read(&mut self, timeout: Duration) -> Result<Snapshot, StorageError>;

    /// Atomically replaces version `expected` with `document`. Once the write is durable, returns the stored state for
    /// the caller to verify.
    /// Fails if the stored version differs or the write fails. A failed write may still have taken effect.
    fn publish(
        &mut self,
        document: &Document,
        expected: &Version,
        timeout: Duration,
    ) -> Result<Snapshot, PublishError>;

    /// Whether the storage holds only signed 64-bit numbers, with sequences starting at 1.
    fn is_signed(&self) -> bool {
        false
    }

    /// Notes that an epoch was refused for lack of room, for storage that persists this with the next write.
    fn record_overflow(&mut self) {}

    /// Whether fields that the storage derives from the last document need rewriting at the given time.
    fn is_outdated(&self, _now: Timestamp) -> bool {
        false
    }
}

/// An error publishing a document.
#[derive(Debug, thiserror::Error)]
pub enum PublishError {
    /// Another writer published first. Nothing was written.
    #[error("the status document was modified concurrently")]
    Conflict,
    /// The storage failed. The write may still have taken effect.
    #[error(transparent)]
    Home(#[from] StorageError),
}

/// An error reading or writing evidence storage.
#[derive(Debug, thiserror::Error)]
pub enum StorageError {
    /// The stored document cannot be parsed.
    #[error(
        "failed to read status document {place}: {source}{}",
        recovery_hint(source)
    )]
    Document {
        /// The document's location.
        place: String,
        /// The parse error.
        source: DocumentError,
    },
    /// The disk is full or the quota is exceeded.
    #[error("failed to write {}: disk full or quota exceeded; free some space, and reporters will resend unacknowledged reports", path.display())]
    Full {
        /// The file being written.
        path: PathBuf,
    },
    /// The file system is read-only.
    #[error("failed to write {}: read-only file system", path.display())]
    ReadOnly {
        /// The file being written.
        path: PathBuf,
    },
    /// Another process holds the lock.
    #[error("lock timeout: another process held {} for {} ms", path.display(), waited.as_millis())]
    Locked {
        /// The lock file.
        path: PathBuf,
        /// The time spent waiting.
        waited: Duration,
    },
    /// The file system does not support locks.
    #[error("failed to lock {}: the file system does not support file locks; move the status file to one that does", path.display())]
    NoLocks {
        /// The lock file.
        path: PathBuf,
    },
    /// The path is not a regular file.
    #[error("{} is not a file", path.display())]
    NotAFile {
        /// The offending path.
        path: PathBuf,
    },
    /// Any other I/O error.
    #[error("{doing} {}: {source}", path.display())]
    Io {
        /// The failed operation, as a message prefix.
        doing: &'static str,
        /// The affected path.
        path: PathBuf,
        /// The underlying error.
        source: io::Error,
    },
    /// A simulated failure.
    #[cfg(test)]
    #[error("simulated storage failure")]
    Simulated,
}

/// The recovery hint for an unreadable document.
fn recovery_hint(error: &DocumentError) -> &'static str {
    match error {
        DocumentError::Newer { .. } => "",
        DocumentError::Damaged { .. } | DocumentError::TooLarge => {
            "; inspect the file, then move it away to start over (earlier reports will be lost)"
        }
    }
}
