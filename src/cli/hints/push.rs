//! Hints printed after a push.

use std::collections::{BTreeMap, BTreeSet};

use super::fences::fences;
use crate::cli::output::{phrases, rollouts};
use crate::compose::rules::services::Wait;
use crate::delivery::StepKind;
use crate::mesh::is_generated_service;
use crate::mesh::{Loaded, Mesh};
use crate::push::{Blocker, FenceOwner, Problem, Report, Verdict, unreached_balancer};
use crate::types::{NodeName, ServiceName};

/// The causes of an incomplete push that only the store knows.
#[derive(Default)]
pub(crate) struct StoredCauses {
    /// The machines for which the journal records a `grid forget`.
    pub forgotten: BTreeSet<NodeName>,
    /// The fenced machines whose release seems to come from another project.
    pub other_projects: BTreeSet<NodeName>,
    /// The machines that are needed, but on hold.
    pub blocking_holds: BTreeSet<NodeName>,
    pub data_hints: BTreeSet<String>,
    pub failed_service_hints: BTreeSet<String>,
    /// Whether the operator has stopped a move, which only another move continues.
    pub has_stopped_move: bool,
}

/// All hints for a push. Machines that are behind are retried with `grid push --behind`, never by name.
pub(crate) fn after_push(loaded: &Loaded, report: &Report, stored: &StoredCauses) -> Vec<String> {
    let (mesh, held_by_default) = (&loaded.mesh, &loaded.held_by_default);
    let mut hints = failure_hints(mesh, report, stored);
    hints.extend(hold_hints(report, held_by_default, &stored.blocking_holds));
    hints.extend(service_hints(report));
    hints.extend(rollouts::hints(&report.rollouts, |rollout| {
        rollout
            .halted
            .as_ref()
            .filter(|halt| halt.push == report.push)?;
        let failed = report
            .failed
            .keys()
            .filter(|node| rollout.remaining.contains(*node));
        Some(describe_fix(loaded, report, failed.collect())).filter(|fix| !fix.is_empty())
    }));
    hints.extend(undeclared_hints(mesh, report));
    hints.extend(stored.data_hints.iter().cloned());
    match report.verdict() {
        Verdict::Done => {}
        // Other machines may have failed as well.
        Verdict::Fenced => hints.extend(repair_hints(loaded, report)),
        Verdict::Interrupted if stored.has_stopped_move => {}
        Verdict::Interrupted => hints.extend(resume_hints(report)),
        Verdict::OutOfRounds => hints
            .push("run `grid push --behind` to continue; --max-rounds raises the limit".to_owned()),
        Verdict::Incomplete => {
            hints.extend(unverified_provider_hints(mesh, report));
            hints.extend(earlier_rollback_hint(report));
            hints.extend(repair_hints(loaded, report));
            hints.extend(stored.failed_service_hints.iter().cloned());
            // A refusal has its own remedy.
            if hints.is_empty() && report.refused.is_empty() {
                hints.push("run `grid push --behind` to finish".to_owned());
            }
        }
    }
    hints
}

/// Hints for resuming. `--behind` skips current machines, so those that failed verification must be named again.
fn resume_hints(report: &Report) -> Vec<String> {
    let mut hints = Vec::new();
    if is_anything_left(report) {
        hints.push("run `grid push --behind` to continue".to_owned());
    }
    if !report.failed_current.is_empty() {
        let arguments: Vec<&str> = report.failed_current.iter().map(NodeName::as_str).collect();
        hints.push(format!(
            "run `grid push {}` to retry verification",
            arguments.join(" ")
        ));
    }
    if hints.is_empty() {
        hints.push("nothing is left to send".to_owned());
    }
    hints
}

/// Whether `grid push --behind` has work to do.
fn is_anything_left(report: &Report) -> bool {
    !report.behind.is_empty()
        || !report.rolled_back.is_empty()
        || !report.waiting.is_empty()
        || report
            .rollouts
            .values()
            .any(|rollout| !rollout.unsoaked.is_empty())
        || report
            .failed
            .keys()
            .any(|node| !report.failed_current.contains(node))
}

