//! Verifies named machines: checks their files, grant lists and services, and repairs drift. A send verifies all files
//! but checks only the services that changed, so a machine is skipped only if this push's sends covered everything.
//!
//! Providers come first, so that a consumer is not reapplied just because its provider lost its grant list. A repair may
//! run `apply`, so the machines of a service with `rollout` are verified in its waves.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::event::Event;
use super::outcome::{emptied, mark_refused};
use super::report::Problem;
use super::run::Run;
use super::{Named, PushError};
use crate::delivery::{Dispatch, FailedStep, Outcome, SendRequest};
use crate::state::Release;
use crate::state::bundle::Bundle;
use crate::state::health::FailedChecks;
use crate::state::location::Location;
use crate::state::sent::Attempt;
use crate::types::{NodeName, ServiceName};

impl Run<'_> {
    /// Records the services that a send did not verify, unless an earlier send of this push did.
    pub(super) fn leave_unverified(&mut self, node: &NodeName, left: BTreeSet<ServiceName>) {
        match self.unverified.get_mut(node) {
            Some(before) => before.retain(|service| left.contains(service)),
            None => {
                self.unverified.insert(node.clone(), left);
            }
        }
    }

    /// Whether this push's sends left any part of `node` unverified.
    fn is_unverified(&self, node: &NodeName) -> bool {
        let left = self.unverified.get(node);
        left.is_none_or(|left| !left.is_empty())
    }

    /// Verifies the named machines that this push's sends have not fully verified.
    pub(super) fn verify_named(&mut self, couriers: &mut dyn Dispatch) -> Result<(), PushError> {
        let Named::Nodes(named) = &self.options.named else {
            return Ok(());
        };
        let due = named.iter().filter(|node| {
            let is_known = self
                .state
                .fleet
                .get(*node)
                .is_some_and(|m| m.sent.is_some());
            // Without a release, all of the machine's services are waiting.
            is_known
                && self.is_unverified(node)
                && !self.contacted.contains(*node)
                && !self.is_on_hold(node)
        });
        let due: BTreeSet<NodeName> = due.cloned().collect();
        let mut composed: Vec<(NodeName, Bundle)> = Vec::new();
        for (node, evaluation) in self.evaluate_all(&due) {
            if evaluation.is_behind() {
                continue; // it failed, or the rounds ran out before it
            }
            if !self.gate.admits(false) {
                self.skipped.insert(node);
            } else if let Ok(composition) = evaluation.composition {
                composed.push((node, composition.bundle));
            }
        }
        self.load_kept_contents(&mut composed)?;
        let groups = providers_first(
            composed
                .iter()
                .map(|(node, bundle)| (node.clone(), Arc::clone(&bundle.manifest)))
                .collect(),
        );
        let mut composed: BTreeMap<NodeName, Bundle> = composed.into_iter().collect();
        for mut group in groups {
            while !group.is_empty() {
                let mut requests = Vec::new();
                for node in self.take_repair_wave(&mut group, &composed) {
                    let known = self.state.fleet.get(&node);
                    let token = known.and_then(|machine| machine.token);
                    if let (Some(bundle), Some(token)) = (composed.remove(&node), token) {
                        requests.push(self.request(&node, bundle, token)?);
                    }
                    self.contacted.insert(node);
                }
                self.dispatch(requests, couriers, Self::record_verification)?;
            }
        }
        Ok(())
    }

    /// Takes the machines of `group` that fit into the next wave of each of their services. Skips the machines of a
    /// service whose repair has failed.
    fn take_repair_wave(
        &mut self,
        group: &mut BTreeSet<NodeName>,
        bundles: &BTreeMap<NodeName, Bundle>,
    ) -> Vec<NodeName> {
        let mut wave = Vec::new();
        let mut places: BTreeMap<&ServiceName, usize> = BTreeMap::new();
        for node in std::mem::take(group) {
            let services = bundles
                .get(&node)
                .into_iter()
                .flat_map(|bundle| bundle.manifest.services.keys());
            let services: Vec<&ServiceName> =
                services.filter(|name| self.has_rollout(name)).collect();
            if services
                .iter()
                .any(|name| self.failed_repairs.contains(*name))
            {
                self.skipped.insert(node);
            } else if services.iter().any(|name| places.get(name) == Some(&0)) {
                group.insert(node);
            } else {
                for name in services {
                    let verified = self.verified.get(name).copied().unwrap_or(0);
                    let left = places
                        .entry(name)
                        .or_insert_with(|| self.wave_size(name, verified));
                    *left = left.saturating_sub(1);
                    self.verified
                        .insert(name.clone(), verified.saturating_add(1));
                }
                wave.push(node);
            }
        }
        wave
    }

    /// Notes the services that a failed verification may have left stopped.
    fn record_failed_repairs(&mut self, request: &SendRequest, outcome: &Outcome) {
        match outcome {
            Outcome::Refused(failure)
                if matches!(failure.step, FailedStep::Apply | FailedStep::Check) =>
            {
                self.failed_repairs.extend(failure.service.clone());
            }
            Outcome::Uncertain(_) | Outcome::RolledBack { .. } => {
                self.failed_repairs
                    .extend(request.bundle.manifest.services.keys().cloned());
            }
            _ => {}
        }
    }

    /// Clears the machine's failed checks, avoiding a store write if there are none.
    fn clear_failed_checks(&mut self, node: &NodeName) {
        let known = self.state.fleet.get(node);
        if known.is_some_and(|machine| !machine.unwell.is_no()) {
            self.machine(node).unwell = FailedChecks::no();
        }
    }

    /// Marks the machine as uncertain, so that the next push queries it.
    fn mark_uncertain(&mut self, node: &NodeName, request: &SendRequest) {
        self.machine(node).attempt = Some(Attempt {
            token: request.token,
            manifest: Arc::clone(&request.bundle.manifest),
            at: Some(Location::of(&request.target.node)),
            is_refused: false,
        });
    }

    /// Records the outcome of a verification.
    fn record_verification(&mut self, node: &NodeName, request: &SendRequest, outcome: Outcome) {
        self.record_failed_repairs(request, &outcome);
        match outcome {
            Outcome::Applied(applied) => {
                self.clear_failed_checks(node);
                if applied.has_mended() {
                    self.repaired.insert(node.clone());
                }
                (self.emit)(Event::Contacted {
                    node: node.clone(),
                    applied,
                });
            }
            Outcome::KeptBack => self.record_skipped(node),
            Outcome::NotReached(failure) => self.fail(node, Problem::NotReached(failure)),
            Outcome::Refused(failure) => {
                let problem = match failure.step {
                    FailedStep::Start
                    | FailedStep::Lock
                    | FailedStep::Source
                    | FailedStep::Unpack => Problem::Refused(failure),
                    _ => {
                        let push = self.state.push;
                        let failed_checks = &mut self.machine(node).unwell;
                        failed_checks.found(failure.service.clone(), push);
                        Problem::Unwell(failure)
                    }
                };
                self.fail(node, problem);
            }
            Outcome::Fenced { held: None, .. } if self.emptied.insert(node.clone()) => {
                let machine = self.machine(node);
                *machine = emptied(machine, request);
                (self.emit)(Event::Emptied { node: node.clone() });
            }
            Outcome::Fenced { held, log } => {
                self.mark_uncertain(node, request);
                mark_refused(self.machine(node));
                let problem = self.fenced(node, held, log);
                self.fail(node, problem);
            }
            Outcome::RolledBack { failure, .. } => {
                // The machine had a different release, so this one was applied and failed. Do not flush it again.
                self.mark_uncertain(node, request);
                self.machine(node).rolled_back = Some(request.bundle.digest);
                self.fail(node, Problem::Uncertain(failure));
            }
            Outcome::Uncertain(failure) => {
                self.mark_uncertain(node, request);
                self.fail(node, Problem::Uncertain(failure));
            }
        }
    }
}

