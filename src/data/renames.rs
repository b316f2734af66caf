//! Gives the records of persistent files to the service that a rename has made their owner. No I/O.
//!
//! The files stay under their former name, which their place then has, until a move copies them.

use crate::mesh::{Extensions, Mesh};
use crate::state::data::{DataRecords, ServiceData};
use crate::types::ServiceName;

pub(super) fn follow(mesh: &Mesh, extensions: &Extensions, records: &mut DataRecords) {
    let undeclared = records
        .services
        .keys()
        .filter(|name| !mesh.services.contains_key(*name));
    for old in Vec::from_iter(undeclared.cloned()) {
        if let Some(new) = heir(extensions, records, &old)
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
fn heir<'a>(
    extensions: &'a Extensions,
    records: &DataRecords,
    old: &ServiceName,
) -> Option<&'a ServiceName> {
    let data = records.services.get(old)?;
    let was_named = |name: &ServiceName| data.former_names().any(|former| former == name);
    let mut candidates = extensions
        .services
        .iter()
        .filter(|(_, settings)| !settings.persist.is_empty());
    let found = candidates.find(|(name, settings)| match records.services.get(*name) {
        Some(own) => {
            settings.renamed_from.contains(old)
                && (own.transfer.is_none() || data.transfer.is_none())
        }
        None => settings.renamed_from.contains(old) || was_named(name),
    });
    found.map(|(name, _)| name)
}

fn renamed(mut data: ServiceData, old: &ServiceName, new: &ServiceName) -> ServiceData {
    for copy in &mut data.copies {
        (copy.destination, copy.is_redundant) = (None, false);
    }
    let live = data.copies.iter_mut().map(|copy| &mut copy.place);
    let former = data.former.iter_mut().map(|copy| &mut copy.place);
    let parts = data
        .transfer
        .iter_mut()
        .flat_map(|transfer| &mut transfer.parts);
    for place in live.chain(former).chain(parts.map(|part| &mut part.place)) {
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
