//! Names the connections that cross public addresses in clear, or with `encrypt` those that it does not cover.

use std::collections::BTreeSet;
use std::net::IpAddr;

use crate::mesh::tunnel::{Encryption, tunnel_address};
use crate::mesh::{Loaded, Node};
use crate::ops::text::short_list;
use crate::types::{ServiceName, is_loopback};

/// The connections of one service to another.
struct Link<'a> {
    client: &'a ServiceName,
    server: &'a ServiceName,
    hosts: BTreeSet<String>,
    has_tls: bool,
}

pub(super) fn unencrypted(loaded: &Loaded) -> Option<String> {
    if !matches!(loaded.mesh.encryption, Encryption::Unset) {
        return None;
    }
    let hosts = loaded.mesh.nodes.values().map(Node::host);
    let public: BTreeSet<_> = hosts.filter(|host| is_public(host)).collect();
    let found = describe(loaded, |link, host| !link.has_tls && public.contains(host))?;
    Some(format!(
        "traffic crosses public addresses in clear: {found}; set `encrypt = true` in [mesh] to encrypt it, or `false` to accept that"
    ))
}

pub(super) fn outside_tunnels(loaded: &Loaded) -> Option<String> {
    if !loaded.mesh.encryption.is_on() {
        return None;
    }
    let nodes = loaded.mesh.nodes.values();
    let members = nodes.filter(|node| tunnel_address(node).is_some());
    let covered: BTreeSet<_> = members.map(Node::host).collect();
    let found = describe(loaded, |_, host| !covered.contains(host))?;
    Some(format!(
        "`encrypt` covers only the machines' declared addresses, and so not {found}"
    ))
}

/// Lists the links that leave their machine for a host that matches.
fn describe(loaded: &Loaded, matches: impl Fn(&Link<'_>, &str) -> bool) -> Option<String> {
    let mut found = Vec::new();
    for link in links(loaded) {
        let is_remote =
            |host: &str| !is_loopback(host) && hosts(loaded, link.client).any(|own| own != host);
        if let Some(host) = link
            .hosts
            .iter()
            .find(|host| matches(&link, host) && is_remote(host))
        {
            let tls = if link.has_tls { ", with TLS" } else { "" };
            found.push(format!("{} to {} ({host}{tls})", link.client, link.server));
        }
    }
    (!found.is_empty()).then(|| short_list(found))
}

fn hosts<'a>(loaded: &'a Loaded, service: &ServiceName) -> impl Iterator<Item = &'a str> {
    let declared = loaded.mesh.services.get(service).into_iter();
    let nodes = declared.flat_map(|service| &service.nodes);
    nodes.filter_map(|node| loaded.mesh.nodes.get(node).map(Node::host))
}

fn links(loaded: &Loaded) -> Vec<Link<'_>> {
    let mesh = &loaded.mesh;
    let mut links = Vec::new();
    for (name, service) in &mesh.services {
        for server in service.consumes.keys() {
            let provides = mesh
                .services
                .get(server)
                .and_then(|service| service.provides.as_ref());
            links.push(Link {
                client: name,
                server,
                hosts: mesh
                    .endpoint(server)
                    .into_iter()
                    .map(|endpoint| endpoint.host)
                    .collect(),
                has_tls: provides.is_some_and(|provides| provides.tls),
            });
        }
        let drain = mesh.drain(name);
        if let Some(balancer) = drain.and_then(|drain| mesh.services.get(&drain.via)) {
            links.push(Link {
                client: &balancer.name,
                server: name,
                hosts: hosts(loaded, name).map(str::to_owned).collect(),
                has_tls: false,
            });
        }
    }
    links
}

/// A host name does not count, because `grid check` resolves none.
fn is_public(host: &str) -> bool {
    match host.parse() {
        Ok(IpAddr::V4(address)) => {
            let is_shared = matches!(address.octets(), [100, 64..128, ..]);
            !(address.is_private() || address.is_link_local() || is_shared)
        }
        Ok(IpAddr::V6(address)) => !(address.is_unique_local() || address.is_unicast_link_local()),
        Err(_) => false,
    }
}
