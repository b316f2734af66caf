//! Selects the clients of a machine's closed ports. A machine is admitted from the moment that it is assigned a consumer
//! or a route, until it has acknowledged the removal.

use std::collections::{BTreeMap, BTreeSet};

use super::ClientIndex;
use super::decisions::{self, Decisions};
use super::ports::{Port, PortKind};
use crate::compose::World;
use crate::compose::replacements::domains::route_of;
use crate::compose::rules::grants;
use crate::mesh::Node;
use crate::mesh::firewall::Firewall;
use crate::types::{NodeName, ServiceName, is_loopback};

/// Hosts and ports.
pub(crate) type Endpoints = BTreeSet<(String, u16)>;

/// A consumer or a route on another machine.
pub(crate) struct Client {
    pub node: NodeName,
    pub service: ServiceName,
    /// The service that has the port.
    pub server: ServiceName,
}

pub(crate) struct Rules<'a> {
    pub(super) world: &'a World<'a>,
    pub(super) node: &'a Node,
    pub(super) settings: &'a Firewall,
    pub(super) ports: BTreeSet<Port>,
    /// The ports that stay open, by a key or for want of one.
    pub(super) open_ports: BTreeSet<u16>,
}

impl<'a> Rules<'a> {
    /// `None` if the machine has no firewall, or no port to close.
    pub fn of(world: &'a World<'a>, node: &NodeName) -> Option<Self> {
        let node = world.mesh.nodes.get(node)?;
        let settings = match node.firewall {
            Some(_) => node.enabled_firewall()?,
            None => Firewall::unset(),
        };
        let decisions = Decisions::of(world, node);
        (!decisions.closed.is_empty()).then(|| Self {
            world,
            node,
            settings,
            open_ports: decisions.open_numbers(),
            ports: decisions.closed,
        })
    }

    /// The services that would open a port to every network, if they arrived without these rules.
    pub fn dependents(&self) -> BTreeSet<&ServiceName> {
        let closed = decisions::recorded_numbers(self.world, self.node);
        let new = self.ports.iter().filter(|port| {
            !closed.contains(&port.number) && decisions::is_new(self.world, self.node, port)
        });
        new.map(|port| &port.service).collect()
    }

