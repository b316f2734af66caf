//! Secret-free copies of rendered files, for `grid diff`.
//!
//! Searching a file for secrets misses derived and former values. A template that reads a secret is therefore rendered
//! a second time with placeholders, and that copy is stored with the release.

use std::collections::BTreeMap;

use super::Release;
use super::bundle::Content;
use crate::types::Digest;

/// Maps the digest of a file to that of the content to show instead, or to `None` if the file must be withheld. Files
/// without an entry were not rendered from a secret.
pub(crate) type Masks = BTreeMap<Digest, Option<Digest>>;

/// A key that is no file's digest. As an entry, it stays with its masks when an older grid rewrites the record.
fn privacy_marker() -> Digest {
    Digest::of(b"\0grid: these masks cover private sources")
}

/// Records that `masks` withholds the files whose sources are private.
pub(crate) fn with_privacy_marker(mut masks: Masks) -> Masks {
    masks.insert(privacy_marker(), None);
    masks
}

/// False for masks from older versions of grid, where any file may have had a private source.
pub(crate) fn covers_private_sources(masks: &Masks) -> bool {
    masks.contains_key(&privacy_marker())
}

/// The masks of the files that `contents` keeps from the release `held`. Files of unknown privacy are withheld.
pub(crate) fn inherited(held: &Release, contents: &BTreeMap<Digest, Content>) -> Masks {
    let kept = contents
        .iter()
        .filter(|(_, content)| matches!(content, Content::Kept));
    let is_complete = held.masks().is_some_and(covers_private_sources);
    let mask = |digest: &Digest| held.masks()?.get(digest).copied();
    kept.filter_map(|(digest, _)| match mask(digest) {
        None if is_complete => None,
        mask => Some((*digest, mask.flatten())),
    })
    .collect()
}
