//! Builds the result of a push from its final state. The report and the open problems give the same verdict.

use std::collections::{BTreeMap, BTreeSet};

use super::accounts::open_accounts::open_accounts;
use super::cached_state::CachedState;
use super::handover::{addresses, retained};

use super::failures::Problem;
use super::inputs::Inputs;
use super::keeping::report::left_behind_note;
use super::outcomes::ServiceReport;
use super::progress::Progress;
use super::report::held_credentials::lockout_faults;
use super::report::job_waits::job_waits;
use super::report::problems::{OpenProblem, ProblemKind, open_problems, verdict};
use super::report::rollouts::final_statuses;
use super::report::stopped::StoppedProcess;
use super::report::{Report, Verdict, Waiting, report, windows};
use super::rollout::migrations::migrations_ahead;
use crate::compose::World;
use crate::compose::rules::jobs::outlives_release;
use crate::compose::rules::predecessors::is_only_retained;
use crate::compose::rules::services::Wait;
use crate::compose::rules::singletons;
use crate::compose::tunnel::{Tunnels, clear_pairs_note};
use crate::data::problems::DataState;
use crate::mesh::{CheckoutState, Mesh};
use crate::state::health::JobBinding;
use crate::types::{FindingKind, NodeName, ServiceName, Severity};

#[derive(Debug, Clone)]
pub(crate) struct PushResult {
    pub report: Report,
    /// The problems that the push answers for.
    pub problems: Vec<OpenProblem>,
    /// Whether this push found a known machine without a release.
    pub has_found_empty_machine: bool,
    /// The services that a move has stopped, and that then failed to start on the new copy.
    pub failed_after_move: BTreeSet<ServiceName>,
    /// Whether the operator has declined a move.
    pub is_declined: bool,
    /// A line for each route that the push has created or changed, and that works.
    pub addresses: Vec<String>,
    pub services: ServiceReport,
}

impl PushResult {
    pub fn verdict(&self) -> Verdict {
        verdict(&self.problems)
    }

    /// Whether a recovery may follow this push, which the services that wait for their data leave incomplete.
    pub fn allows_restore(&self) -> bool {
        matches!(self.verdict(), Verdict::Done | Verdict::Incomplete)
            && !self.report.exceeds_template_limit()
    }

    /// Marks the problems of a plan as assumed, except for `certain`: those that it has if all data is available.
    pub fn assume_all_but(&mut self, certain: Vec<OpenProblem>) {
        let all = std::mem::replace(&mut self.problems, certain);
        for problem in all {
            if !self.problems.contains(&problem) {
                self.problems.push(OpenProblem {
                    assumed: true,
                    ..problem
                });
            }
        }
    }
}

