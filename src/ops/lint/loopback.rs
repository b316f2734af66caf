//! Warns of a server that grid has opened, and whose `host` returns to the loopback interface. The server may have other
//! clients by now, so only the operator decides to close it.

use crate::mesh::Loaded;
use crate::state::sent::Fleet;
use crate::types::{Finding, FindingKind, is_loopback};

pub(crate) fn servers_left_open(loaded: &Loaded, fleet: &Fleet) -> Vec<Finding> {
    let mut warnings = Vec::new();
    for (name, service) in &loaded.mesh.services {
        if !service.setup.has_loopback_server {
            continue;
        }
        for node in &service.nodes {
            let sent_host = || match &fleet.get(node)?.holds(name)?.endpoint {
                Some(endpoint) => Some(endpoint.host.as_str()),
                None => Some(loaded.mesh.nodes.get(node)?.host()),
            };
            if sent_host().is_some_and(|host| !is_loopback(host)) {
                let text = format!(
                    "the server of {name} on {node} keeps listening on every address, despite its loopback `host`"
                );
                let remedy =
                    "bind the server to the loopback interface in its own configuration".to_owned();
                warnings.push(
                    FindingKind::Access
                        .warning(text)
                        .of(name)
                        .on(node)
                        .with_remedy(remedy),
                );
            }
        }
    }
    warnings
}
