//! Warns about Redis consumers that can reach the keys of another mesh.

use std::collections::BTreeMap;

use camino::Utf8Path;

use crate::delivery::{CourierSettings, HostIdentity, Target};
use crate::kinds::Wants;
use crate::mesh::{self, Loaded, Mesh};
use crate::types::ServiceName;

const SAME_SERVER: &str = "which both use";

/// Without `is_thorough`, only if the base declaration uses the same server.
pub(super) fn run(directory: &Utf8Path, loaded: &Loaded, is_thorough: bool) -> Vec<String> {
    let base = std::cell::LazyCell::new(|| {
        loaded
            .environment()
            .and_then(|_| mesh::load_to_check(directory, None).ok())
    });
    let uses = loaded.mesh.services.values().flat_map(|service| {
        service
            .consumes
            .iter()
            .map(move |(provider, consumption)| (&service.name, provider, &consumption.wants))
    });
    let notes = uses.filter_map(|(consumer, provider, wants)| {
        let Wants::Redis(wants) = wants else { return None };
        let prefix = wants.fixed_prefix()?;
        let sharer = base.as_ref().map(|base| &base.mesh).filter(|base| {
            let overlaps = |wants: &Wants| matches!(wants, Wants::Redis(other) if other.fixed_prefix().is_some_and(|other| other.starts_with(prefix) || prefix.starts_with(other)));
            let mut others = base.services.values().filter_map(|service| service.consumes.get(provider));
            base.endpoint(provider) == loaded.mesh.endpoint(provider) && (prefix.is_empty() || others.any(|other| overlaps(&other.wants)))
        });
        // A server that the mesh installs for one machine is its own, as far as the declaration can tell.
        let host = loaded.mesh.services.get(provider).and_then(|service| service.provides.as_ref()?.host.as_deref());
        let is_own = host.is_some_and(crate::types::is_loopback) && !loaded.mesh.setup(provider).packages.is_empty();
        match sharer {
            Some(base) => {
                let reason = if is_own {
                    shared_machine(directory, [base, &loaded.mesh], provider)?
                } else {
                    SAME_SERVER.to_owned()
                };
                Some(format!("{consumer} can reach the keys of {} on {provider}, {reason}: give it a `prefix` of its own", base.name))
            }
            None => (is_thorough && !is_own && wants.shared(&loaded.mesh.name).is_none() && prefix.is_empty())
                .then(|| format!("`prefix = \"\"` gives {consumer} every key on {provider}, including those of other meshes")),
        }
    });
    notes.collect()
}

/// The clause that says why both meshes may run `provider` on one machine. `None` if their machines are separate.
fn shared_machine(
    directory: &Utf8Path,
    meshes: [&Mesh; 2],
    provider: &ServiceName,
) -> Option<String> {
    let settings = CourierSettings::new(directory.to_owned());
    let [base, own] = meshes.map(|mesh| hosts(mesh, provider, &settings));
    if own.keys().any(|address| base.contains_key(address)) {
        return Some(SAME_SERVER.to_owned());
    }
    own.iter().find_map(|(address, host)| {
        let (other, _) = base.iter().find(|(_, other)| !other.differs_from(host))?;
        Some(format!("if {other} and {address} are the same machine"))
    })
}

/// The machines that run `service`, by their declared addresses.
fn hosts(
    mesh: &Mesh,
    service: &ServiceName,
    settings: &CourierSettings,
) -> BTreeMap<String, HostIdentity> {
    let service = mesh.services.get(service);
    let names = service.into_iter().flat_map(|service| &service.nodes);
    let hosts = names.filter_map(|name| mesh.nodes.get(name)).map(|node| {
        let target = Target::new(mesh, node);
        (
            node.host().to_lowercase(),
            HostIdentity::read(&target, settings),
        )
    });
    hosts.collect()
}
