//! The list of open problems. `grid push`, `grid plan` and `grid status` succeed exactly if their part of it is empty.

use super::job_waits::job_waits;
use super::{Report, Verdict};
use crate::compose::World;
use crate::compose::rules::predecessors::is_only_retained;
use crate::data::problems::{DataProblem, DataState};
use crate::push::failures::Problem;
use crate::types::{Finding, FindingKind, NodeName, ServiceName};

/// A reason that a command does not succeed.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, schemars::JsonSchema)]
pub(crate) struct OpenProblem {
    /// The kind. Later versions may add kinds.
    pub kind: ProblemKind,
    /// The machine, if the problem concerns one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node: Option<NodeName>,
    /// The service, if the problem concerns one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub service: Option<ServiceName>,
    /// For the kind `data`: the state of the data.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub state: Option<DataState>,
    /// A description.
    pub message: String,
    #[serde(skip)]
    pub data_node: Option<NodeName>,
    /// The error behind the problem, if this command has met one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cause: Option<String>,
    #[serde(skip)]
    pub is_unconfirmed: bool,
    #[serde(skip)]
    pub matching_push: Option<u64>,
    /// Whether a plan has the problem only because it assumes that recorded data exists. The exit code ignores it.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub assumed: bool,
}

/// The kind of an open problem. The first one that occurs gives the exit code.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, schemars::JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum ProblemKind {
    /// The push was interrupted.
    Interrupted,
    /// The machine has a release from another store.
    Fenced,
    /// The machine failed in this push.
    Failed,
    /// The last verification or health test failed.
    Unhealthy,
    /// The machine rolled its release back.
    RolledBack,
    /// The rollout is halted, or held by another service.
    Halted,
    /// A change of the service waits for the operator's decision.
    Refused,
    /// The machine is needed, but on hold.
    OnHold,
    /// The machine needs a send.
    Behind,
    /// Data is missing, or its transfer is unfinished.
    Data,
    /// The service waits.
    Waits,
    /// The rollout has yet to reach the machine, or to pass its soak.
    Unfinished,
    /// The machine may be out of a balancer.
    Drained,
    /// A push ended before it had tested the route and its certificate.
    Untested,
}

impl OpenProblem {
    fn new(
        kind: ProblemKind,
        node: Option<&NodeName>,
        service: Option<&ServiceName>,
        message: String,
    ) -> Self {
        Self {
            kind,
            node: node.cloned(),
            service: service.cloned(),
            data_node: None,
            state: None,
            message,
            cause: None,
            is_unconfirmed: false,
            matching_push: None,
            assumed: false,
        }
    }

    fn of_machine(kind: ProblemKind, node: &NodeName, predicate: &str) -> Self {
        Self::new(kind, Some(node), None, format!("{node} {predicate}"))
    }

    fn of_service(
        kind: ProblemKind,
        node: &NodeName,
        service: &ServiceName,
        predicate: &str,
    ) -> Self {
        Self::new(
            kind,
            Some(node),
            Some(service),
            format!("{service} on {node} {predicate}"),
        )
    }

    pub(in crate::push) fn of_held_balancer(node: &NodeName) -> Self {
        let predicate = "is on hold, so the move cannot update its balancer and has not started";
        Self::of_machine(ProblemKind::OnHold, node, predicate)
    }

    /// For a problem of the kind [`ProblemKind::Data`].
    pub(crate) fn data_finding(&self) -> Finding {
        Finding {
            node: self.data_node.clone(),
            service: self.service.clone(),
            ..FindingKind::Data.warning(&self.message)
        }
    }

    pub(in crate::push) fn of_data(problem: DataProblem) -> Self {
        Self {
            data_node: problem.node,
            state: Some(problem.state),
            is_unconfirmed: problem.is_unconfirmed,
            matching_push: problem.matching_push,
            ..Self::new(
                ProblemKind::Data,
                None,
                Some(&problem.service),
                problem.message,
            )
        }
    }
}

/// The problems of the kind [`ProblemKind::Data`].
pub(crate) fn data_problems(problems: &[OpenProblem]) -> Vec<DataProblem> {
    let convert = |problem: &OpenProblem| {
        Some(DataProblem {
            service: problem.service.clone()?,
            node: problem.data_node.clone(),
            state: problem.state?,
            message: problem.message.clone(),
            is_unconfirmed: problem.is_unconfirmed,
            matching_push: problem.matching_push,
        })
    };
    problems.iter().filter_map(convert).collect()
}

/// The machines that are needed, but on hold.
pub(crate) fn blocking_holds(problems: &[OpenProblem]) -> impl Iterator<Item = NodeName> {
    problems
        .iter()
        .filter(|problem| problem.kind == ProblemKind::OnHold)
        .filter_map(|problem| problem.node.clone())
}

pub(crate) fn verdict(problems: &[OpenProblem]) -> Verdict {
    let certain = problems.iter().filter(|problem| !problem.assumed);
    match certain.map(|problem| problem.kind).min() {
        None => Verdict::Done,
        Some(ProblemKind::Interrupted) => Verdict::Interrupted,
        Some(ProblemKind::Fenced) => Verdict::Fenced,
        Some(ProblemKind::Behind) => Verdict::OutOfRounds,
        Some(_) => Verdict::Incomplete,
    }
}

