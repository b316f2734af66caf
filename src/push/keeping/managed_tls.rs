//! Refuses the connections to a managed database at a public address, until `tls` is set either way.

use super::refusals::{Effect, Refusal};
use crate::mesh::tunnel::is_public;
use crate::mesh::{Mesh, Service};
use crate::push::versions::Record;
use crate::state::deployed::ServiceEntry;
use crate::types::{FindingKind, ServiceName};

/// `entry` gives the deployed entry of a service, which also a lost or revoked one has. A take-over holds nothing
/// back, because its store cannot tell what is deployed.
pub(super) fn find<'a>(
    mesh: &Mesh,
    entry: impl Fn(&ServiceName) -> Option<&'a ServiceEntry>,
    takes_over: bool,
) -> Vec<Refusal> {
    let deployed = |service: &Service| {
        let mut names = std::iter::once(&service.name).chain(&service.renamed_from);
        names.find_map(|name| Some(&entry(name)?.service))
    };
    let mut refusals = Vec::new();
    for provider in mesh.services.values() {
        let (Some(host), name) = (undecided_host(mesh, provider), &provider.name) else {
            continue;
        };
        let mut add = |service: &ServiceName, effect| {
            refusals.push(refusal(service, effect, name, host));
        };
        if takes_over {
            add(name, Effect::Delivers);
            continue;
        }
        if !deployed(provider).is_some_and(|old| is_in_clear(old, host)) {
            // Its load is a connection too, and its consumers wait for it.
            add(name, Effect::KeepsVersion);
            continue;
        }
        add(name, Effect::Delivers);
        for consumer in mesh.services.values().filter(|one| !one.nodes.is_empty()) {
            let is_connected = |old: &Service| {
                let mut names = std::iter::once(name).chain(&provider.renamed_from);
                names.any(|name| old.consumes.contains_key(name))
            };
            if consumer.consumes.contains_key(name) && !deployed(consumer).is_some_and(is_connected)
            {
                add(&consumer.name, Effect::KeepsVersion);
            }
        }
    }
    refusals
}

/// For a push that works from the deployed record, and may take a database's address from the checkout. Puts the
/// deployed address back, except in a recovery, which never waits.
pub(super) fn withhold_addresses(mesh: &mut Mesh, record: &Record, recovers: bool) -> Vec<Refusal> {
    let mut refusals = Vec::new();
    for old in record.entries().map(|entry| &entry.service) {
        let (name, service) = (&old.name, mesh.services.get(&old.name));
        let host = service.and_then(|service| undecided_host(mesh, service));
        let Some(host) = host.filter(|host| !is_in_clear(old, host)) else {
            continue;
        };
        if recovers {
            refusals.push(refusal(name, Effect::Delivers, name, host));
            continue;
        }
        refusals.push(refusal(name, Effect::KeepsVersion, name, host));
        if let Some(service) = mesh.services.get_mut(name) {
            (service.provides, service.states_tls) = (old.provides.clone(), old.states_tls);
        }
    }
    refusals
}

fn is_in_clear(provider: &Service, host: &str) -> bool {
    let provides = provider.provides.as_ref();
    provides.is_some_and(|provides| !provides.tls && provides.host.as_deref() == Some(host))
}

fn refusal(service: &ServiceName, effect: Effect, provider: &ServiceName, host: &str) -> Refusal {
    let message = if effect == Effect::Delivers {
        format!("the passwords and data of {provider} travel in clear to {host}")
    } else {
        format!("{service} is refused, because passwords and data would travel in clear to {host}")
    };
    Refusal {
        service: service.clone(),
        effect,
        kind: FindingKind::Access,
        message,
        remedy: format!(
            "set `provides.tls = true` in [services.{provider}] to encrypt them, or `provides.tls = false` to accept that"
        ),
    }
}

/// `encrypt` covers the servers on the mesh's own machines.
fn undecided_host<'a>(mesh: &Mesh, service: &'a Service) -> Option<&'a str> {
    let provides = service.provides.as_ref()?;
    let host = provides.host.as_deref()?;
    let is_managed = service.traits().starts_closed
        && !service.setup.installs_server
        && service.application.image.is_none()
        && !(mesh.nodes.values()).any(|node| node.host().eq_ignore_ascii_case(host));
    (is_managed && is_public(host) && !service.states_tls && !service.nodes.is_empty())
        .then_some(host)
}
