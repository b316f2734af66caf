//! Describes each service that was due on a machine with a failed service, at the end of the push.

use std::collections::{BTreeMap, BTreeSet};

use super::changes::{Comparison, ServiceChange};
use super::dependents::is_halted;
use super::execution::service_failure;
use super::remedies::rollback_hints;
use super::{Attempts, Cause, Isolation};
use crate::compose::World;
use crate::compose::replacements::domains::backend_of;
use crate::compose::schedule::Restriction;
use crate::mesh::is_unattended_service;
use crate::push::planner::Planner;
use crate::push::run::Run;
use crate::push::versions::Catalog;
use crate::store::StoreError;
use crate::types::{Finding, FindingKind, NodeName, ServiceName};

#[derive(Debug, Clone, Default)]
pub(crate) struct ServiceReport {
    pub outcomes: Vec<ServiceOutcome>,
    /// The warnings that `outcomes` replace in text.
    pub findings: Vec<Finding>,
    pub hints: BTreeSet<String>,
}

/// A service that was due for a change, on a machine on which a service has failed.
#[derive(Debug, Clone, serde::Serialize, schemars::JsonSchema)]
pub(crate) struct ServiceOutcome {
    /// The machine.
    pub node: NodeName,
    /// The service.
    pub service: ServiceName,
    /// The service's state after the push.
    pub state: ServiceState,
    /// The push of the version that the machine has, as in `grid status`. Null if it is not known.
    pub push: Option<u64>,
    /// The part of the service's change that has arrived.
    pub arrived: Arrival,
    /// The reason that the change has not arrived in full.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cause: Option<String>,
    /// The web service, if this is its generated route.
    #[serde(skip)]
    pub route_of: Option<ServiceName>,
}

/// The state of a service after a push.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum ServiceState {
    /// The service is installed, and has no known fault.
    Running,
    /// The service has failed its last check.
    Unhealthy,
    /// The service has stopped, and failed to start again.
    Down,
    /// The machine does not have the service.
    Absent,
}

/// The part of a change that has arrived.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Arrival {
    /// The whole change.
    All,
    /// A part, such as a new account without the new version.
    Part,
    /// No part.
    None,
}

impl Run<'_> {
    /// The restrictions must still be in force.
    pub(super) fn service_report(&mut self) -> Result<ServiceReport, StoreError> {
        let mut report = ServiceReport::default();
        let failed = self.progress.failed.iter().filter(|(node, problem)| {
            let is_settled = self
                .state
                .fleet
                .get(*node)
                .is_none_or(|machine| machine.attempt.is_none());
            let has_failed_service = service_failure(problem).is_some()
                || self.progress.isolation.machines.contains_key(*node);
            is_settled && has_failed_service && !self.inputs.remote.machines.is_dry_run()
        });
        let nodes: BTreeSet<_> = failed.map(|(node, _)| node.clone()).collect();
        for (node, isolation) in self.progress.isolation.machines.iter() {
            let warnings = self.planner().warnings(node, isolation);
            if nodes.contains(node) {
                report.findings.extend(warnings)
            } else {
                warnings
                    .into_iter()
                    .for_each(|warning| self.inputs.note(warning))
            }
        }
        if nodes.is_empty() {
            return Ok(report);
        }
        let (kept, catalog) = (self.kept_versions(&nodes)?, self.state.catalog()?);
        let mut records = self.state.deployments.health.failed_changes.clone();
        let mut outside_version = BTreeSet::new();
        let planner = self.planner();
        let world = planner.world();
        for node in &nodes {
            let comparison = Comparison {
                composer: planner.composer,
                world,
                node,
            };
            let machine = FailedMachine {
                planner: &planner,
                world,
                catalog: &catalog,
                node,
                isolation: self.progress.isolation.machines.get(node),
                changes: comparison.changes(&kept),
            };
            report.outcomes.extend(machine.outcomes());
            report.hints.extend(machine.companion_hints());
            outside_version.extend(machine.failed_outside_version());
            for (name, failed) in records.get_mut(node).into_iter().flatten() {
                failed.rollback_to = machine.rollback_target(name);
            }
        }

        drop(planner);
        let push = self.state.push;
        for name in &outside_version {
            self.state.edit_deployment(name, |deployment| {
                if deployment
                    .halt
                    .as_ref()
                    .is_some_and(|halt| halt.push == push)
                {
                    deployment.halted_outside_version = Some(push);
                }
            });
        }
        self.state
            .edit_health(|health| health.failed_changes = records);
        let world = self.state.scheduled_world(self.inputs.mesh);
        report
            .hints
            .extend(rollback_hints(&self.inputs.composer, &world));
        Ok(report)
    }
}

