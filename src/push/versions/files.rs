//! Copies the source files of a version into the store, and reads the large ones back.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::Read as _;
use std::sync::Arc;

use camino::Utf8Path;
use zeroize::Zeroizing;

use super::{SizeLimit, chunks};
use crate::compose::render::MAX_STORED_BYTES;
use crate::compose::sources::Sources;
use crate::state::version::{Chunks, Version};
use crate::store::{Change, Contents, Store, StoreError};
use crate::types::{Digest, Hasher};

const BATCH_BYTES: u64 = chunks::BATCH as u64 * MAX_STORED_BYTES;

/// Stores the files of `version` that no `known` version has. Large files are committed here, smallest first and up to
/// the limit; the others are added to `changes`.
pub(in crate::push) fn store_files(
    store: &mut dyn Store,
    sources: &dyn Sources,
    version: &Version,
    known: &[&Version],
    limit: SizeLimit,
    changes: &mut Vec<Change>,
) -> Result<Version, StoreError> {
    let present: BTreeSet<Digest> = known.iter().flat_map(|known| known.contents()).collect();
    for (path, digest, size) in version.sources() {
        if size <= MAX_STORED_BYTES && !present.contains(&digest) {
            let bytes = sources.file(path).ok().and_then(|file| file.bytes);
            changes.extend(bytes.map(|bytes| Change::Content(digest, bytes)));
        }
    }
    let mut stored = version.clone();
    let mut batch = Vec::new();
    for (path, digest, size) in limit.select(version) {
        let chunks = match known
            .iter()
            .find_map(|known| known.large_files.get(&digest))
        {
            Some(chunks) => Some(chunks.clone()),
            None => copy(store, &sources.place(path), digest, size, &mut batch)?,
        };
        stored
            .large_files
            .extend(chunks.map(|chunks| (digest, chunks)));
    }
    if !batch.is_empty() {
        store.commit(&batch)?;
    }
    Ok(stored)
}

/// Adds a file to `batch`, which is committed whenever it is full. `None` if the file has changed or become unreadable
/// since it was hashed; a rollback that needs it is then refused.
fn copy(
    store: &mut dyn Store,
    path: &Utf8Path,
    digest: Digest,
    size: u64,
    batch: &mut Vec<Change>,
) -> Result<Option<Chunks>, StoreError> {
    let Ok(mut file) = File::open(path).map(|file| file.take(size)) else {
        return Ok(None);
    };
    let (mut all, mut hasher) = (Chunks::new(), Hasher::default());
    let mut buffer = Zeroizing::new(Vec::new());
    while file
        .by_ref()
        .take(BATCH_BYTES)
        .read_to_end(&mut buffer)
        .is_ok_and(|read| read > 0)
    {
        hasher.update(&buffer);
        all.extend(chunks::write(&buffer, batch));
        buffer.clear();
        if batch.len() >= chunks::BATCH {
            store.commit(&std::mem::take(batch))?;
        }
    }
    Ok((hasher.finish() == digest).then_some(all))
}

/// Reads the kept large files among `wanted`.
pub(in crate::push) fn load_large_files<'a>(
    store: &mut dyn Store,
    versions: impl Iterator<Item = &'a Arc<Version>>,
    wanted: &BTreeSet<Digest>,
) -> Result<Contents, StoreError> {
    let kept: BTreeMap<&Digest, &Chunks> =
        versions.flat_map(|version| &version.large_files).collect();
    let mut found = Contents::new();
    for (digest, chunks) in kept {
        if wanted.contains(digest) {
            found.extend(chunks::read(store, chunks)?.map(|bytes| (*digest, Arc::new(bytes))));
        }
    }
    Ok(found)
}

/// A file of `version` that is neither in the store nor in the checkout.
pub(in crate::push) fn missing_file<'a>(
    version: &'a Version,
    sources: &dyn Sources,
) -> Option<&'a Utf8Path> {
    version.sources().find_map(|(path, digest, size)| {
        let is_stored = size <= MAX_STORED_BYTES || version.large_files.contains_key(&digest);
        let is_missing = !is_stored && !sources.file(path).is_ok_and(|file| file.digest == digest);
        is_missing.then_some(path)
    })
}
