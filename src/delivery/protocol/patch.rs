//! Describes a file as parts of the version that the machine has, and parts that must be sent.

use std::collections::HashMap;
use std::fmt::Write as _;
use std::ops::Range;

use crate::state::chunk_list::{self, Chunk};

/// A shorter part is sent again, which takes less time than the process that would copy it.
const MIN_COPY_BYTES: u64 = 16 * 1024;
/// The average chunk size for the manifest, the plan and the checksums, in which most changes are one line.
const METADATA_CHUNK_BYTES: usize = 4 * 1024;

#[derive(Debug, Clone, PartialEq, Eq)]
struct Part {
    /// The range in the new file.
    range: Range<u64>,
    /// Its offset in the old file, if it is there.
    old: Option<u64>,
}

impl Part {
    fn length(&self) -> u64 {
        self.range.end - self.range.start
    }
}

/// The parts of a new file, in order.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Patch(Vec<Part>);

impl Patch {
    /// `None` if the files share nothing worth copying.
    pub fn between(old: &[Chunk], new: &[Chunk]) -> Option<Self> {
        let (mut offsets, mut by_offset, mut offset) = (HashMap::new(), HashMap::new(), 0);
        for chunk in old {
            offsets.entry(chunk).or_insert(offset);
            by_offset.insert(offset, chunk);
            offset += chunk_list::length(chunk);
        }
        let (mut exact, mut start) = (Self::default(), 0);
        for chunk in new {
            // Of several equal chunks, the one that continues the previous part saves a process.
            let next = (exact.0.last()).and_then(|last| Some(last.old? + last.length()));
            let next = next.filter(|next| by_offset.get(next) == Some(&chunk));
            let range = start..start + chunk_list::length(chunk);
            start = range.end;
            let old = next.or_else(|| offsets.get(chunk).copied());
            exact.push(Part { range, old });
        }
        let mut patch = Self::default();
        for part in exact.0 {
            let old = part.old.filter(|_| part.length() >= MIN_COPY_BYTES);
            patch.push(Part { old, ..part });
        }
        let copies = patch.0.iter().any(|part| part.old.is_some());
        copies.then_some(patch)
    }

    /// The patch between two versions of a metadata file.
    pub fn of_metadata(old: &[u8], new: &[u8]) -> Option<Self> {
        let split = |bytes: &[u8]| chunk_list::split(bytes, METADATA_CHUNK_BYTES).ok();
        Self::between(&split(old)?, &split(new)?)
    }

    fn push(&mut self, part: Part) {
        match self.0.last_mut() {
            Some(last) if last.old.map(|old| old + last.length()) == part.old => {
                last.range.end = part.range.end;
            }
            _ => self.0.push(part),
        }
    }

    /// The size of the new file.
    pub fn size(&self) -> u64 {
        self.0.last().map_or(0, |part| part.range.end)
    }

    /// The ranges of the new file that the archive has, one after another, in place of the file.
    pub fn sent(&self) -> impl Iterator<Item = Range<u64>> + '_ {
        let sent = self.0.iter().filter(|part| part.old.is_none());
        sent.map(|part| part.range.clone())
    }

    /// The tab-separated fields `PATH MODE`, then `old|sent OFFSET LENGTH` for each part.
    pub fn line(&self, path: &str, mode: u16) -> String {
        let (mut line, mut sent) = (format!("{path}\t{:o}", mode & 0o7777), 0);
        for part in &self.0 {
            let (source, offset) = part.old.map_or(("sent", sent), |old| ("old", old));
            let _ = write!(line, "\t{source}\t{offset}\t{}", part.length());
            if part.old.is_none() {
                sent += part.length();
            }
        }
        line
    }
}
