//! Rule 2, bindings: chooses the account that a consumer is composed with.
//!
//! A consumer gets the newest generation if every machine of the provider has acknowledged it, otherwise the newest
//! acknowledged generation it already uses. A grant list loaded earlier in the same bundle counts as acknowledged. So
//! no consumer starts before its provider has the account.
//!
//! `build`, `test`, `migrate` and a temporary instance run before their release loads any list. A consumer with one of
//! them *logs in early*, so it keeps its acknowledged generation or waits a round.
//!
//! An added provider machine that has never received a grant list blocks a running consumer only if that consumer's
//! endpoint would change.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::outline::{Outline, Placed, has_revoked_account};
use super::provider_departure::account_endpoint;
use super::rollouts::Goals;
use crate::compose::World;
use crate::compose::replacements::wants_of;
use crate::compose::schedule::Outlook;
use crate::kinds::Wants;
use crate::mesh::{Consumption, Service};
use crate::provision::Provision;
use crate::state::manifest::{Bound, Grant};
use crate::state::sent::AcknowledgedGrants;
use crate::state::steps::OVERLAP;
use crate::state::version::Version;
use crate::types::is_loopback;
use crate::types::{NodeName, ServiceName};

/// Whether `consumer` may use an account on `node` itself while the machine still prepares its release.
pub(super) fn logs_in_early(
    world: &World<'_>,
    goals: &Goals,
    consumer: &Service,
    node: &NodeName,
) -> bool {
    let mut providers = consumer.consumes.keys();
    if !providers.any(|provider| world.is_assigned(provider, node)) {
        return false;
    }
    let name = &consumer.name;
    let has_early_step = |version: &Arc<Version>| {
        let steps = &version.definition;
        let builds = steps
            .application
            .as_ref()
            .is_some_and(|application| application.build.is_some());
        builds || steps.test.is_some() || steps.migrate.is_some()
    };
    // A rollback or an unfinished rollout delivers another version than the declared one.
    let stored = world.deployments.services.get(name).into_iter();
    let mut versions = stored
        .flat_map(|stored| stored.versions.values())
        .chain(goals.get(name).map(|goal| &goal.target));
    let held = world.machine(node).holds(name);
    consumer.test.is_some()
        || world.mesh.application(name).build.is_some()
        || versions.any(has_early_step)
        || held.is_some_and(|held| held.command(name, OVERLAP.name).is_some())
}

/// Binds `consumer` on `node` to `provider`, or returns `None` if it must wait. `here` holds the services placed on
/// `node` so far. The caller applies rule 5 first, so the newest generation is live.
pub(super) fn bind(
    world: &World<'_>,
    (provider, consumption): (&ServiceName, &Consumption),
    consumer: &Service,
    node: &NodeName,
    here: &BTreeMap<ServiceName, Placed>,
    is_early: bool,
) -> Option<Bound> {
    let provision = world.provisions.get(provider, &consumer.name)?;
    let service = world.mesh.services.get(provider)?;
    if service.nodes.is_empty() {
        return None;
    }
    let declared = declared(world, consumer, (provider, consumption), provision);
    let used = world.uses.accounts(provider, &consumer.name).rev();
    let used = used.map(|(generation, wants)| Grant {
        consumer: consumer.name.clone(),
        generation: *generation,
        wants: Wants::clone(wants),
    });
    // The step may need the new settings, such as another database, and those are only one round away.
    let needs_settings = is_early && service.nodes.contains(node);
    let used = used.filter(|grant| !needs_settings || grant.wants == declared.wants);
    // Evaluated lazily because it unpacks the file list.
    let endpoint_unchanged = || {
        let held = world.machine(node).holds_composed(&consumer.name);
        let endpoint = world.mesh.endpoint(provider);
        held.zip(endpoint)
            .is_some_and(|(held, endpoint)| held.is_told(&consumer.name, provider, &endpoint))
    };
    let bound = |grant: &Grant| Bound {
        generation: grant.generation,
        wants: grant.wants.clone(),
        nodes: service.nodes.clone(),
    };
    // A provider removed by rule 5 acknowledges nothing.
    if !has_revoked_account(world, service) {
        let acknowledged = std::iter::once(declared.clone())
            .chain(used)
            .filter(|grant| provision.is_live(grant.generation))
            .find(|grant| {
                is_acknowledged(
                    world,
                    service,
                    grant,
                    node,
                    here,
                    is_early,
                    &endpoint_unchanged,
                )
            });
        if let Some(grant) = acknowledged {
            return Some(bound(&grant));
        }
    }
    // A server may get the account only together with the data.
    let is_expected = world.outlook() == Some(Outlook::AfterMoves)
        && super::data::awaits_database(world, provider, consumer);
    (!consumption.wait || is_expected).then(|| bound(&declared))
}

