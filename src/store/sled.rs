//! The embedded store: a sled database that is opened and closed for each transaction.
//!
//! Only row names and `meta` are written as plaintext, so deleted rows that remain in sled's files are encrypted too.

use std::collections::BTreeSet;
use std::sync::Arc;

use jiff::Timestamp;
use zeroize::Zeroizing;

use super::chance::SystemChance;
use super::lock::{Holder, MeshLock};
use super::place::Place;
use super::recipients::{self, Due};
use super::record::{self, Meta, SealedFor};
use super::seal::Sealer;
use super::transaction::{Transaction, Witness};
use super::vault::{self, Known, Vault, damaged};
use super::{
    BrokenLink, Change, CheckoutRecord, Contents, Identity, JournalRecord, State, Store, StoreError,
};
use crate::mesh::Recipient;
use crate::words::{Digest, Era, StoreId};

/// Smaller databases are not worth compacting.
const COMPACT_FROM: u64 = 64 * 1024 * 1024;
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
    place: Place,
    identity: Identity,
    access: Access,
    /// The metadata and data key from the last transaction.
    known: Option<Known>,
    /// Valid only while the mesh lock is held, since no other process can write then.
    held: Option<State>,
}

/// The latest push number, read from the commit marker without a lock or an identity. `None` if the store is missing or
/// records no push.
#[must_use]
pub fn newest_push(place: &Place) -> Option<u64> {
    let push = Witness::read(place)?.push;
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
        let id = StoreId::draw(&mut SystemChance);
        let mut sealed_for = vec![SealedFor {
            name: lock.holder.who.clone(),
            key: identity.public(),
        }];
        recipients::add(&mut sealed_for, declared);
        let sealer = Sealer::draw(&mut SystemChance);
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
        let place = lock.place().clone();
        Transaction::create(&place, &lock.holder, vault::new_rows(meta, &sealer)?)?;
        let witness = Witness {
            store: id.to_string(),
            commits: 0,
            counted_at: 0,
            push: 0,
        };
        witness.write(&place)?;
        Ok(Self::over(
            place,
            identity,
            Access::Locked(lock, declared.to_vec()),
        ))
    }

    /// Opens a store read-only, without the mesh lock. `holder` is shown to processes that wait for a transaction.
    #[must_use]
    pub fn open_reading(place: Place, identity: Identity, holder: Holder) -> Self {
        Self::over(place, identity, Access::Reading(holder))
    }

    /// Opens a store for writing. The first commit adds newly declared recipients; [`SledStore::take_out`] removes
    /// undeclared ones.
    #[must_use]
    pub fn open_locked(lock: MeshLock, identity: Identity, declared: &[Recipient]) -> Self {
        let place = lock.place().clone();
        Self::over(place, identity, Access::Locked(lock, declared.to_vec()))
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

    fn over(place: Place, identity: Identity, access: Access) -> Self {
        Self {
            place,
            identity,
            access,
            known: None,
            held: None,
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
        let kept = self.with(|_, vault| {
            let unnamed = usize::from(!vault.meta.all_are_named);
            Ok(people(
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
        self.with(|_, vault| Ok(people(&vault.meta.recipients)))
    }

    /// The recipients that a write with `declared` would remove. Empty until the store has been read.
    #[must_use]
    pub fn to_be_taken_out(&self, declared: &[Recipient]) -> Vec<Recipient> {
        let due = self.due(declared);
        due.map_or_else(Vec::new, |due| people(&due.taken_out))
    }

    /// Whether this identity is neither declared nor the store's creator, and so loses access when another operator
    /// writes.
    #[must_use]
    pub fn is_not_named(&self, declared: &[Recipient]) -> bool {
        self.due(declared)
            .is_some_and(|due| due.writer_is_not_named)
    }

    /// The recipients after a write with `declared`, including this identity.
    #[must_use]
    pub fn to_be_sealed_for(&self, declared: &[Recipient]) -> Vec<Recipient> {
        let due = self.due(declared);
        due.map_or_else(|| declared.to_vec(), |due| people(&due.recipients))
    }

    fn due(&self, declared: &[Recipient]) -> Option<Due> {
        let known = self.known.as_ref()?;
        Some(Due::of(&known.meta, &known.opened_by, declared))
    }

    /// The public key that decrypted the store, or `None` until the store has been read.
    #[must_use]
    pub fn opened_by(&self) -> Option<&str> {
        self.known.as_ref().map(|known| known.opened_by.as_str())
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
        let known = self.due(declared);
        if known.is_some_and(|due| due.taken_out.is_empty()) {
            return Ok(Vec::new()); // the cache is current under the mesh lock
        }
        let transaction = Transaction::open(&self.place, &holder)?;
        let vault = self.vault(&transaction)?;
        let due = vault.due(declared);
        if due.taken_out.is_empty() {
            return Ok(Vec::new());
        }
        let resealing = vault.resealing(&due)?;
        // Recheck just before writing, because opening the transaction may have blocked.
        if !lock.is_held() {
            return Err(StoreError::NotLocked);
        }
        transaction.rewrite(&mut |name, row| resealing.row(name, row))?;
        self.known = None;
        Ok(people(&due.taken_out))
    }

    /// Rewrites the database to reclaim the space of deleted rows.
    ///
    /// # Errors
    /// Fails like [`Store::commit`], leaving the store unchanged.
    pub fn compact(&mut self) -> Result<Compacted, StoreError> {
        let holder = self.writer()?.clone();
        let transaction = Transaction::open(&self.place, &holder)?;
        self.vault(&transaction)?;
        let before = transaction.files()?;
        transaction.rewrite(&mut |_, row| Ok(row.to_vec()))?;
        let transaction = Transaction::open(&self.place, &holder)?;
        let after = transaction.files()?;
        Ok(Compacted { before, after })
    }

    /// The record of the commit that was pushed last, if one was saved.
    pub(crate) fn checkout(&mut self) -> Result<Option<CheckoutRecord>, StoreError> {
        self.with(|_, vault| vault.checkout())
    }

    /// Replaces the checkout record. Requires the mesh lock.
    pub(crate) fn save_checkout(&mut self, checkout: &CheckoutRecord) -> Result<(), StoreError> {
        self.writer()?;
        self.with(|transaction, vault| transaction.apply(vault.plan_checkout(checkout)))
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
        let path = self.place.path();
        let vault = Vault::open(
            transaction.rows(),
            path,
            &self.identity,
            self.known.as_ref(),
        )?;
        if let Some(witness) = Witness::read(&self.place) {
            let (id, commits) = (vault.meta.id().to_string(), vault.head()?.commits);
            if witness.store != id {
                let why = format!(
                    "the `witness` file belongs to store {}, but the database to store {id}",
                    witness.store
                );
                return Err(damaged(path, why));
            }
            if witness.commits > commits {
                let why = format!("expected {} commits, found {commits}", witness.commits);
                return Err(damaged(path, why));
            }
        }
        Ok(vault)
    }

    fn with<T>(
        &mut self,
        act: impl FnOnce(&Transaction, &Vault<'_>) -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        let transaction = Transaction::open(&self.place, self.holder())?;
        let vault = self.vault(&transaction)?;
        let known = vault.known();
        let result = act(&transaction, &vault);
        self.known = Some(known);
        result
    }

    /// Updates the commit marker and compacts the database if needed.
    fn settle(
        &self,
        transaction: Transaction,
        store: String,
        commits: u64,
        push: u64,
    ) -> Result<(), StoreError> {
        let counted_at = Witness::read(&self.place).map_or(0, |witness| witness.counted_at);
        let mut witness = Witness {
            store,
            commits,
            counted_at,
            push,
        };
        witness.write(&self.place)?;
        if transaction.files()? <= COMPACT_FROM.max(counted_at.saturating_mul(2)) {
            return Ok(());
        }
        let (files, live) = transaction.sizes()?;
        witness.counted_at = files;
        if files > live.saturating_mul(COMPACT_RATIO) {
            transaction.rewrite(&mut |_, row| Ok(row.to_vec()))?;
            witness.counted_at = 0;
        }
        witness.write(&self.place)
    }
}

fn people(sealed_for: &[SealedFor]) -> Vec<Recipient> {
    let people = sealed_for.iter().map(|one| Recipient {
        name: one.name.clone(),
        key: one.key.clone(),
    });
    people.collect()
}

impl Store for SledStore {
    fn load(&mut self) -> Result<State, StoreError> {
        let is_alone = self.writer().is_ok();
        if let Some(held) = self.held.as_ref().filter(|_| is_alone) {
            return Ok(held.clone());
        }
        let state = self.with(|_, vault| vault.load())?;
        if is_alone {
            self.held = Some(state.clone());
        }
        Ok(state)
    }

    fn commit(&mut self, changes: &[Change]) -> Result<(), StoreError> {
        // Invalidate the cache first, so that any failure forces a reload.
        let held = self.held.take();
        let holder = self.writer()?.clone();
        let transaction = Transaction::open(&self.place, &holder)?;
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
        let known = vault.known();
        // Recheck just before writing, because opening the transaction may have blocked.
        if !lock.is_held() {
            return Err(StoreError::NotLocked);
        }
        transaction.apply(changed)?;
        self.settle(transaction, store, commits, push)?;
        self.known = Some(known);
        self.held = held.map(|mut held| {
            changes.iter().for_each(|change| held.apply(change));
            held
        });
        Ok(())
    }

    fn content(&mut self, digest: &Digest) -> Result<Option<Zeroizing<Vec<u8>>>, StoreError> {
        self.with(|_, vault| vault.content(digest))
    }

    fn contents(&mut self, digests: &BTreeSet<Digest>) -> Result<Contents, StoreError> {
        if digests.is_empty() {
            return Ok(Contents::new());
        }
        self.with(|_, vault| {
            let found = digests.iter().filter_map(|digest| {
                let bytes = vault.content(digest).transpose()?;
                Some(bytes.map(|bytes| (*digest, Arc::new(bytes))))
            });
            found.collect()
        })
    }

    fn journal(&mut self, last: usize) -> Result<Vec<JournalRecord>, StoreError> {
        self.with(|_, vault| vault.journal(last))
    }

    fn check_journal(&mut self) -> Result<Option<BrokenLink>, StoreError> {
        self.with(|_, vault| vault.check_journal())
    }
}