/// `left` has the machines for which the rounds ran out.
pub(super) fn conclude(
    inputs: &Inputs<'_>,
    state: &CachedState,
    progress: &Progress,
    left: &BTreeSet<NodeName>,
    services: ServiceReport,
) -> PushResult {
    let world = state.scheduled_world(inputs.mesh);
    for accounts in state
        .fleet
        .keys()
        .flat_map(|node| open_accounts(&world, node))
    {
        inputs.note(FindingKind::Access.note(accounts));
    }
    if let Some(note) = clear_pairs_note(&Tunnels::clear_pairs(&world)) {
        inputs.note(FindingKind::Access.note(note));
    }
    let stranded = singletons::stranded(&world, inputs.options.today);
    let lockouts = lockout_faults(&world, inputs.options.today);
    for finding in job_waits(&world)
        .into_iter()
        .chain(stranded)
        .chain(lockouts)
        .chain(migrations_ahead(&world, Severity::Warning))
    {
        inputs.note(finding);
    }
    let is_rolled_back =
        |node: &NodeName| matches!(progress.failed.get(node), Some(Problem::RolledBack { .. }));
    for process in StoppedProcess::all(&world) {
        for finding in process.problems(is_rolled_back) {
            inputs.note(finding);
        }
    }
    let failed_after_move = report_pauses(inputs, progress);

    retained::notes(&world)
        .into_iter()
        .for_each(|note| inputs.note(FindingKind::Route.note(note)));
    for note in addresses::notes(&world) {
        inputs.note_once(note);
    }

    let survey = state.survey(inputs.mesh, &inputs.composer);
    let mut report = report(&world, &survey, &inputs.options.named, inputs.options.today);
    report.rollouts = final_statuses(
        inputs,
        &world,
        state.push,
        progress.rollout.ended_rollbacks(),
    );
    report.push = state.push;
    report.out_of_rounds = left.clone();

    add_progress(&mut report, &world, progress);
    if inputs.gate.is_shut() || inputs.gate.is_narrow() {
        let behind = report.behind.keys().filter(|node| !left.contains(*node));
        report.kept_back.extend(behind.cloned());
    }
    if inputs.gate.is_interrupted() {
        report.interrupted = true;
        report.out_of_rounds.clear();
    }
    add_keeping(&mut report, inputs, state, progress);
    add_maintenance(&mut report, inputs, &world, progress);
    let key = progress.backup.refusal.iter();
    let key = key.filter_map(|fault| Some((fault.service.as_ref()?, fault)));
    for (name, fault) in progress.images.older.iter().chain(key) {
        report.refused.extend([(name.clone(), fault.to_string())]);
        inputs.note(fault.clone());
    }
    let mut problems = open_problems(&world, &report);
    let is_unasked = |problem: &mut OpenProblem| {
        problem.state == Some(DataState::Withheld) && inputs.deploy.works_from_record()
    };
    for problem in problems.extract_if(.., is_unasked) {
        inputs.note(problem.data_finding());
    }
    problems.retain(|problem| {
        is_answerable(problem, &report) && inputs.keeping.answers_for(problem, &report)
    });
    for node in progress.handover.required_balancers() {
        if report.on_hold.contains_key(node) {
            let problem = OpenProblem::of_held_balancer(node);
            inputs.note(FindingKind::Route.warning(&problem.message).on(node));
            problems.push(problem);
        }
    }
    let stranded = progress.data.stranded().iter().cloned();
    problems.extend(stranded.map(OpenProblem::of_data));
    problems.sort_by_key(|problem| problem.kind);
    for problem in &mut problems {
        if let (ProblemKind::Data, Some(name)) = (problem.kind, &problem.service) {
            if let Some(error) = progress.data.inspection_error(name) {
                problem.message += &format!(" ({error})");
            }
            let cause = progress
                .data
                .move_error(name)
                .or(progress.data.inspection_error(name));
            problem.cause = cause.cloned();
            let mut finding = problem.data_finding();
            // A recovery goes on, and withdraws the finding.
            if matches!(
                problem.state,
                Some(DataState::Withheld | DataState::Abandoned)
            ) && !inputs.deploy.recovers
            {
                finding.severity = Severity::Fault;
            }
            inputs.note(finding);
            add_data_wait(&mut report, inputs.mesh, name);
        }
    }
    add_job_waits(&mut report, &world);

    PushResult {
        addresses: progress.health.addresses(inputs, &report),
        report,
        problems,
        has_found_empty_machine: !progress.emptied.is_empty()
            || progress.fence.has_found_empty_machine(),
        failed_after_move,
        is_declined: progress.data.is_declined(),
        services,
    }
}

/// Gives the length of each pause, or says that it goes on. Returns the services whose own failure is the cause.
fn report_pauses(inputs: &Inputs<'_>, progress: &Progress) -> BTreeSet<ServiceName> {
    let mut failed = BTreeSet::new();
    for pause in progress.data.pauses() {
        let is_cut_off = |node| progress.failed.contains_key(node) || inputs.gate.is_shut();
        let down: Vec<_> = pause
            .stopped()
            .filter(|(node, _)| is_cut_off(node))
            .collect();
        if let Some(show) = inputs.hooks.progress.filter(|_| down.is_empty()) {
            show(pause.end_event());
        }
        for (node, name) in down {
            inputs.note(FindingKind::Process.warning(format!(
                "the data has moved, but {name} has not resumed on {node}, and is down there until `grid push {node}` succeeds"
            )).of(name).on(node));
            if let Some(Problem::Refused(failure) | Problem::RolledBack { failure, .. }) =
                progress.failed.get(node)
                && failure.service.as_ref() == Some(name)
            {
                failed.insert(name.clone());
            }
        }
    }
    failed
}

/// A problem of health has failed its machine if it is in the scope of the push.
fn is_answerable(problem: &OpenProblem, report: &Report) -> bool {
    match (problem.kind, &problem.node) {
        (ProblemKind::Unhealthy | ProblemKind::Drained | ProblemKind::Untested, Some(node)) => {
            report.failed.contains_key(node)
        }
        _ => true,
    }
}

