//! Opens the store for a command, reports lock and recipient changes, and journals the command.

use std::time::Duration;

use camino::{Utf8Path, Utf8PathBuf};

use super::{Context, recipients, superseded_by};
use crate::cli::exit::{CommandError, Exit};
use crate::cli::git::{self, GitPlace};
use crate::cli::ui::Line;
use crate::mesh::{self, Loaded, Recipient};
use crate::push::Superseded;
use crate::store::{
    Change, Entry, Holder, LockError, MeshLock, SledStore, State, Store as _, StoreError, Touched,
};
use crate::words::{Era, NodeName, StoreId};

/// A store opened for writing, with the declaration as read under the mesh lock.
#[derive(Debug)]
pub struct Writing {
    /// The declaration.
    pub loaded: Loaded,
    /// The declaration's directory.
    pub folder: Utf8PathBuf,
    /// The store.
    pub store: SledStore,
    /// The state when the store was opened.
    pub state: State,
    /// The public key that decrypted the store.
    pub identity: String,
    /// The store's recipients.
    pub sealed_for: Vec<Recipient>,
    /// The declaration's git branch and commit.
    pub git: Option<GitPlace>,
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
    pub git: Option<GitPlace>,
}

impl Context {
    /// Reads the declaration and the state without the mesh lock.
    ///
    /// # Errors
    /// Fails if the declaration is invalid or the store cannot be read.
    pub fn reading(&self) -> Result<Reading, CommandError> {
        let (folder, loaded) = self.load()?;
        let git = git::place(&folder);
        let recipients = &loaded.mesh.recipients;
        let read = self.open_reading(&folder, "read").and_then(|mut store| {
            let state = store.load()?;
            Ok((state, store))
        });
        let (state, store) = match read {
            Ok((state, store)) => (state, Some(store)),
            Err(error) if is_missing(&error) => (State::new(StoreId([0; 8]), Era(0)), None),
            Err(error) => return Err(error),
        };
        let (to_be_taken_out, sealed_for) = match &store {
            Some(store) => (
                store.to_be_taken_out(recipients),
                store.to_be_sealed_for(recipients),
            ),
            None => (Vec::new(), recipients.clone()),
        };
        let has_store = store.is_some();
        Ok(Reading {
            loaded,
            folder,
            state,
            has_store,
            to_be_taken_out,
            sealed_for,
            git,
        })
    }

    /// Opens the store read-only.
    ///
    /// # Errors
    /// Fails if the store directory is missing or the identity cannot be loaded.
    pub fn open_reading(&self, folder: &Utf8Path, what: &str) -> Result<SledStore, CommandError> {
        let place = self.place(folder);
        if !place.path().exists() {
            // Checked first because no identity is needed without a store.
            return Err(StoreError::Missing {
                path: place.path().to_owned(),
            }
            .into());
        }
        let identity = self.identity_for(&place)?;
        Ok(SledStore::open_reading(place, identity, self.holder(what)))
    }

    /// Acquires the mesh lock, reads the declaration, and opens or creates the store.
    ///
    /// # Errors
    /// Fails if the declaration is invalid, the lock is held, or the store cannot be opened.
    pub fn writing(&mut self, what: &str, wait: Duration) -> Result<Writing, CommandError> {
        // Validate first, so that an invalid declaration neither waits for the lock nor creates a store.
        let (folder, loaded) = self.load()?;
        self.writing_to(folder, loaded, what, wait)
    }

