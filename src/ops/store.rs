//! Loads a declaration's store for reading or writing.

mod deployed;
mod identity;
mod stale_checkout;
pub(crate) mod transfer;

use camino::Utf8PathBuf;

use super::git::{self, GitCheckout};
use crate::mesh::{Loaded, Recipient};
use crate::push::Superseded;
use crate::store::{MeshStore, State, Store as _, StoreError};
use crate::types::{Era, StoreId};

pub(crate) use deployed::deployed_machine;
pub(crate) use identity::IdentityLoader;
pub(crate) use stale_checkout::{MAX_JOURNAL_ENTRIES, record_checkout, superseded_by};

/// A store opened for writing, with the declaration as read under the mesh lock.
#[derive(Debug)]
pub struct Writing {
    /// The declaration.
    pub loaded: Loaded,
    /// The declaration's directory.
    pub folder: Utf8PathBuf,
    /// The store.
    pub store: MeshStore,
    /// The state when the store was opened.
    pub state: State,
    /// The public key that decrypted the store.
    pub identity: String,
    /// The store's recipients.
    pub sealed_for: Vec<Recipient>,
    /// The declaration's git branch and commit.
    pub git: Option<GitCheckout>,
    /// The later push that superseded the declaration, if one did.
    pub superseded: Option<Superseded>,
}

/// A declaration and a snapshot of the state, read without the mesh lock.
#[derive(Debug)]
pub struct Reading {
    /// The declaration.
    pub loaded: Loaded,
    /// The declaration's directory.
    pub folder: Utf8PathBuf,
    /// The state, which is empty before the first push.
    pub state: State,
    /// Whether the store exists.
    pub has_store: bool,
    /// The recipients that the next write removes because they are no longer declared.
    pub to_be_taken_out: Vec<Recipient>,
    /// The recipients after the next write, or the declared ones if no store exists.
    pub sealed_for: Vec<Recipient>,
    /// The declaration's git branch and commit.
    pub git: Option<GitCheckout>,
}

impl Reading {
    /// Loads the state. A missing store reads as empty.
    pub(crate) fn load(
        folder: Utf8PathBuf,
        loaded: Loaded,
        store: Option<MeshStore>,
    ) -> Result<Self, StoreError> {
        let mut reading = Self {
            state: State::new(StoreId([0; 8]), Era(0)),
            has_store: false,
            to_be_taken_out: Vec::new(),
            sealed_for: loaded.mesh.recipients.clone(),
            git: git::checkout(&folder),
            loaded,
            folder,
        };
        if let Some(mut store) = store {
            reading.state = match store.load() {
                Err(StoreError::Missing { .. }) => return Ok(reading),
                result => result?,
            };
            let declared = &reading.loaded.mesh.recipients;
            reading.has_store = true;
            reading.to_be_taken_out = store.to_be_taken_out(declared);
            reading.sealed_for = store.to_be_sealed_for(declared);
        }
        Ok(reading)
    }
}

/// The recipient changes that a command must report after opening the store for writing.
pub(crate) struct RecipientUpdate {
    pub removed: Vec<Recipient>,
    pub writer_is_undeclared: bool,
}

impl Writing {
    /// Loads a locked store and removes its undeclared recipients. `public` is the operator's public key.
    pub(crate) fn begin(
        folder: Utf8PathBuf,
        loaded: Loaded,
        mut store: MeshStore,
        public: String,
    ) -> Result<(Self, RecipientUpdate), StoreError> {
        let state = store.load()?;
        let public = store.opened_by().map_or(public, str::to_owned);
        let git = git::checkout(&folder);
        let superseded = superseded_by(&folder, &loaded, git.as_ref(), &mut store)?;
        // A stale checkout may have an outdated recipient list.
        let recipients = match superseded {
            Some(_) => store.keep_recipients()?,
            None => loaded.mesh.recipients.clone(),
        };
        let writer_is_undeclared = store.is_not_named(&recipients);
        // Must precede re-encryption, which clears the cached recipients.
        let sealed_for = store.to_be_sealed_for(&recipients);
        let removed = store.take_out()?;
        let writing = Self {
            loaded,
            folder,
            store,
            state,
            identity: public,
            sealed_for,
            git,
            superseded,
        };
        Ok((
            writing,
            RecipientUpdate {
                removed,
                writer_is_undeclared,
            },
        ))
    }
}
