//! Hints for unassigned services that stay deployed because consumers still use them.

use std::collections::{BTreeMap, BTreeSet};

use crate::cli::hints::mesh as mesh_hints;
use crate::compose::rules::services::Kept;
use crate::mesh::Mesh;
use crate::types::{NodeName, ServiceName};

/// One hint per service that has no machine but still has declared consumers. Later pushes resolve all other cases.
pub(super) fn hints<'a>(
    mesh: &Mesh,
    kept: impl IntoIterator<Item = (&'a NodeName, &'a Kept)>,
) -> Vec<String> {
    let mut found: BTreeMap<&ServiceName, (BTreeSet<ServiceName>, BTreeSet<NodeName>)> =
        BTreeMap::new();
    for (node, kept) in kept {
        for (service, users) in kept {
            let declared = mesh.services.get(service);
            let is_unassigned = declared.is_some_and(|service| service.nodes.is_empty());
            let users: BTreeSet<_> = users
                .iter()
                .filter(|user| mesh.consumption(service, user).is_some())
                .collect();
            if is_unassigned && !users.is_empty() {
                let (all, nodes) = found.entry(service).or_default();
                all.extend(users.into_iter().cloned());
                nodes.insert(node.clone());
            }
        }
    }
    let found = found.iter();
    found
        .map(|(service, (users, nodes))| mesh_hints::provider_in_use(service, users, nodes))
        .collect()
}