impl Planner<'_> {
    fn warnings(&self, node: &NodeName, isolation: &Isolation) -> Vec<Finding> {
        let (world, mut warnings) = (self.world(), Vec::new());
        for (name, (restriction, cause)) in &isolation.services {
            // Without a further send, the failure says it all.
            if (*cause == Cause::Failed && !isolation.has_sent)
                || self.is_implied(name, Some(cause))
            {
                continue;
            }
            let state = match restriction {
                Restriction::HeldVersion(_) => "keeps its previous version",
                Restriction::Frozen if world.machine(node).holds(name).is_some() => {
                    "stays unchanged"
                }
                Restriction::Frozen => "is left out",
            };
            let remedy = match cause {
                Cause::ChangedWith(other) if is_halted(world, other) => {
                    Some(format!("the next push delivers it without {other}"))
                }
                Cause::ChangedWith(other) => Some(format!("fix or revert the change of {other}")),
                _ => None,
            };
            let warning =
                FindingKind::General.warning(format!("{name} on {node} {state}, because {cause}"));
            warnings.push(warning.with_remedy(remedy).of(name).on(node));
        }
        warnings
    }

    /// A route is part of its web service, unless it has a cause of its own.
    fn is_implied(&self, name: &ServiceName, cause: Option<&Cause>) -> bool {
        self.mesh.route(name).is_some()
            && cause
                .is_none_or(|cause| backend_of(name).map(Cause::DependsOn).as_ref() == Some(cause))
    }
}

pub(super) struct FailedMachine<'a, 'p> {
    pub planner: &'a Planner<'p>,
    pub world: &'a World<'a>,
    pub catalog: &'a Catalog,
    pub node: &'a NodeName,
    pub isolation: Option<&'a Isolation>,
    pub changes: BTreeMap<ServiceName, ServiceChange>,
}

impl FailedMachine<'_, '_> {
    fn outcomes(&self) -> Vec<ServiceOutcome> {
        let attempts = self.planner.progress.isolation.attempts.get(self.node);
        let mut due = attempts.cloned().unwrap_or_default();
        let restricted = self
            .isolation
            .into_iter()
            .flat_map(|isolation| isolation.services.keys());
        for name in restricted.chain(self.changes.keys().filter(|name| self.lacks_target(name))) {
            due.entry(name.clone()).or_default();
        }
        due.iter()
            .filter_map(|(name, attempts)| self.outcome(name, *attempts))
            .collect()
    }

    fn outcome(&self, name: &ServiceName, attempts: Attempts) -> Option<ServiceOutcome> {
        let is_pending = attempts.has_last_failed || self.lacks_target(name);
        let failure = self
            .planner
            .progress
            .failed
            .get(self.node)
            .and_then(service_failure);
        let has_failed = is_pending && failure.is_some_and(|failure| failure.service == *name);
        let restricted = self
            .isolation
            .and_then(|isolation| isolation.services.get(name));
        let cause = restricted
            .map(|(_, cause)| cause)
            .or(has_failed.then_some(&Cause::Failed));
        // A route that has changed by itself, as for a new domain, gets a line. The watch and the backup job get
        // one only for a failure.
        let is_implied =
            (cause.is_some() || !attempts.has_any_arrived) && self.planner.is_implied(name, cause);
        if is_implied || (cause.is_none() && is_unattended_service(name)) {
            return None;
        }
        let cause = cause
            .map(Cause::to_string)
            .or_else(|| is_pending.then(|| self.obstacle(name)));
        let route = self.planner.mesh.route(name);
        Some(ServiceOutcome {
            node: self.node.clone(),
            service: name.clone(),
            state: self.state(name),
            push: self.running_push(name),
            arrived: match (&cause, attempts.has_any_arrived) {
                (None, _) => Arrival::All,
                (Some(_), true) => Arrival::Part,
                (Some(_), false) => Arrival::None,
            },
            cause,
            route_of: route.map(|route| route.service.clone()),
        })
    }

    /// Whether the service has yet to arrive, to leave or to get its version.
    fn lacks_target(&self, name: &ServiceName) -> bool {
        let is_present = self.world.machine(self.node).holds(name).is_some();
        let change = self.changes.get(name);
        change
            .is_some_and(|change| change.has_new_version() || change.target.is_some() != is_present)
    }

    pub fn running_push(&self, name: &ServiceName) -> Option<u64> {
        let stored = self.world.deployments.services.get(name);
        self.catalog
            .number(name, self.changes.get(name)?.running_id?, stored)
    }

    pub fn state(&self, name: &ServiceName) -> ServiceState {
        let (machine, progress) = (self.world.machine(self.node), self.planner.progress);
        let is_unwell = machine.unwell.services.contains_key(name);

        if machine.holds(name).is_none() {
            ServiceState::Absent
        } else if (is_unwell && progress.isolation.is_down(self.node, name))
            || progress.data.is_paused(self.node, name)
        {
            ServiceState::Down
        } else if is_unwell {
            ServiceState::Unhealthy
        } else {
            ServiceState::Running
        }
    }

    /// The reason that a service without a restriction lacks its change.
    fn obstacle(&self, name: &ServiceName) -> String {
        let planner = self.planner;
        let survey = planner.state.survey(planner.mesh, planner.composer);
        let (summary, goal) = (
            survey.get(self.node),
            planner.composer.goals(self.world).get(name),
        );
        if is_halted(self.world, name) {
            "its rollout is halted".to_owned()
        } else if let Some(held) = goal.and_then(|goal| goal.held.as_ref()) {
            Cause::DependsOn(held.leader.clone()).to_string()
        } else if let Some(provider) =
            summary.and_then(|summary| summary.outdated.get(name)?.first())
        {
            format!("{provider} has yet to load its new account")
        } else if summary.is_some_and(|summary| {
            summary.waits.contains_key(name) || summary.keeps.contains_key(name)
        }) {
            "it waits for another service".to_owned()
        } else {
            "a failure ended the sends to this machine".to_owned()
        }
    }
}
