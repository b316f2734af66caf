//! The rows that one root refers to. The index is read at once, and packed rows when they are needed.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;

use super::client::Client;
use super::error::S3Error;
use super::layer::{self, Entry, Extent, Layer, PackId};
use super::root::{Root, RootVersion};
use crate::store::StoreError;
use crate::store::backend::{RowVisitor, Rows};
use crate::store::error::damaged;
use crate::store::record::name::JOURNAL;
use crate::types::Digest;

/// Fetching a gap of this size costs about as much as another request.
const MAX_GAP_BYTES: u64 = 256 * 1024;
const SCAN_BATCH_BYTES: u64 = 32 * 1024 * 1024;
const JOURNAL_CACHE_BYTES: usize = 32 * 1024 * 1024;
/// How often a read moves on to a newer root because its packs were deleted.
const MAX_RESTARTS: usize = 5;

/// A row's name and entry.
pub(super) type Row<'a> = (&'a str, &'a Entry);

pub(super) struct Snapshot {
    pub client: Arc<Client>,
    pub root: Root,
    /// The contents of `root.layers`.
    pub layers: Vec<Arc<Layer>>,
}

impl Snapshot {
    /// Reads the index of `version`, or of a newer root if its packs have been deleted.
    pub fn load(client: &Arc<Client>, mut version: RootVersion) -> Result<Self, StoreError> {
        let path = client.path();
        for _ in 0..MAX_RESTARTS {
            if !version.has_store(path)? {
                return Err(StoreError::Missing {
                    path: path.to_owned(),
                });
            }
            let missing = match read_layers(client, &version.root)? {
                Ok(layers) => {
                    return Ok(Self {
                        client: Arc::clone(client),
                        root: version.root,
                        layers,
                    });
                }
                Err(missing) => missing,
            };
            version = root_without(client, missing)?;
        }
        Err(S3Error::Changed.at(path))
    }

    /// The row in the layers, ignoring the root's tail.
    pub fn entry_in_layers(&self, name: &str) -> Option<&Entry> {
        let newest = self.layers.iter().rev().find_map(|layer| layer.get(name));
        newest.filter(|entry| !matches!(entry, Entry::Deleted))
    }

    pub fn entry(&self, name: &str) -> Option<&Entry> {
        match self.root.tail.get(name) {
            Some(Entry::Deleted) => None,
            None => self.entry_in_layers(name),
            entry => entry,
        }
    }

