//! The `persist` lists that the machines have.

use std::collections::{BTreeMap, BTreeSet};

use super::detection::instances;
use crate::mesh::Mesh;
use crate::mesh::persist::PersistentPath;
use crate::state::deployed::Deployed;
use crate::state::persist;
use crate::store::{State, Store, StoreError};
use crate::types::{Digest, NodeName, ReleasePath, ServiceName};

pub(crate) fn is_within(path: &str, persistent: &str) -> bool {
    path.strip_prefix(persistent)
        .is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// The shortest list that covers all of `paths`.
pub(crate) fn merged<'a>(paths: impl Iterator<Item = &'a PersistentPath>) -> Vec<PersistentPath> {
    let mut merged: Vec<PersistentPath> = Vec::new();
    // A directory sorts before the paths inside it.
    for path in paths.collect::<BTreeSet<_>>() {
        let mut outer = merged.iter().map(|other| other.path.as_str());
        if !outer.any(|outer| is_within(path.path.as_str(), outer)) {
            merged.push(path.clone());
        }
    }
    merged
}

pub(super) fn parse_path(text: &str) -> Option<PersistentPath> {
    let directory = text.strip_suffix('/');
    Some(PersistentPath {
        path: ReleasePath::new(directory.unwrap_or(text)).ok()?,
        is_directory: directory.is_some(),
    })
}

fn parse(list: &[u8]) -> Vec<PersistentPath> {
    let declared = persist::as_declared(&String::from_utf8_lossy(list));
    declared
        .iter()
        .filter_map(|text| parse_path(text))
        .collect()
}

/// By service and machine. The paths of an unsettled send count too, and so do those of a service that has left.
#[derive(Debug, Default)]
pub(crate) struct DeployedPaths(BTreeMap<ServiceName, BTreeMap<NodeName, Vec<PersistentPath>>>);

impl DeployedPaths {
    /// Reads only the lists that differ from the declared ones.
    pub fn load(
        mesh: &Mesh,
        state: &State,
        record: &Deployed,
        store: &mut dyn Store,
    ) -> Result<Self, StoreError> {
        let mut lists = BTreeMap::new();
        for service in mesh.services.values() {
            if !service.persist.is_empty() {
                let text = persist::render(&service.persist, service.owner.as_ref());
                lists.insert(Digest::of(text.as_bytes()), service.persist.clone());
            }
        }
        // Searching a release unpacks its list of files.
        let records = &state.deployments.data;
        let may_have_paths = |name: &ServiceName| {
            let declared = mesh.services.get(name);
            declared.is_none_or(|service| !service.persist.is_empty())
                || records.services.contains_key(name)
                || records.edits.iter().any(|record| record.service == *name)
        };
        let mut deployed = Self::default();
        for (node, machine) in &state.fleet {
            let services = machine.releases().flat_map(|release| &release.services);
            for (name, held) in services.filter(|(name, _)| may_have_paths(name)) {
                let Some(digest) = held.command(name, persist::FILE).map(|file| file.sha256) else {
                    continue;
                };
                let paths = match lists.get(&digest) {
                    Some(paths) => paths.clone(),
                    None => parse(&store.content(&digest)?.unwrap_or_default()),
                };
                let machines = deployed.0.entry(name.clone()).or_default();
                let known = machines.entry(node.clone()).or_default();
                *known = merged(known.iter().chain(&paths));
                lists.insert(digest, paths);
            }
        }
        for (name, slot) in &record.services {
            let Some(service) = slot.deployed.as_ref().map(|entry| &entry.service) else {
                continue;
            };
            if !service.persist.is_empty() && instances(&state.fleet, name).next().is_none() {
                let nodes = service.nodes.iter();
                let machines = nodes.map(|node| (node.clone(), service.persist.clone()));
                deployed.0.entry(name.clone()).or_insert(machines.collect());
            }
        }
        Ok(deployed)
    }

    pub(super) fn of(
        &self,
        name: &ServiceName,
    ) -> impl Iterator<Item = (&NodeName, &Vec<PersistentPath>)> + use<'_> {
        self.0.get(name).into_iter().flatten()
    }

    /// The paths of all machines.
    pub(super) fn all_of(&self, name: &ServiceName) -> Vec<PersistentPath> {
        merged(self.of(name).flat_map(|(_, paths)| paths))
    }
}
