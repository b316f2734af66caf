//! A machine's `firewall`. It concerns only the ports that grid has opened.

use std::collections::BTreeSet;
use std::net::SocketAddr;

use serde::{Deserialize, Serialize};

use super::application::Process;
use crate::kinds::is_built_in;
use crate::mesh::{Mesh, Node, Service, Signals};
use crate::types::{SignalMode, is_loopback};

/// The generated service that has a machine's rules.
pub(crate) const FIREWALL_SERVICE: &str = "grid-firewall";

/// Erlang's port mapper and distribution.
pub(crate) const BROKER_CLUSTER_PORTS: [u16; 2] = [4369, 25672];
/// A broker with TLS listens here too.
const AMQP_PORT: u16 = 5672;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Firewall {
    pub is_enabled: bool,
    /// Further networks to admit, in CIDR notation.
    pub allow: Vec<String>,
    /// Whether a port is closed although it has other clients.
    pub is_confirmed: bool,
    /// The default of `provides.public` for brokers, inverted.
    pub closes_brokers: Option<bool>,
}

impl Firewall {
    /// The settings of a machine without the key.
    pub(crate) fn unset() -> &'static Self {
        static UNSET: Firewall = Firewall {
            is_enabled: true,
            allow: Vec::new(),
            is_confirmed: false,
            closes_brokers: None,
        };
        &UNSET
    }
}

impl Mesh {
    /// Whether `node` closes a new port, by its key or by default.
    pub(crate) fn has_firewall(&self, node: &Node) -> bool {
        let services = self.services.values();
        node.has_firewall(services.filter(|service| service.nodes.contains(&node.name)))
    }
}

impl Node {
    /// Like [`Mesh::has_firewall`], for a caller that knows the machine's `services`.
    pub(crate) fn has_firewall<'a>(&self, mut services: impl Iterator<Item = &'a Service>) -> bool {
        match &self.firewall {
            Some(firewall) => firewall.is_enabled,
            None => services.any(Service::needs_systemd),
        }
    }
}

/// Whether the firewall may close `port` on `node`.
pub(crate) fn is_closable(port: u16, node: &Node) -> bool {
    ![22, 80, 443].contains(&port) && node.port != Some(port)
}

impl Process {
    /// The TCP port of `socket`, unless that is on the loopback interface or a template gives the port.
    pub(crate) fn network_port(&self) -> Option<u16> {
        let socket = self.socket.as_deref()?;
        let (host, port) = socket.rsplit_once(':').unwrap_or(("0.0.0.0", socket));
        port.parse().ok().filter(|_| !is_loopback(host))
    }
}

impl Signals {
    /// The TCP ports on which a site daemon listens to the network.
    pub(crate) fn network_ports(&self) -> impl Iterator<Item = u16> {
        let is_polled = self.mode == Some(SignalMode::Poll);
        let polled = is_polled.then(|| SocketAddr::new(self.settings.listen, self.port));
        let agent = self.routing.as_ref().and_then(|routing| routing.agent);
        let listeners = polled.into_iter().chain(agent);
        listeners.filter_map(|address| (!address.ip().is_loopback()).then_some(address.port()))
    }
}

impl Service {
    /// Whether the service shows that its machines have root and systemd, which the firewall needs too, or asks for it.
    pub(crate) fn needs_systemd(&self) -> bool {
        let application = &self.application;
        !application.run.is_empty()
            || !application.units.is_empty()
            || application.image.is_some()
            || (self.setup.installs_server && self.provides.is_some())
            || self.is_public == Some(false)
    }

    /// The operator's decision on the provider's ports on `node`.
    pub(crate) fn is_public_on(&self, node: &Node) -> Option<bool> {
        if self.is_public.is_some() || self.broker_ports().is_empty() {
            return self.is_public;
        }
        let closes_brokers = node.firewall.as_ref()?.closes_brokers?;
        Some(!closes_brokers)
    }

    /// The ports that grid opens to the network of `node`, and that the firewall can close.
    pub(crate) fn network_ports(&self, node: &Node) -> BTreeSet<u16> {
        let is_local = self.has_local_balancer && self.application.network().is_some();
        let web = self.web_ports().into_iter().filter(|_| !is_local);
        web.chain(self.server_port(node))
            .chain(self.broker_ports())
            .filter(|port| is_closable(*port, node))
            .collect()
    }

    /// The port of a callee or a container, or of a database or broker that the service installs or runs.
    pub(crate) fn server_port(&self, node: &Node) -> Option<u16> {
        let provides = self.provides.as_ref()?;
        let host = provides.host.as_deref().unwrap_or(node.host());
        let is_opened = self.setup.listener.is_some()
            || self.application.container_port().is_some()
            || self.traits().is_callee;
        // The server's own configuration may listen on more addresses than `host`.
        let is_local = is_loopback(host) || host == node.host();
        let runs_server = !self.application.units.is_empty()
            || (self.application.image.is_none()
                && (self.application.run.values()).any(|process| process.schedule.is_none()));
        let has_own_server = is_built_in(provides.provider.name())
            && !is_loopback(node.host())
            && (self.setup.installs_server || (runs_server && is_local));
        (has_own_server || self.setup.has_loopback_server || (is_opened && !is_loopback(host)))
            .then_some(provides.port)
    }

    /// The ports of a RabbitMQ from `packages`, which listens on every address.
    pub(crate) fn broker_ports(&self) -> BTreeSet<u16> {
        let is_installed = self
            .setup
            .packages
            .iter()
            .any(|package| package == "rabbitmq-server");
        match &self.provides {
            Some(provides) if is_installed && provides.provider.name() == "rabbitmq" => {
                [provides.port, AMQP_PORT]
                    .into_iter()
                    .chain(BROKER_CLUSTER_PORTS)
                    .collect()
            }
            _ => BTreeSet::new(),
        }
    }

    /// The ports of `web`. The balancers use the last one.
    pub(crate) fn web_ports(&self) -> Vec<u16> {
        let Some(web) = &self.application.web else {
            return Vec::new();
        };
        match web.overlap {
            Some(overlap) => vec![web.port, overlap.port, overlap.hop_port],
            None => vec![web.port],
        }
    }
}
