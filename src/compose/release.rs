//! A manifest with the digest that names it, computed once: a push asks for it with every standing, every commit and
//! every send, and a manifest is long.

use std::collections::BTreeSet;
use std::ops::Deref;

use super::ComposeError;
use super::files::is_default_mode;
use super::manifest::Manifest;
use crate::mesh::{FilePath, Mesh};
use crate::words::{AbsolutePath, Digest};

/// A manifest and its digest. It is read like the manifest, and cannot be changed.
#[derive(Debug, Clone)]
pub struct Release {
    manifest: Manifest,
    digest: Digest,
    /// Installed paths with their declared `mode`. The manifest cannot tell one from an equal default without changing its digest.
    declared_modes: BTreeSet<(AbsolutePath, u16)>,
}

impl Release {
    /// Computes the digest.
    #[must_use]
    pub fn of(manifest: Manifest) -> Self {
        let digest = manifest.digest();
        Self::named(manifest, digest)
    }

    /// The same of what was just composed, and is to be kept in a store.
    ///
    /// # Errors
    /// When it is longer than [`Manifest::LONGEST`]: a store would keep it and never read it again.
    pub fn composed(manifest: Manifest) -> Result<Self, ComposeError> {
        let canonical = manifest.canonical();
        if canonical.len() > Manifest::LONGEST {
            return Err(ComposeError::TooLong(manifest.node));
        }
        let digest = Digest::of(&canonical);
        Ok(Self::named(manifest, digest))
    }

    /// Of a manifest whose digest is certain: it was just verified, or it was sealed under that name.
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

/// By digest, which is what names a release.
impl PartialEq for Release {
    fn eq(&self, other: &Self) -> bool {
        self.digest == other.digest
    }
}

impl Eq for Release {}

#[cfg(test)]
mod tests {
    use super::*;

    /// A manifest with one file, whose owner has a name of so many bytes.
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
