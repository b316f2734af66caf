//! Store errors. Each variant calls for a different action by the operator.

use std::io;
use std::path::{Path, PathBuf};

use super::holder::{Holder, describe_holder};
use super::journal::clean;
use crate::types::{Digest, StoreUrl};

/// A take-over comes last, since data may depend on the secrets that it replaces.
fn remedy(store: &Path) -> String {
    let make_room = if StoreUrl::is_intended(&store.to_string_lossy()) {
        "choose a new prefix"
    } else {
        "move the directory aside"
    };
    format!(
        "restore an export, or the store.grid of a backup, with `grid store import FILE --force`; only if you have \
         neither, {make_room} and push with --take-over, which replaces every account and generated secret"
    )
}

/// Why a store could not be read or written.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// The store does not exist yet.
    #[error("no store found at {}: the first push creates it", path.display())]
    Missing {
        /// The store directory.
        path: PathBuf,
    },
    /// A store already exists where a new one was to be created.
    #[error("a store already exists at {}", path.display())]
    Exists {
        /// The store directory.
        path: PathBuf,
    },
    /// The stored data is corrupt or incomplete. Exit code 8.
    #[error("the store at {} is damaged: {why}; {}", path.display(), remedy(path))]
    Damaged {
        /// The store directory.
        path: PathBuf,
        /// The damage that was detected.
        why: String,
    },
    /// The operator's identity is not a recipient of the store. Exit code 8.
    #[error(
        "the store at {} is encrypted for other recipients ({}); your identity is {identity}",
        path.display(),
        recipients.join(", ")
    )]
    SealedForOthers {
        /// The store directory.
        path: PathBuf,
        /// The name and public key of each recipient.
        recipients: Vec<String>,
        /// The operator's public key.
        identity: String,
    },
    /// A record is intact but has an unsupported format. Exit code 8.
    #[error("store record {record} has an unsupported format ({why}): upgrade grid to read it")]
    Format {
        /// The record's name.
        record: String,
        /// The format number, or the position of the unexpected data.
        why: String,
    },
    /// Timed out waiting for another process's transaction.
    #[error("timed out after {seconds} s waiting for the store at {}, which is in use by {}: try again", path.display(), describe_holder(holder.as_deref()))]
    Busy {
        /// The store directory.
        path: PathBuf,
        /// The other process, or `None` if it has not written its lock record yet.
        holder: Option<Box<Holder>>,
        /// The timeout.
        seconds: u64,
    },
    /// A commit was attempted without the mesh lock, or after `grid unlock` broke the lock.
    #[error("nothing was written: the mesh lock was broken by `grid unlock`")]
    NotLocked,
    /// File content exceeds [`super::MAX_CONTENT_BYTES`].
    #[error("content {} is too large for the store ({size} bytes)", digest.short())]
    ContentTooLarge {
        /// The content's digest.
        digest: Digest,
        /// Its size in bytes.
        size: usize,
    },
    /// File content does not match its digest.
    #[error("content {} does not match its digest", digest.short())]
    ContentDiffers {
        /// The expected digest.
        digest: Digest,
    },
    /// A recipient's key is not an age public key.
    #[error("the key of recipient {name} is not an age public key (age1…)")]
    Recipient {
        /// The recipient's name.
        name: String,
    },
    /// The data key could not be encrypted.
    #[error("failed to encrypt the store's data key: {why}")]
    Wrap {
        /// The cause.
        why: String,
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

/// The cause of a [`StoreError::Io`] that is not a system error.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum BackendError {
    #[error("etcd is unreachable ({0})")]
    Unreachable(String),
    #[error("etcd has no quorum ({0})")]
    NoQuorum(String),
    #[error("failed to verify etcd's certificate ({0})")]
    ServerCertificate(String),
    #[error("etcd rejected the TLS connection ({0})")]
    TlsRejected(String),
    #[error("etcd authentication failed: {0}")]
    Authentication(String),
    #[error("etcd denied permission")]
    PermissionDenied,
    #[error("etcd is out of space")]
    NoSpace,
    #[error("etcd compacted its history during the read; try again")]
    Compacted,
    #[error("etcd's response is too large")]
    ResponseTooLarge,
    #[error("{0}")]
    S3(super::S3Error),
    #[error("etcd was compacted, but not every member was defragmented ({0})")]
    PartlyCompacted(String),
    #[error("it belongs to {0}")]
    ForeignStore(String),
    #[error("the export belongs to {0}")]
    ForeignExport(String),
    #[error("the mesh lock was lost: its lease expired, or `grid unlock` broke it")]
    LockLost,
    #[error("it was migrated to {0} and refuses writes")]
    Moved(String),
    #[error("{0}")]
    InvalidExport(String),
    #[error("{0}")]
    Other(String),
}

impl BackendError {
    pub(crate) fn at(self, store: &Path) -> StoreError {
        StoreError::io("failed to use the store at", store)(io::Error::other(self))
    }

    pub(crate) fn of(error: &io::Error) -> Option<&Self> {
        error.get_ref()?.downcast_ref()
    }
}

impl StoreError {
    pub(crate) fn backend(&self) -> Option<&BackendError> {
        match self {
            Self::Io { source, .. } => BackendError::of(source),
            _ => None,
        }
    }

    /// The backend's error, or this error's message in its place.
    pub(super) fn to_backend(&self) -> BackendError {
        let other = || BackendError::Other(self.to_string());
        self.backend().cloned().unwrap_or_else(other)
    }

    /// Builds an `Io` error, for use with `map_err`.
    pub(super) fn io(
        doing: &'static str,
        path: impl Into<PathBuf>,
    ) -> impl FnOnce(io::Error) -> Self {
        let path = path.into();
        move |source| Self::Io {
            doing,
            path,
            source,
        }
    }
}

pub(super) fn damaged(path: &Path, why: impl Into<String>) -> StoreError {
    StoreError::Damaged {
        path: path.to_owned(),
        why: why.into(),
    }
}

/// The innermost cause, without control characters.
pub(super) fn root_cause(mut error: &dyn std::error::Error) -> String {
    while let Some(source) = error.source() {
        error = source;
    }
    clean(&error.to_string())
}
