//! Indexes the clients of all firewalls, so that the rules of one machine need no search of the mesh.

use std::collections::BTreeMap;

use crate::compose::World;
use crate::types::{NodeName, ServiceName};

#[derive(Debug, Default)]
pub(in crate::compose) struct ClientIndex {
    /// By provider: the consumers that are assigned to a machine, or that may have a binding there.
    pub consumers: BTreeMap<ServiceName, Vec<(NodeName, ServiceName)>>,
    /// The declared machines that may run a service at a former address.
    pub relocated: Vec<NodeName>,
}

impl ClientIndex {
    pub fn of(world: &World<'_>) -> Self {
        let mut index = Self::default();
        for (name, service) in &world.mesh.services {
            for provider in service.consumes.keys() {
                let consumers = index.consumers.entry(provider.clone()).or_default();
                consumers.extend(
                    service
                        .nodes
                        .iter()
                        .map(|node| (node.clone(), name.clone())),
                );
            }
        }
        for (node, machine) in world.fleet {
            for (name, held) in machine.possible() {
                for provider in held.bindings.keys() {
                    let consumers = index.consumers.entry(provider.clone()).or_default();
                    consumers.push((node.clone(), name.clone()));
                }
            }
            let declared = world.mesh.nodes.get(node);
            if declared.is_some_and(|declared| !machine.former_instances(declared).is_empty()) {
                index.relocated.push(node.clone());
            }
        }
        index
    }
}
