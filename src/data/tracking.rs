//! Keeps the record of live copies in step with the machines. No I/O.
//!
//! All acknowledged data has a record, and each place that is not known to have its copy is flagged for an inspection.

use std::collections::{BTreeMap, BTreeSet};

use crate::compose::World;
use crate::compose::replacements;
use crate::compose::rules::data::{
    by_database, database_of, destination, is_data_server, is_served_on, leftovers, place_on,
};
use crate::compose::rules::grants;
use crate::kinds::{Account, Owner};
use crate::mesh::{Mesh, Service};
use crate::state::data::{CopyState, DataRecords, Item, LiveCopy, Place, ServiceData};
use crate::state::manifest::{Grant, ServiceManifest};
use crate::state::persist;
use crate::state::sent::Sent;
use crate::store::State;
use crate::types::{NodeName, ServiceName};

/// The stored records, with a copy for all data that a machine has acknowledged since.
pub(crate) fn with_known_copies(mesh: &Mesh, state: &State) -> DataRecords {
    let mut records = state.deployments.data.clone();

    records.clones.retain(|node| {
        state
            .fleet
            .get(node)
            .is_some_and(|machine| machine.attempt.is_some())
    });
    super::renames::follow_machines(mesh, &state.fleet, &mut records);
    super::renames::follow_services(mesh, &mut records);
    for (name, service) in &mesh.services {
        if !is_data_server(service) && mesh.persist(name).is_empty() {
            records
                .services
                .extract_if(name..=name, |_, data| data.transfer.is_none())
                .for_each(drop);
            continue;
        }
        let data = records.services.entry(name.clone()).or_default();
        if is_data_server(service) {
            add_databases(mesh, service, state, data);
            continue;
        }
        for holder in service.renamed_from.iter().chain([name]) {
            add_files(mesh, service, holder, state, data);
        }
    }
    records
        .services
        .retain(|_, data| *data != ServiceData::default());
    records.handovers = replacements::track(mesh, &state.fleet, &records);
    records
}

/// Marks the files of each service that runs on one machine. Only the start of a push counts, not a first wave.
pub(crate) fn mark_unique_files(records: &mut DataRecords) {
    for data in records.services.values_mut() {
        if let [copy] = data.copies.as_mut_slice() {
            copy.is_unique = copy.database.is_none();
        }
    }
}

/// The places at which machines have acknowledged `service` as `holder`. During a move, the old machine has the data.
fn held_places(mesh: &Mesh, service: &Service, holder: &ServiceName, state: &State) -> Vec<Place> {
    let mut places: Vec<_> = state
        .fleet
        .keys()
        .filter_map(|node| held_place(mesh, service, holder, node, state))
        .collect();
    places.sort_by_key(|place| service.nodes.contains(&place.node));
    places
}

fn add_databases(mesh: &Mesh, service: &Service, state: &State, data: &mut ServiceData) {
    let name = &service.name;
    let mut known: BTreeSet<_> = data
        .copies
        .iter()
        .filter_map(|copy| copy.database.clone())
        .collect();
    for place in held_places(mesh, service, name, state) {
        let node = &place.node;
        let grants = state
            .fleet
            .get(node)
            .and_then(|machine| machine.sent.as_ref()?.grants(name));
        for grant in grants.into_iter().flatten() {
            if let Some(database) = database_of(grant)
                && !known.contains(database)
                && !grants::is_sharing(mesh, &state.provisions, name, grant)
                && (service.nodes.contains(node) || may_be_used_on(mesh, state, name, grant, node))
            {
                known.insert(database.to_owned());
                data.copies
                    .push(LiveCopy::new(Some(database), place.clone()));
            }
        }
    }
}

