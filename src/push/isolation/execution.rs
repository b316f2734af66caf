//! Records the failures of services and their restrictions, and reports both at the end of the push.

use std::collections::{BTreeMap, BTreeSet};

use super::ServiceFailure;
use super::dependents::Neighbours;
use super::outcomes::ServiceReport;
use crate::compose::schedule::Schedule;
use crate::delivery::StepKind;
use crate::push::failures::{Failures, Problem};
use crate::push::planner::Planner;
use crate::push::report::event::Event;
use crate::push::run::Run;
use crate::push::survey::Survey;
use crate::push::versions::Versions;
use crate::store::StoreError;
use crate::types::{FindingKind, NodeName, ServiceName, Severity};

pub(super) fn service_failure(problem: &Problem) -> Option<ServiceFailure> {
    let (service, step, is_of_setup) = match problem {
        Problem::Uncomposable(error) => (error.service()?.clone(), StepKind::Source, false),
        Problem::Refused(failure)
        | Problem::RolledBack { failure, .. }
        | Problem::Unwell(failure) => (
            failure.service.clone()?,
            failure.step.kind,
            failure.is_of_setup(),
        ),
        _ => return None,
    };
    Some(ServiceFailure {
        protects_files: matches!(problem, Problem::Refused(failure) if failure.step.protects_files()),
        service,
        step,
        is_of_setup,
    })
}

