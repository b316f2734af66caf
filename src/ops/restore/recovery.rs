//! The restores of `grid restore --all`.
//!
//! A recovery restores only data that is missing. So it never replaces a copy that survived, and a repeated one keeps
//! the writes since the first.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::slice;

use jiff::Timestamp;

use super::backups::{Backups, Chosen};
use super::chooser::Chooser;
use super::{Restore, RestoredArchive};
use crate::compose::rules::data::missing;
use crate::data::archive::Archive;
use crate::data::problems::DataState;
use crate::data::restore::{Replacement, Selection};
use crate::data::{DataError, Result};
use crate::mesh::{Loaded, Service};
use crate::ops::backup::directory::BackupDirectory;
use crate::ops::data::{DataAccess, DataFailure};
use crate::ops::text::short_list;
use crate::push::PushResult;
use crate::state::data::CopyState;
use crate::store::{Identity, Store};
use crate::types::ServiceName;

#[derive(Debug, Default)]
pub(crate) struct RecoveryReport {
    pub archives: Vec<RestoredArchive>,
    /// The services that keep live data instead of that in the backup.
    pub kept: BTreeSet<ServiceName>,
    /// Whether an earlier command had restored a part of this backup.
    is_repeated: bool,
    pub problems: Vec<DataFailure>,
    /// The problems that a repeated recovery would not solve.
    pub changed_secrets: Vec<DataFailure>,
}

impl RecoveryReport {
    /// Whether the backup has data, and the live data took precedence over all of it.
    pub fn has_only_kept_data(&self) -> bool {
        !self.kept.is_empty()
            && self.archives.is_empty()
            && self.problems.is_empty()
            && !self.is_repeated
    }

    /// Whether an interruption or a failure may have left part of the backup unrestored.
    pub fn is_cut_short(&self, pushed: &PushResult) -> bool {
        let mut states = pushed.problems.iter().filter_map(|problem| problem.state);
        let lacks_data = states.any(|state| state != DataState::Unmigrated);
        let has_failure = !self.problems.is_empty() || !pushed.report.failed.is_empty();
        // The store does not know of a loss on a machine that has not answered.
        let may_lack_data = !self.problems.is_empty() && !pushed.report.failed.is_empty();
        pushed.report.interrupted || (lacks_data && has_failure) || may_lack_data
    }
}

/// The verified archives of a recovery.
pub(crate) struct Recovery {
    pub backups: Backups,
    pub archives: BTreeMap<ServiceName, Chosen>,
    /// The causes for the services whose scheduled backups are unusable. The other services are still restored.
    pub failures: Vec<DataFailure>,
    /// Whether the store may have to come from the manual backup.
    imports_store: bool,
    /// Whether the uploads show a push after that backup, or did so when an unfinished recovery imported it.
    pub(super) is_export_outdated: bool,
    identity: Identity,
    is_forced: bool,
}

impl Recovery {
    pub fn open(backups: Backups, chooser: Chooser<'_>) -> Result<Self> {
        let (identity, imports_store) = (chooser.identity, chooser.history.state.is_none());
        let manual = backups.manual.as_ref();
        let exported = match manual.filter(|_| imports_store && backups.has_uploads()) {
            Some(choice) => {
                let file = choice.directory.store();
                let (export, _) =
                    (backups.storage).open_export(&file, identity, Timestamp::now())?;
                Some(export.profile(identity)?.state)
            }
            None => None,
        };
        let mut chooser = chooser;
        chooser.history.state = chooser.history.state.or(exported.as_ref());
        let state = chooser.history.state;
        let is_export_outdated = state.is_some_and(|one| one.deployments.data.is_outdated_import)
            || (exported.is_some() && backups.shows_later_push(chooser)?);
        // The data may have moved since, so the checkout tells its machines.
        let declared = state.filter(|_| is_export_outdated).map(|state| {
            let (mut state, mut loaded) = (state.clone(), chooser.loaded.clone());
            state.deployments.data.services.clear();
            loaded.use_declared();
            (state, loaded)
        });
        if let Some((state, loaded)) = &declared {
            (chooser.history.state, chooser.loaded) = (Some(state), loaded);
        }
        let (mut archives, mut failures) = (BTreeMap::new(), Vec::new());
        for name in backups.services(chooser) {
            match backups.choose(chooser, &name) {
                Ok(chosen) => {
                    require_own_archive(&chosen, chooser.loaded)?;
                    archives.insert(name, chosen);
                }
                Err(cause) if backups.is_scheduled(chooser, &name) => failures.push((name, cause)),
                Err(cause) => return Err(cause),
            }
        }
        if archives.is_empty() && !failures.is_empty() {
            return Err(failures.swap_remove(0).1);
        }
        let failures = failures.iter().map(|(name, cause)| failure_of(name, cause));
        Ok(Self {
            backups,
            archives,
            failures: failures.collect(),
            imports_store,
            is_export_outdated,
            identity: identity.clone(),
            is_forced: chooser.is_forced,
        })
    }

