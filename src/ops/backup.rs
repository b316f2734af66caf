//! `grid backup`. A file appears only once its archive is whole, and a backup without problems has all deployed data.

pub(crate) mod directory;
pub(crate) mod job;
pub(crate) mod listing;
mod mesh;
mod order;
pub(crate) mod retention;
mod review;
pub(super) mod secrets;
pub(crate) mod storage;
pub(super) mod uploads;

use std::collections::{BTreeMap, BTreeSet};
use std::io::{Read, Write};
use std::path::{Path, PathBuf};

use jiff::Timestamp;

pub(crate) use self::mesh::unsupported;
use self::storage::Storage;
use super::data::{DataAccess, DataFailure};
use crate::compose::rules::data::is_data_server;
use crate::data::archive::{FILES, Header};
use crate::data::backup::{Progress, Source, Survey};
use crate::data::inventory::{Inventory, kind_of};
use crate::data::{DataError, Ledger, Result};
use crate::mesh::{Recipient, Service};
use crate::provision::secrets::backup_proof;
use crate::state::deployment::DeploymentUpdate;
use crate::store::{Change, Identity, MeshStore, Patience, Store, StoreError};
use crate::types::{NodeName, Secret, ServiceName};

pub(crate) const NO_DATA: &str = "no machine has its data yet";

/// An archive that was written.
#[derive(Debug, serde::Serialize, schemars::JsonSchema)]
pub(crate) struct SavedArchive {
    /// The provider, or the service with `persist`.
    pub service: ServiceName,
    /// `postgresql`, `mysql`, `redis` or `files`.
    pub kind: String,
    /// The archive's path.
    pub file: Option<PathBuf>,
    /// The start of the dumps.
    #[schemars(with = "String")]
    pub time: Timestamp,
    /// The contents.
    pub entries: Vec<SavedEntry>,
    /// Whether the archive has all data of the service, without a known defect.
    pub complete: bool,
    /// Whether `--verify` restored every entry.
    pub verified: bool,
}

/// A database, or a persistent path of one machine.
#[derive(Debug, serde::Serialize, schemars::JsonSchema)]
pub(crate) struct SavedEntry {
    /// The database or path.
    pub name: String,
    /// The machine.
    pub node: NodeName,
    /// The size of the dump.
    pub bytes: u64,
    /// Whether the database had no table or key, or the path no file.
    pub empty: bool,
}

/// The names of databases, by provider.
pub(crate) type AcceptedDatabases = BTreeMap<ServiceName, BTreeSet<String>>;

#[derive(Debug, Default)]
pub(crate) struct BackupReport {
    pub archives: Vec<SavedArchive>,
    pub problems: Vec<DataFailure>,
    /// The problems that leave a backup complete, since one stray file would otherwise end all usable backups.
    pub gaps: Vec<DataFailure>,
    /// The unmarked databases whose omission the operator has now accepted.
    pub accepted: AcceptedDatabases,
    /// Describes the data that turned out to be impossible to copy.
    pub unsupported: BTreeSet<String>,
}

pub(crate) enum Destination<'a> {
    File(&'a Storage, &'a Path),
    Stream(&'a mut dyn Write),
}

/// The services that stay stopped until their databases and their files are saved, each with its data.
type Stopped = BTreeMap<ServiceName, Survey>;

/// A backup in progress.
pub(crate) struct Backup<'a> {
    pub access: &'a DataAccess<'a>,
    /// Must be locked if `stops` is set.
    pub store: &'a mut MeshStore,
    pub recipients: &'a [Recipient],
    /// The secret of `[backup]`, if the store has one.
    pub proof_secret: Option<&'a Secret>,
    /// Whether a service stops while its files are copied.
    pub stops: bool,
    /// Whether the operator accepts the parts that are empty or omitted now.
    pub accepts_empty: bool,
    /// Opens each new archive for a rehearsal of its restore.
    pub verifier: Option<Identity>,
    pub report: BackupReport,
}

