//! Recovery hints for fenced machines.

use std::collections::{BTreeMap, BTreeSet};

use crate::cli::output::phrases;
use crate::mesh::Mesh;
use crate::push::FenceOwner;
use crate::types::{NodeName, Token};

/// Returns one hint per group of machines fenced for the same reason.
///
/// `found` gives each machine, the token found on it and the token's owner. `waiting` are the machines that wait for
/// a provider.
pub(crate) fn fences<'a>(
    mesh: &Mesh,
    found: impl Iterator<Item = (&'a NodeName, Option<&'a Token>, &'a FenceOwner)>,
    waiting: &BTreeSet<&NodeName>,
    forgotten: &BTreeSet<NodeName>,
) -> Vec<String> {
    let mut groups: BTreeMap<(&FenceOwner, Option<String>, bool), Vec<&NodeName>> = BTreeMap::new();
    for (node, held, owner) in found {
        let by = held.and_then(|token| match owner {
            FenceOwner::OtherStore => Some(format!("push {} of store {}", token.push, token.store)),
            FenceOwner::LaterPush => Some(format!("push {}", token.push)),
            _ => None,
        });
        let key = (owner, by, forgotten.contains(node));
        groups.entry(key).or_default().push(node);
    }
    groups
        .into_iter()
        .map(|((owner, by, forgotten), nodes)| {
            let taken = match owner {
                FenceOwner::OtherStore => with_consumers(mesh, &nodes, waiting),
                _ => nodes.iter().copied().collect(),
            };
            fence(mesh, owner, by.as_deref(), forgotten, &nodes, &taken)
        })
        .collect()
}

/// Adds the machines that wait for a provider on `nodes`. They were not contacted, but taking over only the provider would
/// close their accounts and then stop at their fences.
fn with_consumers<'a>(
    mesh: &'a Mesh,
    nodes: &[&'a NodeName],
    waiting: &BTreeSet<&NodeName>,
) -> BTreeSet<&'a NodeName> {
    let mut taken: BTreeSet<&NodeName> = nodes.iter().copied().collect();
    loop {
        let is_taken = |provider| {
            mesh.services
                .get(provider)
                .is_some_and(|declared| declared.nodes.iter().any(|node| taken.contains(node)))
        };
        let consumers = mesh
            .services
            .values()
            .filter(|service| service.consumes.keys().any(is_taken));
        let machines = consumers.flat_map(|service| &service.nodes);
        let added: Vec<&NodeName> = machines
            .filter(|node| waiting.contains(node) && !taken.contains(node))
            .collect();
        if added.is_empty() {
            return taken;
        }
        taken.extend(added);
    }
}

/// Whether `old` is now declared with a different root from all `nodes`, so the release they found is a leftover.
fn has_another_root(mesh: &Mesh, old: &NodeName, nodes: &[&NodeName]) -> bool {
    let root = |node: &NodeName| mesh.nodes.get(node).map(|node| &node.root);
    root(old).is_some_and(|old| {
        nodes
            .iter()
            .all(|node| root(node).is_some_and(|root| root != old))
    })
}

fn fence(
    mesh: &Mesh,
    owner: &FenceOwner,
    by: Option<&str>,
    forgotten: bool,
    nodes: &[&NodeName],
    taken: &BTreeSet<&NodeName>,
) -> String {
    let names = phrases::list(nodes);
    let arguments: Vec<String> = taken.iter().map(ToString::to_string).collect();
    let take_over = format!("`grid push {} --take-over`", arguments.join(" "));
    let has = if nodes.len() == 1 { "has" } else { "have" };
    match owner {
        FenceOwner::Nobody => format!(
            "{names} {has} no release, despite an earlier push: run {take_over} to resend everything"
        ),
        FenceOwner::OtherStore => format!(
            "{names} {has} a release from {}: push from that store (set $GRID_STORE; a fresh clone has no store), or \
             run {take_over} to replace the release and fence that store. If this mesh's `.grid` was lost, restore \
             its backup or run `grid push --all --take-over`. If another project has the name {} too, take over \
             nothing, and give this mesh another `name`",
            by.unwrap_or("another store"),
            mesh.name
        ),
        FenceOwner::OtherMachine(old) if has_another_root(mesh, old, nodes) => format!(
            "the `root` of {names} contains a release of {old}: give {names} a `root` of its own"
        ),
        FenceOwner::OtherMachine(old) if mesh.nodes.contains_key(old) => format!(
            "{names} and {old} share a machine and root: remove one from mesh.toml, or give each a `root` of its own"
        ),
        FenceOwner::OtherMachine(old) => format!(
            "{names} was previously named {old}: run `grid forget {old}`, then {take_over}; or rename it back to {old}"
        ),
        FenceOwner::LaterPush => format!(
            "{names} {has} a release from {}, which this copy of the store has no record of: push from the newest \
             copy. Or run {take_over}, which fences the other copy and replaces the secrets that it minted",
            by.unwrap_or("a later push")
        ),
        FenceOwner::EarlierPush => format!(
            "{names} {has} an earlier push than this store expects{was_forgotten}: check that this is the newest and \
             only copy of the store in use, then run {take_over}",
            was_forgotten = if forgotten {
                " after `grid forget`"
            } else {
                ""
            }
        ),
    }
}
