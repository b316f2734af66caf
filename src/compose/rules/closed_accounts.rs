//! Finds services bound to a closed account: one that is revoked, cut or no longer stored.
//!
//! Such a service keeps running until it gets a new account or is removed. Its check would fail whatever is delivered,
//! so activation and rollback skip that check.

use std::collections::BTreeSet;

use crate::compose::World;
use crate::state::Release;
use crate::state::manifest::{Manifest, ServiceManifest};
use crate::types::{Digest, NodeName, ServiceName};

/// The services with a closed account in `release` and in every release that `node` may have.
pub fn locked_out_services(
    world: &World<'_>,
    node: &NodeName,
    release: &Release,
) -> BTreeSet<(Digest, ServiceName)> {
    let held = world.machine(node).releases().map(|held| &**held);
    std::iter::once(release)
        .chain(held)
        .flat_map(|release| {
            let digest = release.digest();
            let found = with_closed_accounts(world, release);
            found.map(move |service| (digest, service.clone()))
        })
        .collect()
}

fn with_closed_accounts<'a>(
    world: &'a World<'_>,
    manifest: &'a Manifest,
) -> impl Iterator<Item = &'a ServiceName> {
    let services = manifest.services.iter();
    services
        .filter(|(name, service)| has_closed_account(world, name, service))
        .map(|(name, _)| name)
}

/// Whether `service` is bound to a closed account.
pub(crate) fn has_closed_account(
    world: &World<'_>,
    name: &ServiceName,
    service: &ServiceManifest,
) -> bool {
    service.bindings.iter().any(|(provider, bound)| {
        let provision = world.provisions.get(provider, name);
        provision.is_none_or(|provision| !provision.is_live(bound.generation))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::compose::sample::{Sample, bound, manifest, node, with};

    #[test]
    fn service_is_locked_out_in_releases_bound_to_closed_account() {
        let sample = Sample::of(&["broker@m0", "billing@m1<broker"])
            .minted("broker", "billing")
            .sent("m0", vec![("broker", with("billing:1"))])
            .sent("m1", vec![("billing", bound("broker:1@m0"))])
            .rotated("broker", "billing");
        let next = manifest("m1", vec![("billing", bound("broker:2@m0"))]);
        assert!(locked_out_services(&sample.world(), &node("m1"), &next).is_empty());
        let sample = sample
            .revoked("broker", "billing")
            .issued("broker", "billing");
        let found = locked_out_services(&sample.world(), &node("m1"), &next);
        let held = &sample.fleet["m1"].sent.as_ref().unwrap().manifest;
        let of = [held.digest(), next.digest()];
        assert_eq!(
            found
                .into_iter()
                .map(|(digest, _)| digest)
                .collect::<BTreeSet<_>>(),
            of.into()
        );
    }
}
