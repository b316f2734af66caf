//! `grid backup --all`. A part that fails becomes a problem, and never keeps another part from being saved.
//! Only a failure of the bucket ends the backup.

use std::collections::BTreeSet;
use std::fmt::Display;
use std::path::Path;

use super::directory::BackupDirectory;
use super::order::Queue;
use super::storage::Storage;
use super::{Backup, Destination, SavedArchive, Stopped};
use crate::data::Result;
use crate::data::backup::{Progress, Source, Survey};
use crate::mesh::{Loaded, Service};
use crate::ops::data::{DataFailure, services_with_data};
use crate::state::persist;
use crate::store::{Patience, State, Store as _};
use crate::types::ServiceName;

impl Backup<'_> {
    /// Saves all data and the store in a new directory below `parent`.
    pub fn save_mesh(&mut self, storage: &Storage, parent: &Path) -> Result<BackupDirectory> {
        let loaded = self.access.loaded;
        let before = self.store.load()?;
        let mut directory = BackupDirectory::create(
            storage,
            parent,
            loaded,
            before.deployments.data.backup_order,
        )?;
        self.review(|_, _| true)?;
        let mut services = Vec::new();
        for name in services_with_data(loaded, &before) {
            match loaded.mesh.services.get(name) {
                Some(service) => services.push(service),
                None => self.add_failure(name, "it is deployed, but no longer declared"),
            }
        }
        let mut stopped = Stopped::new();
        let queue = Queue::new(services.iter().copied());
        let saved = self.save_services(queue, &directory, &mut stopped);
        for service in services {
            self.resume(service, &mut stopped);
        }
        saved?;
        let archives = &mut self.report.archives;
        archives.sort_by(|one, other| one.service.cmp(&other.service));
        // The store comes last, so that it has every secret that the data may depend on.
        directory.require_own()?;
        let gate = &self.access.gate;
        let patience = Patience {
            is_interrupted: &|| gate.is_interrupted(),
            is_urgent: false,
        };
        match storage.export(self.store, &directory.store(), patience) {
            Err(cause) if cause.bucket_failure().is_some() => return Err(cause),
            Err(cause) => {
                let problem = DataFailure::new(None, cause).during("failed to export the store");
                self.report.problems.push(problem);
            }
            Ok(()) => {}
        }
        let is_complete = self.report.problems.is_empty();
        directory.finish(&self.report.archives, self.accepts_empty, is_complete)?;
        for archive in &mut self.report.archives {
            archive.file = Some(directory.archive(&archive.service));
        }
        Ok(directory)
    }

    fn add_failure(&mut self, name: &ServiceName, cause: impl Display) {
        let problem = DataFailure::new(Some(name), cause);
        let operation = format!("failed to back up {name}");
        self.report.problems.push(problem.during(operation));
    }

    /// After a failure, the caller resumes the services that are left in `stopped`.
    fn save_services(
        &mut self,
        mut queue: Queue<'_>,
        directory: &BackupDirectory,
        stopped: &mut Stopped,
    ) -> Result<()> {
        let (storage, mut unverified) = (&directory.storage, Vec::new());
        while let Some(service) = queue.take(|name| stopped.contains_key(name)) {
            directory.require_own()?;
            for writer in queue.writers_of(service) {
                self.stop_writer(writer, &service.name, stopped);
            }
            let (name, earlier_problems) = (&service.name, self.report.problems.len());
            let saved = self.save_readable_data(service, directory, stopped);
            self.resume(service, stopped);
            match saved {
                Err(cause) if cause.bucket_failure().is_some() => return Err(cause),
                Err(cause) => self.add_failure(name, cause),
                Ok(None) => {}
                Ok(Some((mut archive, sources))) => {
                    archive.complete &= self.report.problems.len() == earlier_problems;
                    unverified.push((service, sources, archive));
                }
            }
            // A rehearsal is slow, and needs no service to be stopped.
            if stopped.is_empty() {
                for (service, sources, mut archive) in unverified.drain(..) {
                    self.verify(service, &sources, storage, &mut archive);
                    self.report.archives.push(archive);
                }
            }
        }
        Ok(())
    }

    /// With `--stop`, stops `service` on all its machines before the dump of `provider`. If that fails, its files are
    /// still saved, one machine after another.
    fn stop_writer(&mut self, service: &Service, provider: &ServiceName, stopped: &mut Stopped) {
        let (name, control) = (&service.name, self.access.control(service));
        if !self.stops || stopped.contains_key(name) || control.gate.is_interrupted() {
            return;
        }
        let result = self.survey(service, None).and_then(|survey| {
            let sources = survey.sources.clone();
            if sources.is_empty() {
                return Ok(());
            }
            stopped.insert(name.clone(), survey);
            self.with_ledger(service, |ledger| {
                ledger.map_or(Ok(()), |ledger| control.stop_for_backup(ledger, &sources))
            })
        });
        if let Err(cause) = result {
            self.resume(service, stopped);
            let text = format!(
                "{name} kept running during the backup of {provider}, so its files may not match: {cause}"
            );
            self.add_gap(name, &text);
        }
    }

    /// Starts `service` again, if it is in `stopped`.
    fn resume(&mut self, service: &Service, stopped: &mut Stopped) {
        let name = &service.name;
        if stopped.remove(name).is_some()
            && let Err(cause) = self.settle(service)
        {
            let problem = format!(
                "failed to start {name} again: {cause}; run `grid push --behind` to resume"
            );
            self.add_problems(service, &[problem]);
        }
    }

    /// An archive lists its entries first, so it is written again without a dump that fails.
    fn save_readable_data(
        &mut self,
        service: &Service,
        directory: &BackupDirectory,
        stopped: &mut Stopped,
    ) -> Result<Option<(SavedArchive, Vec<Source>)>> {
        let (name, file) = (&service.name, directory.archive(&service.name));
        self.access.control(service).check_gate()?;
        let Survey {
            mut sources,
            failures,
            shared_with,
        } = match stopped.get_mut(name) {
            Some(survey) => std::mem::take(survey),
            None => self.survey(service, None)?,
        };
        let shared = shared_with
            .map(|other| format!("the keys of {name}, because {other} also uses its server"));
        self.report.unsupported.extend(shared);
        for cause in &failures {
            self.add_failure(name, cause);
        }
        while !sources.is_empty() {
            self.access.control(service).check_gate()?;
            let mut progress = Progress::default();
            let destination = Destination::File(&directory.storage, &file);
            match self.write(service, &sources, destination, stopped, &mut progress) {
                Ok(archive) => return Ok(Some((archive, sources))),
                Err(cause) if cause.bucket_failure().is_some() => return Err(cause),
                Err(cause) if progress.sizes.len() < sources.len() => {
                    let failed = sources.remove(progress.sizes.len());
                    self.add_failure(name, format!("{} is left out: {cause}", failed.entry));
                }
                Err(cause) => return Err(cause),
            }
        }
        Ok(None)
    }
}

/// Describes the deployed data that grid cannot copy.
pub(crate) fn unsupported(loaded: &Loaded, state: &State) -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    for (node, machine) in &state.fleet {
        let is_observed = loaded
            .mesh
            .nodes
            .get(node)
            .is_none_or(|node| node.is_observed());
        for (name, held) in machine.services() {
            let has_paths = held.command(name, persist::FILE).is_some();
            found.insert(match &held.provides {
                None if !has_paths => continue,
                _ if !is_observed => {
                    format!("the data of {name} on {node}, where grid runs no commands")
                }
                Some(provider) if provider.holds_data() && has_paths => {
                    format!("the files of {name}, apart from its databases")
                }
                Some(provider) if !provider.holds_data() && !has_paths => {
                    format!("the data of {name}, a {} provider", provider.name())
                }
                _ => continue,
            });
        }
    }
    found
}