/// The grant that the declaration requires: the consumer's newest generation with its current settings.
pub fn declared(
    world: &World<'_>,
    consumer: &Service,
    (provider, consumption): (&ServiceName, &Consumption),
    provision: &Provision,
) -> Grant {
    Grant {
        consumer: consumer.name.clone(),
        generation: provision.newest().generation,
        wants: wants_of(world, consumer, provider, &consumption.wants),
    }
}

/// The grants of `provider` that are certainly loaded on `machine`, or `None` if it never received a grant list. Empty
/// if the machine's location changed, because the new address may be a different host.
pub fn acknowledged_on<'a>(
    world: &'a World<'_>,
    provider: &ServiceName,
    machine: &NodeName,
) -> Option<AcknowledgedGrants<'a>> {
    if world.is_elsewhere(machine) {
        return Some(AcknowledgedGrants::Nothing);
    }
    let machine = world.machine(machine);
    // The grants of a callee are no accounts, so a provider that gains accounts has yet to load them.
    let gains_accounts = machine.holds(provider).is_some_and(|held| held.is_callee())
        && !world.mesh.is_callee(provider);
    if gains_accounts {
        return Some(AcknowledgedGrants::Nothing);
    }
    machine.admits(provider)
}

/// Whether every machine of the provider has acknowledged `grant`. For `node` itself, the list in this bundle must have
/// it, which is enough unless `is_early`. A machine that never received a list is skipped if `endpoint_unchanged`, but
/// at least one must have the grant.
fn is_acknowledged(
    world: &World<'_>,
    provider: &Service,
    grant: &Grant,
    node: &NodeName,
    here: &BTreeMap<ServiceName, Placed>,
    is_early: bool,
    endpoint_unchanged: &dyn Fn() -> bool,
) -> bool {
    let mut acknowledging = 0_usize;
    for machine in &provider.nodes {
        let acknowledged = || acknowledged_on(world, &provider.name, machine);
        let admits = if machine == node {
            match here.get(&provider.name).and_then(Placed::grants) {
                Some(_) if is_early && leaves_loopback(world, provider, node, here) => {
                    Some(AcknowledgedGrants::Nothing)
                }
                Some(list) if is_early && list.contains(grant) => acknowledged(),
                Some(list) => Some(AcknowledgedGrants::List(list)),
                None => Some(AcknowledgedGrants::Nothing),
            }
        } else {
            acknowledged()
        };
        match admits {
            None if endpoint_unchanged() => {}
            Some(admits) if admits.contains(grant) => {
                acknowledging = acknowledging.saturating_add(1)
            }
            _ => return false,
        }
    }
    acknowledging > 0
}

/// Whether this release changes the loopback endpoint of `provider`. Only its `apply` makes it listen at the new one.
fn leaves_loopback(
    world: &World<'_>,
    provider: &Service,
    node: &NodeName,
    here: &BTreeMap<ServiceName, Placed>,
) -> bool {
    let held = world.machine(node).holds(&provider.name);
    let earlier = held.and_then(|held| held.endpoint.as_ref());
    earlier.is_some_and(|endpoint| is_loopback(&endpoint.host))
        && earlier != account_endpoint(world.mesh, provider, node).as_ref()
        && matches!(here.get(&provider.name), Some(Placed::Declared { .. }))
}

