//! A sorted set of changes to the index of rows, and its encoding.
//!
//! Each entry is a name and a tag, followed by the row or by its place in a pack. Names and rows have a 32-bit length.

use std::collections::BTreeMap;
use std::fmt;

use bytes::{Buf as _, BufMut as _, Bytes};
use serde::{Deserialize, Serialize};

pub(super) const PACKS: &str = "@packs/";

const DELETED: u8 = 0;
const INLINE: u8 = 1;
const PACKED: u8 = 2;

/// Random rather than a digest, so that a pack that is being deleted is never referenced again.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct PackId(pub u64);

impl PackId {
    /// The ID in an object's name within [`PACKS`].
    pub fn parse(name: &str) -> Option<Self> {
        let id: u64 = name.parse().ok()?;
        (id.to_string() == name).then_some(Self(id))
    }
}

/// The name of the object.
impl fmt::Display for PackId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{PACKS}{}", self.0)
    }
}

/// The bytes from `start` to `end` in a pack.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Extent {
    pub pack: PackId,
    pub start: u64,
    pub end: u64,
}

impl Extent {
    pub fn bytes(&self) -> u64 {
        self.end.saturating_sub(self.start)
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Entry {
    /// Hides the row in older layers.
    Deleted,
    Inline(Bytes),
    Packed(Extent),
}

pub(super) type Layer = BTreeMap<String, Entry>;

/// The entries whose names start with `prefix`.
pub(super) fn with_prefix<'a>(
    layer: &'a Layer,
    prefix: &str,
) -> impl Iterator<Item = (&'a String, &'a Entry)> {
    let from_prefix = layer.range(prefix.to_owned()..);
    from_prefix.take_while(move |(name, _)| name.starts_with(prefix))
}

/// The size of the encoding.
pub(super) fn size(layer: &Layer) -> usize {
    let value = |entry: &Entry| match entry {
        Entry::Deleted => 0,
        Entry::Inline(row) => 4 + row.len(),
        Entry::Packed(_) => 24,
    };
    let sizes = layer.iter();
    sizes
        .map(|(name, entry)| 5 + name.len() + value(entry))
        .sum()
}

pub(super) fn encode(layer: &Layer, out: &mut Vec<u8>) {
    let put = |out: &mut Vec<u8>, bytes: &[u8]| {
        // A layer with a longer row exceeds the size limit of a pack.
        out.put_u32(u32::try_from(bytes.len()).unwrap_or(u32::MAX));
        out.put_slice(bytes);
    };
    out.reserve(size(layer));
    for (name, entry) in layer {
        put(out, name.as_bytes());
        match entry {
            Entry::Deleted => out.put_u8(DELETED),
            Entry::Inline(row) => {
                out.put_u8(INLINE);
                put(out, row);
            }
            Entry::Packed(extent) => {
                out.put_u8(PACKED);
                for number in [extent.pack.0, extent.start, extent.end] {
                    out.put_u64(number);
                }
            }
        }
    }
}

pub(super) fn decode(mut bytes: Bytes) -> Option<Layer> {
    let take = |bytes: &mut Bytes| {
        let length = usize::try_from(bytes.try_get_u32().ok()?).ok()?;
        (length <= bytes.len()).then(|| bytes.split_to(length))
    };
    let mut entries = Vec::new();
    while !bytes.is_empty() {
        let name = String::from_utf8(take(&mut bytes)?.to_vec()).ok()?;
        let entry = match bytes.try_get_u8().ok()? {
            DELETED => Entry::Deleted,
            INLINE => Entry::Inline(take(&mut bytes)?),
            PACKED => Entry::Packed(Extent {
                pack: PackId(bytes.try_get_u64().ok()?),
                start: bytes.try_get_u64().ok()?,
                end: bytes.try_get_u64().ok()?,
            }),
            _ => return None,
        };
        entries.push((name, entry));
    }
    Some(entries.into_iter().collect::<Layer>())
}
