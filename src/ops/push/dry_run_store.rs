//! The store of a dry run: changes stay in memory, and contents are read from the real store.

use std::collections::BTreeSet;

use zeroize::Zeroizing;

use crate::store::{
    BrokenLink, Change, Contents, JournalRecord, MemoryStore, State, Store, StoreError,
};
use crate::types::Digest;

pub(crate) struct DryRunStore<S> {
    memory: MemoryStore,
    /// `None` before the first push.
    real: Option<S>,
}

impl<S> DryRunStore<S> {
    pub fn new(state: State, real: Option<S>) -> Self {
        Self {
            memory: MemoryStore::of(state),
            real,
        }
    }
}

impl<S: std::ops::DerefMut<Target: Store>> Store for DryRunStore<S> {
    fn load(&mut self) -> Result<State, StoreError> {
        self.memory.load()
    }

    fn commit(&mut self, changes: &[Change]) -> Result<(), StoreError> {
        // Only the chunks of large files are committed on their own, and the same push never reads them back.
        if changes
            .iter()
            .all(|change| matches!(change, Change::Content(..)))
        {
            return Ok(());
        }
        self.memory.commit(changes)
    }

    fn content(&mut self, digest: &Digest) -> Result<Option<Zeroizing<Vec<u8>>>, StoreError> {
        let found = self.contents(&BTreeSet::from([*digest]))?.remove(digest);
        Ok(found.map(std::sync::Arc::unwrap_or_clone))
    }

    fn contents(&mut self, digests: &BTreeSet<Digest>) -> Result<Contents, StoreError> {
        let mut found = self.memory.contents(digests)?;
        if let Some(real) = self.real.as_mut().filter(|_| found.len() < digests.len()) {
            found.extend(real.contents(digests)?);
        }
        Ok(found)
    }

    fn journal(&mut self, last: usize) -> Result<Vec<JournalRecord>, StoreError> {
        self.memory.journal(last)
    }

    fn check_journal(&mut self) -> Result<Option<BrokenLink>, StoreError> {
        self.memory.check_journal()
    }
}