    /// Like [`Context::writing`], for a declaration that is already loaded. Reloads it under the lock if it changed.
    ///
    /// # Errors
    /// Those of [`Context::writing`].
    pub fn writing_to(
        &mut self,
        folder: Utf8PathBuf,
        loaded: Loaded,
        what: &str,
        wait: Duration,
    ) -> Result<Writing, CommandError> {
        let place = self.place(&folder);
        let identity = self.identity_for(&place)?;
        // Creating a store at $GRID_STORE deserves a note, because the path may be a typo.
        let is_made = self.store_dir.is_some() && !place.path().exists();
        let mut lock = MeshLock::take(&place, self.holder(what), Duration::ZERO);
        if let Err(LockError::Held { holder }) = &lock
            && !wait.is_zero()
        {
            let holder = holder.as_deref();
            let holder = holder.map_or_else(|| "another process".to_owned(), Holder::to_string);
            let text = format!("waiting up to {} s for {holder}", wait.as_secs());
            self.ui.note(&Line::note(text));
            lock = MeshLock::take(&place, self.holder(what), wait);
        }
        let lock = lock.map_err(|error| {
            let is_held = matches!(error, LockError::Held { .. });
            let error = CommandError::from(error);
            // Only `push` has `--wait`.
            if is_held && what == Holder::PUSH && wait.is_zero() {
                error.hint(format!(
                    "run `grid {} --wait` to wait for the lock",
                    self.typed
                ))
            } else {
                error
            }
        })?;
        self.under_way.locks(&lock);
        if let Some(dead) = &lock.took_over_from_dead {
            let text = format!("recovered a stale mesh lock from {dead}");
            self.ui.note(&Line::note(text));
        }
        let loaded = mesh::load_again(&folder, loaded)?;
        let public = identity.public();
        let mut store =
            SledStore::open_or_create(lock, identity, &loaded.mesh.recipients, self.started)?;
        if is_made {
            let text = format!(
                "created a new store at {} ($GRID_STORE)",
                place.path().display()
            );
            self.ui.note(&Line::note(text));
        }
        let state = store.load()?;
        let public = store.opened_by().map_or(public, str::to_owned);
        let git = git::place(&folder);
        let superseded = superseded_by(&folder, &loaded, git.as_ref(), &mut store)?;
        // A stale checkout may have an outdated recipient list.
        let recipients = match superseded {
            Some(_) => store.keep_recipients()?,
            None => loaded.mesh.recipients.clone(),
        };
        let is_not_named = store.is_not_named(&recipients);
        // Must precede re-encryption, which clears the cached recipients.
        let sealed_for = store.to_be_sealed_for(&recipients);
        let taken_out = store.take_out()?;
        let mut writing = Writing {
            loaded,
            folder,
            store,
            state,
            identity: public,
            sealed_for,
            git,
            superseded,
        };
        self.tell_of_recipients(&mut writing, &taken_out, is_not_named)?;
        Ok(writing)
    }

    /// Reports and journals removed recipients before the command does anything that may fail.
    fn tell_of_recipients(
        &mut self,
        writing: &mut Writing,
        taken_out: &[Recipient],
        is_not_named: bool,
    ) -> Result<(), CommandError> {
        if !taken_out.is_empty() {
            let mut entry = self.entry(writing, Exit::Done);
            entry.taken_out = taken_out
                .iter()
                .map(|one| format!("{} {}", one.name.trim(), one.key))
                .collect();
            let text = recipients::taken_out(taken_out, &writing.loaded.mesh, &writing.state);
            self.ui.note(&Line::note(text));
            writing.store.commit(&[Change::Journal(entry)])?;
        }
        if is_not_named {
            self.ui
                .note(&Line::note(recipients::not_named(&writing.identity)));
        }
        Ok(())
    }

    /// A journal entry for this command.
    #[must_use]
    pub fn entry(&self, writing: &Writing, exit: Exit) -> Entry {
        Entry {
            declaration: Some(writing.loaded.digest),
            commit: writing.git.as_ref().map(|place| place.commit.clone()),
            ..self.entry_by(writing.identity.clone(), exit)
        }
    }

    /// Commits the command's changes and its journal entry in one transaction.
    ///
    /// # Errors
    /// Fails if the store cannot be written.
    pub fn commit(
        &self,
        writing: &mut Writing,
        mut changes: Vec<Change>,
        machines: impl IntoIterator<Item = (NodeName, Touched)>,
    ) -> Result<(), CommandError> {
        let mut entry = self.entry(writing, Exit::Done);
        entry.machines.extend(machines);
        changes.push(Change::Journal(entry));
        Ok(writing.store.commit(&changes)?)
    }
}

/// Whether the error is [`StoreError::Missing`].
pub(in crate::cli) fn is_missing(error: &CommandError) -> bool {
    matches!(
        error.cause.downcast_ref::<StoreError>(),
        Some(StoreError::Missing { .. })
    )
}
