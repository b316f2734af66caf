//! The embedded store: a sled database that is opened and closed for each transaction.
//!
//! Only row names and `meta` are written as plaintext, so deleted rows that remain in sled's files are encrypted too.

mod blobs;
mod database;
pub(super) mod directory;
pub(super) mod lock;
mod transaction;

use std::collections::BTreeSet;
use std::sync::Arc;

use jiff::Timestamp;
use zeroize::Zeroizing;

use self::directory::StoreDir;
use self::lock::MeshLock;
use self::transaction::{CommitMarker, Transaction};
use crate::mesh::Recipient;
use crate::store::cipher::DataKey;
use crate::store::error::damaged;
use crate::store::random::SystemRandom;
use crate::store::recipients::{self, RecipientChanges};
use crate::store::record::{self, Meta, StoredRecipient};
use crate::store::vault::{self, KeyCache, Vault};
use crate::store::{
    BrokenLink, Change, CheckoutRecord, Contents, Holder, Identity, JournalRecord, State, Store,
    StoreError,
};
use crate::types::{Digest, Era, StoreId};

/// Smaller databases are not worth compacting.
const MIN_COMPACT_BYTES: u64 = 64 * 1024 * 1024;
/// Compact when the files are this many times larger than the live rows.
const COMPACT_RATIO: u64 = 4;

#[derive(Debug)]
enum Access {
    Reading(Holder),
    /// Write access under the mesh lock, with the declared recipients.
    Locked(MeshLock, Vec<Recipient>),
}

/// A store on this machine's disk.
#[derive(Debug)]
pub struct SledStore {
    dir: StoreDir,
    identity: Identity,
    access: Access,
    /// The metadata and data key from the last transaction.
    key_cache: Option<KeyCache>,
    /// Valid only while the mesh lock is held, since no other process can write then.
    cached_state: Option<State>,
}

/// The latest push number, read from the commit marker without a lock or an identity. `None` if the store is missing or
/// records no push.
#[must_use]
pub fn newest_push(dir: &StoreDir) -> Option<u64> {
    let push = CommitMarker::read(dir)?.push;
    (push > 0).then_some(push)
}

/// The size of the database files around a compaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Compacted {
    /// The size before, in bytes.
    pub before: u64,
    /// The size after, in bytes.
    pub after: u64,
}

impl SledStore {
    /// Creates a store encrypted for `identity` and the declared recipients. Its era is `now` in Unix seconds.
    ///
    /// # Errors
    /// Fails with [`StoreError::Exists`] if a database exists, even a damaged one.
    pub fn create(
        lock: MeshLock,
        identity: Identity,
        declared: &[Recipient],
        now: Timestamp,
    ) -> Result<Self, StoreError> {
        let id = StoreId::draw(&mut SystemRandom);
        let mut sealed_for = vec![StoredRecipient {
            name: lock.holder.who.clone(),
            key: identity.public(),
        }];
        recipients::add(&mut sealed_for, declared);
        let data_key = DataKey::generate(&mut SystemRandom);
        let meta = Meta {
            format: record::FORMAT,
            store: id.0,
            era: Era(u64::try_from(now.as_second()).unwrap_or(0)),
            created: now,
            recipients: sealed_for,
            all_are_named: false,
            key: Vec::new(),
            seal: Vec::new(),
        };
        let dir = lock.place().clone();
        Transaction::create(&dir, &lock.holder, vault::new_rows(meta, &data_key)?)?;
        let marker = CommitMarker {
            store: id.to_string(),
            commits: 0,
            counted_at: 0,
            push: 0,
        };
        marker.write(&dir)?;
        Ok(Self::new(
            dir,
            identity,
            Access::Locked(lock, declared.to_vec()),
        ))
    }

    /// Opens a store read-only, without the mesh lock. `holder` is shown to processes that wait for a transaction.
    #[must_use]
    pub fn open_reading(dir: StoreDir, identity: Identity, holder: Holder) -> Self {
        Self::new(dir, identity, Access::Reading(holder))
    }

