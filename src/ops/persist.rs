//! Finds the data that a service leaves on a machine when it moves.

use std::collections::BTreeSet;

use crate::compose::World;
use crate::compose::replacements::wants_of;
use crate::kinds::{Provider, RedisWants, Wants};
use crate::mesh::{Loaded, Mesh, Node, Service};
use crate::ops::text::short_list;
use crate::state::sent::Fleet;
use crate::store::State;
use crate::types::{Finding, FindingKind, NodeName, ServiceName};

/// One warning for each provider or service with `persist` that the next push takes from a machine, or sends to a machine's new
/// root.
pub(crate) fn data_left_behind(loaded: &Loaded, fleet: &Fleet) -> Vec<Finding> {
    let mut warnings = Vec::new();
    for (name, service) in &loaded.mesh.services {
        // The push counts the messages of a broker, and waits for them.
        let provider = service.provides.as_ref().map(|provides| &provides.provider);
        if matches!(provider, Some(Provider::Rabbitmq(_))) && service.persist.is_empty() {
            continue;
        }
        let texts = data_left_by(loaded, fleet, name)
            .into_iter()
            .chain(files_split(loaded, fleet, service));
        warnings.extend(texts.map(|text| warning(&loaded.mesh, fleet, name, text)));
    }
    warnings.extend(databases_left(&loaded.mesh, fleet));
    warnings
}

/// A warning about the data of `holder`, on a machine that it leaves or else on its first one.
fn warning(mesh: &Mesh, fleet: &Fleet, holder: &ServiceName, text: String) -> Finding {
    let declared = mesh.services.get(holder);
    let machines = fleet
        .iter()
        .filter(|(_, machine)| machine.holds(holder).is_some());
    let machine = machines
        .min_by_key(|(node, _)| declared.is_some_and(|service| service.nodes.contains(*node)));
    Finding {
        node: machine.map(|(node, _)| node.clone()),
        ..FindingKind::Data.warning(text).of(holder)
    }
}

/// Warns when a service with `persist` grows beyond its only machine. With `web`, the new machines wait instead.
fn files_split(loaded: &Loaded, fleet: &Fleet, service: &Service) -> Option<String> {
    let name = &service.name;
    let paths = loaded.mesh.persist(name);
    let holders = fleet
        .values()
        .filter(|machine| machine.holds(name).is_some());
    (!paths.is_empty() && service.application.web.is_none() && service.nodes.len() > 1 && holders.count() == 1).then(|| format!("only one of the machines of {name} will have the present files in {}, and a new file exists only where it was written; keep uploads in object storage or on a shared mount", short_list(paths)))
}

/// The databases whose last writer is no longer declared.
fn databases_left(mesh: &Mesh, fleet: &Fleet) -> BTreeSet<Finding> {
    let held = fleet.values().flat_map(|machine| machine.services());
    let bindings = held.flat_map(|(name, held)| {
        held.bindings
            .iter()
            .map(move |(provider, bound)| (name, provider, bound))
    });
    let warnings = bindings.filter_map(|(name, provider, bound)| {
        let old = bound.wants.sql().filter(|wants| wants.writes())?.database_of(name);
        let mut others = mesh.services.values().filter_map(|other| Some(other.consumes.get(provider)?.wants.sql()?.database_of(&other.name)));
        (!mesh.services.contains_key(name) && others.all(|other| other != old)).then(|| {
            warning(mesh, fleet, provider, format!("database {old} of {provider} stays behind, and backups will omit it; if {name} is retired, there is nothing to do; if it was renamed, keep its data with `renamed_from = \"{name}\"`, or with `database = \"{old}\"` in `consumes.{provider}`"))
        })
    });
    warnings.collect()
}

/// The consumers of Redis that lose sight of their keys: by another provider, database or prefix. No move carries those.
pub(crate) fn keys_left(loaded: &Loaded, state: &State) -> Vec<Finding> {
    let (world, fleet, mut warnings) = (state.world(&loaded.mesh), &state.fleet, BTreeSet::new());
    for (name, held) in fleet.values().flat_map(|machine| machine.services()) {
        for (provider, bound) in &held.bindings {
            if let Wants::Redis(old) = &bound.wants {
                let text = keys_left_by(&world, name, provider, old);
                warnings.extend(text.map(|text| warning(&loaded.mesh, fleet, provider, text)));
            }
        }
    }
    warnings.into_iter().collect()
}

