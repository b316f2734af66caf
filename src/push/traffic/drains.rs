//! Stores drains, and returns machines to their balancers. A drain stays stored until every balancer has ended it.

use std::collections::{BTreeMap, BTreeSet};

use super::hook::{BatchHook, SendLog};
use crate::delivery::traffic::health::HealthTest;
use crate::delivery::traffic::{Member, TrafficControl};
use crate::delivery::{Outcome, SendRequest, StepKind, Target, failure};
use crate::mesh::drain::Drain;
use crate::push::failures::{Failures, Problem};
use crate::push::health::selection::is_retained;
use crate::push::inputs::Inputs;
use crate::push::progress::Progress;
use crate::push::run::Run;
use crate::push::stored_state::StoredState;
use crate::state::drains::{OpenDrain, OpenDrains};
use crate::store::StoreError;
use crate::types::{FindingKind, NodeName, ServiceName};

fn find(drains: &OpenDrains, node: &NodeName, service: &ServiceName) -> Option<OpenDrain> {
    drains.get(node)?.get(service).cloned()
}

fn names(targets: &[Target]) -> BTreeSet<NodeName> {
    targets.iter().map(|one| one.node.name.clone()).collect()
}

/// Whether the send proves that `service` works. A rollback ends with the old version's check, and a send that was
/// refused has changed nothing, unless it was a repair.
fn is_healthy(
    request: &SendRequest,
    log: &SendLog,
    service: &ServiceName,
    was_drained: bool,
) -> bool {
    let base = request.base.as_ref();
    let is_repair = base.is_some_and(|base| base.digest() == request.bundle.digest);
    match &log.outcome {
        Some(Outcome::Applied(_)) => log.disturbed.contains(service),
        Some(Outcome::RolledBack { .. }) => !was_drained,
        Some(Outcome::Refused(_)) => !was_drained && (log.is_vetoed || !is_repair),
        _ => false,
    }
}

pub(in crate::push) struct Drains<'a, 's> {
    pub inputs: &'a Inputs<'a>,
    pub state: &'a mut StoredState<'s>,
    pub progress: &'a mut Progress,
}

impl<'a> Run<'a> {
    pub fn drains(&mut self) -> Drains<'_, 'a> {
        Drains {
            inputs: self.inputs,
            state: &mut self.state,
            progress: &mut self.progress,
        }
    }
}

impl Drains<'_, '_> {
    pub(super) fn add_drain(
        &mut self,
        node: &NodeName,
        service: &ServiceName,
        drain: &Drain,
        balancers: &[Target],
    ) {
        let (drain, mut balancers) = (drain.clone(), names(balancers));
        let earlier = find(&self.state.deployments.drains, node, service);
        balancers.extend(earlier.into_iter().flat_map(|open| open.balancers));
        self.state
            .set_drain(node, service, OpenDrain { drain, balancers });
    }

    /// Stores every drain that the batch may start.
    pub fn open_drains(&mut self, hook: &BatchHook) -> Result<(), StoreError> {
        for (node, tasks) in &hook.tasks {
            for (service, task) in tasks.drains.iter().filter(|(_, task)| !task.is_last) {
                self.add_drain(node, service, &task.drain, &task.balancers);
            }
        }
        self.state.commit(Vec::new())
    }

    /// Returns the machines of a finished batch that work. `earlier` has the drains from before the batch.
    pub fn close_drains(
        &mut self,
        batch: &[SendRequest],
        hook: &BatchHook,
        earlier: &OpenDrains,
    ) -> Result<(), StoreError> {
        for request in batch {
            let node = &request.target.node.name;
            let (Some(tasks), mut log) = (hook.tasks.get(node), hook.take_log(node)) else {
                continue;
            };
            let notes = log.notes.iter().map(|note| FindingKind::Route.note(note));
            for found in notes.chain(log.warnings.iter().cloned()) {
                self.inputs.note(found.on(node).with_subject());
            }
            for drain in tasks.reloads.iter().filter(|drain| !drain.is_managed()) {
                if log.disturbed.contains(&drain.via) {
                    hook.control.after_reload(drain, &request.target);
                }
            }
            let is_applied = matches!(log.outcome, Some(Outcome::Applied(_)));
            for (service, task) in &tasks.drains {
                let earlier = find(earlier, node, service);
                let is_healthy = is_healthy(request, &log, service, earlier.is_some())
                    && !self.progress.isolation.is_down(node, service);
                let mut balancers = log.disabled.remove(service).unwrap_or_default();
                balancers.extend(earlier.into_iter().flat_map(|open| open.balancers));
                let drain = task.drain.clone();
                let mut open = OpenDrain { drain, balancers };
                if is_applied && task.is_leaving {
                    open.balancers.clear();
                } else if is_healthy {
                    // The end of the push tries again, and reports the failure.
                    let _ = self.enable(&hook.control, node, service, &mut open);
                }
                self.state.set_drain(node, service, open);
            }
            if is_applied {
                self.enable_started(&hook.control, request);
            }
        }
        self.state.commit(Vec::new())
    }

    /// Ends the drain from an earlier removal of each service that `request` started.
    fn enable_started(&mut self, control: &TrafficControl, request: &SendRequest) {
        let (node, mesh) = (&request.target.node.name, self.inputs.mesh);
        for service in request.bundle.manifest.services.keys() {
            let base = request.base.as_ref();
            if let Some(drain) = mesh.drain(service).cloned()
                && base.is_none_or(|base| !base.services.contains_key(service))
            {
                let balancers = names(&self.inputs.holders(&self.state.fleet, &drain.via));
                let mut open = OpenDrain { drain, balancers };
                let _ = self.enable(control, node, service, &mut open);
                self.state.set_drain(node, service, open);
            }
        }
    }

