//! Decides which of a machine's ports are closed. A port that was open before may have clients that grid does not know,
//! so it stays open until the operator decides.
//!
//! A release with a firewall has a marker for each port that stays open. In any other release, all ports are open.

use std::collections::{BTreeMap, BTreeSet};

use super::ports::{self, Port, PortKind};
use crate::compose::World;
use crate::mesh::firewall::FIREWALL_SERVICE;
use crate::mesh::{Node, Service};
use crate::state::manifest::{Manifest, ServiceManifest};
use crate::state::release::{DefaultPort, OnListener};
use crate::state::steps::OVERLAP;
use crate::types::{ServiceName, is_loopback};

pub(super) fn open_marker(number: u16) -> String {
    format!("open.{number}")
}

#[derive(Default)]
pub(super) struct Decisions {
    pub closed: BTreeSet<Port>,
    /// The ports that stay open only because no key covers them.
    pub undecided: BTreeSet<Port>,
    pub public: BTreeSet<u16>,
}

impl Decisions {
    pub fn of(world: &World<'_>, node: &Node) -> Self {
        if (node.firewall.as_ref()).is_some_and(|firewall| !firewall.is_enabled) {
            return Self::default();
        }
        let mut ports = ports::select(world, node);
        let stated = stated_numbers(world, node, &ports);
        let recorded = recorded_numbers(world, node);
        let can_close = world.services_on(&node.name).any(Service::needs_systemd);
        let (mut closing, mut undecided) = (BTreeSet::new(), BTreeSet::new());
        for port in &ports {
            let closes = if let Some(is_public) = stated.get(&port.number) {
                !is_public
            } else if recorded.contains(&port.number) && !was_found_open(world, node, port) {
                true
            } else if is_open(world, node, port) {
                // The search for clients would miss the nightly ones of a database.
                let needs_own_key = port.kind.has_accounts() && is_assigned(world, node, port);
                let closes = node.firewall.is_some() && !needs_own_key;
                undecided.extend((!closes).then(|| port.clone()));
                closes
            } else {
                node.firewall.is_some() || (can_close && is_new(world, node, port))
            };
            closing.extend(closes.then_some(port.number));
        }
        // Several services may have had one port.
        closing.retain(|number| undecided.iter().all(|port| port.number != *number));
        ports.retain(|port| closing.contains(&port.number));
        let public = stated.into_iter().filter(|(_, is_public)| *is_public);
        Self {
            closed: ports,
            undecided,
            public: public.map(|(number, _)| number).collect(),
        }
    }

    pub fn open_numbers(&self) -> BTreeSet<u16> {
        let undecided = self.undecided.iter().map(|port| port.number);
        undecided.chain(self.public.iter().copied()).collect()
    }
}

fn is_assigned(world: &World<'_>, node: &Node, port: &Port) -> bool {
    let service = world.mesh.services.get(&port.service);
    service.is_some_and(|service| service.nodes.contains(&node.name))
}

/// Whether each port of a provider with `public` or `brokers` is public.
fn stated_numbers(world: &World<'_>, node: &Node, ports: &BTreeSet<Port>) -> BTreeMap<u16, bool> {
    let mut stated = BTreeMap::new();
    for port in ports.iter().filter(|port| port.kind != PortKind::Web) {
        let service = world.mesh.services.get(&port.service);
        let is_public = service.and_then(|service| service.is_public_on(node));
        // A server that a public provider has left does not reopen.
        if let Some(is_public) = is_public
            && (!is_public || is_assigned(world, node, port))
        {
            // `public` is meant for clients. Only `brokers = false` opens the ports of Erlang.
            let stays_closed = port.kind == PortKind::Cluster
                && service.is_some_and(|service| service.is_public.is_some())
                && !is_open(world, node, port);
            let is_public = is_public && !stays_closed;
            // Two providers of one server may disagree.
            *stated.entry(port.number).or_insert(is_public) &= is_public;
        }
    }
    stated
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
        // Only a server with its own configuration may listen on more than its loopback `host`.
        let is_local = (service.setup.has_loopback_server && service.setup.secures_server)
            || !service.network_ports(node).contains(&port.number);
        service.nodes.contains(&node.name)
            && !(is_deployed && is_local)
            && !is_open(world, node, port)
    })
}

/// The store's record outlasts the machine. A recovery may replace that by one with another name.
fn was_found_open(world: &World<'_>, node: &Node, port: &Port) -> bool {
    let is_replacement = || {
        world.mesh.recorded.is_whole_mesh
            && world.machine(&node.name).holds(&port.service).is_none()
    };
    let mut found = world.deployments.health.open_ports.iter();
    found.any(|(service, other, number)| {
        (service, *number) == (&port.service, port.number)
            && (*other == node.name || is_replacement())
    })
}

