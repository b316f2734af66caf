//! Opens the store for a command, reports lock and recipient changes, and journals the command.

use std::time::{Duration, Instant};

use camino::{Utf8Path, Utf8PathBuf};
use jiff::Timestamp;

use super::{Context, recipients};
use crate::cli::exit::{CommandError, Exit};
use crate::cli::ui::Line;
use crate::cli::who;
use crate::mesh::{self, Loaded};
use crate::ops::store::{Reading, RecipientUpdate, Writing, ownership};
use crate::push::Superseded;
use crate::store::{
    Change, Entry, Identity, MeshStore, Outcome, State, Store, StoreError, StoreLocation, Touched,
};
use crate::types::NodeName;

impl Context {
    /// Reads the declaration and the state without the mesh lock.
    pub fn reading(&self) -> Result<Reading, CommandError> {
        let (folder, loaded) = self.load()?;
        self.reading_of(folder, loaded)
    }

    /// Like [`Context::reading`], for a declaration that is already loaded.
    pub(in crate::cli) fn reading_of(
        &self,
        folder: Utf8PathBuf,
        mut loaded: Loaded,
    ) -> Result<Reading, CommandError> {
        loaded.use_declared();
        let mut store = self.open_if_present(&folder, &loaded)?;
        if !self.basis.is_checkout() {
            store = store.map(MeshStore::kept_open);
        }
        let (mut reading, access) = Reading::load(folder, loaded, store.as_mut())?;
        self.apply_basis_to_reading(&mut reading, store.as_mut())?;
        self.set_pending_access(access);
        self.use_stored_secrets(&reading.state);
        Ok(reading)
    }

    /// Like [`Context::reading`], but calls `read` before it closes the store, since opening a large one takes time.
    pub(in crate::cli) fn reading_with<T: Default>(
        &self,
        read: impl FnOnce(&mut dyn Store, &State) -> Result<T, StoreError>,
    ) -> Result<(Reading, T), CommandError> {
        let (folder, loaded) = self.load()?;
        let mut store = self
            .open_if_present(&folder, &loaded)?
            .map(MeshStore::kept_open);
        let (reading, access) = Reading::load(folder, loaded, store.as_mut())?;
        self.set_pending_access(access);
        self.use_stored_secrets(&reading.state);
        let more = match store.filter(|_| reading.has_store) {
            Some(mut store) => read(&mut store, &reading.state)?,
            None => T::default(),
        };
        Ok((reading, more))
    }

    fn open_if_present(
        &self,
        folder: &Utf8Path,
        loaded: &Loaded,
    ) -> Result<Option<MeshStore>, CommandError> {
        let location = self.location_of(folder, loaded)?;
        let store = match self.open_reading(folder, "read") {
            Ok(store) => Some(store),
            Err(error) if is_missing(&error) => None,
            Err(error) => return Err(error),
        };
        if store.is_none() && location.is_shared() {
            self.ui.stderr_printer()(&Line::note(format!(
                "no store found at {location}: if this mesh was pushed before, check the URL or import a backup"
            )));
        }
        Ok(store)
    }

    /// Refuses `action`, which needs the record of earlier pushes, if there is no store.
    pub(in crate::cli) fn require_store(
        &self,
        (folder, loaded): (&Utf8Path, &Loaded),
        action: &str,
    ) -> Result<(), CommandError> {
        let location = self.location_of(folder, loaded)?;
        if location.exists()? {
            return Ok(());
        }
        let cause = format!("cannot {action}: this checkout has no store at {location}");
        Err(CommandError::usage(cause).hint(if location.is_shared() {
            "check `store` in mesh.toml and $GRID_STORE; if this mesh was never pushed, run `grid push --all`"
        } else {
            "if another checkout deploys this mesh, share its store: use the command `store migrate URL` there, and set \
             `store` in [mesh] to that URL; if this mesh was never pushed, run `grid push --all`"
        }))
    }

    /// Opens the store read-only.
    pub fn open_reading(&self, folder: &Utf8Path, what: &str) -> Result<MeshStore, CommandError> {
        let location = self.location(folder)?;
        // Checked first because no identity is needed without a store.
        location.require_store()?;
        self.warn_if_moved(&location)?;
        let identity = self.identity_for(&location)?;
        Ok(MeshStore::reading(location, identity, self.holder(what)))
    }

    /// Acquires the mesh lock, reads the declaration, and opens or creates the store.
    pub fn writing(&mut self, what: &str, wait: Duration) -> Result<Writing, CommandError> {
        // Validate first, so that an invalid declaration neither waits for the lock nor creates a store.
        let (folder, loaded) = self.load()?;
        self.writing_to(folder, loaded, what, wait)
    }

