//! Finds the kept services that may run with a secret whose value the controller does not have, and so cannot redact.

use std::collections::BTreeSet;

use super::{Keeping, KeptService};
use crate::compose::parts::Parts;
use crate::compose::sources::Sources;
use crate::compose::{Composer, World, reads_removed_secret, secrets_read_by};
use crate::mesh::{Mesh, SecretSource};
use crate::state::version::Version;
use crate::store::State;
use crate::types::{NodeName, SecretName, ServiceName};

pub(super) fn unknown(
    keeping: &Keeping<'_>,
    composer: &Composer,
    sources: &dyn Sources,
    state: &State,
) -> BTreeSet<ServiceName> {
    let (mesh, world) = (keeping.declared, state.world(keeping.declared));
    // Other pushes deliver the current values.
    let restarted = keeping.scope.restarted();
    let restarted = restarted.and_then(|name| keeping.services.get(name));
    let has_unknown = |(name, kept): &(&ServiceName, &KeptService)| {
        let versions = || kept.candidates.iter().chain(&kept.pinned);
        if kept.holders.is_empty() || !versions().any(|version| reads_secret(mesh, version)) {
            return false;
        }
        let mut nodes = restarted
            .into_iter()
            .flat_map(|restarted| restarted.holders.intersection(&kept.holders));
        versions().any(|version| reads_unreadable_secret(mesh, sources, version))
            || nodes.any(|node| !has_current_values(composer, &world, node, name, kept))
    };
    let declared = keeping.services.iter().filter(has_unknown);
    let declared = declared.map(|(name, _)| name);
    let undeclared = keeping.frozen.iter();
    let undeclared = undeclared.filter(|name| !mesh.services.contains_key(*name));
    declared.chain(undeclared).cloned().collect()
}

fn reads_secret(mesh: &Mesh, version: &Version) -> bool {
    !secrets_read_by(mesh, version).is_empty() || reads_removed_secret(mesh, version)
}

pub(super) fn reads_unreadable_secret(
    mesh: &Mesh,
    sources: &dyn Sources,
    version: &Version,
) -> bool {
    let is_unreadable = |name: &SecretName| {
        !matches!(mesh.secrets.get(name), Some(SecretSource::Generated(_)))
            && sources.secret(name).is_err()
    };
    secrets_read_by(mesh, version)
        .into_iter()
        .any(is_unreadable)
}

/// Whether the current secrets give the files that `node` has.
fn has_current_values(
    composer: &Composer,
    world: &World<'_>,
    node: &NodeName,
    name: &ServiceName,
    kept: &KeptService,
) -> bool {
    let (service, held) = (
        world.mesh.services.get(name),
        world.machine(node).holds(name),
    );
    service.zip(held).is_some_and(|(service, held)| {
        kept.candidates
            .iter()
            .chain(&kept.in_checkout)
            .any(|version| {
                let rendered = composer.with_acknowledged_accounts(world, node, service, version);
                rendered.is_ok_and(|rendered| {
                    Parts::of(name, held, false).own == Parts::of(name, &rendered, false).own
                })
            })
    })
}