    /// The machines that are assigned the service or may hold it.
    fn machines(&self, name: &ServiceName) -> BTreeSet<&'a NodeName> {
        let declared = self.world.mesh.services.get(name).into_iter();
        let handovers = self.world.handovers();
        let retained = handovers
            .extra_routes
            .keys()
            .filter(|node| handovers.has_extra_route(name, node));
        declared
            .flat_map(|service| &service.nodes)
            .chain(retained)
            .chain(self.world.uses.holders(name))
            .collect()
    }

    /// The ports whose service has not left the machine.
    fn active_ports(&self) -> impl Iterator<Item = &Port> {
        let (world, node) = (self.world, &self.node.name);
        self.ports.iter().filter(move |Port { service, .. }| {
            let declared = world.mesh.services.get(service);
            declared.is_some_and(|service| service.nodes.contains(node))
                || world.handovers().has_extra_route(service, node)
                || world.uses.is_held_on(service, node)
        })
    }

    fn index(&self) -> &'a ClientIndex {
        let world = self.world;
        world
            .firewall_clients
            .get_or_init(|| ClientIndex::of(world))
    }

    fn consumers(&self, provider: &ServiceName) -> BTreeSet<(&'a NodeName, &'a ServiceName)> {
        let consumers = self.index().consumers.get(provider).into_iter().flatten();
        consumers.map(|(node, name)| (node, name)).collect()
    }

    fn clients_of(&self, port: &Port) -> Vec<Client> {
        if port.kind == PortKind::Cluster {
            return Vec::new();
        }
        let route = route_of(&port.service);
        let mut clients = self.consumers(&port.service);
        if let (PortKind::Web, Some(route)) = (port.kind, &route) {
            clients.extend(self.machines(route).into_iter().map(|node| (node, route)));
        }
        let remote = clients
            .into_iter()
            .filter(|(node, _)| **node != self.node.name);
        remote
            .map(|(node, service)| Client {
                node: node.clone(),
                service: service.clone(),
                server: port.service.clone(),
            })
            .collect()
    }

    /// The clients of the ports that the machine has closed already.
    pub fn clients_of_closed_ports(&self) -> Vec<Client> {
        let closed = decisions::recorded_numbers(self.world, self.node);
        let ports = self
            .active_ports()
            .filter(|port| closed.contains(&port.number));
        ports.flat_map(|port| self.clients_of(port)).collect()
    }

    /// The host at which clients reach `port`, if the declaration directs them to it.
    fn host_of(&self, port: &Port) -> Option<&'a str> {
        let service = self.world.mesh.services.get(&port.service)?;
        let (host, number) = match port.kind {
            PortKind::Web => (None, service.web_ports().pop()?),
            PortKind::Cluster => return None,
            PortKind::Database | PortKind::Callee => {
                let provides = service.provides.as_ref()?;
                let is_assigned = service.nodes.contains(&self.node.name);
                (
                    provides.host.as_deref().filter(|_| is_assigned),
                    provides.port,
                )
            }
        };
        Some(host.unwrap_or(self.node.host()))
            .filter(|host| number == port.number && !is_loopback(host))
    }

    /// The connections that each declared machine must be able to make.
    pub fn probes(&self) -> BTreeMap<NodeName, Endpoints> {
        let mut probes = BTreeMap::<NodeName, Endpoints>::new();
        for port in self.active_ports() {
            let Some(host) = self.host_of(port) else {
                continue;
            };
            for client in self.clients_of(port) {
                probes
                    .entry(client.node)
                    .or_default()
                    .insert((host.to_owned(), port.number));
            }
        }
        probes.retain(|node, _| self.world.mesh.nodes.contains_key(node));
        probes
    }

    /// The networks and hosts that may connect to an active port.
    fn sources(&self, port: &Port) -> BTreeSet<&'a str> {
        let mut nodes: BTreeSet<NodeName> = self
            .clients_of(port)
            .into_iter()
            .map(|client| client.node)
            .collect();
        let mut sources = BTreeSet::new();
        if port.kind == PortKind::Cluster {
            nodes.extend(self.machines(&port.service).into_iter().cloned());
        }
        if matches!(port.kind, PortKind::Database | PortKind::Callee) {
            // The machines of one provider replicate from each other, or administer one server.
            let declared = self.world.mesh.services.get(&port.service).into_iter();
            nodes.extend(declared.flat_map(|service| &service.nodes).cloned());
            let listener = self.world.mesh.setup(&port.service).listener.iter();
            sources.extend(
                listener
                    .flat_map(|listener| &listener.networks)
                    .map(String::as_str),
            );
        }
        for node in nodes.iter().filter(|node| **node != self.node.name) {
            sources.extend(self.world.mesh.nodes.get(node).map(Node::host));
            sources.extend(self.world.machine(node).earlier_addresses());
            let sent = self.world.machine(node).sent.as_ref();
            sources.extend(sent.map(|sent| sent.at.address.as_str()));
        }
        let route = route_of(&port.service);
        let relocated = self.index().relocated.iter();
        let others = relocated
            .filter_map(|node| self.world.mesh.nodes.get(node))
            .filter(|node| node.name != self.node.name && port.kind != PortKind::Cluster);
        for node in others {
            sources.extend(
                self.world
                    .machine(&node.name)
                    .former_clients(node, |name, held| {
                        held.bindings.contains_key(&port.service) || Some(name) == route.as_ref()
                    }),
            );
        }
        sources
    }

    pub fn admits(&self, address: &str) -> bool {
        self.active_ports()
            .any(|port| self.sources(port).contains(address))
    }

    /// The lines `close PORT` and `admit PORT SOURCE`.
    pub fn text(&self) -> String {
        let mut lines = BTreeSet::new();
        for Port { number, kind, .. } in &self.ports {
            lines.insert(format!("close {number}\n"));
            lines.extend(
                self.settings
                    .allow
                    .iter()
                    .filter(|_| *kind != PortKind::Cluster)
                    .map(|network| format!("admit {number} {network}\n")),
            );
        }
        for port in self.active_ports() {
            let sources = self.sources(port).into_iter();
            lines.extend(sources.map(|source| format!("admit {} {source}\n", port.number)));
        }
        lines.into_iter().collect()
    }

    /// `PORT:PROVIDER/CONSUMER` for each manually issued account, whose user grid cannot locate.
    pub(super) fn manual_accounts(&self) -> BTreeSet<String> {
        let mut accounts = BTreeSet::new();
        for Port {
            number, service, ..
        } in self
            .active_ports()
            .filter(|port| port.kind != PortKind::Cluster)
        {
            for grant in &grants::list(self.world, service) {
                let provision = self.world.provisions.get(service, &grant.consumer);
                if provision.is_some_and(|provision| provision.by_hand)
                    && self
                        .world
                        .mesh
                        .consumption(service, &grant.consumer)
                        .is_none()
                {
                    accounts.insert(format!("{number}:{service}/{}", grant.consumer));
                }
            }
        }
        accounts
    }
}
