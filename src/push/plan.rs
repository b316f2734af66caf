//! Describes the sends of a push, by recording the requests of a dry run.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::DryRunDispatch;
use super::diff::{Account, accounts};
use super::restarts::restarted_services;
use super::traffic::drainable;
use crate::delivery::{DeliveryEvent, Dispatch, QueryRequest, SendRequest, applied_services};
use crate::mesh::{Extensions, Mesh};
use crate::state::manifest::{FileEntry, Grants, Manifest};
use crate::state::sent::Fleet;
use crate::types::{NodeName, ServiceName};

/// One send to a machine.
#[derive(Debug, Clone, serde::Serialize, schemars::JsonSchema)]
pub(crate) struct PlannedSend {
    /// The machine.
    pub node: NodeName,
    /// The files that change, by absolute path or path in the release. Generated command scripts are omitted.
    pub files: BTreeMap<String, FileChange>,
    /// The grant lists that change, by provider.
    pub grants: BTreeMap<ServiceName, GrantChange>,
    /// The services whose `migrate` command runs.
    pub migrations: Vec<ServiceName>,
    /// The services that are new on the machine.
    pub starts: Vec<ServiceName>,
    /// The other services whose `apply` command runs, in order.
    pub restarts: Vec<ServiceName>,
    /// The services that are removed.
    pub removals: Vec<ServiceName>,
    /// The services with `drain` that are restarted or removed.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub drains: BTreeMap<ServiceName, PlannedDrain>,
}

/// The drain of a service on one machine.
#[derive(Debug, Clone, serde::Serialize, schemars::JsonSchema)]
pub(crate) struct PlannedDrain {
    /// The service that runs the load balancers.
    pub via: ServiceName,
    /// The machines that run it.
    pub balancers: BTreeSet<NodeName>,
    /// Whether the service restarts undrained, because no other machine serves it.
    pub last: bool,
}

/// The change to a file.
#[derive(Debug, Clone, Copy, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum FileChange {
    Added,
    Modified,
    Deleted,
}

/// The change to a grant list. Both lists are empty if only permissions change.
#[derive(Debug, Clone, serde::Serialize, schemars::JsonSchema)]
pub(crate) struct GrantChange {
    /// The accounts added.
    pub added: Vec<Account>,
    /// The accounts removed.
    pub removed: Vec<Account>,
}

/// A [`DryRunDispatch`] that records its requests.
#[derive(Debug)]
pub(crate) struct PlanRecorder {
    /// The sends of each round that has any.
    pub rounds: Vec<Vec<PlannedSend>>,
    extensions: Arc<Extensions>,
    /// The services of each declared machine, after the rounds so far.
    services: BTreeMap<NodeName, BTreeSet<ServiceName>>,
    on_hold: BTreeSet<NodeName>,
}

impl PlanRecorder {
    pub fn new(
        mesh: &Mesh,
        extensions: Arc<Extensions>,
        fleet: &Fleet,
        today: jiff::civil::Date,
    ) -> Self {
        let declared = fleet
            .iter()
            .filter(|(node, _)| mesh.nodes.contains_key(*node));
        let services = declared.map(|(node, machine)| {
            let names = machine.services().map(|(name, _)| name.clone());
            (node.clone(), names.collect())
        });
        let on_hold = mesh
            .nodes
            .values()
            .filter(|node| node.hold_in_force(today).is_some());
        Self {
            rounds: Vec::new(),
            extensions,
            services: services.collect(),
            on_hold: on_hold.map(|node| node.name.clone()).collect(),
        }
    }

    fn holders(&self, service: &ServiceName) -> BTreeSet<NodeName> {
        let holders = self
            .services
            .iter()
            .filter(|(_, held)| held.contains(service));
        holders.map(|(node, _)| node.clone()).collect()
    }

