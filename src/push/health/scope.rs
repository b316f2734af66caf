//! The services whose health a push answers for: those on the machines that it names or sends, with their providers and
//! balancers. A repeated push also answers for the machines that made it fail before.

use std::collections::BTreeSet;

use crate::push::inputs::Inputs;
use crate::push::progress::Progress;
use crate::store::State;
use crate::types::{NodeName, ServiceName};

pub(in crate::push) struct Scope {
    machines: BTreeSet<NodeName>,
    /// The providers and balancers, on all of their machines.
    dependencies: BTreeSet<ServiceName>,
}

impl Scope {
    pub fn new(inputs: &Inputs<'_>, state: &State, progress: &Progress) -> Self {
        let (mut machines, mut dependencies) = (BTreeSet::new(), BTreeSet::new());
        for (node, machine) in &state.fleet {
            if !inputs.options.names(node) && !progress.sent.contains(node) {
                continue;
            }
            machines.insert(node.clone());
            for (name, held) in machine.services() {
                dependencies.extend(held.bindings.keys().cloned());
                let drain = inputs.mesh.drain(name);
                dependencies.extend(drain.map(|drain| drain.via.clone()));
            }
        }
        // The push may have repaired the provider that refused a login.
        let unproven = state
            .deployments
            .health
            .unproven_logins
            .iter()
            .filter(|id| {
                let provider = inputs.mesh.services.get(&id.provider);
                provider.is_some_and(|provider| !provider.nodes.is_disjoint(&machines))
            });
        machines.append(&mut unproven.map(|id| id.node.clone()).collect());
        let targets = inputs.options.named.digest();
        for (node, failed) in &state.deployments.health.failed_pushes {
            // A send to any other machine is a new change.
            if failed
                .get(&targets)
                .is_some_and(|unfinished| progress.sent.is_subset(unfinished))
            {
                machines.insert(node.clone());
            }
        }
        Self {
            machines,
            dependencies,
        }
    }

    /// Whether the push answers for `service` on `node`, or without a service for the machine itself.
    pub fn covers(&self, node: &NodeName, service: Option<&ServiceName>) -> bool {
        self.machines.contains(node) || service.is_some_and(|name| self.dependencies.contains(name))
    }
}
