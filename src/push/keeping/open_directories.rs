//! Records the mode of each service's directory, and names those that were deployed open until `private` is set.

use std::collections::BTreeMap;

use super::refusals::{Effect, Refusal};
use crate::compose::World;
use crate::compose::render::private_directories::is_private_by_default;
use crate::mesh::{Mesh, Service};
use crate::push::stored_state::StoredState;
use crate::state::health::DirectoryMode;
use crate::types::{FindingKind, ServiceName};

/// Precedes the sends, so that all machines of a new service agree even if the push is killed.
pub(super) fn record(mesh: &Mesh, state: &mut StoredState<'_>) {
    let known = &state.deployments.health.directories;
    let is_deployed = |name: &&ServiceName| {
        let mut machines = state.fleet.values();
        state.record.entry(name).is_some() || machines.any(|machine| machine.holds(name).is_some())
    };
    let mode = |service: &Service| match service.is_private {
        Some(true) => Some(DirectoryMode::Private),
        Some(false) => Some(DirectoryMode::Open),
        None => {
            let mut names = std::iter::once(&service.name).chain(&service.renamed_from);
            match names.find(is_deployed) {
                Some(name) => known.get(name).copied(),
                None => is_private_by_default(mesh, service).then_some(DirectoryMode::Private),
            }
        }
    };
    let undeclared = known
        .iter()
        .filter(|(name, _)| !mesh.services.contains_key(*name) && is_deployed(name));
    let mut modes: BTreeMap<_, _> = undeclared
        .map(|(name, mode)| (name.clone(), *mode))
        .collect();
    for service in mesh.services.values() {
        modes.extend(mode(service).map(|mode| (service.name.clone(), mode)));
    }
    state.edit_health(|health| health.directories = modes);
}

pub(super) fn find(world: &World<'_>) -> Vec<Refusal> {
    let is_undecided = |service: &&Service| {
        world.deployments.health.directories.get(&service.name) == Some(&DirectoryMode::Open)
            && service.is_private.is_none()
            && !service.nodes.is_empty()
            && is_private_by_default(world.mesh, service)
    };
    let services = world.mesh.services.values().filter(is_undecided);
    let refusals = services.map(|Service { name, .. }| Refusal {
        service: name.clone(),
        effect: Effect::Delivers,
        kind: FindingKind::Access,
        message: format!("the directory and data of {name} are readable by every user of its machines"),
        remedy: format!(
            "set `private = true` in [services.{name}] to close them, or `private = false` if another user's program reads them"
        ),
    });
    refusals.collect()
}
