//! What to type next, after a push that is not done.

use std::collections::{BTreeMap, BTreeSet};

use super::fences::fences;
use crate::cli::phrases;
use crate::compose::services::Wait;
use crate::delivery::FailedStep;
use crate::kinds::Provider;
use crate::mesh::Mesh;
use crate::push::{Blocker, Problem, Report, Verdict, Whose};
use crate::words::{NodeName, ServiceName};

/// What to type next. Never a machine that nobody named: `grid push --behind` sends to whoever is behind.
pub(super) fn hints(
    mesh: &Mesh,
    report: &Report,
    held_by_default: &BTreeSet<NodeName>,
    forgotten: &BTreeSet<NodeName>,
) -> Vec<String> {
    let mut hints = of_failures(mesh, report, forgotten);
    hints.extend(of_holds(report, held_by_default));
    hints.extend(of_services(report));
    hints.extend(of_undeclared(mesh, report));
    match report.verdict() {
        Verdict::Done => {}
        // What failed beside those is to be mended all the same.
        Verdict::Fenced => hints.extend(of_mending(mesh, report)),
        Verdict::Interrupted => hints.extend(of_interrupted(report)),
        Verdict::OutOfRounds => hints.push(
            "`grid push --behind` goes on from here; --max-rounds sets how many rounds a push may take"
                .to_owned(),
        ),
        Verdict::Incomplete => {
            hints.extend(at_providers(mesh, report));
            hints.extend(of_earlier(report));
            hints.extend(of_mending(mesh, report));
            if hints.is_empty() {
                hints.push("`grid push --behind` finishes this".to_owned());
            }
        }
    }
    hints
}

/// What goes on from where a push was interrupted. Who is current and could not be looked at is behind for nobody, and is named again.
fn of_interrupted(report: &Report) -> Vec<String> {
    let mut hints = Vec::new();
    if is_anything_left(report) {
        hints.push("`grid push --behind` goes on from here".to_owned());
    }
    if !report.failed_current.is_empty() {
        let typed: Vec<&str> = report.failed_current.iter().map(NodeName::as_str).collect();
        hints.push(format!(
            "`grid push {}` looks again at {}, where that failed",
            typed.join(" "),
            phrases::list(&report.failed_current)
        ));
    }
    if hints.is_empty() {
        hints.push("nothing is left to be sent".to_owned());
    }
    hints
}

/// Whether a push of whoever is behind has something to do.
fn is_anything_left(report: &Report) -> bool {
    !report.behind.is_empty()
        || !report.rolled_back.is_empty()
        || !report.waiting.is_empty()
        || report
            .failed
            .keys()
            .any(|node| !report.failed_current.contains(node))
}

/// Who else sent to a machine, and what its failure says itself.
fn of_failures(mesh: &Mesh, report: &Report, forgotten: &BTreeSet<NodeName>) -> Vec<String> {
    let found = report
        .failed
        .iter()
        .filter_map(|(node, problem)| match problem {
            Problem::Fenced { held, whose, .. } => Some((node, held.as_ref(), whose)),
            _ => None,
        });
    let mut hints = fences(mesh, found, forgotten);
    let told = report.failed.iter().filter_map(|(node, problem)| {
        let hint = phrases::failure_of(problem)?.hint.as_ref()?;
        Some((node, hint.as_str()))
    });
    hints.extend(phrases::to_do_on(told));
    hints
}

/// Machines on hold: those that matter to somebody, then those that keep an older secret admitted.
fn of_holds(report: &Report, held_by_default: &BTreeSet<NodeName>) -> Vec<String> {
    let mut hints = Vec::new();
    for (node, held) in &report.on_hold {
        let matters = held.named || !held.owes.is_empty() || !held.shut_out.is_empty();
        if matters && held_by_default.contains(node) {
            hints.push(format!(
                "{node} is on hold by `[defaults]`: take `hold` out there, or give the others one of their own; \
                 `grid push --behind` then sends what it lacks"
            ));
        } else if matters {
            hints.push(format!(
                "`grid unhold {node}` ends its hold, `grid push --behind` then sends what it lacks; if {node} is gone for good, take it out of \
                 mesh.toml, and `grid forget {node}`"
            ));
        }
    }
    // What waits to be removed from a machine on hold waits until that is over, whatever is pushed meanwhile.
    for (service, nodes) in removals(report) {
        for node in nodes
            .iter()
            .filter(|node| report.on_hold.contains_key(**node))
        {
            hints.push(format!(
                "{service} waits for {node}, which is on hold: `grid unhold {node}`, then `grid push --behind`; or, if {service} is gone from there, \
                 `grid forget {node} --service {service}`"
            ));
        }
    }
    for (node, held) in &report.on_hold {
        if !held.older.is_empty() {
            hints.push(phrases::ends_older(node, &held.older));
        }
    }
    hints
}

