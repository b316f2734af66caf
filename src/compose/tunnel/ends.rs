//! Reads the tunnels from the recorded releases, which describe them in the names of marker files:
//!
//! ```text
//! end.PORT.ADDRESS   the machine's own end; its content is the public key
//! accept.ADDRESS     a peer whose packets the machine decrypts
//! route.ADDRESS      an accepted peer to which the machine sends no TCP in clear
//! ```

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use super::keys::PrivateKey;
use crate::compose::World;
use crate::mesh::tunnel::{TUNNEL_SERVICE, tunnel_address};
use crate::state::manifest::Manifest;
use crate::state::sent::{Machine, Sent};
use crate::types::{Digest, NodeName};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Stage {
    Accept,
    Route,
}

impl Stage {
    pub fn name(self) -> &'static str {
        match self {
            Self::Accept => "accept",
            Self::Route => "route",
        }
    }
}

/// Whether `file` in `commands/SERVICE/` describes a peer.
pub(crate) fn is_peer_marker(service: &str, file: &str) -> bool {
    service == TUNNEL_SERVICE && matches!(file.split_once('.'), Some(("accept" | "route", _)))
}

/// The tunnel service of one release.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Configuration {
    pub address: Ipv4Addr,
    pub port: u16,
    pub peers: BTreeMap<Ipv4Addr, Stage>,
}

impl Configuration {
    pub fn marker(&self) -> String {
        format!("end.{}.{}", self.port, self.address)
    }

    /// Returns the digest of the public key too.
    fn of(release: &Manifest) -> Option<(Self, Digest)> {
        let (name, service) = release.services.get_key_value(TUNNEL_SERVICE)?;
        let (mut end, mut peers) = (None, BTreeMap::new());
        for marker in service.command_names(TUNNEL_SERVICE) {
            match marker.split_once('.') {
                Some(("end", rest)) => end = rest.split_once('.'),
                Some(("accept", peer)) => _ = peers.insert(peer.parse().ok()?, Stage::Accept),
                Some(("route", peer)) => _ = peers.insert(peer.parse().ok()?, Stage::Route),
                _ => {}
            }
        }
        let (port, address) = end?;
        let found = Self {
            address: address.parse().ok()?,
            port: port.parse().ok()?,
            peers,
        };
        let key = service.command(name, &found.marker())?.sha256;
        Some((found, key))
    }

    /// A machine's own report must not earn it the key of another address.
    fn of_sent(sent: &Sent) -> Option<(Self, Digest)> {
        Self::of(&sent.manifest)
            .filter(|(found, _)| !sent.is_hearsay || found.address.to_string() == sent.at.address)
    }

    pub fn has_routes(&self) -> bool {
        self.peers.values().any(|stage| *stage == Stage::Route)
    }
}

/// Whether `machine` may have a tunnel, at any of its locations.
pub(crate) fn has_tunnel(machine: &Machine) -> bool {
    let mut releases = machine.releases();
    releases.any(|release| Configuration::of(release).is_some())
}

/// The known state of one address.
#[derive(Debug)]
pub(super) struct End {
    pub node: NodeName,
    /// False for a former address, and for that of an undeclared machine.
    pub is_declared: bool,
    pub public_key: String,
    /// The configurations that may be in force.
    pub possible: Vec<Configuration>,
    /// Whether one of them is certainly in force.
    pub is_acknowledged: bool,
    /// Whether one of them has a key from another secret, as after the loss of a store.
    pub has_foreign_key: bool,
}

impl End {
    fn new(world: &World<'_>, node: &NodeName, address: Ipv4Addr, is_declared: bool) -> Self {
        Self {
            node: node.clone(),
            is_declared,
            public_key: PrivateKey::of(world, address).public(),
            possible: Vec::new(),
            is_acknowledged: false,
            has_foreign_key: false,
        }
    }

    pub fn stages(&self, peer: Ipv4Addr) -> impl Iterator<Item = Option<Stage>> {
        let possible = self.possible.iter();
        possible.map(move |found| found.peers.get(&peer).copied())
    }

    pub fn may_route(&self, peer: Ipv4Addr) -> bool {
        self.stages(peer).any(|stage| stage == Some(Stage::Route))
    }
}

/// The declared addresses, and all others at which a tunnel may run.
#[derive(Debug, Default)]
pub(in crate::compose) struct Ends {
    pub(super) by_address: BTreeMap<Ipv4Addr, End>,
    /// The address in each machine's last release, which precedes a change of its `address`.
    pub(super) last_addresses: BTreeMap<NodeName, Ipv4Addr>,
}

impl Ends {
    pub(super) fn of(world: &World<'_>) -> Self {
        let mut ends = Self::default();
        for (name, node) in &world.mesh.nodes {
            if let Some(address) = tunnel_address(node) {
                ends.by_address
                    .insert(address, End::new(world, name, address, true));
            }
        }
        for (name, machine) in world.fleet {
            ends.add_machine(world, name, machine);
        }
        // The original of a clone has no recorded release, but serves until its data has moved.
        let data = world.deployments.data.services.values();
        for place in data.flat_map(|data| &data.copies).map(|copy| &copy.place) {
            if let Ok(address) = place.address.parse() {
                ends.entry(world, &place.node, address);
            }
        }
        for (node, address) in ends.unknown_servers(world) {
            ends.entry(world, &node, address);
        }
        ends
    }

    /// The routed addresses that have no record any more, each with a machine that still has a binding to it.
    fn unknown_servers(&self, world: &World<'_>) -> Vec<(NodeName, Ipv4Addr)> {
        let mut found = Vec::new();
        for end in self.by_address.values() {
            let peers = end.possible.iter().flat_map(|tunnel| tunnel.peers.keys());
            for peer in peers.filter(|peer| !self.by_address.contains_key(*peer)) {
                let host = Digest::of(peer.to_string().as_bytes());
                let mut services = world.machine(&end.node).possible();
                if services.any(|(_, held)| {
                    !held.bindings.is_empty() && held.files.digests().contains(&host)
                }) {
                    found.push((end.node.clone(), *peer));
                }
            }
        }
        found
    }

    fn entry(&mut self, world: &World<'_>, node: &NodeName, address: Ipv4Addr) -> &mut End {
        let entry = self.by_address.entry(address);
        entry.or_insert_with(|| End::new(world, node, address, false))
    }

    fn add_machine(&mut self, world: &World<'_>, node: &NodeName, machine: &Machine) {
        let attempt = machine.attempt.iter().filter(|attempt| !attempt.is_refused);
        let mut current = vec![machine.sent.as_ref().and_then(Configuration::of_sent)];
        current.extend(attempt.map(|attempt| Configuration::of(&attempt.manifest)));
        let count = current.len();
        for (found, key) in current.into_iter().flatten() {
            let address = found.address;
            let end = self.entry(world, node, address);
            if !end.is_declared || end.node == *node {
                end.has_foreign_key |= key != Digest::of(end.public_key.as_bytes());
                end.possible.push(found);
                end.is_acknowledged = end.possible.len() == count && !end.has_foreign_key;
                self.last_addresses.insert(node.clone(), address);
            }
        }
        for former in &machine.former {
            let sent = former.sent.iter().filter_map(Configuration::of_sent);
            let attempt = former.attempt.as_ref();
            let attempt = attempt.and_then(|attempt| Configuration::of(&attempt.manifest));
            for (found, _) in sent.chain(attempt) {
                let end = self.entry(world, node, found.address);
                if !end.is_declared {
                    end.possible.push(found);
                }
            }
        }
    }
}
