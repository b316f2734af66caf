//! The output of `grid graph --json`.

use std::collections::{BTreeMap, BTreeSet};

use crate::mesh::Mesh;
use crate::ops::status::{MachineState, NodeStatus};
use crate::types::{MeshName, NodeName, ServiceName};

/// The machines and services of a mesh.
#[derive(Debug, serde::Serialize, schemars::JsonSchema)]
pub(crate) struct GraphView {
    pub mesh: MeshName,
    pub machines: Vec<GraphMachine>,
    pub services: Vec<GraphService>,
}

#[derive(Debug, serde::Serialize, schemars::JsonSchema)]
pub(crate) struct GraphMachine {
    pub node: NodeName,
    pub state: MachineState,
    /// Whether the machine has the right release but failed its last check.
    pub unhealthy: bool,
}

#[derive(Debug, serde::Serialize, schemars::JsonSchema)]
pub(crate) struct GraphService {
    pub service: ServiceName,
    /// The provider kind, if other services can have accounts on this one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub provides: Option<&'static str>,
    /// The machines to which the service is assigned.
    pub nodes: BTreeSet<NodeName>,
    /// The providers on which the service needs an account.
    pub consumes: Vec<ServiceName>,
}

impl GraphView {
    pub(crate) fn new(mesh: &Mesh, statuses: BTreeMap<NodeName, NodeStatus>) -> Self {
        let machines = statuses.into_iter().map(|(node, status)| GraphMachine {
            node,
            state: status.state,
            unhealthy: status.has_failed_checks(),
        });
        let services = mesh.services.values().map(|service| GraphService {
            service: service.name.clone(),
            provides: service
                .provides
                .as_ref()
                .map(|provides| provides.provider.name()),
            nodes: service.nodes.clone(),
            consumes: service.consumes.keys().cloned().collect(),
        });
        Self {
            mesh: mesh.name.clone(),
            machines: machines.collect(),
            services: services.collect(),
        }
    }
}