/// Whether the port is, or may be, open to the network.
fn is_open(world: &World<'_>, node: &Node, port: &Port) -> bool {
    let (number, held) = (port.number, || world.machine(&node.name).possible());
    let is_shown = match held().find(|(name, _)| name.as_str() == FIREWALL_SERVICE) {
        // Without the key, the machine examines the port of a waiting service again.
        Some((name, firewall)) => {
            firewall.command(name, &open_marker(number)).is_some()
                && (node.firewall.is_some() || has_arrived(world, node, &port.service))
        }
        None => held().any(|(name, held)| {
            serves_web(world, name, held, number) || provides(world, name, held, number)
        }),
    };
    is_shown || was_found_open(world, node, port) || is_unmarked_server(world, node, port)
}

fn has_arrived(world: &World<'_>, node: &Node, name: &ServiceName) -> bool {
    let declared = world.mesh.services.get(name).into_iter();
    let mut names = declared
        .flat_map(|service| &service.renamed_from)
        .chain([name]);
    names.any(|name| world.machine(&node.name).holds(name).is_some())
}

/// Whether the port is that of a deployed database or broker of which the firewall has no record.
fn is_unmarked_server(world: &World<'_>, node: &Node, port: &Port) -> bool {
    let (machine, name) = (world.machine(&node.name), &port.service);
    let Some(service) = world.mesh.services.get(name) else {
        return false;
    };
    let mut names = std::iter::once(name).chain(&service.renamed_from);
    let Some((name, held)) = names.find_map(|name| Some((name, machine.holds(name)?))) else {
        return false;
    };
    let is_marked = |marked: Port| marked.service == *name && marked.kind.has_accounts();
    port.kind.has_accounts()
        && held.provides.is_some()
        && (service.broker_ports().contains(&port.number)
            || provides(world, name, held, port.number))
        && !ports::recorded(machine).any(is_marked)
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

/// A declared port that stays open only because no key covers it.
pub(crate) struct UndecidedPort {
    pub number: u16,
    pub service: ServiceName,
    /// Whether it belongs to a database or a broker, which `firewall = true` does not close.
    pub has_accounts: bool,
}

/// Leaves out the machines that may lack root or systemd.
pub(crate) fn undecided_ports(world: &World<'_>, node: &Node) -> Vec<UndecidedPort> {
    if !node.has_firewall(world.services_on(&node.name)) {
        return Vec::new();
    }
    let is_declared = |port: &Port| {
        let service = world.mesh.services.get(&port.service);
        service.is_some_and(|service| {
            service.nodes.contains(&node.name) && service.network_ports(node).contains(&port.number)
        })
    };
    let ports = Decisions::of(world, node).undecided.into_iter();
    let ports = ports.filter(is_declared).map(|port| UndecidedPort {
        number: port.number,
        has_accounts: port.kind.has_accounts(),
        service: port.service,
    });
    ports.collect()
}

/// The ports that `release` closes although no key asks for that.
pub(in crate::compose) fn default_ports(
    world: &World<'_>,
    node: &Node,
    release: &Manifest,
) -> Vec<DefaultPort> {
    let machine = world.machine(&node.name);
    let mut ports: BTreeSet<_> = ports::of_release(release).collect();
    let stated = stated_numbers(world, node, &ports);
    // `firewall = true` does not cover a deployed server, whose own configuration may have opened it.
    let is_deployed_server =
        |port: &Port| port.kind.has_accounts() && has_arrived(world, node, &port.service);
    ports.retain(|port| {
        !stated.contains_key(&port.number) && (node.firewall.is_none() || is_deployed_server(port))
    });

    let sent = machine.sent.iter();
    let closed: BTreeSet<_> = sent
        .flat_map(|sent| ports::of_release(&sent.manifest))
        .map(|port| port.number)
        .collect();
    let ports = ports.into_iter().map(|port| {
        // Any other service fails by itself if its port is taken. A recovery, a rollback or a return never waits.
        let is_new_server = port.kind.has_accounts()
            && release.services.contains_key(&port.service)
            && !has_arrived(world, node, &port.service)
            && !world.mesh.recorded.is_whole_mesh;
        let on_listener = if closed.contains(&port.number) {
            OnListener::Closes
        } else if is_new_server {
            OnListener::Refuses
        } else {
            OnListener::StaysOpen
        };
        DefaultPort {
            number: port.number,
            service: port.service,
            on_listener,
        }
    });
    ports.collect()
}
