//! Finds the consumers that could never log in.

use camino::Utf8Path;

use super::drain::configuration;
use crate::kinds::is_built_in;
use crate::mesh::{Loaded, Mesh, Service};
use crate::ops::text::short_list;
use crate::types::NodeName;
use crate::types::is_loopback;

/// Every account has a generated name, so a client that gets only the password logs in as another user.
pub(super) fn without_username(directory: &Utf8Path, loaded: &Loaded) -> Vec<String> {
    let mut notes = Vec::new();
    for service in loaded.mesh.services.values() {
        for (provider, consumption) in &service.consumes {
            let options = serde_json::to_value(&consumption.wants).unwrap_or_default();
            let entries = options
                .get("env")
                .and_then(serde_json::Value::as_object)
                .filter(|_| is_built_in(consumption.wants.name()));
            let has = |entry: &str| {
                entries.is_some_and(|entries| entries.values().any(|value| value == entry))
            };
            let mut own = service.application.env.values();
            if has("password")
                && !has("username")
                && !has("uri")
                && !own.any(|text| text.contains(".username"))
                && !configuration(directory, service).contains(".username")
            {
                notes.push(format!(
                    "{} gets its password for {provider} without its user name, so it cannot log in: map a variable to \"username\" in `consumes.{provider}.env`",
                    service.name
                ));
            }
        }
    }
    notes
}

/// A packaged server listens only on the loopback interface, and grid leaves one alone whose configuration is delivered.
pub(super) fn closed_servers(directory: &Utf8Path, loaded: &Loaded) -> Vec<String> {
    let mesh = &loaded.mesh;
    let closed = mesh
        .services
        .values()
        .filter(|service| service.setup.is_left_closed);
    let notes = closed.filter_map(|service| {
        let setting = service.traits().listen_setting?;
        let text = configuration(directory, service).replace('_', "-");
        let is_set = text.lines().any(|line| line.trim_start().starts_with(setting));
        let is_used = mesh.services.values().any(|other| other.consumes.contains_key(&service.name));
        (is_used && !is_set && !is_loopback(&mesh.endpoint(&service.name)?.host)).then(|| {
            format!("grid does not open the server of {} to its consumers, because the service delivers its configuration: add `listen = true`", service.name)
        })
    });
    notes.collect()
}

/// On any other machine than the provider's, a loopback `host` leads to that machine itself.
pub(super) fn beyond_loopback(mesh: &Mesh) -> Vec<String> {
    let host = |node: &NodeName| Some(mesh.nodes.get(node)?.host());
    let note = |consumer: &Service, provider: &Service| {
        let endpoint = provider.declared_endpoint()?;
        // Any other custom provider may have a part on each machine.
        let is_one_server =
            is_built_in(provider.provides.as_ref()?.provider.name()) || provider.traits().is_callee;
        let is_elsewhere = |node: &&NodeName| {
            let own = host(node).filter(|own| !is_loopback(own));
            own.is_some() && provider.nodes.iter().all(|other| host(other) != own)
        };
        let nodes: Vec<_> = consumer.nodes.iter().filter(is_elsewhere).collect();
        (is_one_server && is_loopback(&endpoint.host) && !nodes.is_empty()).then(|| {
            format!(
                "{} on {} cannot reach {name} on another machine at {}: remove `host` from `provides` of {name}",
                consumer.name,
                short_list(nodes),
                endpoint.host,
                name = provider.name
            )
        })
    };
    let pairs = mesh.services.values().flat_map(|consumer| {
        let providers = consumer.consumes.keys();
        providers.filter_map(move |name| Some((consumer, mesh.services.get(name)?)))
    });
    pairs
        .filter_map(|(consumer, provider)| note(consumer, provider))
        .collect()
}
