//! Suggests `follows` for services that share a source with a migrating one.

use std::collections::BTreeSet;

use camino::Utf8Path;

use crate::compose::sources::source_paths;
use crate::mesh::{Loaded, Mesh, Service};
use crate::types::ServiceName;

pub(super) fn missing(loaded: &Loaded) -> Vec<String> {
    let mesh = &loaded.mesh;
    let migrates = |service: &&Service| {
        let policy = loaded.mesh.policies.get(&service.name);
        policy.is_some_and(|policy| policy.migrate.is_some())
    };
    let mut notes = Vec::new();
    for leader in mesh.services.values().filter(migrates) {
        let shared: BTreeSet<&Utf8Path> = source_paths(leader).collect();
        // Following a service that waits for this one would be a cycle.
        let mut excluded = providers(mesh, leader);
        excluded.extend(mesh.leaders(&leader.name));
        for service in mesh.services.values().filter(|service| !migrates(service)) {
            let name = &service.name;
            if service.follows.is_none()
                && !excluded.contains(name)
                && let Some(path) = source_paths(service).find(|path| shared.contains(path))
            {
                notes.push(format!(
                    "{name} shares the source {path} with {0}, which has `migrate`: add `follows = \"{0}\"` to \
                     {name}, so that all its changes wait for the migration and it rolls back with {0}",
                    leader.name
                ));
            }
        }
    }
    notes
}

/// The providers that `service` waits for, directly or not.
fn providers<'a>(mesh: &'a Mesh, service: &'a Service) -> BTreeSet<&'a ServiceName> {
    let (mut found, mut pending) = (BTreeSet::new(), vec![service]);
    while let Some(next) = pending.pop() {
        for (name, consumption) in &next.consumes {
            if consumption.wait && found.insert(name) {
                pending.extend(mesh.services.get(name));
            }
        }
    }
    found
}
