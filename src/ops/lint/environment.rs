//! Warns about machines that an environment shares with the base declaration, which is usually production.

use std::collections::BTreeMap;

use camino::Utf8Path;

use crate::mesh::{self, CourierKind, Loaded, Node};
use crate::ops::text::short_list;
use crate::types::nearest;

/// Limits the misspelling check, which compares each added machine with every shared one.
const MAX_SPELLING_CHECKS: usize = 16;

/// A machine's host and port, or its root if it has no host.
fn location(node: &Node) -> (String, u16) {
    match node.courier {
        CourierKind::Ssh | CourierKind::Openssh => {
            (node.host().to_lowercase(), node.port.unwrap_or(22))
        }
        _ => (node.root.to_string(), 0),
    }
}

/// A host is shared on purpose if the environment's file gives its address and the roots differ.
pub(super) fn run(directory: &Utf8Path, loaded: &Loaded) -> Option<String> {
    let environment = loaded.environment()?;
    let base = match mesh::load_to_check(directory, None) {
        Ok(base) => base.mesh,
        Err(error) => error.says?.mesh,
    };
    let file = loaded.files.get(1)?;
    let overlay: toml::Table = std::fs::read_to_string(directory.join(file))
        .ok()?
        .parse()
        .ok()?;
    let states_address = |node: &Node| {
        let nodes = overlay.get("nodes");
        nodes
            .and_then(|nodes| nodes.get(node.name.as_str())?.get("address"))
            .is_some()
    };
    let used: BTreeMap<_, _> = base
        .nodes
        .values()
        .map(|node| (location(node), node))
        .collect();
    let is_shared = |node: &&Node| {
        let other = used.get(&location(node));
        other.is_some_and(|other| other.root == node.root || !states_address(node))
    };
    let nodes = &loaded.mesh.nodes;
    let shared: Vec<&str> = nodes
        .values()
        .filter(is_shared)
        .map(|node| node.name.as_str())
        .collect();
    if shared.is_empty() {
        return None;
    }
    let added = nodes.keys().filter(|name| !base.nodes.contains_key(*name));
    let misspelt = added.take(MAX_SPELLING_CHECKS).find_map(|name| {
        let others = shared
            .iter()
            .copied()
            .filter(|other| *other != name.as_str());
        let meant = nearest(name.as_str(), others)?;
        Some(format!("{file} adds {name}; did you mean {meant}?"))
    });
    Some(format!(
        "environment {environment} shares {} with the base declaration: {}",
        short_list(&shared),
        misspelt.unwrap_or_else(|| format!(
            "in {file}, give each its own `address` or set `nodes.NAME = false`"
        ))
    ))
}