/// Hints for fenced machines, then the hints attached to delivery failures.
fn failure_hints(mesh: &Mesh, report: &Report, stored: &StoredCauses) -> Vec<String> {
    let found = report
        .failed
        .iter()
        .filter(|(node, _)| !stored.other_projects.contains(*node))
        .filter_map(|(node, problem)| match problem {
            Problem::Fenced { held, whose, .. } => Some((node, held.as_ref(), whose)),
            _ => None,
        });
    let mut hints = fences(
        mesh,
        found,
        &report.waiting.keys().collect(),
        &stored.forgotten,
    );
    if !stored.other_projects.is_empty() {
        hints.push(format!(
            "the mesh {} on {} was pushed from a commit that this repository lacks: if it is another project, give this \
             mesh another `name`; otherwise pull, and push from its store",
            mesh.name,
            phrases::list(&stored.other_projects)
        ));
    }
    let attached = report.failed.iter().filter_map(|(node, problem)| {
        let hint = phrases::failure_of(problem)?.hint.as_ref()?;
        Some((node, hint.as_str()))
    });
    hints.extend(super::mesh::group_by_hint(attached));
    hints
}

/// Hints for holds that block a change or keep an old secret valid.
fn hold_hints(
    report: &Report,
    held_by_default: &BTreeSet<NodeName>,
    blocking: &BTreeSet<NodeName>,
) -> Vec<String> {
    let mut hints = Vec::new();
    for (node, held) in &report.on_hold {
        let matters = !held.shut_out.is_empty() || blocking.contains(node);
        if matters && held_by_default.contains(node) {
            hints.push(format!(
                "{node} inherits its hold from `[defaults]`: remove `hold` there or move it to individual nodes, \
                 then run `grid push --behind`"
            ));
        } else if matters {
            hints.push(format!(
                "run `grid unhold {node}`, then `grid push --behind`; if {node} is permanently gone, remove it from \
                 mesh.toml and run `grid forget {node}`"
            ));
        }
    }
    // No push can remove a service from a machine on hold.
    for (service, nodes) in removals(report) {
        for node in nodes
            .iter()
            .filter(|node| report.on_hold.contains_key(**node))
        {
            hints.push(format!(
                "{service} waits for {node}, which is on hold: run `grid unhold {node}`, then `grid push --behind`; \
                 if {service} is already gone from {node}, run `grid forget {node} --service {service}`"
            ));
        }
    }
    for (node, held) in &report.on_hold {
        if !held.older.is_empty() {
            hints.push(super::mesh::retire_old_secrets(node, &held.older));
        }
    }
    hints
}

/// Maps each waiting service to the machines it must first be removed from.
fn removals(report: &Report) -> BTreeMap<&ServiceName, BTreeSet<&NodeName>> {
    let mut found: BTreeMap<&ServiceName, BTreeSet<&NodeName>> = BTreeMap::new();
    for (service, waiting) in report.waiting.values().flatten() {
        if let Wait::Removal(nodes) = &waiting.wait {
            found.entry(service).or_default().extend(nodes);
        }
    }
    found
}

/// Hints for revoked accounts and unassigned providers.
pub(crate) fn service_hints(report: &Report) -> Vec<String> {
    let issue = report.revoked_accounts.iter().map(super::mesh::reissue);
    let assign = unassigned(report)
        .into_iter()
        .map(|provider| format!("run `grid assign {provider} NODE`, then `grid push --behind`"));
    issue.chain(assign).collect()
}

