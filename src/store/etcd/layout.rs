//! The keys of a store on etcd.
//!
//! ```text
//! /PREFIX/@lock                            the holder, attached to its lease
//! /PREFIX/@root                            the committed version
//! /PREFIX/@rows/NAME\0VERSION.WRITER.PART  one part of one version of a row
//! ```
//!
//! A prefix cannot contain `@`, so stores with nested prefixes share no key.

use serde::{Deserialize, Serialize};

use super::proto::{DeleteRange, Put, prefix_end};

pub(super) const PART_BYTES: usize = 128 * 1024;
/// Takes the place of the part number in a version that deletes its row.
const TOMBSTONE: &str = "deleted";

/// Selects the visible rows: the newest version of each name from `floor` to `version`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Root {
    pub format: u32,
    /// Zero until the store's first commit.
    pub version: u64,
    /// The last version that replaced all rows.
    pub floor: u64,
    /// The writer's lease, by which it recognizes its own commit after a lost response.
    pub writer: i64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub moved_to: Option<String>,
}

impl Root {
    pub fn includes(&self, key: &RowKey<'_>) -> bool {
        (self.floor..=self.version).contains(&key.version)
    }
}

pub(super) struct RowKey<'a> {
    pub name: &'a str,
    pub version: u64,
    writer: &'a str,
    pub is_tombstone: bool,
}

pub(super) struct Layout {
    prefix: String,
    rows: String,
}

impl Layout {
    pub fn new(prefix: &str) -> Self {
        Self {
            prefix: prefix.to_owned(),
            rows: format!("/{prefix}/@rows/"),
        }
    }

    pub fn lock(&self) -> Vec<u8> {
        format!("/{}/@lock", self.prefix).into_bytes()
    }

    pub fn root(&self) -> Vec<u8> {
        format!("/{}/@root", self.prefix).into_bytes()
    }

    /// The key prefix of the rows whose names start with `prefix`.
    pub fn rows(&self, prefix: &str) -> Vec<u8> {
        format!("{}{prefix}", self.rows).into_bytes()
    }

    /// The key prefix of all versions of one row.
    pub fn row(&self, name: &str) -> Vec<u8> {
        format!("{}{name}\0", self.rows).into_bytes()
    }

    fn version(&self, name: &str, version: u64) -> String {
        format!("{}{name}\0{version:016x}", self.rows)
    }

    /// The keys that store `row` in the version of `root`. `None` stores a tombstone.
    pub fn puts(&self, root: &Root, name: &str, row: Option<&[u8]>) -> Vec<Put> {
        let start = format!("{}.{:x}", self.version(name, root.version), root.writer);
        let put = |part: &str, value: &[u8]| Put {
            key: format!("{start}.{part}").into_bytes(),
            value: value.to_vec(),
            lease: 0,
        };
        match row {
            None => vec![put(TOMBSTONE, &[])],
            // An encrypted row is never empty.
            Some(row) => row
                .chunks(PART_BYTES)
                .enumerate()
                .map(|(part, value)| put(&format!("{part:06x}"), value))
                .collect(),
        }
    }

    pub fn delete_before(&self, name: &str, version: u64) -> DeleteRange {
        DeleteRange {
            key: self.row(name),
            end: self.version(name, version).into_bytes(),
        }
    }

    /// Deletes one writer's uncommitted version. The next writer reuses the number, and a delayed request must not
    /// delete its keys.
    pub fn delete_abandoned(&self, key: &RowKey<'_>) -> DeleteRange {
        let key = format!("{}.{}.", self.version(key.name, key.version), key.writer).into_bytes();
        DeleteRange {
            end: prefix_end(&key),
            key,
        }
    }

    pub fn parse<'k>(&self, key: &'k [u8]) -> Option<RowKey<'k>> {
        let (name, rest) = str::from_utf8(key)
            .ok()?
            .strip_prefix(&self.rows)?
            .split_once('\0')?;
        let (version, rest) = rest.split_once('.')?;
        let (writer, part) = rest.split_once('.')?;
        Some(RowKey {
            name,
            version: u64::from_str_radix(version, 16).ok()?,
            writer,
            is_tombstone: part == TOMBSTONE,
        })
    }
}
