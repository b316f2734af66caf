//! Checks site addresses and certificate pins. All sites receive the same peer list, so one invalid machine would block
//! them all.

use std::collections::HashMap;

use crate::mesh::diagnostics::span::{Problem, Span};
use crate::mesh::model::{Node, Signals};
use crate::mesh::parse::machine::Machines;
use crate::mesh::parse::source::Sources;
use crate::types::{NodeName, PeerHost, SignalMode, is_special};

/// Each pin must be unique in the mesh, because a certificate identifies one site.
pub(crate) fn pins(machines: &Machines, sources: &Sources, problems: &mut Vec<Problem>) {
    let mut seen = HashMap::new();
    for (name, pins) in &machines.pins {
        for (pin, span) in pins {
            let Some((first, at)) = seen.insert(*pin, (name, *span)) else {
                continue;
            };
            let at = sources.reference(at);
            problems.push(if first == name {
                Problem::new(
                    *span,
                    "duplicate pin",
                    "remove the duplicate; a second pin is only needed while renewing the certificate",
                )
            } else {
                Problem::new(
                    *span,
                    format!(
                        "{name} and {first} have the same pin, but sites cannot share a certificate"
                    ),
                    format!(
                        "use the SHA-256 of {name}'s own certificate; {first} declares this pin at {at}"
                    ),
                )
            });
        }
    }
}

/// Each site needs a distinct address that its peers can poll.
pub(crate) fn addresses(
    machines: &Machines,
    signals: &Signals,
    sources: &Sources,
    problems: &mut Vec<Problem>,
) {
    let has_peers = machines.nodes.len() > 1;
    let is_polled = signals.mode == Some(SignalMode::Poll) && has_peers;
    let may_be_special = signals.settings.special_addresses;
    let mut seen: HashMap<PeerHost, &NodeName> = HashMap::new();
    for (name, node) in &machines.nodes {
        let Some(span) = span_of(machines, name) else {
            continue;
        };
        let Ok(host) = PeerHost::new(node.host()) else {
            problems.push(invalid_host(node, span));
            continue;
        };
        let host = match host {
            PeerHost::Address(address) => PeerHost::Address(address.to_canonical()),
            other @ PeerHost::Name(_) => other,
        };
        if let PeerHost::Address(address) = host
            && is_polled
            && !may_be_special
            && is_special(address)
        {
            problems.push(Problem::new(
                span,
                format!(
                    "{} is a loopback, link-local, unspecified, multicast, broadcast or cloud metadata address, so \
                     sites will not poll {name}",
                    node.host()
                ),
                "use an address that the other sites can reach; for testing, set `special_addresses = true` in \
                 `[signals.settings]`",
            ));
        }
        let Some(first) = seen.insert(host, name) else {
            continue;
        };
        let at = span_of(machines, first).map(|at| sources.reference(at));
        problems.push(Problem::new(
            span,
            format!(
                "sites {name} and {first} have the same address, {}, and would listen on the same port",
                node.host()
            ),
            format!(
                "give each site its own address; {first} is declared at {}",
                at.unwrap_or_default()
            ),
        ));
    }
}

/// The span of a machine's `address`, or else of its name.
fn span_of(machines: &Machines, name: &NodeName) -> Option<Span> {
    let address = machines.addresses.get(name);
    address.or_else(|| machines.declared.get(name)).copied()
}

fn invalid_host(node: &Node, span: Span) -> Problem {
    let host = node.host();
    let help = if host.contains('%') {
        "an IPv6 zone ID is only valid on one machine; use an address without one"
    } else {
        "use a full IPv4 address, an IPv6 address, or a DNS name whose last label is not a number"
    };
    Problem::new(
        span,
        format!("the other sites cannot reach {} at {host:?}", node.name),
        help,
    )
}
