//! Lists the stored contents without reading them. In sled, listing the names of rows also reads their values.
//!
//! A garbage collection records the contents that it kept, and its commit number. That index is complete for as long as
//! every later commit is in the [`ContentLog`] of this process. Otherwise the next collection lists the rows again.

use std::collections::BTreeSet;

use crate::store::Change;
use crate::types::Digest;

/// Fewer rows are quick to list.
const MIN_INDEXED_CONTENTS: usize = 256;

/// The commits of this process since its last garbage collection.
#[derive(Debug, Default)]
pub(in crate::store) struct ContentLog {
    commits: u64,
    written: Vec<Digest>,
}

impl ContentLog {
    /// Adds a successful commit.
    pub fn record(&mut self, changes: &[Change]) {
        self.commits = self.commits.saturating_add(1);
        for change in changes {
            match change {
                Change::Content(digest, _) => self.written.push(*digest),
                Change::KeepContents(_) => *self = Self::default(),
                _ => {}
            }
        }
    }

    /// Every content that a store with `commits` commits may have. `None` if `index` is outdated.
    pub(super) fn complete(&self, index: Option<&[u8]>, commits: u64) -> Option<Vec<Digest>> {
        let new_store = 0_u64.to_be_bytes();
        let (indexed_at, digests) = index.unwrap_or(&new_store).split_first_chunk()?;
        let (digests, rest) = digests.as_chunks();
        let expected = u64::from_be_bytes(*indexed_at).checked_add(self.commits)?;
        let digests = digests.iter().copied().map(Digest::from_bytes);
        (expected == commits && rest.is_empty())
            .then(|| digests.chain(self.written.iter().copied()).collect())
    }
}

/// The index after commit number `commits`, if one is worth storing: 8 bytes big-endian, then 32 bytes per digest.
pub(super) fn encode(kept: &BTreeSet<Digest>, commits: u64) -> Option<Vec<u8>> {
    let digests = kept.iter().flat_map(|digest| *digest.as_bytes());
    (kept.len() >= MIN_INDEXED_CONTENTS)
        .then(|| commits.to_be_bytes().into_iter().chain(digests).collect())
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    #[test]
    fn index_is_used_only_if_every_later_commit_is_logged() {
        let kept: BTreeSet<_> = (0..=255).map(|byte| Digest::of(&[byte])).collect();
        let index = encode(&kept, 7).unwrap();
        let (mut log, added) = (ContentLog::default(), Digest::of(b""));
        log.record(&[Change::Content(added, Arc::default())]);
        let all: Vec<_> = kept.into_iter().chain([added]).collect();
        assert_eq!(log.complete(Some(&index), 8), Some(all));
        assert_eq!(log.complete(Some(&index), 9), None);
        assert_eq!(log.complete(None, 1), Some(vec![added]));
        assert_eq!(log.complete(None, 8), None);
    }
}
