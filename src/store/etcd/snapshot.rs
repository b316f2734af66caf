//! Paged reads of the rows at one etcd revision.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::sync::Arc;

use super::client::{Client, MAX_RESPONSE_BYTES};
use super::layout::{PART_BYTES, Root};
use super::proto::{DeleteRange, KeyValue, Range, RangeResponse};
use crate::store::backend::{RowVisitor, Rows};
use crate::store::error::damaged;
use crate::store::record::FORMAT;
use crate::store::{BackendError, StoreError};

/// etcd limits a page by its number of keys, so the number adapts to the previous page's size.
const TARGET_PAGE_BYTES: usize = 2 * 1024 * 1024;
const MIN_PAGE_KEYS: usize = TARGET_PAGE_BYTES / PART_BYTES;
/// Fits in a response even if every part is full.
const FIRST_PAGE_KEYS: usize = MAX_RESPONSE_BYTES / PART_BYTES / 2;
const MAX_PAGE_KEYS: usize = 4096;
const CONCURRENT_GETS: usize = 32;

pub(super) struct Snapshot {
    client: Arc<Client>,
    revision: Cell<i64>,
    /// The value of the root key, if it exists.
    pub stored_root: Option<Vec<u8>>,
    pub root: Root,
}

/// The result of listing all keys.
#[derive(Default)]
pub(super) struct Inventory {
    /// The names of the visible rows.
    pub names: BTreeSet<String>,
    /// Superseded and uncommitted versions.
    pub garbage: Vec<DeleteRange>,
}

impl Snapshot {
    /// Reads the root. Without a valid one, no row is visible; [`Self::require_store`] tells the cases apart.
    pub fn take(client: &Arc<Client>) -> Result<Self, StoreError> {
        let mut response = client.call(Range::key(client.layout.root()))?;
        let stored_root = response.kvs.pop().map(|root| root.value);
        let root = stored_root
            .as_ref()
            .and_then(|bytes| serde_json::from_slice(bytes).ok());
        Ok(Self {
            client: Arc::clone(client),
            revision: Cell::new(response.header.revision),
            stored_root,
            root: root.unwrap_or_default(),
        })
    }

    pub fn revision(&self) -> i64 {
        self.revision.get()
    }

    pub fn require_store(&self) -> Result<(), StoreError> {
        let path = &self.client.path;
        let any_row = || {
            self.range(Range {
                limit: 1,
                keys_only: true,
                ..Range::prefix(self.client.layout.rows(""))
            })
        };
        match (&self.stored_root, self.root.format) {
            (Some(_), FORMAT) if self.root.version > 0 => Ok(()),
            (None, _) if !any_row()?.kvs.is_empty() => {
                Err(damaged(path, "the key @root is missing"))
            }
            (None, _) | (Some(_), FORMAT) => Err(StoreError::Missing { path: path.clone() }),
            (Some(_), 0) => Err(damaged(path, "the key @root is invalid")),
            (Some(_), format) => Err(StoreError::Format {
                record: "@root".to_owned(),
                why: format!("format {format}, expected {FORMAT}"),
            }),
        }
    }

    /// Runs `read` at the snapshot's revision. After a compaction, any revision with the same root has the same rows.
    fn at_revision<T>(&self, read: impl Fn(i64) -> Result<T, StoreError>) -> Result<T, StoreError> {
        match read(self.revision()) {
            Err(error) if error.backend() == Some(&BackendError::Compacted) => {
                let latest = Self::take(&self.client)?;
                if latest.stored_root != self.stored_root {
                    return Err(error);
                }
                self.revision.set(latest.revision());
                read(self.revision())
            }
            result => result,
        }
    }

    fn range(&self, range: Range) -> Result<RangeResponse, StoreError> {
        self.at_revision(|revision| {
            self.client.call(Range {
                revision,
                ..range.clone()
            })
        })
    }

    fn for_each_key(
        &self,
        mut range: Range,
        visit: &mut dyn FnMut(KeyValue) -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        let mut limit = FIRST_PAGE_KEYS;
        loop {
            let page = match self.range(limited(range.clone(), limit)) {
                Err(error)
                    if limit > FIRST_PAGE_KEYS
                        && error.backend() == Some(&BackendError::ResponseTooLarge) =>
                {
                    limit = MIN_PAGE_KEYS;
                    continue;
                }
                page => page?,
            };
            let Some(last) = page.kvs.last() else {
                return Ok(());
            };
            range.key = [last.key.as_slice(), &[0]].concat();
            let bytes: usize = page
                .kvs
                .iter()
                .map(|kv| kv.key.len() + kv.value.len())
                .sum();
            limit = (TARGET_PAGE_BYTES / (bytes / page.kvs.len()).max(1))
                .clamp(MIN_PAGE_KEYS, MAX_PAGE_KEYS);
            page.kvs.into_iter().try_for_each(&mut *visit)?;
            if !page.more {
                return Ok(());
            }
        }
    }