impl Backup<'_> {
    /// Backs up the data of `service` on `nodes`, or on all machines. Fails if any of it cannot be read.
    pub fn save_service(
        &mut self,
        service: &Service,
        nodes: Option<&BTreeSet<NodeName>>,
        destination: Destination<'_>,
    ) -> Result<()> {
        self.review(|name, node| {
            *name == service.name && nodes.is_none_or(|nodes| nodes.contains(node))
        })?;
        let Survey {
            sources,
            failures,
            shared_with,
        } = self.survey(service, nodes)?;
        if let Some(other) = shared_with {
            return Err(DataError::Refused(format!("{other} also uses its server")));
        }
        if !failures.is_empty() {
            return Err(DataError::Unreadable(failures));
        }
        if sources.is_empty() {
            return Err(DataError::Missing(NO_DATA.to_owned()));
        }
        let storage = match destination {
            Destination::File(storage, _) => Some(storage),
            Destination::Stream(_) => None,
        };
        let (stopped, progress) = (&Stopped::new(), &mut Progress::default());
        let mut archive = self.write(service, &sources, destination, stopped, progress)?;
        archive.complete &= nodes.is_none_or(|nodes| *nodes == service.nodes);
        if let Some(storage) = storage {
            self.verify(service, &sources, storage, &mut archive);
        }
        self.report.archives.push(archive);
        Ok(())
    }

    fn will_stop(&self, service: &Service) -> bool {
        self.stops && !is_data_server(service)
    }

    /// Runs `work` with the ledger that records a stop, if `service` is to stop.
    fn with_ledger(
        &mut self,
        service: &Service,
        work: impl FnOnce(Option<&mut Ledger<'_>>) -> Result<()>,
    ) -> Result<()> {
        if !self.will_stop(service) {
            return work(None);
        }
        let state = self.store.load()?;
        let mut ledger = Ledger::new(self.store, state.deployments.data);
        let result = work(Some(&mut ledger));
        for (_, place) in ledger.unfinished {
            let (name, node) = (&service.name, place.node);
            let cause = format!(
                "{name} failed to start again on {node}; `grid restart {name}` shows the cause"
            );
            self.report
                .problems
                .push(DataFailure::new(Some(name), cause));
        }
        result
    }

    /// Ends the stored transfer of a service that is to stop.
    fn settle(&mut self, service: &Service) -> Result<()> {
        let control = self.access.control(service);
        self.with_ledger(service, |ledger| {
            ledger.map_or(Ok(()), |ledger| control.settle(ledger))
        })
    }

    fn survey(&mut self, service: &Service, nodes: Option<&BTreeSet<NodeName>>) -> Result<Survey> {
        let control = self.access.control(service);
        self.settle(service)?;
        let state = self.store.load()?;
        let inventory = Inventory::load(self.store, &state, &control)?;
        self.store.idle();
        let mut survey = control.survey(
            &inventory,
            |node| nodes.is_none_or(|nodes| nodes.contains(node)),
            self.stops,
        )?;
        for source in &mut survey.sources {
            source.entry.secrets = secrets::digests(self.access, &state, service, &source.entry);
        }
        Ok(survey)
    }

    fn write(
        &mut self,
        service: &Service,
        sources: &[Source],
        destination: Destination<'_>,
        stopped: &Stopped,
        progress: &mut Progress,
    ) -> Result<SavedArchive> {
        let (control, loaded, recipients) = (
            self.access.control(service),
            self.access.loaded,
            self.recipients,
        );
        let entries = sources.iter().map(|source| source.entry.clone()).collect();
        let mut header = Header::new(
            &loaded.mesh.name,
            loaded.environment(),
            &service.name,
            kind_of(service),
            entries,
        );
        header.proof = (self.proof_secret).map(|root| backup_proof(root, &service.name, None));
        let patience = Patience {
            is_interrupted: &|| control.gate.is_interrupted(),
            is_urgent: self.will_stop(service) || !stopped.is_empty(),
        };
        let mut write = |output: &mut dyn Write| {
            if stopped.contains_key(&service.name) {
                return control.back_up(&header, sources, None, recipients, output, progress);
            }
            self.with_ledger(service, |ledger| {
                control.back_up(&header, sources, ledger, recipients, output, progress)
            })
        };
        let file = match destination {
            Destination::File(storage, path) => storage
                .write(path, patience, write)
                .map(|()| Some(path.to_owned()))?,
            Destination::Stream(output) => write(output).map(|()| None)?,
        };
        self.add_problems(service, &progress.defects);
        for cause in &progress.changing_files {
            self.add_gap(&service.name, cause);
        }
        Ok(SavedArchive::new(header, file, progress))
    }

    /// Rehearses the restore of the file that was written, if the operator asked for that.
    fn verify(
        &mut self,
        service: &Service,
        sources: &[Source],
        storage: &Storage,
        saved: &mut SavedArchive,
    ) {
        let (Some(identity), Some(path)) = (&self.verifier, &saved.file) else {
            return;
        };
        let control = self.access.control(service);
        let (mut failures, mut rehearsed) = (Vec::new(), 0);
        let mut rehearse = |index: usize, dump: &mut dyn Read| {
            if let Some(source) = sources.get(index) {
                let failure = control.rehearse(dump, source).err();
                failures.extend(failure.map(|error| error.to_string()));
                rehearsed += 1;
            }
        };
        let cause = match storage.read_archive(path, identity, &mut rehearse) {
            Ok(()) => (rehearsed < sources.len()).then(|| "a part is missing".to_owned()),
            Err(cause) => Some(cause.to_string()),
        };
        failures.extend(cause.map(|cause| format!("failed to verify {}: {cause}", path.display())));
        saved.verified = failures.is_empty();
        saved.complete &= saved.verified;
        self.add_problems(service, &failures);
    }

    fn add_gap(&mut self, service: &ServiceName, cause: &str) {
        self.report
            .gaps
            .push(DataFailure::new(Some(service), cause));
    }

    fn add_problems(&mut self, service: &Service, causes: &[String]) {
        let problem = |cause| DataFailure::new(Some(&service.name), cause);
        self.report.problems.extend(causes.iter().map(problem));
    }
}