/// Hints for undeclared and moved machines.
fn undeclared_hints(mesh: &Mesh, report: &Report) -> Vec<String> {
    let is_renamed = |node: &NodeName| {
        let fenced = |problem: &Problem| matches!(problem, Problem::Fenced { whose: FenceOwner::OtherMachine(old), .. } if old == node);
        report.failed.values().any(fenced)
    };
    // Fenced machines already have a hint.
    let is_fenced =
        |node: &NodeName| matches!(report.failed.get(node), Some(Problem::Fenced { .. }));
    let undeclared = report.undeclared.iter();
    let undeclared = undeclared.filter(|(node, _)| !is_renamed(node) && !is_fenced(node));
    // The former location still serves while the new one waits.
    let left_behind = report
        .left_behind
        .iter()
        .filter(|(node, _)| !report.waiting.contains_key(*node));
    let left_behind =
        left_behind.map(|(node, locations)| super::mesh::clear_left_behind(node, locations));
    undeclared
        .map(|(node, location)| {
            if mesh.nodes.contains_key(node) {
                super::mesh::moved(node, location)
            } else {
                let held = report.still_held.get(node);
                super::mesh::undeclared(node, held, report.renamed.get(node))
            }
        })
        .chain(left_behind)
        .collect()
}

/// Hints that name the required fix and the command to retry with.
fn repair_hints(loaded: &Loaded, report: &Report) -> Vec<String> {
    let mut hints = Vec::new();
    let (mut current, mut behind) = failed_nodes(report);
    // Neither `--behind` nor naming a machine retries a halted rollout, which has its own hint.
    for rollout in report.rollouts.values() {
        let Some(halt) = &rollout.halted else {
            continue;
        };
        let has_own_failure =
            |node: &NodeName| halt.push != report.push && report.failed.contains_key(node);
        for nodes in [&mut current, &mut behind] {
            nodes.retain(|node| !rollout.remaining.contains(*node) || has_own_failure(node));
        }
    }
    let (unconfirmed, behind): (BTreeSet<_>, BTreeSet<_>) = behind
        .into_iter()
        .partition(|node| report.failed.get(*node).is_some_and(is_unconfirmed));
    if !unconfirmed.is_empty() {
        hints.push(format!(
            "run `grid push --behind` to refresh the state of {} and continue",
            phrases::list(&unconfirmed)
        ));
    }
    if !behind.is_empty() {
        hints.push(format!(
            "{}, then run `grid push --behind`",
            describe_fix(loaded, report, behind)
        ));
    }
    if !current.is_empty() {
        // A push repairs a callee only if it names the callee's machine.
        let mut named = current.clone();
        for node in &current {
            let callees = unverified_providers(&loaded.mesh, report, node).into_iter();
            let callees = callees.filter(|(provider, _)| loaded.mesh.is_callee(provider));
            named.extend(callees.map(|(_, on)| on));
        }
        let arguments: Vec<String> = named.iter().map(ToString::to_string).collect();
        hints.push(format!(
            "{}, then run `grid push {}`",
            describe_fix(loaded, report, current),
            arguments.join(" ")
        ));
    }
    hints
}

/// The hint for machines that an earlier push rolled back.
fn earlier_rollback_hint(report: &Report) -> Option<String> {
    let earlier = report.rolled_back.iter();
    let earlier: Vec<_> = earlier
        .filter(|node| !report.failed.contains_key(*node))
        .collect();
    (!earlier.is_empty()).then(|| {
        format!(
            "run `grid status` to see the earlier failure on {}",
            phrases::list(earlier)
        )
    })
}

/// The providers of a consumer whose check failed on `node`, with each of their machines that this push did not verify.
fn unverified_providers<'a>(
    mesh: &'a Mesh,
    report: &Report,
    node: &NodeName,
) -> Vec<(&'a ServiceName, &'a NodeName)> {
    let failure = report.failed.get(node).and_then(phrases::failure_of);
    let failure = failure.filter(|failure| failure.step.kind == StepKind::Check);
    let service = failure.and_then(|failure| mesh.services.get(failure.service.as_ref()?));
    let providers = service
        .into_iter()
        .flat_map(|service| service.consumes.keys());
    let providers = providers.filter_map(|name| mesh.services.get(name));
    let instances =
        providers.flat_map(|provider| provider.nodes.iter().map(move |on| (&provider.name, on)));
    let is_unverified = |on: &NodeName| {
        !report.contacted.contains(on)
            && !report.failed.contains_key(on)
            && !report.on_hold.contains_key(on)
    };
    instances.filter(|(_, on)| is_unverified(on)).collect()
}

