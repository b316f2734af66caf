//! The variables of a version. Machines and tags that joined the service later use their declared values.

use std::collections::{BTreeMap, BTreeSet};

use crate::mesh::{Mesh, Node, Service, Variables};
use crate::state::version::Version;

type Values = BTreeMap<String, serde_json::Value>;

/// The `values` with one of `names`, or all of them for `None`.
fn only(names: Option<&BTreeSet<String>>, values: Option<&Values>) -> Values {
    let all = values.into_iter().flatten();
    all.filter(|(name, _)| names.is_none_or(|names| names.contains(*name)))
        .map(|(name, value)| (name.clone(), value.clone()))
        .collect()
}

fn nodes<'a>(mesh: &'a Mesh, service: &'a Service) -> impl Iterator<Item = &'a Node> {
    service.nodes.iter().filter_map(|node| mesh.nodes.get(node))
}

/// The layers that apply to the machines of `service`, reduced to `names`.
pub(super) fn capture(
    names: Option<&BTreeSet<String>>,
    mesh: &Mesh,
    service: &Service,
    declared: &Variables,
) -> Variables {
    let mut captured = Variables::default();
    if names.is_some_and(BTreeSet::is_empty) {
        return captured;
    }
    captured.global = only(names, Some(&declared.global));
    for node in nodes(mesh, service) {
        captured.nodes.insert(
            node.name.clone(),
            only(names, declared.nodes.get(&node.name)),
        );
        for tag in &node.tags {
            captured
                .tags
                .entry(tag.clone())
                .or_insert_with(|| only(names, declared.tags.get(tag)));
        }
    }
    captured
}

/// The `declared` variables, with the values of `version` in place of those that it captured.
pub(super) fn restore(version: &Version, declared: &Variables) -> Variables {
    let names = version.variable_names.as_ref();
    let replace = |layer: &mut Values, stored: &Values| {
        layer.retain(|name, _| names.is_some_and(|names| !names.contains(name)));
        layer.extend(stored.clone());
    };
    let mut restored = declared.clone();
    replace(&mut restored.global, &version.variables.global);
    for (tag, stored) in &version.variables.tags {
        replace(restored.tags.entry(tag.clone()).or_default(), stored);
    }
    for (node, stored) in &version.variables.nodes {
        replace(restored.nodes.entry(node.clone()).or_default(), stored);
    }
    restored
}

/// Whether `version` gives every machine of `service` its declared values.
pub(super) fn are_current(
    version: &Version,
    mesh: &Mesh,
    service: &Service,
    declared: &Variables,
) -> bool {
    let restored = restore(version, declared);
    nodes(mesh, service).all(|node| restored.of(node) == declared.of(node))
}
