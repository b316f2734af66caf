//! A push against a copy of the state in memory, without the lock.

use std::cell::RefCell;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::refusal::{checkout_refusals, refuse_superseded, refuse_widened_account};
use super::take_over_preview::TakeOverPreview;
use super::{
    Declaration, DryRunStore, Frontend, Notice, Observer, Preparation, Presentation, PushRequest,
    preview, refuse_renamed,
};
use crate::compose::sources::Sources;
use crate::compose::with_recorded;
use crate::delivery::{Dispatch, Gate};
use crate::mesh::persist_directories::directories_without_slash;
use crate::ops::accounts::reused;
use crate::ops::private_sources;
use crate::ops::store::{Reading, superseded_by, would_revert_secret};
use crate::ops::unfetched::Unfetched;
use crate::push::plan::Plan;
use crate::push::{
    DeployOptions, DryRunDispatch, Hooks, Ports, PushError, PushOptions, PushResult, pending_images,
};
use crate::store::{MeshStore, SystemRandom};
use crate::types::FindingKind;

pub(crate) struct DryRun<'a> {
    pub reading: Reading,
    pub sources: Arc<dyn Sources>,
    request: &'a PushRequest,
    options: PushOptions,
    deploy: DeployOptions,
    has_small_store: bool,
    /// `None` before the first push.
    store_path: Option<PathBuf>,
    store: DryRunStore<Box<MeshStore>>,
}

impl<'a> DryRun<'a> {
    /// Refuses the same declarations as a push, and gives the same warnings.
    pub fn open<F: Frontend>(
        frontend: &mut F,
        declaration: Declaration,
        request: &'a PushRequest,
    ) -> Result<Self, F::Error> {
        let (reading, mut real) = frontend.read(declaration)?;
        let (directory, loaded, state) = (&reading.folder, &reading.loaded, &reading.state);
        let (mesh, git) = (&loaded.mesh, reading.git.as_ref());
        refuse_renamed(mesh, &state.fleet)?;
        if let Some(store) = real.as_mut().filter(|_| !request.allows_older) {
            let superseded = superseded_by(directory, loaded, git, store)?;
            refuse_superseded(superseded.filter(|found| !request.tolerates(found, state)))?;
        }
        let scope = &request.deploy.scope;
        if let Some(store) = real.as_mut().filter(|_| scope.restarted().is_none()) {
            refuse_widened_account(reused::refusal(mesh, state, store)?)?;
        }
        let sources = frontend.sources(directory, loaded, &reading.sealed_for);
        if request.names_all() {
            sources.bypass_digest_cache();
        }
        let checks_secrets = !request.deploy.works_from_record() && !request.allows_older;
        if let Some(store) = real.as_mut().filter(|_| checks_secrets) {
            let checkout = (directory.as_path(), loaded, git);
            let reverted =
                would_revert_secret(checkout, &frontend.author(), (state, store), &*sources)?;
            refuse_superseded(reverted)?;
        }
        let mut unfetched = None;
        if scope.is_everything() {
            sources.preload(loaded, &state.fleet);
            unfetched = Some(Unfetched::find(directory, loaded, &sources));
        }
        let mut refusals = match (&unfetched, real.as_mut()) {
            (Some(unfetched), Some(store)) => {
                unfetched.refusals(store, state, request.options.today)?
            }
            (None, Some(store)) => {
                checkout_refusals((directory, loaded), &sources, (state, store), request)?
            }
            (_, None) => Vec::new(),
        };
        if unfetched.is_some() {
            let (declaration, world) = ((directory.as_path(), loaded), state.world(mesh));
            refusals.extend(private_sources::refusals(
                declaration,
                &*sources,
                &world,
                request.options.take_over,
            ));
        }
        let sources: Arc<dyn Sources> = sources;
        let mut findings = super::locked::warnings(
            directory,
            loaded,
            state,
            request,
            &sources,
            unfetched.as_ref(),
        );
        drop(unfetched);
        let images = pending_images(&state.world(mesh));
        let images = images.iter().filter(|_| scope.is_everything());
        findings.extend(images.map(|text| FindingKind::General.note(text)));
        for finding in findings {
            frontend.notify(Notice::Finding(finding));
        }
        let working_copy = request.working_copy((directory, loaded), git, frontend, state)?;
        let mut deploy = request.deploy_options(loaded, refusals, working_copy);
        deploy.data.without_slash = directories_without_slash(directory, loaded);
        Ok(Self {
            options: request.resolve_options(mesh, &state.fleet, frontend.sender(git))?,
            deploy,
            has_small_store: real.as_ref().is_some_and(MeshStore::has_small_quota),
            store_path: real.as_ref().map(|store| store.path().to_owned()),
            store: DryRunStore::new(state.clone(), real.map(Box::new)),
            reading,
            sources,
            request,
        })
    }

