//! Finds the packs that the root no longer refers to.

use super::client::Client;
use super::layer::{PACKS, PackId};
use super::root::Root;
use crate::store::StoreError;

/// The packs that have been unreferenced since `cutoff`, on the server's clock. For a pack that no root ever referred
/// to, that is the time of its upload.
///
/// They may be deleted only after a write of the root has confirmed the lock. That proves that the listing has no pack
/// of a later holder, and earlier holders can no longer publish theirs.
pub(super) fn find(client: &Client, root: &Root, cutoff: i64) -> Result<Vec<String>, StoreError> {
    let referenced = root.referenced();
    let listed = client.bucket.list(PACKS).map_err(|e| client.error(e))?;
    let garbage = listed.into_iter().filter_map(|object| {
        let id = PackId::parse(&object.name)?;
        let since = root.retired.get(&id).copied().unwrap_or(object.modified);
        (!referenced.contains(&id) && since <= cutoff).then(|| id.to_string())
    });
    Ok(garbage.collect())
}

/// The size of the root and all packs.
pub(super) fn total_bytes(client: &Client) -> Result<u64, StoreError> {
    let listed = client.bucket.list("@").map_err(|e| client.error(e))?;
    Ok(listed.iter().map(|object| object.bytes).sum())
}
