//! The operations on a machine's tunnel that are no part of a send.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{Ipv4Addr, SocketAddrV4};
use std::time::Duration;

use super::{Operation, Results, ScriptError, TrafficControl, fields};
use crate::delivery::Target;
use crate::delivery::invocation::Invocation;
use crate::mesh::tunnel::TUNNEL_SERVICE;
use crate::shell_library;
use crate::types::NodeName;
use crate::types::shell::ShellScript;

const TIMEOUT: Duration = Duration::from_secs(90);
/// Each 64 blocked ports take 10 seconds.
const TRIAL_TIMEOUT: Duration = Duration::from_secs(600);

pub(crate) type PeersByNode = BTreeMap<NodeName, BTreeSet<Ipv4Addr>>;

#[derive(Debug, Clone, Copy)]
pub(crate) enum TunnelAction<'a> {
    /// Runs each machine's script, and reports the reason that the machine cannot have a tunnel.
    Preflight(&'a BTreeMap<NodeName, String>),
    /// Restores the tunnel of the current release, and reports its fault.
    Repair,
    /// Reports the peers that have no handshake.
    Handshakes(&'a PeersByNode),
    /// Routes test connections through the tunnel, and reports `PEER PORT` for the ports that the peers are using.
    OpenTrial(&'a PeersByNode),
    /// Reports `PEER PORT CAUSE` for each endpoint that answers worse through the tunnel than in clear text.
    RunTrial(&'a BTreeMap<NodeName, BTreeSet<SocketAddrV4>>),
    CloseTrial,
}

/// The script is no part of a release, because an earlier grid may have installed the tunnel.
fn trial(target: &Target, function: &str, arguments: &BTreeSet<impl ToString>) -> Invocation {
    let arguments = arguments
        .iter()
        .map(ToString::to_string)
        .collect::<Vec<_>>()
        .join(" ");
    let functions = ShellScript::default()
        .include(shell_library::ADDRESSES)
        .with_prelude();
    let mut script = ShellScript::default();
    script
        .set("mesh", target.mesh.as_str())
        .set("address", target.node.host())
        .set("functions", &functions)
        .include(include_str!("tunnel_trial.sh"))
        .line(format!("{function} {arguments} && echo end"));
    Invocation::of(&script, TRIAL_TIMEOUT)
}

impl TunnelAction<'_> {
    pub(super) fn invocation(self, target: &Target) -> Option<Invocation> {
        let node = &target.node.name;
        let call = format!(r#"sh "$GRID_RELEASE/commands/{TUNNEL_SERVICE}/tunnel""#);
        let script = match self {
            Self::Preflight(scripts) => scripts.get(node)?.clone(),
            Self::OpenTrial(peers) => return Some(trial(target, "open_trial", peers.get(node)?)),
            Self::RunTrial(ports) => return Some(trial(target, "run_trial", ports.get(node)?)),
            Self::CloseTrial => {
                return Some(trial(target, "close_trial", &BTreeSet::<&str>::new()));
            }
            Self::Repair => format!("{call} repair"),
            Self::Handshakes(peers) => {
                let peers: Vec<_> = peers.get(node)?.iter().map(Ipv4Addr::to_string).collect();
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
            Self::OpenTrial(_) | Self::RunTrial(_) | Self::CloseTrial => "found",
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
