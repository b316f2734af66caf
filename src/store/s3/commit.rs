//! Builds the next root, and uploads the packs that it refers to.
//!
//! Changes go to the root's tail. A full tail becomes a layer, merged with the newer layers of similar size. File
//! contents and journal entries, which most commands do not read, move to packs of their own once they are large.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;

use super::client::Client;
use super::error::S3Error;
use super::layer::{self, Entry, Extent, Layer, PackId};
use super::lock::Lease;
use super::root::{LayerPack, Root};
use super::snapshot::{Row, Snapshot};
use super::transport::MAX_RESPONSE_BYTES;
use crate::store::StoreError;
use crate::store::backend::{Rewrite, Rows, WriteBatch};
use crate::store::record::name::{CONTENTS, JOURNAL};
use crate::types::Digest;

const KIB: usize = 1024;
const MIB: usize = 1024 * KIB;
/// Every write of the root uploads the tail.
const MAX_TAIL_BYTES: usize = 128 * KIB;
/// Every command reads each layer.
const MAX_LAYERS: usize = 3;
/// A layer is merged into the previous one unless that is this many times larger.
const LAYER_RATIO: u64 = 4;
const MAX_CONTENT_BYTES_PER_COMMIT: usize = 256 * KIB;
/// The most that a layer holds of the rows that can be packed.
const MAX_INLINE_BYTES: [(&str, usize); 2] = [(CONTENTS, MIB), (JOURNAL, 4 * MIB)];
const PACK_BYTES: usize = 12 * MIB;
/// The work that one commit spends on packs with deleted rows.
const MAX_REPACKED: usize = 4;
/// Less dead space is not worth the requests.
const MIN_WASTE_BYTES: u64 = 8 * MIB as u64;

pub(super) struct Commit {
    next: Snapshot,
}

impl Commit {
    pub fn after(snapshot: Snapshot) -> Self {
        Self { next: snapshot }
    }

    /// A commit that replaces all rows. It reads nothing of the old store, which may be damaged.
    pub fn replacing(
        client: &Arc<Client>,
        source: &dyn Rows,
        change: Rewrite<'_>,
    ) -> Result<Self, StoreError> {
        let mut commit = Self::after(Snapshot {
            client: Arc::clone(client),
            root: Root {
                epoch: Some(rand::random()),
                ..Root::default()
            },
            layers: Vec::new(),
        });
        let (mut all, mut pending, mut bytes) = (Layer::new(), Layer::new(), 0);
        source.scan("", &mut |name, row| {
            let row = change(name, row)?;
            bytes += row.len();
            pending.insert(name.to_owned(), Entry::Inline(row.into()));
            if bytes >= PACK_BYTES {
                commit.pack_large(&mut pending)?;
                all.append(&mut pending);
                bytes = 0;
            }
            Ok(())
        })?;
        all.append(&mut pending);
        commit.write_layer(all)?;
        Ok(commit)
    }

    pub fn apply(&mut self, batch: WriteBatch) -> Result<(), StoreError> {
        let is_packed = |name: &String| matches!(self.next.entry(name), Some(Entry::Packed(_)));
        let frees_space = batch.keys().any(is_packed);
        let entry =
            |row: Option<Vec<u8>>| row.map_or(Entry::Deleted, |row| Entry::Inline(row.into()));
        let mut changes: Layer = batch
            .into_iter()
            .map(|(name, row)| (name, entry(row)))
            .collect();
        self.pack(&mut changes, CONTENTS, MAX_CONTENT_BYTES_PER_COMMIT)?;
        self.add(changes);
        if frees_space {
            self.reclaim()?;
        }
        if layer::size(&self.next.root.tail) > MAX_TAIL_BYTES {
            self.flush_tail(MAX_LAYERS)?;
        }
        Ok(())
    }

    /// Rewrites some packs with deleted rows and returns true, or if there are none, merges all layers.
    pub fn compact(&mut self) -> Result<bool, StoreError> {
        let live = self.live_bytes();
        let sparse = self.sparse_packs(&live, 90);
        if sparse.is_empty() {
            self.flush_tail(1).map(|()| false)
        } else {
            self.repack(&sparse).map(|()| true)
        }
    }

    pub fn publish(self, lease: &Lease) -> Result<(), StoreError> {
        lease.publish(&self.next.root)
    }

    fn add(&mut self, changes: Layer) {
        for (name, entry) in changes {
            let is_needed = entry != Entry::Deleted || self.next.entry_in_layers(&name).is_some();
            let tail = Arc::make_mut(&mut self.next.root.tail);
            if is_needed {
                tail.insert(name, entry)
            } else {
                tail.remove(&name)
            };
        }
    }

    /// Drops the packs without live rows, and keeps the dead space in the others near half of the live data.
    fn reclaim(&mut self) -> Result<(), StoreError> {
        let live = self.live_bytes();
        self.next.root.packs.retain(|id, _| live.contains_key(id));
        let used: u64 = live.values().sum();
        let waste = self
            .next
            .root
            .packs
            .values()
            .sum::<u64>()
            .saturating_sub(used);
        if waste <= MIN_WASTE_BYTES.max(used / 2) {
            return Ok(());
        }
        match self.repack(&self.sparse_packs(&live, 67)) {
            // A missing artifact must not keep a push from recording its result. `store check` reports it.
            Err(StoreError::Damaged { .. }) => Ok(()),
            result => result,
        }
    }

