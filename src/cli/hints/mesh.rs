//! Hints about machines, services and accounts that several commands share.

use std::collections::{BTreeMap, BTreeSet};

use crate::cli::output::phrases::{list, short_list};
use crate::mesh::Mesh;
use crate::provision::ProvisionId;
use crate::types::{MeshName, NodeName, ServiceName};

pub(crate) const NO_MACHINES: &str = "this mesh has no machine yet: add [nodes.NAME] to mesh.toml";

/// The hint for a revoked account.
pub(crate) fn reissue(id: &ProvisionId) -> String {
    format!(
        "run `grid issue {id}` to give {} a new account",
        id.consumer
    )
}

/// The command that issues an account, with `--outside` if the consumer is not declared.
pub(crate) fn issue_command(mesh: &Mesh, id: &ProvisionId) -> String {
    if mesh.services.contains_key(&id.consumer) {
        format!("grid issue {id}")
    } else {
        format!("grid issue {id} --outside")
    }
}

/// Merges identical hints and prefixes each with its machines, in order of first appearance.
pub(crate) fn group_by_hint<'a>(
    hints: impl IntoIterator<Item = (&'a NodeName, &'a str)>,
) -> Vec<String> {
    let mut groups: Vec<(&str, Vec<&NodeName>)> = Vec::new();
    let mut indexes: BTreeMap<&str, usize> = BTreeMap::new();
    for (node, hint) in hints {
        let index = *indexes.entry(hint).or_insert_with(|| {
            groups.push((hint, Vec::new()));
            groups.len().saturating_sub(1)
        });
        if let Some((_, nodes)) = groups.get_mut(index) {
            nodes.push(node);
        }
    }
    groups
        .into_iter()
        .map(|(hint, nodes)| match nodes.as_slice() {
            // Fill in the name, so that the command can be copied.
            [node] => format!("{node}: {}", hint.replace(" NODE", &format!(" {node}"))),
            _ => format!("{}: {hint}", short_list(nodes)),
        })
        .collect()
}

/// The hint for a machine on hold whose secret is, or is about to become, invalid.
pub(crate) fn end_lockout(node: &NodeName) -> String {
    format!("`grid unhold {node}` lets the next push deliver the new secret")
}

/// The hint for rotated secrets that a machine on hold keeps valid.
pub(crate) fn retire_old_secrets(node: &NodeName, ids: &BTreeSet<ProvisionId>) -> String {
    let secret = if ids.len() == 1 { "secret" } else { "secrets" };
    let arguments: Vec<String> = ids.iter().map(ToString::to_string).collect();
    format!(
        "to retire the old {secret} of {}, run `grid unhold {node}`, then `grid push --behind`; to do so during the \
         hold and lock {node} out, run `grid rotate {} --cut`, then `grid push --behind`",
        list(ids),
        arguments.join(" ")
    )
}

/// The hint for files left at a machine's previous locations. Even after a move, grid has seen no other copy of
/// their set-aside files or of the data of removed services, so it never suggests deleting a root.
pub(crate) fn clear_left_behind(node: &NodeName, locations: &[String]) -> String {
    format!(
        "{} may have the only copy of files that services wrote: copy any that you need, then run \
         `grid forget {node} --left-behind` to clear this warning",
        list(locations)
    )
}

/// The hint for an unassigned provider that stays deployed for its consumers.
pub(crate) fn provider_in_use(
    service: &ServiceName,
    users: &BTreeSet<ServiceName>,
    nodes: &BTreeSet<NodeName>,
) -> String {
    let (uses, unassign) = match (users.len(), users.first()) {
        (1, Some(user)) => ("uses", format!("`grid unassign {user}`")),
        _ => (
            "use",
            "`grid unassign SERVICE` for each consumer".to_owned(),
        ),
    };
    format!(
        "{service} stays on {} while {} {uses} it: to move it, run `grid assign {service} NODE`; to remove it, run \
         {unassign} or delete {service} from `consumes`",
        short_list(nodes),
        short_list(users)
    )
}

/// The hint for a machine that is no longer declared.
///
/// `services` may still be deployed on it (`None` if unknown). `successor` is now declared at the same location.
pub(crate) fn undeclared(
    node: &NodeName,
    services: Option<&BTreeSet<ServiceName>>,
    successor: Option<&NodeName>,
) -> String {
    match (successor, services) {
        (Some(new), _) => format!(
            "{new} is declared where {node} was last reached: if you renamed it, run `grid forget {node}`, then \
             `grid push {new} --take-over` (its services keep running); or rename it back to {node}"
        ),
        (None, None) => format!(
            "state of {node} is unknown: if it still exists, declare it again and run `grid push {node} --take-over`; \
             once it is gone, run `grid forget {node}`"
        ),
        (None, Some(services)) if services.is_empty() => format!(
            "{node} has no services: run `grid forget {node}`; its `root` stays, and may have the only copy of files that \
             services wrote"
        ),
        (None, Some(services)) => format!(
            "{node} may still run {}: to remove its services and close their accounts, declare {node} again with no \
             services and push; once it is gone, run `grid forget {node}`",
            short_list(services)
        ),
    }
}

/// The hint for a machine whose declared location differs from the one last reached.
pub(crate) fn moved(node: &NodeName, location: &str) -> String {
    format!(
        "the `address` or `root` of {node} changed: push to use the new location, or correct mesh.toml; if the \
         machine at {location} is gone, run `grid forget {node}`"
    )
}

/// For a mesh that was renamed after it was deployed as `old`.
pub(in crate::cli) fn renamed(old: &MeshName) -> [String; 2] {
    [
        format!("restore `name = \"{old}\"` in mesh.toml to continue as before"),
        format!(
            "to rename the mesh, run `grid unassign SERVICE` for each service and `grid push --behind` as {old} to close the \
             accounts, then change the name and assign the services again"
        ),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn identical_hints_are_merged() {
        let names: Vec<NodeName> = (10..40)
            .map(|n| NodeName::new(&format!("m{n}")).unwrap())
            .collect();
        let told = names.iter().enumerate().map(|(n, node)| {
            let hint = if n == 1 { "trust it" } else { "is it up?" };
            (node, hint)
        });
        insta::assert_snapshot!(group_by_hint(told).join("\n"), @"
        m10, m12, m13, m14, m15, m16, m17, m18, m19, m20, m21, m22 and 17 more: is it up?
        m11: trust it
        ");
        assert!(group_by_hint([]).is_empty());
    }
}
