//! Compares the declaration with the acknowledged releases, or with the deployed entry of a service that has left.

use std::cell::OnceCell;
use std::collections::BTreeSet;

use super::paths::{DeployedPaths, is_within};
use crate::compose::rules::data::{destination, is_data_server, place_on};
use crate::data::left_behind;
use crate::data::tracking::{held_place, with_known_copies};
use crate::mesh::persist::PersistentPath;
use crate::mesh::{Mesh, Service};
use crate::state::data::{CopyState, DataRecords, Item, LiveCopy, Place};
use crate::state::deployed::Deployed;
use crate::state::edits::{Database, Edit, EditRecord};
use crate::state::images::marked;
use crate::state::manifest::ServiceManifest;
use crate::state::sent::{Fleet, Holders};
use crate::store::State;
use crate::types::{NodeName, ServiceName};

/// An edit, with the places that tell whether it loses data.
#[derive(Debug, Clone)]
pub(crate) struct Suspect {
    pub service: ServiceName,
    pub edit: Edit,
    /// The data at risk.
    pub sources: Vec<(Place, Vec<Item>)>,
    /// The place that the service would use instead.
    pub target: Option<Place>,
    /// Whether the records show tables in the former database, and none in the new one.
    pub is_known_loss: bool,
    /// Whether the edit was waiting when a machine was lost, so that its sources prove nothing.
    pub is_lost: bool,
}

impl Suspect {
    fn new(service: &Service, edit: Edit, sources: Vec<(Place, Vec<Item>)>) -> Self {
        Self {
            service: service.name.clone(),
            edit,
            sources,
            target: None,
            is_known_loss: false,
            is_lost: false,
        }
    }
}

pub(crate) fn find(
    mesh: &Mesh,
    state: &State,
    record: &Deployed,
    paths: &DeployedPaths,
    without_slash: &[(ServiceName, String)],
) -> Vec<Suspect> {
    let detector = Detector {
        mesh,
        state,
        record,
        paths,
        holders: Holders::new(&state.fleet),
        records: OnceCell::new(),
    };
    let mut suspects = Vec::new();
    for service in mesh.services.values() {
        if service.nodes.is_empty() {
            continue;
        }
        let absent = || names(service).find(|name| record.entry(name).is_some());
        let running = names(service).find(|name| detector.holders.of(name).next().is_some());
        let holder = running.or_else(absent);
        if let Some(holder) = holder {
            suspects.extend(detector.dropped_paths(service, holder));
            suspects.extend(detector.switched_databases(service, holder));
            suspects.extend(detector.added_machines(service, holder));
            suspects.extend(detector.relocated_broker(service));
        }
        if let Some(holder) = running {
            suspects.extend(detector.departures(service, holder));
        }
        let own = without_slash
            .iter()
            .filter(|(name, _)| *name == service.name);
        // No machine can show the directory of a service that returns.
        let returns_with = |path: &str| {
            let entry = record.entry(&service.name).filter(|_| running.is_none());
            let mut deployed = entry.iter().flat_map(|entry| &entry.service.persist);
            deployed.any(|deployed| deployed.to_string() == path)
        };
        let own = own.filter(|(_, path)| !returns_with(path));
        suspects.extend(own.map(|(_, path)| detector.missing_slash(service, running, path)));
        // Another service may take the name of an unassigned one.
        if running.is_none() && holder.is_none_or(|name| record.instances(name).next().is_none()) {
            suspects.extend(detector.replacements(service));
        }
    }
    let records = state.deployments.data.edits.iter();
    for lost in records.filter_map(|record| detector.lost_wait(record)) {
        suspects.retain(|other| other.service != lost.service || other.edit != lost.edit);
        suspects.push(lost);
    }
    suspects
}

fn may_have_data(service: &Service) -> bool {
    !service.persist.is_empty() || declared_databases(service).next().is_some()
}

fn path_edit(service: &Service, old: &PersistentPath) -> Edit {
    let declared = service.persist.iter().map(|new| new.path.as_str());
    let remaining = declared.filter(|new| is_within(new, old.path.as_str()));
    Edit::Path {
        path: old.to_string(),
        remaining: remaining.map(str::to_owned).collect(),
    }
}

