//! Rule 9, data: a service waits while the place that it would use lacks the live copy of its data.

use std::collections::{BTreeMap, BTreeSet};

use super::grants;
use crate::compose::World;
use crate::kinds::Endpoint;
use crate::mesh::{Mesh, Service};
use crate::state::data::{CopyState, LiveCopy, Place, ServiceData};
use crate::state::manifest::{Grant, Grants, ServiceManifest};
use crate::state::persist;
use crate::types::{NodeName, ServiceName};

/// Whether `service` is an SQL provider, or a Redis with `data = true`.
pub(crate) fn is_data_server(service: &Service) -> bool {
    (service.provides.as_ref()).is_some_and(|provides| provides.provider.holds_data())
}

pub(crate) fn database_of(grant: &Grant) -> Option<&str> {
    grant.wants.database_of(&grant.consumer)
}

/// The kind of the data in persistent paths.
pub(crate) const FILES: &str = "files";

pub(crate) fn has_data(service: &Service) -> bool {
    is_data_server(service) || !service.persist.is_empty()
}

/// The kind of data that an acknowledged service has, if grid can copy it.
pub(crate) fn deployed_kind(name: &ServiceName, held: &ServiceManifest) -> Option<&'static str> {
    match &held.provides {
        Some(provider) if provider.holds_data() => Some(provider.name()),
        _ => held.command(name, persist::FILE).map(|_| FILES),
    }
}

pub(crate) fn writes(grant: &Grant) -> bool {
    grant.wants.sql().is_some_and(|wants| wants.writes())
}

/// The grants of each database's writers, or else of its readers. They come from the next grant list, and for the
/// databases that it lacks, from the `listed` grants and the consumers that are revoked or unassigned.
pub(crate) fn database_users<'g>(
    world: &World<'_>,
    provider: &ServiceName,
    listed: impl Iterator<Item = &'g Grant>,
) -> BTreeMap<String, Vec<Grant>> {
    let (mesh, provisions) = (world.mesh, world.provisions);
    let listed = listed.filter(|grant| !grants::is_sharing(mesh, provisions, provider, grant));
    let declared = provisions.of(provider).filter_map(|(consumer, provision)| {
        let consumption = mesh.services.get(consumer)?.consumes.get(provider)?;
        Some(Grant {
            consumer: consumer.clone(),
            generation: provision.newest().generation,
            wants: consumption.wants.clone(),
        })
    });
    let next = grants::owners(world, provider);
    let writers = next.iter().filter(|grant| writes(grant));
    let written: BTreeSet<_> = writers.map(database_of).collect();
    let others = listed.cloned().chain(declared);
    let others = others.filter(|grant| !written.contains(&database_of(grant)));
    by_database(others.chain(next.iter().cloned()).collect())
}

/// The grants for each database: those of its writers, or all if it has none.
pub(crate) fn by_database(grants: Grants) -> BTreeMap<String, Vec<Grant>> {
    let mut all = BTreeMap::<_, Vec<_>>::new();
    for grant in grants {
        if let Some(database) = database_of(&grant) {
            all.entry(database.to_owned()).or_default().push(grant);
        }
    }
    for grants in all.values_mut().filter(|grants| grants.iter().any(writes)) {
        grants.retain(writes);
    }
    all
}

/// The declared place of the data of `service` on `node`.
pub(crate) fn place_on(mesh: &Mesh, service: &Service, node: &NodeName) -> Option<Place> {
    let mut place = server_on(mesh, service, node)?;
    place.server.take_if(|_| !is_data_server(service));
    Some(place)
}

/// Like [`place_on`], with the server of any provider.
pub(crate) fn server_on(mesh: &Mesh, service: &Service, node: &NodeName) -> Option<Place> {
    let node = mesh.nodes.get(node).filter(|node| node.is_observed())?;
    let server = service.provides.as_ref().map(|provides| {
        let host = provides.host.as_deref().unwrap_or(node.host()).to_owned();
        Endpoint {
            host,
            port: provides.port,
        }
    });
    Some(Place {
        node: node.name.clone(),
        address: node.host().to_owned(),
        root: node.root.clone(),
        server,
        former_name: None,
    })
}

/// The place at which the declaration wants `copy`.
pub(crate) fn destination(
    mesh: &Mesh,
    service: &Service,
    data: &ServiceData,
    copy: &LiveCopy,
) -> Option<Place> {
    let node = match &copy.database {
        _ if copy.database.is_some() != is_data_server(service) => return None,
        Some(_) => service
            .nodes
            .get(&copy.place.node)
            .or(service.nodes.first())?,
        None => machine_for_files(service, data, copy)?,
    };
    place_on(mesh, service, node)
}