/// Names the providers of a consumer whose check failed, if this push did not verify them.
fn unverified_provider_hints(mesh: &Mesh, report: &Report) -> Vec<String> {
    let mut hints = Vec::new();
    for (node, problem) in &report.failed {
        let failure = phrases::failure_of(problem)
            .filter(|failure| failure.hint.is_none() && !failure.is_out_of_time());
        let providers = unverified_providers(mesh, report, node);
        let service = failure.and_then(|failure| failure.service.as_ref());
        let Some(service) = service.filter(|_| !providers.is_empty()) else {
            continue;
        };
        let subject = if providers.iter().any(|(name, _)| mesh.is_callee(name)) {
            "providers"
        } else {
            "accounts"
        };
        let machines: BTreeSet<_> = providers.iter().map(|(_, on)| on.as_str()).collect();
        let hint = format!(
            "this push did not verify the {subject} of {service}: `grid push {}` verifies and repairs them",
            machines.into_iter().collect::<Vec<_>>().join(" ")
        );
        if !hints.contains(&hint) {
            hints.push(hint);
        }
    }
    hints
}

/// Whether the only problem is that the machine's result never arrived.
fn is_unconfirmed(problem: &Problem) -> bool {
    matches!(problem, Problem::Uncertain(failure) if failure.step.kind == StepKind::Receipt && failure.service.is_none())
}

/// Unassigned providers that a consumer waits for.
fn unassigned(report: &Report) -> BTreeSet<&ServiceName> {
    report
        .waiting
        .values()
        .flat_map(BTreeMap::values)
        .flat_map(|waiting| &waiting.blocked)
        .filter(|(_, blockers)| blockers.contains(&Blocker::Unassigned))
        .map(|(provider, _)| provider)
        .collect()
}

/// Splits failed, unfenced machines into current ones, which a push contacts only by name, and the rest.
pub(crate) fn failed_nodes(report: &Report) -> (BTreeSet<&NodeName>, BTreeSet<&NodeName>) {
    let is_fenced =
        |node: &NodeName| matches!(report.failed.get(node), Some(Problem::Fenced { .. }));
    let all = report.failed.keys().chain(&report.rolled_back);
    let all = all.filter(|node| !is_fenced(node));
    all.partition(|node| report.failed_current.contains(*node))
}

/// Names the thing to fix: a local source that failed to compose, a declared command, or the machine. A command can
/// fail through its own fault or the machine's, so both are mentioned.
pub(crate) fn describe_fix(loaded: &Loaded, report: &Report, nodes: BTreeSet<&NodeName>) -> String {
    let mut sources = BTreeSet::new();
    let mut commands: BTreeMap<String, BTreeSet<&NodeName>> = BTreeMap::new();
    let (mut hinted, mut machines) = (BTreeSet::new(), BTreeSet::new());
    let mut balancers = BTreeSet::new();
    for node in nodes {
        let problem = report.failed.get(node);
        let failure = problem.and_then(phrases::failure_of);
        if let Some(Problem::Uncomposable(error)) = problem {
            sources.insert(error.remedy());
        } else if failure.is_some_and(|failure| failure.is_of_image()) {
            sources.insert("fix the image, or the container engine of this computer".to_owned());
        } else if let Some(balancer) =
            failure.and_then(|failure| unreached_balancer(&failure.cause))
        {
            balancers.insert(balancer);
        } else if let Some(command) = problem.and_then(|problem| failed_command(loaded, problem)) {
            commands.entry(command).or_default().insert(node);
        } else if let Some(Problem::Unwell(failure)) = problem
            && failure.is_of_health_test()
            && failure.hint.is_some()
        {
            // The cause may be on another machine, such as a provider that refuses a login.
            hinted.insert(node);
        } else {
            machines.insert(node);
        }
    }
    let mut parts: Vec<String> = sources.into_iter().collect();
    parts.extend(commands.into_iter().map(|(command, nodes)| {
        format!(
            "fix {command} or the error it reported on {}",
            phrases::list(nodes)
        )
    }));
    machines.retain(|node| !balancers.contains(*node));
    if !balancers.is_empty() {
        parts.push(format!("restore or hold {}", phrases::list(&balancers)));
    }
    if !hinted.is_empty() {
        parts.push(format!("follow the hint for {}", phrases::list(hinted)));
    }
    if !machines.is_empty() {
        parts.push(format!("fix the error on {}", phrases::list(machines)));
    }
    parts.join("; ")
}

