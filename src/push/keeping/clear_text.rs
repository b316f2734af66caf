//! Refuses the connections without TLS to another machine's public address, until `encrypt` is set either way.

use std::collections::BTreeSet;

use super::refusals::{Effect, Refusal};
use crate::compose::World;
use crate::mesh::links::Link;
use crate::mesh::tunnel::{Encryption, is_public, runs_scripts, tunnel_address};
use crate::mesh::{Mesh, Node};
use crate::state::manifest::ServiceManifest;
use crate::types::text::short_list;
use crate::types::{FindingKind, ServiceName};

pub(super) fn find(world: &World<'_>) -> Vec<Refusal> {
    let mesh = world.mesh;
    if !matches!(mesh.encryption, Encryption::Unset) {
        return Vec::new();
    }
    let public: Vec<_> = mesh
        .nodes
        .values()
        .filter(|node| is_public(node.host()))
        .collect();
    let mut found: Vec<((&ServiceName, Effect), BTreeSet<String>)> = Vec::new();
    for link in mesh.links().iter().filter(|link| !link.has_tls) {
        for to in public
            .iter()
            .filter(|node| link.hosts.contains(node.host()))
        {
            let text = format!("{} to {} ({})", link.client.name, link.server, to.host());
            for from in mesh
                .machines_of(link.client)
                .filter(|node| node.host() != to.host())
            {
                let verdict = judge(world, link, from, to);
                match found.iter_mut().find(|(other, _)| *other == verdict) {
                    Some((_, texts)) => _ = texts.insert(text.clone()),
                    None => found.push((verdict, [text.clone()].into())),
                }
            }
        }
    }
    let refusal = |((service, effect), texts): ((&ServiceName, Effect), BTreeSet<String>)| {
        Refusal {
            service: service.clone(),
            effect,
            kind: FindingKind::Access,
            message: match effect {
                Effect::Delivers => format!(
                    "traffic crosses public addresses in clear: {}",
                    short_list(texts)
                ),
                _ => format!(
                    "{service} is refused, because traffic would cross public addresses in clear: {}",
                    short_list(texts)
                ),
            },
            remedy: remedy(mesh).to_owned(),
        }
    };
    found.into_iter().map(refusal).collect()
}

/// The service whose change brings the connection, or the client of one that is deployed.
fn judge<'a>(
    world: &World<'_>,
    link: &Link<'a>,
    from: &Node,
    to: &Node,
) -> (&'a ServiceName, Effect) {
    let (client, server) = (&link.client.name, link.server);
    let has_server = instance(world, to, server).is_some();
    let held = instance(world, from, client);
    if !link.has_binding {
        return match (has_server, held) {
            (false, _) => (server, Effect::KeepsVersion),
            (true, None) => (client, Effect::KeepsVersion),
            (true, Some(_)) => (client, Effect::Delivers),
        };
    }
    let Some(held) = held.filter(|held| held.bindings.contains_key(server)) else {
        return (client, Effect::KeepsVersion);
    };
    let mut addresses = world.machine(&to.name).addresses().chain([to.host()]);
    if addresses.any(|address| is_public(address) && held.is_told_host(client, server, address)) {
        (client, Effect::Delivers)
    } else if !has_server
        && world
            .services_on(&to.name)
            .any(|other| other.name == *server)
    {
        (server, Effect::KeepsVersion)
    } else {
        // An address is no part of a version.
        (client, Effect::Freezes)
    }
}

fn instance<'a>(world: &World<'a>, node: &Node, name: &ServiceName) -> Option<&'a ServiceManifest> {
    let mut held = world.machine(&node.name).possible();
    held.find_map(|(other, held)| (other == name).then_some(held))
}

fn remedy(mesh: &Mesh) -> &'static str {
    let mut members = mesh.nodes.values().filter(|node| runs_scripts(node));
    if members.all(|node| tunnel_address(node).is_some()) {
        "set `encrypt = true` in [mesh] to encrypt it, or `encrypt = false` to accept that"
    } else {
        "tunnels need an IPv4 address: give each machine one as its `address`, and set `encrypt = true` in [mesh]; \
         or set `encrypt = false` to accept that"
    }
}
