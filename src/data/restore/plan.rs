//! Maps the entries of an archive to the databases or paths of a service. No I/O.
//!
//! Every selected entry gets a target, or the restore fails before it starts. The exception is a database whose
//! consumers only the archive's environment has.

use std::collections::{BTreeMap, BTreeSet};

use crate::data::archive::{Entry, FILES, Header};
use crate::data::control::DataControl;
use crate::data::inventory::{Dataset, Inventory, kind_of};
use crate::data::schema::{self, Origin};
use crate::data::{DataError, Result, consumers, tracking};
use crate::state::data::{Consumer, Item, Place, RestoredSchema, SchemaVersion};
use crate::types::{EnvironmentName, NodeName, ReleasePath, ServiceName};

/// The part of an archive to restore. The default is all of it.
#[derive(Debug, Clone, Default)]
pub(crate) struct Selection {
    /// The machines that get files.
    pub nodes: Option<BTreeSet<NodeName>>,
    /// The machine of the archive whose files they get.
    pub from: Option<String>,
    /// Databases or paths, by their names in the archive.
    pub names: Vec<String>,
}

/// The archive's entry at `index` replaces `item` at `place`.
#[derive(Debug, Clone)]
pub(crate) struct Replacement {
    pub index: usize,
    pub place: Place,
    pub item: Item,
    pub(super) consumers: Vec<Consumer>,
    /// The persistent directory that contains `item`, if `persist` was widened after the backup.
    pub(super) parent: Option<String>,
    /// The path of `item` inside the entry, if `persist` was narrowed after the backup.
    pub(super) subpath: Option<String>,
    /// For each service that migrates the item: the schema, if it differs from the deployed one.
    pub(super) schemas: BTreeMap<ServiceName, Option<RestoredSchema>>,
}

#[derive(Debug, Default)]
pub(crate) struct Plan {
    pub replacements: Vec<Replacement>,
    /// The databases whose consumers this environment lacks.
    pub skipped: Vec<String>,
}

/// The inputs of a [`Plan`].
pub(crate) struct Mapping<'a> {
    pub control: &'a DataControl<'a>,
    pub inventory: &'a Inventory<'a>,
    pub header: &'a Header,
    pub selection: &'a Selection,
    pub environment: Option<&'a EnvironmentName>,
    /// The first push that started after the backup.
    pub next_push: Option<u64>,
}

