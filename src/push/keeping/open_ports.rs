//! Names the ports that were deployed open, until `firewall` is set either way.

use std::collections::BTreeSet;

use super::refusals::{Effect, Refusal};
use crate::compose::World;
use crate::compose::firewall::undecided_ports;
use crate::mesh::Service;
use crate::types::FindingKind;
use crate::types::text::{list, short_list};

pub(super) fn find(world: &World<'_>) -> Vec<Refusal> {
    let services = world.mesh.services.values();
    services
        .filter_map(|service| refusal(world, service))
        .collect()
}

fn refusal(world: &World<'_>, service: &Service) -> Option<Refusal> {
    let (mut ports, mut nodes) = (BTreeSet::new(), Vec::new());
    for node in world.mesh.machines_of(service) {
        let open = undecided_ports(world, node, service);
        nodes.extend((!open.is_empty()).then_some(&node.name));
        ports.extend(open);
    }
    let value = if service.broker_ports().is_empty() {
        "true"
    } else {
        "{ brokers = true }"
    };
    (!ports.is_empty()).then(|| Refusal {
        service: service.name.clone(),
        effect: Effect::Delivers,
        kind: FindingKind::Access,
        message: format!("ports open to every network: {} ({} on {})", list(ports), service.name, short_list(nodes)),
        remedy: format!("set `firewall = {value}` in [defaults] to close them, or `firewall = false` to keep them open"),
    })
}
