//! The store's operations, independent of its backend.

mod access;
mod profile;
mod transfer;

use std::collections::BTreeSet;

use jiff::Timestamp;
use zeroize::Zeroizing;

pub(crate) use self::access::{AccessChanges, has_key};
pub use self::profile::StoreProfile;
pub(crate) use self::transfer::StoreSummary;
use super::backend::{Backend, Counters, Lock, Session, WriteBatch};
use super::cipher::DataKey;
use super::random::SystemRandom;
use super::recipients::to_recipients;
use super::recipients::{self, RecipientChanges};
use super::record::{self, Meta, StoredRecipient};
use super::vault::{self, ContentLog, KeyCache, Vault};
use super::{
    BackendError, BrokenLink, Change, CheckoutRecord, Compacted, Contents, Holder, Identity,
    JournalRecord, LockError, MeshLock, State, Store, StoreError, StoreLocation, StoreLock,
};
use crate::mesh::Recipient;
use crate::types::{Digest, Era, StoreId};

/// A store in a directory, on etcd or on S3.
#[derive(Debug)]
pub struct MeshStore {
    backend: Box<dyn Backend>,
    identity: Identity,
    /// The recipients that writes apply.
    declared: Vec<Recipient>,
    /// The metadata and data key from the last transaction.
    key_cache: Option<KeyCache>,
    /// Valid only while the mesh lock is held, since no other process can write then.
    cached_state: Option<State>,
    content_log: ContentLog,
}

impl MeshStore {
    /// Creates the store, encrypted for this identity and the declared recipients. Its era is `now` in Unix seconds.
    /// Fails with [`StoreError::Exists`] if a database exists, even a damaged one.
    pub fn created(self, now: Timestamp) -> Result<Self, StoreError> {
        let id = StoreId::draw(&mut SystemRandom);
        let mut sealed_for = vec![StoredRecipient {
            name: self.held_lock()?.holder().who.clone(),
            key: self.identity.public(),
        }];
        recipients::add(&mut sealed_for, &self.declared);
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
        let rows: std::collections::BTreeMap<_, _> =
            vault::new_rows(meta, &data_key)?.into_iter().collect();
        self.backend.create(
            &rows,
            &Counters {
                store: id,
                commits: 0,
                push: 0,
            },
        )?;
        Ok(self)
    }

    /// Opens a store read-only, without the mesh lock. `holder` is shown to processes that wait for a transaction.
    pub fn reading(location: StoreLocation, identity: Identity, holder: Holder) -> Self {
        Self::new(location.into_backend(holder), identity, &[])
    }

    /// Opens a store for writing. The first commit adds newly declared recipients; [`MeshStore::take_out`] removes
    /// undeclared ones.
    pub fn under(lock: StoreLock, identity: Identity, declared: &[Recipient]) -> Self {
        Self::new(lock.into_backend(), identity, declared)
    }

    /// Opens a store for writing, creating it if it is missing.
    ///
    /// # Errors
    /// Fails like [`MeshStore::created`] or [`Store::load`].
    pub fn open_or_create(
        lock: MeshLock,
        identity: Identity,
        declared: &[Recipient],
        now: Timestamp,
    ) -> Result<Self, StoreError> {
        Self::under(lock.into(), identity, declared).created_if_missing(now)
    }

    /// Makes consecutive operations faster, at the cost of a short delay for other processes.
    pub(crate) fn kept_open(mut self) -> Self {
        self.backend.keep_open();
        self
    }

    /// Creates the store unless it exists.
    pub fn created_if_missing(mut self, now: Timestamp) -> Result<Self, StoreError> {
        match self.load() {
            Ok(_) => Ok(self),
            Err(StoreError::Missing { .. }) => self.created(now),
            Err(error) => Err(error),
        }
    }

