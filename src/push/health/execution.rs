//! Runs the health tests of a push, and records their findings. A failure stays stored until a test or a send clears it.

use std::cell::LazyCell;
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use super::orders::dns_remedy;
use super::scope::Scope;
use super::selection::is_retained;
use super::steps::Watch;
use crate::delivery::traffic::health::{HealthFailures, HealthTest};
use crate::delivery::{Failure, StepKind, failure};
use crate::push::batch::Send;
use crate::push::failures::{Failures, Problem};
use crate::push::inputs::Inputs;
use crate::push::progress::Progress;
use crate::push::restarts::inputs;
use crate::push::rollout::deployments::describe;
use crate::push::run::Run;
use crate::push::stored_state::StoredState;
use crate::push::subjects::Subjects;
use crate::state::deployment::{Halt, RestartHalt};
use crate::store::StoreError;
use crate::types::{NodeName, ServiceName, Severity};

/// The pause between the tests of a soak. A process counts as unhealthy for twice as long after a crash.
const SOAK_INTERVAL: Duration = Duration::from_secs(5);
/// The number of different targets that are remembered for one machine.
const MAX_FAILED_PUSHES: usize = 32;
const INTERRUPT_INTERVAL: Duration = Duration::from_millis(250);

pub(in crate::push) struct HealthTests<'a, 's> {
    pub inputs: &'a Inputs<'a>,
    pub state: &'a mut StoredState<'s>,
    pub progress: &'a mut Progress,
}

impl<'a> Run<'a> {
    pub fn health(&mut self) -> HealthTests<'_, 'a> {
        HealthTests {
            inputs: self.inputs,
            state: &mut self.state,
            progress: &mut self.progress,
        }
    }
}

