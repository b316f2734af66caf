//! The operations on a machine's tunnel that are no part of a send.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::time::Duration;

use super::{Operation, Results, ScriptError, TrafficControl, fields};
use crate::delivery::Target;
use crate::delivery::invocation::Invocation;
use crate::mesh::extensions::tunnel::TUNNEL_SERVICE;
use crate::types::NodeName;

const TIMEOUT: Duration = Duration::from_secs(90);

pub(crate) type PeersByNode = BTreeMap<NodeName, BTreeSet<Ipv4Addr>>;

#[derive(Debug, Clone, Copy)]
pub(crate) enum TunnelAction<'a> {
    /// Runs each machine's script, and reports the reason that the machine cannot have a tunnel.
    Preflight(&'a BTreeMap<NodeName, String>),
    /// Restores the tunnel of the current release, and reports its fault.
    Repair,
    /// Reports the peers that have no handshake.
    Handshakes(&'a PeersByNode),
}

impl TunnelAction<'_> {
    pub(super) fn invocation(self, node: &NodeName) -> Option<Invocation> {
        let call = format!(r#"sh "$GRID_RELEASE/commands/{TUNNEL_SERVICE}/tunnel""#);
        let script = match self {
            Self::Preflight(scripts) => scripts.get(node)?.clone(),
            Self::Repair => format!("{call} repair"),
            Self::Handshakes(peers) => {
                let peers = Vec::from_iter(peers.get(node)?.iter().map(Ipv4Addr::to_string));
                format!("{call} handshakes {}", peers.join(" "))
            }
        };
        Some(Invocation::new(&script, &[], TIMEOUT))
    }

    fn keyword(self) -> &'static str {
        match self {
            Self::Preflight(_) => "refused",
            Self::Repair => "note",
            Self::Handshakes(_) => "silent",
        }
    }
}

impl TrafficControl {
    /// The findings that each target reports.
    pub fn operate_tunnels(
        &self,
        action: TunnelAction<'_>,
        targets: &[Target],
    ) -> Results<Vec<String>> {
        let mut answers = self.run(targets, Operation::Tunnel(action), str::to_owned);
        let mut findings = |node: &NodeName| match answers.remove(node).transpose()? {
            Some(output) if fields(&output, "end").next().is_some() => {
                let lines = fields(&output, action.keyword());
                Ok(lines.map(|line| self.printable(line)).collect())
            }
            _ => Err(ScriptError::from("the answer is incomplete".to_owned())),
        };
        let nodes = targets.iter().map(|target| &target.node.name);
        nodes.map(|node| (node.clone(), findings(node))).collect()
    }
}
