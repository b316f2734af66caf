//! Selects the ports that a machine closes. A port is closed before its service starts, and while anything that grid
//! started may listen on it.
//!
//! Each port has a marker in the release, since a service that stays may no longer be declared.

use std::collections::BTreeSet;
use std::ops::Range;

use crate::compose::World;
use crate::mesh::firewall::{BROKER_CLUSTER_PORTS, FIREWALL_SERVICE, is_closable};
use crate::mesh::{Mesh, Node, Signals};

use crate::state::sent::{Fleet, Machine};

use crate::types::ServiceName;

/// The ports that grid chooses for `web`.
const DERIVED_PORTS: Range<u16> = 20_000..32_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum PortKind {
    Database,
    Web,
    /// Only the machines of one broker connect to it.
    Cluster,
    /// The port of a provider without accounts.
    Callee,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Port {
    pub number: u16,
    pub kind: PortKind,
    pub service: ServiceName,
}

impl Port {
    fn new(number: u16, kind: PortKind, service: &ServiceName) -> Self {
        Self {
            number,
            kind,
            service: service.clone(),
        }
    }

    pub fn marker(&self) -> String {
        let kind = match self.kind {
            PortKind::Database => "database",
            PortKind::Web => "web",
            PortKind::Cluster => "cluster",
            PortKind::Callee => "callee",
        };
        format!("port.{kind}.{}.{}", self.number, self.service)
    }

    fn parse(marker: &str) -> Option<Self> {
        let mut words = marker.strip_prefix("port.")?.splitn(3, '.');
        let kind = match words.next()? {
            "database" => PortKind::Database,
            "web" => PortKind::Web,
            "cluster" => PortKind::Cluster,
            "callee" => PortKind::Callee,
            _ => return None,
        };
        let number = words.next()?.parse().ok()?;
        Some(Self::new(
            number,
            kind,
            &ServiceName::new(words.next()?).ok()?,
        ))
    }
}

/// The ports that the machine may have closed already.
pub(super) fn recorded(machine: &Machine) -> impl Iterator<Item = Port> {
    let firewalls = machine
        .possible()
        .filter(|(name, _)| name.as_str() == FIREWALL_SERVICE);
    firewalls
        .flat_map(|(_, held)| held.command_names(FIREWALL_SERVICE))
        .filter_map(Port::parse)
}

/// The number and the service of a callee's port, from the name of its marker.
pub(crate) fn callee_port_of(marker: &str) -> Option<(u16, ServiceName)> {
    let port = Port::parse(marker).filter(|port| port.kind == PortKind::Callee)?;
    Some((port.number, port.service))
}

fn has_callee(world: &World<'_>, node: &Node, name: &ServiceName) -> bool {
    let mut held = world.machine(&node.name).possible();
    let declared = world.mesh.services.get(name);
    declared.is_some_and(|service| service.traits().is_callee && service.nodes.contains(&node.name))
        || held.any(|(other, held)| other == name && held.is_callee())
}

/// Whether the declaration gives a callee's port to a service on `node`, or to the site daemon.
fn is_declared(world: &World<'_>, node: &Node, port: &Port) -> bool {
    let number = port.number;
    let is_local = |host: &str| host == node.host() || crate::types::is_loopback(host);
    let mut site_ports = world.mesh.signals.iter().flat_map(Signals::network_ports);
    let has_service = world.services_on(&node.name).any(|service| {
        let published = service
            .application
            .network()
            .and_then(|network| network.publish);
        let mut processes = service.application.run.values();
        let has_socket = processes.any(|process| process.network_port() == Some(number));
        service.web_ports().contains(&number)
            || (has_socket && service.name != port.service)
            || service.provides.as_ref().is_some_and(|provides| {
                provides.port == number && provides.host.as_deref().is_none_or(is_local)
            })
            || published.is_some_and(|address| address.port() == number)
    });
    has_service || site_ports.any(|port| port == number)
}

/// Whether a recorded port may still have a listener that the declaration does not show.
fn may_listen(port: &Port, world: &World<'_>, node: &Node) -> bool {
    match port.kind {
        // Removing a provider does not stop its server.
        PortKind::Database | PortKind::Cluster => return true,
        // `provides` need not match the running version, and a rollback may return to any former port.
        PortKind::Callee => {
            return has_callee(world, node, &port.service) && !is_declared(world, node, port);
        }
        PortKind::Web => {}
    }
    let service = world.mesh.services.get(&port.service);
    let declared = service.and_then(|service| service.web_ports().pop());
    let mut versions = world
        .machine(&node.name)
        .possible()
        .filter(|(name, _)| **name == port.service);
    // The hop outlives `overlap`.
    versions
        .any(|(name, held)| DERIVED_PORTS.contains(&port.number) || held.web_port(name) != declared)
}

/// The providers that have left a copy of a database on `node`.
fn former_providers<'a>(world: &World<'a>, node: &Node) -> impl Iterator<Item = &'a ServiceName> {
    let records = world.deployments.data.services.iter();
    records.filter_map(|(name, data)| {
        let mut places = data.former.iter().map(|copy| &copy.place);
        places
            .any(|place| place.node == node.name && place.server.is_some())
            .then_some(name)
    })
}

