//! Records the verification of named machines, which checks their files, grant lists and services, and repairs drift.

use std::collections::BTreeSet;

use crate::delivery::{Outcome, SendRequest, StepKind};
use crate::push::failures::Problem;
use crate::push::report::event::Event;
use crate::push::rounds::outcome::{emptied, mark_refused};
use crate::push::rounds::send::attempt_of;
use crate::push::run::Run;
use crate::types::{NodeName, ServiceName};

impl Run<'_> {
    /// Records the services that a send did not verify, unless an earlier send of this push did.
    pub fn leave_unverified(&mut self, node: &NodeName, left: BTreeSet<ServiceName>) {
        match self.progress.verification.unverified.get_mut(node) {
            Some(before) => before.retain(|service| left.contains(service)),
            None => {
                self.progress
                    .verification
                    .unverified
                    .insert(node.clone(), left);
            }
        }
    }

    pub fn count_verification(&mut self, request: &SendRequest) {
        self.progress
            .contacted
            .insert(request.target.node.name.clone());
        for name in request.bundle.manifest.services.keys() {
            self.progress.rollout.count_verification(name);
        }
    }

    /// Notes the services that a failed verification may have left stopped.
    fn record_failed_repairs(&mut self, request: &SendRequest, outcome: &Outcome) {
        for name in request.bundle.manifest.services.keys() {
            let has_failed = match outcome {
                Outcome::Refused(failure) => {
                    matches!(failure.step.kind, StepKind::Apply | StepKind::Check)
                        && failure.service.as_ref() == Some(name)
                }
                Outcome::Uncertain(_) | Outcome::RolledBack { .. } => true,
                _ => false,
            };
            if has_failed {
                self.progress.rollout.record_failed_repair(name);
            }
        }
    }

    /// Clears the failures that a verification would have found. It does not test the certificate of a route.
    fn clear_failed_checks(&mut self, node: &NodeName) {
        let known = self.state.fleet.get(node);
        if known.is_some_and(|machine| !machine.unwell.is_no()) {
            let is_route = |name: &ServiceName| self.inputs.mesh.route(name).is_some();
            self.state.machine(node).unwell.leave(true, is_route);
        }
    }

    /// Marks the machine as uncertain, so that the next push queries it.
    fn mark_uncertain(&mut self, node: &NodeName, request: &SendRequest) {
        self.state.machine(node).attempt = Some(attempt_of(request));
    }

    /// Records the outcome of a verification.
    pub fn record_verification(
        &mut self,
        node: &NodeName,
        request: &SendRequest,
        outcome: Outcome,
    ) {
        self.record_failed_repairs(request, &outcome);
        match outcome {
            Outcome::Applied(applied) => {
                self.clear_failed_checks(node);
                self.record_applied(request, &applied);
                for name in request.bundle.manifest.services.keys() {
                    self.progress.health.record_check(node, name);
                }
                if applied.has_mended() {
                    self.progress.repaired.insert(node.clone());
                }
                (self.emit)(Event::Contacted {
                    node: node.clone(),
                    applied,
                });
            }
            Outcome::KeptBack => self.record_skipped(node),
            Outcome::NotReached(failure) => self.fail(node, Problem::NotReached(failure)),
            Outcome::Refused(failure) => {
                let problem = match failure.step.kind {
                    StepKind::Start | StepKind::Lock | StepKind::Source | StepKind::Unpack => {
                        Problem::Refused(failure)
                    }
                    _ => {
                        let push = self.state.push;
                        let failed_checks = &mut self.state.machine(node).unwell;
                        failed_checks.found(failure.service.clone(), push);
                        Problem::Unwell(failure)
                    }
                };
                self.fail(node, problem);
            }
            Outcome::Fenced { held: None, .. } if self.progress.emptied.insert(node.clone()) => {
                if let Some(problem) = self.refuse_resend(node) {
                    return self.fail(node, problem);
                }
                let machine = self.state.machine(node);
                *machine = emptied(machine, request);
                (self.emit)(Event::Emptied { node: node.clone() });
            }
            Outcome::Fenced { held, log } => {
                self.mark_uncertain(node, request);
                mark_refused(self.state.machine(node));
                let problem = self.fenced(node, held, log);
                self.fail(node, problem);
            }
            Outcome::RolledBack { failure, .. } => {
                // The machine had a different release, so this one was applied and failed. Do not flush it again.
                self.mark_uncertain(node, request);
                self.state.machine(node).rolled_back = Some(request.bundle.digest);
                self.fail(node, Problem::Uncertain(failure));
            }
            Outcome::Uncertain(failure) => {
                self.mark_uncertain(node, request);
                self.fail(node, Problem::Uncertain(failure));
            }
        }
    }
}
