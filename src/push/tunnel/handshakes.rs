//! The test of handshakes, for a push and for `grid status --probe`.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

use crate::compose::tunnel::{Pair, Tunnels};
use crate::delivery::traffic::tunnel::{PeersByNode, TunnelAction};
use crate::delivery::traffic::{Results, TrafficControl};
use crate::delivery::{Failure, StepKind, Target, failure};
use crate::mesh::Mesh;
use crate::mesh::tunnel::TUNNEL_SERVICE;
use crate::types::text::short_list;
use crate::types::{NodeName, ServiceName};

pub(crate) struct HandshakeTest {
    pub pairs: BTreeSet<Pair>,
    /// Those among them that a push must also test with TCP.
    pub unrouted: BTreeSet<Pair>,
    /// The machines that are asked.
    pub targets: Vec<Target>,
    /// The machines that are asked only if a target misses them. They may be unreachable.
    pub bystanders: Vec<Target>,
    peers: PeersByNode,
    members: BTreeMap<Ipv4Addr, NodeName>,
    port: u16,
}

#[derive(Default)]
pub(crate) struct PairResults {
    pub passed: BTreeSet<Pair>,
    pub failures: BTreeMap<NodeName, Failure>,
}

pub(super) fn tunnel_failure(step: StepKind, cause: String) -> Failure {
    Failure {
        service: ServiceName::new(TUNNEL_SERVICE).ok(),
        ..failure(step, cause)
    }
}

impl HandshakeTest {
    /// `None` if no accepted pair is due.
    pub fn of(
        mesh: &Mesh,
        tunnels: &Tunnels<'_>,
        is_due: impl Fn(Pair, [&NodeName; 2]) -> bool,
    ) -> Option<Self> {
        let (mut pairs, mut peers) = (BTreeSet::new(), PeersByNode::new());
        for (pair, nodes) in tunnels.pairs() {
            if is_due(pair, nodes) && tunnels.is_accepted(pair) {
                pairs.insert(pair);
                for (node, (_, peer)) in nodes.into_iter().zip(pair.directions()) {
                    peers.entry(node.clone()).or_default().insert(peer);
                }
            }
        }
        let nodes = peers.keys().filter_map(|node| mesh.nodes.get(node));
        let targets = nodes.map(|node| Target::new(mesh, node));
        let members = tunnels
            .members()
            .map(|(address, node)| (address, node.clone()));
        Some(Self {
            port: tunnels.port.filter(|_| !pairs.is_empty())?,
            targets: targets.collect(),
            unrouted: pairs
                .iter()
                .copied()
                .filter(|pair| !tunnels.is_routed(*pair))
                .collect(),
            bystanders: Vec::new(),
            members: members.collect(),
            pairs,
            peers,
        })
    }

    fn ask(&self, control: &TrafficControl) -> Results<Vec<String>> {
        let action = TunnelAction::Handshakes(&self.peers);
        let mut answers = control.operate_tunnels(action, &self.targets);
        let silent: BTreeSet<_> = answers.values().flatten().flatten().cloned().collect();
        let mut missed = self.bystanders.clone();
        missed.retain(|target| silent.contains(target.node.host()));
        if !missed.is_empty() {
            answers.extend(control.operate_tunnels(action, &missed));
        }
        answers
    }

    pub fn run(&self, control: &TrafficControl) -> PairResults {
        let answers = self.ask(control);
        let has_seen = |(own, peer): (Ipv4Addr, Ipv4Addr)| {
            let answer = self.members.get(&own).and_then(|node| answers.get(node));
            answer.is_none_or(
                |answer| matches!(answer, Ok(silent) if !silent.contains(&peer.to_string())),
            )
        };
        let is_bystander = |node: &NodeName| {
            self.bystanders
                .iter()
                .any(|target| target.node.name == *node)
        };
        let mut results = PairResults::default();
        let pairs = self.pairs.iter();
        results
            .passed
            .extend(pairs.filter(|pair| pair.directions().into_iter().all(has_seen)));
        for (node, answer) in &answers {
            let found = match answer {
                Ok(silent) => {
                    let peers = silent
                        .iter()
                        .filter_map(|peer| self.members.get(&peer.parse().ok()?));
                    // A peer whose own test has failed is the cause, and the port is not.
                    let peers = peers.filter(|peer| !matches!(answers.get(*peer), Some(Err(_))));
                    self.missing_handshakes(&peers.collect::<Vec<_>>())
                }
                Err(error) if !error.has_started && is_bystander(node) => None,
                Err(error) => {
                    let cause = format!("failed to test the handshakes: {}", error.cause);
                    Some(tunnel_failure(StepKind::Check, cause))
                }
            };
            results
                .failures
                .extend(found.map(|found| (node.clone(), found)));
        }
        results
    }

    fn missing_handshakes(&self, peers: &[&NodeName]) -> Option<Failure> {
        let port = self.port;
        let cause = format!("no handshake with {} on UDP port {port}", short_list(peers));
        (!peers.is_empty()).then(|| Failure {
            hint: Some(format!(
                "admit UDP port {port} between the machines, also in the cloud's firewall"
            )),
            ..tunnel_failure(StepKind::Check, cause)
        })
    }
}
