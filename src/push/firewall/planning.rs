//! A consumer or a route starts on a machine only after the firewalls admit that machine. Changed rules are tested
//! before the next send.

use std::collections::{BTreeMap, BTreeSet};

use super::steps::TestFirewall;
use crate::compose::World;
use crate::compose::firewall::{Client, Rules, rules_digest};
use crate::compose::schedule::{AwaitedFiles, Schedule};
use crate::delivery::traffic::firewall::FirewallTest;
use crate::mesh::firewall::FIREWALL_SERVICE;
use crate::push::accounts::provider_files::switches_network;
use crate::push::planner::Planner;
use crate::types::{Digest, NodeName};

/// One round admits a machine, and one drops the machine that it replaces.
const FIREWALL_ROUNDS: usize = 2;

impl Planner<'_> {
    pub fn has_firewall(&self) -> bool {
        let world = self.state.world(self.mesh);
        self.mesh.nodes.values().any(|node| {
            let machine = self.state.fleet.get(&node.name);
            let sent = machine.and_then(|machine| machine.sent.as_ref());
            node.has_firewall(world.services_on(&node.name))
                || (node.firewall.is_none()
                    && sent
                        .is_some_and(|sent| sent.manifest.services.contains_key(FIREWALL_SERVICE)))
        })
    }

    pub fn firewall_rounds(&self) -> usize {
        if self.has_firewall() {
            FIREWALL_ROUNDS
        } else {
            0
        }
    }

    pub fn has_failed_firewall(&self, node: &NodeName) -> bool {
        let machine = self.state.fleet.get(node);
        machine.is_some_and(|machine| machine.unwell.services.contains_key(FIREWALL_SERVICE))
    }

    fn is_untested(&self, server: &NodeName, client: &NodeName) -> bool {
        let clients = self.state.deployments.health.untested_firewalls.get(server);
        clients.is_some_and(|clients| clients.contains(client))
    }

    /// Makes new clients wait for the rules that admit them.
    pub fn await_admissions(&self, schedule: &mut Schedule) {
        if !self.has_firewall() {
            return;
        }
        let world = self.state.world(self.mesh);
        for node in self.mesh.nodes.keys() {
            let mut waiting = BTreeMap::<_, BTreeSet<NodeName>>::new();
            for client in self.unadmitted_clients(&world, node) {
                waiting
                    .entry((client.service, client.server))
                    .or_default()
                    .insert(client.node);
            }
            for ((consumer, provider), consumer_nodes) in waiting {
                let files = AwaitedFiles {
                    provider,
                    provider_node: node.clone(),
                    consumer_nodes,
                };
                schedule
                    .awaited_files
                    .entry(consumer)
                    .or_default()
                    .push(files);
            }
        }
    }

    fn unadmitted_clients(&self, world: &World<'_>, node: &NodeName) -> Vec<Client> {
        let Some(rules) = Rules::of(world, node) else {
            return Vec::new();
        };
        let is_current = has_acknowledged(world, node, &rules);
        let mut clients = rules.clients_of_closed_ports();
        clients.retain(|client| {
            // A dead machine must not block the move away from it.
            let stays = world
                .services_on(node)
                .any(|service| service.name == client.server);
            let is_shut_out =
                self.has_failed_firewall(node) && self.is_untested(node, &client.node);
            let is_switching = self.is_reachable(node) && may_switch_network(world, client, node);
            (stays || self.is_reachable(node))
                && (is_new(world, client) || is_switching)
                && (!is_current || is_shut_out)
        });
        clients
    }

    pub fn test_firewalls(&self) -> Option<TestFirewall> {
        if !self.tests_health {
            return None;
        }
        let mut servers = self.state.deployments.health.untested_firewalls.keys();
        servers
            .find_map(|node| self.firewall_test(node))
            .map(TestFirewall)
    }

    fn firewall_test(&self, node: &NodeName) -> Option<FirewallTest> {
        if self.progress.firewall.tested.contains(node) || !self.is_reachable(node) {
            return None;
        }
        let world = self.world();
        let rules = Rules::of(world, node)?;
        rules_digest(&world.machine(node).sent.as_ref()?.manifest)?;
        let is_due = if self.has_failed_firewall(node) {
            // Even a failed send may have applied the rules that were undone.
            self.progress.contacted.contains(node)
        } else {
            // Rules from before this push may rightly lack a client.
            self.progress.sent.contains(node) || has_acknowledged(world, node, &rules)
        };
        let mut endpoints = rules.probes();
        endpoints.retain(|client, _| self.is_untested(node, client) && self.is_reachable(client));
        let clients: Vec<_> = endpoints
            .keys()
            .filter_map(|client| self.inputs.target(client))
            .collect();
        let server = self.inputs.target(node)?;
        (is_due && !clients.is_empty()).then_some(FirewallTest {
            server,
            clients,
            endpoints,
            keeps_rules: world.machine(node).has_earlier_address()
                && !self.progress.sent.contains(node),
        })
    }
}

fn has_acknowledged(world: &World<'_>, node: &NodeName, rules: &Rules<'_>) -> bool {
    let sent = world.machine(node).sent.as_ref();
    sent.and_then(|sent| rules_digest(&sent.manifest)) == Some(Digest::of(rules.text().as_bytes()))
}

/// Whether the client has yet to use the port, and may wait for it.
fn is_new(world: &World<'_>, client: &Client) -> bool {
    let held = world.machine(&client.node).holds(&client.service);
    match world.mesh.consumption(&client.server, &client.service) {
        Some(consumption) => {
            consumption.wait && held.is_none_or(|held| !held.bindings.contains_key(&client.server))
        }
        None => held.is_none(),
    }
}

/// Whether the client's next release may lead it to a new address of `server`, and so make it connect from another one.
fn may_switch_network(world: &World<'_>, client: &Client, server: &NodeName) -> bool {
    let consumption = world.mesh.consumption(&client.server, &client.service);
    world.machine(server).has_earlier_address()
        && consumption.is_none_or(|consumption| {
            consumption.wait
                && switches_network(world, &client.service, &client.server, &client.node)
        })
}
