//! The targets of `grid exec`, and the secrets to redact from its output.

use std::collections::BTreeSet;

use crate::compose::sources::Sources;
use crate::delivery::{Secrets, Target};
use crate::mesh::Mesh;
use crate::store::State;
use crate::types::{NodeName, SecretName, ServiceName};

pub(crate) fn targets(mesh: &Mesh, nodes: &BTreeSet<NodeName>) -> Vec<Target> {
    let declared = nodes.iter().filter_map(|node| mesh.nodes.get(node));
    declared.map(|node| Target::new(mesh, node)).collect()
}

/// One of `nodes` for a command of `service`: preferably one that has the service, and is not on hold.
pub(crate) fn best_machine<'a>(
    mesh: &Mesh,
    state: &State,
    service: &ServiceName,
    nodes: &'a BTreeSet<NodeName>,
) -> Option<&'a NodeName> {
    nodes.iter().min_by_key(|node| {
        let held = state
            .fleet
            .get(*node)
            .and_then(|machine| machine.holds(service));
        let is_assigned = mesh
            .services
            .get(service)
            .is_some_and(|service| service.nodes.contains(*node));
        let is_on_hold = mesh
            .nodes
            .get(*node)
            .is_some_and(|node| node.hold.is_some());
        (held.is_none(), !is_assigned, is_on_hold)
    })
}

/// Every secret that the controller knows, and the names of the declared ones that cannot be read.
pub(crate) fn secrets(
    mesh: &Mesh,
    state: &State,
    sources: &dyn Sources,
) -> (Secrets, Vec<SecretName>) {
    let accounts = state
        .provisions
        .iter()
        .flat_map(|(_, provision)| provision.generations());
    let mut all: Vec<_> = accounts.map(|account| account.secret.clone()).collect();
    let sites = mesh
        .nodes
        .keys()
        .filter_map(|node| state.identities.of(node));
    all.extend(
        sites
            .flat_map(|site| site.generations())
            .filter_map(|site| site.key.pem().ok()),
    );
    all.extend(state.identities.authorities().swim.secrets());
    let mut unreadable = Vec::new();
    all.extend(state.provisions.secrets.values().cloned());
    for (name, source) in &mesh.secrets {
        if matches!(source, crate::mesh::SecretSource::Generated(_)) {
            continue;
        }
        match sources.secret(name) {
            Ok(secret) => all.push(secret),
            Err(_) => unreadable.push(name.clone()),
        }
    }
    (Secrets::new(all), unreadable)
}
