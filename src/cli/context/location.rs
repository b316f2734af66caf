//! Finds a command's store and takes its lock.

use std::path::Path;
use std::sync::OnceLock;
use std::time::Duration;

use camino::{Utf8Path, Utf8PathBuf};

use super::Context;
use crate::cli::exit::{CommandError, Exit};
use crate::cli::ui::Line;
use crate::delivery::{CourierSettings, Gate};
use crate::mesh::{self, Loaded};
use crate::ops::store::deployed_machine;
use crate::store::{Holder, LockError, StoreDir, StoreLocation, StoreLock};
use crate::types::StoreUrl;

/// A command's decisions about its store.
#[derive(Debug, Default)]
pub(super) struct StoreAccess {
    location: OnceLock<(Utf8PathBuf, StoreLocation)>,
    is_take_over: bool,
    checked_for_move: OnceLock<()>,
}

impl Context {
    /// The store named by `$GRID_STORE`, or else by the declaration in `folder`.
    pub(in crate::cli) fn location(
        &self,
        folder: &Utf8Path,
    ) -> Result<StoreLocation, CommandError> {
        self.locate(folder, || {
            Ok(mesh::declared_store(folder, self.environment())?)
        })
    }

    /// Like [`Self::location`], without parsing the declaration again.
    pub(super) fn location_of(
        &self,
        folder: &Utf8Path,
        loaded: &Loaded,
    ) -> Result<StoreLocation, CommandError> {
        // A syntax error may hide the setting.
        if loaded.service_errors.is_some() {
            return self.location(folder);
        }
        self.locate(folder, || Ok(loaded.store.clone()))
    }

    fn locate(
        &self,
        folder: &Utf8Path,
        declared: impl FnOnce() -> Result<Option<StoreUrl>, CommandError>,
    ) -> Result<StoreLocation, CommandError> {
        if let Some((known, location)) = self.store.location.get()
            && known == folder
        {
            return Ok(location.clone());
        }
        let location = match &self.store_dir {
            Some(given) => self.parse_location(given, "$GRID_STORE")?,
            None => match declared()? {
                Some(url) => self.shared_location(url)?,
                None => StoreLocation::directory(self.place(folder)),
            },
        };
        self.store
            .location
            .get_or_init(|| (folder.to_owned(), location.clone()));
        Ok(location)
    }

    /// Interprets a URL or a directory. A mistyped URL must not become a directory with a new store.
    pub(in crate::cli) fn parse_location(
        &self,
        given: &Path,
        source: &str,
    ) -> Result<StoreLocation, CommandError> {
        let text = given.to_string_lossy();
        if !StoreUrl::is_intended(&text) {
            return Ok(StoreLocation::directory(
                StoreDir::at(given.to_owned()).for_environment(self.environment()),
            ));
        }
        let url = text.parse::<StoreUrl>();
        self.shared_location(
            url.map_err(|error| CommandError::usage(format!("invalid {source}: {error}")))?,
        )
    }

    fn shared_location(&self, url: StoreUrl) -> Result<StoreLocation, CommandError> {
        Ok(StoreLocation::shared(
            &url.for_environment(self.environment()),
        )?)
    }

    /// Acquires the mesh lock, and reports a wait or a crashed holder.
    pub(in crate::cli) fn lock(
        &mut self,
        location: &StoreLocation,
        what: &str,
        wait: Duration,
    ) -> Result<StoreLock, CommandError> {
        let mut lock = location.lock(self.holder(what), Duration::ZERO);
        if let Err(LockError::Held { holder }) = &lock
            && !wait.is_zero()
        {
            let holder = holder.as_deref();
            let holder = holder.map_or_else(|| "another process".to_owned(), Holder::to_string);
            let text = format!("waiting up to {} s for {holder}", wait.as_secs());
            self.ui.note(&Line::note(text));
            lock = location.lock(self.holder(what), wait);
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
        self.under_way.track_lock(&lock);
        if let Some(dead) = lock.recovered_from() {
            let text = format!("recovered a stale mesh lock from {dead}");
            self.ui.note(&Line::note(text));
        }
        Ok(lock)
    }

    /// Warns, once per command, of a read from a migrated store.
    pub(super) fn warn_if_moved(&self, location: &StoreLocation) -> Result<(), CommandError> {
        if self.store.checked_for_move.set(()).is_ok()
            && let Some(destination) = location.moved_to()?
        {
            self.ui.stderr_printer()(&Line::note(format!(
                "the store at {location} was migrated to {destination} and may be outdated"
            )));
        }
        Ok(())
    }

    /// A take-over may create a store for machines that another store deployed.
    pub(in crate::cli) fn set_take_over(&mut self, is_take_over: bool) {
        self.store.is_take_over = is_take_over;
    }

    /// Refuses to create a store at `location` for a mesh that is already deployed.
    pub(super) fn check_undeployed(
        &self,
        location: &StoreLocation,
        folder: &Utf8Path,
        loaded: &Loaded,
    ) -> Result<(), CommandError> {
        if self.store.is_take_over {
            return Ok(());
        }
        let mut settings = CourierSettings::new(folder.to_owned());
        settings.passphrases = self.ui.passphrase_prompt(&Gate::default());
        let couriers = |settings| self.couriers(settings, loaded);
        let Some((node, token)) = deployed_machine(loaded, settings, couriers, self.today) else {
            return Ok(());
        };
        let error = anyhow::anyhow!(
            "no store found at {location}, but {node} has a release from push {} of store {}",
            token.push,
            token.store
        );
        Err(CommandError::new(Exit::Store, error).hint(
            "check the URL, or bring that store here with `grid store import FILE`, or migrate it; if it is lost, \
             `grid push --all --take-over` creates a new store and replaces every account",
        ))
    }
}