    fn for_each_row(&self, range: Range, visit: RowVisitor<'_>) -> Result<(), StoreError> {
        let mut assembler = RowAssembler {
            snapshot: self,
            current: None,
        };
        self.for_each_key(range, &mut |kv| assembler.add(kv, visit))?;
        assembler.finish(visit)
    }

    /// Lists every key. The garbage includes a running commit, so it may be deleted only if no other writer exists.
    pub fn inventory(&self) -> Result<Inventory, StoreError> {
        let layout = &self.client.layout;
        let mut inventory = Inventory::default();
        let mut previous_version = 0;
        self.for_each_key(
            Range {
                keys_only: true,
                ..Range::prefix(layout.rows(""))
            },
            &mut |kv| {
                let Some(key) = layout.parse(&kv.key) else {
                    return Ok(());
                };
                if key.version > self.root.version {
                    inventory.garbage.push(layout.delete_abandoned(&key));
                } else if key.version < self.root.floor || key.is_tombstone {
                    inventory.names.remove(key.name);
                    inventory
                        .garbage
                        .push(layout.delete_before(key.name, key.version.saturating_add(1)));
                } else if !inventory.names.insert(key.name.to_owned())
                    && key.version != previous_version
                {
                    inventory
                        .garbage
                        .push(layout.delete_before(key.name, key.version));
                }
                previous_version = key.version;
                Ok(())
            },
        )?;
        inventory
            .garbage
            .dedup_by(|one, other| one.end == other.end);
        Ok(inventory)
    }
}

fn limited(range: Range, keys: usize) -> Range {
    Range {
        limit: i64::try_from(keys).unwrap_or(1),
        ..range
    }
}

/// Joins keys, given in order, into the newest visible version of each row.
struct RowAssembler<'a> {
    snapshot: &'a Snapshot,
    /// The name, the version and the parts so far.
    current: Option<(String, u64, Vec<u8>)>,
}

impl RowAssembler<'_> {
    fn add(&mut self, kv: KeyValue, visit: RowVisitor<'_>) -> Result<(), StoreError> {
        let key = self.snapshot.client.layout.parse(&kv.key);
        let Some(key) = key.filter(|key| self.snapshot.root.includes(key)) else {
            return Ok(());
        };
        match &mut self.current {
            Some((name, ..)) if name != key.name => self.finish(visit)?,
            Some((_, version, row)) if *version == key.version => {
                row.extend_from_slice(&kv.value);
                return Ok(());
            }
            _ => {}
        }
        self.current = (!key.is_tombstone).then(|| (key.name.to_owned(), key.version, kv.value));
        Ok(())
    }

    fn finish(&mut self, visit: RowVisitor<'_>) -> Result<(), StoreError> {
        self.current
            .take()
            .map_or(Ok(()), |(name, _, row)| visit(&name, &row))
    }
}

impl Rows for Snapshot {
    fn get(&self, name: &str) -> Result<Option<Vec<u8>>, StoreError> {
        Ok(self.get_many(&[name.to_owned()])?.pop().flatten())
    }

    fn scan(&self, prefix: &str, visit: RowVisitor<'_>) -> Result<(), StoreError> {
        self.for_each_row(Range::prefix(self.client.layout.rows(prefix)), visit)
    }

    // Uses no transaction, because etcd 3.4 rejects even read-only ones when it is out of space.
    fn get_many(&self, names: &[String]) -> Result<Vec<Option<Vec<u8>>>, StoreError> {
        let range = |name: &str| Range::prefix(self.client.layout.row(name));
        let mut rows = Vec::with_capacity(names.len());
        for names in names.chunks(CONCURRENT_GETS) {
            let pages = self.at_revision(|revision| {
                let first_pages = names.iter().map(|name| {
                    limited(
                        Range {
                            revision,
                            ..range(name)
                        },
                        MIN_PAGE_KEYS,
                    )
                });
                self.client.call_all(first_pages.collect())
            })?;
            for (name, page) in names.iter().zip(pages) {
                let mut found = None;
                let keep: RowVisitor<'_> = &mut |_, row| {
                    found = Some(row.to_vec());
                    Ok(())
                };
                if page.more {
                    self.for_each_row(range(name), keep)?;
                } else {
                    let mut assembler = RowAssembler {
                        snapshot: self,
                        current: None,
                    };
                    page.kvs
                        .into_iter()
                        .try_for_each(|kv| assembler.add(kv, keep))?;
                    assembler.finish(keep)?;
                }
                rows.push(found);
            }
        }
        Ok(rows)
    }

    fn names(&self, prefix: &str) -> Result<Vec<String>, StoreError> {
        let mut names = Vec::new();
        self.for_each_row(
            Range {
                keys_only: true,
                ..Range::prefix(self.client.layout.rows(prefix))
            },
            &mut |name, _| {
                names.push(name.to_owned());
                Ok(())
            },
        )?;
        Ok(names)
    }
}