    /// Like [`Context::writing`], for a declaration that is already loaded. Reloads it under the lock if it changed.
    pub fn writing_to(
        &mut self,
        folder: Utf8PathBuf,
        mut loaded: Loaded,
        what: &str,
        wait: Duration,
    ) -> Result<Writing, CommandError> {
        let loaded_at = Instant::now();
        loaded.use_declared();
        let location = self.location_of(&folder, &loaded)?;
        if loaded.service_errors.is_some() && !location.exists()? {
            self.check_errors(&loaded)?;
        }
        let identity = self.identity_for(&location)?;
        // Creating a store in a named location deserves a note, because the name may be a typo.
        let mut is_new = self.store_dir.is_some() && !location.exists()?;
        let lock = self.lock(&location, what, wait)?;
        location.check_not_moved()?;
        if location.is_shared() {
            is_new = !location.exists()?;
            if is_new {
                self.check_undeployed(&location, &folder, &loaded)?;
            }
        }
        // Files may have been added during a passphrase prompt or a wait for the lock.
        let is_recent = wait.is_zero() && loaded_at.elapsed() < Duration::from_secs(1);
        let loaded = mesh::reload(&folder, loaded, is_recent)?;
        let public = identity.public();
        let store = MeshStore::under(lock, identity, &loaded.mesh.recipients)
            .kept_open()
            .created_if_missing(self.started)?;
        if is_new {
            let source = self.store_dir.as_ref().map_or("", |_| " ($GRID_STORE)");
            let text = format!("created a new store at {location}{source}");
            self.ui.note(&Line::note(text));
        }
        let (mut writing, update) =
            Writing::begin(folder, loaded, store, public, self.readmitted())?;
        self.use_stored_secrets(&writing.state);
        self.report_recipients(&mut writing, &update)?;
        self.print_warnings(&writing.store);
        self.apply_basis(
            (&writing.folder, &mut writing.loaded, writing.git.as_ref()),
            (&writing.state, &mut writing.store),
            writing.superseded.is_some(),
        )?;
        Ok(writing)
    }

    /// Reports and journals changes of access before the command does anything that may fail.
    fn report_recipients(
        &mut self,
        writing: &mut Writing,
        update: &RecipientUpdate,
    ) -> Result<(), CommandError> {
        let access = &update.access;
        recipients::note_applied(self, writing, access);
        if !access.is_unchanged() {
            let mut entry = self.entry(writing, Exit::Done);
            let removed = access.removed.iter();
            entry.taken_out = removed
                .map(|one| format!("{} {}", one.name.trim(), one.key))
                .collect();
            writing.store.commit(&[Change::Journal(entry)])?;
        }
        if update.writer_is_undeclared {
            self.ui.note(&Line::note(recipients::undeclared_writer(
                &writing.identity,
            )));
        }
        Ok(())
    }

    /// A journal entry for this command.
    pub fn entry(&self, writing: &Writing, exit: Exit) -> Entry {
        Entry {
            declaration: Some(writing.loaded.digest),
            commit: writing.git.as_ref().map(|place| place.commit.clone()),
            branch: writing.git.as_ref().and_then(|place| place.branch.clone()),
            ..self.base_entry(writing.identity.clone(), exit)
        }
    }

    /// Commits the command's changes and its journal entry in one transaction.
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

    /// The identity for journaling a command, checked against the store. `None` if no store exists yet.
    pub(in crate::cli) fn journal_identity(
        &self,
        location: &StoreLocation,
    ) -> Result<Option<Identity>, CommandError> {
        if !location.exists()? {
            return Ok(None);
        }
        let identity = self.identity_for(location)?;
        let holder = self.holder("read");
        let mut store = MeshStore::reading(location.clone(), identity.clone(), holder);
        match ownership::check_environment(&mut store, self.environment()) {
            Ok(()) => Ok(Some(identity)),
            Err(StoreError::Missing { .. }) => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    /// Journals this command in a locked store.
    pub(in crate::cli) fn journal(&self, store: &mut MeshStore) -> Result<(), CommandError> {
        // Without a declaration, the recipients must not change.
        store.keep_recipients()?;
        let public = store.opened_by().unwrap_or_default().to_owned();
        let entry = self.base_entry(public, Exit::Done);
        store.commit(&[Change::Journal(entry)])?;
        self.print_warnings(store);
        Ok(())
    }

    fn print_warnings(&self, store: &MeshStore) {
        for warning in store.take_warnings() {
            self.ui.stderr_printer()(&Line::note(warning));
        }
    }

    /// A journal entry for this command, without declaration details.
    fn base_entry(&self, identity: String, exit: Exit) -> Entry {
        Entry {
            started: self.started,
            ended: Some(Timestamp::now()),
            who: self.holder("").who,
            identity: Some(identity),
            taken_out: Vec::new(),
            keeps_versions: false,
            branch: None,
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

/// The hint for a superseded declaration.
pub(in crate::cli) fn superseded_hint(found: &Superseded) -> &'static str {
    match found {
        Superseded::Commit { .. } => "check out the newer commit and push again",
        Superseded::Unpulled { .. } => {
            "run `git pull` (with `--unshallow` in a shallow clone) and push again"
        }
        Superseded::OtherBranch { .. } => {
            "fetch the whole history (`fetch-depth: 0` on GitHub, `GIT_DEPTH: 0` on GitLab, or `git fetch --unshallow`) \
             and push again"
        }
        Superseded::Declaration { .. } => {
            "push the newer declaration (`grid history` shows who pushed it and from where)"
        }
        Superseded::Secret { .. } => {
            "get the secret's new file from the author of that push, and push again"
        }
        Superseded::Version { .. } => "upgrade grid and push again",
    }
}

/// Whether the error is [`StoreError::Missing`].
pub(in crate::cli) fn is_missing(error: &CommandError) -> bool {
    matches!(
        error.cause.downcast_ref::<StoreError>(),
        Some(StoreError::Missing { .. })
    )
}
