//! A summary of the commit that was pushed last, so that a clone without that commit can be compared with it.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::FORMAT;
use crate::types::Digest;

/// The files that a declaration reads, by path from the top of the repository.
pub(crate) type FileVersions = BTreeMap<String, FileVersion>;

/// A commit with its ancestry and the fingerprints of its files. No file content is stored.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct CheckoutRecord {
    pub(super) format: u32,
    pub commit: String,
    /// The committer time, in Unix seconds.
    pub time: i64,
    /// The commit and its most recent ancestors.
    pub ancestors: BTreeSet<String>,
    /// The declaration's directory from the top of the repository: empty, or ending in a slash.
    pub prefix: String,
    pub files: FileVersions,
    /// The blob ids of each file's earlier versions.
    pub replaced: BTreeMap<String, BTreeSet<String>>,
}

impl CheckoutRecord {
    /// A record without ancestors or files.
    pub fn new(commit: &str, time: i64) -> Self {
        Self {
            format: FORMAT,
            commit: commit.to_owned(),
            time,
            ancestors: BTreeSet::new(),
            prefix: String::new(),
            files: FileVersions::new(),
            replaced: BTreeMap::new(),
        }
    }
}

/// One version of a file. The default value stands for an absent file.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FileVersion {
    /// Git's id of the content.
    pub blob: String,
    /// How often each non-blank line occurs, by fingerprint. Empty for a binary or large file.
    pub lines: BTreeMap<u64, u32>,
}

/// A 32-bit hash.
fn hash(text: &str) -> u64 {
    let digest = Digest::of(text.as_bytes());
    u32::from_be_bytes(digest.as_bytes().first_chunk().copied().unwrap_or_default()).into()
}

impl FileVersion {
    /// The part of a fingerprint that identifies the key of a `key = value` or `key: value` line.
    pub fn key_of(fingerprint: u64) -> Option<u64> {
        Some(fingerprint >> 32).filter(|key| *key != 0)
    }

    pub fn new(blob: &str, content: &[u8]) -> Self {
        let text = std::str::from_utf8(content).unwrap_or_default();
        let mut lines = BTreeMap::new();
        for line in text.lines().map(str::trim).filter(|line| !line.is_empty()) {
            let key = line
                .split_once(['=', ':'])
                .map_or(0, |(key, _)| hash(key.trim_end()));
            *lines.entry(key << 32 | hash(line)).or_default() += 1;
        }
        Self {
            blob: blob.to_owned(),
            lines,
        }
    }
}