/// Whether the declaration of `service` still has `edit`.
pub(crate) fn is_declared(service: &Service, edit: &Edit) -> bool {
    match edit {
        Edit::Path { path, .. } => !is_persistent(service, path.trim_end_matches('/')),
        Edit::Database { from, .. } => declared_databases(service).all(|other| other != *from),
        Edit::Replacement { predecessor, .. } => !service.renamed_from.contains(predecessor),
        Edit::Machine { node } => service.nodes.contains(node),
        Edit::Broker { node } => !service.nodes.contains(node),
        Edit::Departure { holder, node } => {
            *holder != service.name || !service.nodes.contains(node)
        }
        Edit::MissingSlash { path } => service
            .persist
            .iter()
            .any(|entry| entry.to_string() == *path),
    }
}

pub(super) fn instances<'a>(
    fleet: &'a Fleet,
    name: &'a ServiceName,
) -> impl Iterator<Item = (&'a NodeName, &'a ServiceManifest)> {
    let machines = fleet.iter();
    machines.filter_map(move |(node, machine)| Some((node, machine.holds(name)?)))
}

/// The name under which machines have `service`: its own, or the latest in `renamed_from`.
pub(super) fn deployed_name<'a>(fleet: &Fleet, service: &'a Service) -> Option<&'a ServiceName> {
    names(service).find(|name| instances(fleet, name).next().is_some())
}

/// The name of `service`, and then its former ones, the latest first.
fn names(service: &Service) -> impl Iterator<Item = &ServiceName> {
    std::iter::once(&service.name).chain(service.renamed_from.iter().rev())
}

fn is_persistent(service: &Service, path: &str) -> bool {
    let mut declared = service.persist.iter();
    declared.any(|other| is_within(path, other.path.as_str()))
}

fn declared_databases(service: &Service) -> impl Iterator<Item = Database> {
    let consumed = service.consumes.iter();
    consumed.filter_map(|(provider, consumption)| {
        let name = consumption.wants.sql()?.database_of(&service.name);
        Some(Database {
            provider: provider.clone(),
            name: name.to_owned(),
        })
    })
}

fn items(paths: &[PersistentPath]) -> Vec<Item> {
    let names = paths.iter().map(ToString::to_string);
    names.map(Item::Path).collect()
}

struct Detector<'a> {
    mesh: &'a Mesh,
    state: &'a State,
    record: &'a Deployed,
    paths: &'a DeployedPaths,
    holders: Holders<'a>,
    records: OnceCell<DataRecords>,
}

