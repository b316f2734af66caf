//! Rule 1, grants: computes a provider's grant list.
//!
//! The list contains (a) the newest generation of each provision that has an assigned consumer or was issued manually,
//! and (b) every generation in use. Revoked and cut generations are never listed. Computing the list mints nothing.

mod sharing;

pub(crate) use self::sharing::{is_sharing, shared_database};
use crate::compose::World;
use crate::compose::replacements::wants_of;
use crate::kinds::Wants;
use crate::kinds::is_built_in;
use crate::mesh::Mesh;
use crate::provision::State;
use crate::state::manifest::Manifest;
use crate::state::manifest::{Grant, Grants};
use crate::types::ServiceName;

/// The grant list of `provider`.
pub fn list(world: &World<'_>, provider: &ServiceName) -> Grants {
    let mut grants = owners(world, provider);
    let mut outside = sharing::beside(world, provider, &grants);
    grants.append(&mut outside);
    grants
}

/// The grant list without the outside accounts that share a database.
pub(crate) fn owners(world: &World<'_>, provider: &ServiceName) -> Grants {
    let mut grants = Grants::new();
    for (consumer, provision) in world.provisions.of(provider) {
        let newest = provision.newest();
        if newest.state != State::Live {
            continue;
        }
        if shared_database(world.mesh, world.provisions, provider, consumer).is_some() {
            continue;
        }
        // The account would create an empty database under the new name of a service that waits for its old one.
        if super::data::leaves_data(world, consumer) {
            continue;
        }
        if let Some(mut wants) = wanted(world.mesh, provider, consumer, provision.by_hand) {
            if let Some(service) = world.mesh.services.get(consumer) {
                wants = wants_of(world, service, provider, &wants);
            }
            grants.insert(Grant {
                consumer: consumer.clone(),
                generation: newest.generation,
                wants,
            });
        }
    }
    for (consumer, accounts) in world.uses.consumers(provider) {
        let Some(provision) = world.provisions.get(provider, consumer) else {
            continue;
        };
        for (generation, wants) in accounts {
            if provision.is_live(*generation) {
                grants.insert(Grant {
                    consumer: consumer.clone(),
                    generation: *generation,
                    wants: Wants::clone(wants),
                });
            }
        }
    }
    grants
}

/// The settings granted to an account's newest generation: those of its assigned consumer, or the provider's defaults
/// if it was issued manually and has no consumer. `None` if the account is listed only while in use.
pub fn wanted(
    mesh: &Mesh,
    provider: &ServiceName,
    consumer: &ServiceName,
    by_hand: bool,
) -> Option<Wants> {
    match mesh.consumption(provider, consumer) {
        Some(consumption) => Some(consumption.wants.clone()),
        None if by_hand => {
            let provides = mesh.services.get(provider)?.provides.as_ref()?;
            Some(provides.provider.default_wants())
        }
        None => None,
    }
}

/// The built-in providers of `release` that the store has never loaded. A recovery has none.
pub(crate) fn first_loads(world: &World<'_>, release: &Manifest) -> Vec<ServiceName> {
    let was_loaded = |name: &ServiceName| {
        world.deployments.health.loaded_providers.contains(name)
            || (world.fleet.values()).any(|machine| machine.holds_composed(name).is_some())
    };
    let services = release.services.iter().filter(|(name, service)| {
        (service.provides.as_ref()).is_some_and(|provider| is_built_in(provider.name()))
            && !world.mesh.recorded.is_whole_mesh
            && !was_loaded(name)
    });
    services.map(|(name, _)| name.clone()).collect()
}

#[cfg(test)]
mod tests {
    use crate::compose::rules::grants::list;
    use crate::compose::sample::{Sample, bound, name, told, wants};

    fn broker(sample: &Sample) -> String {
        told(&list(&sample.world(), &name("broker")))
    }

