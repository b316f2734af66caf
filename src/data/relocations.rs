//! Finds the data that the declaration has relocated, and the parts of it that must move together. No I/O.
//!
//! A consumer that waits for one copy cannot switch to another, so all the data of a consumer moves in one transfer.

use std::collections::{BTreeMap, BTreeSet};

use super::consumers::bound_to;
use super::moving::Relocation;
use super::problems::{DataState, problems};
use super::tracking::items;
use crate::compose::World;
use crate::compose::rules::data::{destination, is_data_server, leftovers, merge_target};
use crate::mesh::{Mesh, Service};
use crate::state::data::{Place, ServiceData};
use crate::types::ServiceName;

/// The services whose live data is not where the declaration wants it.
pub(crate) fn relocated(world: &World<'_>) -> BTreeSet<ServiceName> {
    let misplaced = problems(world)
        .into_iter()
        .filter(|problem| matches!(problem.state, DataState::Elsewhere | DataState::ShutOut));
    misplaced.map(|problem| problem.service).collect()
}

/// The assigned services that use the data of `group`.
pub(crate) fn users<'a>(mesh: &'a Mesh, group: &BTreeSet<ServiceName>) -> Vec<&'a Service> {
    let assigned = mesh
        .services
        .values()
        .filter(|service| !service.nodes.is_empty());
    assigned
        .filter(|service| data_of(mesh, service).any(|name| group.contains(name)))
        .collect()
}

/// The services that have the files and databases of `service`.
fn data_of<'a>(mesh: &'a Mesh, service: &'a Service) -> impl Iterator<Item = &'a ServiceName> {
    let providers = service
        .consumes
        .keys()
        .filter(|name| mesh.services.get(*name).is_some_and(is_data_server));
    providers.chain((!is_data_server(service)).then_some(&service.name))
}

/// `name`, and the `relocated` services that must move with it.
pub(crate) fn group_of(
    mesh: &Mesh,
    relocated: &BTreeSet<ServiceName>,
    name: &ServiceName,
) -> BTreeSet<ServiceName> {
    let mut group = BTreeSet::from([name.clone()]);
    loop {
        let before = group.len();
        let used = users(mesh, &group)
            .into_iter()
            .flat_map(|user| data_of(mesh, user));
        group.extend(used.filter(|name| relocated.contains(*name)).cloned());
        if group.len() == before {
            return group;
        }
    }
}

/// The copies of `service` that are flagged or take the files of other machines, by their place and destination.
pub(crate) fn relocations(
    world: &World<'_>,
    service: &Service,
    data: &ServiceData,
) -> Vec<Relocation> {
    let (items, mut relocations) = (items(world, service), BTreeMap::new());
    let target = merge_target(world.mesh, service, data);
    for (index, copy) in data.copies.iter().enumerate() {
        let needed = copy.select(&items);
        let merged = if target == Some(copy) {
            leftovers(world.mesh, service, data).cloned().collect()
        } else {
            Vec::new()
        };
        if (copy.destination.is_none() && merged.is_empty()) || needed.is_empty() {
            continue;
        }
        if let Some(to) = destination(world.mesh, service, data, copy) {
            let consumers = |place: &Place| bound_to(world.fleet, &service.name, place, None);
            let relocation = Relocation {
                source_consumers: consumers(&copy.place),
                target_consumers: consumers(&to),
                from: copy.place.clone(),
                to,
                items: Vec::new(),
                copies: Vec::new(),
                merged,
            };
            let relocation = relocations
                .entry(copy.place.to_string())
                .or_insert(relocation);
            relocation.items.extend(needed);
            relocation.copies.push(index);
        }
    }
    relocations.into_values().collect()
}
