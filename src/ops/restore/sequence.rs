//! The order of a recovery: imports the store, installs the servers, restores the data and starts the services.
//!
//! Each step skips the work that is done, so a recovery can be repeated.

use std::collections::BTreeSet;
use std::time::Duration;

use camino::Utf8Path;

use super::RestoredArchive;
use super::lost_store::expect_declared_data;
use super::recovery::{Recovery, RecoveryReport};
use crate::compose::rules::data::missing;
use crate::delivery::Gate;
use crate::mesh::{Loaded, Mesh, Recipient, Service};
use crate::ops::backup::directory::BackupDirectory;
use crate::ops::data::{DataAccess, DataFailure};
use crate::ops::push::{Declaration, Frontend, Purpose, PushRequest, Targets, run_push};
use crate::ops::store::{Writing, update_records};
use crate::push::problems::ProblemKind;
use crate::push::{DeployOptions, PushResult, Verdict};
use crate::state::data::CopyState;
use crate::store::{State, Store, StoreError};
use crate::types::{Finding, ServiceName};

/// A change to an imported store, under the lock of its import.
pub(crate) type Amendment<'a> = &'a dyn Fn(&mut dyn Store) -> Result<(), StoreError>;

pub(crate) trait RecoveryFrontend: Frontend {
    fn declaration(&self) -> Result<Declaration, Self::Error>;

    /// Imports the backup's store, unless that store still exists. Returns whether it did.
    fn import_store(
        &mut self,
        backup: &BackupDirectory,
        wait: Duration,
        amend: Amendment<'_>,
    ) -> Result<bool, Self::Error>;

    fn data_access<'a>(
        &self,
        declaration: (&Utf8Path, &'a Loaded),
        recipients: &[Recipient],
        state: &State,
        gate: Gate,
    ) -> DataAccess<'a>;

    fn show_restored(&mut self, archive: &RestoredArchive) -> Result<(), Self::Error>;

    /// Keeps a finding of the first push out of the result.
    fn withdraw(&mut self, finding: &Finding);
}

pub(crate) struct Recovered {
    pub writing: Writing,
    /// The last push.
    pub pushed: PushResult,
    pub report: RecoveryReport,
}

pub(crate) fn recover<F: RecoveryFrontend>(
    frontend: &mut F,
    recovery: &Recovery,
    wait: Option<Duration>,
    allows_older: bool,
) -> Result<Recovered, F::Error> {
    let deploys_checkout = recovery.deploys_checkout();
    let prepare = |mesh: &Mesh, store: &mut dyn Store, _: &_| -> Result<(), F::Error> {
        if deploys_checkout {
            expect_declared_data(mesh, store)?;
        }
        Ok(())
    };
    let push_all = |frontend: &mut F, purpose, accepted| {
        let mut request = PushRequest {
            purpose,
            wait,
            allows_older,
            deploy: DeployOptions {
                recovers: !deploys_checkout,
                ..DeployOptions::default()
            },
            ..PushRequest::new(Targets::All, frontend.today())
        };
        request.deploy.data.accepted = accepted;
        let declaration = frontend.declaration()?;
        run_push(frontend, declaration, &request, &prepare)
    };
    let is_imported = match recovery.exporting_backup() {
        Some(backup) => frontend.import_store(backup, wait.unwrap_or_default(), &|store| {
            // A repeated command finds a store, and could no longer tell.
            let is_outdated = recovery.is_export_outdated;
            update_records(store, |records| records.is_outdated_import = is_outdated)
        })?,
        None => false,
    };
    let (mut writing, pushed) = push_all(frontend, Purpose::Installation, BTreeSet::new())?;
    let is_found = is_imported || pushed.has_found_empty_machine;
    // A repeated command no longer finds the loss.
    let has_loss = update_records(&mut writing.store, |records| {
        records.is_recovering |= is_found;
        records.is_recovering
    })?;
    if !pushed.allows_restore() {
        return Ok(Recovered {
            writing,
            pushed,
            report: RecoveryReport::default(),
        });
    }
    let lost_queues = lost_queues(&writing.loaded.mesh, &writing.store.load()?, recovery);
    let mut report = restore_data(frontend, writing, recovery)?;
    for name in &lost_queues {
        let problem = format!(
            "the backup lacks the keys of {name}, so its consumers start without their jobs"
        );
        report.problems.push(DataFailure::new(Some(name), problem));
    }
    if let Some(path) = recovery.incomplete_backup() {
        let problem = format!("{} is an incomplete backup", path.display());
        report.problems.push(DataFailure::new(None, problem));
    }
    if !has_loss && report.has_only_kept_data() {
        let problem = "nothing was restored, because no data is missing";
        report.problems.push(DataFailure::new(None, problem));
    }
    // The next push reports the data that is still missing.
    for problem in &pushed.problems {
        if problem.kind == ProblemKind::Data {
            frontend.withdraw(&problem.data_finding());
        }
    }
    let (mut writing, pushed) = push_all(frontend, Purpose::Deploy, lost_queues)?;
    if pushed.verdict() == Verdict::Done {
        update_records(&mut writing.store, |records| records.is_recovering = false)?;
    }
    Ok(Recovered {
        writing,
        pushed,
        report,
    })
}

/// The servers that have lost their keys, and that the backup lacks. The default of `data` must not stop a recovery.
fn lost_queues(mesh: &Mesh, state: &State, recovery: &Recovery) -> BTreeSet<ServiceName> {
    let world = state.world(mesh);
    let is_lost = |service: &&Service| {
        let awaited = missing(&world, &service.name, |_| true);
        let mut findings = awaited.iter().map(|(copy, place)| copy.finding_at(place));
        service.has_default_data
            && !recovery.has(&service.name)
            && findings.any(|finding| finding != CopyState::Unknown)
    };
    let lost = mesh.services.values().filter(is_lost);
    lost.map(|service| service.name.clone()).collect()
}

/// Runs under the lock of the first push, and releases it.
fn restore_data<F: RecoveryFrontend>(
    frontend: &mut F,
    mut writing: Writing,
    recovery: &Recovery,
) -> Result<RecoveryReport, F::Error> {
    let gate = frontend.gate()?.while_allowed(writing.store.watch_lock()?);
    let state = writing.store.load()?;
    let declaration = (writing.folder.as_path(), &writing.loaded);
    let access = frontend.data_access(declaration, &writing.sealed_for, &state, gate);
    let report = recovery.restore(&access, &mut writing.store);
    for archive in &report.archives {
        frontend.show_restored(archive)?;
    }
    Ok(report)
}