/// Groups machines into waves, providers before consumers. Machines in a cycle share a wave.
fn providers_first(mut left: BTreeMap<NodeName, Arc<Release>>) -> Vec<BTreeSet<NodeName>> {
    let mut waves = Vec::new();
    while !left.is_empty() {
        let comes_later = |node: &NodeName, held: &Release| {
            let bindings = held.services.values().flat_map(|s| s.bindings.values());
            let mut providers = bindings.flat_map(|bound| &bound.nodes);
            providers.any(|other| other != node && left.contains_key(other))
        };
        let mut wave: BTreeSet<NodeName> = left
            .iter()
            .filter(|(node, held)| !comes_later(node, held))
            .map(|(node, _)| node.clone())
            .collect();
        if wave.is_empty() {
            wave = left.keys().cloned().collect();
        }
        left.retain(|node, _| !wave.contains(node));
        waves.push(wave);
    }
    waves
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::compose::sample::{Sample, bound, with};

    fn waves(sample: &Sample) -> String {
        let held = sample.fleet.iter();
        let held = held.filter_map(|(node, machine)| {
            let sent = machine.sent.as_ref()?;
            Some((node.clone(), Arc::clone(&sent.manifest)))
        });
        let waves = providers_first(held.collect()).into_iter().map(|wave| {
            let names: Vec<&str> = wave.iter().map(NodeName::as_str).collect();
            names.join(" ")
        });
        waves.collect::<Vec<_>>().join(", ")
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
