//! The restores of `grid restore --all`.
//!
//! A recovery restores only data that is missing. So it never replaces a copy that survived, and a repeated one keeps
//! the writes since the first.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::slice;

use super::{Restore, RestoredArchive, open_archive};
use crate::compose::rules::data::missing;
use crate::data::archive::Archive;
use crate::data::problems::DataState;
use crate::data::restore::{Replacement, Selection};
use crate::data::{DataError, Result};
use crate::mesh::{Loaded, Service};
use crate::ops::backup::directory::{BackupDirectory, Earlier};
use crate::ops::backup::retention::EmptiedPart;
use crate::ops::backup::storage::Storage;
use crate::ops::data::{DataAccess, DataFailure};
use crate::ops::text::quoted;
use crate::push::PushResult;
use crate::state::data::CopyState;
use crate::store::{Identity, Store};
use crate::types::{Finding, ServiceName};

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

/// The verified archives of a backup directory.
pub(crate) struct Recovery {
    archives: BTreeMap<ServiceName, (PathBuf, Archive)>,
    storage: Storage,
    identity: Identity,
    /// One for each part that has become empty, and for each earlier backup that is skipped.
    pub notes: Vec<Finding>,
    is_forced: bool,
}

impl Recovery {
    pub fn open(
        directory: &BackupDirectory,
        earlier: &Earlier,
        loaded: &Loaded,
        identity: &Identity,
        is_forced: bool,
    ) -> Result<Self> {
        let emptied = directory.emptied_parts(&earlier.backups, Clone::clone);
        let mut archives = BTreeMap::new();
        let mut notes: Vec<_> = earlier.warnings().collect();
        for name in &directory.index.services {
            let parts: Vec<_> = emptied
                .iter()
                .filter(|part| part.service == *name)
                .collect();
            let file = choose_archive(directory, earlier, name, &parts)?;
            notes.extend(parts.iter().map(|part| describe_emptied(part, &file)));
            let archive = open_archive(&directory.storage, &file, identity.clone())?;
            require_own_archive(&archive, &file, loaded)?;
            archives.insert(name.clone(), (file, archive));
        }
        Ok(Self {
            archives,
            storage: directory.storage.clone(),
            identity: identity.clone(),
            notes,
            is_forced,
        })
    }

    /// Restores the data that a push has found missing. A failure does not stop the other services.
    pub fn restore(&self, access: &DataAccess<'_>, store: &mut dyn Store) -> RecoveryReport {
        let mut report = RecoveryReport::default();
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
            if let Err(cause) = result {
                let problem = DataFailure::new(Some(name), cause);
                let operation = format!("failed to restore {name}");
                report.problems.push(problem.during(operation));
            }
        }
        report
    }

    fn restore_service(
        &self,
        access: &DataAccess<'_>,
        store: &mut dyn Store,
        service: &Service,
        (file, archive): &(PathBuf, Archive),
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
            let changed = restore.changed_secrets((&self.storage, file), &self.identity);
            report.changed_secrets.extend(changed);
        }
        Ok(())
    }
}

/// A service whose parts are all empty gets the last archive with content, if `emptied` names one.
fn choose_archive(
    directory: &BackupDirectory,
    earlier: &Earlier,
    name: &ServiceName,
    emptied: &[&EmptiedPart],
) -> Result<PathBuf> {
    let newest = emptied.iter().max_by_key(|part| part.position);
    let Some(newest) = newest.filter(|_| directory.has_only_empty_parts(name)) else {
        return Ok(directory.archive(name));
    };
    let mut skipped = earlier.skipped.iter();
    match skipped.find(|skipped| skipped.position > newest.position) {
        Some(skipped) => Err(DataError::Refused(format!(
            "failed to read {}, which may have the last data of {name}: {}; name the backup to restore",
            skipped.path.display(),
            skipped.cause
        ))),
        None => Ok(newest.archive.clone()),
    }
}

/// Backups of earlier releases that started in the same second may have mixed their archives in a bucket.
fn require_own_archive(archive: &Archive, file: &Path, loaded: &Loaded) -> Result<()> {
    let header = &archive.header;
    if header.is_from(&loaded.mesh.name, loaded.environment()) {
        return Ok(());
    }
    Err(DataError::Refused(format!(
        "cannot recover from {}: it has the data of {}; name another backup, or copy that data on purpose with `grid restore {} FILE`",
        file.display(),
        header.origin(),
        header.service
    )))
}

fn describe_emptied(part: &EmptiedPart, chosen: &Path) -> Finding {
    let name = &part.service;
    if part.archive == chosen {
        return Finding {
            message: format!("{part}, so that backup is used for {name}"),
            ..part.warning()
        };
    }
    let (archive, only) = (quoted(&part.archive.to_string_lossy()), quoted(&part.name));
    let remedy = format!("`grid restore {name} {archive} --only {only}` brings that content back");
    part.warning().with_remedy(remedy)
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
