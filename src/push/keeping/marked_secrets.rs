//! Refuses a new value of a `file` secret that starts with a byte order mark, which Windows programs add.
//!
//! A deployed value stays as it is, because data may be encrypted with it.

use camino::Utf8Path;

use super::refusals::{Effect, Refusal};
use crate::compose::rules::closed_accounts::has_closed_account;
use crate::compose::rules::services::has_revoked_account;
use crate::compose::{Composer, World};
use crate::mesh::{SecretSource, Service};
use crate::push::Scope;
use crate::push::deployed::notes::CurrentSecrets;
use crate::state::deployed::Deployed;
use crate::types::{FindingKind, SecretName};

/// `checkout` gives the new versions, if the push delivers any.
pub(super) fn find(
    secrets: CurrentSecrets<'_>,
    (world, deployed): (&World<'_>, &Deployed),
    scope: &Scope,
    checkout: Option<&Composer>,
) -> Vec<Refusal> {
    let (mesh, mut refusals) = (secrets.mesh, Vec::new());
    for (name, source) in &mesh.secrets {
        let (SecretSource::AgeFile(path) | SecretSource::AgeCopy { path, .. }) = source else {
            continue;
        };
        if !is_new_and_marked(secrets, deployed, name) {
            continue;
        }
        for service in mesh.services.values().filter(|one| !one.nodes.is_empty()) {
            let mut notes = deployed.instances(&service.name);
            let will_read = |composer: &Composer| {
                let version = composer.versions.captured(mesh, service);
                version.is_ok_and(|version| secrets.read_by(service, &version).contains(name))
            };
            if has_revoked_account(world, service) {
                continue;
            } else if notes.any(|(_, note)| note.secrets.contains_key(name)) {
                // A service that only keeps its version would still get the value.
                let effect = if scope.rolls_back(&service.name) || is_down(world, service) {
                    Effect::Delivers
                } else {
                    Effect::Freezes
                };
                refusals.push(refusal(service, (name, path), effect));
            } else if checkout.is_some_and(will_read) {
                refusals.push(refusal(service, (name, path), Effect::KeepsVersion));
            }
        }
    }
    refusals
}

/// Whether the service is locked out by a cut, or returns after a revocation or a loss.
fn is_down(world: &World<'_>, service: &Service) -> bool {
    let machines = service.nodes.iter().map(|node| world.machine(node));
    let held: Vec<_> = machines
        .filter_map(|machine| machine.holds(&service.name))
        .collect();
    held.is_empty()
        || held
            .iter()
            .any(|held| has_closed_account(world, &service.name, held))
}

/// A value that an earlier grid has delivered may be unknown, and then counts as the current one.
fn is_new_and_marked(secrets: CurrentSecrets<'_>, deployed: &Deployed, name: &SecretName) -> bool {
    let value = secrets.sources.secret(name);
    if !value.is_ok_and(|value| value.has_byte_order_mark()) {
        return false;
    }
    let current = secrets.current(name);
    let mut digests = deployed.digests_of(name);
    !digests.any(|digest| digest.is_none() || digest == current)
}

fn refusal(service: &Service, (name, path): (&SecretName, &Utf8Path), effect: Effect) -> Refusal {
    let reader = &service.name;
    let mut remedy =
        format!("save the value as UTF-8 without the mark, and encrypt it into {path} again");
    let consequence = if effect == Effect::Delivers {
        format!("and {reader} gets it with that mark, because a rollback or a lockout cannot wait")
    } else {
        remedy += &format!(
            "; if {reader} has used it with the mark before, keep it unchanged, and read it with `command`"
        );
        format!("which {reader} would take for part of the value")
    };
    Refusal {
        service: reader.clone(),
        effect,
        kind: FindingKind::Declaration,
        message: format!("secret {name} starts with a byte order mark, {consequence}"),
        remedy,
    }
}
