//! Names the ports that grid opens on a machine, until the machine has `firewall` set either way.

use std::collections::BTreeSet;

use crate::mesh::Loaded;
use crate::mesh::extensions::firewall::is_closable;
use crate::ops::text::{list, short_list};

pub(super) fn run(loaded: &Loaded) -> Option<String> {
    let (mesh, extensions) = (&loaded.mesh, loaded.extensions());
    let mut open = Vec::new();
    for (name, service) in &mesh.services {
        let settings = extensions.service(name);
        let (mut ports, mut nodes) = (BTreeSet::new(), BTreeSet::new());
        let undecided = service
            .nodes
            .iter()
            .filter(|node| extensions.node(node).firewall.is_none());
        for node in undecided.filter_map(|node| mesh.nodes.get(node)) {
            let is_local = settings.has_local_balancer && settings.application.network().is_some();
            let opened = settings
                .web_ports()
                .into_iter()
                .filter(|_| !is_local)
                .chain(settings.server_port(service, node))
                .chain(settings.broker_ports(service));
            for port in opened.filter(|port| is_closable(*port, node)) {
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