fn add_files(
    mesh: &Mesh,
    service: &Service,
    holder: &ServiceName,
    state: &State,
    data: &mut ServiceData,
) {
    // A machine that starts because the source was empty has a copy of its own: the source may still gain files.
    // So does one that started before it became the destination, or its own files would pass for the operator's copy.
    let expected = data
        .copies
        .iter()
        .filter(|copy| !copy.is_redundant)
        .filter_map(|copy| {
            destination(mesh, service, data, copy).filter(|place| {
                place.node == copy.place.node
                    || copy.finding_at(place) == CopyState::Usable
                    || data.former_at(None, place).is_some()
            })
        });
    let recorded = data
        .copies
        .iter()
        .filter(|copy| copy.database.is_none())
        .map(|copy| copy.place.clone());
    let known = recorded
        .chain(expected)
        .filter(|place| place.holder(&service.name) == holder);
    let known: BTreeSet<_> = known.map(|place| place.node).collect();
    for place in held_places(mesh, service, holder, state)
        .into_iter()
        .filter(|place| !known.contains(&place.node))
    {
        let is_assigned = service.nodes.contains(&place.node) && place.former_name.is_none();
        let list = state
            .fleet
            .get(&place.node)
            .and_then(|machine| machine.holds(holder)?.command(holder, persist::FILE));
        if list.is_some() && (is_assigned || data.former_at(None, &place).is_none()) {
            data.former
                .retain(|former| !former.place.is_same_disk(&place));
            data.copies.push(LiveCopy::new(None, place));
        }
    }
}

/// Whether the consumer of `grant` may have written on `node`, which its provider is leaving. A consumer that is added
/// during the move starts on the new server, although the old one gets the account too.
fn may_be_used_on(
    mesh: &Mesh,
    state: &State,
    provider: &ServiceName,
    grant: &Grant,
    node: &NodeName,
) -> bool {
    let is_external = !mesh.services.contains_key(&grant.consumer);
    // Releases before the `data` record left no trace of a consumer that has stopped.
    let is_untracked = !state.deployments.data.services.contains_key(provider);
    let services = state.fleet.values().flat_map(|machine| machine.possible());
    let bindings = services
        .filter(|(name, _)| **name == grant.consumer)
        .filter_map(|(_, held)| held.bindings.get(provider));
    let servers: BTreeSet<_> = bindings.flat_map(|bound| &bound.nodes).collect();
    if servers.is_empty() {
        is_external || is_untracked
    } else {
        servers.contains(node)
    }
}

/// The place at which `node` acknowledged `service`.
pub(super) fn held_place(
    mesh: &Mesh,
    service: &Service,
    holder: &ServiceName,
    node: &NodeName,
    state: &State,
) -> Option<Place> {
    let machine = state.fleet.get(node)?;
    let mut place = held_server(
        mesh,
        service,
        node,
        machine.sent.as_ref()?,
        machine.holds(holder)?,
    )?;
    place.server.take_if(|_| !is_data_server(service));
    place.former_name = (*holder != service.name).then(|| holder.clone());
    Some(place)
}

/// The place of `held`, which is `service` in the release `sent`, with the server of any provider.
pub(super) fn held_server(
    mesh: &Mesh,
    service: &Service,
    node: &NodeName,
    sent: &Sent,
    held: &ServiceManifest,
) -> Option<Place> {
    let (at, declared) = (&sent.at, mesh.nodes.get(node));
    let server = service.provides.as_ref().map(|provides| {
        let declared = provides
            .declared_endpoint()
            .filter(|_| service.nodes.len() > 1);
        let own = crate::kinds::Endpoint {
            host: at.address.clone(),
            port: provides.port,
        };
        declared.or(held.endpoint.clone()).unwrap_or(own)
    });
    let root = at
        .root
        .as_ref()
        .or(declared.map(|node| &node.root))?
        .clone();
    declared
        .is_none_or(|node| node.is_observed())
        .then(|| Place {
            node: node.clone(),
            address: at.address.clone(),
            root,
            server,
            former_name: None,
        })
}

/// Like [`with_known_copies`], and flags each destination that is not known to have its copy.
pub(crate) fn track(mesh: &Mesh, state: &State) -> DataRecords {
    let mut records = with_known_copies(mesh, state);
    if records.services.is_empty() {
        return records;
    }
    let world = state.world(mesh);
    for (name, data) in &mut records.services {
        let Some(service) = mesh.services.get(name) else {
            continue;
        };
        let before = data.clone();
        for copy in &mut data.copies {
            match destination(mesh, service, &before, copy) {
                Some(place) => flag_destination(&world, name, &before, copy, place),
                None if is_awaited_in_place(copy) => {}
                None => copy.destination = None,
            }
        }
        for copy in leftovers(mesh, service, &before).filter(|copy| is_given_up(&world, name, copy))
        {
            data.retire_files(&copy.place, None);
        }
    }
    records
}

