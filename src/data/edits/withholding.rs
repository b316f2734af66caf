//! Puts the deployed values in place of the edits that wait without their service.

use std::collections::BTreeSet;

use super::detection::instances;
use super::paths::{merged, parse_path};
use crate::mesh::Mesh;
use crate::state::edits::{Edit, EditRecord};
use crate::state::sent::Fleet;
use crate::types::{NodeName, ServiceName, is_loopback};

/// Takes a further machine, or the move of a broker, out of `mesh`.
pub(crate) fn withhold_placement(mesh: &mut Mesh, fleet: &Fleet, record: &EditRecord) {
    match (&record.edit, mesh.services.get_mut(&record.service)) {
        (Edit::Machine { node }, Some(service)) => _ = service.nodes.remove(node),
        (Edit::Broker { node }, _) => keep_broker(mesh, fleet, &record.service, node),
        _ => {}
    }
}

pub(crate) fn add_dropped_paths<'a>(
    mesh: &mut Mesh,
    records: impl Iterator<Item = &'a EditRecord>,
) {
    for record in records {
        if let Edit::Path { path, .. } = &record.edit
            && let Some(service) = mesh.services.get_mut(&record.service)
        {
            let path = parse_path(path);
            service.persist = merged(service.persist.iter().chain(&path));
        }
    }
}

/// Gives the deployed service `name` the `persist` entries that end the wait of its departure.
pub(crate) fn add_awaited_paths(
    mesh: &mut Mesh,
    declared: &Mesh,
    name: &ServiceName,
    records: &[EditRecord],
) {
    for record in records.iter().filter(|record| record.waits()) {
        if let Edit::Departure { holder, .. } = &record.edit
            && holder == name
            && let Some(wanted) = declared.services.get(&record.service)
            && let Some(service) = mesh.services.get_mut(name)
        {
            service.persist = merged(service.persist.iter().chain(&wanted.persist));
        }
    }
}

/// The consumers of a broker on a loopback address cannot leave its machine either.
fn keep_broker(mesh: &mut Mesh, fleet: &Fleet, name: &ServiceName, node: &NodeName) {
    let held = fleet.get(node).and_then(|machine| machine.holds(name));
    let endpoint = held.and_then(|held| held.endpoint.as_ref());
    let is_local = endpoint.is_some_and(|endpoint| is_loopback(&endpoint.host));
    for service in mesh.services.values_mut() {
        let is_broker = service.name == *name;
        let is_tied = is_local && service.consumes.contains_key(name) && !service.nodes.is_empty();
        if !is_broker && !is_tied {
            continue;
        }
        let machines = instances(fleet, &service.name).map(|(node, _)| node.clone());
        let mut machines: BTreeSet<_> = machines.collect();
        machines.retain(|node| mesh.nodes.contains_key(node));
        if is_broker {
            // An interrupted push may have installed the new broker, which no consumer uses yet.
            machines.retain(|node| !service.nodes.contains(node));
        }
        service.nodes = machines;
        if let Some(provides) = service.provides.as_mut().filter(|_| is_broker) {
            provides.host = endpoint.map(|endpoint| endpoint.host.clone());
            provides.port = endpoint.map_or(provides.port, |endpoint| endpoint.port);
        }
    }
}
