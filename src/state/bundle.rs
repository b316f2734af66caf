//! A bundle: a manifest and the source of each file's content.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use camino::Utf8PathBuf;
use zeroize::Zeroizing;

use super::Release;
use super::manifest::{FileEntry, Manifest};
use super::steps::STANDBY_FILE;
use crate::types::{AbsolutePath, Digest, ReleasePath, ServiceName};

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

impl Bundle {
    /// Keeps only `services`, and marks them so that the machine starts none. `label` gives the release a name of its own.
    pub(crate) fn reduce_to_standby(
        &mut self,
        services: &BTreeSet<&ServiceName>,
        label: String,
    ) -> Option<()> {
        let (sha256, size) = (
            Digest::of(label.as_bytes()),
            u64::try_from(label.len()).ok()?,
        );
        let mut manifest = Manifest {
            site: None,
            ..Manifest::clone(&self.manifest)
        };
        manifest.services.retain(|name, _| services.contains(name));
        for (name, service) in &mut manifest.services {
            let path = ReleasePath::new(&format!("commands/{name}/{STANDBY_FILE}")).ok()?;
            let mut files = service.files.to_vec();
            files.push(FileEntry {
                path,
                mode: 0o600,
                owner: None,
                sha256,
                size,
                install: None,
            });
            files.sort_by(|one, other| one.path.cmp(&other.path));
            service.files = files.into();
        }
        self.contents
            .insert(sha256, Content::Bytes(Arc::new(label.into_bytes().into())));
        self.manifest = Arc::new(self.manifest.with_manifest(manifest));
        self.digest = self.manifest.digest();
        (!services.is_empty()).then_some(())
    }
}
