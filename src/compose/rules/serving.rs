//! Rule 8, serving: the machines in `mesh.services.NAME.serving`.
//!
//! A machine enters the list when it has acknowledged the service, and leaves it when it is due to lose the service.
//! A release has a marker file for each entry that its templates read, and the service stays while a marker exists.

use std::collections::{BTreeMap, BTreeSet};

use super::services::is_kept_there;
use crate::compose::World;
use crate::state::sent::Machine;
use crate::types::{Digest, NodeName, ServiceName};

/// The serving machines of each declared service, sorted.
pub(crate) type ServingLists = BTreeMap<ServiceName, Vec<NodeName>>;

/// By service and machine: the services whose files list that machine.
pub(crate) type Listings = BTreeMap<(ServiceName, NodeName), BTreeSet<ServiceName>>;

/// The start of a marker's name in `commands/NAME/`.
pub(crate) const MARKER_PREFIX: &str = "serving.";

/// The name of a marker, which is also its content.
pub(crate) fn marker(service: &ServiceName, node: &NodeName) -> String {
    format!("{MARKER_PREFIX}{service}.{node}")
}

/// Whether the store has no answer from the machine about its services.
fn is_unseen(machine: &Machine) -> bool {
    machine.sent.is_none() && machine.token.is_none() && machine.former.is_empty()
}

/// Whether the declared machine `node` is known to have `service`.
pub(crate) fn has_acknowledged(world: &World<'_>, service: &ServiceName, node: &NodeName) -> bool {
    world.mesh.nodes.contains_key(node)
        && world.machine(node).surely_holds(service)
        && !world.is_elsewhere(node)
}

pub(crate) fn lists(world: &World<'_>) -> ServingLists {
    let mut lists = ServingLists::new();
    for (name, service) in &world.mesh.services {
        let serves = |node: &&NodeName| {
            let machine = world.machine(node);
            if is_unseen(machine) {
                // After a take-over of only the proxy, its configuration is the one record of the other machines.
                return !listed_by(world, name, node).is_empty();
            }
            has_acknowledged(world, name, node)
                && (service.nodes.contains(*node) || is_kept_there(world, name, node))
        };
        let nodes: BTreeSet<_> = service
            .nodes
            .iter()
            .chain(world.uses.holders(name))
            .collect();
        let serving = nodes.into_iter().filter(serves).cloned().collect();
        lists.insert(name.clone(), serving);
    }
    lists
}

/// The assigned services that may list `node` as serving `service`. Known only if the machine is unassigned or unseen.
pub(crate) fn listed_by(
    world: &World<'_>,
    service: &ServiceName,
    node: &NodeName,
) -> BTreeSet<ServiceName> {
    let listings = world.listings.get_or_init(|| listings(world));
    if listings.is_empty() {
        return BTreeSet::new();
    }
    let readers = listings.get(&(service.clone(), node.clone()));
    readers.cloned().unwrap_or_default()
}

fn listings(world: &World<'_>) -> Listings {
    let leaving = world.fleet.iter().flat_map(|(node, machine)| {
        let held = machine.services().map(move |(name, _)| (name, node));
        held.filter(|(name, node)| !world.is_assigned(name, node))
    });
    let unknown = world.mesh.services.iter().flat_map(|(name, service)| {
        let assigned = service.nodes.iter().map(move |node| (name, node));
        assigned.filter(|(_, node)| is_unseen(world.machine(node)))
    });
    // Markers are found by their digest, which needs no unpacking of file lists.
    let markers: BTreeMap<Digest, (&ServiceName, &NodeName)> = (leaving.chain(unknown))
        .map(|(name, node)| (Digest::of(marker(name, node).as_bytes()), (name, node)))
        .collect();
    let mut listings = Listings::new();
    for (node, machine) in world.fleet.iter().filter(|_| !markers.is_empty()) {
        for (reader, held) in machine.possible() {
            if !world.is_assigned(reader, node) || world.is_lost_balancer(node) {
                continue;
            }
            for digest in held.files.digests() {
                if let Some((service, listed)) = markers.get(&digest) {
                    let key = (ServiceName::clone(service), NodeName::clone(listed));
                    listings.entry(key).or_default().insert(reader.clone());
                }
            }
        }
    }
    listings
}
