//! Runs the health tests of a push, and records their findings.

use std::time::{Duration, Instant};

use super::health::Subjects;
use super::planner::Watch;
use super::report::Problem;
use super::restarts::inputs;
use super::rollouts::describe;
use super::run::Run;
use crate::delivery::FailedStep;
use crate::delivery::traffic::health::{Fact, Findings, HealthTest};
use crate::state::deployment::{Halt, RestartHalt};
use crate::store::StoreError;
use crate::types::NodeName;

/// The pause between the tests of a soak. A process counts as unhealthy for twice as long after a crash.
const SOAK_INTERVAL: Duration = Duration::from_secs(5);
const INTERRUPT_INTERVAL: Duration = Duration::from_millis(250);

impl Run<'_> {
    /// Tests the earlier waves of a service, repeatedly during a soak. A failure halts its rollout.
    pub(super) fn watch(&mut self, watch: &Watch) -> Result<(), StoreError> {
        let (control, soak) = (self.traffic_control(), watch.soak.unwrap_or_default());
        if !soak.is_zero() {
            let nodes = Vec::from_iter(watch.nodes.iter().map(NodeName::as_str)).join(", ");
            self.note(format!(
                "soaking {} on {nodes} for {} s",
                watch.service,
                soak.as_secs()
            ));
        }
        self.store_push_number()?;
        self.store.idle();
        // Simulated machines need no real time.
        let (started, mut slept) = (Instant::now(), Duration::ZERO);
        let findings = loop {
            let is_last = started.elapsed().max(slept) >= soak;
            let mut findings = control.test_health(&watch.test);
            // A broken balancer must not block a fix. The final test reports it.
            findings.retain(|(_, service), _| *service == watch.service);
            if is_last || !findings.is_empty() {
                break findings;
            }
            let next = soak.min(started.elapsed().max(slept) + SOAK_INTERVAL);
            while started.elapsed().max(slept) < next {
                if self.gate.is_shut() {
                    return Ok(());
                }
                self.machines.sleep(INTERRUPT_INTERVAL);
                slept += INTERRUPT_INTERVAL;
            }
        };
        match findings.is_empty() {
            true => self.record_pass(watch),
            false => self.halt_unhealthy(watch, &findings),
        }
        self.record_findings(findings)?;
        self.commit(Vec::new())
    }

    fn record_pass(&mut self, watch: &Watch) {
        let name = &watch.service;
        self.progress
            .service(name)
            .tested
            .extend(watch.nodes.iter().cloned());
        self.progress
            .observed
            .checked
            .extend(watch.nodes.iter().map(|node| (node.clone(), name.clone())));
        if watch.soak.is_some() {
            self.edit_deployment(name, |deployment| {
                deployment.soaked.extend(watch.on_trial.iter().cloned())
            });
        }
    }

    fn halt_unhealthy(&mut self, watch: &Watch, findings: &Findings) {
        let name = &watch.service;
        // A test that could not run says nothing about the version.
        let Some(((node, _), failure)) = findings
            .iter()
            .min_by_key(|(_, failure)| failure.step != FailedStep::Check)
        else {
            return;
        };
        let halt = Halt {
            push: self.state.push,
            node: node.clone(),
            cause: describe(&failure.clone().of_health_test()),
        };
        let held = self
            .state
            .fleet
            .get(node)
            .and_then(|machine| machine.holds(name));
        let inputs = held.map(|held| inputs(name, held));
        self.progress.service(name).has_failed_restart |= watch.on_trial.is_empty();
        self.progress.service(name).waved.clear();
        self.edit_deployment(name, |deployment| match watch.on_trial.is_empty() {
            true => deployment.restart_halt = inputs.map(|inputs| RestartHalt { halt, inputs }),
            false => {
                deployment.halt = Some(halt);
                deployment.is_reverted = failure.step == FailedStep::Check;
            }
        });
    }

    pub(super) fn final_test(
        &mut self,
        subjects: &Subjects,
        test: &HealthTest,
    ) -> Result<(), StoreError> {
        self.progress.has_final_test = true;
        self.store_push_number()?;
        self.store.idle();
        let findings = self
            .traffic_control()
            .test_health_with(test, &mut |node, via, fact| {
                if let Fact::NoTraffic(cause) = fact {
                    self.note(format!("{via} on {node}: {cause}"));
                }
            });
        for (node, name) in subjects
            .iter()
            .filter(|subject| !findings.contains_key(subject))
        {
            let is_tested = test.backends.iter().any(|backend| backend.service == *name)
                || test.machines.contains_key(node);
            let is_marked = self
                .state
                .fleet
                .get(node)
                .is_some_and(|machine| machine.unwell.services.contains_key(name));
            if is_tested && is_marked && !self.planner().is_on_hold(node) {
                self.machine(node).unwell.services.remove(name);
            }
        }
        self.record_findings(findings)
    }

    fn record_findings(&mut self, mut findings: Findings) -> Result<(), StoreError> {
        let push = self.state.push;
        for (node, name) in findings.keys() {
            self.machine(node).unwell.found(Some(name.clone()), push);
        }
        self.progress.unhealthy.append(&mut findings);
        self.record_all()
    }

    /// Fails the unhealthy machines. That comes last, because a machine that has failed gets no further send.
    pub(super) fn fail_unhealthy(&mut self) {
        for ((node, _), failure) in std::mem::take(&mut self.progress.unhealthy) {
            if !self.progress.failed.contains_key(&node) {
                self.fail(&node, Problem::Unwell(failure.of_health_test()));
            }
        }
    }
}