/// Whether the machine has had the broker `name` with open ports, so that it may have clients that grid does not know.
fn has_open_broker(machine: &Machine, name: &ServiceName) -> bool {
    machine.holds(name).is_some() && recorded(machine).all(|port| port.kind != PortKind::Cluster)
}

/// A warning for each broker that stays open although its machine has a firewall.
pub(crate) fn open_brokers(mesh: &Mesh, fleet: &Fleet) -> Vec<String> {
    let mut warnings = Vec::new();
    for (name, service) in &mesh.services {
        let ports = service.broker_ports();
        let ports = ports
            .iter()
            .map(u16::to_string)
            .collect::<Vec<_>>()
            .join(", ");
        for node in service.nodes.iter().filter(|_| !ports.is_empty()) {
            let firewall = mesh.nodes.get(node).and_then(Node::enabled_firewall);
            if firewall.is_some_and(|firewall| firewall.closes_brokers.is_none())
                && fleet
                    .get(node)
                    .is_some_and(|machine| has_open_broker(machine, name))
            {
                warnings.push(format!(
                    "ports open to every network: {ports} ({name} on {node}); set `firewall = {{ brokers = true }}` to \
                     close them, or `brokers = false` to keep them open"
                ));
            }
        }
    }
    warnings
}

pub(super) fn select(world: &World<'_>, node: &Node) -> BTreeSet<Port> {
    let machine = world.machine(&node.name);
    let mut ports: BTreeSet<Port> = recorded(machine)
        .filter(|port| may_listen(port, world, node))
        .collect();
    let mut names: BTreeSet<&ServiceName> = former_providers(world, node).collect();
    names.extend(world.services_on(&node.name).map(|service| &service.name));
    for (name, held) in machine.possible() {
        names.insert(name);
        ports.extend(
            held.callee_port(name)
                .map(|port| Port::new(port, PortKind::Callee, name)),
        );
        ports.extend(
            held.web_port(name)
                .map(|port| Port::new(port, PortKind::Web, name)),
        );
    }
    for service in names
        .into_iter()
        .filter_map(|name| world.mesh.services.get(name))
    {
        let name = &service.name;
        ports.extend(
            service
                .web_ports()
                .into_iter()
                .map(|port| Port::new(port, PortKind::Web, name)),
        );
        let firewall = node.enabled_firewall();
        let closes_brokers = firewall.and_then(|firewall| firewall.closes_brokers);
        for number in service.broker_ports() {
            let port = if BROKER_CLUSTER_PORTS.contains(&number) {
                Port::new(number, PortKind::Cluster, name)
            } else {
                Port::new(number, PortKind::Database, name)
            };
            if closes_brokers.unwrap_or_else(|| !has_open_broker(machine, name)) {
                ports.insert(port)
            } else {
                ports.remove(&port)
            };
        }
        let provided = service.provides.as_ref().map(|provides| provides.port);
        if service.traits().is_callee {
            ports.extend(provided.map(|port| Port::new(port, PortKind::Callee, name)));
            continue;
        }
        // A provider may take over a closed port without `listen`, and its consumers need the port too.
        let inherited = provided.filter(|number| {
            ports
                .iter()
                .any(|port| port.number == *number && port.kind == PortKind::Database)
        });
        // A package's upgrade may open a server that was installed closed.
        let private = provided.filter(|_| service.setup.has_loopback_server);
        let server = service.server_port(node);
        let server = server.or(inherited).or(private);
        ports.extend(server.map(|port| Port::new(port, PortKind::Database, name)));
    }
    ports.retain(|port| is_closable(port.number, node));
    ports
}