    /// The manual backup whose store is imported, unless that store still exists.
    pub(super) fn exporting_backup(&self) -> Option<&BackupDirectory> {
        let manual = self.backups.manual.as_ref().filter(|_| self.imports_store);
        manual.map(|choice| &choice.directory)
    }

    /// Whether no store knows the services that ran, so that they come from the checkout.
    pub fn deploys_checkout(&self) -> bool {
        self.is_export_outdated || (self.exporting_backup().is_none() && self.is_unverified())
    }

    pub fn is_unverified(&self) -> bool {
        self.archives.values().any(|chosen| chosen.is_unverified)
    }

    /// Whether the backups have `name`, even if they cannot be used.
    pub(super) fn has(&self, name: &ServiceName) -> bool {
        let mut failed = self.failures.iter().flat_map(|one| &one.service);
        self.archives.contains_key(name) || failed.any(|other| other == name)
    }

    /// The manual backup that the operator has named, if it is incomplete.
    pub fn incomplete_backup(&self) -> Option<&Path> {
        let directory = &self.backups.manual.as_ref()?.directory;
        (!directory.is_complete()).then_some(&directory.path)
    }

    /// The path with which a command reaches the same archives.
    pub fn path(&self) -> &Path {
        match &self.backups.manual {
            Some(choice) if !self.backups.has_uploads() => &choice.directory.path,
            _ => &self.backups.place,
        }
    }

    /// Restores the data that a push has found missing. A failure does not stop the other services.
    pub fn restore(&self, access: &DataAccess<'_>, store: &mut dyn Store) -> RecoveryReport {
        let mut report = RecoveryReport {
            problems: self.failures.clone(),
            ..RecoveryReport::default()
        };
        // Each restore reports a store that cannot be read.
        let handovers = store
            .load()
            .map(|state| state.deployments.data.handovers)
            .unwrap_or_default();
        let mesh = &access.loaded.mesh;
        for (name, archive) in &self.archives {
            let result = match mesh.services.get(handovers.current_name(mesh, name)) {
                _ if access.gate.is_shut() => Err(DataError::Interrupted(None)),
                Some(service) => self.restore_service(access, store, service, archive, &mut report),
                None => Err(DataError::Refused("it is no longer declared".to_owned())),
            };
            report
                .problems
                .extend(result.err().map(|cause| failure_of(name, &cause)));
        }
        report
    }

