//! Tests a machine's firewall from its clients. A change stays undone only if that lets a client connect again.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::{Operation, TrafficControl, fields};
use crate::delivery::Target;
use crate::delivery::invocation::Invocation;
use crate::delivery::protocol::message::sanitize;
use crate::mesh::extensions::firewall::FIREWALL_SERVICE;
use crate::types::NodeName;

const TIMEOUT: Duration = Duration::from_secs(60);
const CONNECT_SECONDS: u64 = 5;

#[derive(Debug)]
pub(crate) struct FirewallTest {
    pub server: Target,
    pub clients: Vec<Target>,
    /// The hosts and ports to which each client connects.
    pub endpoints: BTreeMap<NodeName, BTreeSet<(String, u16)>>,
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum FirewallAction<'a> {
    /// Runs the firewall's script with these arguments.
    Script(&'a [&'a str]),
    Connect(&'a FirewallTest),
}

#[derive(Debug, Default)]
pub(crate) struct Connections {
    /// The clients that could not connect, with the port.
    pub blocked: BTreeSet<(NodeName, u16)>,
    /// The clients that could not run the test, with the cause.
    pub untested: BTreeMap<NodeName, String>,
    /// Names the addresses that grid's own rules have rejected.
    pub rejection: Option<String>,
}

impl FirewallAction<'_> {
    pub(super) fn invocation(self, target: &Target) -> Option<Invocation> {
        match self {
            Self::Script(arguments) => {
                let script =
                    format!(r#"sh "$GRID_RELEASE/commands/{FIREWALL_SERVICE}/firewall" "$@""#);
                Some(Invocation::new(&script, arguments, TIMEOUT))
            }
            Self::Connect(test) => {
                let endpoints = test.endpoints.get(&target.node.name)?;
                let words = Vec::from_iter(
                    endpoints
                        .iter()
                        .flat_map(|(host, port)| [host.clone(), port.to_string()]),
                );
                let arguments = Vec::from_iter(words.iter().map(String::as_str));
                let connecting =
                    Duration::from_secs(endpoints.iter().map(|_| CONNECT_SECONDS).sum());
                Some(Invocation::new(
                    include_str!("connect.sh"),
                    &arguments,
                    TIMEOUT + connecting,
                ))
            }
        }
    }
}

impl TrafficControl {
    /// Fails if the server's rules are not in force, or cannot be changed.
    pub fn test_firewall(&self, test: &FirewallTest) -> Result<Connections, String> {
        let script = |arguments: &[&str]| {
            self.run_on(
                &test.server,
                Operation::Firewall(FirewallAction::Script(arguments)),
            )
        };
        script(&["watch"])?;
        let mut found = self.connect(test);
        if found.blocked.is_empty() {
            return Ok(found);
        }
        let blocked = found.blocked.iter();
        let (nodes, ports): (BTreeSet<_>, BTreeSet<_>) = blocked
            .map(|(node, port)| (node.as_str(), port.to_string()))
            .unzip();
        let nodes = Vec::from_iter(nodes).join(", ");
        let mut arguments = vec!["undo", nodes.as_str()];
        arguments.extend(ports.iter().map(String::as_str));
        let output = script(&arguments)?;
        let Some(mut rejection) = fields(&output, "rejected").next().map(sanitize) else {
            return Ok(found);
        };
        if self.connect(test).blocked.is_superset(&found.blocked) {
            script(&["redo"])?;
        } else {
            rejection.push_str("; the port has its earlier rules again");
        }
        found.rejection = Some(rejection);
        Ok(found)
    }

    fn connect(&self, test: &FirewallTest) -> Connections {
        let mut answers = self.run(
            &test.clients,
            Operation::Firewall(FirewallAction::Connect(test)),
            str::to_owned,
        );
        let mut found = Connections::default();
        for (node, endpoints) in &test.endpoints {
            match answers.remove(node) {
                Some(Ok(output)) if fields(&output, "end").next().is_some() => {
                    // A client must not be able to reopen a port that it was not asked about.
                    let is_blocked = |port: &u16| {
                        fields(&output, "blocked").any(|word| word == port.to_string())
                    };
                    let ports = endpoints.iter().map(|(_, port)| *port).filter(is_blocked);
                    found.blocked.extend(ports.map(|port| (node.clone(), port)));
                }
                Some(Err(error)) => _ = found.untested.insert(node.clone(), error.cause),
                _ => {
                    _ = found
                        .untested
                        .insert(node.clone(), "the answer is incomplete".to_owned())
                }
            }
        }
        found
    }
}
