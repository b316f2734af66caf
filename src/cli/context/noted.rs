//! A word in the journal of what an operator does whatever the declaration says: it may be wrong just then, and is not read.

use jiff::Timestamp;

use super::Context;
use crate::cli::exit::{CommandError, Exit};
use crate::cli::who;
use crate::store::{
    Change, Entry, Identity, MeshLock, Outcome, Place, SledStore, Store as _, StoreError,
};

impl Context {
    /// The identity for journaling a command, checked against the store. `None` if no store exists yet.
    ///
    /// # Errors
    /// Fails if the identity cannot be loaded or the store cannot be opened.
    pub fn who_notes(&self, place: &Place) -> Result<Option<Identity>, CommandError> {
        if !place.path().exists() {
            return Ok(None);
        }
        let identity = self.identity_for(place)?;
        let holder = self.holder("read");
        let mut store = SledStore::open_reading(place.clone(), identity.clone(), holder);
        match store.sealed_for() {
            Ok(_) => Ok(Some(identity)),
            Err(StoreError::Missing { .. }) => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    /// Journals this command and releases the lock. Does not read the declaration, which may be invalid.
    ///
    /// # Errors
    /// Fails if the store cannot be written.
    pub fn note_under(&self, lock: MeshLock, identity: Identity) -> Result<(), CommandError> {
        let public = identity.public();
        let mut store = SledStore::open_locked(lock, identity, &[]);
        // Without a declaration, the recipients must not change.
        store.keep_recipients()?;
        let public = store.opened_by().map_or(public, str::to_owned);
        let entry = self.entry_by(public, Exit::Done);
        Ok(store.commit(&[Change::Journal(entry)])?)
    }

    /// A journal entry for this command, without declaration details.
    pub(super) fn entry_by(&self, identity: String, exit: Exit) -> Entry {
        Entry {
            started: self.started,
            ended: Some(Timestamp::now()),
            who: self.holder("").who,
            identity: Some(identity),
            taken_out: Vec::new(),
            ci: who::ci_job(),
            command: self.typed.clone(),
            push: None,
            machines: std::collections::BTreeMap::new(),
            declaration: None,
            commit: None,
            version: env!("CARGO_PKG_VERSION").to_owned(),
            outcome: Outcome::Exit(exit.code()),
        }
    }
}
