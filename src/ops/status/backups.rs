//! The last backup of each service, and the copies that restores have replaced. Neither affects the exit code.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;

use crate::data::DataError;
use crate::data::inventory::Inventory;
use crate::mesh::{Loaded, Service};
use crate::ops::data::{DataAccess, services_with_data};
use crate::state::data::{Item, Place};
use crate::store::{State, Store};
use crate::types::{FindingKind, NodeName, ServiceName, parallel};

const MAX_PARALLEL_QUERIES: usize = 8;

/// Data that a restore or a move has replaced, or that was loaded beside the live data, and still takes space.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, schemars::JsonSchema)]
pub(crate) struct ReplacedCopy {
    /// The provider, or the service with `persist`.
    pub service: ServiceName,
    /// The machine.
    pub node: NodeName,
    /// A database or a path.
    pub location: String,
    /// The size.
    pub bytes: u64,
    /// Whether `grid restore --beside` has loaded it.
    pub is_beside: bool,
}

/// The time of the last complete backup of each service that has data.
pub(crate) fn last_backups(
    loaded: &Loaded,
    state: &State,
) -> BTreeMap<ServiceName, Option<Timestamp>> {
    let mut times = BTreeMap::new();
    for (name, data) in &state.deployments.data.services {
        if loaded.mesh.services.contains_key(name) {
            times.insert(name.clone(), data.last_backup);
        }
    }
    times
}

/// Asks the machines in `nodes`. A failure becomes a note, and so does a consumer's empty database.
pub(crate) fn replaced_copies(
    access: &DataAccess<'_>,
    store: &mut dyn Store,
    state: &State,
    nodes: &BTreeSet<NodeName>,
) -> BTreeSet<ReplacedCopy> {
    let mut inventories = Vec::new();
    let names = services_with_data(access.loaded, state);
    for service in names
        .into_iter()
        .filter_map(|name| access.loaded.mesh.services.get(name))
    {
        match Inventory::load(store, state, &access.control(service)) {
            Ok(inventory) => inventories.push((service, inventory)),
            Err(cause) => {
                let text = format!("failed to list the data of {}: {cause}", service.name);
                (access.note)(FindingKind::Data.note(text).of(&service.name));
            }
        }
    }
    let mut queries = Vec::new();
    for (service, inventory) in &inventories {
        let places = inventory.items_by_place().into_iter();
        queries.extend(places.map(|(place, items)| (*service, inventory, place, items)));
    }
    queries.retain(|(.., place, _)| nodes.contains(&place.node));
    let found = parallel::map(
        queries,
        MAX_PARALLEL_QUERIES,
        |(service, inventory, place, items)| {
            let control = access.control(service);
            // The next query reports a server that does not answer.
            if place.server.is_some()
                && let Ok(found) = control.inspect(place, &items)
            {
                control.note_empty_databases(inventory, place, &found);
                if let Err(DataError::Missing(cause)) = control.refuse_snapshot(inventory, place) {
                    (access.note)(
                        FindingKind::Data
                            .warning(cause)
                            .of(&service.name)
                            .on(&place.node),
                    );
                }
            }
            query(access, service, place, &items)
        },
    );
    found.into_iter().flatten().collect()
}

fn query(
    access: &DataAccess<'_>,
    service: &Service,
    place: &Place,
    items: &[Item],
) -> Vec<ReplacedCopy> {
    let found = access.control(service).replaced_copies(place, items);
    let found = found
        .map_err(|error| (access.note)(FindingKind::Data.note(error)))
        .unwrap_or_default();
    let copy = |(location, bytes, is_beside)| ReplacedCopy {
        service: service.name.clone(),
        node: place.node.clone(),
        location,
        bytes,
        is_beside,
    };
    found.into_iter().map(copy).collect()
}