/// The machines that lose `persist` paths pair with those that gain the service: unique copies first, then by name.
fn machine_for_files<'a>(
    service: &'a Service,
    data: &ServiceData,
    copy: &LiveCopy,
) -> Option<&'a NodeName> {
    let files = data.copies.iter().filter(|copy| copy.database.is_none());
    if let Some(node) = service.nodes.get(&copy.place.node) {
        // A renamed service may have files under several names there.
        let is_outranked = || {
            files.clone().any(|other| {
                other.place.node == *node && other.place.former_name < copy.place.former_name
            })
        };
        return (copy.place.former_name.is_none() || !is_outranked()).then_some(node);
    }
    let holders: BTreeSet<_> = files.clone().map(|copy| &copy.place.node).collect();
    let mut leaving: Vec<_> = files
        .filter(|copy| !service.nodes.contains(&copy.place.node))
        .collect();
    leaving.sort_by_key(|copy| (!copy.is_unique, &copy.place.node));
    let position = leaving.iter().position(|other| other.place == copy.place)?;
    service
        .nodes
        .iter()
        .filter(|node| !holders.contains(node))
        .nth(position)
}

/// The files that `service` leaves without a machine to take their place.
pub(crate) fn leftovers<'a>(
    mesh: &'a Mesh,
    service: &'a Service,
    data: &'a ServiceData,
) -> impl Iterator<Item = &'a LiveCopy> {
    let files = data
        .copies
        .iter()
        .filter(|copy| copy.database.is_none() && !service.nodes.is_empty());
    files.filter(move |copy| destination(mesh, service, data, copy).is_none())
}

/// The leftovers that keep their machine until they are merged.
pub(crate) fn unmerged<'a>(
    mesh: &'a Mesh,
    service: &'a Service,
    data: &'a ServiceData,
) -> impl Iterator<Item = &'a LiveCopy> {
    leftovers(mesh, service, data).filter(|copy| copy.is_unique && !copy.is_redundant)
}

/// The copy with which the leftovers are compared and merged.
pub(crate) fn merge_target<'a>(
    mesh: &Mesh,
    service: &Service,
    data: &'a ServiceData,
) -> Option<&'a LiveCopy> {
    let mut files = data.copies.iter().filter(|copy| copy.database.is_none());
    files.find(|copy| destination(mesh, service, data, copy).is_some())
}

/// The copies of `name` that `select` accepts and that their destination lacks, with that place.
pub(crate) fn missing<'a>(
    world: &World<'a>,
    name: &ServiceName,
    select: impl Fn(&LiveCopy) -> bool,
) -> Vec<(&'a LiveCopy, Place)> {
    let Some((service, data)) = world
        .mesh
        .services
        .get(name)
        .zip(world.deployments.data.services.get(name))
    else {
        return Vec::new();
    };
    let is_filling = |place: &Place| {
        let mut parts = data.transfer.iter().flat_map(|transfer| &transfer.parts);
        parts.any(|part| part.is_target && part.place == *place)
    };
    let copies = data.copies.iter().filter(|copy| select(copy));
    copies
        .filter_map(|copy| Some((copy, destination(world.mesh, service, data, copy)?)))
        .filter(|(copy, place)| copy.finding_at(place) != CopyState::Usable || is_filling(place))
        .collect()
}

/// Whether `consumer` waits for its database on `provider`. `wait = false` does not apply.
pub(crate) fn awaits_database(
    world: &World<'_>,
    provider: &ServiceName,
    consumer: &Service,
) -> bool {
    let consumption = consumer.consumes.get(provider);
    let database =
        consumption.and_then(|consumption| consumption.wants.database_of(&consumer.name));
    database.is_some()
        && !missing(world, provider, |copy| copy.database.as_deref() == database).is_empty()
}

/// Whether persistent paths of `name` have yet to reach or to leave `node`. No new machine starts while a unique copy is
/// on its way, since it would take requests for those files.
fn awaits_files(world: &World<'_>, name: &ServiceName, node: &NodeName) -> bool {
    let is_new = world.machine(node).holds(name).is_none();
    let may_concern = |copy: &LiveCopy| {
        let from = &copy.place.node;
        copy.database.is_none()
            && (from == node || copy.is_unique || !world.is_assigned(name, from))
    };
    missing(world, name, may_concern)
        .iter()
        .any(|(copy, place)| {
            copy.place.node == *node
                || place.node == *node
                || (is_new && copy.is_unique && copy.place != *place)
        })
}

/// Whether `name` would start without the data of a service that it replaces.
pub(super) fn leaves_data(world: &World<'_>, name: &ServiceName) -> bool {
    world
        .handovers()
        .successions
        .get(name)
        .is_some_and(|succession| succession.leaves_data())
}

/// The services whose data `service` waits for on `node`.
pub(crate) fn awaited(
    world: &World<'_>,
    service: &Service,
    node: &NodeName,
) -> BTreeSet<ServiceName> {
    let own = Some(&service.name)
        .filter(|name| awaits_files(world, name, node) || leaves_data(world, name));
    let providers = service
        .consumes
        .keys()
        .filter(|provider| awaits_database(world, provider, service));
    providers.chain(own).cloned().collect()
}