    /// Opens a store for writing. The first commit adds newly declared recipients; [`SledStore::take_out`] removes
    /// undeclared ones.
    #[must_use]
    pub fn open_locked(lock: MeshLock, identity: Identity, declared: &[Recipient]) -> Self {
        let dir = lock.place().clone();
        Self::new(dir, identity, Access::Locked(lock, declared.to_vec()))
    }

    /// Opens a store for writing, creating it if it is missing.
    ///
    /// # Errors
    /// Fails like [`SledStore::create`] or [`Store::load`].
    pub fn open_or_create(
        lock: MeshLock,
        identity: Identity,
        declared: &[Recipient],
        now: Timestamp,
    ) -> Result<Self, StoreError> {
        let mut store = Self::open_locked(lock, identity, declared);
        match store.load() {
            Ok(_) => Ok(store),
            Err(StoreError::Missing { .. }) => {
                let Self {
                    identity, access, ..
                } = store;
                match access {
                    Access::Locked(lock, declared) => Self::create(lock, identity, &declared, now),
                    Access::Reading(_) => Err(StoreError::NotLocked),
                }
            }
            Err(e) => Err(e),
        }
    }

    fn new(dir: StoreDir, identity: Identity, access: Access) -> Self {
        Self {
            dir,
            identity,
            access,
            key_cache: None,
            cached_state: None,
        }
    }

    /// The mesh lock, if the store is open for writing.
    #[must_use]
    pub fn lock(&self) -> Option<&MeshLock> {
        match &self.access {
            Access::Locked(lock, _) => Some(lock),
            Access::Reading(_) => None,
        }
    }

    /// Keeps the current recipients regardless of the declaration. Returns them, except for an undeclared creator.
    ///
    /// # Errors
    /// Those of [`Store::load`].
    pub fn keep_recipients(&mut self) -> Result<Vec<Recipient>, StoreError> {
        let kept = self.with_vault(|_, vault| {
            let unnamed = usize::from(!vault.meta.all_are_named);
            Ok(to_recipients(
                vault.meta.recipients.get(unnamed..).unwrap_or_default(),
            ))
        })?;
        if let Access::Locked(_, declared) = &mut self.access {
            declared.clone_from(&kept);
        }
        Ok(kept)
    }

    /// The store's current recipients.
    ///
    /// # Errors
    /// Those of [`Store::load`].
    pub fn sealed_for(&mut self) -> Result<Vec<Recipient>, StoreError> {
        self.with_vault(|_, vault| Ok(to_recipients(&vault.meta.recipients)))
    }

    /// The recipients that a write with `declared` would remove. Empty until the store has been read.
    #[must_use]
    pub fn to_be_taken_out(&self, declared: &[Recipient]) -> Vec<Recipient> {
        let changes = self.recipient_changes(declared);
        changes.map_or_else(Vec::new, |changes| to_recipients(&changes.removed))
    }

    /// Whether this identity is neither declared nor the store's creator, and so loses access when another operator
    /// writes.
    #[must_use]
    pub fn is_not_named(&self, declared: &[Recipient]) -> bool {
        self.recipient_changes(declared)
            .is_some_and(|changes| changes.writer_is_undeclared)
    }

    /// The recipients after a write with `declared`, including this identity.
    #[must_use]
    pub fn to_be_sealed_for(&self, declared: &[Recipient]) -> Vec<Recipient> {
        let changes = self.recipient_changes(declared);
        changes.map_or_else(
            || declared.to_vec(),
            |changes| to_recipients(&changes.recipients),
        )
    }

    fn recipient_changes(&self, declared: &[Recipient]) -> Option<RecipientChanges> {
        let key_cache = self.key_cache.as_ref()?;
        Some(RecipientChanges::of(
            &key_cache.meta,
            &key_cache.opened_by,
            declared,
        ))
    }

    /// The public key that decrypted the store, or `None` until the store has been read.
    #[must_use]
    pub fn opened_by(&self) -> Option<&str> {
        self.key_cache
            .as_ref()
            .map(|key_cache| key_cache.opened_by.as_str())
    }

