//! A compact in-memory form of a file list. Equal lists have equal bytes.

use serde::{Deserialize, Serialize};

use super::file_list::FileEntry;
use crate::types::{AbsolutePath, Digest, ReleasePath};

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct PackedFiles {
    pub digests: Box<[Digest]>,
    /// A postcard [`Row`] for each digest.
    rows: Box<[u8]>,
}

#[derive(Serialize, Deserialize)]
struct Row<'a> {
    /// The length of the prefix that the path shares with the previous one.
    shared: usize,
    suffix: &'a str,
    mode: u16,
    owner: Option<&'a str>,
    size: u64,
    install: Option<&'a str>,
}

impl PackedFiles {
    pub fn of(files: &[FileEntry]) -> Self {
        let mut rows = Vec::with_capacity(files.len().saturating_mul(32));
        let mut previous = "";
        for file in files {
            let path = file.path.as_str();
            let equal = path
                .bytes()
                .zip(previous.bytes())
                .take_while(|(a, b)| a == b)
                .count();
            let shared = path.floor_char_boundary(equal);
            let row = Row {
                shared,
                suffix: path.get(shared..).unwrap_or_default(),
                mode: file.mode,
                owner: file.owner.as_deref(),
                size: file.size,
                install: file.install.as_ref().map(AbsolutePath::as_str),
            };
            // Writing numbers and strings to a vector cannot fail.
            let _ = postcard::to_extend(&row, &mut rows);
            previous = path;
        }
        Self {
            digests: files.iter().map(|file| file.sha256).collect(),
            rows: rows.as_slice().into(),
        }
    }

    pub fn unpack(&self) -> Vec<FileEntry> {
        let (mut rest, mut path) = (&*self.rows, String::new());
        // Cannot fail: this process packed the rows from valid entries.
        let entry = |digest: &Digest| {
            let row: Row<'_>;
            (row, rest) = postcard::take_from_bytes(rest).ok()?;
            path.truncate(row.shared);
            path.push_str(row.suffix);
            Some(FileEntry {
                path: ReleasePath::new(&path).ok()?,
                mode: row.mode,
                owner: row.owner.map(str::to_owned),
                sha256: *digest,
                size: row.size,
                install: row.install.map(AbsolutePath::new).transpose().ok()?,
            })
        };
        self.digests.iter().map_while(entry).collect()
    }
}