    fn drains(&self, request: &SendRequest) -> BTreeMap<ServiceName, PlannedDrain> {
        let (new, mut drains) = (&request.bundle.manifest, BTreeMap::new());
        for (name, drain) in drainable(&self.extensions, request) {
            let stays = new.services.contains_key(name);
            let mut base = request.base.iter();
            let restarts = base.any(|old| restarted_services(old, new).contains(name));
            let planned = PlannedDrain {
                via: drain.via.clone(),
                balancers: &self.holders(&drain.via) - &self.on_hold,
                last: stays && self.holders(name).len() == 1,
            };
            if (restarts || !stays) && !planned.balancers.is_empty() {
                drains.insert(name.clone(), planned);
            }
        }
        drains
    }
}

impl Dispatch for PlanRecorder {
    fn send(&mut self, requests: Vec<SendRequest>, hear: &mut dyn FnMut(&NodeName, DeliveryEvent)) {
        // A verification repeats the machine's token.
        let sends = requests
            .iter()
            .filter(|request| !request.replaces.contains(&request.token));
        let sends: Vec<PlannedSend> = sends
            .map(|request| describe(request, self.drains(request)))
            .collect();
        for request in &requests {
            let manifest = &request.bundle.manifest;
            let names = manifest.services.keys().cloned().collect();
            self.services.insert(manifest.node.clone(), names);
        }
        if !sends.is_empty() {
            self.rounds.push(sends);
        }
        DryRunDispatch.send(requests, hear);
    }

    fn ask(&mut self, queries: Vec<QueryRequest>, hear: &mut dyn FnMut(&NodeName, DeliveryEvent)) {
        DryRunDispatch.ask(queries, hear);
    }
}

fn describe(request: &SendRequest, drains: BTreeMap<ServiceName, PlannedDrain>) -> PlannedSend {
    let new = &request.bundle.manifest;
    let empty = Manifest {
        format: new.format,
        mesh: new.mesh.clone(),
        node: new.node.clone(),
        services: BTreeMap::new(),
        site: None,
    };
    let old: &Manifest = request.base.as_deref().map_or(&empty, |base| base);
    let only_in = |one: &Manifest, other: &Manifest| {
        let names = one.apply_order().into_iter();
        names
            .filter(|name| !other.services.contains_key(*name))
            .cloned()
            .collect()
    };
    PlannedSend {
        node: new.node.clone(),
        files: file_changes(old, new),
        grants: grant_changes(old, new, &request.bundle.goes_on),
        migrations: new.migrations().keys().cloned().collect(),
        starts: only_in(new, old),
        restarts: applied_services(old, new),
        removals: only_in(old, new),
        drains,
    }
}

fn files_by_path(manifest: &Manifest) -> BTreeMap<&str, &FileEntry> {
    let files = manifest
        .files()
        .filter(|file| !file.path.as_str().starts_with("commands/"));
    files
        .map(|file| {
            (
                file.install
                    .as_ref()
                    .map_or(file.path.as_str(), |path| path.as_str()),
                file,
            )
        })
        .collect()
}

fn file_changes(old: &Manifest, new: &Manifest) -> BTreeMap<String, FileChange> {
    let (old, new) = (files_by_path(old), files_by_path(new));
    let change = |path: &&str| {
        let change = match (old.get(*path), new.get(*path)) {
            (None, _) => FileChange::Added,
            (_, None) => FileChange::Deleted,
            (old, new) if old == new => return None,
            _ => FileChange::Modified,
        };
        Some(((*path).to_owned(), change))
    };
    old.keys().chain(new.keys()).filter_map(change).collect()
}

/// A provider that leaves closes its accounts, unless it is `continuing` elsewhere.
fn grant_changes(
    old: &Manifest,
    new: &Manifest,
    continuing: &BTreeSet<ServiceName>,
) -> BTreeMap<ServiceName, GrantChange> {
    let none = Grants::new();
    let change = |name: &ServiceName| {
        let [before, after] = [old, new].map(|manifest| {
            manifest
                .services
                .get(name)
                .and_then(|service| service.grants.as_ref())
                .unwrap_or(&none)
        });
        (before != after).then(|| {
            (
                name.clone(),
                GrantChange {
                    added: accounts(after, before),
                    removed: accounts(before, after),
                },
            )
        })
    };
    let closing = old
        .services
        .keys()
        .filter(|name| !continuing.contains(*name));
    new.services
        .keys()
        .chain(closing)
        .filter_map(change)
        .collect()
}
