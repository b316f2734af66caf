//! Rule 10, handovers: a service or route stays where it is while its successor would wait for anything but this removal.
//!
//! The successor is the same service on other machines, or one that replaces it under another name.

use std::collections::BTreeSet;

use super::data;
use super::outline::has_revoked_account;
use super::serving::{MARKER_PREFIX, has_acknowledged};
use crate::compose::World;
use crate::compose::replacements::domains::{backend_of, route_files, route_of};
use crate::mesh::is_generated_service;
use crate::mesh::{Move, Node, Service};
use crate::state::manifest::ServiceManifest;
use crate::types::{NodeName, ServiceName};

/// The machines that have yet to acknowledge `service`.
pub(crate) fn pending_nodes<'a>(
    world: &'a World<'_>,
    service: &'a Service,
) -> impl Iterator<Item = &'a NodeName> {
    service
        .nodes
        .iter()
        .filter(|node| !world.machine(node).surely_holds(&service.name))
}

fn predecessors<'a>(
    world: &World<'a>,
    name: &ServiceName,
) -> impl Iterator<Item = &'a ServiceName> + use<'a> {
    let succession = world.handovers().successions.get(name);
    succession
        .into_iter()
        .flat_map(|succession| &succession.predecessors)
}

fn is_new_on(world: &World<'_>, service: &Service, node: &NodeName) -> bool {
    world.machine(node).holds(&service.name).is_none()
}

/// Whether `old` must leave `from` before `new` first starts on `to`.
fn must_precede(
    world: &World<'_>,
    (old, from): (&ServiceName, &NodeName),
    (new, to): (&Service, &NodeName),
) -> bool {
    if !is_new_on(world, new, to) || world.uses.is_bound_to(old) {
        return false;
    }
    if *old == new.name {
        return new.moves == Move::StopFirst && !new.nodes.contains(from);
    }
    let succession = world.handovers().successions.get(&new.name);
    let shares_port = from == to && succession.is_some_and(|succession| succession.has_fixed_port);
    // Rolling back a send that had removed a stopped predecessor would start it on outdated files.
    (new.moves == Move::StopFirst || shares_port)
        && !data::is_stopped_by_move(world, &new.name, old, from)
}

/// The machines on which an old instance must stop before `service` first starts on `node`.
pub(crate) fn removals_before(
    world: &World<'_>,
    service: &Service,
    node: &NodeName,
) -> BTreeSet<NodeName> {
    if !is_new_on(world, service, node) {
        return BTreeSet::new();
    }
    let names = predecessors(world, &service.name).chain([&service.name]);
    let instances = names.flat_map(|name| world.uses.holders(name).map(move |from| (name, from)));
    instances
        .filter(|old| must_precede(world, *old, (service, node)))
        .map(|(_, from)| from.clone())
        .collect()
}

/// Whether no new machine of `service` could start it if the old instances stopped now.
pub(super) fn is_unready(world: &World<'_>, service: &Service) -> bool {
    let is_on_hold = |node| {
        world
            .mesh
            .nodes
            .get(node)
            .is_some_and(|node| node.hold.is_some())
    };
    let is_unprepared = match world.schedule {
        Some(schedule) => schedule.unprepared.contains(&service.name),
        None => pending_nodes(world, service).all(is_on_hold),
    };
    is_unprepared
        || pending_nodes(world, service).all(|node| !data::awaited(world, service, node).is_empty())
}

fn awaits(world: &World<'_>, old: &ServiceName, node: &NodeName, new: &Service) -> bool {
    // A revoked service would never start.
    if has_revoked_account(world, new) {
        return false;
    }
    if pending_nodes(world, new).any(|to| must_precede(world, (old, node), (new, to))) {
        return is_unready(world, new);
    }
    let is_pending = match pending_nodes(world, new).count() {
        0 => false,
        // An instance without its database must leave the balancers as soon as any other works.
        pending => pending == new.nodes.len() || !data::uses_closed_database(world, old, node),
    };
    if *old == new.name {
        is_pending && new.moves == Move::StartFirst
    } else {
        is_pending || has_route(world, old)
    }
}

/// Whether a balancer may still send requests to `service`.
fn has_route(world: &World<'_>, service: &ServiceName) -> bool {
    let is_reachable = |node| world.mesh.nodes.contains_key(node) && !world.is_lost_balancer(node);
    route_of(service).is_some_and(|route| world.uses.holders(&route).any(is_reachable))
}

fn successors<'a>(
    world: &'a World<'_>,
    name: &'a ServiceName,
) -> impl Iterator<Item = &'a Service> {
    let successions = world.handovers().successions.iter();
    let renamed = successions.filter(move |(_, succession)| succession.predecessors.contains(name));
    renamed.filter_map(|(new, _)| world.mesh.services.get(new))
}