    fn restore_service(
        &self,
        access: &DataAccess<'_>,
        store: &mut dyn Store,
        service: &Service,
        Chosen { archive, files, .. }: &Chosen,
        report: &mut RecoveryReport,
    ) -> Result<()> {
        let state = store.load()?;
        let records = state.deployments.data.services.get(&service.name);
        let was_restored =
            records.is_some_and(|data| data.restored_backup == Some(archive.header.time));
        report.is_repeated |= was_restored;
        let is_awaited =
            !missing(&state.world(&access.loaded.mesh), &service.name, |_| true).is_empty();
        let is_recovered = was_restored && !is_awaited;
        let mut restore = Restore::plan(
            access.control(service),
            access.loaded.environment(),
            store,
            archive,
            &selection(service, archive),
        )?;
        for replacement in std::mem::take(&mut restore.plan.replacements) {
            match decide(&restore, &replacement, is_recovered) {
                Ok(Decision::Restore) => restore.plan.replacements.push(replacement),
                Ok(Decision::KeepLiveData) => _ = report.kept.insert(service.name.clone()),
                Ok(Decision::AlreadyRestored) => {}
                Err(cause) => report
                    .problems
                    .push(DataFailure::new(Some(&service.name), cause)),
            }
        }
        if !restore.plan.replacements.is_empty() {
            restore.check_machines()?;
            report.problems.extend(restore.run(store, self.is_forced)?);
            report.archives.push(restore.summary());
            let file = files.keys().next().unwrap_or(&self.backups.place);
            let changed =
                restore.changed_secrets(access, (&self.backups.storage, file), &self.identity);
            report.changed_secrets.extend(changed);
        }
        Ok(())
    }
}

fn failure_of(name: &ServiceName, cause: &DataError) -> DataFailure {
    DataFailure::new(Some(name), cause).during(format!("failed to restore {name}"))
}

/// Backups of earlier releases that started in the same second may have mixed their archives in a bucket.
fn require_own_archive(chosen: &Chosen, loaded: &Loaded) -> Result<()> {
    let header = &chosen.archive.header;
    if header.is_from(&loaded.mesh.name, loaded.environment()) {
        return Ok(());
    }
    Err(DataError::Refused(format!(
        "cannot recover from {}: it has the data of {}; name another backup, or copy that data on purpose with `grid restore {} FILE`",
        short_list(chosen.files.keys().map(|file| file.display())),
        header.origin(),
        header.service
    )))
}

/// The treatment of one database or path.
enum Decision {
    Restore,
    KeepLiveData,
    AlreadyRestored,
}

/// `is_recovered`: an earlier command has restored this archive, and no service waits for its data.
fn decide(
    restore: &Restore<'_>,
    replacement: &Replacement,
    is_recovered: bool,
) -> Result<Decision> {
    let entry = restore.archive.header.entries.get(replacement.index);
    // An empty entry would look missing after every restore.
    if is_recovered && entry.is_some_and(|entry| entry.is_empty) {
        Ok(Decision::AlreadyRestored)
    } else if is_missing(restore, replacement)? {
        Ok(Decision::Restore)
    } else if is_recovered {
        Ok(Decision::AlreadyRestored)
    } else {
        Ok(Decision::KeepLiveData)
    }
}

/// Keeps a machine that the backup lacks from getting the files of another one.
fn selection(service: &Service, archive: &Archive) -> Selection {
    let saved: BTreeSet<_> = archive
        .header
        .entries
        .iter()
        .map(|entry| entry.node.clone())
        .collect();
    Selection {
        nodes: saved.is_subset(&service.nodes).then_some(saved),
        ..Selection::default()
    }
}

/// Whether the target is empty, or a copy that the records do not accept.
fn is_missing(restore: &Restore<'_>, replacement: &Replacement) -> Result<bool> {
    let (control, Replacement { place, item, .. }) = (&restore.control, replacement);
    let found = control.inspect(place, slice::from_ref(item))?;
    let world = restore.state.world(control.mesh);
    let awaited = missing(&world, &control.service.name, |copy| {
        copy.database.as_deref() == item.database()
    });
    let is_refused = awaited.iter().any(|(copy, _)| {
        matches!(
            copy.finding_at(place),
            CopyState::Empty | CopyState::Outdated
        )
    });
    // A queue that has survived may be empty, and must not get its finished jobs back.
    let has_survived = found
        .values()
        .any(|found| found.has_content || (item.traits().may_be_empty && found.number.is_some()));
    Ok(is_refused || !has_survived)
}