    /// Removes the recipients in [`Self::to_be_taken_out`] by re-encrypting the whole store with a new data key, and
    /// returns them. No file remains that they can decrypt. Writes nothing if there are none.
    ///
    /// # Errors
    /// Fails like [`Store::commit`], leaving the store unchanged.
    pub fn take_out(&mut self) -> Result<Vec<Recipient>, StoreError> {
        let holder = self.writer()?.clone();
        let Access::Locked(lock, declared) = &self.access else {
            return Err(StoreError::NotLocked);
        };
        let cached = self.recipient_changes(declared);
        if cached.is_some_and(|changes| changes.removed.is_empty()) {
            return Ok(Vec::new()); // the cache is current under the mesh lock
        }
        let transaction = Transaction::open(&self.dir, &holder)?;
        let vault = self.vault(&transaction)?;
        let changes = vault.recipient_changes(declared);
        if changes.removed.is_empty() {
            return Ok(Vec::new());
        }
        let rekey = vault.rekey(&changes)?;
        // Recheck just before writing, because opening the transaction may have blocked.
        if !lock.is_held() {
            return Err(StoreError::NotLocked);
        }
        transaction.rewrite(&mut |name, row| rekey.row(name, row))?;
        self.key_cache = None;
        Ok(to_recipients(&changes.removed))
    }

    /// Rewrites the database to reclaim the space of deleted rows.
    ///
    /// # Errors
    /// Fails like [`Store::commit`], leaving the store unchanged.
    pub fn compact(&mut self) -> Result<Compacted, StoreError> {
        let holder = self.writer()?.clone();
        let transaction = Transaction::open(&self.dir, &holder)?;
        self.vault(&transaction)?;
        let before = transaction.disk_bytes()?;
        transaction.rewrite(&mut |_, row| Ok(row.to_vec()))?;
        let transaction = Transaction::open(&self.dir, &holder)?;
        let after = transaction.disk_bytes()?;
        Ok(Compacted { before, after })
    }

    /// The record of the commit that was pushed last, if one was saved.
    pub(crate) fn checkout(&mut self) -> Result<Option<CheckoutRecord>, StoreError> {
        self.read(|vault| vault.checkout())
    }

    /// Replaces the checkout record. Requires the mesh lock.
    pub(crate) fn save_checkout(&mut self, checkout: &CheckoutRecord) -> Result<(), StoreError> {
        self.write(|vault| Ok(vault.plan_checkout(checkout)))
    }

