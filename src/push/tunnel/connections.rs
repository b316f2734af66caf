//! Proves the tunnel of a pair with TCP before the pair is routed. A firewall may pass the handshake, and then drop the
//! decrypted packets.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{Ipv4Addr, SocketAddrV4};

use super::handshakes::{PairResults, tunnel_failure};
use crate::compose::tunnel::Pair;
use crate::delivery::traffic::TrafficControl;
use crate::delivery::traffic::tunnel::{PeersByNode, TunnelAction};
use crate::delivery::{Failure, StepKind, Target};
use crate::mesh::tunnel::tunnel_address;
use crate::mesh::{Mesh, Node};
use crate::types::{NodeName, SignalMode};

/// Stands in if a pair uses no port yet.
const DISCARD_PORT: u16 = 9;
/// Of those that one client is seen to use on one server.
const MAX_OBSERVED_PORTS: usize = 32;
const HINT: &str = "in the firewalls of both machines, admit the same traffic on the interfaces grid-wg+ (in nftables, \"grid-wg*\") as on that of their address";

/// The ports by the addresses of the client and the server.
type Ports = BTreeMap<(Ipv4Addr, Ipv4Addr), BTreeSet<u16>>;

fn declared_ports(mesh: &Mesh) -> Ports {
    let addresses = |nodes: &BTreeSet<NodeName>| {
        nodes
            .iter()
            .filter_map(|node| tunnel_address(mesh.nodes.get(node)?))
            .collect::<Vec<_>>()
    };
    let mut ports = Ports::new();
    let mut add = |clients: &[Ipv4Addr], servers: &[Ipv4Addr], numbers: &[u16]| {
        for client in clients {
            for server in servers {
                ports.entry((*client, *server)).or_default().extend(numbers);
            }
        }
    };
    for service in mesh.services.values() {
        let own = addresses(&service.nodes);
        for provider in service
            .consumes
            .keys()
            .filter_map(|name| mesh.services.get(name))
        {
            let port = provider.provides.as_ref().map(|provides| provides.port);
            add(&own, &addresses(&provider.nodes), port.as_slice());
        }
        if let Some(balancer) = service
            .drain
            .as_ref()
            .and_then(|drain| mesh.services.get(&drain.via))
        {
            // With `overlap`, the balancers connect only to the last one.
            add(
                &addresses(&balancer.nodes),
                &own,
                service.web_ports().pop().as_slice(),
            );
        }
    }
    if let Some(signals) = mesh
        .signals
        .as_ref()
        .filter(|signals| signals.mode == Some(SignalMode::Poll))
    {
        let sites: Vec<_> = mesh.nodes.values().filter_map(tunnel_address).collect();
        add(&sites, &sites, &[signals.port]);
    }
    ports
}

/// Splits `PEER PORT [REST]`.
fn parse(line: &str) -> Option<(Ipv4Addr, u16, &str)> {
    let mut words = line.splitn(3, ' ');
    let (peer, port) = (words.next()?.parse().ok()?, words.next()?.parse().ok()?);
    Some((peer, port, words.next().unwrap_or_default()))
}

fn is_ssh(node: &Node, port: u16) -> bool {
    port == 22 || node.port == Some(port)
}

pub(super) struct ConnectionTest<'a> {
    control: &'a TrafficControl,
    machines: BTreeMap<Ipv4Addr, &'a Target>,
    ports: Ports,
    /// Starts with all pairs as passed.
    results: PairResults,
}

impl<'a> ConnectionTest<'a> {
    pub fn run(
        control: &'a TrafficControl,
        mesh: &Mesh,
        targets: &'a [Target],
        pairs: BTreeSet<Pair>,
    ) -> PairResults {
        let ends: BTreeSet<_> = pairs
            .iter()
            .flat_map(|pair| pair.directions())
            .map(|(own, _)| own)
            .collect();
        let machines = targets
            .iter()
            .filter_map(|target| Some((tunnel_address(&target.node)?, target)));
        let mut test = Self {
            control,
            machines: machines.filter(|(own, _)| ends.contains(own)).collect(),
            ports: declared_ports(mesh),
            results: PairResults {
                passed: pairs,
                failures: BTreeMap::new(),
            },
        };
        test.open();
        test.connect();
        // The rules also expire by themselves.
        control.operate_tunnels(TunnelAction::CloseTrial, &test.targets());
        test.results
    }

    fn targets(&self) -> Vec<Target> {
        self.machines.values().copied().cloned().collect()
    }

    fn peers(&self, own: Ipv4Addr) -> impl Iterator<Item = Ipv4Addr> {
        let all = self.machines.keys().copied();
        all.filter(move |peer| self.results.passed.contains(&Pair::new(own, *peer)))
    }

    /// The lines of each machine. A machine that cannot answer fails all of its pairs.
    fn ask(&mut self, action: TunnelAction<'_>) -> Vec<(Ipv4Addr, &'a Node, String)> {
        let mut answers = self.control.operate_tunnels(action, &self.targets());
        let mut lines = Vec::new();
        for (own, target) in self.machines.clone() {
            match answers.remove(&target.node.name) {
                Some(Ok(found)) => {
                    lines.extend(found.into_iter().map(|line| (own, &*target.node, line)))
                }
                Some(Err(error)) => {
                    let cause = format!("failed to test TCP through the tunnel: {}", error.cause);
                    for peer in self.peers(own).collect::<Vec<_>>() {
                        self.fail(Pair::new(own, peer), &target.node, cause.clone(), None);
                    }
                }
                None => {}
            }
        }
        lines
    }

    fn fail(&mut self, pair: Pair, node: &Node, cause: String, hint: Option<&str>) {
        self.results.passed.remove(&pair);
        self.results
            .failures
            .entry(node.name.clone())
            .or_insert(Failure {
                hint: hint.map(str::to_owned),
                ..tunnel_failure(StepKind::Check, cause)
            });
    }

    fn open(&mut self) {
        let peers = self
            .machines
            .iter()
            .map(|(own, target)| (target.node.name.clone(), self.peers(*own).collect()));
        for (server, node, line) in
            self.ask(TunnelAction::OpenTrial(&peers.collect::<PeersByNode>()))
        {
            if let Some((client, port, _)) =
                parse(&line).filter(|(_, port, _)| !is_ssh(node, *port))
            {
                let ports = self.ports.entry((client, server)).or_default();
                ports.extend((ports.len() < MAX_OBSERVED_PORTS).then_some(port));
            }
        }
    }

    fn endpoints(&self, own: Ipv4Addr) -> BTreeSet<SocketAddrV4> {
        let used = |direction| self.ports.get(&direction).into_iter().flatten().copied();
        let of_peer = |peer| {
            let is_idle = used((own, peer)).chain(used((peer, own))).next().is_none();
            let ports = used((own, peer)).chain(is_idle.then_some(DISCARD_PORT));
            ports.map(move |port| SocketAddrV4::new(peer, port))
        };
        self.peers(own).flat_map(of_peer).collect()
    }

    fn connect(&mut self) {
        let endpoints = self
            .machines
            .iter()
            .map(|(own, target)| (target.node.name.clone(), self.endpoints(*own)));
        for (own, node, line) in self.ask(TunnelAction::RunTrial(&endpoints.collect())) {
            if let Some((peer, port, answers)) = parse(&line)
                && let Some(server) = self.machines.get(&peer)
            {
                let cause = format!(
                    "a connection to port {port} of {} is {answers}",
                    server.node.name
                );
                self.fail(Pair::new(own, peer), node, cause, Some(HINT));
            }
        }
    }
}