/// Whether `holder` has files on `node` that `service` still needs from there.
pub(super) fn keeps_files(
    world: &World<'_>,
    service: &Service,
    holder: &ServiceName,
    node: &NodeName,
) -> bool {
    let name = &service.name;
    let is_here = |copy: &LiveCopy| {
        copy.database.is_none() && copy.place.node == *node && copy.place.holder(name) == holder
    };
    let data = world.deployments.data.services.get(name);
    !missing(world, name, is_here).is_empty()
        || data.is_some_and(|data| unmerged(world.mesh, service, data).any(is_here))
}

/// Whether `name` on `node` is still bound to a database that a move has closed.
pub(crate) fn uses_closed_database(world: &World<'_>, name: &ServiceName, node: &NodeName) -> bool {
    let Some(held) = world.machine(node).holds(name) else {
        return false;
    };
    held.bindings.iter().any(|(provider, bound)| {
        let database = bound.wants.database_of(name);
        let former = world
            .deployments
            .data
            .services
            .get(provider)
            .into_iter()
            .flat_map(|data| &data.former);
        let mut closed =
            former.filter(|copy| copy.shut_by.is_some() && copy.database.as_deref() == database);
        closed.any(|copy| {
            bound.nodes.contains(&copy.place.node)
                && copy
                    .place
                    .server
                    .as_ref()
                    .is_some_and(|server| held.is_told(name, provider, server))
        })
    })
}

/// Whether a move of the files of `name` has stopped `holder` on `node`.
pub(crate) fn is_stopped_by_move(
    world: &World<'_>,
    name: &ServiceName,
    holder: &ServiceName,
    node: &NodeName,
) -> bool {
    let mut former = world
        .deployments
        .data
        .services
        .get(name)
        .into_iter()
        .flat_map(|data| &data.former);
    former.any(|copy| {
        copy.shut_by.is_some() && copy.place.node == *node && copy.place.holder(name) == holder
    })
}

/// Whether `node` has acknowledged the service of `copy` at its declared location, with an account for its database.
pub(crate) fn is_served_on(
    world: &World<'_>,
    name: &ServiceName,
    copy: &LiveCopy,
    node: &NodeName,
) -> bool {
    let machine = world.machine(node);
    let mut grants = machine
        .sent
        .iter()
        .flat_map(|sent| sent.grants(name))
        .flatten();
    machine.holds(name).is_some()
        && !world.is_elsewhere(node)
        && (copy.database.is_none()
            || grants.any(|grant| database_of(grant) == copy.database.as_deref()))
}

/// Whether the recorded place of `copy` is `here`, has lost its accounts, and has passed no inspection since.
fn may_have_lost(world: &World<'_>, provider: &ServiceName, copy: &LiveCopy, here: &Place) -> bool {
    let is_confirmed = copy
        .destination
        .as_ref()
        .is_none_or(|(place, finding)| place == here && *finding == CopyState::Usable);
    copy.place == *here && !is_confirmed && !is_served_on(world, provider, copy, &here.node)
}

/// The grant list of `provider` on `node`. A running consumer needs no push to reach a reinstalled server or the copy
/// that a move left, so such a server gets no account for the database.
pub(super) fn grants_on(world: &World<'_>, provider: &ServiceName, node: &NodeName) -> Grants {
    let mut list = grants::list(world, provider);
    let Some((service, data)) = world
        .mesh
        .services
        .get(provider)
        .zip(world.deployments.data.services.get(provider))
    else {
        return list;
    };
    let (here, is_assigned) = (
        place_on(world.mesh, service, node),
        service.nodes.contains(node),
    );
    let is_alone = is_assigned
        && service.nodes.len() == 1
        && world.uses.holders(provider).all(|other| other == node);
    let is_local =
        (service.provides.as_ref()).is_some_and(|provides| provides.provider.is_on_its_machine());
    let is_withheld = |copy: &&LiveCopy| {
        let Some(here) = &here else { return false };
        let is_shut = data.former.iter().any(|former| {
            let is_here = former.place.is_same_disk(here)
                || (!is_assigned && former.place.node == *node && copy.place.node != *node);
            former.database == copy.database && former.shut_by.is_some() && is_here
        });
        if is_local && service.nodes.len() == 1 && may_have_lost(world, provider, copy, here) {
            return true;
        }
        match copy.finding_at(here) {
            CopyState::Usable => false,
            // Another server may be the live one, on which closing accounts would lock the consumers out.
            CopyState::Unknown => {
                is_shut || (is_alone && is_local && !is_served_on(world, provider, copy, node))
            }
            CopyState::Empty | CopyState::Outdated => is_shut || is_alone,
        }
    };
    let withheld = data.copies.iter().filter(is_withheld);
    let mut withheld: BTreeSet<_> = withheld
        .filter_map(|copy| copy.database.as_deref())
        .collect();
    let closed = world
        .schedule
        .into_iter()
        .flat_map(|schedule| &schedule.closed_databases);
    withheld.extend(
        closed
            .filter(|(name, machine, _)| name == provider && machine == node)
            .map(|(.., database)| database.as_str()),
    );
    list.retain(|grant| database_of(grant).is_none_or(|database| !withheld.contains(database)));
    list
}
