//! Reads the paths and providers of services from their releases, for the adoption of a store without a deployed record.

use super::detection::{instances, is_declared};
use super::paths::DeployedPaths;
use super::withholding::add_dropped_paths;
use crate::kinds::{ExecOptions, Wants};
use crate::mesh::{Consumption, Mesh, Provides, Service};
use crate::state::deployed::Deployed;
use crate::state::edits::{Database, Edit, EditRecord};
use crate::state::sent::Fleet;
use crate::store::{State, Store, StoreError};
use crate::types::ServiceName;

/// `declared` with the `persist` and `consumes` that the machines have, or had when an edit began to wait.
pub(crate) fn with_deployed_values(
    declared: &Mesh,
    state: &State,
    store: &mut dyn Store,
) -> Result<Mesh, StoreError> {
    let (mut mesh, fleet) = (declared.clone(), &state.fleet);
    let paths = DeployedPaths::load(declared, state, &Deployed::default(), store)?;
    let (mut removed, predecessors) = (Vec::new(), predecessors(declared, state));
    mesh.services
        .extend(predecessors.map(|one| (one.name.clone(), one)));
    for (name, service) in &mut mesh.services {
        for (_, held) in instances(fleet, name) {
            service.persist = paths.all_of(name);
            for (provider, bound) in &held.bindings {
                let consumption = Consumption {
                    wait: !held.unwaited.contains(provider),
                    wants: bound.wants.clone(),
                };
                service.consumes.insert(provider.clone(), consumption);
                if !declared.services.contains_key(provider) {
                    removed.extend(removed_provider(declared, (fleet, store), name, provider)?);
                }
            }
        }
    }
    let removed = removed.into_iter();
    mesh.services
        .extend(removed.map(|one| (one.name.clone(), one)));
    let records = state.deployments.data.edits.iter();
    let absent = records.filter(|record| instances(fleet, &record.service).next().is_none());
    add_dropped_paths(&mut mesh, absent.clone());
    for record in absent.filter(|record| record.waits()) {
        keep_database(&mut mesh, fleet, record);
    }
    Ok(mesh)
}

/// The services that still run under a former name, with the settings of their successors.
fn predecessors<'a>(declared: &'a Mesh, state: &'a State) -> impl Iterator<Item = Service> {
    let waiting = state
        .deployments
        .data
        .edits
        .iter()
        .filter(|one| one.waits());
    let waiting = waiting.filter_map(|record| {
        Some((
            record.edit.predecessor()?,
            declared.services.get(&record.service)?,
        ))
    });
    let services = declared.services.values();
    let renamed = services.flat_map(|one| one.renamed_from.iter().map(move |old| (old, one)));
    waiting.chain(renamed).filter_map(|(old, successor)| {
        let nodes = instances(&state.fleet, old).map(|(node, _)| node.clone());
        let mut service = Service {
            name: old.clone(),
            nodes: nodes
                .filter(|node| declared.nodes.contains_key(node))
                .collect(),
            renamed_from: Vec::new(),
            ..successor.clone()
        };
        service.consumes.clear();
        let is_known = declared.services.contains_key(old) || successor.provides.is_some();
        (!is_known && !service.nodes.is_empty()).then_some(service)
    })
}

fn keep_database(mesh: &mut Mesh, fleet: &Fleet, record: &EditRecord) {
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