    /// Returns each machine that is still drained and passes its check. The result has the causes for the others.
    pub fn end_all(&mut self) -> Result<Vec<(NodeName, String)>, StoreError> {
        let mut causes = Vec::new();
        for node in self
            .state
            .deployments
            .drains
            .keys()
            .cloned()
            .collect::<Vec<_>>()
        {
            causes.extend(
                self.end_drains_of(&node)?
                    .into_iter()
                    .map(|cause| (node.clone(), cause)),
            );
        }
        Ok(causes)
    }

    /// The last attempt of a push to return machines. Those that stay drained fail.
    pub fn finish(&mut self) -> Result<Failures, StoreError> {
        let mut failures = Failures::new();
        for (node, cause) in self.end_all()? {
            let has_failed = self.progress.failed.contains_key(&node)
                || failures.iter().any(|(other, _)| *other == node);
            if has_failed {
                self.inputs.note(
                    FindingKind::Route
                        .warning(format!("{node}: {cause}"))
                        .on(&node),
                )
            } else {
                failures.push((node, Problem::Unwell(failure(StepKind::Switch, cause))))
            }
        }
        Ok(failures)
    }

    /// Asks the balancers of `services` for their active servers.
    pub fn list_servers(&mut self, services: BTreeMap<ServiceName, (Drain, Vec<Target>)>) {
        let control = self.inputs.traffic_control(self.state);
        for (name, (drain, balancers)) in services {
            let answers = control.active_servers(&drain, &balancers).into_values();
            self.progress
                .traffic
                .servers
                .insert(name, answers.flatten().collect());
        }
    }

    /// Returns the causes for the services that stay drained.
    pub fn end_drains_of(&mut self, node: &NodeName) -> Result<Vec<String>, StoreError> {
        let Some(services) = self.state.deployments.drains.get(node).cloned() else {
            return Ok(Vec::new());
        };
        self.state.store_push_number()?;
        let (control, mut causes) = (self.inputs.traffic_control(self.state), Vec::new());
        for (service, mut open) in services {
            let result = self.end_drain(&control, node, &service, &mut open);
            self.state.set_drain(node, &service, open);
            causes.extend(
                result
                    .err()
                    .map(|cause| format!("{service} stays drained: {cause}")),
            );
        }
        self.state.commit(Vec::new()).map(|()| causes)
    }

    fn end_drain(
        &mut self,
        control: &TrafficControl,
        node: &NodeName,
        service: &ServiceName,
        open: &mut OpenDrain,
    ) -> Result<(), String> {
        let recorded = self.state.fleet.get(node);
        let held = recorded.and_then(|machine| machine.holds(service));
        let (Some(machine), Some(held)) = (self.inputs.target(node), held) else {
            open.balancers.clear();
            return Ok(());
        };
        if self.inputs.is_on_hold(node)
            || open
                .balancers
                .iter()
                .all(|other| self.inputs.is_on_hold(other))
        {
            return Ok(());
        }
        if crate::compose::is_uncertain(self.inputs.mesh, &self.state.fleet, node) {
            return Err("the machine's state is unknown".to_owned());
        }
        let mut test = HealthTest::default();
        test.machines.insert(
            node.clone(),
            (
                machine,
                BTreeMap::from([(service.clone(), held.limits.check)]),
            ),
        );
        if let Some((_, found)) = control.test_health(&test).pop_first() {
            return Err(format!("its check failed: {}", found.cause));
        }
        self.enable(control, node, service, open)?;
        if open.balancers.is_empty() {
            let note = format!("{node}: returned {service} to {}", open.drain.via);
            self.inputs
                .note(FindingKind::Route.note(note).of(service).on(node));
        }
        Ok(())
    }

    /// Returns the machine to the balancers of `open`, which keeps those that failed or are on hold.
    fn enable(
        &mut self,
        control: &TrafficControl,
        node: &NodeName,
        service: &ServiceName,
        open: &mut OpenDrain,
    ) -> Result<(), String> {
        let Some(machine) = self.inputs.target(node) else {
            return Ok(());
        };
        let via = &open.drain.via;
        let mut balancers = self.inputs.holders(&self.state.fleet, via);
        balancers.retain(|balancer| open.balancers.contains(&balancer.node.name));
        open.balancers
            .retain(|balancer| self.inputs.is_on_hold(balancer));
        let member = Member {
            service,
            machine: &machine,
            drain: &open.drain,
        };
        let mut result = Ok(());
        for (balancer, answer) in control.enable(member, &balancers) {
            match answer {
                Ok(notes) => {
                    for note in notes {
                        self.inputs.note(note.of(via).on(&balancer).with_subject());
                    }
                }
                Err(error) if is_retained(self.inputs.mesh, &balancer, via) => {
                    let cause = error.cause;
                    let text = format!(
                        "failed to return {node} to the retained {via} on {balancer}: {cause}"
                    );
                    self.inputs.note_once(FindingKind::Route.warning(text));
                }
                Err(error) => {
                    let cause = error.cause;
                    result = Err(format!(
                        "failed to return it to {via} on {balancer}: {cause}"
                    ));
                    open.balancers.insert(balancer);
                }
            }
        }
        let key = (service.clone(), node.clone());
        match &result {
            Ok(()) => self.progress.traffic.unreturned.remove(&key),
            Err(cause) => self.progress.traffic.unreturned.insert(key, cause.clone()),
        };
        result
    }
}
