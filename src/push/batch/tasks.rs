//! The drains and asset copies of a send.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::delivery::Target;
use crate::delivery::traffic::balancer::Endpoint;
use crate::mesh::drain::Drain;
use crate::types::{NodeName, ReleasePath, ServiceName};

/// The work between a machine's preparation and its activation, by the services that its send may disturb.
#[derive(Debug, Clone, Default)]
pub(crate) struct Tasks {
    pub drains: BTreeMap<ServiceName, DrainTask>,
    pub assets: BTreeMap<ServiceName, AssetTask>,
    /// The drains for which the machine is a balancer that may reload.
    pub reloads: Vec<Drain>,
    /// The services that differ from those on the machine. Only a repair disturbs the others.
    pub changed: BTreeSet<ServiceName>,
}

#[derive(Debug, Clone)]
pub(crate) struct DrainTask {
    pub drain: Drain,
    pub balancers: Vec<Target>,
    /// The retained ones among the balancers. Their failures do not stop the send.
    pub retained: BTreeSet<NodeName>,
    /// Set if the balancers must confirm that they reach the new version.
    pub endpoint: Option<Endpoint>,
    /// Whether the send removes the service.
    pub is_leaving: bool,
    /// Whether no other machine serves.
    pub is_last: bool,
    /// The failure to return another machine. Going on would take out one machine after the other.
    pub obstacle: Option<String>,
}

impl DrainTask {
    /// Whether the drain covers only the service's own restart. A managed balancer may hold requests meanwhile.
    pub fn is_in_turn(&self) -> bool {
        self.drain.is_managed() && !self.is_leaving && self.obstacle.is_none()
    }
}

#[derive(Debug, Clone)]
pub(crate) struct AssetTask {
    pub paths: Vec<ReleasePath>,
    /// The machines that run the service.
    pub holders: Arc<[Target]>,
    /// Whether a machine has no running version from which to take the old assets.
    pub has_new_machines: bool,
}
