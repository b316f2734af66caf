//! Names the ports that stay open to every network.

use std::collections::BTreeSet;

use crate::mesh::firewall::is_closable;
use crate::mesh::{Loaded, Service};
use crate::ops::text::{list, short_list};
use crate::types::is_loopback;

/// The callees whose port the firewall of a machine never closes.
pub(super) fn unclosable(loaded: &Loaded) -> Vec<String> {
    let mesh = &loaded.mesh;
    let warning = |service: &Service| {
        let provides = service.provides.as_ref()?;
        let (name, port) = (&service.name, provides.port);
        let nodes = service.nodes.iter().filter_map(|node| mesh.nodes.get(node));
        let open = nodes.filter(|node| {
            let host = provides.host.as_deref().unwrap_or(node.host());
            mesh.has_firewall(node)
                && !is_closable(port, node)
                && host == node.host()
                && !is_loopback(host)
        });
        let open: Vec<_> = open.map(|node| &node.name).collect();
        (!open.is_empty()).then(|| {
            format!(
                "port {port} of {name} is open to every network on {}, because `firewall` never closes SSH, 80 or 443; \
                 to admit only its callers, give {name} another port",
                short_list(open)
            )
        })
    };
    let callees = mesh
        .services
        .values()
        .filter(|service| service.traits().is_callee);
    callees.filter_map(warning).collect()
}

/// The ports on the machines that may lack root or systemd, and so get no firewall unless the key asks for one.
pub(super) fn run(loaded: &Loaded) -> Option<String> {
    let mesh = &loaded.mesh;
    let mut open = Vec::new();
    for (name, service) in &mesh.services {
        let (mut ports, mut nodes) = (BTreeSet::new(), BTreeSet::new());
        let undecided = service
            .nodes
            .iter()
            .filter_map(|node| mesh.nodes.get(node))
            .filter(|node| node.firewall.is_none());
        for node in undecided {
            let open = service.network_ports(node).into_iter();
            for port in open.filter(|_| !mesh.has_firewall(node)) {
                ports.insert(port);
                nodes.insert(&node.name);
            }
        }
        if !ports.is_empty() {
            open.push(format!("{} ({name} on {})", list(ports), short_list(nodes)));
        }
    }
    (!open.is_empty()).then(|| {
        format!(
            "ports open to every network: {}; set `firewall = true` in [defaults] to close them, or `false` to keep them open",
            short_list(open)
        )
    })
}
