//! `grid restore`. Nothing changes before the whole archive is verified and has its targets.

pub(crate) mod backups;
pub(crate) mod beside;
pub(crate) mod chooser;
mod health;
mod lost_store;
mod manual;
pub(crate) mod recovery;
mod secrets;
pub(crate) mod sequence;
pub(crate) mod timeline;

use std::collections::BTreeMap;
use std::fs::File;
use std::path::Path;

use jiff::Timestamp;

use self::health::EarlierFault;
use super::backup::storage::Storage;
use super::data::DataFailure;
use crate::compose::rules::data::is_data_server;
use crate::data::archive::{Archive, FILES};
use crate::data::inventory::Inventory;
use crate::data::problems::{DataProblem, DataState, problems};
use crate::data::restore::{Mapping, Plan, Selection};
use crate::data::{DataControl, DataError, Ledger, Result, tracking};
use crate::mesh::Service;
use crate::store::{Identity, JournalRecord, State, Store};
use crate::types::{EnvironmentName, MeshName, NodeName, ServiceName};

/// An archive that was restored.
#[derive(Debug, serde::Serialize, schemars::JsonSchema)]
pub(crate) struct RestoredArchive {
    /// The service that got the data.
    pub service: ServiceName,
    /// The mesh that was backed up.
    pub from_mesh: MeshName,
    /// The service that was backed up.
    pub from_service: ServiceName,
    /// The time of the backup.
    #[schemars(with = "String")]
    pub time: Timestamp,
    /// The data that was replaced.
    pub entries: Vec<RestoredEntry>,
    /// The databases of the archive whose consumers this environment lacks.
    pub skipped: Vec<String>,
}

/// A database, or a persistent path of one machine.
#[derive(Debug, serde::Serialize, schemars::JsonSchema)]
pub(crate) struct RestoredEntry {
    /// The database or path.
    pub name: String,
    /// The machine.
    pub node: NodeName,
}

/// Opens and verifies the archive at `path`, or on standard input for `-`.
pub(crate) fn open_archive(storage: &Storage, path: &Path, identity: Identity) -> Result<Archive> {
    let source = if path == Path::new("-") {
        Path::new("/dev/stdin")
    } else {
        path
    };
    let archive = match storage {
        Storage::Local => File::open(source)
            .map_err(DataError::Io)
            .and_then(|file| verify(file, identity)),
        Storage::Bucket(_) => storage.open_archive(path, identity),
    };
    archive.map_err(|cause| DataError::Archive {
        path: path.to_owned(),
        source: Box::new(cause),
    })
}

/// A restore reads its archive several times, so a stream is copied. It may take half of the free temporary space.
fn verify(file: File, identity: Identity) -> Result<Archive> {
    if file.metadata().map_err(DataError::Io)?.is_file() {
        return Archive::verify(file, identity);
    }
    let copy = tempfile::tempfile().map_err(DataError::Io)?;
    let space = rustix::fs::fstatvfs(&copy).map_err(|error| DataError::Io(error.into()))?;
    Archive::spool(
        file,
        copy,
        space.f_bavail.saturating_mul(space.f_frsize) / 2,
        identity,
    )
}

/// The restore of one archive. Replacing data needs the mesh lock.
pub(crate) struct Restore<'a> {
    control: DataControl<'a>,
    archive: &'a Archive,
    /// Whether the archive is of this mesh and environment.
    is_own_archive: bool,
    state: State,
    plan: Plan,
    earlier_faults: BTreeMap<(NodeName, ServiceName), EarlierFault>,
}

impl<'a> Restore<'a> {
    /// Finds the targets, without contacting a machine.
    pub fn plan(
        control: DataControl<'a>,
        environment: Option<&EnvironmentName>,
        store: &mut dyn Store,
        archive: &'a Archive,
        selection: &Selection,
    ) -> Result<Self> {
        let mut state = store.load()?;
        tracking::end_unassigned_waits(control.mesh, &mut state.deployments.data);
        // Only a push may drop the records of data that is no longer declared.
        let tracked = tracking::track(control.mesh, &state);
        let records = &mut state.deployments.data;
        records
            .services
            .retain(|name, _| control.mesh.services.contains_key(name));
        records.services.extend(tracked.services);
        records.handovers = tracked.handovers;
        let mapping = Mapping {
            control: &control,
            inventory: &Inventory::load(store, &state, &control)?,
            header: &archive.header,
            selection,
            environment,
            next_push: first_push_after(store, archive.header.time)?,
        };
        let plan = mapping.plan()?;
        store.idle();
        Ok(Self {
            control,
            archive,
            is_own_archive: archive.header.is_from(&control.mesh.name, environment),
            state,
            plan,
            earlier_faults: BTreeMap::new(),
        })
    }

