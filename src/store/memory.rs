//! An in-memory store, for dry runs and library callers.

use std::collections::BTreeMap;
use std::sync::Arc;

use zeroize::Zeroizing;

use super::journal::{ChainVerifier, Head};
use super::{BrokenLink, Change, JournalRecord, State, Store, StoreError, check_contents};
use crate::types::{Digest, Era, StoreId};

/// An in-memory store. A clone is an independent copy with the same id.
#[derive(Clone)]
pub struct MemoryStore {
    /// What the commits have led to.
    pub state: State,
    contents: BTreeMap<Digest, Arc<Zeroizing<Vec<u8>>>>,
    journal: Vec<Vec<u8>>,
    head: Head,
}

impl std::fmt::Debug for MemoryStore {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("MemoryStore")
            .field("state", &self.state)
            .field("contents", &self.contents.len())
            .finish_non_exhaustive()
    }
}

impl MemoryStore {
    /// A store with the given state, no file contents and an empty journal.
    pub fn of(state: State) -> Self {
        let empty = Self::new(state.id, state.era);
        Self { state, ..empty }
    }

    /// An empty store.
    pub fn new(id: StoreId, era: Era) -> Self {
        Self {
            state: State::new(id, era),
            contents: BTreeMap::new(),
            journal: Vec::new(),
            head: Head::initial(id),
        }
    }

    fn apply(&mut self, change: &Change) {
        self.state.apply(change);
        match change {
            Change::Content(digest, bytes) => {
                self.contents
                    .entry(*digest)
                    .or_insert_with(|| Arc::clone(bytes));
            }
            Change::KeepContents(kept) => self.contents.retain(|digest, _| kept.contains(digest)),
            Change::Journal(entry) => {
                let (head, bytes) = self.head.chain(entry.clone());
                self.head = head;
                self.journal.push(bytes);
            }
            Change::Push(_)
            | Change::Provision(..)
            | Change::Authorities(_)
            | Change::Identity(..)
            | Change::ForgetIdentity(_)
            | Change::Deployments(_)
            | Change::Machine(..)
            | Change::Secret(..)
            | Change::StoredSecret(..)
            | Change::ForgetMachine(_) => {}
        }
    }
}

impl Store for MemoryStore {
    fn load(&mut self) -> Result<State, StoreError> {
        Ok(self.state.clone())
    }

    fn commit(&mut self, changes: &[Change]) -> Result<(), StoreError> {
        check_contents(changes)?;
        for change in changes {
            self.apply(change);
        }
        Ok(())
    }

    fn content(&mut self, digest: &Digest) -> Result<Option<Zeroizing<Vec<u8>>>, StoreError> {
        Ok(self
            .contents
            .get(digest)
            .map(|bytes| bytes.as_ref().clone()))
    }

    fn journal(&mut self, last: usize) -> Result<Vec<JournalRecord>, StoreError> {
        let last = last.min(JournalRecord::MAX_LISTED);
        let skipped = self.journal.len().saturating_sub(last);
        Ok(self
            .journal
            .iter()
            .skip(skipped)
            .filter_map(|bytes| serde_json::from_slice(bytes).ok())
            .collect())
    }

    fn check_journal(&mut self) -> Result<Option<BrokenLink>, StoreError> {
        let mut verifier = ChainVerifier::of(self.state.id);
        for bytes in &self.journal {
            if let Err(broken) = verifier.step(bytes) {
                return Ok(Some(broken));
            }
        }
        Ok(verifier.end(self.head))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn store() -> MemoryStore {
        MemoryStore::new(StoreId([7; 8]), Era(1))
    }

    #[test]
    fn commit_with_invalid_content_applies_nothing() {
        let mut store = store();
        let content =
            |digest, bytes: Vec<u8>| Change::Content(digest, Arc::new(Zeroizing::new(bytes)));
        let large = vec![0; 64 * 1024 + 1];
        let refused = store.commit(&[Change::Push(1), content(Digest::of(&large), large)]);
        assert!(matches!(refused, Err(StoreError::ContentTooLarge { .. })));
        let refused = store.commit(&[Change::Push(1), content(Digest::of(b"a"), b"b".to_vec())]);
        assert!(matches!(refused, Err(StoreError::ContentDiffers { .. })));
        assert_eq!(store.load().unwrap().push, 0);
        let kept = Digest::of(b"a");
        store.commit(&[content(kept, b"a".to_vec())]).unwrap();
        assert_eq!(store.content(&kept).unwrap().unwrap().as_slice(), b"a");
        store
            .commit(&[Change::KeepContents(BTreeSet::new())])
            .unwrap();
        assert!(store.content(&kept).unwrap().is_none());
    }
}