/// Maps each consumer that keeps running on an older grant to the providers that have not acknowledged its new
/// generation or settings. These consumers do not wait.
pub fn outdated(
    world: &World<'_>,
    outline: &Outline,
) -> BTreeMap<ServiceName, BTreeSet<ServiceName>> {
    let mut found: BTreeMap<ServiceName, BTreeSet<ServiceName>> = BTreeMap::new();
    for (name, placed) in &outline.services {
        let (Placed::Declared { bindings, .. }, Some(consumer)) =
            (placed, world.mesh.services.get(name))
        else {
            continue;
        };
        for (provider, bound) in bindings {
            let parts = (
                consumer.consumes.get(provider),
                world.provisions.get(provider, name),
            );
            let (Some(consumption), Some(provision)) = parts else {
                continue; // unreachable: rule 2 binds only declared, minted accounts
            };
            let wanted = declared(world, consumer, (provider, consumption), provision);
            if (wanted.generation, &wanted.wants) != (bound.generation, &bound.wants) {
                let of = found.entry(name.clone()).or_default();
                of.insert(provider.clone());
            }
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::outdated;
    use crate::compose::sample::{Sample, bound, bound_at, name, with};
    use crate::state::Release;
    use crate::state::manifest::Manifest;

    /// A broker on m0 that acknowledged `acknowledged`, and billing on m1.
    fn cross_node(acknowledged: &str) -> Sample {
        Sample::of(&["broker@m0", "billing@m1<broker"])
            .minted("broker", "billing")
            .sent("m0", vec![("broker", with(acknowledged))])
    }

    #[test]
    fn a_consumer_waits_until_its_grant_is_acknowledged() {
        assert_eq!(cross_node("").composed("m1"), "billing waits for broker");
        let sample = cross_node("billing:1");
        assert_eq!(sample.composed("m1"), "billing(broker:1@m0)[]");
    }

    #[test]
    fn composing_granted_consumer_leaves_file_list_packed() {
        let held = bound_at("billing", "broker:1@m0", "m0");
        let mut sample = cross_node("billing:1").sent("m1", vec![("billing", held)]);
        let sent = sample.fleet.get_mut("m1").unwrap().sent.as_mut().unwrap();
        let mut manifest = Manifest::clone(&sent.manifest);
        let billing = manifest.services.get_mut("billing").unwrap();
        billing.files.pack();
        sent.manifest = Arc::new(Release::named(manifest, sent.manifest.digest()));
        assert_eq!(sample.composed("m1"), "billing(broker:1@m0)[]");
        let sent = sample.fleet["m1"].sent.as_ref().unwrap();
        assert!(sent.manifest.services["billing"].files.is_packed());
    }

    #[test]
    fn consumer_with_wait_false_is_bound_immediately() {
        let mut sample = cross_node("");
        sample.declare("billing@m1<broker?");
        assert_eq!(sample.composed("m1"), "billing(broker:1@m0)[]");
    }

    #[test]
    fn a_consumer_keeps_the_generation_in_use_until_the_newest_is_acknowledged() {
        let sample = |acknowledged| {
            cross_node(acknowledged)
                .rotated("broker", "billing")
                .sent("m1", vec![("billing", bound("broker:1@m0"))])
        };
        let outdated = |sample: &Sample| outdated(&sample.world(), &sample.outline("m1"));
        let before = sample("billing:1");
        assert_eq!(before.composed("m1"), "billing(broker:1@m0)[]");
        assert_eq!(
            outdated(&before),
            [(name("billing"), [name("broker")].into())].into()
        );
        let after = sample("billing:1 billing:2");
        assert_eq!(after.composed("m1"), "billing(broker:2@m0)[]");
        assert!(outdated(&after).is_empty());
    }

    #[test]
    fn newest_acknowledged_generation_in_use_is_chosen() {
        let sample = cross_node("billing:1 billing:2")
            .rotated("broker", "billing")
            .rotated("broker", "billing")
            .sent("m1", vec![("billing", bound("broker:1@m0"))])
            .attempted("m2", vec![("billing", bound("broker:2@m0"))]);
        assert_eq!(sample.composed("m1"), "billing(broker:2@m0)[]");
    }

    #[test]
    fn consumer_does_not_fall_back_to_unused_generation() {
        let sample = cross_node("billing:1").rotated("broker", "billing");
        assert_eq!(sample.composed("m1"), "billing waits for broker");
    }

    #[test]
    fn consumer_does_not_fall_back_to_cut_generation() {
        let sample = cross_node("billing:1")
            .sent("m1", vec![("billing", bound("broker:1@m0"))])
            .cut("broker", "billing");
        assert_eq!(
            sample.composed("m1"),
            "billing(kept)[]; billing waits for broker"
        );
    }

    #[test]
    fn every_provider_machine_must_acknowledge_grant() {
        let mut sample = cross_node("billing:1").sent("m2", vec![("broker", with(""))]);
        sample.declare("broker@m0+m2");
        assert_eq!(sample.composed("m1"), "billing waits for broker");
        let sample = sample.sent("m2", vec![("broker", with("billing:1"))]);
        assert_eq!(sample.composed("m1"), "billing(broker:1@m0+m2)[]");
    }

    #[test]
    fn new_provider_machine_blocks_only_unbound_consumers() {
        let mut sample = cross_node("billing:1");
        sample.declare("broker@m0+m2");
        assert_eq!(sample.composed("m1"), "billing waits for broker");
        let sample = sample.sent(
            "m1",
            vec![("billing", bound_at("billing", "broker:1@m0", "m0"))],
        );
        assert_eq!(sample.composed("m1"), "billing(broker:1@m0+m2)[]");
    }

    #[test]
    fn host_change_keeps_old_binding_until_all_provider_machines_acknowledge() {
        let mut sample = cross_node("billing:1").sent(
            "m1",
            vec![("billing", bound_at("billing", "broker:1@m0", "m0"))],
        );
        sample.declare("broker@m0+m2");
        // Consumers are now pointed at m2, which does not have the account.
        let sample = sample.hosted("broker", "m2");
        assert_eq!(
            sample.composed("m1"),
            "billing(kept)[]; billing waits for broker"
        );
        assert_eq!(sample.composed("m0"), "broker()[billing:1]");
        let sample = sample.sent("m2", vec![("broker", with("billing:1"))]);
        assert_eq!(sample.composed("m1"), "billing(broker:1@m0+m2)[]");
    }

    #[test]
    fn host_change_also_blocks_consumer_colocated_with_provider() {
        let mut sample = cross_node("billing:1").sent(
            "m1",
            vec![("billing", bound_at("billing", "broker:1@m0", "m0"))],
        );
        sample.declare("broker@m1+m2");
        let sample = sample.hosted("broker", "m2");
        assert_eq!(
            sample.composed("m1"),
            "billing(kept)[]; broker()[billing:1]; billing waits for broker"
        );
        // The provider stays on the machine that is still in use.
        assert_eq!(sample.composed("m0"), "broker(kept)[billing:1]");
    }

    #[test]
    fn bound_consumer_needs_at_least_one_acknowledgement() {
        let mut sample = cross_node("billing:1");
        sample.declare("broker@m2");
        let sample = sample.sent(
            "m1",
            vec![("billing", bound_at("billing", "broker:1@m0", "m0"))],
        );
        assert_eq!(
            sample.composed("m1"),
            "billing(kept)[]; billing waits for broker"
        );
    }

    #[test]
    fn colocated_provider_needs_no_prior_acknowledgement() {
        let sample = Sample::of(&["broker@m0", "billing@m0<broker", "audit@m0<billing"])
            .minted("broker", "billing")
            .minted("billing", "audit");
        assert_eq!(
            sample.composed("m0"),
            "audit(billing:1@m0)[]; billing(broker:1@m0)[audit:1]; broker()[billing:1]"
        );
    }

    #[test]
    fn unsettled_attempt_requires_grant_in_both_lists() {
        let dropped = cross_node("billing:1").attempted("m0", vec![("broker", with(""))]);
        assert_eq!(dropped.composed("m1"), "billing waits for broker");
        let added = cross_node("").attempted("m0", vec![("broker", with("billing:1"))]);
        assert_eq!(added.composed("m1"), "billing waits for broker");
        let both = cross_node("billing:1").attempted("m0", vec![("broker", with("billing:1"))]);
        assert_eq!(both.composed("m1"), "billing(broker:1@m0)[]");
    }

    #[test]
    fn revoked_provider_acknowledges_no_grants() {
        let mut sample = cross_node("billing:1").minted("cluster", "broker");
        sample.declare("cluster@m3");
        sample.declare("broker@m0<cluster");
        let sample = sample.revoked("cluster", "broker");
        assert_eq!(sample.composed("m1"), "billing waits for broker");
    }

    #[test]
    fn consumer_waits_for_unassigned_provider() {
        let mut sample = cross_node("billing:1");
        sample.declare("broker");
        assert_eq!(sample.composed("m1"), "billing waits for broker");
    }

    #[test]
    fn waiting_consumer_does_not_block_other_services() {
        let mut sample = cross_node("");
        sample.declare("other@m1");
        assert_eq!(sample.composed("m1"), "other()[]; billing waits for broker");
    }
}