    /// Records the steps of the push.
    pub fn plan(&mut self, observer: Observer<'_>) -> Result<(Plan, PushResult), PushError> {
        let plan = RefCell::default();
        let test_key = |_: &str| assume_key_test(self.store_path.as_deref());
        let ports = Ports {
            store: &mut self.store,
            couriers: &mut DryRunDispatch,
            sources: Arc::clone(&self.sources),
            chance: &mut SystemRandom,
            gate: Gate::default(),
            hear: &mut |event| (observer.event)(&event),
        };
        let hooks = Hooks {
            plan: Some(&plan),
            test_key: Some(&test_key),
            note: Some(observer.note),
            remark: Some(observer.remark),
            has_small_store: self.has_small_store,
            ..Hooks::default()
        };
        let (mesh, deploy) = (&self.reading.loaded.mesh, self.deploy.clone());
        let result = preview(mesh, &self.options, deploy, ports, hooks)?;
        Ok((plan.into_inner(), result))
    }

    /// Shows the progress of the push. A take-over inspects the machines.
    pub fn run<F: Frontend>(
        &mut self,
        frontend: &mut F,
        prepare: Preparation<'_, F::Error>,
    ) -> Result<PushResult, F::Error> {
        let (reading, request) = (&self.reading, self.request);
        let mesh = &reading.loaded.mesh;
        let recorded = with_recorded(mesh, Arc::clone(&self.sources));
        prepare(mesh, &mut self.store, &recorded)?;
        let mut inspectors = request.options.take_over.then(|| {
            let settings = request.courier_settings(&reading.folder, Gate::default());
            frontend.couriers(settings, &reading.loaded)
        });
        let mut take_over = inspectors
            .as_mut()
            .map(|couriers| TakeOverPreview::new(couriers, &reading.state.fleet));
        let presentation = Presentation {
            loaded: &reading.loaded,
            git: reading.git.as_ref(),
            is_dry_run: true,
        };
        frontend.present(presentation, |observer| {
            let couriers: &mut dyn Dispatch = match &mut take_over {
                Some(take_over) => take_over,
                None => &mut DryRunDispatch,
            };
            let ports = Ports {
                store: &mut self.store,
                couriers,
                sources: Arc::clone(&self.sources),
                chance: &mut SystemRandom,
                gate: Gate::default(),
                hear: &mut |event| (observer.event)(&event),
            };
            let test_key = |_: &str| assume_key_test(self.store_path.as_deref());
            let hooks = Hooks {
                test_key: Some(&test_key),
                note: Some(observer.note),
                remark: Some(observer.remark),
                has_small_store: self.has_small_store,
                ..Hooks::default()
            };
            let deploy = DeployOptions {
                keeps_image_names: true,
                ..self.deploy.clone()
            };
            let checkout = reading.loaded.declared();
            let result = preview(checkout, &self.options, deploy, ports, hooks)?;
            for loss in take_over
                .iter()
                .flat_map(|found| found.losses(mesh, &reading.state))
            {
                (observer.note)(loss);
            }
            Ok(result)
        })
    }
}

/// The part of the test of a key of `[backup]` that needs no request.
fn assume_key_test(store: Option<&Path>) -> Result<(), (String, &'static str)> {
    store.map_or(Ok(()), |store| {
        super::backup_key::require_shared(store).map(drop)
    })
}
