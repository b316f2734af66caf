//! A lasting rollback holds its service's version, until the checkout declares its target or an operator ends it.

use super::refusals::{Effect, Refusal};
use crate::compose::rules::rollouts::missing_provider;
use crate::compose::{Composer, reads_removed_secret};
use crate::mesh::{Mesh, Service};
use crate::push::stored_state::StoredState;
use crate::state::deployment::Deployment;
use crate::store::State;
use crate::types::{FindingKind, ServiceName};

/// Rule 6 keeps the version, so these refusals only hold the settings with which it could not run.
pub(super) fn refusals(composer: &Composer, mesh: &Mesh, state: &State) -> Vec<Refusal> {
    refusals_in_push(composer, mesh, state, state.push)
}

/// The new versions that the next push would hold back.
pub(crate) fn held_versions(composer: &Composer, mesh: &Mesh, state: &State) -> Vec<Refusal> {
    let mut refusals = refusals_in_push(composer, mesh, state, state.push + 1);
    refusals.retain(|refusal| !refusal.message.is_empty());
    refusals
}

fn refusals_in_push(composer: &Composer, mesh: &Mesh, state: &State, push: u64) -> Vec<Refusal> {
    let stored = state.deployments.services.iter();
    if stored.clone().all(|(_, stored)| stored.rollback.is_none()) {
        return Vec::new();
    }
    let world = state.world(mesh);
    let refusal = |(name, stored): (&ServiceName, &Deployment)| {
        let (rollback, goal) = (stored.rollback?, composer.goals(&world).get(name)?);
        let service = mesh
            .services
            .get(name)
            .filter(|one| !one.nodes.is_empty())?;
        let target = &goal.target;
        let application = target.definition.application.as_ref();
        let fits = missing_provider(target, service).is_none()
            && application.is_some_and(|one| one.web.is_some())
                == service.application.web.is_some()
            && (!reads_removed_secret(mesh, target) || reads_removed_secret(mesh, &goal.declared));
        let is_refused =
            rollback.lasts && goal.declared.id != rollback.declared && stored.since != push;
        let rolled_back = state.deployments.rollback_origin(mesh, name);
        (goal.is_started && (is_refused || !fits)).then(|| Refusal {
            service: name.clone(),
            effect: if fits { Effect::Delivers } else { Effect::KeepsVersion },
            kind: FindingKind::General,
            message: if is_refused {
                format!("{name} keeps its deployed version, because {rolled_back} was rolled back in push {}", stored.since)
            } else {
                String::new()
            },
            remedy: remedy(rolled_back),
        })
    };
    let services = mesh.services.values();
    let renames = services.flat_map(|service| of_rename(mesh, state, service));
    stored.filter_map(refusal).chain(renames).collect()
}

/// A rename would start the checkout's version, in `successor` and in the followers that were rolled back too.
fn of_rename(mesh: &Mesh, state: &State, successor: &Service) -> Vec<Refusal> {
    let (stored, new) = (&state.deployments.services, &successor.name);
    let is_running = |name| state.fleet.values().any(|one| one.holds(name).is_some());
    let rolled_back = successor.renamed_from.iter().find_map(|old| {
        let deployment = stored.get(old)?;
        let rollback = deployment.rollback?;
        (rollback.lasts && !rollback.follows_leader && is_running(old) && !is_running(new))
            .then_some((old, deployment.since))
    });
    let Some((old, push)) = rolled_back.filter(|_| !successor.nodes.is_empty()) else {
        return Vec::new();
    };
    let refusal = |name: &ServiceName, message| Refusal {
        service: name.clone(),
        effect: Effect::KeepsVersion,
        kind: FindingKind::General,
        message,
        remedy: remedy(old),
    };
    let followers = stored.iter().filter(|(name, one)| {
        one.has_lasting_rollback() && mesh.leaders(name).any(|leader| leader == new)
    });
    let message =
        format!("{old} keeps its name and its version, because it was rolled back in push {push}");
    let followers = followers.map(|(name, _)| refusal(name, String::new()));
    followers.chain([refusal(old, message)]).collect()
}

fn remedy(rolled_back: &ServiceName) -> String {
    format!("once the fault is fixed, run `grid rollback {rolled_back} --end` and push again")
}

/// The deployments once the rollback of `name` has ended, with those of the followers that it took along.
pub(crate) fn ended(
    mesh: &Mesh,
    state: &State,
    name: &ServiceName,
) -> Vec<(ServiceName, Deployment)> {
    let stored = state.deployments.services.iter();
    let affected = stored.filter(|(other, stored)| {
        stored.rollback.is_some()
            && (*other == name || state.deployments.rollback_origin(mesh, other) == name)
    });
    let ended = affected.map(|(other, stored)| {
        let mut ended = stored.clone();
        ended.rollback = None;
        ended.overridden.clear();
        (other.clone(), ended)
    });
    ended.collect()
}

/// Asks the operator whether each rollback is to end that holds a version of this push.
pub(in crate::push) fn offer_to_end(
    (composer, mesh): (&Composer, &Mesh),
    state: &mut StoredState<'_>,
    ask: &dyn Fn(&str) -> bool,
) {
    let mut refusals = refusals(composer, mesh, state);
    refusals.retain(|refusal| !refusal.message.is_empty());
    let names = refusals
        .iter()
        .map(|one| state.deployments.rollback_origin(mesh, &one.service));
    let names: std::collections::BTreeSet<_> = names.cloned().collect();
    for name in names {
        if ask(&format!(
            "{name} is rolled back. End the rollback, and deploy this version?"
        )) {
            for (name, deployment) in ended(mesh, state, &name) {
                state.set_deployment(&name, Some(deployment));
            }
        }
    }
}
