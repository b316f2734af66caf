//! Rule 11, tunnels: accept, test, then route. Traffic in a broken tunnel would disconnect two machines.
//!
//! A machine routes to a peer once both have acknowledged each other and their tunnel has carried TCP. It then keeps the
//! route while `encrypt` is on. It accepts a peer for as long as that peer may route to it.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

use super::ends::{Configuration, End, Ends, Stage};
use crate::compose::World;
use crate::mesh::Node;
use crate::mesh::tunnel::{TUNNEL_SECRET, tunnel_address};
use crate::types::NodeName;
use crate::types::text::short_list;

/// Two addresses, the lower one first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Pair(Ipv4Addr, Ipv4Addr);

impl Pair {
    pub fn new(one: Ipv4Addr, other: Ipv4Addr) -> Self {
        Self(one.min(other), one.max(other))
    }

    /// Each address with its peer.
    pub fn directions(self) -> [(Ipv4Addr, Ipv4Addr); 2] {
        [(self.0, self.1), (self.1, self.0)]
    }
}

/// The findings of a running push.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct TunnelSchedule {
    /// The tested pairs, and whether each has passed.
    pub handshakes: BTreeMap<Pair, bool>,
    /// The machines from which the push expects no acknowledgement.
    pub absent: BTreeSet<NodeName>,
}

pub(crate) struct Tunnels<'a> {
    pub(super) world: &'a World<'a>,
    pub(super) ends: &'a Ends,
    /// `None` if the setting is off.
    pub port: Option<u16>,
}

impl<'a> Tunnels<'a> {
    /// `None` if the mesh has never had the setting.
    pub fn of(world: &'a World<'a>) -> Option<Self> {
        let port = world.mesh.encryption.port();
        let is_used = port.is_some() || world.provisions.secrets.contains_key(TUNNEL_SECRET);
        is_used.then(|| Self {
            world,
            ends: world.tunnel_ends.get_or_init(|| Ends::of(world)),
            port,
        })
    }