/// The services that wait until they are removed from machines.
fn removals(report: &Report) -> BTreeMap<&ServiceName, BTreeSet<&NodeName>> {
    let mut found: BTreeMap<&ServiceName, BTreeSet<&NodeName>> = BTreeMap::new();
    for (service, waiting) in report.waiting.values().flatten() {
        if let Wait::Removal(nodes) = &waiting.wait {
            found.entry(service).or_default().extend(nodes);
        }
    }
    found
}

/// Accounts that were revoked, and providers that are on no machine.
pub(super) fn of_services(report: &Report) -> Vec<String> {
    let issue = report.revoked_accounts.iter().map(phrases::issue_again);
    let assign = unassigned(report).into_iter().map(|provider| {
        format!(
            "`grid assign {provider} NODE` puts {provider} on a machine, `grid push --behind` then goes on"
        )
    });
    issue.chain(assign).collect()
}

/// Machines that are not declared, or elsewhere than they were reached.
fn of_undeclared(mesh: &Mesh, report: &Report) -> Vec<String> {
    let is_told = |node: &NodeName| {
        let fenced = |problem: &Problem| matches!(problem, Problem::Fenced { whose: Whose::OtherMachine(old), .. } if old == node);
        report.failed.values().any(fenced)
    };
    // Who is fenced where it is declared was asked there: what that needs its fence says.
    let is_fenced =
        |node: &NodeName| matches!(report.failed.get(node), Some(Problem::Fenced { .. }));
    let untold = report.undeclared.iter();
    let untold = untold.filter(|(node, _)| !is_told(node) && !is_fenced(node));
    let left_behind = report.left_behind.iter();
    let left_behind = left_behind.map(|(node, places)| phrases::ends_left_behind(node, places));
    untold
        .map(|(node, place)| {
            if mesh.nodes.contains_key(node) {
                phrases::elsewhere(node, place)
            } else {
                let held = report.still_held.get(node);
                phrases::undeclared(node, held, report.renamed.get(node))
            }
        })
        .chain(left_behind)
        .collect()
}

/// What is wrong on machines, and what then finishes the push.
fn of_mending(mesh: &Mesh, report: &Report) -> Vec<String> {
    let mut hints = Vec::new();
    let (current, behind) = to_mend(report);
    let (unheard, behind): (BTreeSet<_>, BTreeSet<_>) = behind
        .into_iter()
        .partition(|node| report.failed.get(*node).is_some_and(is_unheard));
    if !unheard.is_empty() {
        hints.push(format!(
            "`grid push --behind` asks {} first what {}, and goes on from there",
            phrases::list(&unheard),
            match unheard.len() {
                1 => "it holds",
                _ => "they hold",
            }
        ));
    }
    if !behind.is_empty() {
        hints.push(format!(
            "{}, then `grid push --behind` finishes this",
            to_do(mesh, report, behind)
        ));
    }
    if !current.is_empty() {
        let typed: Vec<String> = current.iter().map(ToString::to_string).collect();
        hints.push(format!(
            "{}, then `grid push {}` finishes this",
            to_do(mesh, report, current),
            typed.join(" ")
        ));
    }
    hints
}

/// Where it is told what failed on machines that an earlier push rolled back.
fn of_earlier(report: &Report) -> Option<String> {
    let earlier = report.rolled_back.iter();
    let earlier: Vec<_> = earlier
        .filter(|node| !report.failed.contains_key(*node))
        .collect();
    (!earlier.is_empty()).then(|| {
        format!(
            "`grid status` says what failed on {}, and at which push",
            phrases::list(earlier)
        )
    })
}

/// Names the providers of a consumer whose check failed, if this push did not verify their accounts.
fn at_providers(mesh: &Mesh, report: &Report) -> Vec<String> {
    let mut hints = Vec::new();
    for (node, problem) in &report.failed {
        let failure = phrases::failure_of(problem).filter(|failure| {
            failure.step == FailedStep::Check && failure.hint.is_none() && !failure.is_out_of_time()
        });
        let service = failure.and_then(|failure| mesh.services.get(failure.service.as_ref()?));
        let Some(service) = service.filter(|service| !service.consumes.is_empty()) else {
            continue;
        };
        let on = service.consumes.keys();
        let on = on.filter_map(|provider| Some(&mesh.services.get(provider)?.nodes));
        // Those that this push looked at, or could not reach, are not to be named once more.
        let is_looked_at = |on: &NodeName| {
            on == node || report.contacted.contains(on) || report.failed.contains_key(on)
        };
        let on: BTreeSet<&NodeName> = on.flatten().filter(|on| !is_looked_at(on)).collect();
        if !on.is_empty() {
            let typed: Vec<&str> = on.iter().map(|on| on.as_str()).collect();
            let hint = format!(
                "this push did not verify the accounts of {}: `grid push {}` verifies and repairs them",
                service.name,
                typed.join(" ")
            );
            if !hints.contains(&hint) {
                hints.push(hint);
            }
        }
    }
    hints
}

