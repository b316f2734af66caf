//! Records and names the ports that were open before the firewall came, until the operator has decided on them.

use std::collections::{BTreeMap, BTreeSet};

use super::refusals::{Effect, Refusal};
use crate::compose::World;
use crate::compose::firewall::undecided_ports;
use crate::mesh::Mesh;
use crate::push::stored_state::StoredState;
use crate::types::FindingKind;
use crate::types::text::{list, short_list};

/// The record lets a recovery or a return keep a port open. A service that has not arrived is examined again.
pub(super) fn record(mesh: &Mesh, state: &mut StoredState<'_>) {
    let world = state.world(mesh);
    let mut ports = BTreeSet::new();
    for node in mesh.nodes.values() {
        let undecided = undecided_ports(&world, node).into_iter();
        ports.extend(undecided.map(|port| (port.service, node.name.clone(), port.number)));
    }
    drop(world);
    // A machine that is lost and no longer declared may yet be replaced.
    let known = state.deployments.health.open_ports.iter();
    ports.extend(
        known
            .filter(|(_, node, _)| !mesh.nodes.contains_key(node))
            .cloned(),
    );
    ports.retain(|(name, node, _)| {
        let mut instances = state.record.deployed.instances(name);
        let machine = state.fleet.get(node);
        instances.any(|(other, _)| other == node)
            || machine.is_some_and(|machine| machine.holds(name).is_some())
    });
    state.edit_health(|health| health.open_ports = ports);
}

pub(super) fn find(world: &World<'_>) -> Vec<Refusal> {
    let mut groups = BTreeMap::<_, (BTreeSet<_>, BTreeSet<_>)>::new();
    for node in world.mesh.nodes.values() {
        for port in undecided_ports(world, node) {
            let (ports, nodes) = groups.entry((port.service, port.has_accounts)).or_default();
            ports.insert(port.number);
            nodes.insert(&node.name);
        }
    }
    let refusals = groups.into_iter().map(|((name, has_accounts), (ports, nodes))| Refusal {
        effect: Effect::Delivers,
        kind: FindingKind::Access,
        message: format!("ports open to every network: {} ({name} on {})", list(ports), short_list(nodes)),
        remedy: if has_accounts {
            format!(
                "list any clients outside the mesh in `firewall.allow`, and set `provides.public = false` in \
                 [services.{name}]; or set `provides.public = true` to keep them open"
            )
        } else {
            "set `firewall = true` in [defaults] to close them, or `firewall = false` to keep them open".to_owned()
        },
        service: name,
    });
    refusals.collect()
}