impl HealthTests<'_, '_> {
    /// Tests the earlier waves of a service, repeatedly during a soak. A failure halts its rollout.
    pub fn watch(&mut self, watch: &Watch) -> Result<(), StoreError> {
        let (control, soak) = (
            self.inputs.traffic_control(self.state),
            watch.soak.unwrap_or_default(),
        );
        if !soak.is_zero() && !self.inputs.remote.machines.is_dry_run() {
            let nodes = watch
                .nodes
                .iter()
                .map(NodeName::as_str)
                .collect::<Vec<_>>()
                .join(", ");
            self.inputs.remark(format!(
                "soaking {} on {nodes} for {} s",
                watch.service,
                soak.as_secs()
            ));
        }
        self.state.before_contact()?;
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
                if self.inputs.gate.is_shut() {
                    return Ok(());
                }
                self.inputs.remote.machines.sleep(INTERRUPT_INTERVAL);
                slept += INTERRUPT_INTERVAL;
            }
        };
        if findings.is_empty() {
            self.record_pass(watch)
        } else {
            self.halt_unhealthy(watch, &findings)
        }
        self.record_findings(findings)?;
        self.state.commit(Vec::new())
    }

    fn record_pass(&mut self, watch: &Watch) {
        let name = &watch.service;
        self.progress.rollout.record_passed_test(name, &watch.nodes);
        self.progress
            .health
            .checked
            .extend(watch.nodes.iter().map(|node| (node.clone(), name.clone())));
        if watch.soak.is_some() {
            self.state.edit_deployment(name, |deployment| {
                deployment.soaked.extend(watch.on_trial.iter().cloned())
            });
        }
    }

    fn halt_unhealthy(&mut self, watch: &Watch, findings: &HealthFailures) {
        let name = &watch.service;
        // A test that could not run says nothing about the version.
        let Some(((node, _), failure)) = findings
            .iter()
            .min_by_key(|(_, failure)| failure.step.kind != StepKind::Check)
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
        self.progress
            .rollout
            .record_failed_test(self.state, name, watch.on_trial.is_empty());
        self.state.edit_deployment(name, |deployment| {
            if watch.on_trial.is_empty() {
                deployment.restart_halt = inputs.map(|inputs| RestartHalt { halt, inputs })
            } else {
                deployment.halt = Some(halt);
                deployment.is_reverted = failure.step.kind == StepKind::Check;
            }
        });
    }

    /// Notes the web services that `sends` change. Routes are stored, so that the next push tests them if this one ends early.
    pub fn expect_tests(&mut self, sends: &[Send]) {
        for send in sends {
            for name in send.bundle.manifest.services.keys() {
                let mesh = self.inputs.mesh;
                let web_service = match mesh.route(name) {
                    Some(route) => &route.service,
                    None if mesh.application(name).web.is_some() => name,
                    None => continue,
                };
                if !send.changes(name) {
                    continue;
                }
                self.progress
                    .health
                    .changed_web_services
                    .insert((send.node().clone(), web_service.clone()));
                if mesh.route(name).is_some() {
                    let route = (send.node().clone(), name.clone());
                    self.state
                        .edit_health(|records| _ = records.untested_routes.insert(route));
                }
            }
        }
        self.forget_unassigned_routes();
    }

    pub fn forget_unassigned_routes(&mut self) {
        let mesh = self.inputs.mesh;
        self.state.edit_health(|records| {
            records.untested_routes = records.due_routes(mesh).cloned().collect();
        });
    }

    pub fn final_test(&mut self, subjects: &Subjects, test: &HealthTest) -> Result<(), StoreError> {
        self.state.before_contact()?;
        let report = self.inputs.traffic_control(self.state).health_report(test);
        for mut finding in report.findings {
            // These faults are not the work of this push, and must not fail a rollback.
            finding.severity = Severity::Warning;
            self.inputs.note_once(finding.with_subject());
        }
        let mut findings = report.failures;
        for subject @ (node, name) in subjects
            .iter()
            .filter(|(node, _)| !self.inputs.is_on_hold(node))
        {
            let is_tested = test
                .backends
                .iter()
                .any(|backend| backend.service == *name || backend.drain.via == *name)
                || test.machines.contains_key(node);
            let failed_in = self
                .state
                .fleet
                .get(node)
                .and_then(|machine| machine.unwell.services.get(name));
            let is_new = failed_in.is_some()
                || self
                    .state
                    .deployments
                    .health
                    .untested_routes
                    .contains(subject);
            if is_new
                && is_tested
                && !findings.contains_key(subject)
                && self.inputs.mesh.route(name).is_some()
            {
                let expiry = self
                    .progress
                    .health
                    .proven_routes
                    .entry(name.clone())
                    .or_default();
                *expiry = expiry
                    .iter()
                    .chain(report.certificates.get(subject))
                    .min()
                    .cloned();
            }
            match failed_in
                .copied()
                .filter(|_| is_tested && !findings.contains_key(subject))
            {
                // No send has addressed the cause.
                Some(push) if self.inputs.remote.machines.is_dry_run() => {
                    _ = findings.insert(subject.clone(), earlier_failure(Some(name), push))
                }
                Some(_) => _ = self.state.machine(node).unwell.services.remove(name),
                None => {}
            }
        }
        self.state.edit_health(|records| {
            records.untested_routes.retain(|route @ (node, _)| {
                !subjects.contains(route) || !test.machines.contains_key(node)
            });
        });
        self.record_findings(findings)
    }

    pub fn record_findings(&mut self, mut findings: HealthFailures) -> Result<(), StoreError> {
        let push = self.state.push;
        for (node, name) in findings.keys() {
            self.state
                .machine(node)
                .unwell
                .found(Some(name.clone()), push);
        }
        self.progress.health.unhealthy.append(&mut findings);
        self.state.record_all()
    }

    /// The machines that this push found unhealthy, and those in its scope whose earlier failure it has not cleared.
    pub fn failures(&mut self) -> Result<Failures, StoreError> {
        let found = std::mem::take(&mut self.progress.health.unhealthy).into_iter();
        let mut failures: Vec<_> = found.map(|((node, _), failure)| (node, failure)).collect();
        if self.inputs.remote.machines.tests_health() && !self.inputs.gate.is_shut() {
            failures.extend(self.earlier_failures());
        }
        self.remember_targets(failures.iter().map(|(node, _)| node))?;
        let problem = |(node, mut failure): (NodeName, Failure)| {
            failure.hint = dns_remedy(&failure).or(failure.hint);
            (node, Problem::Unwell(failure.of_health_test()))
        };
        Ok(failures.into_iter().map(problem).collect())
    }

    fn earlier_failures(&self) -> Vec<(NodeName, Failure)> {
        let scope = LazyCell::new(|| Scope::new(self.inputs, self.state, self.progress));
        let first_failure = |node: &NodeName| {
            let checks = &self.state.fleet.get(node)?.unwell;
            let services = checks
                .services
                .iter()
                .filter(|(name, _)| !is_retained(self.inputs.mesh, node, name))
                .map(|(name, push)| (Some(name), *push));
            let mut all = services.chain(checks.machine.map(|push| (None, push)));
            let (service, push) = all.find(|(service, _)| scope.covers(node, *service))?;
            Some((node.clone(), earlier_failure(service, push)))
        };
        let nodes = self
            .inputs
            .mesh
            .nodes
            .keys()
            .filter(|node| !self.inputs.is_on_hold(node));
        nodes.filter_map(first_failure).collect()
    }

    fn unfinished_machines(&self) -> BTreeSet<NodeName> {
        let survey = self.state.survey(self.inputs.mesh, &self.inputs.composer);
        let unfinished = survey
            .iter()
            .filter(|(_, summary)| summary.is_behind() || !summary.waits.is_empty());
        unfinished.map(|(node, _)| node.clone()).collect()
    }

    /// Puts the `unhealthy` machines in the scope of later pushes with the same targets, until they have recovered.
    fn remember_targets<'n>(
        &mut self,
        unhealthy: impl Iterator<Item = &'n NodeName>,
    ) -> Result<(), StoreError> {
        let (mut records, targets) = (
            self.state.deployments.health.clone(),
            self.inputs.options.named.digest(),
        );
        for node in unhealthy {
            let pushes = records.failed_pushes.entry(node.clone()).or_default();
            if pushes.len() >= MAX_FAILED_PUSHES {
                pushes.pop_first();
            }
            pushes.insert(targets, self.unfinished_machines());
        }
        let is_unhealthy = |node: &NodeName| {
            self.state
                .fleet
                .get(node)
                .is_some_and(|machine| !machine.unwell.is_no())
        };
        records.failed_pushes.retain(|node, _| is_unhealthy(node));
        self.state.edit_health(|stored| *stored = records);
        self.state.commit(Vec::new())
    }
}

fn earlier_failure(service: Option<&ServiceName>, push: u64) -> Failure {
    let cause = format!("the failure in push {push} is not known to be repaired");
    Failure {
        service: service.cloned(),
        ..failure(StepKind::Check, cause)
    }
}
