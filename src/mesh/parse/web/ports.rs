//! Derives the ports of web services, and finds conflicts among them.

use std::collections::BTreeMap;

use crate::mesh::diagnostics::span::Problem;
use crate::mesh::parse::service::{Draft, Drafts};
use crate::types::Digest;

/// Each service takes three ports from here on, all below the kernel's ephemeral range.
const FIRST_PORT: u16 = 20_000;
const PORT_SLOTS: u16 = 4_000;

/// The first of the three ports of the route `key`.
pub(super) fn derived_port(key: &str) -> u16 {
    let digest = Digest::of(key.as_bytes()).short();
    let number = u16::from_str_radix(digest.get(..4).unwrap_or_default(), 16);
    FIRST_PORT + 3 * (number.unwrap_or_default() % PORT_SLOTS)
}

/// The ports on which the service's own processes listen. Services may share the fixed port of another daemon.
fn own_ports(draft: &Draft<'_>) -> Vec<u16> {
    let application = &draft.service.application;
    let Some(web) = &application.web else {
        return Vec::new();
    };
    let suffix = format!(":{}", web.port);
    let mut sockets = application
        .run
        .values()
        .filter_map(|process| process.socket.as_ref());
    let has_socket = sockets.any(|socket| format!(":{socket}").ends_with(&suffix));
    let is_derived =
        web.process.is_some() && (FIRST_PORT..FIRST_PORT + 3 * PORT_SLOTS).contains(&web.port);
    let overlap = web
        .overlap
        .iter()
        .flat_map(|overlap| [overlap.port, overlap.hop_port]);
    (has_socket || is_derived)
        .then_some(web.port)
        .into_iter()
        .chain(overlap)
        .collect()
}

/// Reports services that have the same port on one machine. Runs after machines are assigned.
pub(crate) fn validate_ports(drafts: &Drafts<'_>, problems: &mut Vec<Problem>) {
    let mut owners = BTreeMap::new();
    for (name, draft) in drafts {
        let mut conflict = None;
        for port in own_ports(draft) {
            for node in &draft.service.nodes {
                if let Some(other) = owners.insert((node, port), name) {
                    conflict
                        .get_or_insert(format!("port {port} on {node} belongs to {other} already"));
                }
            }
        }
        let hint = "set `web.port`, or rename a service if both have `overlap`";
        problems.extend(conflict.map(|message| Problem::new(draft.span, message, hint)));
    }
}
