//! Finds the kept services that may run with a secret whose value the controller does not have, and so cannot redact.

use std::collections::BTreeSet;

use super::Keeping;
use super::kept_service::KeptService;
use crate::compose::sources::Sources;
use crate::compose::{reads_removed_secret, secrets_read_by};
use crate::mesh::{Mesh, SecretSource};
use crate::push::deployed::notes::CurrentSecrets;
use crate::state::version::Version;
use crate::store::State;
use crate::types::{NodeName, SecretName, ServiceName};

pub(super) fn unknown(
    keeping: &Keeping<'_>,
    sources: &dyn Sources,
    state: &State,
) -> BTreeSet<ServiceName> {
    let mesh = keeping.mesh();
    let secrets = CurrentSecrets {
        mesh,
        state,
        sources,
    };
    // Other pushes deliver the current values.
    let restarted = keeping.scope.restarted();
    let restarted = restarted.and_then(|name| keeping.services.get(name));
    let has_unknown = |(name, kept): &(&ServiceName, &KeptService)| {
        let read = kept
            .deployed
            .iter()
            .flat_map(|one| secrets_read_by(mesh, one));
        let read: BTreeSet<_> = read.collect();
        let has_other_value = |node: &NodeName| {
            let is_restarted = restarted.is_some_and(|one| one.holders.contains(node));
            let note = state.fleet.get(node).and_then(|machine| machine.note(name));
            let mut noted = note.iter().flat_map(|note| &note.secrets);
            noted.any(|(secret, digest)| {
                !mesh.secrets.contains_key(secret)
                    || (is_restarted && read.contains(secret) && secrets.current(secret) != *digest)
            })
        };
        let is_unreadable = |version: &std::sync::Arc<Version>| {
            reads_unreadable_secret(mesh, sources, version)
                || (secrets_read_by(mesh, version).is_empty()
                    && reads_removed_secret(mesh, version))
        };
        !kept.holders.is_empty()
            && (kept.deployed.iter().any(is_unreadable) || kept.holders.iter().any(has_other_value))
    };
    let recorded = keeping.services.iter().filter(has_unknown);
    let recorded = recorded.map(|(name, _)| name);
    let unrecorded = keeping.frozen.iter();
    let unrecorded = unrecorded.filter(|name| !mesh.services.contains_key(*name));
    recorded.chain(unrecorded).cloned().collect()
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
