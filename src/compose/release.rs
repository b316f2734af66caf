//! A manifest with its cached digest. Manifests are large, and a push needs each digest many times.

use std::collections::BTreeSet;
use std::ops::Deref;

use super::ComposeError;
use super::files::is_default_mode;
use super::manifest::Manifest;
use crate::mesh::{FilePath, Mesh};
use crate::words::{AbsolutePath, Digest};

/// An immutable manifest and its digest. Dereferences to the manifest.
#[derive(Debug, Clone)]
pub struct Release {
    manifest: Manifest,
    digest: Digest,
    /// Installed paths with a declared `mode`. Marking these in the manifest would change its digest.
    declared_modes: BTreeSet<(AbsolutePath, u16)>,
}

impl Release {
    /// Computes the digest.
    #[must_use]
    pub fn of(manifest: Manifest) -> Self {
        let digest = manifest.digest();
        Self::named(manifest, digest)
    }

    /// Like [`Release::of`], for a newly composed manifest that will be stored.
    ///
    /// # Errors
    /// If the manifest exceeds [`Manifest::MAX_BYTES`], since the store could not read it back.
    pub fn composed(manifest: Manifest) -> Result<Self, ComposeError> {
        let canonical = manifest.canonical();
        if canonical.len() > Manifest::LONGEST {
            return Err(ComposeError::TooLong(manifest.node));
        }
        let digest = Digest::of(&canonical);
        Ok(Self::named(manifest, digest))
    }

    /// Trusts `digest`, which the caller has verified or authenticated by decryption.
    #[must_use]
    pub fn named(manifest: Manifest, digest: Digest) -> Self {
        Self {
            manifest,
            digest,
            declared_modes: BTreeSet::new(),
        }
    }

    /// Notes which installed files have a `mode` in `mesh`.
    pub(crate) fn with_declared_modes(mut self, mesh: &Mesh) -> Self {
        let names = self.manifest.services.keys();
        self.declared_modes = names
            .filter_map(|name| mesh.services.get(name))
            .flat_map(|service| &service.files)
            .filter_map(|file| match (&file.path, file.mode) {
                (FilePath::Absolute(path), Some(mode)) => Some((path.clone(), mode.bits())),
                _ => None,
            })
            .collect();
        self
    }

    /// The installed paths that get exactly their mode, even if the file they replace has a stricter one.
    pub(crate) fn declared_modes(&self) -> impl Iterator<Item = &AbsolutePath> {
        self.manifest.files().filter_map(|file| {
            file.install.as_ref().filter(|&path| {
                !is_default_mode(file.mode)
                    || self.declared_modes.contains(&(path.clone(), file.mode))
            })
        })
    }

    /// The digest that names the bundle.
    #[must_use]
    pub fn digest(&self) -> Digest {
        self.digest
    }
}

impl Deref for Release {
    type Target = Manifest;

    fn deref(&self) -> &Manifest {
        &self.manifest
    }
}

/// Releases are compared by digest.
impl PartialEq for Release {
    fn eq(&self, other: &Self) -> bool {
        self.digest == other.digest
    }
}

impl Eq for Release {}

#[cfg(test)]
mod tests {
    use super::*;

    /// A manifest with one file, whose owner name is `owner` bytes long.
    fn manifest(owner: usize) -> Manifest {
        let file = serde_json::json!({
            "path": "services/app/a", "mode": 0o644, "owner": "x".repeat(owner), "sha256": Digest::of(b""), "size": 0,
        });
        let manifest = serde_json::json!({
            "format": 1, "mesh": "prod", "node": "atlas",
            "services": { "app": { "files": [file], "limits": { "test": 1, "load": 1, "apply": 1, "check": 1, "remove": 1 } } },
        });
        serde_json::from_value(manifest).unwrap()
    }

    #[test]
    fn a_machine_gets_no_longer_manifest_than_a_store_reads() {
        let rest = manifest(0).canonical().len();
        let longest = manifest(Manifest::LONGEST - rest);
        assert_eq!(longest.canonical().len(), Manifest::LONGEST);
        let digest = longest.digest();
        assert_eq!(Release::composed(longest).unwrap().digest(), digest);
        let longer = Release::composed(manifest(Manifest::LONGEST - rest + 1));
        assert!(matches!(longer, Err(ComposeError::TooLong(node)) if node.as_str() == "atlas"));
    }
}