/// All problems of `world`, whose machines and rollouts `report` describes.
pub(crate) fn open_problems(world: &World<'_>, report: &Report) -> Vec<OpenProblem> {
    let mut problems = reported(report);
    for wait in job_waits(world) {
        let (node, service) = (wait.node.as_ref(), wait.service.as_ref());
        if node.is_some_and(|node| !report.on_hold.contains_key(node)) {
            problems.push(OpenProblem::new(
                ProblemKind::Waits,
                node,
                service,
                wait.message,
            ));
        }
    }
    problems.extend(
        crate::data::problems::problems(world)
            .into_iter()
            .map(OpenProblem::of_data),
    );
    for node in world
        .mesh
        .nodes
        .keys()
        .filter(|node| !report.on_hold.contains_key(*node) && !is_only_retained(world, node))
    {
        add_health(world, node, &mut problems);
    }
    problems.sort_by_key(|problem| problem.kind);
    problems
}

/// The problems that have a field in the report.
pub(in crate::push) fn reported(report: &Report) -> Vec<OpenProblem> {
    let mut problems = Vec::new();
    if report.interrupted {
        let message = "the push was interrupted".to_owned();
        problems.push(OpenProblem::new(
            ProblemKind::Interrupted,
            None,
            None,
            message,
        ));
    }
    add_machines(report, &mut problems);
    add_rollouts(report, &mut problems);
    for (name, reason) in &report.refused {
        problems.push(OpenProblem::new(
            ProblemKind::Refused,
            None,
            Some(name),
            reason.clone(),
        ));
    }
    for (node, services) in &report.waiting {
        let waits = |name| OpenProblem::of_service(ProblemKind::Waits, node, name, "waits");
        problems.extend(services.keys().map(waits));
    }
    problems
}

fn add_machines(report: &Report, problems: &mut Vec<OpenProblem>) {
    let mut add =
        |kind, node, predicate| problems.push(OpenProblem::of_machine(kind, node, predicate));
    for (node, problem) in &report.failed {
        match problem {
            Problem::Fenced { .. } => add(
                ProblemKind::Fenced,
                node,
                "has a release from another store",
            ),
            _ => add(ProblemKind::Failed, node, "failed"),
        }
    }
    for node in &report.rolled_back {
        add(ProblemKind::RolledBack, node, "rolled its release back");
    }
    for (node, held) in &report.on_hold {
        if held.named || !held.owes.is_empty() {
            add(ProblemKind::OnHold, node, "is needed, but on hold");
        }
    }
    let behind = report.behind.keys().chain(&report.out_of_rounds);
    for node in behind.collect::<std::collections::BTreeSet<_>>() {
        add(ProblemKind::Behind, node, "is behind");
    }
}

fn add_rollouts(report: &Report, problems: &mut Vec<OpenProblem>) {
    for (name, rollout) in &report.rollouts {
        let mut add = |kind, predicate| {
            let message = format!("the rollout of {name} {predicate}");
            problems.push(OpenProblem::new(kind, None, Some(name), message));
        };
        // With more rounds, the other service might have finished.
        let is_held = rollout.held.is_some()
            && !rollout.remaining.is_empty()
            && report.out_of_rounds.is_empty();
        if rollout.halted.is_some() {
            add(ProblemKind::Halted, "is halted");
        } else if is_held {
            add(ProblemKind::Halted, "is held by another service");
        } else if !rollout.unsoaked.is_empty() {
            add(ProblemKind::Unfinished, "has yet to pass its soak");
        } else {
            let predicate = if rollout.has_waves {
                "awaits its wave"
            } else {
                "does not have its declared version yet"
            };
            let awaits =
                |node| OpenProblem::of_service(ProblemKind::Unfinished, node, name, predicate);
            problems.extend(rollout.remaining.iter().map(awaits));
        }
    }
}

fn add_health(world: &World<'_>, node: &NodeName, problems: &mut Vec<OpenProblem>) {
    let machine = world.machine(node);
    if let Some(push) = machine.unwell.machine {
        let predicate = format!("failed its verification in push {push}");
        problems.push(OpenProblem::of_machine(
            ProblemKind::Unhealthy,
            node,
            &predicate,
        ));
    }
    let mut add = |kind, name, predicate: &str| {
        problems.push(OpenProblem::of_service(kind, node, name, predicate))
    };
    for (name, push) in &machine.unwell.services {
        add(
            ProblemKind::Unhealthy,
            name,
            &format!("was unhealthy in push {push}"),
        );
    }
    for (name, _) in world.deployments.drains.get(node).into_iter().flatten() {
        add(ProblemKind::Drained, name, "may be drained");
    }
    for (balancer, name) in world.deployments.health.due_routes(world.mesh) {
        if balancer == node && machine.holds(name).is_some() {
            add(
                ProblemKind::Untested,
                name,
                "was not tested after its last change",
            );
        }
    }
}