impl Detector<'_> {
    fn records(&self) -> &DataRecords {
        self.records
            .get_or_init(|| with_known_copies(self.mesh, self.state))
    }

    /// A lost machine has neither the data nor the former list or binding, so only `record` still tells the edit.
    fn lost_wait(&self, record: &EditRecord) -> Option<Suspect> {
        let (fleet, edit) = (&self.state.fleet, &record.edit);
        let service = self.mesh.services.get(&record.service)?;
        if !record.waits() || service.nodes.is_empty() || !is_declared(service, edit) {
            return None;
        }
        let (is_lost, target) = match edit {
            Edit::Path { .. } => (self.has_lost_files(service), None),
            Edit::Replacement { predecessor, .. } => {
                let is_gone = instances(fleet, predecessor).next().is_none()
                    && !self.mesh.services.contains_key(predecessor);
                (
                    is_gone && self.record.instances(predecessor).next().is_some(),
                    None,
                )
            }
            Edit::Database { from, to } => {
                let is_awaited = |copy: &LiveCopy| {
                    copy.destination.as_ref().is_some_and(|(place, finding)| {
                        place.node == copy.place.node && *finding != CopyState::Usable
                    })
                };
                let is_lost = deployed_name(fleet, service).is_none()
                    || self.copy_of(from).is_some_and(is_awaited);
                (
                    is_lost && self.mesh.services.contains_key(&from.provider),
                    self.server_of(to),
                )
            }
            _ => return None,
        };
        is_lost.then(|| Suspect {
            target,
            is_lost,
            ..Suspect::new(service, edit.clone(), Vec::new())
        })
    }

    fn has_lost_files(&self, service: &Service) -> bool {
        let data = self.state.deployments.data.services.get(&service.name);
        let mut places = data
            .iter()
            .flat_map(|data| &data.copies)
            .map(|copy| &copy.place);
        places.any(|place| {
            let machine = self.state.fleet.get(&place.node);
            let held = machine.and_then(|machine| machine.holds(place.holder(&service.name)));
            service.nodes.contains(&place.node) && held.is_none()
        })
    }

    /// The declared machines on which `holder` has persistent paths.
    fn files_of(&self, service: &Service, holder: &ServiceName) -> Vec<(Place, Vec<Item>)> {
        let machines = self.paths.of(holder);
        let declared = machines.filter(|(node, _)| self.mesh.nodes.contains_key(*node));
        let places = declared.filter_map(|(node, paths)| {
            let mut place =
                held_place(self.mesh, service, holder, node, self.state).or_else(|| {
                    let is_absent = self.holders.of(holder).next().is_none();
                    let machine = self.state.fleet.get(node);
                    let is_reached = machine.is_some_and(|machine| machine.sent.is_some());
                    let mut place = place_on(self.mesh, service, node)?;
                    place.former_name = (*holder != service.name).then(|| holder.clone());
                    (is_absent && is_reached).then_some(place)
                })?;
            place.server = None;
            Some((place, items(paths)))
        });
        places.collect()
    }

    fn dropped_paths(&self, service: &Service, holder: &ServiceName) -> Vec<Suspect> {
        let mut dropped = self.paths.all_of(holder);
        dropped.retain(|old| !is_persistent(service, old.path.as_str()));
        let suspect = |old: &PersistentPath| {
            let is_inside = |path: &str| is_within(path, old.path.as_str());
            let mut sources = self.files_of(service, holder);
            for (_, items) in &mut sources {
                items.retain(|item| is_inside(item.name()));
            }
            sources.retain(|(_, items)| !items.is_empty());
            Suspect::new(service, path_edit(service, old), sources)
        };
        dropped.iter().map(suspect).collect()
    }

    /// The declared machines on which `holder` has its files in a directory, and not in a container.
    fn directories(&self, service: &Service, holder: &ServiceName) -> Vec<Place> {
        let places = self
            .holders
            .of(holder)
            .filter(|(node, held)| {
                self.mesh.nodes.contains_key(*node) && marked(holder, held).is_none()
            })
            .filter_map(|(node, _)| held_place(self.mesh, service, holder, node, self.state));
        places
            .map(|place| Place {
                server: None,
                ..place
            })
            .collect()
    }

    fn departures(&self, service: &Service, holder: &ServiceName) -> Vec<Suspect> {
        let stays = |node: &NodeName| *holder == service.name && service.nodes.contains(node);
        let mut nodes = self.holders.of(holder).map(|(node, _)| node);
        if service.route.is_some() || nodes.all(stays) {
            return Vec::new();
        }
        let suspect = |place: Place| {
            let edit = Edit::Departure {
                holder: holder.clone(),
                node: place.node.clone(),
            };
            Suspect::new(service, edit, vec![(place, Vec::new())])
        };
        let places = self.directories(service, holder).into_iter();
        places
            .filter(|place| !stays(&place.node) && !self.is_restored_elsewhere(holder, &place.node))
            .map(suspect)
            .collect()
    }

    /// Whether a restore has taken the live copy from `node` to a machine that waits for the service. A recovery must
    /// not wait, and the unsaved files stay on `node`.
    fn is_restored_elsewhere(&self, holder: &ServiceName, node: &NodeName) -> bool {
        let Some(data) = self.state.deployments.data.services.get(holder) else {
            return false;
        };
        let mut nodes = data.copies.iter().map(|copy| &copy.place.node);
        let is_held = |node: &NodeName| self.holders.of(holder).any(|(other, _)| other == node);
        nodes.clone().all(|other| other != node) && nodes.any(|other| !is_held(other))
    }

    fn missing_slash(
        &self,
        service: &Service,
        holder: Option<&ServiceName>,
        path: &str,
    ) -> Suspect {
        let places = holder
            .into_iter()
            .flat_map(|holder| self.directories(service, holder));
        let edit = Edit::MissingSlash {
            path: path.to_owned(),
        };
        Suspect::new(
            service,
            edit,
            places.map(|place| (place, Vec::new())).collect(),
        )
    }

    /// The databases that `holder` is bound to, or only those that it writes to.
    fn bound_databases(&self, holder: &ServiceName, only_written: bool) -> Vec<Database> {
        let mut databases = Vec::new();
        let bindings = self.holders.of(holder).flat_map(|(_, held)| &held.bindings);
        let mut options: Vec<_> = bindings.map(|(name, bound)| (name, &bound.wants)).collect();
        if let Some(entry) = self.record.entry(holder)
            && self.holders.of(holder).next().is_none()
        {
            let consumed = entry.service.consumes.iter();
            options.extend(consumed.map(|(name, consumption)| (name, &consumption.wants)));
        }
        for (provider, wants) in options {
            let wants = wants.sql();
            let wants = wants.filter(|wants| wants.writes() || !only_written);
            let database = wants.map(|wants| Database {
                provider: provider.clone(),
                name: wants.database_of(holder).to_owned(),
            });
            let unknown = database.filter(|database| !databases.contains(database));
            databases.extend(unknown);
        }
        databases
    }

    fn copy_of(&self, database: &Database) -> Option<&LiveCopy> {
        let data = self.records().services.get(&database.provider)?;
        let mut copies = data.copies.iter();
        copies.find(|copy| copy.database.as_ref() == Some(&database.name))
    }

    /// The place of the live copy, or else the declared server.
    fn server_of(&self, database: &Database) -> Option<Place> {
        let providers = self.mesh.services.get(&database.provider);
        let provider = providers.filter(|provider| is_data_server(provider))?;
        let recorded = self.copy_of(database).map(|copy| copy.place.clone());
        recorded.or_else(|| place_on(self.mesh, provider, provider.nodes.first()?))
    }

    /// A suspect that leaves `database`. It has no source if the provider is no longer declared.
    fn leaving(&self, service: &Service, edit: Edit, database: &Database) -> Suspect {
        let source = self.server_of(database);
        let sources = source.map(|place| (place, vec![database.item()]));
        Suspect {
            is_known_loss: self.copy_of(database).is_some_and(|copy| copy.has_content),
            ..Suspect::new(service, edit, sources.into_iter().collect())
        }
    }

    fn switched_databases(&self, service: &Service, holder: &ServiceName) -> Vec<Suspect> {
        let mut left = self.bound_databases(holder, true);
        left.retain(|old| declared_databases(service).all(|new| new != *old));
        let suspect = |from: &Database| {
            // A rename has its own wait.
            let succession = self.records().handovers.successions.get(&service.name);
            let mut abandoned = succession.iter().flat_map(|one| &one.abandoned_databases);
            if abandoned.any(|other| other.provider == from.provider && other.name == from.name) {
                return None;
            }
            let bound = self.bound_databases(holder, false);
            let to = declared_databases(service)
                .min_by_key(|new| (bound.contains(new), new.provider != from.provider))?;
            let target = self.server_of(&to);
            let is_filled = self.copy_of(&to).is_some_and(|copy| copy.has_content);
            let edit = Edit::Database {
                from: from.clone(),
                to,
            };
            let suspect = self.leaving(service, edit, from);
            Some(Suspect {
                target,
                is_known_loss: suspect.is_known_loss && !is_filled,
                ..suspect
            })
        };
        left.iter().filter_map(suspect).collect()
    }

    fn added_machines(&self, service: &Service, holder: &ServiceName) -> Vec<Suspect> {
        if service.application.web.is_none() || service.nodes.len() < 2 {
            return Vec::new();
        }
        let has_service = |node: &NodeName| {
            let machine = self.state.fleet.get(node);
            machine.is_some_and(|machine| machine.holds(holder).is_some())
        };
        let paths = self.paths.all_of(holder);
        if paths.is_empty() || service.nodes.iter().all(has_service) {
            return Vec::new();
        }
        let Some(data) = self.records().services.get(&service.name) else {
            return Vec::new();
        };
        let files = data.copies.iter().filter(|copy| copy.database.is_none());
        let Some(source) = files.clone().min_by_key(|copy| !copy.is_unique) else {
            return Vec::new();
        };
        // A move carries the files to these machines.
        let destinations = files
            .clone()
            .filter_map(|copy| destination(self.mesh, service, data, copy));
        let destinations: Vec<_> = destinations.map(|place| place.node).collect();
        let suspect = |node: &NodeName| {
            let edit = Edit::Machine { node: node.clone() };
            // Another new machine may have started since, because it had the files.
            let is_suspect = files.clone().count() == 1
                || self.records().verdict(&service.name, &edit).is_some();
            let sources = vec![(source.place.clone(), items(&paths))];
            (is_suspect && !has_service(node) && !destinations.contains(node)).then(|| Suspect {
                target: place_on(self.mesh, service, node),
                ..Suspect::new(service, edit, sources)
            })
        };
        service.nodes.iter().filter_map(suspect).collect()
    }

    /// Once a consumer has switched, both brokers may have messages, and no place is safer than the declared one.
    fn relocated_broker(&self, service: &Service) -> Option<Suspect> {
        let fleet = &self.state.fleet;
        let mut left = left_behind::find(self.mesh, fleet, service);
        left.retain(|left| {
            let declared = self.mesh.nodes.get(&left.place.node);
            left.has_messages()
                && !service.nodes.contains(&left.place.node)
                && declared.is_some_and(|node| node.host() == left.place.address)
        });
        let node = left.first()?.place.node.clone();
        let consumers = fleet.values().flat_map(|machine| machine.services());
        let mut bindings = consumers.filter_map(|(_, held)| held.bindings.get(&service.name));
        let sources = left.into_iter().map(|left| (left.place, left.items));
        bindings
            .all(|bound| bound.nodes.contains(&node))
            .then(|| Suspect::new(service, Edit::Broker { node }, sources.collect()))
    }

    /// The removed services that the new `service` may be under another name.
    fn replacements(&self, service: &Service) -> Vec<Suspect> {
        if !may_have_data(service) {
            return Vec::new();
        }
        let declared = &self.mesh.services;
        let machines = self.state.fleet.values();
        let deployed = machines.flat_map(|machine| machine.services().map(|(name, _)| name));
        let mut removed: BTreeSet<_> = deployed.chain(self.record.instances.keys()).collect();
        let awaited = self.record.predecessors.get(&service.name);
        removed.extend(awaited.into_iter().flatten());
        removed.retain(|old| {
            let mut heirs = declared.values().flat_map(|other| &other.renamed_from);
            !declared.contains_key(*old) && heirs.all(|name| name != *old)
        });
        let mut suspects = Vec::new();
        for old in removed {
            let edit = |database| Edit::Replacement {
                predecessor: old.clone(),
                database,
            };
            let overlaps = |path: &PersistentPath| {
                let (path, mut own) = (path.path.as_str(), service.persist.iter());
                is_persistent(service, path) || own.any(|own| is_within(own.path.as_str(), path))
            };
            if self.paths.all_of(old).iter().any(overlaps) {
                let sources = self.files_of(service, old);
                suspects.push(Suspect::new(service, edit(None), sources));
            }
            for database in self.bound_databases(old, true) {
                let assigned = declared.values().filter(|other| !other.nodes.is_empty());
                let mut used = assigned.flat_map(declared_databases);
                if service.consumes.contains_key(&database.provider)
                    && used.all(|other| other != database)
                {
                    suspects.push(self.leaving(service, edit(Some(database.clone())), &database));
                }
            }
        }
        suspects
    }
}
