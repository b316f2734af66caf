//! Refuses the connections without TLS to another machine's public address, until `encrypt` is set either way.

use std::collections::{BTreeMap, BTreeSet};

use super::absent::{Absent, Exposure};
use super::refusals::{Effect, Refusal};
use crate::compose::World;
use crate::mesh::links::Link;
use crate::mesh::tunnel::{Encryption, is_public, runs_scripts, tunnel_address};
use crate::mesh::{Mesh, Node};
use crate::state::manifest::ServiceManifest;
use crate::store::{Store, StoreError};
use crate::types::text::short_list;
use crate::types::{Digest, FindingKind, ServiceName};

pub(super) fn find(world: &World<'_>, absent: &Absent) -> Vec<Refusal> {
    let mesh = world.mesh;
    let mut found: Vec<((&ServiceName, Effect), BTreeSet<String>)> = Vec::new();
    for_each_connection(mesh, |link, from, to| {
        let text = format!("{} to {} ({})", link.client.name, link.server, to.host());
        let verdict = judge(world, absent, link, from, to);
        match found.iter_mut().find(|(other, _)| *other == verdict) {
            Some((_, texts)) => _ = texts.insert(text),
            None => found.push((verdict, [text].into())),
        }
    });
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

pub(super) fn exposures(world: &World<'_>) -> Vec<Exposure> {
    let mut all = BTreeMap::new();
    for_each_connection(world.mesh, |link, from, to| {
        let is_deployed = all
            .entry(key(link))
            .or_insert_with(|| is_in_clear_anywhere(world, link));
        *is_deployed |= judge(world, &Absent::default(), link, from, to).1 == Effect::Delivers;
    });
    all.into_iter().collect()
}

/// Includes the machines that have left the declaration, as a lost one does when its replacement has another name.
fn is_in_clear_anywhere(world: &World<'_>, link: &Link<'_>) -> bool {
    let (client, server) = (&link.client.name, link.server);
    let mut servers = world.fleet.values();
    servers.any(|machine| {
        let mut public = machine.addresses().filter(|address| is_public(address));
        machine.holds(server).is_some()
            && public.any(|address| {
                let machines = world.fleet.values();
                let others = machines.filter(|other| other.addresses().all(|own| own != address));
                let mut clients = others.filter_map(|other| other.holds(client));
                clients.any(|held| !link.has_binding || held.is_told_host(client, server, address))
            })
    })
}

fn key(link: &Link<'_>) -> String {
    format!("clear {} {}", link.client.name, link.server)
}

/// The hosts that consumers were told, for each provider whose new address is refused.
pub(super) fn former_hosts(
    world: &World<'_>,
    store: &mut dyn Store,
) -> Result<BTreeMap<ServiceName, String>, StoreError> {
    let mut told = BTreeMap::<&ServiceName, Digest>::new();
    let mut exposed = BTreeSet::<&ServiceName>::new();
    for_each_connection(world.mesh, |link, from, to| {
        match judge(world, &Absent::default(), link, from, to) {
            (_, Effect::Freezes) => {
                told.extend(told_host(world, link, from).map(|host| (link.server, host)))
            }
            (_, Effect::Delivers) if link.has_binding => _ = exposed.insert(link.server),
            _ => {}
        }
    });
    // A consumer that has the public address must not lose it.
    told.retain(|provider, _| !exposed.contains(provider));
    let mut hosts = BTreeMap::new();
    for (provider, digest) in told {
        if let Some(host) = store.content(&digest)? {
            hosts.insert(
                provider.clone(),
                String::from_utf8_lossy(&host).into_owned(),
            );
        }
    }
    Ok(hosts)
}

/// The digest of the host in the binding on `from`. `None` if its server is to leave.
fn told_host(world: &World<'_>, link: &Link<'_>, from: &Node) -> Option<Digest> {
    let (client, server) = (&link.client.name, link.server);
    let held = world.machine(&from.name).holds_composed(client)?;
    let machines = &world.mesh.services.get(server)?.nodes;
    let stays = held.bindings.get(server)?.nodes.is_subset(machines);
    let path = format!("services/{client}/bindings/{server}/host");
    let file = held.files.iter().find(|file| file.path.as_str() == path)?;
    stays.then_some(file.sha256)
}

/// Calls `visit` with the two machines of each connection that needs a decision.
fn for_each_connection<'a>(mesh: &'a Mesh, mut visit: impl FnMut(&Link<'a>, &Node, &Node)) {
    if !matches!(mesh.encryption, Encryption::Unset) {
        return;
    }
    let public: Vec<_> = mesh
        .nodes
        .values()
        .filter(|node| is_public(node.host()))
        .collect();
    for link in mesh.links().iter().filter(|link| !link.has_tls) {
        for to in public
            .iter()
            .filter(|node| link.hosts.contains(node.host()))
        {
            for from in mesh
                .machines_of(link.client)
                .filter(|node| node.host() != to.host())
            {
                visit(link, from, to);
            }
        }
    }
}

/// The service whose change brings the connection, or the client of one that is deployed.
fn judge<'a>(
    world: &World<'_>,
    absent: &Absent,
    link: &Link<'a>,
    from: &Node,
    to: &Node,
) -> (&'a ServiceName, Effect) {
    let (client, server) = (&link.client.name, link.server);
    let has_server = instance(world, to, server).is_some();
    let held = instance(world, from, client);
    if !link.has_binding {
        let missing = [(server, has_server), (client, held.is_some())];
        let missing = missing.into_iter().filter(|(_, is_there)| !is_there);
        let mut verdicts = missing.map(|(name, _)| {
            if absent.contains(name) {
                (name, absent.effect_of(&key(link)))
            } else {
                (name, Effect::KeepsVersion)
            }
        });
        let refused = verdicts.find(|(_, effect)| *effect != Effect::Delivers);
        return refused.unwrap_or((client, Effect::Delivers));
    }
    if held.is_none() && absent.has_consumed(client, server) {
        return (client, absent.effect_of(&key(link)));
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
