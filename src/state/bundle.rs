//! A bundle: a manifest and the source of each file's content.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use camino::Utf8PathBuf;
use zeroize::Zeroizing;

use super::Release;
use crate::types::{AbsolutePath, Digest, ServiceName};

/// The source of a file's content.
#[derive(Clone)]
pub enum Content {
    /// Rendered bytes. They may contain secrets, so they are zeroized on drop and never printed.
    Bytes(Arc<Zeroizing<Vec<u8>>>),
    /// A file on the controller, streamed during the send and verified against its digest.
    Source(Utf8PathBuf),
    /// Unchanged since the last acknowledged release. The machine has it, and so does the store if it is at most 64
    /// KiB.
    Kept,
}

impl std::fmt::Debug for Content {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Bytes(bytes) => write!(f, "Bytes({})", bytes.len()),
            Self::Source(path) => write!(f, "Source({path})"),
            Self::Kept => f.write_str("Kept"),
        }
    }
}

/// All files and commands of one machine.
#[derive(Debug, Clone)]
pub struct Bundle {
    /// The release manifest.
    pub manifest: Arc<Release>,
    /// The manifest's digest.
    pub digest: Digest,
    /// The content of every file of the manifest.
    pub contents: BTreeMap<Digest, Content>,
    /// Providers whose accounts stay open when they leave this machine, because they are in use elsewhere.
    pub goes_on: BTreeSet<ServiceName>,
    /// Services whose check is skipped because they have a closed account, in this release or one the machine may have.
    pub shut_out: BTreeSet<(Digest, ServiceName)>,
    /// Services marked as gone by `grid forget`. They are removed even if their `remove` command fails.
    pub said_gone: BTreeSet<ServiceName>,
    /// The machine's previous roots, until the first delivery to the current one. They contain the backups of files
    /// that grid replaced at absolute paths.
    pub former_roots: BTreeSet<AbsolutePath>,
}