/// Whether nothing is known to be wrong on a machine: its answer was not heard, that is all.
fn is_unheard(problem: &Problem) -> bool {
    matches!(problem, Problem::Uncertain(failure) if failure.step == FailedStep::Receipt && failure.service.is_none())
}

/// Providers that somebody waits for and that are on no machine.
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

/// The machines that have to be mended: those that are current, which only naming them contacts, and the others.
pub(super) fn to_mend(report: &Report) -> (BTreeSet<&NodeName>, BTreeSet<&NodeName>) {
    let is_fenced =
        |node: &NodeName| matches!(report.failed.get(node), Some(Problem::Fenced { .. }));
    let all = report.failed.keys().chain(&report.rolled_back);
    let all = all.filter(|node| !is_fenced(node));
    all.partition(|node| report.failed_current.contains(*node))
}

/// What to do, and where: a source that does not compose lies here, and nothing is wrong on its machine; a command of the declaration
/// may be wrong itself, or right in what it found there.
pub(super) fn to_do(mesh: &Mesh, report: &Report, nodes: BTreeSet<&NodeName>) -> String {
    let mut sources = BTreeSet::new();
    let mut commands: BTreeMap<String, BTreeSet<&NodeName>> = BTreeMap::new();
    let mut machines = BTreeSet::new();
    for node in nodes {
        let problem = report.failed.get(node);
        if let Some(Problem::Uncomposable(wrong)) = problem {
            sources.insert(wrong.remedy());
        } else if let Some(command) = problem.and_then(|problem| command_of(mesh, problem)) {
            commands.entry(command).or_default().insert(node);
        } else {
            machines.insert(node);
        }
    }
    let mut parts: Vec<String> = sources.into_iter().collect();
    parts.extend(commands.into_iter().map(|(command, nodes)| {
        format!(
            "mend {command}, or what it found on {}",
            phrases::list(nodes)
        )
    }));
    if !machines.is_empty() {
        parts.push(format!("mend what failed on {}", phrases::list(machines)));
    }
    parts.join("; ")
}

/// Whether the declaration says how a provider's accounts are loaded.
fn is_custom(mesh: &Mesh, service: &ServiceName) -> bool {
    let provides = mesh
        .services
        .get(service)
        .and_then(|service| service.provides.as_ref());
    provides.is_some_and(|provides| matches!(provides.provider, Provider::Custom(_)))
}

/// The command of the declaration that failed, if nothing else is known to do about it.
fn command_of(mesh: &Mesh, problem: &Problem) -> Option<String> {
    let failure = phrases::failure_of(problem).filter(|failure| failure.hint.is_none())?;
    let service = failure.service.as_ref()?;
    let key = match failure.step {
        FailedStep::Test => "test",
        FailedStep::Apply => "apply",
        FailedStep::Check => "check",
        // What loads a list of another kind is grid's own.
        FailedStep::Load if is_custom(mesh, service) => "load",
        _ => return None,
    };
    let reads = match key {
        "load" => ", which reads the list from standard input",
        _ => "",
    };
    Some(format!("`{key}` of {service}{reads}"))
}

#[cfg(test)]
mod tests {
    use super::of_interrupted;
    use crate::delivery::{FailedStep, Failure};
    use crate::push::{Problem, Report};
    use crate::words::NodeName;

    #[test]
    fn who_was_named_and_not_reached_is_named_again_also_where_the_push_was_interrupted() {
        let node = NodeName::new("cygnus").unwrap();
        let failure = Failure {
            step: FailedStep::Connect,
            service: None,
            cause: "timed out".to_owned(),
            hint: None,
            output: Vec::new(),
        };
        let mut report = Report::default();
        assert_eq!(of_interrupted(&report), ["nothing is left to be sent"]);
        let problem = Problem::NotReached(failure);
        report.failed.insert(node.clone(), problem);
        report.failed_current.insert(node.clone());
        assert_eq!(
            of_interrupted(&report),
            ["`grid push cygnus` looks again at cygnus, where that failed"]
        );
        // Where it is behind, too, whoever is behind is sent to.
        report.failed_current.clear();
        assert_eq!(
            of_interrupted(&report),
            ["`grid push --behind` goes on from here"]
        );
    }
}
