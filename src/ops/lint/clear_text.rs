//! Names the connections that `encrypt` does not cover.

use std::collections::BTreeSet;

use crate::mesh::tunnel::tunnel_address;
use crate::mesh::{Loaded, Node};
use crate::ops::text::short_list;
use crate::types::is_loopback;

pub(super) fn outside_tunnels(loaded: &Loaded) -> Option<String> {
    let mesh = &loaded.mesh;
    if !mesh.encryption.is_on() {
        return None;
    }
    let nodes = mesh.nodes.values();
    let members = nodes.filter(|node| tunnel_address(node).is_some());
    let covered: BTreeSet<_> = members.map(Node::host).collect();
    let mut found = Vec::new();
    for link in mesh.links() {
        let is_outside = |host: &&String| {
            let mut machines = mesh.machines_of(link.client);
            !covered.contains(host.as_str())
                && !is_loopback(host)
                && machines.any(|node| node.host() != *host)
        };
        if let Some(host) = link.hosts.iter().find(is_outside) {
            let tls = if link.has_tls { ", with TLS" } else { "" };
            found.push(format!(
                "{} to {} ({host}{tls})",
                link.client.name, link.server
            ));
        }
    }
    (!found.is_empty()).then(|| {
        format!(
            "`encrypt` covers only the machines' declared addresses, and so not {}",
            short_list(found)
        )
    })
}
