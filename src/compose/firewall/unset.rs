//! Without the key `firewall`, a machine closes each port that is new on it. A port that was deployed open may have
//! clients that grid does not know, so it stays open until the operator decides.
//!
//! A release with a firewall has a marker for each such port. In any other release, all ports are open.

use std::collections::BTreeSet;

use super::ports::{self, Port};
use crate::compose::World;
use crate::mesh::firewall::FIREWALL_SERVICE;
use crate::mesh::{Node, Service};
use crate::state::manifest::ServiceManifest;
use crate::state::steps::OVERLAP;
use crate::types::{ServiceName, is_loopback};

pub(super) fn open_marker(number: u16) -> String {
    format!("open.{number}")
}

/// Leaves the ports to close in `ports`, and returns those that stay open.
pub(super) fn keep_open(
    world: &World<'_>,
    node: &Node,
    ports: &mut BTreeSet<Port>,
) -> BTreeSet<u16> {
    let closed = recorded_numbers(world, node);
    let can_close = world.services_on(&node.name).any(Service::needs_systemd);
    let is_new = |port: &Port| !closed.contains(&port.number) && is_new(world, node, port);
    let (mut open, mut closing) = (BTreeSet::new(), closed.clone());
    for port in ports.iter() {
        if can_close && is_new(port) {
            closing.insert(port.number);
        } else if !closed.contains(&port.number) && is_open(world, node, port.number) {
            open.insert(port.number);
        }
    }
    ports.retain(|port| closing.contains(&port.number));
    open
}

pub(super) fn recorded_numbers(world: &World<'_>, node: &Node) -> BTreeSet<u16> {
    let recorded = ports::recorded(world.machine(&node.name));
    recorded.map(|port| port.number).collect()
}

/// Whether a declared service brings `port` to the machine, or to its network.
pub(super) fn is_new(world: &World<'_>, node: &Node, port: &Port) -> bool {
    let service = world.mesh.services.get(&port.service);
    service.is_some_and(|service| {
        let is_deployed = world.machine(&node.name).holds(&service.name).is_some();
        let is_private = !service.network_ports(node).contains(&port.number);
        service.nodes.contains(&node.name)
            && !(is_deployed && is_private)
            && !is_open(world, node, port.number)
    })
}

/// Whether the machine may have a release that leaves the port open to the network.
fn is_open(world: &World<'_>, node: &Node, number: u16) -> bool {
    let held = || world.machine(&node.name).possible();
    match held().find(|(name, _)| name.as_str() == FIREWALL_SERVICE) {
        Some((name, firewall)) => firewall.command(name, &open_marker(number)).is_some(),
        None => held().any(|(name, held)| {
            serves_web(world, name, held, number) || provides(world, name, held, number)
        }),
    }
}

fn serves_web(world: &World<'_>, name: &ServiceName, held: &ServiceManifest, number: u16) -> bool {
    let Some(last) = held.web_port(name) else {
        return false;
    };
    // A release names only the last of the ports of `overlap`.
    let declared = world.mesh.services.get(name);
    last == number
        || (held.command(name, OVERLAP.name).is_some()
            && declared.is_some_and(|service| service.web_ports().contains(&number)))
}

fn provides(world: &World<'_>, name: &ServiceName, held: &ServiceManifest, number: u16) -> bool {
    let endpoint = held.endpoint.as_ref();
    if held.provides.is_none() || endpoint.is_some_and(|endpoint| is_loopback(&endpoint.host)) {
        return false;
    }
    if let Some(port) = held.callee_port(name) {
        return port == number;
    }
    // Only its consumers' releases name the port of a server.
    let mut consumers = world.bound_to(name).peekable();
    if consumers.peek().is_some() {
        return consumers.any(|(consumer, held)| held.is_told_port(consumer, name, number));
    }
    let declared = world.mesh.services.get(name);
    let declared = declared.and_then(|service| service.provides.as_ref());
    declared.is_some_and(|provides| provides.port == number)
}

/// The ports of `service` that stay open on `node` only because the key is not set.
pub(crate) fn undecided_ports(world: &World<'_>, node: &Node, service: &Service) -> BTreeSet<u16> {
    let mut ports = service.network_ports(node);
    if ports.is_empty()
        || node.firewall.is_some()
        || !world.services_on(&node.name).any(Service::needs_systemd)
    {
        return BTreeSet::new();
    }
    let rules = super::Rules::of(world, &node.name);
    for closed in rules.iter().flat_map(|rules| &rules.ports) {
        ports.remove(&closed.number);
    }
    ports
}
