//! Lists the data that a service has on its machines. The list follows the acknowledged releases, so an edit that was
//! not pushed hides nothing from a backup or a restore.

use std::collections::{BTreeMap, BTreeSet};

use super::archive::FILES;
use super::control::DataControl;
use super::tracking::with_known_copies;
use super::{DataError, Result};
use crate::compose::rules::data::{database_users, deployed_kind, is_data_server, writes};
use crate::kinds::Account;
use crate::mesh::Service;
use crate::state::data::{Item, LiveCopy, Place, ServiceData};
use crate::state::manifest::{Grant, ServiceManifest};
use crate::state::persist;
use crate::store::{State, Store};
use crate::types::{NodeName, ServiceName};

/// A database or a persistent path, with its users.
#[derive(Debug, Clone)]
pub(super) struct Dataset {
    pub item: Item,
    /// The writers of a database, or else its readers.
    pub consumers: BTreeSet<ServiceName>,
    pub has_writers: bool,
}

impl Dataset {
    fn path(path: String) -> Self {
        Self {
            item: Item::Path(path),
            consumers: BTreeSet::new(),
            has_writers: false,
        }
    }
}

/// The deployed data of one service.
pub(crate) struct Inventory<'a> {
    pub(super) state: &'a State,
    pub(super) records: ServiceData,
    /// The databases, or the declared paths.
    common: Vec<Dataset>,
    /// The paths that each machine has acknowledged.
    paths: BTreeMap<NodeName, Vec<Dataset>>,
}

/// The kind of the archives of `service`.
pub(crate) fn kind_of(service: &Service) -> &'static str {
    match &service.provides {
        Some(provides) if is_data_server(service) => provides.provider.name(),
        _ => FILES,
    }
}

impl<'a> Inventory<'a> {
    pub fn load(
        store: &mut dyn Store,
        state: &'a State,
        control: &DataControl<'_>,
    ) -> Result<Self> {
        let service = control.service;
        let name = &service.name;
        let mut paths = BTreeMap::new();
        for (node, machine) in &state.fleet {
            let Some(held) = machine.holds_composed(name) else {
                continue;
            };
            match deployed_kind(name, held) {
                Some(kind) if kind != kind_of(service) => {
                    return Err(DataError::Refused(format!(
                        "its data on {node} is of the kind {kind}, which is no longer declared"
                    )));
                }
                Some(FILES) => {
                    _ = paths.insert(node.clone(), acknowledged_paths(store, name, held)?)
                }
                _ => {}
            }
        }
        let declared_paths = control.mesh.persist(name).iter().map(ToString::to_string);
        let common = if is_data_server(service) {
            databases(state, control)
        } else {
            declared_paths.map(Dataset::path).collect()
        };
        // The known copies leave out a service whose `persist` is no longer declared.
        let known = with_known_copies(control.mesh, state);
        let records = known
            .services
            .get(name)
            .or(state.deployments.data.services.get(name));
        Ok(Self {
            state,
            records: records.cloned().unwrap_or_default(),
            common,
            paths,
        })
    }

    /// The datasets that make up `copy`. A database has none once its last consumer has left.
    pub(super) fn datasets_of(&self, copy: &LiveCopy) -> Vec<&Dataset> {
        let all = self.paths.get(&copy.place.node).unwrap_or(&self.common);
        all.iter()
            .filter(|dataset| dataset.item.database() == copy.database.as_deref())
            .collect()
    }

    /// The datasets at `place` that `fits` accepts: the deployed ones, or else those that the next push adds.
    pub(super) fn find(&self, place: &Place, fits: impl Fn(&Dataset) -> bool) -> Vec<&Dataset> {
        let databases = self
            .records
            .copies
            .iter()
            .filter(|copy| copy.database.is_some());
        let paths = self.paths.get(&place.node).into_iter().flatten();
        let deployed = databases
            .flat_map(|copy| self.datasets_of(copy))
            .chain(paths);
        let found: Vec<_> = deployed.filter(|dataset| fits(dataset)).collect();
        if found.is_empty() {
            self.common.iter().filter(|dataset| fits(dataset)).collect()
        } else {
            found
        }
    }

    /// The machines that have acknowledged paths, but neither a live nor a former copy on record.
    pub(super) fn unrecorded_machines(&self) -> impl Iterator<Item = &NodeName> {
        let live = self.records.copies.iter().map(|copy| &copy.place.node);
        let former = self.records.former.iter().map(|copy| &copy.place.node);
        let recorded: BTreeSet<_> = live.chain(former).collect();
        self.paths
            .keys()
            .filter(move |node| !recorded.contains(node))
    }

    /// The places of the live copies, each with its items.
    pub fn items_by_place(&self) -> Vec<(&Place, Vec<Item>)> {
        let mut places: Vec<(&Place, Vec<Item>)> = Vec::new();
        for copy in &self.records.copies {
            let items = self
                .datasets_of(copy)
                .into_iter()
                .map(|dataset| dataset.item.clone());
            match places.iter_mut().find(|(place, _)| **place == copy.place) {
                Some((_, known)) => known.extend(items),
                None => places.push((&copy.place, items.collect())),
            }
        }
        places.retain(|(_, items)| !items.is_empty());
        places
    }
}

fn acknowledged_paths(
    store: &mut dyn Store,
    name: &ServiceName,
    held: &ServiceManifest,
) -> Result<Vec<Dataset>> {
    let Some(file) = held.command(name, persist::FILE) else {
        return Ok(Vec::new());
    };
    let content = store.content(&file.sha256)?;
    let content = content.ok_or_else(|| {
        DataError::Missing("the store lacks the list of its deployed paths".to_owned())
    })?;
    let paths = persist::as_declared(&String::from_utf8_lossy(&content));
    Ok(paths.into_iter().map(Dataset::path).collect())
}

fn databases(state: &State, control: &DataControl<'_>) -> Vec<Dataset> {
    let provider = &control.service.name;
    let sent = state.fleet.values().flat_map(|machine| &machine.sent);
    let acknowledged = sent.filter_map(|sent| sent.grants(provider)).flatten();
    let dataset = |(name, grants): (String, Vec<Grant>)| {
        let has_writers = grants.iter().any(writes);
        // The oldest generation is the one in use.
        let account = grants
            .iter()
            .find_map(|grant| account(state, control, grant));
        Dataset {
            item: Item::Database {
                name,
                account: account.unwrap_or_default(),
            },
            consumers: grants.into_iter().map(|grant| grant.consumer).collect(),
            has_writers,
        }
    };
    let users = database_users(&state.world(control.mesh), provider, acknowledged);
    users.into_iter().map(dataset).collect()
}

fn account(state: &State, control: &DataControl<'_>, grant: &Grant) -> Option<String> {
    let provision = state
        .provisions
        .get(&control.service.name, &grant.consumer)?;
    let credential = provision.get(grant.generation)?;
    let provider = &control.service.provides.as_ref()?.provider;
    Some(provider.kind().username(&Account {
        owner: control.owner(),
        consumer: &grant.consumer,
        generation: grant.generation,
        secret: &credential.secret,
        salt: credential.salt,
        wants: &grant.wants,
    }))
}
