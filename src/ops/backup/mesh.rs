//! `grid backup --all`. A part that fails becomes a problem, and never keeps another part from being saved.
//! Only a failure of the bucket ends the backup.

use std::collections::BTreeSet;
use std::fmt::Display;
use std::path::Path;

use super::directory::BackupDirectory;
use super::storage::Storage;
use super::{Backup, Destination};
use crate::data::backup::{Progress, Survey};
use crate::data::{DataError, Result};
use crate::mesh::Loaded;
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
        for name in services_with_data(loaded, &before) {
            directory.require_own()?;
            match self.save_readable_data(name, storage, &directory.archive(name)) {
                Err(cause) if cause.bucket_failure().is_some() => return Err(cause),
                Err(cause) => self.add_failure(name, cause),
                Ok(()) => {}
            }
        }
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

    /// An archive lists its entries first, so it is written again without a dump that fails.
    fn save_readable_data(
        &mut self,
        name: &ServiceName,
        storage: &Storage,
        file: &Path,
    ) -> Result<()> {
        let service = self.access.loaded.mesh.services.get(name);
        let service = service.ok_or_else(|| {
            DataError::Refused("it is deployed, but no longer declared".to_owned())
        })?;
        self.access.control(service).check_gate()?;
        let earlier_problems = self.report.problems.len();
        let Survey {
            mut sources,
            failures,
            shared_with,
        } = self.survey(service, None)?;
        let shared = shared_with
            .map(|other| format!("the keys of {name}, because {other} also uses its server"));
        self.report.unsupported.extend(shared);
        for cause in &failures {
            self.add_failure(name, cause);
        }
        while !sources.is_empty() {
            self.access.control(service).check_gate()?;
            let mut progress = Progress::default();
            let destination = Destination::File(storage, file);
            match self.write(service, &sources, destination, &mut progress) {
                Ok(mut archive) => {
                    archive.complete &= self.report.problems.len() == earlier_problems;
                    self.verify(service, &sources, storage, &mut archive);
                    self.report.archives.push(archive);
                    break;
                }
                Err(cause) if cause.bucket_failure().is_some() => return Err(cause),
                Err(cause) if progress.sizes.len() < sources.len() => {
                    let failed = sources.remove(progress.sizes.len());
                    self.add_failure(name, format!("{} is left out: {cause}", failed.entry));
                }
                Err(cause) => return Err(cause),
            }
        }
        Ok(())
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