/// A kept service lacks the machines that wait for its files, so only [`end_unassigned_waits`] may end such a wait.
fn is_awaited_in_place(copy: &LiveCopy) -> bool {
    let mut places = copy.destination.iter();
    copy.database.is_none() && places.any(|(place, _)| place.node == copy.place.node)
}

/// Stops awaiting files on the machines that `declared` has taken from their service.
pub(crate) fn end_unassigned_waits(declared: &Mesh, records: &mut DataRecords) {
    for (name, data) in &mut records.services {
        let Some(service) = declared.services.get(name) else {
            continue;
        };
        for copy in &mut data.copies {
            if is_awaited_in_place(copy) && !service.nodes.contains(&copy.place.node) {
                copy.destination = None;
            }
        }
    }
}

/// Whether the service has left the machine of `copy`, and needs none of its files.
fn is_given_up(world: &World<'_>, name: &ServiceName, copy: &LiveCopy) -> bool {
    let is_held = world
        .machine(&copy.place.node)
        .holds(copy.place.holder(name))
        .is_some();
    !is_held && !is_awaited_in_place(copy) && (!copy.is_unique || copy.is_redundant)
}

/// Flags `place` for an inspection, unless it is flagged already or serves `copy`.
fn flag_destination(
    world: &World<'_>,
    name: &ServiceName,
    data: &ServiceData,
    copy: &mut LiveCopy,
    place: Place,
) {
    if copy
        .destination
        .as_ref()
        .is_some_and(|(flagged, _)| *flagged == place)
    {
        return;
    }
    let is_served = is_served_on(world, name, copy, &place.node);
    // The machine's token has shown that only its address changed.
    if is_served
        && copy.database.is_none()
        && copy.place.node == place.node
        && copy.place.former_name.is_none()
        && data.former_at(None, &place).is_none()
    {
        copy.place = place.clone();
    }
    copy.is_redundant = false;
    copy.destination = (!is_served || copy.place != place).then_some((place, CopyState::Unknown));
}

/// The grants for each database of `provider`: those of its writers, or all if it has none.
pub(crate) fn databases(world: &World<'_>, provider: &ServiceName) -> BTreeMap<String, Vec<Grant>> {
    by_database(grants::owners(world, provider))
}

/// The databases that the grants of `service` name, or else its persistent paths.
pub(crate) fn items(world: &World<'_>, service: &Service) -> Vec<Item> {
    let name = &service.name;
    let Some(provides) = service
        .provides
        .as_ref()
        .filter(|_| is_data_server(service))
    else {
        return world
            .mesh
            .persist(name)
            .iter()
            .map(|path| Item::Path(path.to_string()))
            .collect::<Vec<_>>();
    };
    let item = |(database, grants): (String, Vec<Grant>)| {
        // The oldest generation is the one in use.
        let grant = grants.first()?;
        let credential = world
            .provisions
            .get(name, &grant.consumer)?
            .get(grant.generation)?;
        let account = provides.provider.kind().username(&Account {
            owner: Owner {
                mesh: &world.mesh.name,
                provider: name,
            },
            consumer: &grant.consumer,
            generation: grant.generation,
            secret: &credential.secret,
            salt: credential.salt,
            wants: &grant.wants,
        });
        Some(Item::Database {
            name: database,
            account,
        })
    };
    databases(world, name)
        .into_iter()
        .filter_map(item)
        .collect()
}

/// The place of `service` on each of its machines. A database server has one, that of its data if it is still assigned.
pub(crate) fn places(world: &World<'_>, service: &Service) -> Vec<Place> {
    let mut places: Vec<_> = service
        .nodes
        .iter()
        .filter_map(|node| place_on(world.mesh, service, node))
        .collect();
    if is_data_server(service) {
        let copies = world
            .deployments
            .data
            .services
            .get(&service.name)
            .map_or(&[][..], |data| &data.copies);
        places.sort_by_key(|place| copies.iter().all(|copy| copy.place.node != place.node));
        places.truncate(1);
    }
    places
}
