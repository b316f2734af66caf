//! Adds the chunk lists of large files to a bundle. See [`crate::state::chunk_list`].

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use super::render::MAX_STORED_BYTES;
use super::sources::Sources;
use crate::state::Release;
use crate::state::bundle::Content;
use crate::state::chunk_list::{self, MIN_FILE_BYTES};
use crate::state::manifest::{FileEntry, ServiceManifest};
use crate::state::masks::Masks;
use crate::types::{Digest, ServiceName};

/// Records a list for each large file of `services`, and requests the stored list of each version in `held` that one of
/// them replaces.
pub(super) fn add(
    services: &BTreeMap<ServiceName, ServiceManifest>,
    held: Option<&Release>,
    sources: &dyn Sources,
    contents: &mut BTreeMap<Digest, Content>,
    masks: &mut Masks,
) {
    let is_large = |file: &&FileEntry| file.size >= MIN_FILE_BYTES;
    let files = services.values().flat_map(|service| &service.files);
    let files: Vec<_> = files.filter(is_large).collect();
    if files.is_empty() {
        return;
    }
    let earlier = held.into_iter().flat_map(|held| held.files());
    let earlier: HashMap<_, _> = (earlier.filter(is_large))
        .map(|file| (&file.path, file.sha256))
        .collect();
    let recorded = |file: &Digest| chunk_list::recorded(held?, file);
    for file in files {
        let replaced = earlier.get(&file.path).filter(|old| **old != file.sha256);
        if let Some(old) = replaced.and_then(recorded) {
            contents.entry(old).or_insert(Content::Kept);
        }
        let list = match recorded(&file.sha256) {
            Some(list) if earlier.get(&file.path) == Some(&file.sha256) => Some(list),
            _ => compute(file, sources, contents, masks),
        };
        if list.is_some() {
            masks.insert(chunk_list::mask_key(&file.sha256), list);
        }
    }
}

/// Adds the list of `file` to `contents`, and returns its digest.
fn compute(
    file: &FileEntry,
    sources: &dyn Sources,
    contents: &mut BTreeMap<Digest, Content>,
    masks: &Masks,
) -> Option<Digest> {
    let average = chunk_list::average_for(file.size)?;
    let list = match contents.get(&file.sha256)? {
        Content::Source(place) => sources.chunk_list(place, average)?,
        Content::Bytes(bytes) if !masks.contains_key(&file.sha256) => {
            let chunks = chunk_list::split(bytes.as_slice(), average).ok()?;
            Arc::new(chunks.into_flattened().into())
        }
        Content::Bytes(_) | Content::Kept => return None,
    };
    if list.len() as u64 > MAX_STORED_BYTES {
        return None;
    }
    let digest = Digest::of(&list);
    contents.insert(digest, Content::Bytes(list));
    Some(digest)
}
