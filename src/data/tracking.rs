//! Keeps the record of live copies in step with the machines. No I/O.
//!
//! All acknowledged data has a record, and each place that is not known to have its copy is flagged for an inspection.

use std::collections::{BTreeMap, BTreeSet};

use crate::compose::World;
use crate::compose::rules::data::{database_of, destination, is_served_on, is_sql, place_on};
use crate::compose::rules::grants;
use crate::kinds::{Account, Owner};
use crate::mesh::{Extensions, Mesh, Service};
use crate::state::data::{DataRecords, Finding, Item, LiveCopy, Place, ServiceData};
use crate::state::manifest::Grant;
use crate::state::persist;
use crate::store::State;
use crate::types::{NodeName, ServiceName};

/// The stored records, with a copy for all data that a machine has acknowledged since.
pub(crate) fn with_known_copies(
    mesh: &Mesh,
    extensions: &Extensions,
    state: &State,
) -> DataRecords {
    let mut records = state.deployments.data.clone();
    records.untested_routes.retain(|(node, name)| {
        mesh.services
            .get(name)
            .is_some_and(|route| route.nodes.contains(node))
    });
    records.clones.retain(|node| {
        state
            .fleet
            .get(node)
            .is_some_and(|machine| machine.attempt.is_some())
    });
    for (name, service) in &mesh.services {
        if !is_sql(service) && extensions.service(name).persist.is_empty() {
            records
                .services
                .extract_if(name..=name, |_, data| data.transfer.is_none())
                .for_each(drop);
            continue;
        }
        let data = records.services.entry(name.clone()).or_default();
        add_acknowledged_copies(mesh, service, state, data);
    }
    records
        .services
        .retain(|_, data| *data != ServiceData::default());
    records
}

fn add_acknowledged_copies(mesh: &Mesh, service: &Service, state: &State, data: &mut ServiceData) {
    let name = &service.name;
    let mut holders = Vec::from_iter(
        state
            .fleet
            .iter()
            .filter(|(_, machine)| machine.holds(name).is_some()),
    );
    // During a move, the old machine has the data.
    holders.sort_by_key(|(node, _)| service.nodes.contains(*node));
    let mut known = BTreeSet::from_iter(data.copies.iter().map(|copy| {
        (
            copy.database.clone(),
            copy.database.is_none().then(|| copy.place.node.clone()),
        )
    }));
    known.extend(
        data.copies
            .iter()
            .filter_map(|copy| Some((None, Some(destination(mesh, service, data, copy)?.node)))),
    );
    for (node, machine) in holders {
        let (Some(sent), Some(held)) = (&machine.sent, machine.holds(name)) else {
            continue;
        };
        let Some(place) = held_place(mesh, service, node, state) else {
            continue;
        };
        if is_sql(service) {
            for grant in sent.grants(name).into_iter().flatten() {
                let Some(database) = database_of(grant) else {
                    continue;
                };
                let key = (Some(database.to_owned()), None);
                if !known.contains(&key)
                    && (service.nodes.contains(node)
                        || may_be_used_on(mesh, state, name, grant, node))
                {
                    known.insert(key);
                    data.copies
                        .push(LiveCopy::new(Some(database), place.clone()));
                }
            }
        } else if known.insert((None, Some(node.clone())))
            && (service.nodes.contains(node) || data.former_at(None, &place).is_none())
            && held.command(name, persist::FILE).is_some()
        {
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
    let servers = BTreeSet::from_iter(bindings.flat_map(|bound| &bound.nodes));
    match servers.is_empty() {
        true => is_external || is_untracked,
        false => servers.contains(node),
    }
}

/// The place at which `node` acknowledged `service`.
fn held_place(mesh: &Mesh, service: &Service, node: &NodeName, state: &State) -> Option<Place> {
    let machine = state.fleet.get(node)?;
    let (at, held, declared) = (
        &machine.sent.as_ref()?.at,
        machine.holds(&service.name)?,
        mesh.nodes.get(node),
    );
    let server = service
        .provides
        .as_ref()
        .filter(|_| is_sql(service))
        .map(|provides| {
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
        })
}

/// Like [`with_known_copies`], and flags each destination that is not known to have its copy.
pub(crate) fn track(mesh: &Mesh, extensions: &Extensions, state: &State) -> DataRecords {
    let mut records = with_known_copies(mesh, extensions, state);
    if records.services.is_empty() {
        return records;
    }
    let world = state.world(mesh);
    for (name, data) in &mut records.services {
        let Some(service) = mesh.services.get(name) else {
            continue;
        };
        let before = data.clone();
        data.copies
            .retain_mut(|copy| match destination(mesh, service, &before, copy) {
                Some(place) => {
                    flag_destination(&world, name, &before, copy, place);
                    true
                }
                None => {
                    copy.destination = None;
                    !has_left_machine(&world, service, copy)
                }
            });
    }
    records
}

/// Whether `copy` has the files of a machine that the service has left, while it runs on others.
fn has_left_machine(world: &World<'_>, service: &Service, copy: &LiveCopy) -> bool {
    let is_held = world
        .machine(&copy.place.node)
        .holds(&service.name)
        .is_some();
    copy.database.is_none() && !service.nodes.is_empty() && !is_held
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
        && data.former_at(None, &place).is_none()
    {
        copy.place = place.clone();
    }
    copy.destination = (!is_served || copy.place != place).then_some((place, Finding::Unknown));
}

/// The grants for each database of `provider`: those of its writers, or all if it has none.
pub(crate) fn databases(world: &World<'_>, provider: &ServiceName) -> BTreeMap<String, Vec<Grant>> {
    let mut all = BTreeMap::<_, Vec<_>>::new();
    for grant in grants::list(world, provider) {
        if let Some(database) = database_of(&grant) {
            all.entry(database.to_owned()).or_default().push(grant);
        }
    }
    for grants in all.values_mut().filter(|grants| grants.iter().any(writes)) {
        grants.retain(writes);
    }
    all
}

pub(crate) fn writes(grant: &Grant) -> bool {
    grant.wants.sql().is_some_and(|wants| wants.writes())
}

/// The databases that the grants of `service` name, or else its persistent paths.
pub(crate) fn items(world: &World<'_>, extensions: &Extensions, service: &Service) -> Vec<Item> {
    let name = &service.name;
    let Some(provides) = service.provides.as_ref().filter(|_| is_sql(service)) else {
        return Vec::from_iter(
            extensions
                .service(name)
                .persist
                .iter()
                .map(|path| Item::Path(path.to_string())),
        );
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

/// The place of `service` on each of its machines. An SQL provider has one, that of its data if it is still assigned.
pub(crate) fn places(world: &World<'_>, service: &Service) -> Vec<Place> {
    let mut places = Vec::from_iter(
        service
            .nodes
            .iter()
            .filter_map(|node| place_on(world.mesh, service, node)),
    );
    if is_sql(service) {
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
