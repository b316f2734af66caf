//! Finds the commands that help after a service has failed. A rollback helps only if the version is the cause.

use std::collections::{BTreeMap, BTreeSet};

use super::Cause;
use super::changes::Comparison;
use super::dependents::is_halted;
use super::outcomes::{FailedMachine, ServiceState};
use crate::compose::schedule::Restriction;
use crate::compose::{Composer, World};
use crate::delivery::StepKind;
use crate::push::rollout::rollback::check_available;
use crate::types::ServiceName;

impl FailedMachine<'_, '_> {
    /// The failed services whose previous version could not take the current secrets and settings either, and those
    /// that failed before their version ran.
    pub fn failed_outside_version(&self) -> BTreeSet<ServiceName> {
        let failures = self
            .isolation
            .into_iter()
            .flat_map(|isolation| &isolation.failures);
        let outside = failures.filter(|(name, failure)| {
            failure.is_of_setup
                || failure.step == StepKind::Source
                || (self.is_frozen(name)
                    && !(failure.step.runs_what_is_declared() && self.has_untried_rollback(name)))
        });
        outside.map(|(name, _)| name.clone()).collect()
    }

    fn is_frozen(&self, name: &ServiceName) -> bool {
        let restricted = self
            .isolation
            .and_then(|isolation| isolation.services.get(name));
        matches!(restricted, Some((Restriction::Frozen, _)))
    }

    /// New settings such as `persist` freeze a service at once, so no send has tried its previous version with them.
    fn has_untried_rollback(&self, name: &ServiceName) -> bool {
        let change = self.changes.get(name);
        change.is_some_and(|change| {
            change.has_new_version() && change.restriction() == Restriction::Frozen
        }) && self.state(name) != ServiceState::Down
    }

    /// The push to which a rollback withdraws only the failed version of `name`. A halt has its own hint.
    pub fn rollback_target(&self, name: &ServiceName) -> Option<u64> {
        let planner = self.planner;
        let (change, service) = (self.changes.get(name)?, planner.mesh.services.get(name)?);
        let is_cause = self.isolation?.failures.contains_key(name)
            && !self.failed_outside_version().contains(name)
            // The previous version has yet to prove that it works with new settings, secrets or steps.
            && !self.is_frozen(name)
            && !change.has_new_inputs
            && !change.has_new_steps
            && self.state(name) == ServiceState::Running;
        if !is_cause || is_halted(self.world, name) || planner.mesh.route(name).is_some() {
            return None;
        }
        check_available(
            change.running.as_ref()?,
            service,
            planner.inputs.sources.as_ref(),
        )
        .ok()?;
        // Followers return to the same push, so it must not precede their versions.
        let services = planner.mesh.services.keys();
        let followers =
            services.filter(|other| planner.mesh.leaders(other).any(|leader| leader == name));
        let push = followers
            .filter_map(|other| {
                self.catalog
                    .entries(other)
                    .iter()
                    .rfind(|entry| !entry.is_undone)
            })
            .fold(self.running_push(name)?, |push, entry| {
                push.max(entry.since)
            });
        let entry = self.catalog.deployed_at(name, push)?;
        (Some(entry.id) == change.running_id).then_some(push)
    }

    /// A halted version is not tried again, so it holds its companions for this push only.
    pub fn companion_hints(&self) -> Vec<String> {
        let restricted = self
            .isolation
            .into_iter()
            .flat_map(|isolation| &isolation.services);
        let hints = restricted.filter_map(|(name, (_, cause))| match cause {
            Cause::ChangedWith(other) if is_halted(self.world, other) => Some(format!(
                "the next push delivers {name}, even while {other} stays halted: if {name} needs the change of {other}, give it `follows = \"{other}\"` first"
            )),
            _ => None,
        });
        hints.collect()
    }
}

/// A hint for each failed version that the next push would try again, and that a rollback can withdraw.
pub(crate) fn rollback_hints(composer: &Composer, world: &World<'_>) -> Vec<String> {
    let records = &world.deployments.health;
    let mut targets = BTreeMap::<&ServiceName, BTreeSet<Option<u64>>>::new();
    for (node, changes) in &records.failed_changes {
        for (name, failed) in changes {
            let target = Comparison {
                composer,
                world,
                node,
            }
            .target(name)
            .map(|version| version.id);
            let machine = world.machine(node);
            let runs_other = machine.holds(name).is_some() && machine.version(name) != target;
            if target == failed.version && runs_other {
                targets.entry(name).or_default().insert(failed.rollback_to);
            }
        }
    }
    // All machines on which the version has failed must agree.
    targets.retain(|_, pushes| pushes.len() == 1);
    let hints = targets.into_iter().filter_map(|(name, mut pushes)| {
        let push = pushes.pop_first()??;
        Some(format!(
            "to withdraw the failed version of {name} and end its retries, run `grid rollback {name} --to {push}`"
        ))
    });
    hints.collect()
}
