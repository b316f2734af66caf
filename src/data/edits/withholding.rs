//! Puts the deployed values in place of the edits that wait.

use std::collections::BTreeSet;

use super::detection::{deployed_name, find, instances, is_declared};
use super::paths::{DeployedPaths, merged, parse_path};
use crate::kinds::{ExecOptions, Wants};
use crate::mesh::{Consumption, Mesh, Provides, Service};
use crate::state::edits::{Database, Edit, EditRecord};
use crate::state::sent::Fleet;
use crate::store::{Store, StoreError};
use crate::types::{NodeName, ServiceName, is_loopback};

/// `declared` without the `edits`. `None` if there are none. A removed provider that this brings back must be frozen.
pub(crate) fn withhold<'a>(
    declared: &Mesh,
    (fleet, store): (&Fleet, &mut dyn Store),
    paths: &DeployedPaths,
    edits: impl IntoIterator<Item = (&'a ServiceName, &'a Edit)>,
) -> Result<Option<Mesh>, StoreError> {
    let mut withheld = None;
    for (name, edit) in edits {
        let mesh = withheld.get_or_insert_with(|| declared.clone());
        let deployed = declared.services.get(name);
        let holder = deployed.and_then(|service| deployed_name(fleet, service));
        let Some((service, holder)) = mesh.services.get_mut(name).zip(holder) else {
            continue;
        };
        match edit {
            Edit::Path { .. } => service.persist = paths.all_of(holder),
            Edit::Database { from, to } => {
                if declared.services.contains_key(&from.provider) {
                    keep_database(service, fleet, holder, (from, to));
                } else if let Some(provider) =
                    removed_provider(declared, (fleet, store), holder, &from.provider)?
                {
                    keep_database(service, fleet, holder, (from, to));
                    mesh.services.insert(provider.name.clone(), provider);
                }
            }
            Edit::Machine { node } => _ = service.nodes.remove(node),
            Edit::Broker { node } => keep_broker(mesh, fleet, name, node),
            Edit::Replacement { .. } => {}
        }
    }
    Ok(withheld)
}

/// Takes out the waiting edits of paths and databases. After the loss of a machine, only `records` still have them.
pub(crate) fn withhold_recorded(mesh: &mut Mesh, fleet: &Fleet, records: &[EditRecord]) {
    let waiting = records.iter().filter(|record| record.waits());
    add_dropped_paths(mesh, waiting.clone());
    for record in waiting {
        let name = &record.service;
        if let Edit::Database { from, to } = &record.edit
            && let Some(wants) = former_options(mesh, fleet, name, (from, to))
            && let Some(service) = mesh.services.get_mut(name)
            && is_declared(service, &record.edit)
        {
            let declared = service.consumes.get(&to.provider);
            let wait = declared.is_none_or(|consumption| consumption.wait);
            if grants_of(fleet, &to.provider, name).next().is_none() {
                service.consumes.remove(&to.provider);
            }
            let consumption = Consumption { wait, wants };
            service.consumes.insert(from.provider.clone(), consumption);
        }
    }
}

fn grants_of<'a>(
    fleet: &'a Fleet,
    provider: &ServiceName,
    consumer: &ServiceName,
) -> impl Iterator<Item = &'a Wants> {
    let lists = fleet
        .values()
        .filter_map(move |machine| machine.sent.as_ref()?.grants(provider));
    let own = lists
        .flatten()
        .filter(move |grant| grant.consumer == *consumer);
    own.map(|grant| &grant.wants)
}

/// The options with which a declared provider grants `from` to `consumer`. Without a grant, those for `to` stand in.
fn former_options(
    mesh: &Mesh,
    fleet: &Fleet,
    consumer: &ServiceName,
    (from, to): (&Database, &Database),
) -> Option<Wants> {
    let provides = mesh.services.get(&from.provider)?.provides.as_ref()?;
    let mut granted = grants_of(fleet, &from.provider, consumer);
    let granted = granted.find(|wants| wants.database_of(consumer) == Some(from.name.as_str()));
    let default = provides.provider.default_wants();
    let declared = mesh.consumption(&to.provider, consumer);
    let declared = declared.map(|consumption| &consumption.wants);
    let declared = declared.filter(|wants| wants.name() == default.name());
    granted
        .cloned()
        .or_else(|| declared.unwrap_or(&default).with_database(&from.name))
}

pub(crate) fn add_dropped_paths<'a>(
    mesh: &mut Mesh,
    records: impl Iterator<Item = &'a EditRecord>,
) {
    for record in records {
        if let Edit::Path { path, .. } = &record.edit
            && let Some(service) = mesh.services.get_mut(&record.service)
        {
            let path = parse_path(path);
            service.persist = merged(service.persist.iter().chain(&path));
        }
    }
}