    fn live_bytes(&self) -> BTreeMap<PackId, u64> {
        let mut live = BTreeMap::new();
        for (prefix, _) in MAX_INLINE_BYTES {
            for (_, entry) in self.next.entries(prefix) {
                if let Entry::Packed(extent) = entry {
                    *live.entry(extent.pack).or_default() += extent.bytes();
                }
            }
        }
        live
    }

    /// The packs with the most dead space, among those that are less than `percent` full.
    fn sparse_packs(&self, live: &BTreeMap<PackId, u64>, percent: u64) -> BTreeSet<PackId> {
        let mut sparse = Vec::new();
        for (id, &size) in &self.next.root.packs {
            let used = live.get(id).copied().unwrap_or(0);
            if used.saturating_mul(100) < size.saturating_mul(percent) {
                sparse.push((size.saturating_sub(used), *id));
            }
        }
        sparse.sort_unstable();
        let worst = sparse.into_iter().rev().take(MAX_REPACKED);
        worst.map(|(_, id)| id).collect()
    }

    /// Moves the live rows out of `packs`.
    fn repack(&mut self, packs: &BTreeSet<PackId>) -> Result<(), StoreError> {
        let mut rows: Vec<Row<'_>> = self.next.entries("");
        rows.retain(|(_, entry)| matches!(entry, Entry::Packed(at) if packs.contains(&at.pack)));
        let found = rows.iter().zip(self.next.fetch(&rows)?);
        let mut moved: Layer = found
            .map(|((name, _), row)| ((*name).to_owned(), Entry::Inline(row)))
            .collect();
        for (prefix, _) in MAX_INLINE_BYTES {
            self.pack(&mut moved, prefix, 0)?;
        }
        self.add(moved);
        self.next.root.packs.retain(|id, _| !packs.contains(id));
        Ok(())
    }

    /// Writes the tail as a layer, leaving at most `max_layers`.
    fn flush_tail(&mut self, max_layers: usize) -> Result<(), StoreError> {
        let mut merged = Arc::unwrap_or_clone(std::mem::take(&mut self.next.root.tail));
        while let Some(previous) = self.next.root.layers.last()
            && (self.next.layers.len() >= max_layers
                || previous.bytes <= LAYER_RATIO * layer::size(&merged) as u64)
        {
            self.next.root.layers.pop();
            let mut older = Arc::unwrap_or_clone(self.next.layers.pop().unwrap_or_default());
            older.append(&mut merged);
            merged = older;
        }
        merged.retain(|name, entry| {
            *entry != Entry::Deleted || self.next.entry_in_layers(name).is_some()
        });
        self.write_layer(merged)
    }

    fn write_layer(&mut self, mut layer: Layer) -> Result<(), StoreError> {
        self.pack_large(&mut layer)?;
        if layer.is_empty() {
            return Ok(());
        }
        let mut bytes = Vec::new();
        layer::encode(&layer, &mut bytes);
        let pack = LayerPack {
            id: PackId(rand::random()),
            bytes: bytes.len() as u64,
            sha256: Digest::of(&bytes),
        };
        self.upload(pack.id, bytes)?;
        let layer = Arc::new(layer);
        let client = &self.next.client;
        client.cache().layers.insert(pack.id, Arc::clone(&layer));
        self.next.root.layers.push(pack);
        self.next.layers.push(layer);
        Ok(())
    }

    fn pack_large(&mut self, layer: &mut Layer) -> Result<(), StoreError> {
        MAX_INLINE_BYTES
            .into_iter()
            .try_for_each(|(prefix, limit)| self.pack(layer, prefix, limit))
    }

    /// Moves the inline rows under `prefix` to packs, if they exceed `limit` bytes.
    fn pack(&mut self, layer: &mut Layer, prefix: &str, limit: usize) -> Result<(), StoreError> {
        let rows: Vec<(String, Bytes)> = layer::with_prefix(layer, prefix)
            .filter_map(|(name, entry)| match entry {
                Entry::Inline(row) => Some((name.clone(), row.clone())),
                _ => None,
            })
            .collect();
        if rows.iter().map(|(_, row)| row.len()).sum::<usize>() <= limit {
            return Ok(());
        }
        let mut rows = rows.into_iter().peekable();
        while rows.peek().is_some() {
            let (pack, mut bytes) = (PackId(rand::random()), Vec::new());
            while let Some((name, row)) = rows.next_if(|_| bytes.len() < PACK_BYTES) {
                let start = bytes.len() as u64;
                bytes.extend_from_slice(&row);
                let end = bytes.len() as u64;
                layer.insert(name, Entry::Packed(Extent { pack, start, end }));
            }
            let size = bytes.len() as u64;
            self.upload(pack, bytes)?;
            self.next.root.packs.insert(pack, size);
        }
        Ok(())
    }

    fn upload(&self, id: PackId, bytes: Vec<u8>) -> Result<(), StoreError> {
        let client = &self.next.client;
        if bytes.len() > MAX_RESPONSE_BYTES {
            let why = format!("a pack would exceed {} MiB", MAX_RESPONSE_BYTES / MIB);
            return Err(S3Error::Request(why).at(client.path()));
        }
        let uploaded = client.bucket.put(&id.to_string(), bytes.into());
        uploaded.map(drop).map_err(|failure| client.error(failure))
    }
}
