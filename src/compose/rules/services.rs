//! Rules 3 to 5: chooses the services on a machine, and those that must wait.
//!
//! - Rule 3, leaving: an unassigned service stays while it is in use on that machine, except that a cycle of leaving
//!   services does not keep itself alive. A service that stops providing keeps its grant list until that is empty.
//! - Rule 4, moving: a service starts on its new machine after the old one acknowledges its removal. The order is
//!   reversed with `move = "start-first"`, or if a consumer is bound to it.
//! - Rule 5, revoked: a service with a revoked account does not wait. It is removed once it is no longer in use.
//!
//! A waiting service keeps its last acknowledged version, if any. Its own grant list is still updated.

use std::collections::{BTreeMap, BTreeSet};

use super::rollouts::{Goals, select};
use super::serving::listed_by;
use super::{bindings, data, predecessors};
use crate::compose::World;
use crate::compose::schedule::{Outlook, Restriction};
use crate::compose::tunnel::awaited_tunnel;
use crate::mesh::Service;
use crate::types::{NodeName, ServiceName};

pub use super::outline::{Kept, Outline, Placed, Wait, has_revoked_account, revoked_accounts};

/// Rule 4: the machines that must acknowledge a removal before `service` first starts on `node`.
fn removals_to_await(world: &World<'_>, service: &Service, node: &NodeName) -> BTreeSet<NodeName> {
    if world.outlook().is_some() {
        return BTreeSet::new();
    }
    let mut old = predecessors::removals_before(world, service, node);
    // One send replaces a predecessor on the same machine.
    if old.contains(node) && !predecessors::is_unready(world, service) {
        old.remove(node);
    }
    old
}

/// Rules 3 and 10: whether a service unassigned from `node` must stay for now.
fn stays(world: &World<'_>, name: &ServiceName, node: &NodeName) -> bool {
    let assigned = |machine: &NodeName, service: &ServiceName| world.is_assigned(service, machine);
    predecessors::awaits_successor(world, name, node) || world.uses.is_kept(name, node, assigned)
}

/// Whether a service must stay on `node` regardless of the declaration: it is in use there, or starts elsewhere first.
pub fn is_kept_there(world: &World<'_>, name: &ServiceName, node: &NodeName) -> bool {
    if world.is_assigned(name, node) {
        world.uses.is_machine_in_use(name, node)
    } else {
        stays(world, name, node)
    }
}

/// Rule 3: whether a service that no longer provides still needs a grant list to close its accounts.
fn stops_providing(world: &World<'_>, service: &Service, node: &NodeName) -> bool {
    let machine = world.machine(node);
    let mut lists = machine.possible_lists(&service.name);
    service.provides.is_none() && !machine.is_hearsay() && lists.any(|list| !list.is_empty())
}

/// The last acknowledged version on `node`, with a current grant list.
fn kept(world: &World<'_>, name: &ServiceName, node: &NodeName) -> Option<Placed> {
    let held = world.machine(node).holds_composed(name)?;
    let grants = held
        .grants
        .as_ref()
        .map(|_| data::grants_on(world, name, node));
    Some(Placed::Kept { grants })
}

/// A waiting consumer that another store delivered. It stays in place until its accounts are granted.
fn adopted(world: &World<'_>, service: &Service, node: &NodeName) -> Option<Placed> {
    let held = world.machine(node).holds_reported(&service.name)?;
    // Only bindings can mark the service as adopted, and only the declaration is trusted to render a grant list.
    let is_adoptable =
        !service.consumes.is_empty() && (held.grants.is_none() || service.provides.is_some());
    is_adoptable.then(|| Placed::Kept {
        grants: held
            .grants
            .is_some()
            .then(|| data::grants_on(world, &service.name, node)),
    })
}

fn unchanged(world: &World<'_>, service: &Service, node: &NodeName) -> Option<Placed> {
    kept(world, &service.name, node).or_else(|| adopted(world, service, node))
}

