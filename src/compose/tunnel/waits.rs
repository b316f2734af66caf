//! The waits of rule 11: a push starts no new traffic between two machines before their pair is encrypted.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::pairs::{Pair, Tunnels};
use crate::compose::World;
use crate::compose::rules::serving::{MARKER_PREFIX, lists, marker};
use crate::mesh::tunnel::{TUNNEL_SERVICE, tunnel_address};
use crate::mesh::{Node, Service};
use crate::types::{NodeName, ServiceName};

/// The name of the tunnel's service, if `service` must wait for it on `node`.
pub(in crate::compose) fn awaited_tunnel(
    world: &World<'_>,
    service: &Service,
    node: &NodeName,
) -> Option<ServiceName> {
    let schedule = &world.schedule?.tunnels;
    let tunnels = Tunnels::of(world)?;
    let own = tunnel_address(world.mesh.nodes.get(node)?)?;
    let machine = world.machine(node);
    // Any build or command of a new machine may connect to a peer.
    let is_new_machine = machine.declarable().next().is_none();
    let is_awaited = |peer: &Node, pair| {
        let has_failed = schedule.handshakes.get(&pair) == Some(&false);
        if tunnels.is_routed(pair) && !has_failed {
            return false;
        }
        let is_present = !schedule.absent.contains(&peer.name);
        let is_new_backend =
            machine.holds(&service.name).is_none() && is_balancer_of(world, service, peer);
        (is_present && is_new_machine && !has_failed)
            || (is_present && is_new_backend)
            || gains_provider(world, service, node, peer)
            || gains_backend(world, service, node, peer)
    };
    // A reinstalled or renumbered machine is cut off from every peer that routes, also from absent ones.
    let is_renumbered =
        tunnels.last_address(own) != own && machine.holds_reported(&service.name).is_none();
    let lacks_tunnel = (is_new_machine || is_renumbered) && !tunnels.is_installed(own);
    let mut peers = tunnels.members().filter(|(peer, _)| *peer != own);
    let waits = peers.any(|(address, name)| {
        let peer = world.mesh.nodes.get(name);
        lacks_tunnel || peer.is_some_and(|peer| is_awaited(peer, Pair::new(own, address)))
    });
    ServiceName::new(TUNNEL_SERVICE).ok().filter(|_| waits)
}

fn is_balancer_of(world: &World<'_>, backend: &Service, peer: &Node) -> bool {
    let drain = backend.drain.as_ref();
    drain.is_some_and(|drain| world.is_assigned(&drain.via, &peer.name))
}

/// Whether `consumer` on `node` would get a binding to `peer` that it does not have yet.
fn gains_provider(world: &World<'_>, consumer: &Service, node: &NodeName, peer: &Node) -> bool {
    let held = world.machine(node).holds(&consumer.name);
    consumer.consumes.keys().any(|provider| {
        world.mesh.endpoint(provider).is_some_and(|endpoint| {
            endpoint.host == peer.host()
                && held.is_none_or(|held| !held.is_told(&consumer.name, provider, &endpoint))
        })
    })
}

/// Whether `balancer` on `node` would start to list a server on `peer`.
fn gains_backend(world: &World<'_>, balancer: &Service, node: &NodeName, peer: &Node) -> bool {
    let (machine, name) = (world.machine(node), &balancer.name);
    let serving = world.serving.get_or_init(|| Arc::new(lists(world))).iter();
    let mut backends = serving
        .filter(|(_, nodes)| nodes.contains(&peer.name))
        .map(|(backend, _)| backend);
    if machine.holds(name).is_none() {
        let mut drains = backends.filter_map(|backend| world.mesh.drain(backend));
        return drains.any(|drain| drain.via == *name);
    }
    // A wait would remove a balancer that another store has delivered.
    let Some(held) = machine.holds_composed(name) else {
        return false;
    };
    let markers: BTreeSet<_> = held.command_names(name.as_str()).collect();
    let route = world.mesh.route(name);
    backends.any(|backend| {
        let prefix = format!("{MARKER_PREFIX}{backend}.");
        let reads_list = route.is_some_and(|route| route.service == *backend)
            || markers.iter().any(|file| file.starts_with(&prefix));
        reads_list && !markers.contains(marker(backend, &peer.name).as_str())
    })
}