    /// The rows whose names start with `prefix`, in order.
    pub fn entries(&self, prefix: &str) -> Vec<Row<'_>> {
        let mut merged = BTreeMap::new();
        for layer in self.layers.iter().chain([&self.root.tail]) {
            let entries = layer::with_prefix(layer, prefix);
            merged.append(
                &mut entries
                    .map(|(name, entry)| (name.as_str(), entry))
                    .collect(),
            );
        }
        let rows = merged.into_iter();
        rows.filter(|(_, entry)| !matches!(entry, Entry::Deleted))
            .collect()
    }

    /// The bytes of `rows`, in the same order.
    pub fn fetch(&self, rows: &[Row<'_>]) -> Result<Vec<Bytes>, StoreError> {
        let path = self.client.path();
        let mut missing = match self.try_fetch(rows)? {
            Ok(found) => return Ok(found),
            Err(missing) => missing,
        };
        // A packed row may move or be deleted, but within an epoch its bytes never change.
        for _ in 0..MAX_RESTARTS {
            let newer = Self::load(&self.client, root_without(&self.client, missing)?)?;
            let moved = rows.iter().map(|&(name, entry)| match entry {
                Entry::Packed(_) => Some((name, newer.entry(name)?)),
                _ => Some((name, entry)),
            });
            let moved: Option<Vec<Row<'_>>> = moved.collect();
            let Some(moved) = moved.filter(|_| newer.root.epoch == self.root.epoch) else {
                break;
            };
            match newer.try_fetch(&moved)? {
                Ok(found) => return Ok(found),
                Err(pack) => missing = pack,
            }
        }
        Err(S3Error::Changed.at(path))
    }

    /// The inner error is a pack that is missing.
    fn try_fetch(&self, rows: &[Row<'_>]) -> Result<Result<Vec<Bytes>, PackId>, StoreError> {
        let (mut wanted, mut journal) = (Vec::new(), Vec::new());
        // By pack and offset.
        let mut fetched = BTreeMap::new();
        for &(name, entry) in rows {
            let &Entry::Packed(extent) = entry else {
                continue;
            };
            if !name.starts_with(JOURNAL) {
                wanted.push(extent);
            } else if let Some(bytes) = self.client.cache().journal.get(&extent.pack) {
                fetched.insert((extent.pack, 0), bytes.clone());
            } else {
                // The journal is read in sequence, a few entries at a time.
                let end = self.root.packs.get(&extent.pack).copied();
                wanted.push(Extent {
                    start: 0,
                    end: end.unwrap_or(extent.end),
                    ..extent
                });
                journal.push(extent.pack);
            }
        }
        let wanted = coalesce(wanted);
        for (extent, bytes) in wanted.iter().zip(read_extents(&self.client, &wanted)?) {
            let Some(bytes) = bytes else {
                return Ok(Err(extent.pack));
            };
            if journal.contains(&extent.pack) {
                let mut cache = self.client.cache();
                if cache.journal.values().map(Bytes::len).sum::<usize>() > JOURNAL_CACHE_BYTES {
                    cache.journal.clear();
                }
                cache.journal.insert(extent.pack, bytes.clone());
            }
            fetched.insert((extent.pack, extent.start), bytes);
        }
        let cut = |extent: &Extent| {
            let (&(_, start), bytes) = fetched
                .range((extent.pack, 0)..=(extent.pack, extent.start))
                .next_back()?;
            let offset = |position: u64| usize::try_from(position.checked_sub(start)?).ok();
            Some(bytes.slice_ref(bytes.get(offset(extent.start)?..offset(extent.end)?)?))
        };
        let found = rows.iter().map(|(_, entry)| match entry {
            Entry::Packed(extent) => cut(extent).ok_or(extent.pack),
            Entry::Inline(row) => Ok(row.clone()),
            Entry::Deleted => Ok(Bytes::new()),
        });
        Ok(found.collect())
    }

    fn visit(&self, rows: &[Row<'_>], visit: RowVisitor<'_>) -> Result<(), StoreError> {
        let mut found = rows.iter().zip(self.fetch(rows)?);
        found.try_for_each(|((name, _), row)| visit(name, &row))
    }
}

/// The current root, which must no longer refer to a pack that was found missing.
fn root_without(client: &Client, missing: PackId) -> Result<RootVersion, StoreError> {
    let current = client.read_root()?;
    if current.root.referenced().contains(&missing) {
        Err(damaged(
            client.path(),
            format!("the object {missing} is missing or truncated"),
        ))
    } else {
        Ok(current)
    }
}

/// The inner error is a pack that is missing.
fn read_layers(
    client: &Client,
    root: &Root,
) -> Result<Result<Vec<Arc<Layer>>, PackId>, StoreError> {
    let mut known = client.cache().layers.clone();
    known.retain(|id, _| root.layers.iter().any(|pack| pack.id == *id));
    let packs = root.layers.iter();
    let wanted: Vec<_> = packs.filter(|pack| !known.contains_key(&pack.id)).collect();
    let extents = wanted.iter().map(|pack| Extent {
        pack: pack.id,
        start: 0,
        end: pack.bytes,
    });
    let found = read_extents(client, &extents.collect::<Vec<_>>())?;
    for (pack, bytes) in wanted.into_iter().zip(found) {
        let Some(bytes) = bytes else {
            return Ok(Err(pack.id));
        };
        let layer = (Digest::of(&bytes) == pack.sha256).then(|| layer::decode(bytes));
        let modified = || {
            damaged(
                client.path(),
                format!("the object {} was modified", pack.id),
            )
        };
        known.insert(pack.id, Arc::new(layer.flatten().ok_or_else(modified)?));
    }
    let packs = root.layers.iter();
    let layers = packs
        .map(|pack| known.get(&pack.id).cloned().ok_or(pack.id))
        .collect();
    client.cache().layers = known;
    Ok(layers)
}

fn read_extents(client: &Client, extents: &[Extent]) -> Result<Vec<Option<Bytes>>, StoreError> {
    if extents.is_empty() {
        return Ok(Vec::new());
    }
    let part = |extent: &Extent| (extent.pack.to_string(), extent.start..extent.end);
    let parts: Vec<_> = extents.iter().map(part).collect();
    client
        .bucket
        .get_ranges(&parts)
        .map_err(|e| client.error(e))
}

/// Joins extents that are close together in a pack.
fn coalesce(mut extents: Vec<Extent>) -> Vec<Extent> {
    extents.sort_unstable();
    extents.dedup_by(|next, kept| {
        let is_close =
            next.pack == kept.pack && next.start <= kept.end.saturating_add(MAX_GAP_BYTES);
        if is_close {
            kept.end = kept.end.max(next.end);
        }
        is_close
    });
    extents
}

impl Rows for Snapshot {
    fn get(&self, name: &str) -> Result<Option<Vec<u8>>, StoreError> {
        Ok(self.get_many(&[name.to_owned()])?.pop().flatten())
    }

    // Packs are sorted by name, so a batch needs about one range from each.
    fn scan(&self, prefix: &str, visit: RowVisitor<'_>) -> Result<(), StoreError> {
        let (mut batch, mut bytes) = (Vec::new(), 0);
        for (name, entry) in self.entries(prefix) {
            batch.push((name, entry));
            if let Entry::Packed(extent) = entry {
                bytes += extent.bytes();
            }
            if bytes >= SCAN_BATCH_BYTES {
                self.visit(&std::mem::take(&mut batch), visit)?;
                bytes = 0;
            }
        }
        self.visit(&batch, visit)
    }

    fn get_many(&self, names: &[String]) -> Result<Vec<Option<Vec<u8>>>, StoreError> {
        let rows: Vec<Option<Row<'_>>> = names
            .iter()
            .map(|name| Some((name.as_str(), self.entry(name)?)))
            .collect();
        let present: Vec<Row<'_>> = rows.iter().flatten().copied().collect();
        let mut found = self.fetch(&present)?.into_iter();
        Ok(rows
            .iter()
            .map(|row| row.and_then(|_| found.next()).map(|bytes| bytes.to_vec()))
            .collect())
    }

    fn contains(&self, name: &str) -> Result<bool, StoreError> {
        Ok(self.entry(name).is_some())
    }

    fn names(&self, prefix: &str) -> Result<Vec<String>, StoreError> {
        let rows = self.entries(prefix).into_iter();
        Ok(rows.map(|(name, _)| name.to_owned()).collect())
    }
}