    fn nodes(&self) -> impl Iterator<Item = &NodeName> {
        self.plan.replacements.iter().map(|one| &one.place.node)
    }

    fn is_deployed_on(&self, node: &NodeName) -> bool {
        let machine = self.state.fleet.get(node);
        machine.is_some_and(|machine| machine.holds(&self.control.service.name).is_some())
    }

    /// Fails if a machine needs a push first. Files can arrive before their service, but a database needs its server.
    pub fn check_machines(&self) -> Result<()> {
        let (world, service) = (self.state.world(self.control.mesh), self.control.service);
        let is_unready = |node: &&NodeName| {
            world.is_uncertain(node) || (is_data_server(service) && !self.is_deployed_on(node))
        };
        match self.nodes().find(is_unready) {
            Some(node) => Err(DataError::Refused(format!(
                "{} is not deployed on {node}",
                service.name
            ))),
            None => Ok(()),
        }
    }

    pub fn may_have_writers(&self) -> bool {
        self.nodes().any(|node| self.is_deployed_on(node))
    }

    /// Whether services wait for the data, so that only a push starts them.
    pub fn is_awaited(&self) -> bool {
        let is_awaited = |problem: &DataProblem| {
            problem.service == self.control.service.name
                && matches!(problem.state, DataState::Lost | DataState::Elsewhere)
        };
        problems(&self.state.world(self.control.mesh))
            .iter()
            .any(is_awaited)
    }

    pub fn is_unfinished(&self) -> bool {
        let data = self
            .state
            .deployments
            .data
            .services
            .get(&self.control.service.name);
        data.is_some_and(|data| data.transfer.is_some())
    }

    pub fn summary(&self) -> RestoredArchive {
        let header = &self.archive.header;
        let entries = self.plan.replacements.iter().map(|one| RestoredEntry {
            name: one.item.name().to_owned(),
            node: one.place.node.clone(),
        });
        let mut entries: Vec<_> = entries.collect();
        if header.kind == FILES {
            // The archive has the paths in the order of their dumps.
            entries.sort_by(|one, other| (&one.node, &one.name).cmp(&(&other.node, &other.name)));
        }
        RestoredArchive {
            service: self.control.service.name.clone(),
            from_mesh: header.mesh.clone(),
            from_service: header.service.clone(),
            time: header.time,
            entries,
            skipped: self.plan.skipped.clone(),
        }
    }

    /// Replaces the data. Returns a problem for each machine on which the service did not come back.
    pub fn run(&mut self, store: &mut dyn Store, is_forced: bool) -> Result<Vec<DataFailure>> {
        let control = DataControl {
            is_forced,
            ..self.control
        };
        let mut ledger = Ledger::new(store, self.state.deployments.data.clone());
        let result = control.restore(&mut ledger, self.archive, &self.plan.replacements);
        self.state.deployments.data = ledger.records;
        let stopped = ledger.unfinished.iter().map(|(name, place)| {
            let node = &place.node;
            DataFailure::new(Some(name), format!("{name} failed to resume on {node}"))
        });
        result.map(|()| stopped.collect())
    }

    /// The service and its consumers.
    fn users(&self) -> impl Iterator<Item = &Service> {
        let name = &self.control.service.name;
        let services = self.control.mesh.services.values();
        services.filter(move |user| user.name == *name || user.consumes.contains_key(name))
    }

    pub fn schema_mismatches(&self) -> Vec<DataProblem> {
        let mut found = problems(&self.state.world(self.control.mesh));
        found.retain(|problem| {
            problem.state == DataState::Unmigrated
                && self.users().any(|user| user.name == problem.service)
        });
        found
    }
}

fn first_push_after(store: &mut dyn Store, time: Timestamp) -> Result<Option<u64>> {
    let journal = store.journal(JournalRecord::MAX_LISTED)?;
    let mut later = journal.iter().filter(|record| record.entry.started > time);
    Ok(later.find_map(|record| record.entry.push))
}
