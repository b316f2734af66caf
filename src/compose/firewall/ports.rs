//! Selects the ports that a machine may close. A port is closed before its service starts, and while anything that grid
//! started may listen on it.
//!
//! Each port has a marker in the release, since a service that stays may no longer be declared.

use std::collections::BTreeSet;
use std::ops::Range;

use crate::compose::World;
use crate::mesh::firewall::{BROKER_CLUSTER_PORTS, FIREWALL_SERVICE, is_closable};
use crate::mesh::{Node, Signals};
use crate::state::manifest::Manifest;
use crate::state::sent::Machine;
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

impl PortKind {
    /// Whether it belongs to a database or a broker.
    pub fn has_accounts(self) -> bool {
        matches!(self, Self::Database | Self::Cluster)
    }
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

pub(super) fn of_release(release: &Manifest) -> impl Iterator<Item = Port> {
    let firewall = release.services.get(FIREWALL_SERVICE).into_iter();
    firewall
        .flat_map(|held| held.command_names(FIREWALL_SERVICE))
        .filter_map(Port::parse)
}

/// The ports for consumers that `release` closes, and `base` does not, each with its provider.
pub(crate) fn newly_closed(release: &Manifest, base: Option<&Manifest>) -> Vec<(u16, ServiceName)> {
    let earlier = base.into_iter().flat_map(of_release);
    let earlier: BTreeSet<_> = earlier.map(|port| port.number).collect();
    let ports = of_release(release).filter(|port| {
        matches!(port.kind, PortKind::Database | PortKind::Callee)
            && !earlier.contains(&port.number)
    });
    ports.map(|port| (port.number, port.service)).collect()
}

/// The number and the service of a callee's port, from the name of its marker.
pub(crate) fn callee_port_of(marker: &str) -> Option<(u16, ServiceName)> {
    let port = Port::parse(marker).filter(|port| port.kind == PortKind::Callee)?;
    Some((port.number, port.service))
}

/// Whether the service stays on `node`, and is no longer a callee there.
fn has_dropped_provides(world: &World<'_>, node: &Node, name: &ServiceName) -> bool {
    let mut held = world.machine(&node.name).possible();
    let declared = world.mesh.services.get(name);
    declared
        .is_some_and(|service| !service.traits().is_callee && service.nodes.contains(&node.name))
        && !held.any(|(other, held)| other == name && held.is_callee())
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
        // Likewise. Also, `provides` need not match the running version, and a rollback may return to any former port.
        PortKind::Callee => {
            return !has_dropped_provides(world, node, &port.service)
                && !is_declared(world, node, port);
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
        for number in service.broker_ports() {
            let kind = if BROKER_CLUSTER_PORTS.contains(&number) {
                PortKind::Cluster
            } else {
                PortKind::Database
            };
            ports.insert(Port::new(number, kind, name));
        }
        let Some(provides) = &service.provides else {
            continue;
        };
        // A provider may take over the closed port of a server that it does not install. Its consumers need that port.
        let is_closed =
            |port: &Port| port.number == provides.port && port.kind == PortKind::Database;
        if service.traits().is_callee {
            ports.insert(Port::new(provides.port, PortKind::Callee, name));
        } else if service.server_port(node).is_some()
            || service.is_public == Some(false)
            || ports.iter().any(is_closed)
        {
            ports.insert(Port::new(provides.port, PortKind::Database, name));
        }
    }
    ports.retain(|port| is_closable(port.number, node));
    ports
}
