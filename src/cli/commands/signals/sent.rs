//! Reads the files last sent to a site from the store.

use crate::cli::exit::CommandError;
use crate::compose::site;
use crate::signals::site::{Peers, Site};
use crate::state::manifest::Manifest;
use crate::store::Store;

/// The site configuration in `manifest`. `None` if there is none, it is not stored, or this version cannot parse it.
pub(super) fn sent_site(
    store: &mut dyn Store,
    manifest: &Manifest,
) -> Result<Option<Site>, CommandError> {
    let Some(file) = site::file(manifest, site::CONFIG) else {
        return Ok(None);
    };
    let content = store.content(&file.sha256)?;
    Ok(content.and_then(|bytes| Site::read(&bytes).ok()))
}

/// The peer list in `manifest`. `None` in the same cases as for [`sent_site`].
pub(super) fn sent_peers(
    store: &mut dyn Store,
    manifest: &Manifest,
) -> Result<Option<Peers>, CommandError> {
    let Some(file) = site::file(manifest, site::PEERS) else {
        return Ok(None);
    };
    let content = store.content(&file.sha256)?;
    Ok(content.and_then(|bytes| Peers::read(&bytes).ok()))
}