impl Mapping<'_> {
    pub fn plan(&self) -> Result<Plan> {
        self.check_archive()?;
        let mut plan = Plan::default();
        for place in self.places() {
            let source = self.source_machine(&place)?;
            for (index, entry) in self.selected_entries() {
                if source.is_none_or(|source| entry.node.as_str() == source) {
                    self.add(&mut plan, index, &self.with_current_names(entry), &place)?;
                }
            }
        }
        self.check_machines(&plan)?;
        if plan.replacements.is_empty() {
            Err(DataError::Refused(format!(
                "nothing in the archive belongs to {}",
                self.control.service.name
            )))
        } else {
            Ok(plan)
        }
    }

    /// `entry` with today's names of the services that were renamed since.
    fn with_current_names(&self, entry: &Entry) -> Entry {
        let handovers = &self.inventory.state.deployments.data.handovers;
        let current = |name: &ServiceName| handovers.current_name(self.control.mesh, name).clone();
        let versions = entry.versions.iter().map(|(name, version)| {
            // The versions of a former name are compared by their code, like those of another environment.
            let push = version
                .and_then(|version| version.push)
                .filter(|_| current(name) == *name);
            (
                current(name),
                version.map(|version| SchemaVersion { push, ..version }),
            )
        });
        Entry {
            consumers: entry.consumers.iter().map(current).collect(),
            versions: versions.collect(),
            ..entry.clone()
        }
    }

    fn has_files(&self) -> bool {
        self.header.kind == FILES
    }

    fn is_same_environment(&self) -> bool {
        self.header
            .is_from(&self.control.mesh.name, self.environment)
    }

    fn check_archive(&self) -> Result<()> {
        let (service, kind) = (self.control.service, &self.header.kind);
        if kind != kind_of(service) {
            return Err(DataError::Refused(format!(
                "the archive is of the kind {kind}, and {} needs {}",
                service.name,
                kind_of(service)
            )));
        }
        let is_unknown = |name: &&String| {
            !self
                .header
                .entries
                .iter()
                .any(|entry| is_named(entry, name))
        };
        match self.selection.names.iter().find(is_unknown) {
            Some(name) => Err(DataError::Refused(format!(
                "the archive has no {name}, only {}",
                self.list(|entry| &entry.name)
            ))),
            None => Ok(()),
        }
    }

    fn list(&self, field: fn(&Entry) -> &str) -> String {
        let distinct: BTreeSet<_> = self.header.entries.iter().map(field).collect();
        distinct.into_iter().collect::<Vec<_>>().join(", ")
    }

    fn selected_entries(&self) -> impl Iterator<Item = (usize, &Entry)> {
        let names = &self.selection.names;
        let entries = self.header.entries.iter().enumerate();
        entries
            .filter(|(_, entry)| names.is_empty() || names.iter().any(|name| is_named(entry, name)))
    }

    fn places(&self) -> Vec<Place> {
        let world = self.inventory.state.world(self.control.mesh);
        let mut places = tracking::places(&world, self.control.service);
        if let Some(nodes) = self.selection.nodes.as_ref().filter(|_| self.has_files()) {
            places.retain(|place| nodes.contains(&place.node));
        }
        places
    }

    /// The machine whose files `place` gets: the selected one, the only one, or the one with the same name.
    fn source_machine<'s>(&'s self, place: &'s Place) -> Result<Option<&'s str>> {
        if !self.has_files() {
            return Ok(None);
        }
        let machines: BTreeSet<_> = self
            .header
            .entries
            .iter()
            .map(|entry| entry.node.as_str())
            .collect();
        let only = machines.first().copied().filter(|_| machines.len() == 1);
        let source = self
            .selection
            .from
            .as_deref()
            .or(only)
            .unwrap_or(place.node.as_str());
        if !machines.contains(source) {
            let machines = self.list(|entry| entry.node.as_str());
            return Err(DataError::Refused(format!(
                "the archive has no files from {source}; choose one of {machines} with --from"
            )));
        }
        Ok(Some(source))
    }

    fn add(&self, plan: &mut Plan, index: usize, entry: &Entry, place: &Place) -> Result<()> {
        let datasets = self.inventory.find(place, |dataset| fits(entry, dataset));
        if datasets.is_empty() {
            if self.has_files() || self.is_same_environment() {
                return Err(self.no_target(entry));
            }
            plan.skipped.push(entry.name.clone());
        }
        for dataset in &datasets {
            let item = target(entry, dataset);
            let is_taken = plan
                .replacements
                .iter()
                .any(|other| other.place == *place && other.item == item);
            if is_taken || (datasets.len() > 1 && !self.has_files()) {
                return Err(DataError::Refused(format!(
                    "the consumers of {} share their databases differently than in the archive",
                    entry.name
                )));
            }
            plan.replacements.push(Replacement {
                index,
                place: place.clone(),
                consumers: self.active_consumers(place, &item),
                item,
                parent: parent(entry, dataset).map(str::to_owned),
                subpath: subpath(entry, dataset).map(str::to_owned),
                schemas: self.schemas(entry, dataset),
            });
        }
        Ok(())
    }

    /// The consumers of a server that has no accounts run no jobs, and could not start again before a push.
    fn active_consumers(&self, place: &Place, item: &Item) -> Vec<Consumer> {
        let (fleet, name) = (&self.inventory.state.fleet, &self.control.service.name);
        let grants = fleet
            .get(&place.node)
            .and_then(|machine| machine.sent.as_ref()?.grants(name));
        if grants.is_some_and(|grants| !grants.is_empty()) {
            consumers::bound_to(fleet, name, place, item.database())
        } else {
            Vec::new()
        }
    }

    fn no_target(&self, entry: &Entry) -> DataError {
        let name = &self.control.service.name;
        let consumers = entry
            .consumers
            .iter()
            .map(ServiceName::as_str)
            .collect::<Vec<_>>()
            .join(", ");
        // A recovery has no --only, and meets this while an edit of `persist` waits.
        let (cause, edit) = if self.has_files() {
            let cause = format!("{name} does not persist that path");
            (cause, "add it to `persist` and push, or ")
        } else {
            (format!("{name} has no database for {consumers}"), "")
        };
        DataError::Refused(format!(
            "the archive has {}, but {cause}; {edit}choose the other parts with --only",
            entry.name
        ))
    }

    /// Refuses to leave out the files of a machine, unless the operator chose machines.
    fn check_machines(&self, plan: &Plan) -> Result<()> {
        if !self.has_files() || self.selection.nodes.is_some() || self.selection.from.is_some() {
            return Ok(());
        }
        let planned: BTreeSet<_> = plan.replacements.iter().map(|one| one.index).collect();
        match self
            .selected_entries()
            .find(|(index, _)| !planned.contains(index))
        {
            Some((_, entry)) => Err(DataError::Refused(format!(
                "the archive has files from {}, to which {} is not assigned; choose machines with --node or --from",
                entry.node, self.control.service.name
            ))),
            None => Ok(()),
        }
    }

    fn schemas(
        &self,
        entry: &Entry,
        dataset: &Dataset,
    ) -> BTreeMap<ServiceName, Option<RestoredSchema>> {
        let origin = Origin {
            time: self.header.time,
            is_same_environment: self.is_same_environment(),
            next_push: self.next_push,
        };
        let compare = |name: ServiceName| {
            let deployment = self.inventory.state.deployments.services.get(&name);
            let schema = deployment
                .and_then(|deployment| origin.compare(entry.versions.get(&name), deployment));
            (name, schema)
        };
        schema::migrators(self.control.service, dataset)
            .into_iter()
            .map(compare)
            .collect()
    }
}

