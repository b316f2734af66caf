//! Explains why a consumer is still waiting for its provider.

use std::collections::BTreeSet;

use crate::compose::World;
use crate::compose::rules::bindings::{acknowledged_on, declared};
use crate::compose::rules::services::has_revoked_account;
use crate::mesh::tunnel::TUNNEL_SERVICE;
use crate::types::{NodeName, ServiceName};

/// The reason a provider has not acknowledged a grant.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Blocker {
    /// The provider is not assigned to a machine.
    Unassigned,
    OnHold(NodeName, String),
    /// Its machine failed in this push.
    Failed(NodeName),
    Uncertain(NodeName),
    /// The provider is itself waiting.
    Waits(NodeName),
    /// The provider itself consumes a revoked account.
    Revoked,
    /// Its machine has not acknowledged yet.
    Pending(NodeName),
}

/// The reasons `provider` has not acknowledged the grant of `consumer`. `waits` returns whether the provider is itself
/// waiting on a machine.
pub fn blockers(
    world: &World<'_>,
    provider: &ServiceName,
    consumer: &ServiceName,
    waits: &dyn Fn(&NodeName) -> bool,
    today: jiff::civil::Date,
) -> BTreeSet<Blocker> {
    // The report names the pairs that are in clear instead.
    if provider.as_str() == TUNNEL_SERVICE && !world.mesh.services.contains_key(provider) {
        return BTreeSet::new();
    }
    let Some(service) = world
        .mesh
        .services
        .get(provider)
        .filter(|service| !service.nodes.is_empty())
    else {
        return BTreeSet::from([Blocker::Unassigned]);
    };
    if has_revoked_account(world, service) {
        return BTreeSet::from([Blocker::Revoked]);
    }
    let wanted = world.mesh.services.get(consumer).and_then(|consumer| {
        let consumption = consumer.consumes.get(provider)?;
        let provision = world.provisions.get(provider, &consumer.name)?;
        Some(declared(
            world,
            consumer,
            (provider, consumption),
            provision,
        ))
    });
    service
        .nodes
        .iter()
        .filter_map(|node| {
            let admitted = acknowledged_on(world, provider, node).zip(wanted.as_ref());
            let mut awaited = world
                .schedule
                .into_iter()
                .flat_map(|schedule| schedule.files_awaited_by(consumer));
            let lacks_files =
                awaited.any(|files| files.provider == *provider && files.provider_node == *node);
            if !lacks_files && admitted.is_some_and(|(admitted, wanted)| admitted.contains(wanted))
            {
                return None;
            }
            let machine = world.machine(node);
            let declared = world.mesh.nodes.get(node);
            Some(match declared.and_then(|node| node.hold_in_force(today)) {
                Some(hold) => Blocker::OnHold(node.clone(), hold.reason.clone()),
                None if machine.attempt.is_some() => Blocker::Uncertain(node.clone()),
                None if waits(node) => Blocker::Waits(node.clone()),
                None => Blocker::Pending(node.clone()),
            })
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::compose::sample::{Sample, name, wants, with};

    const TODAY: jiff::civil::Date = jiff::civil::date(2026, 12, 1);

    fn found(sample: &Sample) -> BTreeSet<Blocker> {
        blockers(
            &sample.world(),
            &name("broker"),
            &name("billing"),
            &|_| false,
            TODAY,
        )
    }

    /// billing on m1 has account 1 on the broker of m0, which acknowledged it.
    fn acknowledged() -> Sample {
        Sample::of(&["broker@m0", "billing@m1<broker"])
            .minted("broker", "billing")
            .sent("m0", vec![("broker", with("billing:1"))])
    }

    fn pending() -> BTreeSet<Blocker> {
        BTreeSet::from([Blocker::Pending(crate::compose::sample::node("m0"))])
    }

    #[test]
    fn acknowledged_newest_grant_blocks_no_consumer() {
        assert!(found(&acknowledged()).is_empty());
    }

    #[test]
    fn grant_of_only_older_generation_blocks_consumer() {
        assert_eq!(
            found(&acknowledged().rotated("broker", "billing")),
            pending()
        );
    }

    #[test]
    fn grant_with_outdated_wants_blocks_consumer() {
        let mut sample = acknowledged();
        let billing = sample.mesh.services.get_mut("billing").unwrap();
        billing.consumes.get_mut("broker").unwrap().wants = wants("orders");
        assert_eq!(found(&sample), pending());
    }

    #[test]
    fn provider_with_changed_address_blocks_consumer() {
        let mut sample = acknowledged();
        sample
            .fleet
            .get_mut("m0")
            .unwrap()
            .sent
            .as_mut()
            .unwrap()
            .at
            .address = "10.0.0.9".to_owned();
        assert_eq!(found(&sample), pending());
    }
}
