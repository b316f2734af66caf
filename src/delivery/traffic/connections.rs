//! Opens TCP connections from machines, and sends no data.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::{Machines, Operation, TrafficControl, fields};
use crate::delivery::invocation::Invocation;
use crate::delivery::protocol::message::sanitize;
use crate::delivery::{Secrets, Target};
use crate::shell_library;
use crate::types::NodeName;

const TIMEOUT: Duration = Duration::from_secs(60);
/// Covers all addresses of a name.
const CONNECT_SECONDS: u64 = 30;

/// The hosts and ports to which each machine connects.
pub(crate) type Destinations = BTreeMap<NodeName, BTreeSet<(String, u16)>>;
/// The cause for each host and port to which a machine could not connect.
pub(crate) type ConnectErrors = BTreeMap<(String, u16), ConnectError>;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum ConnectError {
    /// The port has no listener, so the connection has passed every packet filter.
    Refused,
    Unresolved,
    Blocked(String),
}

pub(super) fn invocation(destinations: &Destinations, target: &Target) -> Option<Invocation> {
    let endpoints = destinations.get(&target.node.name)?;
    let words: Vec<_> = endpoints
        .iter()
        .flat_map(|(host, port)| [host.clone(), port.to_string()])
        .collect();
    let arguments: Vec<_> = words.iter().map(String::as_str).collect();
    let connecting = Duration::from_secs(endpoints.iter().map(|_| CONNECT_SECONDS).sum());
    Some(Invocation::new(
        &[shell_library::ADDRESSES, include_str!("connect.sh")].concat(),
        &arguments,
        TIMEOUT + connecting,
    ))
}

/// Ignores any endpoint that the machine was not asked about.
fn parse(output: &str, endpoints: &BTreeSet<(String, u16)>) -> ConnectErrors {
    let error = |(host, port): &(String, u16)| {
        let subject = format!("{host} {port} ");
        let cause = fields(output, "failed").find_map(|line| line.strip_prefix(&subject))?;
        let error = match cause {
            "refused" => ConnectError::Refused,
            "unresolved" => ConnectError::Unresolved,
            _ => ConnectError::Blocked(sanitize(cause)),
        };
        Some(((host.clone(), *port), error))
    };
    endpoints.iter().filter_map(error).collect()
}

impl TrafficControl {
    pub fn connect(
        &self,
        clients: &[Target],
        destinations: &Destinations,
    ) -> BTreeMap<NodeName, Result<ConnectErrors, String>> {
        connect(&*self.machines, &self.secrets, clients, destinations)
    }
}

/// The failed connections of each machine, or the reason that it could not make the test.
pub(crate) fn connect(
    machines: &dyn Machines,
    secrets: &Secrets,
    clients: &[Target],
    destinations: &Destinations,
) -> BTreeMap<NodeName, Result<ConnectErrors, String>> {
    let mut answers = machines.run(Operation::Connect(destinations), clients, secrets);
    let result = |(node, endpoints): (&NodeName, _)| {
        let result = match answers.remove(node) {
            Some(Ok(output)) if fields(&output, "end").next().is_some() => {
                Ok(parse(&output, endpoints))
            }
            Some(Err(error)) => Err(error.cause),
            _ => Err("the answer is incomplete".to_owned()),
        };
        (node.clone(), result)
    };
    destinations.iter().map(result).collect()
}