/// `declared` with the deployed SQL provider of each service that has another one now.
pub(crate) fn with_deployed_providers(
    declared: &Mesh,
    store: &mut dyn Store,
) -> Result<Option<Mesh>, StoreError> {
    let (state, paths) = (store.load()?, DeployedPaths::default());
    let suspects = find(declared, &state, &paths, false);
    let edits = suspects.iter().map(|one| (&one.service, &one.edit));
    let switches = edits.filter(|(_, edit)| edit.providers().is_some());
    withhold(declared, (&state.fleet, store), &paths, switches)
}

/// As much of the provider `name` as is needed to bind `consumer` to it again. `None` if its machines are removed too.
fn removed_provider(
    mesh: &Mesh,
    (fleet, store): (&Fleet, &mut dyn Store),
    consumer: &ServiceName,
    name: &ServiceName,
) -> Result<Option<Service>, StoreError> {
    let machines = instances(fleet, name).filter(|(node, _)| mesh.nodes.contains_key(*node));
    let machines: Vec<_> = machines.collect();
    let mut entry = |entry: &str| {
        let path = format!("services/{consumer}/bindings/{name}/{entry}");
        let mut files = instances(fleet, consumer).flat_map(|(_, held)| &held.files);
        let Some(file) = files.find(|file| file.path.as_str() == path) else {
            return Ok::<_, StoreError>(None);
        };
        let content = store.content(&file.sha256)?;
        Ok(content.map(|bytes| String::from_utf8_lossy(&bytes).into_owned()))
    };
    let held = machines.first().map(|(_, held)| *held);
    let provider = held.and_then(|held| held.provides.clone());
    let port = entry("port")?.and_then(|port| port.parse().ok());
    let Some((provider, port)) = provider.zip(port) else {
        return Ok(None);
    };
    let has_host = held.is_some_and(|held| held.endpoint.is_some());
    let provides = Provides {
        provider,
        host: entry("host")?.filter(|_| has_host),
        port,
        tls: entry("sslmode")?.or(entry("ssl-mode")?).is_some(),
        ca: entry("certificates")?,
        runs: ExecOptions::default(),
    };
    Ok(Some(Service {
        nodes: machines.iter().map(|(node, _)| (*node).clone()).collect(),
        provides: Some(provides),
        ..Service::new(name.clone())
    }))
}

fn keep_database(
    service: &mut Service,
    fleet: &Fleet,
    holder: &ServiceName,
    (from, to): (&Database, &Database),
) {
    let mut deployed = instances(fleet, holder).filter_map(|(_, held)| {
        let wants = &held.bindings.get(&from.provider)?.wants;
        (wants.database_of(holder) == Some(from.name.as_str())).then_some((held, wants))
    });
    let Some((held, wants)) = deployed.next() else {
        return;
    };
    if !held.bindings.contains_key(&to.provider) {
        service.consumes.remove(&to.provider);
    }
    let consumption = Consumption {
        wait: !held.unwaited.contains(&from.provider),
        wants: wants.clone(),
    };
    service.consumes.insert(from.provider.clone(), consumption);
}

/// The consumers of a broker on a loopback address cannot leave its machine either.
fn keep_broker(mesh: &mut Mesh, fleet: &Fleet, name: &ServiceName, node: &NodeName) {
    let held = fleet.get(node).and_then(|machine| machine.holds(name));
    let endpoint = held.and_then(|held| held.endpoint.as_ref());
    let is_local = endpoint.is_some_and(|endpoint| is_loopback(&endpoint.host));
    for service in mesh.services.values_mut() {
        let is_broker = service.name == *name;
        let is_tied = is_local && service.consumes.contains_key(name) && !service.nodes.is_empty();
        if !is_broker && !is_tied {
            continue;
        }
        let machines = instances(fleet, &service.name).map(|(node, _)| node.clone());
        let mut machines: BTreeSet<_> = machines.collect();
        machines.retain(|node| mesh.nodes.contains_key(node));
        if is_broker {
            // An interrupted push may have installed the new broker, which no consumer uses yet.
            machines.retain(|node| !service.nodes.contains(node));
        }
        service.nodes = machines;
        if let Some(provides) = service.provides.as_mut().filter(|_| is_broker) {
            provides.host = endpoint.map(|endpoint| endpoint.host.clone());
            provides.port = endpoint.map_or(provides.port, |endpoint| endpoint.port);
        }
    }
}
