//! Hashes the sources ahead of a push, and stores a large change once the host keys of its machines are settled.

use std::collections::{BTreeSet, HashSet};

use camino::Utf8Path;
use jiff::civil::Date;

use crate::compose::sources::Sources as _;
use crate::delivery::{Couriers, Target};
use crate::mesh::{FileContent, Loaded, Mesh, Service};
use crate::ops::exec::targets;
use crate::ops::sources::{FsSources, MAX_HELD_BYTES};
use crate::push::rejected_hosts::RejectedHosts;
use crate::state::sent::Fleet;
use crate::store::{Store, StoreError};

pub(super) fn store_large_change(
    store: &mut dyn Store,
    (loaded, fleet): (&Loaded, &Fleet),
    sources: &FsSources,
    couriers: &Couriers,
    today: Date,
) -> Result<RejectedHosts, StoreError> {
    let mut unstored = sources.preload_for_push(loaded, fleet);
    let mut recipients = recipients(&loaded.mesh, fleet, sources);
    recipients.retain(|target| target.node.hold_in_force(today).is_none());
    let rejected = RejectedHosts(couriers.settle_host_keys(recipients));
    if !rejected.0.is_empty() {
        let services = loaded.mesh.services.values();
        let deliverable = services.filter(|service| !rejected.blocks(service, fleet));
        let needed: HashSet<_> = deliverable.flat_map(source_paths).collect();
        unstored.retain(|path| needed.contains(path));
    }
    sources.store_contents(store, &unstored)?;
    Ok(rejected)
}

/// The machines of the services with new contents, or none if the change is small.
fn recipients(mesh: &Mesh, fleet: &Fleet, sources: &FsSources) -> Vec<Target> {
    let (mut nodes, mut total) = (BTreeSet::new(), 0_u64);
    for service in mesh
        .services
        .values()
        .filter(|service| !service.nodes.is_empty())
    {
        let bytes = new_bytes(service, fleet, sources);
        if bytes > 0 {
            nodes.extend(service.nodes.iter().cloned());
            total = total.saturating_add(bytes);
        }
    }
    if total > MAX_HELD_BYTES {
        targets(mesh, &nodes)
    } else {
        Vec::new()
    }
}

/// The size of the sources of `service` that its first deployed machine lacks.
fn new_bytes(service: &Service, fleet: &Fleet, sources: &FsSources) -> u64 {
    let deployed = (service.nodes.iter()).find_map(|node| fleet.get(node)?.holds(&service.name));
    let deployed = deployed.into_iter().flat_map(|deployed| &deployed.files);
    let digests: HashSet<_> = deployed.map(|file| &file.sha256).collect();
    source_paths(service)
        .filter_map(|path| sources.file(path).ok())
        .filter(|file| !digests.contains(&file.digest))
        .fold(0, |sum, file| sum.saturating_add(file.size))
}

fn source_paths(service: &Service) -> impl Iterator<Item = &Utf8Path> {
    service.files.iter().filter_map(|file| match &file.content {
        FileContent::Source(path) => Some(path.as_path()),
        FileContent::Template(_) | FileContent::Inline(_) => None,
    })
}
