//! Warns about Redis consumers that can reach the keys of another mesh.

use std::collections::BTreeSet;

use camino::Utf8Path;

use crate::kinds::Wants;
use crate::mesh::{self, Loaded, Mesh, Node};
use crate::types::ServiceName;

/// Without `is_thorough`, only if the base declaration uses the same server.
pub(super) fn run(directory: &Utf8Path, loaded: &Loaded, is_thorough: bool) -> Vec<String> {
    let base = std::cell::LazyCell::new(|| {
        loaded
            .environment()
            .and_then(|_| mesh::load_to_check(directory).ok())
    });
    let uses = loaded.mesh.services.values().flat_map(|service| {
        service
            .consumes
            .iter()
            .map(move |(provider, it)| (&service.name, provider, &it.wants))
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
        let host = loaded.mesh.services.get(provider).and_then(|it| it.provides.as_ref()?.host.as_deref());
        let is_own = host.is_some_and(crate::types::is_loopback) && !loaded.extensions().service(provider).setup.packages.is_empty();
        let is_elsewhere = |base: &Mesh| hosts(base, provider).is_disjoint(&hosts(&loaded.mesh, provider));
        match sharer.filter(|base| !(is_own && is_elsewhere(base))) {
            Some(base) => Some(format!("{consumer} can reach the keys of {} on {provider}, which both use: give it a `prefix` of its own", base.name)),
            None => (is_thorough && !is_own && wants.shared(&loaded.mesh.name).is_none() && prefix.is_empty())
                .then(|| format!("`prefix = \"\"` gives {consumer} every key on {provider}, including those of other meshes")),
        }
    });
    notes.collect()
}

/// The addresses of the machines that run `service`.
fn hosts<'a>(mesh: &'a Mesh, service: &ServiceName) -> BTreeSet<&'a str> {
    let service = mesh.services.get(service);
    let names = service.into_iter().flat_map(|service| &service.nodes);
    names
        .filter_map(|name| mesh.nodes.get(name))
        .map(Node::host)
        .collect()
}