    /// Runs `operation` on a consistent snapshot.
    pub(super) fn read<T>(
        &mut self,
        operation: impl FnOnce(&Vault<'_>) -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        self.with_vault(|_, vault| operation(vault))
    }

    /// Atomically writes rows that are not part of [`State`]. Requires the mesh lock.
    pub(super) fn write(
        &mut self,
        plan: impl FnOnce(&Vault<'_>) -> Result<super::backend::WriteBatch, StoreError>,
    ) -> Result<(), StoreError> {
        self.writer()?;
        self.with_vault(|transaction, vault| transaction.apply(plan(vault)?))
    }

    /// Fails unless the mesh lock is held.
    fn writer(&self) -> Result<&Holder, StoreError> {
        match &self.access {
            Access::Locked(lock, _) if lock.is_held() => Ok(&lock.holder),
            Access::Locked(..) | Access::Reading(_) => Err(StoreError::NotLocked),
        }
    }

    fn holder(&self) -> &Holder {
        match &self.access {
            Access::Locked(lock, _) => &lock.holder,
            Access::Reading(holder) => holder,
        }
    }

    /// Opens the vault and checks its id and commit count against the commit marker.
    fn vault<'a>(&'a self, transaction: &'a Transaction) -> Result<Vault<'a>, StoreError> {
        let path = self.dir.path();
        let vault = Vault::open(
            transaction.rows(),
            path,
            &self.identity,
            self.key_cache.as_ref(),
        )?;
        if let Some(marker) = CommitMarker::read(&self.dir) {
            let (id, commits) = (vault.meta.id().to_string(), vault.head()?.commits);
            if marker.store != id {
                let why = format!(
                    "the `witness` file belongs to store {}, but the database to store {id}",
                    marker.store
                );
                return Err(damaged(path, why));
            }
            if marker.commits > commits {
                let why = format!("expected {} commits, found {commits}", marker.commits);
                return Err(damaged(path, why));
            }
        }
        Ok(vault)
    }

    fn with_vault<T>(
        &mut self,
        operation: impl FnOnce(&Transaction, &Vault<'_>) -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        let transaction = Transaction::open(&self.dir, self.holder())?;
        let vault = self.vault(&transaction)?;
        let key_cache = vault.key_cache();
        let result = operation(&transaction, &vault);
        self.key_cache = Some(key_cache);
        result
    }

    /// Updates the commit marker and compacts the database if needed.
    fn after_commit(
        &self,
        transaction: Transaction,
        store: String,
        commits: u64,
        push: u64,
    ) -> Result<(), StoreError> {
        let counted_at = CommitMarker::read(&self.dir).map_or(0, |marker| marker.counted_at);
        let mut marker = CommitMarker {
            store,
            commits,
            counted_at,
            push,
        };
        marker.write(&self.dir)?;
        if transaction.disk_bytes()? <= MIN_COMPACT_BYTES.max(counted_at.saturating_mul(2)) {
            return Ok(());
        }
        let (disk_bytes, live) = transaction.sizes()?;
        marker.counted_at = disk_bytes;
        if disk_bytes > live.saturating_mul(COMPACT_RATIO) {
            transaction.rewrite(&mut |_, row| Ok(row.to_vec()))?;
            marker.counted_at = 0;
        }
        marker.write(&self.dir)
    }
}

fn to_recipients(sealed_for: &[StoredRecipient]) -> Vec<Recipient> {
    let to_recipients = sealed_for.iter().map(|one| Recipient {
        name: one.name.clone(),
        key: one.key.clone(),
    });
    to_recipients.collect()
}

impl Store for SledStore {
    fn load(&mut self) -> Result<State, StoreError> {
        let has_lock = self.writer().is_ok();
        if let Some(cached_state) = self.cached_state.as_ref().filter(|_| has_lock) {
            return Ok(cached_state.clone());
        }
        let state = self.with_vault(|_, vault| vault.load())?;
        if has_lock {
            self.cached_state = Some(state.clone());
        }
        Ok(state)
    }

    fn commit(&mut self, changes: &[Change]) -> Result<(), StoreError> {
        // Invalidate the cache first, so that any failure forces a reload.
        let cached_state = self.cached_state.take();
        let holder = self.writer()?.clone();
        let transaction = Transaction::open(&self.dir, &holder)?;
        let vault = self.vault(&transaction)?;
        let Access::Locked(lock, declared) = &self.access else {
            return Err(StoreError::NotLocked);
        };
        let changed = vault.plan(changes, declared)?;
        let head = vault.head()?;
        let push = changes.iter().fold(head.push, |push, change| match change {
            Change::Push(number) => *number,
            _ => push,
        });
        let (store, commits) = (vault.meta.id().to_string(), head.commits.saturating_add(1));
        let key_cache = vault.key_cache();
        // Recheck just before writing, because opening the transaction may have blocked.
        if !lock.is_held() {
            return Err(StoreError::NotLocked);
        }
        transaction.apply(changed)?;
        self.after_commit(transaction, store, commits, push)?;
        self.key_cache = Some(key_cache);
        self.cached_state = cached_state.map(|mut cached_state| {
            changes.iter().for_each(|change| cached_state.apply(change));
            cached_state
        });
        Ok(())
    }

    fn content(&mut self, digest: &Digest) -> Result<Option<Zeroizing<Vec<u8>>>, StoreError> {
        self.with_vault(|_, vault| vault.content(digest))
    }

    fn contents(&mut self, digests: &BTreeSet<Digest>) -> Result<Contents, StoreError> {
        if digests.is_empty() {
            return Ok(Contents::new());
        }
        self.with_vault(|_, vault| {
            let found = digests.iter().filter_map(|digest| {
                let bytes = vault.content(digest).transpose()?;
                Some(bytes.map(|bytes| (*digest, Arc::new(bytes))))
            });
            found.collect()
        })
    }

    fn journal(&mut self, last: usize) -> Result<Vec<JournalRecord>, StoreError> {
        self.with_vault(|_, vault| vault.journal(last))
    }

    fn check_journal(&mut self) -> Result<Option<BrokenLink>, StoreError> {
        self.with_vault(|_, vault| vault.check_journal())
    }
}