    fn new(backend: Box<dyn Backend>, identity: Identity, declared: &[Recipient]) -> Self {
        Self {
            backend,
            identity,
            declared: declared.to_vec(),
            key_cache: None,
            cached_state: None,
            content_log: ContentLog::default(),
        }
    }

    /// The directory or URL.
    pub(crate) fn path(&self) -> &std::path::Path {
        self.backend.path()
    }

    /// Whether a few large files could fill the store.
    pub(crate) fn has_small_quota(&self) -> bool {
        super::location::is_on_etcd(self.path())
    }

    /// The backend's warnings for the operator. Each is returned once.
    pub(crate) fn take_warnings(&self) -> Vec<String> {
        self.backend.take_warnings()
    }

    /// A test for whether the mesh lock is still held. No send may start once it fails.
    pub fn watch_lock(&self) -> Result<Box<dyn Fn() -> bool + Send + Sync>, LockError> {
        match self.backend.lock() {
            Some(lock) => lock.watch(),
            None => Ok(Box::new(|| false)),
        }
    }

    /// Keeps the current recipients regardless of the declaration. Returns them, except for an undeclared creator.
    pub fn keep_recipients(&mut self) -> Result<Vec<Recipient>, StoreError> {
        let kept = self.read(|vault| {
            let unnamed = usize::from(!vault.meta.all_are_named);
            Ok(to_recipients(
                vault.meta.recipients.get(unnamed..).unwrap_or_default(),
            ))
        })?;
        self.declared.clone_from(&kept);
        Ok(kept)
    }

    /// Whether this identity is neither declared nor the store's creator, and so loses access when another operator
    /// writes.
    pub fn is_not_named(&self, declared: &[Recipient]) -> bool {
        self.recipient_changes(declared)
            .is_some_and(|changes| changes.writer_is_undeclared)
    }

    /// The recipients after a write with `declared`, including this identity.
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
    pub fn opened_by(&self) -> Option<&str> {
        self.key_cache
            .as_ref()
            .map(|key_cache| key_cache.opened_by.as_str())
    }

    /// Removes the recipients that are no longer declared by re-encrypting the whole store with a new data key, and
    /// returns them. No file remains that they can decrypt. Writes nothing if there are none.
    /// Fails like [`Store::commit`], leaving the store unchanged.
    pub fn take_out(&mut self) -> Result<Vec<Recipient>, StoreError> {
        self.held_lock()?;
        let cached = self.recipient_changes(&self.declared);
        if cached.is_some_and(|changes| changes.removed.is_empty()) {
            return Ok(Vec::new()); // the cache is current under the mesh lock
        }
        let session = self.begin_writing()?;
        let vault = self.vault(&*session)?;
        let changes = vault.recipient_changes(&self.declared);
        if changes.removed.is_empty() {
            return Ok(Vec::new());
        }
        let rekey = vault.rekey(&changes)?;
        session.rewrite(&mut |name, row| rekey.row(name, row))?;
        self.key_cache = None;
        Ok(to_recipients(&changes.removed))
    }

    /// Rewrites the database to reclaim the space of deleted rows.
    /// Fails like [`Store::commit`], leaving the store unchanged.
    pub fn compact(&mut self) -> Result<Compacted, StoreError> {
        self.held_lock()?;
        self.read(|_| Ok(()))?;
        self.backend.compact()
    }

    /// The record of the commit that was pushed last, if one was saved.
    pub(crate) fn checkout(&mut self) -> Result<Option<CheckoutRecord>, StoreError> {
        self.read(|vault| vault.record(record::name::CHECKOUT))
    }

    /// Replaces the checkout record. Requires the mesh lock.
    pub(crate) fn save_checkout(&mut self, checkout: &CheckoutRecord) -> Result<(), StoreError> {
        self.write(|vault| Ok(vault.plan_record(record::name::CHECKOUT, checkout)))
    }