fn add_progress(report: &mut Report, world: &World<'_>, progress: &Progress) {
    report.rounds = progress.round.number();
    report.minted = progress.accounts.minted();
    let mut failed = progress.failed.clone();
    failed.retain(|node, _| !is_only_retained(world, node));
    for (node, problem) in failed {
        let is_current = report.behind.remove(&node).is_none()
            && !report.rolled_back.contains(&node)
            && !report.on_hold.contains_key(&node);
        if is_current && !report.waiting.contains_key(&node) {
            report.current = report.current.saturating_sub(1);
        }
        if is_current {
            report.failed_current.insert(node.clone());
        }
        report.failed.insert(node, problem);
    }
    let failed = report.failed.keys().cloned().collect();
    report.contacted = &progress.contacted - &failed;
    // A skipped machine may have been sent to later, once a consumer waited for it.
    report.kept_back = &(&progress.skipped - &progress.sent) - &failed;
    report.mended = &progress.repaired - &progress.sent;
    report.sent = progress.sent.clone();
}

fn add_keeping(report: &mut Report, inputs: &Inputs<'_>, state: &CachedState, progress: &Progress) {
    let (keeping, world) = (inputs.keeping, state.scheduled_world(inputs.mesh));
    keeping.limit_report(report, inputs.options);
    for fault in keeping.faults(&progress.keeping, &world, inputs.options.today) {
        let service = fault.service.clone();
        report
            .refused
            .extend(service.map(|name| (name, fault.to_string())));
        inputs.note(fault);
    }
    for warning in keeping.warnings(&progress.keeping) {
        inputs.note(warning);
    }
    // Another checkout's differences are no changes that the operator expects.
    if inputs.deploy.checkout != CheckoutState::Current {
        return;
    }
    keeping
        .left_out()
        .into_iter()
        .for_each(|note| inputs.note(note));
    let left = keeping.left_behind(&inputs.checkout_sources, state, report);
    let untouched = left.iter().filter(|node| !report.sent.contains(*node));
    report.current = report.current.saturating_sub(untouched.count());
    if let Some(note) = left_behind_note(&left) {
        inputs.note(note);
    }
}

/// `grid maintenance` also answers for the balancers that it has left out, such as one on hold.
fn add_maintenance(
    report: &mut Report,
    inputs: &Inputs<'_>,
    world: &World<'_>,
    progress: &Progress,
) {
    let is_left_out = |node: &NodeName, route: &ServiceName| {
        inputs.deploy.scope.maintained_route() == Some(route) && !report.failed.contains_key(node)
    };
    let mut faults = windows::outdated_routes(world, Severity::Fault, is_left_out);
    faults.extend(progress.withdrawn_window.iter().map(windows::withdrawn));
    let warnings = windows::outdated_routes(world, Severity::Warning, |node, route| {
        !is_left_out(node, route)
    });
    for fault in &faults {
        let service = fault.service.clone();
        report
            .refused
            .extend(service.map(|name| (name, fault.to_string())));
    }
    for finding in [windows::notes(world), warnings, faults].concat() {
        inputs.note(finding);
    }
}

/// The report has no field for runs, so their service counts as waiting for the provider's grant list.
fn add_job_waits(report: &mut Report, world: &World<'_>) {
    for job @ JobBinding { id, .. } in &world.deployments.health.job_bindings {
        if outlives_release(world, job) && !report.on_hold.contains_key(&id.node) {
            let services = report.waiting.entry(id.node.clone()).or_default();
            services.entry(id.consumer.clone()).or_insert(Waiting {
                wait: Wait::Grant(BTreeSet::from([id.provider.clone()])),
                blocked: BTreeMap::new(),
            });
        }
    }
}

/// The report has no field for data. If only outside clients use the data, the provider itself counts as waiting.
fn add_data_wait(report: &mut Report, mesh: &Mesh, name: &ServiceName) {
    let node = mesh
        .services
        .get(name)
        .and_then(|service| service.nodes.first());
    if let Some(node) = node.filter(|_| report.waiting.is_empty()) {
        let waiting = Waiting {
            wait: Wait::Grant(BTreeSet::from([name.clone()])),
            blocked: BTreeMap::new(),
        };
        report
            .waiting
            .insert(node.clone(), BTreeMap::from([(name.clone(), waiting)]));
    }
}
