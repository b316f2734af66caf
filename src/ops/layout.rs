//! The operator's orders during a change of layout: the data to move, and the balancers to release.

use std::collections::BTreeSet;

use crate::compose::rules::data::leftovers;
use crate::compose::rules::predecessors::is_only_retained;
use crate::data::relocations::{group_of, relocated};
use crate::data::tracking::with_known_copies;
use crate::mesh::{Mesh, Service};
use crate::push::retained::proven_balancers;
use crate::state::data::Place;
use crate::state::deployment::{DeploymentUpdate, Deployments};
use crate::state::edits::Edit;
use crate::store::{Change, State};
use crate::types::{NodeName, ServiceName};

/// The deployments as the next push begins with them.
pub(crate) fn tracked(mesh: &Mesh, state: &State) -> Deployments {
    Deployments {
        data: with_known_copies(mesh, state),
        ..state.deployments.clone()
    }
}

/// The `named` service with those that must move with it, or else all whose data is relocated or would stay behind.
pub(crate) fn services_to_move(
    mesh: &Mesh,
    state: &State,
    named: Option<&ServiceName>,
) -> BTreeSet<ServiceName> {
    let deployments = tracked(mesh, state);
    let relocated = relocated(&state.world(mesh).with_deployments(&deployments));
    match named {
        Some(name) => group_of(mesh, &relocated, name),
        None => {
            let shrinks = |service: &&Service| {
                deployments
                    .data
                    .services
                    .get(&service.name)
                    .is_some_and(|data| leftovers(mesh, service, data).next().is_some())
            };
            mesh.services
                .values()
                .filter(shrinks)
                .map(|service| service.name.clone())
                .chain(relocated)
                .collect()
        }
    }
}

/// The change that lets the retained balancers `nodes` go. Releasing one twice is no error.
pub(crate) fn release(
    mesh: &Mesh,
    state: &State,
    nodes: &BTreeSet<NodeName>,
) -> Result<Change, String> {
    let (world, mut records) = (state.world(mesh), with_known_copies(mesh, state));
    for node in nodes {
        let domains = records.handovers.retained.remove(node).unwrap_or_default();
        if domains.is_empty()
            && world
                .services_on(node)
                .any(|service| service.route.is_some())
        {
            return Err(format!(
                "cannot release {node}: it is a declared balancer, not a replaced one"
            ));
        }
        if let Some(domain) = domains
            .iter()
            .find(|domain| proven_balancers(&world, domain).is_none())
        {
            return Err(format!(
                "cannot release {node}: the new balancers of {domain} have yet to pass a push"
            ));
        }
    }
    Ok(Change::Deployments(DeploymentUpdate {
        data: Some(Box::new(records)),
        ..DeploymentUpdate::default()
    }))
}

/// `mesh` with each service also on the machines that it has yet to leave, and with the backup job.
/// A retained balancer may be dead.
pub(crate) fn with_running_instances(mesh: &Mesh, state: &State, includes_retained: bool) -> Mesh {
    let (world, mut running) = (state.world(mesh), mesh.clone());
    let counts = |node: &&NodeName| {
        mesh.nodes.contains_key(*node) && (includes_retained || !is_only_retained(&world, node))
    };
    for (name, service) in &mut running.services {
        service
            .nodes
            .extend(world.uses.holders(name).filter(counts).cloned());
    }
    super::backup::job::add_to(&mut running, &state.fleet);
    running
}

/// The place of the live copy of `declared`, and the other machine on which a push awaits that data.
pub(crate) fn awaited_elsewhere<'a>(
    state: &'a State,
    declared: &'a Service,
) -> Option<(&'a Place, &'a NodeName)> {
    let (records, name) = (&state.deployments.data, &declared.name);
    let copies = &records.services.get(name)?.copies;
    let recorded = copies.iter().find_map(|copy| {
        let (place, _) = copy.destination.as_ref()?;
        (place.node != copy.place.node).then_some((&copy.place, &place.node))
    });
    // A service that waits for its unsaved files keeps its machines, so its copy has no destination yet.
    let is_waiting_to_leave = |node: &NodeName| {
        let mut waits = records.edits.iter().filter(|record| record.waits());
        waits.any(|record| matches!(&record.edit, Edit::Departure { holder, node: left } if holder == name && left == node))
    };
    recorded.or_else(|| {
        let leaving = copies
            .iter()
            .find(|copy| is_waiting_to_leave(&copy.place.node))?;
        let has_copy = |node: &&NodeName| copies.iter().any(|copy| copy.place.node == **node);
        Some((
            &leaving.place,
            declared.nodes.iter().find(|node| !has_copy(node))?,
        ))
    })
}
