//! Plans the verification of named machines. A send verifies all files but checks only the services that changed, so a
//! machine is left out only if this push's sends covered everything. For a restart or a rollback, they need only cover
//! its own services, and those of their providers whose logins cannot be tested.
//!
//! Providers come first, so that a consumer is not reapplied just because its provider lost its grant list. A repair may
//! run `apply`, so the machines of a service with `rollout` are verified in its waves.

use std::collections::{BTreeMap, BTreeSet};

use crate::push::Named;
use crate::push::batch::{Batch, Deferral, Omission};
use crate::push::planner::Planner;
use crate::push::step::Steps;
use crate::push::survey::NodeSummary;
use crate::state::Release;
use crate::types::{NodeName, ServiceName};

impl Planner<'_> {
    pub fn continue_verification(&self) -> Steps {
        if self.progress.round.is_verifying() {
            self.verify_machines()
        } else {
            Steps::new()
        }
    }

    /// The next steps of the verification, unless it is complete.
    pub fn verify_machines(&self) -> Steps {
        let Named::Nodes(named) = &self.options.named else {
            return Steps::new();
        };
        let survey = self.state.survey(self.mesh, self.composer);
        let progress = self.progress;
        let due = named.iter().filter(|node| {
            progress.verification.unverified.get(*node).is_none_or(|left| !left.is_empty())
                && !self.has_verified_subjects(node)
                && !progress.contacted.contains(*node)
                && !progress.skipped.contains(*node)
                && self.is_reachable(node)
                && !self.state.schedule().restrictions.contains_key(*node)
                // It failed, or the rounds ran out before it.
                && !survey.get(*node).is_some_and(NodeSummary::is_behind)
        });
        // Without a release, all of the machine's services are waiting.
        let due: BTreeMap<&NodeName, &Release> = due
            .filter_map(|node| {
                let machine = self
                    .state
                    .fleet
                    .get(node)
                    .filter(|machine| machine.token.is_some())?;
                Some((node, &*machine.sent.as_ref()?.manifest))
            })
            .collect();
        let later = after_providers(&due);
        let mut batch = Batch {
            is_verification: true,
            ..Batch::default()
        };
        let (world, mut places) = (self.world(), BTreeMap::<&ServiceName, usize>::new());
        for (&node, held) in &due {
            let services: Vec<_> = held
                .services
                .keys()
                .filter(|name| self.composer.has_rollout(name))
                .collect();
            let has_failed_repair = services
                .iter()
                .any(|name| progress.rollout.has_failed_repair(name));
            if !self.gate.admits(false) || has_failed_repair {
                batch.omitted.push((node.clone(), Omission::Skipped));
            } else if later.contains(&node) {
                batch
                    .deferred
                    .insert(node.clone(), Deferral::AfterProviders);
            } else if let Some(name) = services.iter().find(|name| places.get(*name) == Some(&0)) {
                batch
                    .deferred
                    .insert(node.clone(), Deferral::LaterWave((*name).clone()));
            } else {
                for name in services {
                    let verified = progress.rollout.verified_count(name);
                    let left = places
                        .entry(name)
                        .or_insert_with(|| self.wave_size(name, verified));
                    *left = left.saturating_sub(1);
                }
                self.add_send(world, node, &mut batch);
            }
        }
        if due.is_empty() {
            Steps::new()
        } else {
            self.batch_steps(batch)
        }
    }

    /// Whether the sends to `node` have verified the services that the push concerns, and no failure remains there.
    fn has_verified_subjects(&self, node: &NodeName) -> bool {
        let scope = &self.inputs.deploy.scope;
        let left = self.progress.verification.unverified.get(node);
        let machine = self.state.fleet.get(node);
        let is_needed = |name| scope.concerns(name) || self.has_untested_login(node, name);
        scope.has_subjects()
            && left.is_some_and(|left| !left.iter().any(is_needed))
            && machine.is_some_and(|machine| machine.unwell.is_no())
    }
}

/// The machines that use a provider on another one. None if that is all of them, which are then in a cycle.
fn after_providers<'a>(due: &BTreeMap<&'a NodeName, &Release>) -> BTreeSet<&'a NodeName> {
    let later = due.iter().filter(|(node, held)| {
        let bindings = held
            .services
            .values()
            .flat_map(|service| service.bindings.values());
        let mut providers = bindings.flat_map(|bound| &bound.nodes);
        providers.any(|other| other != **node && due.contains_key(other))
    });
    let later: BTreeSet<&NodeName> = later.map(|(node, _)| *node).collect();
    Some(later)
        .filter(|later| later.len() < due.len())
        .unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::compose::sample::{Sample, bound, with};

    fn waves(sample: &Sample) -> String {
        let held = sample.fleet.iter();
        let mut due: BTreeMap<_, _> = held
            .filter_map(|(node, machine)| Some((node, &*machine.sent.as_ref()?.manifest)))
            .collect();
        let mut waves = Vec::new();
        while !due.is_empty() {
            let later = after_providers(&due);
            waves.push(
                due.extract_if(.., |node, _| !later.contains(node))
                    .map(|(node, _)| node.as_str())
                    .collect::<Vec<_>>()
                    .join(" "),
            );
        }
        waves.join(", ")
    }

    #[test]
    fn machines_of_providers_are_contacted_before_those_of_their_consumers() {
        let sample = Sample::of(&[])
            .sent("m0", vec![("web", bound("billing:1@m1"))])
            .sent(
                "m1",
                vec![
                    ("billing", bound("broker:1@m2")),
                    ("x", bound("billing:1@m1")),
                ],
            )
            .sent("m2", vec![("broker", with("billing:1"))])
            .sent("m3", vec![("other", bound("gone:1@m9"))]);
        assert_eq!(waves(&sample), "m2 m3, m1, m0");
    }

    #[test]
    fn machines_in_binding_cycle_are_contacted_together() {
        let sample = Sample::of(&[])
            .sent("m0", vec![("a", bound("b:1@m1"))])
            .sent("m1", vec![("b", bound("a:1@m0"))])
            .sent("m2", vec![("c", with(""))]);
        assert_eq!(waves(&sample), "m2, m0 m1");
    }
}