fn is_named(entry: &Entry, name: &str) -> bool {
    entry.name.trim_end_matches('/') == name.trim_end_matches('/')
}

/// Databases are mapped by consumer, and paths by name.
fn fits(entry: &Entry, dataset: &Dataset) -> bool {
    match &dataset.item {
        Item::Path(path) => {
            entry.name == *path || parent(entry, dataset).or(subpath(entry, dataset)).is_some()
        }
        item if item.traits().is_whole_server => true,
        Item::Database { .. } => {
            !entry.consumers.is_disjoint(&dataset.consumers)
                && (dataset.has_writers || !entry.has_writers)
        }
    }
}

/// The directory of `dataset`, without its trailing slash, if the path of `entry` lies inside it.
fn parent<'d>(entry: &Entry, dataset: &'d Dataset) -> Option<&'d str> {
    let Item::Path(directory) = &dataset.item else {
        return None;
    };
    let inner = entry.name.strip_prefix(directory)?;
    // The name comes from the archive, and must not lead out of the directory.
    ReleasePath::new(inner.strip_suffix('/').unwrap_or(inner)).ok()?;
    directory.strip_suffix('/')
}

/// The path of `dataset` inside the directory of `entry`, without a trailing slash.
fn subpath<'d>(entry: &Entry, dataset: &'d Dataset) -> Option<&'d str> {
    let Item::Path(path) = &dataset.item else {
        return None;
    };
    let inner = path.trim_end_matches('/').strip_prefix(&entry.name)?;
    entry.name.ends_with('/').then_some(inner)
}

/// The part of `dataset` that `entry` replaces.
fn target(entry: &Entry, dataset: &Dataset) -> Item {
    match parent(entry, dataset) {
        Some(_) => Item::Path(entry.name.clone()),
        None => dataset.item.clone(),
    }
}
