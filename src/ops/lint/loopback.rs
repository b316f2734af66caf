//! Warns of a server that grid has opened, and whose `host` returns to the loopback interface. The server may have other
//! clients by now, so only the operator decides to close it.

use crate::mesh::Loaded;
use crate::state::sent::Fleet;
use crate::types::{Finding, FindingKind, is_loopback};

pub(crate) fn servers_left_open(loaded: &Loaded, fleet: &Fleet) -> Vec<Finding> {
    let (extensions, mut warnings) = (loaded.extensions(), Vec::new());
    for (name, service) in &loaded.mesh.services {
        let host = service.provides.as_ref().and_then(|it| it.host.as_deref());
        if !host.is_some_and(is_loopback) || extensions.service(name).setup.listener.is_none() {
            continue;
        }
        for node in &service.nodes {
            let sent = fleet
                .get(node)
                .and_then(|machine| machine.holds(name)?.endpoint.as_ref());
            if sent.is_some_and(|endpoint| !is_loopback(&endpoint.host)) {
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