impl SavedArchive {
    fn new(header: Header, file: Option<PathBuf>, progress: &Progress) -> Self {
        let entries = header.entries.into_iter().zip(&progress.sizes);
        let entries = entries.map(|(entry, bytes)| SavedEntry {
            name: entry.name,
            node: entry.node,
            bytes: *bytes,
            empty: entry.is_empty,
        });
        let mut entries: Vec<_> = entries.collect();
        if header.kind == FILES {
            // The order of the dumps does not concern the reader.
            for paths in entries.chunk_by_mut(|one, other| one.node == other.node) {
                paths.sort_by(|one, other| one.name.cmp(&other.name));
            }
        }
        Self {
            service: header.service,
            kind: header.kind,
            file,
            time: header.time,
            entries,
            complete: progress.defects.is_empty(),
            verified: false,
        }
    }
}

/// Stores the times of the complete archives, for `grid status`, the `order` of their directory, and the `accepted`
/// omissions. The store must be locked.
pub(crate) fn record(
    store: &mut MeshStore,
    archives: &[SavedArchive],
    order: Option<Timestamp>,
    accepted: AcceptedDatabases,
) -> std::result::Result<(), StoreError> {
    // A backup must not apply the recipients of a declaration that was not pushed.
    store.keep_recipients()?;
    let mut records = store.load()?.deployments.data;
    records.backup_order = records.backup_order.max(order);
    for archive in archives.iter().filter(|archive| archive.complete) {
        records
            .services
            .entry(archive.service.clone())
            .or_default()
            .last_backup = Some(archive.time);
    }
    for (provider, names) in accepted {
        let known = records.omitted_databases.entry(provider).or_default();
        known.extend(names);
    }
    let update = DeploymentUpdate {
        data: Some(Box::new(records)),
        ..DeploymentUpdate::default()
    };
    store.commit(&[Change::Deployments(update)])
}
