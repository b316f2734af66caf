//! Probes the handshakes of tunnels. The check of their service covers the routes and the filter.

use std::collections::{BTreeMap, BTreeSet};

use super::MachineHealth;
use crate::compose::tunnel::Tunnels;
use crate::delivery::traffic::TrafficControl;
use crate::mesh::Mesh;
use crate::push::HandshakeTest;
use crate::types::NodeName;

pub(super) fn probe(
    control: &TrafficControl,
    mesh: &Mesh,
    tunnels: &Tunnels<'_>,
    probed: &BTreeSet<NodeName>,
    is_reachable: impl Fn(&NodeName) -> bool,
    machines: &mut BTreeMap<NodeName, MachineHealth>,
) {
    let test = HandshakeTest::of(mesh, tunnels, |_, nodes| {
        nodes.into_iter().all(&is_reachable)
    });
    let Some(mut test) = test else { return };
    test.targets
        .retain(|target| probed.contains(&target.node.name));
    for (node, failure) in test.run(control).failures {
        if let Some(service) = failure.service {
            let unhealthy = &mut machines.entry(node).or_default().unhealthy;
            unhealthy.entry(service).or_insert(failure.cause);
        }
    }
}