/// The services that have taken over the files of `name` on `node`, which a move has stopped.
pub(in crate::compose) fn heirs_after_move<'a>(
    world: &'a World<'_>,
    name: &'a ServiceName,
    node: &'a NodeName,
) -> impl Iterator<Item = &'a ServiceName> {
    let names = successors(world, name).map(|new| &new.name);
    names.filter(move |new| data::is_stopped_by_move(world, new, name, node))
}

/// Whether `name` is a route whose domains, or whose renamed service, have yet to be served by their new route.
fn awaits_route(world: &World<'_>, name: &ServiceName, node: &NodeName) -> bool {
    let is_pending = |new: &Service| pending_nodes(world, new).next().is_some();
    world.handovers().lingering_domains(name, node).is_some()
        || backend_of(name)
            .iter()
            .flat_map(|backend| successors(world, backend))
            .any(is_pending)
}

/// The services that run only at the former locations of their machines, while their successors wait for data.
/// Their accounts and providers are still in use.
pub(in crate::compose) fn serving_at_former_locations<'a>(
    world: &World<'a>,
) -> Vec<(&'a NodeName, &'a ServiceName, &'a ServiceManifest)> {
    let is_needed = |name: &ServiceName| {
        let successor = world.handovers().current_name(world.mesh, name);
        let awaits_data = |new: &Service| {
            new.nodes
                .iter()
                .any(|node| !data::awaited(world, new, node).is_empty())
        };
        world.uses.holders(successor).next().is_none()
            && world.mesh.services.get(successor).is_some_and(awaits_data)
    };
    let relocated = world
        .fleet
        .iter()
        .filter(|(_, machine)| !machine.former.is_empty());
    let mut instances = Vec::new();
    for node in relocated.filter_map(|(name, _)| world.mesh.nodes.get(name)) {
        let former = world.machine(&node.name).former_instances(node).into_iter();
        instances.extend(
            former
                .filter(|(_, name, _)| is_needed(name))
                .map(|(_, name, held)| (&node.name, name, held)),
        );
    }
    instances
}

/// Whether `name` is a route on `node` whose only servers are at the former locations of their machines.
pub(super) fn leads_to_former_location(
    world: &World<'_>,
    name: &ServiceName,
    node: &NodeName,
) -> bool {
    let (Some(backend), Some(held)) = (backend_of(name), world.machine(node).holds(name)) else {
        return false;
    };
    let has_left = |server: &Node| {
        let former = world.machine(&server.name).former_instances(server);
        former.iter().any(|(_, held, _)| **held == backend)
    };
    !world
        .uses
        .holders(&backend)
        .any(|server| has_acknowledged(world, &backend, server))
        && !world.is_elsewhere(node)
        && world.mesh.nodes.values().any(has_left)
        && route_files(name, held)
            .is_some_and(|files| files.iter().any(|file| file.starts_with(MARKER_PREFIX)))
}

/// Whether `node` has left a balancer on another host.
pub(crate) fn replaces_balancer(world: &World<'_>, node: &NodeName) -> bool {
    world.mesh.nodes.get(node).is_some_and(|declared| {
        let mut former = world.machine(node).former_instances(declared).into_iter();
        former.any(|(address, name, held)| {
            address != declared.host() && route_files(name, held).is_some()
        })
    })
}

/// Whether `name`, under this name or an earlier one, may still run at a former location of a machine.
pub(crate) fn has_former_instance(world: &World<'_>, name: &ServiceName) -> bool {
    let nodes = world.mesh.nodes.values();
    let mut former = nodes.flat_map(|node| world.machine(&node.name).former_instances(node));
    former.any(|(_, held, _)| world.handovers().current_name(world.mesh, held) == name)
}

/// Whether `name`, which is not assigned to `node`, stays there for a successor.
pub(super) fn awaits_successor(world: &World<'_>, name: &ServiceName, node: &NodeName) -> bool {
    let mut successors = successors(world, name).chain(world.mesh.services.get(name));
    awaits_route(world, name, node)
        || successors
            .any(|new| awaits(world, name, node, new) || data::keeps_files(world, new, name, node))
}

/// Whether `node` is a retained balancer and nothing else, so that its failures concern no command.
pub(crate) fn is_only_retained(world: &World<'_>, node: &NodeName) -> bool {
    world.handovers().retained.contains_key(node)
        && world.services_on(node).next().is_none()
        && world
            .machine(node)
            .services()
            .all(|(name, held)| is_generated_service(name) || route_files(name, held).is_some())
}
