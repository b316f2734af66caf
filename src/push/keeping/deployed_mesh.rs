//! Derives the declaration in which each kept service has its deployed machines, providers and application.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::refusals::{Effect, Refusal};
use super::{Keeping, KeptService};
use crate::compose::replacements::domains::route_of;
use crate::data::edits::add_dropped_paths;
use crate::mesh::{Mesh, Service};
use crate::state::manifest::ServiceManifest;
use crate::state::version::Version;
use crate::store::State;
use crate::types::{FindingKind, NodeName, ServiceName};

/// The instances of a service on declared machines, including those of a send with an unknown result.
type Instances<'a> = [(&'a NodeName, &'a ServiceManifest)];
type ByService<'a> = BTreeMap<&'a ServiceName, Vec<(&'a NodeName, &'a ServiceManifest)>>;

pub(super) fn of(keeping: &Keeping<'_>, state: &State) -> Mesh {
    let mut mesh = keeping.declared.clone();
    let all = all_instances(keeping.declared, state);
    let instances = |name: &ServiceName| all.get(name).map_or(&[][..], Vec::as_slice);
    for (name, kept) in &keeping.services {
        let Some(service) = mesh.services.get_mut(name) else {
            continue;
        };
        let (deployed, is_rollback) = (
            placement(service, instances(name), state),
            keeping.scope.rolls_back(name),
        );
        // The first push of a recovery has forgotten the lost releases.
        let is_recovered = is_recovered(keeping, name, kept) && deployed.is_subset(&service.nodes);
        // A rollback also starts its service where the withdrawn version has failed to.
        if !(is_rollback || is_recovered) || service.nodes.is_subset(&deployed) {
            place(service, deployed, instances(name));
        }
        if !is_rollback {
            service.image_source = None;
        }
        let started = kept.pinned.as_ref().filter(|_| is_recovered);
        let needed = kept.returns_to.as_ref().or(started);
        restore(service, kept, needed.map(Arc::as_ref), instances(name));
    }
    // A kept version may yet write to a path that is empty now.
    let edits = state.deployments.data.edits.iter();
    add_dropped_paths(&mut mesh, edits.filter(|one| keeping.keeps(&one.service)));
    for name in keeping.services.keys() {
        find_local_balancer(&mut mesh, name, &all);
    }
    if !keeping.scope.is_everything() {
        drop_new_machines(&mut mesh, state);
    }
    mesh
}

/// Whether the push starts the stored version of a lost or revoked service whose change only waits.
fn is_recovered(keeping: &Keeping<'_>, name: &ServiceName, kept: &KeptService) -> bool {
    let refusals = keeping.refusals.iter();
    let is_wait = |refusal: &Refusal| {
        // A provider may be refused for its new machine.
        let service = keeping.declared.services.get(&refusal.service);
        let provides = service.is_some_and(|service| service.provides.is_some());
        matches!(refusal.kind, FindingKind::Data | FindingKind::General)
            || refusal.effect == Effect::KeepsVersionWithCompanions
            || (refusal.effect == Effect::KeepsVersion && !provides)
    };
    keeping.brings_back(name)
        && !kept.candidates.is_empty()
        && refusals.clone().any(is_wait)
        && refusals
            .filter(|refusal| refusal.service == *name)
            .all(is_wait)
}

/// Gives `name` and its route their deployed machines, if they have any.
pub(super) fn keep_machines(mesh: &mut Mesh, name: &ServiceName, state: &State) {
    let all = all_instances(mesh, state);
    let route = route_of(name).filter(|route| mesh.route(route).is_some());
    for name in route.iter().chain([name]) {
        if let Some((service, instances)) = mesh.services.get_mut(name).zip(all.get(name)) {
            let deployed = placement(service, instances, state);
            place(service, deployed, instances);
        }
    }
    find_local_balancer(mesh, name, &all);
}

fn all_instances<'a>(mesh: &Mesh, state: &'a State) -> ByService<'a> {
    let mut all = ByService::new();
    for (node, machine) in &state.fleet {
        if mesh.nodes.contains_key(node) {
            for (name, held) in machine.possible() {
                all.entry(name).or_default().push((node, held));
            }
        }
    }
    all
}

fn find_local_balancer(mesh: &mut Mesh, name: &ServiceName, all: &ByService<'_>) {
    let balancers = route_of(name).map(|route| match mesh.services.get(&route) {
        Some(declared) => declared.nodes.clone(),
        None => nodes_of(all.get(&route).map_or(&[][..], Vec::as_slice)),
    });
    if let Some((service, balancers)) = mesh.services.get_mut(name).zip(balancers)
        && service.application.web.is_some()
    {
        service.has_local_balancer = balancers.len() == 1 && balancers == service.nodes;
    }
}

fn nodes_of(instances: &Instances<'_>) -> BTreeSet<NodeName> {
    instances.iter().map(|(node, _)| (*node).clone()).collect()
}

fn placement(service: &Service, instances: &Instances<'_>, state: &State) -> BTreeSet<NodeName> {
    let mut holders = nodes_of(instances);
    let handovers = &state.deployments.data.handovers;
    holders.retain(|node| {
        service.nodes.contains(node) || !handovers.has_extra_route(&service.name, node)
    });
    // During a move, the old server is no machine to which consumers should be bound.
    let arrived = &holders & &service.nodes;
    if service.provides.is_some() && !arrived.is_empty() {
        arrived
    } else {
        holders
    }
}

/// A provider's `host` may name a machine that it does not get, so it stays as deployed with the machines.
fn place(service: &mut Service, nodes: BTreeSet<NodeName>, instances: &Instances<'_>) {
    let servers = instances
        .iter()
        .filter(|(node, held)| nodes.contains(*node) && held.provides.is_some());
    let mut endpoints = servers.map(|(_, held)| held.endpoint.as_ref());
    if let Some(provides) = service.provides.as_mut().filter(|_| service.nodes != nodes)
        && let Some(endpoint) = endpoints.next()
        && endpoints.all(|other| other == endpoint)
    {
        provides.host = endpoint.map(|endpoint| endpoint.host.clone());
        provides.port = endpoint.map_or(provides.port, |endpoint| endpoint.port);
    }
    service.nodes = nodes;
}

/// `needed` is a version that the push may start.
fn restore(
    service: &mut Service,
    kept: &KeptService,
    needed: Option<&Version>,
    instances: &Instances<'_>,
) {
    let needed = needed.map(|version| &version.definition);
    service.consumes.retain(|provider, _| {
        let mut bindings = instances.iter().map(|(_, held)| &held.bindings);
        bindings.any(|bindings| bindings.contains_key(provider))
            || needed.is_some_and(|needed| needed.consumes.contains(provider))
    });
    if service.nodes.is_empty() {
        service.renamed_from.clear();
    }
    // Routes and firewalls read these settings too.
    if let Some(version) = &kept.pinned {
        service.application = version.definition.application.clone().unwrap_or_default();
    }
}

fn drop_new_machines(mesh: &mut Mesh, state: &State) {
    let services = mesh.services.values();
    let assigned: BTreeSet<_> = services.flat_map(|service| &service.nodes).collect();
    mesh.nodes.retain(|node, _| {
        let machine = state.fleet.get(node);
        assigned.contains(node) || machine.is_some_and(|machine| machine.is_known())
    });
}
