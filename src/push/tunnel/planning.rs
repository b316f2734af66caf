//! Plans the steps of tunnels. Composition decides which peers a machine accepts and routes.

use std::collections::BTreeSet;

use super::handshakes::HandshakeTest;
use super::steps::{Preflight, RepairTunnels};
use crate::compose::tunnel::{Pair, TunnelSchedule, Tunnels};
use crate::push::planner::Planner;
use crate::types::NodeName;

impl Planner<'_> {
    pub fn tunnel_schedule(&self) -> TunnelSchedule {
        if !self.mesh.encryption.is_on() {
            return TunnelSchedule::default();
        }
        let is_absent = |node: &&NodeName| {
            let machine = self.state.fleet.get(*node);
            let is_rolled_back = machine.is_some_and(|machine| machine.rolled_back.is_some());
            !self.is_available(node) || (is_rolled_back && !self.options.requests(node))
        };
        TunnelSchedule {
            handshakes: self.progress.tunnel.handshakes.clone(),
            absent: self.mesh.nodes.keys().filter(is_absent).cloned().collect(),
        }
    }

    fn with_tunnels<T>(&self, plan: impl FnOnce(&Tunnels<'_>) -> Option<T>) -> Option<T> {
        if !self.mesh.encryption.is_on() || self.gate.is_shut() {
            return None;
        }
        plan(&Tunnels::of(self.world())?)
    }

    /// The machines that are about to get a tunnel, or another address, port or key for it.
    pub fn check_tunnel_requirements(&self) -> Option<Preflight> {
        self.with_tunnels(|tunnels| {
            let mut step = Preflight::default();
            for (address, name) in tunnels.members() {
                let is_due = !tunnels.is_installed(address)
                    && self.is_available(name)
                    && !self.progress.tunnel.joining.contains(name);
                let node = self.mesh.nodes.get(name).filter(|_| is_due);
                let Some(script) = node.and_then(|node| tunnels.preflight(node)) else {
                    continue;
                };
                step.scripts.insert(name.clone(), script);
                let mut peers = tunnels.peers_of_foreign_key(address).into_iter();
                if let Some(peer) = peers.find(|peer| self.keeps_foreign_key(peer)) {
                    step.stranded_peers.insert(name.clone(), peer.clone());
                }
            }
            (!step.scripts.is_empty()).then_some(step)
        })
    }

    fn keeps_foreign_key(&self, node: &NodeName) -> bool {
        self.options.take_over && !self.options.takes_over(node) && !self.is_on_hold(node)
    }

    /// A verification would come too late, because a build or a migration needs the tunnel.
    pub fn repair_tunnels(&self) -> Option<RepairTunnels> {
        if self.progress.round.has_begun() {
            return None;
        }
        self.with_tunnels(|tunnels| {
            let (targets, _) = self.first_targets();
            let due = tunnels.members().filter(|(address, node)| {
                tunnels.is_installed(*address) && targets.contains(*node)
            });
            let nodes: BTreeSet<_> = due.map(|(_, node)| node.clone()).collect();
            (!nodes.is_empty()).then_some(RepairTunnels(nodes))
        })
    }

    /// The test of the pairs that are about to switch, and those of a machine that has just got its tunnel.
    pub fn test_new_tunnels(&self) -> Option<HandshakeTest> {
        let joining = &self.progress.tunnel.joining;
        self.handshake_test(|tunnels, pair, nodes| {
            !tunnels.is_routed(pair) || nodes.iter().any(|node| joining.contains(*node))
        })
    }

    /// The test of the named machines' other pairs.
    pub fn test_remaining_tunnels(&self) -> Option<HandshakeTest> {
        let is_named = |node: &NodeName| self.inputs.inspects(node);
        let mut test = self.handshake_test(|_, _, nodes| nodes.into_iter().any(is_named))?;
        let others = test
            .targets
            .extract_if(.., |target| !is_named(&target.node.name));
        test.bystanders = others.collect();
        Some(test)
    }

    fn handshake_test(
        &self,
        is_due: impl Fn(&Tunnels<'_>, Pair, [&NodeName; 2]) -> bool,
    ) -> Option<HandshakeTest> {
        self.with_tunnels(|tunnels| {
            HandshakeTest::of(self.mesh, tunnels, |pair, nodes| {
                is_due(tunnels, pair, nodes)
                    && !self.progress.tunnel.handshakes.contains_key(&pair)
                    && nodes.iter().all(|node| self.is_reachable(node))
            })
        })
    }
}
