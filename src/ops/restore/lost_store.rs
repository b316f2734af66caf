//! A recovery from the machines' uploads, with no copy of the store or an outdated one.

use crate::compose::rules::data::{has_data, is_data_server, place_on};
use crate::mesh::{Mesh, Service};
use crate::ops::store::update_records;
use crate::state::data::LiveCopy;
use crate::store::{Store, StoreError};

/// Records a live copy of all declared data that has none, so that its services wait for it instead of starting empty.
pub(super) fn expect_declared_data(mesh: &Mesh, store: &mut dyn Store) -> Result<(), StoreError> {
    update_records(store, |records| {
        for service in mesh.services.values().filter(|service| has_data(service)) {
            let data = records.services.entry(service.name.clone()).or_default();
            let mut declared = declared_copies(mesh, service);
            declared.retain(|new| data.copies.iter().all(|old| old.database != new.database));
            data.copies.extend(declared);
        }
    })
}

fn declared_copies(mesh: &Mesh, service: &Service) -> Vec<LiveCopy> {
    let mut places = (service.nodes.iter()).filter_map(|node| place_on(mesh, service, node));
    if !is_data_server(service) {
        return places.map(|place| LiveCopy::new(None, place)).collect();
    }
    let consumers = mesh.services.values().filter(|one| !one.nodes.is_empty());
    let mut databases: Vec<_> = consumers
        .filter_map(|one| {
            one.consumes
                .get(&service.name)?
                .wants
                .database_of(&one.name)
        })
        .collect();
    databases.sort_unstable();
    databases.dedup();
    let place = places.next();
    let copy = |database| Some(LiveCopy::new(Some(database), place.clone()?));
    databases.into_iter().filter_map(copy).collect()
}
