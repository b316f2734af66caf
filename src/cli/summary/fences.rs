//! What to do about machines that a fence kept.

use std::collections::{BTreeMap, BTreeSet};

use crate::cli::phrases;
use crate::mesh::Mesh;
use crate::push::Whose;
use crate::words::{NodeName, Token};

/// What to do about fenced machines: once for all that hold what the same push sent.
///
/// `found`: each of them, what it holds, and whose that is.
pub(in crate::cli) fn fences<'a>(
    mesh: &Mesh,
    found: impl Iterator<Item = (&'a NodeName, Option<&'a Token>, &'a Whose)>,
    forgotten: &BTreeSet<NodeName>,
) -> Vec<String> {
    let mut alike: BTreeMap<(&Whose, Option<String>, bool), Vec<&NodeName>> = BTreeMap::new();
    for (node, held, whose) in found {
        let by = held.and_then(|token| match whose {
            Whose::OtherStore => Some(format!("push {} of store {}", token.push, token.store)),
            Whose::LaterPush => Some(format!("push {}", token.push)),
            _ => None,
        });
        let key = (whose, by, forgotten.contains(node));
        alike.entry(key).or_default().push(node);
    }
    alike
        .into_iter()
        .map(|((whose, by, forgotten), nodes)| fence(mesh, whose, by.as_deref(), forgotten, &nodes))
        .collect()
}

/// Whether a machine that is declared has another root than all of these by now: what it was sent at theirs, it left there.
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
    whose: &Whose,
    by: Option<&str>,
    forgotten: bool,
    nodes: &[&NodeName],
) -> String {
    let names = phrases::list(nodes);
    let typed: Vec<String> = nodes.iter().map(ToString::to_string).collect();
    let take_over = format!("`grid push {} --take-over`", typed.join(" "));
    let (holds, holds_of) = match nodes {
        [_] => ("holds", "its log is"),
        _ => ("hold", "their logs are"),
    };
    match whose {
        Whose::Nobody => format!(
            "{names} {holds} nothing, though something was sent: {take_over} sends all of it again"
        ),
        Whose::OtherStore => format!(
            "{names} {holds} what {} sent: find out who that was ({holds_of} above) and push from that store, which \
             `$GRID_STORE` names where it lies elsewhere (a fresh clone has none); or {take_over} replaces it, and the other store is then fenced in its turn. If \
             that was this mesh's own `.grid`, which is lost: put its backup back in its place, or `grid push --all --take-over`",
            by.unwrap_or("another store")
        ),
        Whose::OtherMachine(old) if has_another_root(mesh, old, nodes) => format!(
            "the `root` of {names} holds what {old} was sent: give {names} a `root` of its own"
        ),
        Whose::OtherMachine(old) if mesh.nodes.contains_key(old) => format!(
            "{names} and {old} are one machine with one root: take one of them out of the declaration, or give each a `root` of its own"
        ),
        Whose::OtherMachine(old) => format!(
            "{names} is the machine that was {old}: `grid forget {old}`, then {take_over}, take it under its new name; or call it {old} again"
        ),
        Whose::LaterPush => format!(
            "{names} {holds} what {} of this store sent, which this copy of the store does not know: it is an older one, or two are in \
             use. Put the newest copy back in its place and push from that; or {take_over} replaces it, also with accounts that were cut or \
             revoked since, and the other copy is then fenced in its turn",
            by.unwrap_or("a later push")
        ),
        Whose::EarlierPush => format!(
            "{names} {holds} an earlier push than this store expects{was_forgotten} ({holds_of} above): check that this is the newest and only copy of the store in use, then {take_over} replaces the release",
            was_forgotten = if forgotten {
                " after `grid forget`"
            } else {
                ""
            }
        ),
    }
}