    /// Runs `operation` on a consistent snapshot.
    pub(super) fn read<T>(
        &mut self,
        operation: impl FnOnce(&Vault<'_>) -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        let session = self.backend.begin()?;
        let vault = self.vault(&*session)?;
        let (key_cache, result) = (vault.key_cache(), operation(&vault));
        match result {
            Ok(_) => session.finish(),
            Err(_) => drop(session),
        }
        self.key_cache = Some(key_cache);
        result
    }

    /// Atomically writes rows that are not part of [`State`]. Requires the mesh lock.
    pub(super) fn write(
        &mut self,
        plan: impl FnOnce(&Vault<'_>) -> Result<WriteBatch, StoreError>,
    ) -> Result<(), StoreError> {
        let session = self.begin_writing()?;
        let batch = plan(&self.vault(&*session)?)?;
        session.apply(batch, None)
    }

    fn held_lock(&self) -> Result<&dyn Lock, StoreError> {
        let lock = self.backend.lock().ok_or(StoreError::NotLocked)?;
        lock.check().map(|()| lock)
    }

    fn begin_writing(&self) -> Result<Box<dyn Session + '_>, StoreError> {
        self.held_lock()?;
        let session = self.backend.begin()?;
        match session.moved_to() {
            Some(destination) => Err(BackendError::Moved(destination).at(self.backend.path())),
            None => Ok(session),
        }
    }

    fn vault<'a>(&'a self, session: &'a dyn Session) -> Result<Vault<'a>, StoreError> {
        let vault = Vault::open(
            session.rows(),
            self.backend.path(),
            &self.identity,
            self.key_cache.as_ref(),
        )?;
        session.verify(&|| counters(&vault))?;
        Ok(vault)
    }
}

fn counters(vault: &Vault<'_>) -> Result<Counters, StoreError> {
    let head = vault.head()?;
    Ok(Counters {
        store: vault.meta.id(),
        commits: head.commits,
        push: head.push,
    })
}

impl Store for MeshStore {
    fn load(&mut self) -> Result<State, StoreError> {
        let has_lock = self.held_lock().is_ok();
        if let Some(cached_state) = self.cached_state.as_ref().filter(|_| has_lock) {
            return Ok(cached_state.clone());
        }
        let state = self.read(|vault| vault.load())?;
        if has_lock {
            self.cached_state = Some(state.clone());
        }
        Ok(state)
    }

    fn commit(&mut self, changes: &[Change]) -> Result<(), StoreError> {
        // Invalidate the cache first, so that any failure forces a reload.
        let cached_state = self.cached_state.take();
        let session = self.begin_writing()?;
        let vault = self.vault(&*session)?;
        let batch = vault.plan(changes, &self.declared, &self.content_log)?;
        let mut counters = counters(&vault)?;
        counters.commits = counters.commits.saturating_add(1);
        for change in changes {
            if let Change::Push(number) = change {
                counters.push = *number;
            }
        }
        let key_cache = vault.key_cache();
        session.apply(batch, Some(&counters))?;
        self.content_log.record(changes);
        self.key_cache = Some(key_cache);
        self.cached_state = cached_state.map(|mut cached_state| {
            changes.iter().for_each(|change| cached_state.apply(change));
            cached_state
        });
        Ok(())
    }

    fn content(&mut self, digest: &Digest) -> Result<Option<Zeroizing<Vec<u8>>>, StoreError> {
        self.read(|vault| vault.get(&record::name::content(digest)))
    }

    fn contents(&mut self, digests: &BTreeSet<Digest>) -> Result<Contents, StoreError> {
        if digests.is_empty() {
            return Ok(Contents::new());
        }
        self.read(|vault| vault.contents(digests))
    }

    fn journal(&mut self, last: usize) -> Result<Vec<JournalRecord>, StoreError> {
        self.read(|vault| vault.journal(last))
    }

    fn idle(&mut self) {
        self.backend.idle();
    }

    fn check_journal(&mut self) -> Result<Option<BrokenLink>, StoreError> {
        self.read(|vault| vault.check_journal())
    }
}
