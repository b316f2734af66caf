//! Loads a declaration's store for reading or writing.

mod basis;
mod data_records;
mod deployed;
mod former_secrets;
mod identity;
pub(crate) mod import;
pub(crate) mod ownership;
mod stale_checkout;
pub(crate) mod transfer;
pub(crate) mod uncommitted;
pub(crate) mod working_copy;

use camino::Utf8PathBuf;

use super::git::{self, GitCheckout};
use super::push::previous_name;
use crate::mesh::{Loaded, Recipient};
use crate::push::{Record, Superseded};
use crate::store::{AccessChanges, MeshStore, State, Store as _, StoreError};
use crate::types::{Era, StoreId};

pub(crate) use basis::Basis;
pub(crate) use data_records::update_records;
pub(crate) use deployed::deployed_machine;
pub(crate) use former_secrets::{
    drop_undelivered_secrets, record_replaced_secrets, would_revert_secret,
};
pub(crate) use identity::IdentityLoader;
pub(crate) use stale_checkout::{MAX_JOURNAL_ENTRIES, record_checkout, superseded_by};

/// A store opened for writing, with the declaration as read under the mesh lock.
#[derive(Debug)]
pub struct Writing {
    pub loaded: Loaded,
    /// The declaration's directory.
    pub folder: Utf8PathBuf,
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
    /// Loads the state, and the changes of access that the next write makes. A missing store reads as empty.
    pub(crate) fn load(
        folder: Utf8PathBuf,
        loaded: Loaded,
        store: Option<&mut MeshStore>,
    ) -> Result<(Self, AccessChanges), StoreError> {
        let mut reading = Self {
            state: State::new(StoreId([0; 8]), Era(0)),
            has_store: false,
            to_be_taken_out: Vec::new(),
            sealed_for: loaded.mesh.recipients.clone(),
            git: git::checkout(&folder),
            loaded,
            folder,
        };
        let declared = &reading.loaded.mesh.recipients;
        let first_access = AccessChanges {
            added: declared.clone(),
            ..AccessChanges::default()
        };
        let Some(store) = store else {
            return Ok((reading, first_access));
        };
        let (profile, access) = match store.profile_and_access(declared) {
            Err(StoreError::Missing { .. }) => return Ok((reading, first_access)),
            result => result?,
        };
        let (owner, fleet) = (profile.owner.as_ref(), &profile.state.fleet);
        ownership::check_declared(store.path(), owner, fleet, &reading.loaded)?;
        reading.state = profile.state;
        reading.has_store = true;
        reading.to_be_taken_out.clone_from(&access.removed);
        reading.sealed_for = store.to_be_sealed_for(&access.allowed(declared));
        // As in a push, or a rolled-back service would seem to be behind. A damaged record stops only its readers.
        // Without a deployment, no earlier version is composed, and decoding the record would be wasted.
        if !reading.state.deployments.services.is_empty()
            && let Ok(record) = Record::load(&reading.state)
            && let Some(mesh) = record.with_earlier_counts(&reading.loaded.mesh)
        {
            reading.loaded.mesh = mesh;
        }
        Ok((reading, access))
    }
}

/// The recipient changes that a command must report and journal after opening the store for writing.
pub(crate) struct RecipientUpdate {
    pub access: AccessChanges,
    pub writer_is_undeclared: bool,
}

impl Writing {
    /// Loads a locked store and applies the declared recipients. `public` is the operator's public key, and
    /// `readmitted` are removed recipients that may return.
    pub(crate) fn begin(
        folder: Utf8PathBuf,
        loaded: Loaded,
        mut store: MeshStore,
        public: String,
        readmitted: &[Recipient],
    ) -> Result<(Self, RecipientUpdate), StoreError> {
        let state = store.load()?;
        let public = store.opened_by().map_or(public, str::to_owned);
        let recorded = store.owner()?;
        ownership::check_declared(store.path(), recorded.as_ref(), &state.fleet, &loaded)?;
        // Until a rename is possible, the declaration may just as well be that of another mesh.
        let is_renamed = previous_name(&loaded.mesh, &state.fleet).is_some();
        let owner = ownership::declared(&loaded);
        if !is_renamed && recorded.as_ref() != Some(&owner) {
            store.set_owner(&owner)?;
        }
        let git = git::checkout(&folder);
        let superseded = superseded_by(&folder, &loaded, git.as_ref(), &mut store)?;
        // A stale checkout may have an outdated recipient list, and an invalid one an incomplete list.
        let is_unreliable = superseded.is_some() || loaded.service_errors.is_some();
        let (recipients, access) = if is_unreliable || is_renamed {
            (store.keep_recipients()?, AccessChanges::default())
        } else {
            let mut access = store.access_changes(&loaded.mesh.recipients)?;
            access.readmit(readmitted);
            (access.allowed(&loaded.mesh.recipients), access)
        };
        store.declare_recipients(&recipients, &access)?;
        let writer_is_undeclared = store.is_not_named(&recipients);
        // Must precede re-encryption, which clears the cached recipients.
        let sealed_for = store.to_be_sealed_for(&recipients);
        store.take_out()?;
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
                access,
                writer_is_undeclared,
            },
        ))
    }
}
