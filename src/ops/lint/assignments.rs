//! Warns about services and tags that no machine has.

use std::collections::{BTreeMap, BTreeSet};

use super::declared_commands::commands;
use crate::mesh::{Loaded, Mesh, Service};
use crate::ops::text::{list, short_list};
use crate::types::{ServiceName, nearest};

/// Limits the misspelling check, which compares each candidate with every service name.
const MAX_SPELLING_CHECKS: usize = 16;

/// Variables of tags that no machine has. This is no error, because an environment may add or remove the machines.
pub(super) fn unused_tags(loaded: &Loaded) -> Vec<String> {
    let used: BTreeSet<_> = loaded
        .mesh
        .nodes
        .values()
        .flat_map(|node| &node.tags)
        .collect();
    let variables = &loaded.mesh.variables;
    let unused = variables.tags.keys().filter(|tag| !used.contains(tag));
    unused
        .map(|tag| format!("`[tags.{tag}.vars]` has no effect: no machine has the tag @{tag}"))
        .collect()
}

/// Unassigned services, which a push silently skips, and the consumers that wait for them.
pub(super) fn unassigned(mesh: &Mesh, reported: &BTreeMap<&ServiceName, String>) -> Vec<String> {
    if mesh.nodes.is_empty() {
        return Vec::new();
    }
    let mut waiting: BTreeMap<&ServiceName, Vec<&ServiceName>> = BTreeMap::new();
    for consumer in mesh.services.values().filter(|s| !s.nodes.is_empty()) {
        for provider in consumer.consumes.keys() {
            waiting.entry(provider).or_default().push(&consumer.name);
        }
    }
    let unassigned = mesh.services.values().filter(|s| s.nodes.is_empty());
    let unassigned = unassigned.filter(|service| !reported.contains_key(&service.name));
    let (waited_for, others): (Vec<_>, Vec<_>) = unassigned
        .map(|service| &service.name)
        .partition(|name| waiting.contains_key(name));
    let mut notes = Vec::new();
    for provider in waited_for {
        let consumers = waiting.remove(provider).unwrap_or_default();
        let wait = if consumers.len() == 1 {
            "waits"
        } else {
            "wait"
        };
        notes.push(format!(
            "{provider} is not assigned to a machine, so {} {wait} for it: run `grid assign {provider} NODE`",
            list(consumers)
        ));
    }
    match others.as_slice() {
        [] => {}
        [one] => notes.push(format!(
            "{one} is not assigned to a machine: run `grid assign {one} NODE`"
        )),
        several => notes.push(format!(
            "{} are not assigned to a machine: run `grid assign SERVICE NODE`",
            short_list(several)
        )),
    }
    notes
}

/// Services declared only by a subtable such as `[[services.NAME.files]]`, with a name close to an assigned service's.
pub(super) fn misspelt(loaded: &Loaded) -> BTreeMap<&ServiceName, String> {
    let services = &loaded.mesh.services;
    let is_consumed = |name: &ServiceName| {
        let mut services = services.values();
        services.any(|service| service.consumes.contains_key(name))
    };
    let fragments = services
        .values()
        .filter(|service| loaded.headless.contains(&service.name) && is_fragment(service));
    let assigned = || services.values().filter(|s| !s.nodes.is_empty());
    let fragments = fragments
        .filter(|s| !is_consumed(&s.name))
        .take(MAX_SPELLING_CHECKS);
    fragments
        .filter_map(|service| {
            let name = &service.name;
            let near = nearest(name.as_str(), assigned().map(|other| other.name.as_str()))?;
            let text = format!(
                "{name} is not assigned to a machine and has no consumers: did you mean {near}? Otherwise run `grid \
                 assign {name} NODE`"
            );
            Some((name, text))
        })
        .collect()
}

fn is_fragment(service: &Service) -> bool {
    service.nodes.is_empty()
        && service.provides.is_none()
        && service.consumes.is_empty()
        && commands(service).is_empty()
}
