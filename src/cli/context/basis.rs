//! Gives a command the deployed mesh in place of its checkout's.

use std::sync::Arc;

use camino::{Utf8Path, Utf8PathBuf};

use super::Context;
use crate::cli::exit::CommandError;
use crate::cli::ui::Line;
use crate::compose::sources::Sources;
use crate::mesh::{CheckoutState, Loaded, SourceNeed};
use crate::ops::git::GitCheckout;
use crate::ops::store::{Basis, Reading, superseded_by};
use crate::push::Record;
use crate::store::{MeshStore, State};
use crate::types::SecretName;
use crate::types::text::short_list;

impl Context {
    /// Chooses the mesh of each later `reading` and `writing`.
    pub(in crate::cli) fn work_from(&mut self, basis: Basis) {
        if !basis.is_checkout() {
            self.source_need = SourceNeed::NoServices;
        }
        self.basis = basis;
    }

    /// Returns to the checkout, which must then have all its sources.
    pub(in crate::cli) fn work_from_whole_checkout(&mut self) {
        (self.basis, self.source_need) = (Basis::Checkout, SourceNeed::Required);
    }

    /// Like [`Context::load`], with the mesh from which the command works.
    pub(in crate::cli) fn declaration(&self) -> Result<(Utf8PathBuf, Loaded), CommandError> {
        if self.basis.is_checkout() {
            return self.load();
        }
        let Reading { folder, loaded, .. } = self.reading()?;
        Ok((folder, loaded))
    }

    /// The declaration of `reading` with the deployed services, for a command that also compares with the checkout.
    pub(in crate::cli) fn deployed(&self, reading: &Reading) -> Result<Loaded, CommandError> {
        let (folder, mut loaded) = (reading.folder.as_path(), reading.loaded.clone());
        if reading.has_store {
            let sources: Arc<dyn Sources> = self.sources_of(folder, &loaded, &[]);
            let record = Record::load(&reading.state)?;
            let stored = (
                &reading.state,
                record,
                &mut self.open_reading(folder, "read")? as _,
            );
            Basis::deployed([]).apply((folder, &mut loaded), stored, &sources, false)?;
            loaded.mesh.nodes.clone_from(&reading.loaded.mesh.nodes);
        }
        Ok(loaded)
    }

    pub(super) fn apply_basis_to_reading(
        &self,
        reading: &mut Reading,
        store: Option<&mut MeshStore>,
    ) -> Result<(), CommandError> {
        let needs_store = reading.has_store && !self.basis.is_checkout();
        let (Some(store), true) = (store, needs_store) else {
            return self.check_errors(&reading.loaded);
        };
        let (folder, git) = (reading.folder.as_path(), reading.git.as_ref());
        let is_superseded = superseded_by(folder, &reading.loaded, git, store)?.is_some();
        if is_superseded || reading.loaded.service_errors.is_some() {
            let recipients = store.keep_recipients()?;
            reading.sealed_for = store.to_be_sealed_for(&recipients);
        }
        let declaration = (folder, &mut reading.loaded, git);
        self.apply_basis(declaration, (&reading.state, store), is_superseded)
    }

    pub(super) fn apply_basis(
        &self,
        (folder, loaded, git): (&Utf8Path, &mut Loaded, Option<&GitCheckout>),
        (state, store): (&State, &mut MeshStore),
        is_superseded: bool,
    ) -> Result<(), CommandError> {
        if !self.basis.is_checkout() {
            let sources: Arc<dyn Sources> = self.sources_of(folder, loaded, &[]);
            let record = Record::load(state)?;
            if !is_superseded {
                let kept = self.basis.keep_deployed_secrets(
                    (folder, loaded, git),
                    &self.holder("").who,
                    (state, &record.deployed, store),
                    &*sources,
                )?;
                self.report_kept_secrets(&kept);
            }
            (self.basis).apply(
                (folder, loaded),
                (state, record, store),
                &sources,
                is_superseded,
            )?;
        }
        self.check_errors(loaded)
    }

    fn report_kept_secrets(&self, names: &[SecretName]) {
        if !names.is_empty() && self.shown_kept_secrets.set(()).is_ok() {
            let names = short_list(names);
            self.ui.stderr_printer()(&Line::note(format!(
                "a later push has replaced this checkout's value of {names}, so the deployed value is used; update the checkout"
            )));
        }
    }

    /// The errors in the checkout's services stop a command only if it has no deployed mesh, or needs all machines.
    pub(super) fn check_errors(&self, loaded: &Loaded) -> Result<(), CommandError> {
        let Some(errors) = &loaded.service_errors else {
            return Ok(());
        };
        let may_hide_machines = loaded.checkout_state == CheckoutState::Outdated;
        if loaded.checkout.is_none() || (may_hide_machines && self.basis.takes_network()) {
            return Err(errors.clone().into());
        }
        if self.shown_errors.set(()).is_ok() {
            self.ui.stderr_printer()(&Line::note(
                "the declaration has errors, so the deployed services are used; `grid check` shows the errors",
            ));
        }
        Ok(())
    }
}