    pub(super) fn end(&self, address: Ipv4Addr) -> Option<&'a End> {
        self.ends.by_address.get(&address)
    }

    /// The declared machines, if the setting is on.
    pub fn members(&self) -> impl Iterator<Item = (Ipv4Addr, &'a NodeName)> {
        let ends = self.ends.by_address.iter();
        ends.filter(|(_, end)| end.is_declared && self.port.is_some())
            .map(|(address, end)| (*address, &end.node))
    }

    /// All pairs of members.
    pub fn pairs(&self) -> impl Iterator<Item = (Pair, [&'a NodeName; 2])> {
        self.members().flat_map(move |(one, first)| {
            let later = self.members().filter(move |(other, _)| *other > one);
            later.map(move |(other, second)| (Pair(one, other), [first, second]))
        })
    }

    /// Whether `address` certainly has its key and the declared port.
    pub fn is_installed(&self, address: Ipv4Addr) -> bool {
        self.end(address).is_some_and(|end| {
            end.is_acknowledged
                && end
                    .possible
                    .iter()
                    .all(|tunnel| Some(tunnel.port) == self.port)
        })
    }

    fn has_acknowledged(&self, (own, peer): (Ipv4Addr, Ipv4Addr), stage: Stage) -> bool {
        let end = self.end(own).filter(|end| end.is_acknowledged);
        end.is_some_and(|end| end.stages(peer).all(|found| found >= Some(stage)))
    }

    fn has_reached(&self, pair: Pair, stage: Stage) -> bool {
        let mut directions = pair.directions().into_iter();
        directions.all(|direction| self.has_acknowledged(direction, stage))
    }

    pub fn is_accepted(&self, pair: Pair) -> bool {
        self.is_installed(pair.0)
            && self.is_installed(pair.1)
            && self.has_reached(pair, Stage::Accept)
    }

    pub fn is_routed(&self, pair: Pair) -> bool {
        self.has_reached(pair, Stage::Route)
    }

    /// The members that lose their tunnel to `address` when it gets the key of this store.
    pub fn peers_of_foreign_key(&self, address: Ipv4Addr) -> Vec<&'a NodeName> {
        let Some(end) = self.end(address).filter(|end| end.has_foreign_key) else {
            return Vec::new();
        };
        self.members()
            .filter(|(peer, _)| end.may_route(*peer) && !self.is_installed(*peer))
            .map(|(_, node)| node)
            .collect()
    }

    /// Outside a push, every test that a push would run counts as passed.
    fn has_handshake(&self, pair: Pair) -> bool {
        let is_held = |address| {
            let node = self
                .end(address)
                .and_then(|end| self.world.mesh.nodes.get(&end.node));
            node.is_some_and(|node| node.hold.is_some())
        };
        match self.world.schedule {
            Some(schedule) => schedule.tunnels.handshakes.get(&pair) == Some(&true),
            None => !is_held(pair.0) && !is_held(pair.1),
        }
    }

    /// The address in the last release of the machine that is declared at `address`.
    pub(super) fn last_address(&self, address: Ipv4Addr) -> Ipv4Addr {
        let last = self
            .end(address)
            .and_then(|end| self.ends.last_addresses.get(&end.node));
        last.copied().unwrap_or(address)
    }

    fn stage(&self, own: Ipv4Addr, peer: Ipv4Addr) -> Option<Stage> {
        let (own_end, peer_end) = (self.end(own)?, self.end(peer)?);
        if self.port.is_none() {
            return peer_end.may_route(own).then_some(Stage::Accept);
        }
        if !peer_end.is_declared {
            let had_pair = own_end.may_route(peer) || peer_end.may_route(own);
            return had_pair.then_some(Stage::Route);
        }
        let pair = Pair::new(own, peer);
        // A clone or a renumbered host already runs its services, so its pairs must stay closed to clear text.
        let last_end = self.end(self.last_address(own))?;
        // Once the peer routes, every connection of the pair depends on the tunnel anyway.
        let routes = last_end.may_route(peer)
            || last_end.may_route(self.last_address(peer))
            || self.has_acknowledged((peer, own), Stage::Route)
            || (self.is_accepted(pair) && self.has_handshake(pair));
        Some(if routes { Stage::Route } else { Stage::Accept })
    }

    /// The ports on which a pair may be routed.
    pub(super) fn ports_in_use(&self) -> impl Iterator<Item = u16> {
        let possible = self.ends.by_address.values().flat_map(|end| &end.possible);
        possible
            .filter(|tunnel| tunnel.has_routes())
            .map(|tunnel| tunnel.port)
    }

    /// The tunnel that `node` should have.
    pub(super) fn configuration(&self, node: &Node) -> Option<Configuration> {
        let last = self.ends.last_addresses.get(&node.name).copied();
        let address = match self.port {
            Some(_) => tunnel_address(node)?,
            None => last.or(tunnel_address(node))?,
        };
        let port = self.port.or_else(|| self.ports_in_use().next())?;
        let others = self.ends.by_address.keys().filter(|peer| **peer != address);
        let peers: BTreeMap<_, _> = others
            .filter_map(|peer| Some((*peer, self.stage(address, *peer)?)))
            .collect();
        (!peers.is_empty()).then_some(Configuration {
            address,
            port,
            peers,
        })
    }

    /// The pairs that may exchange TCP in clear despite the setting.
    pub fn clear_pairs(world: &'a World<'a>) -> Vec<[NodeName; 2]> {
        let Some(tunnels) = Self::of(world) else {
            return Vec::new();
        };
        let clear = tunnels
            .pairs()
            .filter(|(pair, _)| !tunnels.is_routed(*pair));
        clear.map(|(_, nodes)| nodes.map(NodeName::clone)).collect()
    }
}

pub(crate) fn clear_pairs_note(pairs: &[[NodeName; 2]]) -> Option<String> {
    let names = pairs
        .iter()
        .map(|[one, other]| format!("{one} <-> {other}"));
    (!pairs.is_empty()).then(|| format!("traffic is still in clear: {}", short_list(names)))
}