/// Places `service` on `node`, or returns the reason it must wait. `here` holds the services placed so far.
fn start(
    world: &World<'_>,
    service: &Service,
    node: &NodeName,
    here: &BTreeMap<ServiceName, Placed>,
    is_early: bool,
) -> Result<Placed, Wait> {
    let mut missing = data::awaited(world, service, node);
    if world.outlook() == Some(Outlook::AfterMoves) && !data::leaves_data(world, &service.name) {
        missing.clear();
    }
    missing.extend(awaited_tunnel(world, service, node));
    let old = removals_to_await(world, service, node);
    // While rule 10 keeps the old instance, its removal is not the cause of the wait.
    if missing.is_empty() && !old.is_empty() && !predecessors::is_unready(world, service) {
        return Err(Wait::Removal(old));
    }
    let mut bindings = BTreeMap::new();
    for (provider, consumption) in &service.consumes {
        if world
            .schedule
            .is_some_and(|schedule| schedule.withholds(node, &service.name, provider))
        {
            missing.insert(provider.clone());
        }
        match bindings::bind(
            world,
            (provider, consumption),
            service,
            node,
            here,
            is_early,
        ) {
            Some(bound) => {
                bindings.insert(provider.clone(), bound);
            }
            None => {
                missing.insert(provider.clone());
            }
        }
    }
    let awaited_files = world
        .schedule
        .into_iter()
        .flat_map(|schedule| schedule.files_awaited_by(&service.name));
    for files in awaited_files.filter(|files| files.consumer_nodes.contains(node)) {
        missing.insert(files.provider.clone());
    }
    if !missing.is_empty() {
        return Err(Wait::Grant(missing));
    }
    if !old.is_empty() {
        return Err(Wait::Removal(old));
    }
    let has_list = service.provides.is_some() || stops_providing(world, service, node);
    let grants = has_list.then(|| data::grants_on(world, &service.name, node));
    Ok(Placed::Declared { bindings, grants })
}

/// Every service as `node` has it. A grant list that has outlasted a rollback stays, since it may close an account.
fn acknowledged(world: &World<'_>, node: &NodeName) -> Outline {
    let machine = world.machine(node);
    let services = machine.services().map(|(name, _)| {
        let grants = machine.sent.as_ref().and_then(|sent| sent.grants(name));
        let grants = grants.cloned();
        (name.clone(), Placed::Kept { grants })
    });
    Outline {
        services: services.collect(),
        ..Outline::default()
    }
}

/// Applies all rules to `node`. Placing a provider can unblock local consumers, so this iterates to a fixed point.
pub fn outline(world: &World<'_>, goals: &Goals, node: &NodeName) -> Outline {
    if world.only_restarts() {
        return acknowledged(world, node);
    }
    let mut outline = Outline::default();
    let mut todo: Vec<&Service> = world.services_on(node).collect();
    let extra_routes = world
        .handovers()
        .extra_routes
        .get(node)
        .into_iter()
        .flatten();
    todo.extend(extra_routes.filter_map(|name| world.mesh.services.get(name)));
    loop {
        let before = todo.len();
        todo.retain(|service| !try_place(world, goals, service, node, &mut outline));
        if todo.len() == before {
            break;
        }
    }
    for service in todo {
        if let Some(placed) = unchanged(world, service, node) {
            outline.services.insert(service.name.clone(), placed);
        }
    }
    for (name, _) in world.machine(node).services() {
        if world.is_assigned(name, node) {
            continue;
        }
        // Rule 8. A revocation waits for no proxy.
        let service = world.mesh.services.get(name);
        let mut users = if service.is_some_and(|service| has_revoked_account(world, service)) {
            BTreeSet::new()
        } else {
            listed_by(world, name, node)
        };
        if (stays(world, name, node) || !users.is_empty() || world.is_frozen(name, node))
            && let Some(placed) = kept(world, name, node)
        {
            users.extend(world.uses.users(name, node).cloned());
            outline.keeps.insert(name.clone(), users);
            outline.services.insert(name.clone(), placed);
        }
    }
    outline
}

/// Rule 6: reduces `placed` to the bindings of the version selected for `node`, or keeps the service until its wave.
fn for_version(
    world: &World<'_>,
    goals: &Goals,
    service: &Service,
    node: &NodeName,
    mut placed: Placed,
) -> Option<Placed> {
    if world.is_deferred(&service.name, node)
        || predecessors::leads_to_former_location(world, &service.name, node)
    {
        return kept(world, &service.name, node);
    }
    let version = match (
        world.restriction(&service.name, node),
        goals.get(&service.name),
    ) {
        (Some(Restriction::HeldVersion(version)), _) => version,
        (_, Some(goal)) => match select(world, goal, service, node) {
            Some(selected) => selected.version,
            None => return unchanged(world, service, node),
        },
        (_, None) => return Some(placed),
    };
    if let Placed::Declared { bindings, .. } = &mut placed {
        bindings.retain(|provider, _| version.definition.consumes.contains(provider));
    }
    Some(placed)
}

/// Rule 6: keeps a service unchanged if `node` has yet to get the target version. Returns whether `outline` changed.
pub(crate) fn keep_until_wave(
    world: &World<'_>,
    goals: &Goals,
    name: &ServiceName,
    node: &NodeName,
    outline: &mut Outline,
) -> bool {
    if let (Some(goal), Some(service)) = (goals.get(name), world.mesh.services.get(name))
        && select(world, goal, service, node).is_some_and(|old| old.version.id != goal.target.id)
        && let Some(placed) = outline.services.get_mut(name)
        && matches!(placed, Placed::Declared { .. })
        && let Some(unchanged) = unchanged(world, service, node)
    {
        *placed = unchanged;
        return true;
    }
    false
}

