//! The location of a site's files in a release, and the contents that all sites share.

use std::sync::Arc;

use zeroize::Zeroizing;

use crate::mesh::SITE_SERVICE as SERVICE;
use crate::signals::site::WatchConfig;
use crate::state::manifest::{FileEntry, Manifest};
use crate::types::{Digest, Secret};

pub(super) fn path(name: &str) -> String {
    format!("services/{SERVICE}/{name}")
}

/// Finds a site file in `manifest` by name.
pub fn file<'a>(manifest: &'a Manifest, name: &str) -> Option<&'a FileEntry> {
    let service = manifest.services.get(SERVICE)?;
    let path = path(name);
    service.files.iter().find(|file| file.path.as_str() == path)
}

#[derive(Debug)]
pub(super) struct SharedFile {
    pub(super) digest: Digest,
    pub(super) bytes: Arc<Zeroizing<Vec<u8>>>,
}

impl SharedFile {
    pub(super) fn of(text: String) -> Self {
        let bytes = text.into_bytes();
        Self {
            digest: Digest::of(&bytes),
            bytes: Arc::new(Zeroizing::new(bytes)),
        }
    }
}

/// The files and settings common to all sites.
#[derive(Debug)]
pub struct Shared {
    pub(super) peers: SharedFile,
    pub(super) authorities: SharedFile,
    pub(super) providers: Option<SharedFile>,
    pub(super) watches: Vec<WatchConfig>,
    pub(super) swim: Vec<(&'static str, Secret)>,
    /// The highest serial that these files trust.
    pub(super) highest_serial: u64,
}