fn keys_left_by(
    world: &World<'_>,
    old_name: &ServiceName,
    provider: &ServiceName,
    old: &RedisWants,
) -> Option<String> {
    let mesh = world.mesh;
    let is_successor = |service: &&Service| service.renamed_from.contains(old_name);
    let service = mesh
        .services
        .get(old_name)
        .or_else(|| mesh.services.values().find(is_successor))?;
    let name = &service.name;
    let start = format!("the keys and queued jobs of {name} stay behind");
    let Some(Wants::Redis(new)) = service
        .consumes
        .get(provider)
        .map(|consumption| wants_of(world, service, provider, &consumption.wants))
    else {
        return Some(format!(
            "{start} in {provider}, which it no longer consumes"
        ));
    };
    let prefix = old.prefix_of(&mesh.name, old_name);
    // A framework without a declared prefix ignores the default one.
    let keeps_prefix = prefix == new.prefix_of(&mesh.name, name)
        || (old.fixed_prefix().is_some() && old.fixed_prefix() == new.fixed_prefix());
    let setting = if old.database() != new.database() {
        format!("database = {}", old.database())
    } else if !keeps_prefix {
        format!("prefix = \"{}\"", old.fixed_prefix().unwrap_or(&prefix))
    } else {
        return None;
    };
    Some(format!(
        "{start}; `{setting}` in `consumes.{provider}` reaches them"
    ))
}

/// The warning of [`data_left_behind`] for one service.
pub(crate) fn data_left_by(loaded: &Loaded, fleet: &Fleet, name: &ServiceName) -> Option<String> {
    let mesh = &loaded.mesh;
    let paths = mesh.persist(name);
    let service = mesh.services.get(name)?;
    let provider = service.provides.as_ref().map(|provides| &provides.provider);
    let subject = match service.traits().contents {
        _ if !paths.is_empty() && !service.traits().has_schemas => format!(
            "the persistent data of {name} ({}) stays",
            short_list(paths)
        ),
        Some(contents) => format!("the {contents} of {name} stay"),
        None => provider.map(|_| format!("any data of {name} stays"))?,
    };
    let has_data = |node: &NodeName| {
        fleet.get(node).is_some_and(|machine| {
            machine.services().any(|(held, _)| held == name)
                && machine.elsewhere(mesh.nodes.get(node)).is_none()
        })
    };
    let arriving: Vec<_> = service
        .nodes
        .iter()
        .filter(|node| !has_data(node))
        .collect();
    let left = fleet.iter().filter_map(|(node, machine)| {
        let held = machine.holds(name)?;
        // Another machine takes over a server that the provider only administers, or that several of its machines share.
        let is_remote = provider.is_some_and(|provider| provider.kind().admin_secret().is_some())
            || (arriving.is_empty() && !service.nodes.is_empty());
        if paths.is_empty()
            && is_remote
            && held.endpoint.is_some()
            && held.endpoint == service.declared_endpoint()
        {
            return None;
        }
        let declared = mesh.nodes.get(node);
        // No push reaches an undeclared machine, so its record outlasts the move. It may also just have been renamed.
        if declared.is_none() && (arriving.is_empty() || machine.declared_there(mesh).is_some()) {
            return None;
        }
        // A new address may lead to the same host, which only the push can tell.
        let has_same_root = |declared: &Node| {
            let before = machine.location_before(declared.host());
            before.is_some_and(|at| at.root.as_ref().is_none_or(|root| *root == declared.root))
        };
        if service.nodes.contains(node) && declared.is_some_and(has_same_root) {
            return None;
        }
        match machine.elsewhere(declared) {
            Some(location) => Some(format!("{node} (at {location})")),
            None => (!service.nodes.contains(node)).then(|| node.to_string()),
        }
    });
    let left: Vec<_> = left.collect();
    if left.is_empty() {
        return None;
    }
    let arrival = if arriving.is_empty() {
        String::new()
    } else if super::data::has_data(service) {
        format!(
            "; `grid move {name}` carries the data to {}",
            short_list(arriving)
        )
    } else {
        format!("; grid does not copy it to {}", short_list(arriving))
    };
    Some(format!("{subject} behind on {}{arrival}", short_list(left)))
}
