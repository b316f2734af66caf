//! The services and versions that the machines have acknowledged, and the pushes that sent them.

mod accounts;
mod sends;
mod versions;

use std::collections::{BTreeMap, BTreeSet};

pub(crate) use self::accounts::{MachineAccount, MachineAccounts};
use self::sends::Pushes;
pub(crate) use self::sends::{PushOrigin, has_sent_to};
pub(crate) use self::versions::DeployedVersion;
use self::versions::Versions;
use super::NodeStatus;
use super::journal::RECENT_ENTRIES;
use crate::compose::Composer;
use crate::mesh::firewall::FIREWALL_SERVICE;
use crate::mesh::is_generated_service;
use crate::mesh::{Mesh, SITE_SERVICE};
use crate::ops::store::MAX_JOURNAL_ENTRIES;
use crate::push::versions::Catalog;
use crate::store::{JournalRecord, State, Store, StoreError};
use crate::types::{NodeName, ServiceName};

/// The records outside [`State`] that an overview needs.
#[derive(Default)]
pub(crate) struct PushRecords {
    journal: Vec<JournalRecord>,
    catalog: Catalog,
}

impl PushRecords {
    /// Reads only the newest entries, so that the length of the journal does not matter.
    pub fn recent(store: &mut dyn Store, state: &State) -> Result<Self, StoreError> {
        Ok(Self {
            journal: store.journal(RECENT_ENTRIES)?,
            catalog: Catalog::load(store, state)?,
        })
    }

    pub fn has_older_entries(&self) -> bool {
        self.journal.first().is_some_and(|first| first.number > 1)
    }

    pub fn read_older_entries(&mut self, store: &mut dyn Store) -> Result<(), StoreError> {
        self.journal = store.journal(MAX_JOURNAL_ENTRIES)?;
        Ok(())
    }
}

#[derive(Debug, Default, serde::Serialize, schemars::JsonSchema)]
pub(crate) struct Overview {
    /// The acknowledged release of each machine that has one.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub releases: BTreeMap<NodeName, ReleaseOverview>,
    /// The services that are declared or deployed. With a selection of machines, only their instances count.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub services: BTreeMap<ServiceName, ServiceOverview>,
    /// By number: the pushes that `releases` names, if they are among the journal entries that were read.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub pushes: BTreeMap<u64, PushOrigin>,
    /// If one machine is named: its accounts.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub accounts: Option<MachineAccounts>,
}

/// The release that a machine has acknowledged.
#[derive(Debug, serde::Serialize, schemars::JsonSchema)]
pub(crate) struct ReleaseOverview {
    /// The push that sent the release, or null if it is not known.
    pub push: Option<u64>,
    /// The version of each service.
    pub services: BTreeMap<ServiceName, DeployedVersion>,
}

/// A service across its machines.
#[derive(Debug, Default, serde::Serialize, schemars::JsonSchema)]
pub(crate) struct ServiceOverview {
    /// The machines that the service is assigned to.
    pub assigned: BTreeSet<NodeName>,
    /// The deployed versions, newest first.
    pub versions: Vec<VersionOverview>,
    /// The providers that its instances are bound to. Before the first instance, the declared ones.
    pub providers: BTreeSet<ServiceName>,
    /// One for each declared domain or path.
    pub urls: Vec<String>,
}

/// A version with the machines that have it.
#[derive(Debug, serde::Serialize, schemars::JsonSchema)]
pub(crate) struct VersionOverview {
    #[serde(flatten)]
    pub version: DeployedVersion,
    /// The machines, including those that the service has yet to leave.
    pub nodes: BTreeSet<NodeName>,
}

impl Overview {
    /// Describes the machines in `nodes`, and their services.
    pub fn of(
        composer: &Composer,
        mesh: &Mesh,
        state: &State,
        records: &PushRecords,
        nodes: &BTreeMap<NodeName, NodeStatus>,
    ) -> Self {
        let pushes = Pushes::of(&records.journal);
        let versions = Versions {
            composer,
            mesh,
            state,
            catalog: &records.catalog,
            pushes: &pushes,
        };
        let mut overview = Self::default();
        for (node, status) in nodes {
            let Some(machine) = state
                .fleet
                .get(node)
                .filter(|machine| machine.sent.is_some())
            else {
                continue;
            };
            let push = pushes.last_send(state, node, machine);
            // Without signals, `site` is an ordinary name.
            let is_site = machine
                .sent
                .as_ref()
                .is_some_and(|sent| sent.manifest.site.is_some());
            let mut services = BTreeMap::new();
            for (name, manifest) in machine.services() {
                if is_generated_service(name) || (is_site && name.as_str() == SITE_SERVICE) {
                    services.insert(name.clone(), DeployedVersion::default());
                    continue;
                }
                let rendered_in = push.filter(|_| !is_carried_over(status, name));
                let version = versions.identify(machine, (name, manifest), rendered_in);
                services.insert(name.clone(), version);
                let service = overview.services.entry(name.clone()).or_default();
                service.add_instance(node, version);
                service.providers.extend(manifest.bindings.keys().cloned());
            }
            let release = ReleaseOverview { push, services };
            overview.releases.insert(node.clone(), release);
        }
        overview.add_declared(mesh, nodes);
        overview.add_urls(mesh);
        let origin = |push| Some((push, pushes.origin(push)?));
        overview.pushes = overview.named_pushes().filter_map(origin).collect();
        overview
    }

    /// Whether older journal entries could tell more.
    pub fn lacks_pushes(&self) -> bool {
        let is_missing = |push| !self.pushes.contains_key(&push);
        self.releases.values().any(|release| release.push.is_none())
            || self.named_pushes().any(is_missing)
    }

    fn named_pushes(&self) -> impl Iterator<Item = u64> {
        let mut pushes = BTreeSet::new();
        for release in self.releases.values() {
            pushes.extend(release.push);
            pushes.extend(release.services.values().filter_map(|version| version.push));
        }
        pushes.into_iter()
    }

    fn add_declared(&mut self, mesh: &Mesh, nodes: &BTreeMap<NodeName, NodeStatus>) {
        let is_whole_mesh = mesh.nodes.keys().all(|node| nodes.contains_key(node));
        for (name, declared) in &mesh.services {
            let mut assigned = declared.nodes.clone();
            assigned.retain(|node| nodes.contains_key(node));
            if name.as_str() == FIREWALL_SERVICE || (assigned.is_empty() && !is_whole_mesh) {
                continue;
            }
            let service = self.services.entry(name.clone()).or_default();
            service.assigned = assigned;
            if service.versions.is_empty() {
                service.providers.extend(declared.consumes.keys().cloned());
            }
        }
    }

    fn add_urls(&mut self, mesh: &Mesh) {
        for route in mesh.routes() {
            if let Some(service) = self.services.get_mut(&route.service) {
                service.urls.extend(route.urls());
            }
        }
    }
}

/// Whether a send leaves the service as an earlier one delivered it.
fn is_carried_over(status: &NodeStatus, name: &ServiceName) -> bool {
    status.waits.contains_key(name)
        || status.revoked.contains(name)
        || status.keeps.contains_key(name)
}

impl ServiceOverview {
    fn add_instance(&mut self, node: &NodeName, version: DeployedVersion) {
        let position = self
            .versions
            .partition_point(|deployed| deployed.version > version);
        match self.versions.get_mut(position) {
            Some(known) if known.version == version => _ = known.nodes.insert(node.clone()),
            _ => {
                let nodes = BTreeSet::from([node.clone()]);
                self.versions
                    .insert(position, VersionOverview { version, nodes });
            }
        }
    }
}
