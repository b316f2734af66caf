//! Stores data of any size as a sequence of contents.

use std::sync::Arc;

use serde::Serialize;
use serde::de::DeserializeOwned;
use zeroize::Zeroizing;

use crate::state::version::Chunks;
use crate::store::{Change, MAX_CONTENT_BYTES, Store, StoreError};
use crate::types::Digest;

/// The number of contents read or written at once: at most 8 MiB.
pub(super) const BATCH: usize = 128;

/// Adds the changes that store `bytes`.
pub(super) fn write(bytes: &[u8], changes: &mut Vec<Change>) -> Chunks {
    let store = |chunk: &[u8]| {
        let digest = Digest::of(chunk);
        changes.push(Change::Content(
            digest,
            Arc::new(Zeroizing::new(chunk.to_vec())),
        ));
        digest
    };
    bytes.chunks(MAX_CONTENT_BYTES).map(store).collect()
}

/// Reassembles data. `None` if a chunk is no longer stored.
pub(super) fn read(
    store: &mut dyn Store,
    chunks: &[Digest],
) -> Result<Option<Zeroizing<Vec<u8>>>, StoreError> {
    let mut bytes = Zeroizing::new(Vec::with_capacity(
        chunks.len().saturating_mul(MAX_CONTENT_BYTES),
    ));
    for batch in chunks.chunks(BATCH) {
        let found = store.contents(&batch.iter().copied().collect())?;
        for digest in batch {
            let Some(chunk) = found.get(digest) else {
                return Ok(None);
            };
            bytes.extend_from_slice(chunk);
        }
    }
    Ok(Some(bytes))
}

/// `document` as compressed JSON.
pub(super) fn encode(document: &impl Serialize) -> Vec<u8> {
    // Cannot fail: all map keys are strings.
    let json = serde_json::to_vec(document).unwrap_or_default();
    lz4_flex::block::compress_prepend_size(&json)
}

/// `record` names the place of `bytes` in an error.
pub(super) fn decode<T: DeserializeOwned>(record: &str, bytes: &[u8]) -> Result<T, StoreError> {
    let invalid = |why: String| StoreError::Format {
        record: record.to_owned(),
        why,
    };
    let json = lz4_flex::block::decompress_size_prepended(bytes)
        .map_err(|error| invalid(error.to_string()))?;
    // serde's message could quote a secret.
    serde_json::from_slice(&json)
        .map_err(|error| invalid(format!("unexpected data at column {}", error.column())))
}

/// Adds the changes that store `document`.
pub(super) fn write_document(document: &impl Serialize, changes: &mut Vec<Change>) -> Chunks {
    write(&encode(document), changes)
}

/// Passes each document that is still stored to `visit`. All are fetched in one read.
pub(super) fn read_documents<T: DeserializeOwned>(
    store: &mut dyn Store,
    documents: &[&Chunks],
    mut visit: impl FnMut(T),
) -> Result<(), StoreError> {
    if documents.is_empty() {
        return Ok(());
    }
    let found = store.contents(&documents.iter().copied().flatten().copied().collect())?;
    for chunks in documents {
        let parts: Option<Vec<&[u8]>> = chunks
            .iter()
            .map(|digest| Some(found.get(digest)?.as_slice()))
            .collect();
        let (Some(parts), Some(first)) = (parts, chunks.first()) else {
            continue;
        };
        visit(decode(&format!("content/{first}"), &parts.concat())?);
    }
    Ok(())
}
