//! Updates the records of data after a service or a machine was renamed. No I/O.
//!
//! A service's files stay under their former name, which their place then has, until a move copies them.

use std::collections::BTreeSet;

use crate::mesh::Mesh;
use crate::state::data::{DataRecords, Place, ServiceData};
use crate::state::sent::Fleet;
use crate::types::{NodeName, ServiceName};

/// Gives the data on a forgotten machine the name under which its location is declared now.
pub(super) fn follow_machines(mesh: &Mesh, fleet: &Fleet, records: &mut DataRecords) {
    let abandoned = abandoned_nodes(records);
    let renamed = &mut records.renamed_nodes;
    let places = records.services.values_mut().flat_map(places_mut);
    for place in places
        .filter(|place| !mesh.nodes.contains_key(&place.node) && !fleet.contains_key(&place.node))
    {
        let mut nodes = mesh.nodes.values();
        if let Some(node) =
            nodes.find(|node| node.host() == place.address && node.root == place.root)
        {
            let former = std::mem::replace(&mut place.node, node.name.clone());
            if abandoned.contains(&former) {
                continue;
            }
            for current in renamed.values_mut().filter(|name| **name == former) {
                current.clone_from(&node.name);
            }
            renamed.insert(former, node.name.clone());
        }
    }
    // In later backups, a name that is in use again means another machine.
    renamed.retain(|former, _| !mesh.nodes.contains_key(former));
}

/// The machines without a live copy, whose data no move has carried away. A new machine at such a location must not
/// pass for the one that had the data.
fn abandoned_nodes(records: &DataRecords) -> BTreeSet<NodeName> {
    let former = records.services.values().flat_map(|data| &data.former);
    let unmoved = former.filter(|copy| copy.shut_by.is_none());
    let mut nodes: BTreeSet<_> = unmoved.map(|copy| copy.place.node.clone()).collect();
    for copy in records.services.values().flat_map(|data| &data.copies) {
        nodes.remove(&copy.place.node);
    }
    nodes
}

fn places_mut(data: &mut ServiceData) -> impl Iterator<Item = &mut Place> {
    let live = data.copies.iter_mut().map(|copy| &mut copy.place);
    let former = data.former.iter_mut().map(|copy| &mut copy.place);
    let parts = data
        .transfer
        .iter_mut()
        .flat_map(|transfer| &mut transfer.parts);
    live.chain(former).chain(parts.map(|part| &mut part.place))
}

pub(super) fn follow_services(mesh: &Mesh, records: &mut DataRecords) {
    let undeclared = records
        .services
        .keys()
        .filter(|name| !mesh.services.contains_key(*name));
    for old in undeclared.cloned().collect::<Vec<_>>() {
        if let Some(new) = heir(mesh, records, &old)
            && let Some(data) = records.services.remove(&old)
        {
            absorb(
                records.services.entry(new.clone()).or_default(),
                renamed(data, &old, new),
            );
        }
    }
}

/// The service that is renamed from `old`, or that has returned because the rename was reverted.
fn heir<'a>(mesh: &'a Mesh, records: &DataRecords, old: &ServiceName) -> Option<&'a ServiceName> {
    let data = records.services.get(old)?;
    let was_named = |name: &ServiceName| data.former_names().any(|former| former == name);
    let mut candidates = mesh
        .services
        .iter()
        .filter(|(_, service)| !service.persist.is_empty());
    let found = candidates.find(|(name, service)| match records.services.get(*name) {
        Some(own) => {
            service.renamed_from.contains(old)
                && (own.transfer.is_none() || data.transfer.is_none())
        }
        None => service.renamed_from.contains(old) || was_named(name),
    });
    found.map(|(name, _)| name)
}

fn renamed(mut data: ServiceData, old: &ServiceName, new: &ServiceName) -> ServiceData {
    for copy in &mut data.copies {
        (copy.destination, copy.is_redundant) = (None, false);
    }
    for place in places_mut(&mut data) {
        place.former_name = Some(place.holder(old).clone()).filter(|name| name != new);
    }
    data
}

fn absorb(own: &mut ServiceData, mut inherited: ServiceData) {
    // The key came late, and the service has files under both names.
    for copy in inherited
        .copies
        .iter_mut()
        .filter(|_| !own.copies.is_empty())
    {
        copy.is_unique = true;
    }
    own.copies.append(&mut inherited.copies);
    own.former.append(&mut inherited.former);
    own.transfer = own.transfer.take().or(inherited.transfer);
    own.last_backup = own.last_backup.or(inherited.last_backup);
}
