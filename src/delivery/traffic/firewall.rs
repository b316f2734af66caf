//! Tests a machine's firewall from its clients. A change stays undone only if that lets a client connect again.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::connections::{ConnectError, Destinations};
use super::{Operation, TrafficControl, fields};
use crate::delivery::Target;
use crate::delivery::invocation::Invocation;
use crate::delivery::protocol::message::sanitize;
use crate::mesh::firewall::FIREWALL_SERVICE;
use crate::types::NodeName;

const TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Debug)]
pub(crate) struct FirewallTest {
    pub server: Target,
    pub clients: Vec<Target>,
    pub endpoints: Destinations,
    /// Set if the server's address has changed, and not its rules. Earlier rules could then only open a port.
    pub keeps_rules: bool,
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

pub(super) fn invocation(arguments: &[&str]) -> Invocation {
    let script = format!(r#"sh "$GRID_RELEASE/commands/{FIREWALL_SERVICE}/firewall" "$@""#);
    Invocation::new(&script, arguments, TIMEOUT)
}

impl TrafficControl {
    /// Fails if the server's rules are not in force, or cannot be changed.
    pub fn test_firewall(&self, test: &FirewallTest) -> Result<Connections, String> {
        let script = |arguments: &[&str]| self.run_on(&test.server, Operation::Firewall(arguments));
        script(&["watch"])?;
        let mut found = self.test_clients(test);
        if found.blocked.is_empty() {
            return Ok(found);
        }
        let blocked = found.blocked.iter();
        let (nodes, ports): (BTreeSet<_>, BTreeSet<_>) = blocked
            .map(|(node, port)| (node.as_str(), port.to_string()))
            .unzip();
        let nodes = nodes.into_iter().collect::<Vec<_>>().join(", ");
        let mut arguments = vec!["undo", nodes.as_str()];
        arguments.extend(ports.iter().map(String::as_str));
        let output = script(&arguments)?;
        let Some(mut rejection) = fields(&output, "rejected").next().map(sanitize) else {
            return Ok(found);
        };
        if test.keeps_rules || self.test_clients(test).blocked.is_superset(&found.blocked) {
            script(&["redo"])?;
        } else {
            rejection.push_str("; the port has its earlier rules again");
        }
        found.rejection = Some(rejection);
        Ok(found)
    }

    fn test_clients(&self, test: &FirewallTest) -> Connections {
        let mut found = Connections::default();
        for (node, result) in self.connect(&test.clients, &test.endpoints) {
            match result {
                Ok(mut errors) => {
                    errors.retain(|_, error| *error != ConnectError::Refused);
                    let ports = errors.into_keys().map(|(_, port)| (node.clone(), port));
                    found.blocked.extend(ports);
                }
                Err(cause) => _ = found.untested.insert(node, cause),
            }
        }
        found
    }
}