    #[test]
    fn newest_generation_of_assigned_consumer_is_granted() {
        let sample = Sample::of(&["broker@m0", "billing@m1<broker"]);
        assert_eq!(broker(&sample), "");
        let sample = sample.minted("broker", "billing");
        assert_eq!(broker(&sample), "billing:1");
        let sample = sample.rotated("broker", "billing");
        assert_eq!(broker(&sample), "billing:2");
    }

    #[test]
    fn unassigned_or_former_consumer_is_not_granted() {
        let mut sample = Sample::of(&["broker@m0", "billing<broker"]).minted("broker", "billing");
        assert_eq!(broker(&sample), "");
        sample.declare("billing@m1");
        assert_eq!(broker(&sample), "");
    }

    #[test]
    fn manually_issued_account_is_granted_without_consumes() {
        let mut sample = Sample::of(&["broker@m0"]).issued("broker", "visitor");
        assert_eq!(broker(&sample), "visitor:1");
        sample.declare("visitor@m1<broker");
        assert_eq!(broker(&sample), "visitor:1");
    }

    #[test]
    fn account_issued_to_declared_consumer_follows_declaration() {
        let on = |text: &str| {
            let mut sample =
                Sample::of(&["broker@m0", "billing@m1<broker"]).issued("broker", "billing");
            assert_eq!(broker(&sample), "billing:1");
            sample.declare(text);
            broker(&sample)
        };
        assert_eq!(on("billing<broker"), "");
        assert_eq!(on("billing@m1"), "");
        // The same applies to an account reissued after a revocation.
        let mut sample = Sample::of(&["broker@m0", "billing@m1"]).issued("broker", "billing");
        sample = sample.revoked("broker", "billing");
        sample.declare("billing@m1<broker");
        sample = sample.issued("broker", "billing");
        assert_eq!(broker(&sample), "billing:2");
        sample.declare("billing<broker");
        assert_eq!(broker(&sample), "");
    }

    #[test]
    fn generations_in_sent_and_attempted_releases_stay_granted() {
        let sample = Sample::of(&["broker@m0", "billing@m1<broker"])
            .minted("broker", "billing")
            .rotated("broker", "billing")
            .rotated("broker", "billing")
            .sent("m1", vec![("billing", bound("broker:1@m0"))])
            .attempted("m1", vec![("billing", bound("broker:2@m0"))]);
        assert_eq!(broker(&sample), "billing:1 billing:2 billing:3");
    }

    #[test]
    fn undeclared_consumer_keeps_account_while_in_use() {
        let sample = Sample::of(&["broker@m0"])
            .minted("broker", "billing")
            .sent("m3", vec![("billing", bound("broker:1@m0"))]);
        assert_eq!(broker(&sample), "billing:1");
    }

    #[test]
    fn revoked_generation_is_not_granted_even_if_in_use() {
        let sample = Sample::of(&["broker@m0", "billing@m1<broker"])
            .minted("broker", "billing")
            .sent("m1", vec![("billing", bound("broker:1@m0"))])
            .revoked("broker", "billing");
        assert_eq!(broker(&sample), "");
    }

    #[test]
    fn cut_generation_is_replaced_by_newer_grant() {
        let sample = Sample::of(&["broker@m0", "billing@m1<broker"])
            .minted("broker", "billing")
            .sent("m1", vec![("billing", bound("broker:1@m0"))])
            .cut("broker", "billing");
        assert_eq!(broker(&sample), "billing:2");
    }

    #[test]
    fn old_and_new_wants_are_both_granted() {
        let mut sample = Sample::of(&["broker@m0", "billing@m1<broker"])
            .minted("broker", "billing")
            .sent("m1", vec![("billing", bound("broker:1@m0"))]);
        let billing = sample.mesh.services.get_mut("billing").unwrap();
        billing.consumes.get_mut("broker").unwrap().wants = wants("orders");
        let list = list(&sample.world(), &name("broker"));
        let both: Vec<_> = list.iter().map(|grant| grant.wants.clone()).collect();
        assert_eq!(both.len(), 2);
        assert!(both.contains(&wants("")) && both.contains(&wants("orders")));
    }
}