/// The key that declares the command of `step`. `None` if grid generates the whole script.
fn declared_key<'a>(loaded: &Loaded, name: &ServiceName, step: &'a str) -> Option<&'a str> {
    let service = loaded.mesh.services.get(name)?;
    let is_declared = match step {
        _ if service.route.is_some() || is_generated_service(name) => false,
        "setup" if service.setup.commands.is_empty() => {
            return (!service.setup.packages.is_empty()).then_some("packages");
        }
        "setup" | "runtime" | "dependencies" | "migrate" => true,
        "build" => service.application.build.is_some(),
        "test" => service.test.is_some(),
        "apply" => service.apply.is_some(),
        "check" => service.check.is_some() || service.application.http_check.is_some(),
        "load" => (service.provides.as_ref())
            .is_some_and(|provides| !provides.provider.kind().declared_commands().is_empty()),
        _ => false,
    };
    is_declared.then_some(step)
}

/// Names the declared command that failed, or else its service, unless the failure has its own hint.
fn failed_command(loaded: &Loaded, problem: &Problem) -> Option<String> {
    let failure = phrases::failure_of(problem).filter(|failure| failure.hint.is_none())?;
    let service = failure.service.as_ref()?;
    if failure.step.is_crash {
        return Some(service.to_string());
    }
    let step = match failure.step.kind {
        StepKind::Test => failure.exact_step().unwrap_or("test"),
        StepKind::Migrate => "migrate",
        StepKind::Apply => "apply",
        StepKind::Check => "check",
        // The load of a built-in kind fails through its server.
        StepKind::Load => declared_key(loaded, service, "load")?,
        _ => return None,
    };
    if let Some(route) = loaded.mesh.route(service) {
        return Some(format!("`web` of {}", route.service));
    }
    Some(match declared_key(loaded, service, step) {
        Some("load") => format!("`load` of {service} (it receives the grant list on stdin)"),
        Some(key) => format!("`{key}` of {service}"),
        None => service.to_string(),
    })
}

#[cfg(test)]
mod tests {
    use super::resume_hints;
    use crate::delivery::{FailedStep, Failure};
    use crate::push::{Problem, Report};
    use crate::types::NodeName;

    #[test]
    fn an_interrupted_push_names_unreachable_current_machines() {
        let node = NodeName::new("cygnus").unwrap();
        let failure = Failure {
            step: FailedStep::Connect,
            service: None,
            cause: "timed out".to_owned(),
            hint: None,
            output: Vec::new(),
        };
        let mut report = Report::default();
        assert_eq!(resume_hints(&report), ["nothing is left to send"]);
        let problem = Problem::NotReached(failure);
        report.failed.insert(node.clone(), problem);
        report.failed_current.insert(node.clone());
        assert_eq!(
            resume_hints(&report),
            ["run `grid push cygnus` to retry verification"]
        );
        // A machine that is behind needs no naming.
        report.failed_current.clear();
        assert_eq!(
            resume_hints(&report),
            ["run `grid push --behind` to continue"]
        );
    }
}
