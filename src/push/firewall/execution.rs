//! Runs the tests of firewalls. A test is stored before the send that needs it, and stays due until its client passes.

use std::collections::{BTreeMap, BTreeSet};

use crate::compose::firewall::{Rules, rules_digest};
use crate::delivery::traffic::firewall::{Connections, FirewallTest};
use crate::delivery::{Failure, StepKind, failure};
use crate::mesh::firewall::FIREWALL_SERVICE;
use crate::push::batch::Send;
use crate::push::health::execution::HealthTests;
use crate::push::planner::Planner;
use crate::store::StoreError;
use crate::types::{FindingKind, NodeName, ServiceName};

impl HealthTests<'_, '_> {
    pub fn expect_firewall_tests(&mut self, sends: &[Send]) {
        for (node, clients) in self.clients_to_test(sends) {
            self.progress.firewall.tested.remove(&node);
            self.state
                .edit_health(|records| _ = records.untested_firewalls.insert(node, clients));
        }
    }

    /// A client may reach the new address of `node` from an address that the declaration lacks.
    pub fn expect_test_at_new_address(&mut self, node: &NodeName) {
        let clients = {
            let world = self.state.world(self.inputs.mesh);
            let rules = Rules::of(&world, node);
            rules
                .iter()
                .flat_map(|rules| rules.probes().into_keys())
                .collect::<BTreeSet<_>>()
        };
        if !clients.is_empty() {
            self.state.edit_health(|records| {
                _ = records.untested_firewalls.insert(node.clone(), clients)
            });
        }
    }

    /// The clients of each firewall that `sends` change or repair.
    fn clients_to_test(&self, sends: &[Send]) -> BTreeMap<NodeName, BTreeSet<NodeName>> {
        let planner = Planner::new(self.inputs, self.state, self.progress);
        if !planner.has_firewall() {
            return BTreeMap::new();
        }
        let world = planner.world();
        let changes_rules = |send: &&Send| {
            let old = send.base.as_ref().and_then(|base| rules_digest(base));
            old != rules_digest(&send.bundle.manifest) || planner.has_failed_firewall(send.node())
        };
        let clients = |send: &Send| {
            let probes = Rules::of(world, send.node())?.probes();
            (!probes.is_empty()).then(|| (send.node().clone(), probes.into_keys().collect()))
        };
        sends
            .iter()
            .filter(changes_rules)
            .filter_map(clients)
            .collect()
    }

    pub fn test_firewall(&mut self, test: &FirewallTest) -> Result<(), StoreError> {
        let node = &test.server.node.name;
        self.progress.firewall.tested.insert(node.clone());
        self.progress.health.forget_failure(node, FIREWALL_SERVICE);
        self.state.before_contact()?;
        let found = match self.inputs.traffic_control(self.state).test_firewall(test) {
            Ok(connections) => self.record_connections(test, connections),
            Err(cause) => Some(failure(StepKind::Check, cause)),
        };
        if let (Some(mut found), Ok(name)) = (found, ServiceName::new(FIREWALL_SERVICE)) {
            found.service = Some(name.clone());
            self.record_findings([((node.clone(), name), found)].into())?;
        }
        self.state.commit(Vec::new())
    }

    /// Returns a failure if grid's own rules have shut a client out.
    fn record_connections(&mut self, test: &FirewallTest, found: Connections) -> Option<Failure> {
        let node = &test.server.node.name;
        let mut passed: BTreeSet<_> = test.endpoints.keys().collect();
        for (client, cause) in &found.untested {
            passed.remove(client);
            self.inputs.note(
                FindingKind::Access
                    .warning(format!(
                        "the firewall of {node} was not tested from {client}: {cause}"
                    ))
                    .on(node),
            );
        }
        for (client, port) in &found.blocked {
            passed.remove(client);
            if found.rejection.is_none() {
                self.inputs.note(FindingKind::Access.warning(format!(
                    "{client} cannot connect to port {port} of {node}, although grid's firewall rejected nothing"
                )).on(node));
            }
        }
        self.state.edit_health(|records| {
            if let Some(clients) = records.untested_firewalls.get_mut(node) {
                clients.retain(|client| !passed.contains(client));
            }
            records
                .untested_firewalls
                .retain(|_, clients| !clients.is_empty());
        });
        let hint = format!(
            "add the machine's address to `firewall = {{ allow = [\"…\"] }}` of {node}, or set `firewall = false` to leave its ports open"
        );
        Some(Failure {
            hint: Some(hint),
            ..failure(StepKind::Check, found.rejection?)
        })
    }
}
