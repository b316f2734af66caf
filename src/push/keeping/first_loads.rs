//! Refuses an environment's first load of a server that another environment may use under the same mesh name.
//!
//! A first load also fails on the machine if it finds another store's accounts. That covers neither a custom provider,
//! nor an environment that comes before the other one.

use std::collections::BTreeSet;

use super::declared_faults::refusal;
use super::refusals::{Effect, Refusal};
use crate::compose::World;
use crate::mesh::{Mesh, Provides, SecretSource, Service, faults};
use crate::push::DeployOptions;
use crate::push::stored_state::StoredState;
use crate::state::deployed::ServiceEntry;
use crate::types::{FindingKind, is_loopback};

/// Remembers the providers that machines have acknowledged. The deployed record forgets a removed one.
///
/// A push ends with this. It also starts with it, for a killed push and for the store of an earlier grid.
pub(in crate::push) fn record(state: &mut StoredState<'_>) {
    let (deployed, mut names) = (&state.record.deployed, BTreeSet::new());
    for ServiceEntry { service, .. } in state.record.entries() {
        if service.provides.is_some() && deployed.instances(&service.name).next().is_some() {
            names.insert(service.name.clone());
        }
    }
    // An earlier grid has kept no record of a forgotten provider, but its consumers have waited for their accounts.
    for machine in state.fleet.values() {
        let services = machine.services();
        for held in services.filter_map(|(name, _)| machine.holds_composed(name)) {
            let providers = held.bindings.keys();
            names.extend(
                providers
                    .filter(|name| !held.unwaited.contains(*name))
                    .cloned(),
            );
        }
    }
    state.edit_health(|health| health.loaded_providers.extend(names));
}

pub(super) fn refusals(world: &World<'_>, deploy: &DeployOptions) -> Vec<Refusal> {
    let mesh = world.mesh;
    let Some(environment) = mesh.unnamed_environment.as_ref() else {
        return Vec::new();
    };
    let is_first_load = |service: &Service| {
        // A backup may predate the first load, but no push has loaded an inherited server.
        let is_exempt = deploy.recovers && !environment.inherited_servers.contains(&service.name);
        let provides = service.provides.as_ref().filter(|_| !is_exempt);
        provides.is_some_and(|provides| {
            is_unfenced(mesh, service, provides) && !was_loaded(world, provides)
        })
    };
    let assigned = mesh.services.values().filter(|one| !one.nodes.is_empty());
    let (servers, others): (Vec<_>, Vec<_>) = assigned.partition(|service| is_first_load(service));
    let mut refusals: Vec<_> = servers
        .into_iter()
        .map(|service| faults::shared_server(mesh, environment, &service.name))
        .map(|fault| Refusal {
            effect: Effect::Freezes,
            kind: FindingKind::Access,
            ..refusal(fault)
        })
        .collect();
    // After the first service is deployed, a new mesh name is a rename, which needs empty machines.
    let is_new = world
        .fleet
        .values()
        .all(|one| one.possible().next().is_none());
    if let Some(first) = refusals
        .first()
        .filter(|_| is_new && !deploy.recovers)
        .cloned()
    {
        let others = others.into_iter().filter(|service| service.route.is_none());
        refusals.extend(others.map(|service| Refusal {
            service: service.name.clone(),
            message: format!(
                "{} waits for the mesh name of the environment",
                service.name
            ),
            ..first.clone()
        }));
    }
    refusals
}

/// Whether the load may reach a server that is not on the provider's machine.
fn is_unfenced(mesh: &Mesh, service: &Service, provides: &Provides) -> bool {
    let (has_client, _) = provides.provider.client_and_admin_host();
    // grid generates a password only for a server that it runs.
    let has_admin = (provides.provider.kind().admin_secret())
        .is_some_and(|name| !matches!(mesh.secrets.get(name), Some(SecretSource::Generated(_))));
    let is_outside = |host: &str| {
        let mut nodes = mesh.nodes.values();
        !is_loopback(host) && !nodes.any(|node| node.host().eq_ignore_ascii_case(host))
    };
    !service.traits().is_callee
        && (has_client || has_admin || provides.host.as_deref().is_some_and(is_outside))
}

/// Whether this store has sent a provider of the same server, under any name and to any machine.
fn was_loaded(world: &World<'_>, provides: &Provides) -> bool {
    let declared = &provides.provider;
    let mut sent = world.fleet.values().flat_map(|machine| machine.possible());
    sent.any(|(_, held)| {
        let host = held.endpoint.as_ref().map(|endpoint| &endpoint.host);
        host == provides.host.as_ref()
            && held.provides.as_ref().is_some_and(|held| {
                held.name() == declared.name()
                    && held.client_and_admin_host() == declared.client_and_admin_host()
                    && held.kind().admin_secret().is_some()
                        == declared.kind().admin_secret().is_some()
            })
    })
}