/// Tries to add `service` to the outline. Returns false if it must wait.
fn try_place(
    world: &World<'_>,
    goals: &Goals,
    service: &Service,
    node: &NodeName,
    outline: &mut Outline,
) -> bool {
    let name = &service.name;
    if world.is_frozen(name, node) {
        let placed = unchanged(world, service, node);
        outline
            .services
            .extend(placed.map(|placed| (name.clone(), placed)));
        return true;
    }
    if has_revoked_account(world, service) {
        outline.revoked.insert(name.clone());
        if world.uses.is_machine_in_use(name, node)
            && let Some(placed) = kept(world, name, node)
        {
            outline.services.insert(name.clone(), placed);
        }
        return true;
    }
    // The load of a frozen provider may fail, so its consumers need the acknowledgement too.
    let is_early = bindings::logs_in_early(world, goals, service, node)
        || service
            .consumes
            .keys()
            .any(|provider| world.is_frozen(provider, node));
    match start(world, service, node, &outline.services, is_early) {
        Ok(placed) => {
            outline.waits.remove(name);
            if let Some(placed) = for_version(world, goals, service, node, placed) {
                outline.services.insert(name.clone(), placed);
            }
            true
        }
        Err(wait) => {
            outline.waits.insert(name.clone(), wait);
            false
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::compose::sample::{Sample, bound, bound_unwaited, name, with};

    #[test]
    fn removed_provider_is_kept_while_in_use() {
        let sample = Sample::of(&["billing@m1<broker"])
            .minted("broker", "billing")
            .sent("m0", vec![("broker", with("billing:1"))]);
        assert_eq!(sample.composed("m0"), "");
        let sample = sample.sent("m1", vec![("billing", bound("broker:1@m0"))]);
        assert_eq!(sample.composed("m0"), "broker(kept)[billing:1]");
        let keeps = |on: &str| sample.outline(on).keeps;
        assert_eq!(
            keeps("m0"),
            [(name("broker"), [name("billing")].into())].into()
        );
        assert!(keeps("m1").is_empty());
    }

    #[test]
    fn removed_provider_is_kept_while_attempt_may_use_it() {
        let sample = Sample::of(&["billing@m1<broker"])
            .minted("broker", "billing")
            .sent("m0", vec![("broker", with("billing:1"))])
            .attempted("m1", vec![("billing", bound("broker:1@m0"))]);
        assert_eq!(sample.composed("m0"), "broker(kept)[billing:1]");
    }

    #[test]
    fn start_first_service_is_kept_while_new_machine_is_uncertain() {
        let sample = Sample::of(&["broker@m1"])
            .starts_first("broker")
            .sent("m0", vec![("broker", with(""))])
            .sent("m1", vec![("broker", with(""))]);
        assert_eq!(sample.composed("m0"), "");
        let sample = sample.attempted("m1", vec![]);
        assert_eq!(sample.composed("m0"), "broker(kept)[]");
    }

    #[test]
    fn provider_leaves_machine_when_consumers_are_bound_elsewhere() {
        let sample = Sample::of(&["broker@m2", "billing@m1<broker"])
            .minted("broker", "billing")
            .sent("m0", vec![("broker", with("billing:1"))])
            .sent("m1", vec![("billing", bound("broker:1@m2"))]);
        assert_eq!(sample.composed("m0"), "");
    }

    #[test]
    fn former_provider_closes_accounts_before_changing() {
        let sample = |others: &[&str]| {
            Sample::of(others)
                .provides_no_more("broker")
                .minted("broker", "billing")
                .sent("m0", vec![("broker", with("billing:1"))])
                .sent("m1", vec![("billing", bound("broker:1@m0"))])
        };
        let used = sample(&["broker@m0", "billing@m1"]);
        assert_eq!(used.composed("m0"), "broker()[billing:1]");
        let left = used.sent("m1", vec![]);
        assert_eq!(left.composed("m0"), "broker()[]");
        assert!(left.has_a_list("m0", "broker"));
        let closed = left.sent("m0", vec![("broker", with(""))]);
        assert!(!closed.has_a_list("m0", "broker"));
    }

    #[test]
    fn removed_services_in_binding_cycle_do_not_keep_each_other() {
        let circle = |others: &[&str]| {
            Sample::of(others)
                .minted("a", "b")
                .minted("b", "a")
                .sent("m0", vec![("a", bound_unwaited("b:1@m1"))])
                .sent("m1", vec![("b", bound("a:1@m0"))])
        };
        let sample = circle(&[]);
        assert_eq!(sample.composed("m1"), "");
        assert_eq!(sample.composed("m0"), "a(kept)[b:1]"); // until b has left
        let needed = circle(&["billing@m2"]).sent("m2", vec![("billing", bound("a:1@m0"))]);
        assert_eq!(needed.composed("m1"), "b(kept)[a:1]");
    }

    #[test]
    fn stop_first_service_waits_for_removal_from_old_machine() {
        let sample = Sample::of(&["broker@m1"]).sent("m0", vec![("broker", with(""))]);
        assert_eq!(
            sample.composed("m1"),
            "broker waits for its removal from m0"
        );
        assert_eq!(sample.composed("m0"), "");
        let sample = sample.sent("m0", vec![]);
        assert_eq!(sample.composed("m1"), "broker()[]");
    }

    #[test]
    fn stop_first_service_waits_for_removal_from_uncertain_machine() {
        let sample = Sample::of(&["broker@m1"]).attempted("m0", vec![("broker", with(""))]);
        assert_eq!(
            sample.composed("m1"),
            "broker waits for its removal from m0"
        );
    }

    #[test]
    fn start_first_service_stays_until_new_machine_acknowledges() {
        let sample = Sample::of(&["broker@m1"])
            .starts_first("broker")
            .sent("m0", vec![("broker", with(""))]);
        assert_eq!(sample.composed("m1"), "broker()[]");
        assert_eq!(sample.composed("m0"), "broker(kept)[]");
        let sample = sample.sent("m1", vec![("broker", with(""))]);
        assert_eq!(sample.composed("m0"), "");
    }

    #[test]
    fn provider_with_bound_consumers_always_starts_first() {
        let sample = Sample::of(&["broker@m1", "billing@m2<broker"])
            .minted("broker", "billing")
            .sent("m0", vec![("broker", with("billing:1"))])
            .sent("m2", vec![("billing", bound("broker:1@m0"))]);
        assert_eq!(sample.composed("m1"), "broker()[billing:1]");
        assert_eq!(sample.composed("m0"), "broker(kept)[billing:1]");
    }

    #[test]
    fn move_does_not_wait_for_forgotten_service() {
        let sample = Sample::of(&["broker@m1"])
            .sent("m0", vec![("broker", with(""))])
            .forgotten("m0", "broker");
        assert_eq!(sample.composed("m1"), "broker()[]");
    }

    #[test]
    fn already_deployed_service_does_not_wait_for_removals() {
        let sample = Sample::of(&["broker@m1"])
            .sent("m0", vec![("broker", with(""))])
            .sent("m1", vec![("broker", with(""))]);
        assert_eq!(sample.composed("m1"), "broker()[]");
    }

    fn revoked(others: &[&str]) -> Sample {
        let services = [&["broker@m0", "billing@m1<broker"], others].concat();
        Sample::of(&services)
            .minted("broker", "billing")
            .sent("m0", vec![("broker", with("billing:1"))])
            .sent("m1", vec![("billing", bound("broker:1@m0"))])
            .revoked("broker", "billing")
    }

    #[test]
    fn revoked_service_is_removed_and_does_not_wait() {
        assert_eq!(revoked(&[]).composed("m1"), "billing is revoked");
    }

    #[test]
    fn a_revoked_service_that_is_in_use_stays_as_last_acknowledged() {
        let sample = revoked(&["audit@m2<billing"])
            .minted("billing", "audit")
            .sent("m2", vec![("audit", bound("billing:1@m1"))]);
        assert_eq!(
            sample.composed("m1"),
            "billing(kept)[audit:1]; billing is revoked"
        );
    }

    #[test]
    fn reissuing_account_ends_revocation() {
        let sample = revoked(&[]).issued("broker", "billing");
        assert_eq!(
            sample.composed("m1"),
            "billing(kept)[]; billing waits for broker"
        );
    }

    #[test]
    fn revoked_start_first_service_leaves_old_machine() {
        let mut sample = revoked(&[]);
        sample.declare("billing@m2<broker");
        let sample = sample.starts_first("billing");
        assert_eq!(sample.composed("m1"), "");
        assert_eq!(sample.composed("m2"), "billing is revoked");
    }

    #[test]
    fn waiting_service_still_gets_current_grant_list() {
        let sample = Sample::of(&["cluster@m0", "broker@m1<cluster", "billing@m2<broker"])
            .minted("cluster", "broker")
            .minted("broker", "billing")
            .sent("m1", vec![("broker", with(""))]);
        assert_eq!(
            sample.composed("m1"),
            "broker(kept)[billing:1]; broker waits for cluster"
        );
    }
}