impl Run<'_> {
    /// Records that a send has failed, or could not be made.
    pub fn fail_send(&mut self, node: &NodeName, problem: Problem) {
        if let Some(failure) = service_failure(&problem)
            && !self.progress.round.is_verifying()
            && self.planner().can_isolate(node, &failure.service)
        {
            self.progress.isolation.due.insert(node.clone(), failure);
        }
        self.fail(node, problem);
    }

    /// Makes the next send apply the services that a rollback has failed to restore.
    pub fn record_down_services(&mut self, node: &NodeName) {
        let push = self.state.push;
        for name in self.progress.isolation.down_on(node) {
            let machine = self.state.machine(node);
            let Some(applied) = machine.holds(&name).map(|held| held.again) else {
                continue;
            };
            let due = machine.again.entry(name.clone()).or_default();
            *due = applied.saturating_add(1).max(*due);
            machine.unwell.found(Some(name), push);
        }
    }

    pub(super) fn isolate(&mut self, nodes: &BTreeSet<NodeName>) -> Result<(), StoreError> {
        let kept = self.kept_versions(nodes)?;
        let progress = &mut self.progress.isolation;
        let machines = progress.machines.edit(&mut self.state);
        let world = self.state.scheduled_world(self.inputs.mesh);
        let mut records = world.deployments.health.clone();
        for (node, failure) in &std::mem::take(&mut progress.due) {
            let is_down = progress
                .down
                .contains(&(node.clone(), failure.service.clone()));
            let isolation = machines.entry(node.clone()).or_default();
            isolation
                .failures
                .entry(failure.service.clone())
                .or_insert_with(|| failure.clone());
            if is_down && failure.step == StepKind::Load {
                isolation.dead_providers.insert(failure.service.clone());
            }
            let mut neighbours = Neighbours::new(self.inputs, &world, node, &kept);
            neighbours.restrictions = std::mem::take(&mut isolation.services);
            neighbours.isolate(failure, is_down);
            (isolation.services, isolation.continues) = (neighbours.restrictions, true);
            records
                .failed_changes
                .insert(node.clone(), neighbours.failed_changes);
        }
        drop(world);
        self.progress.round.send_again(nodes);
        self.state.edit_health(|health| *health = records);

        Ok(())
    }

    /// The versions that `nodes` run.
    pub(super) fn kept_versions(
        &mut self,
        nodes: &BTreeSet<NodeName>,
    ) -> Result<Versions, StoreError> {
        self.kept_versions_of(nodes, |_| true)
    }

    pub(super) fn kept_versions_of(
        &mut self,
        nodes: &BTreeSet<NodeName>,
        is_wanted: impl Fn(&ServiceName) -> bool,
    ) -> Result<Versions, StoreError> {
        let machines = nodes.iter().filter_map(|node| self.state.fleet.get(node));
        let notes = machines.filter_map(|machine| machine.release_notes());
        let notes = notes.flat_map(|notes| &notes.services);
        let wanted = notes.filter(|(name, _)| is_wanted(name));
        let ids = wanted.filter_map(|(_, note)| note.version).collect();
        self.state.versions(ids)
    }

    /// The report has one failure for each machine, which must not hide those of the services that were delivered.
    pub fn report_further_failures(&mut self, failures: &Failures) {
        let mut reported = BTreeSet::new();
        for (node, problem) in failures {
            if let Some(ServiceFailure { service, .. }) = service_failure(problem)
                && self.planner().is_delivered_neighbour(node, &service)
                && reported.insert((node, service))
            {
                (self.emit)(Event::Failed {
                    node: node.clone(),
                    round: self.progress.round.number(),
                    problem: problem.clone(),
                });
            }
        }
    }

    /// Describes the restrictions and lifts them, so that the report compares the machines with the whole declaration.
    /// `schedule` computes the schedule without them.
    pub fn end_isolation(
        &mut self,
        schedule: impl FnOnce(&Planner<'_>) -> Schedule,
    ) -> Result<ServiceReport, StoreError> {
        for (node, name) in &self.progress.isolation.down {
            if self
                .state
                .fleet
                .get(node)
                .is_some_and(|machine| machine.unwell.services.contains_key(name))
            {
                let text = format!("{name} on {node} is down: the rollback failed to restore it");
                self.inputs.note(
                    FindingKind::Health
                        .with(Severity::Fault, text)
                        .of(name)
                        .on(node),
                );
            }
        }
        let report = self.service_report()?;
        let machines = &self.progress.isolation.machines;
        if !machines.is_empty() {
            let mut finished: Vec<_> = machines.keys().cloned().collect();
            finished.retain(|node| !self.planner().has_unsent_change(node));
            self.progress
                .isolation
                .machines
                .edit(&mut self.state)
                .clear();
            let schedule = schedule(&self.planner());
            self.state.set_schedule(schedule, Survey::new());
            self.mark_rolled_back(&finished);
        }
        self.forget_ended_changes();
        self.state.record_all()?;
        self.state.commit(Vec::new())?;
        Ok(report)
    }

    /// Only the failed changes are left on `nodes`, so a push to other machines must not try them again.
    fn mark_rolled_back(&mut self, nodes: &[NodeName]) {
        let world = self.state.scheduled_world(self.inputs.mesh);
        let mut releases = BTreeMap::new();
        for node in nodes {
            if let Some(Problem::RolledBack { .. }) = self.progress.failed.get(node)
                && let Ok((release, _)) = self.inputs.composer.release(&world, node)
                && world
                    .machine(node)
                    .sent
                    .as_ref()
                    .is_some_and(|sent| *sent.manifest != release)
            {
                releases.insert(node, release.digest());
            }
        }
        drop(world);
        for (node, digest) in releases {
            self.state.machine(node).rolled_back = Some(digest);
        }
    }

    /// A change that has succeeded, or was withdrawn, may come again with other companions.
    fn forget_ended_changes(&mut self) {
        let mut records = self.state.deployments.health.failed_changes.clone();
        if records.is_empty() {
            return;
        }
        let survey = self.state.survey(self.inputs.mesh, &self.inputs.composer);
        records.retain(|node, failed| {
            let is_behind = survey.get(node).is_some_and(|summary| summary.is_behind());
            failed.retain(|name, _| is_behind || self.inputs.keeping.holds_version(name));
            !failed.is_empty()
        });
        self.state
            .edit_health(|health| health.failed_changes = records);
    }
}
