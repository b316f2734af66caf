//! The summary of a push: totals, each machine that is not current with its reason, and hints.

use std::collections::{BTreeMap, BTreeSet};

use crate::cli::hints::{
    self,
    push::{StoredCauses, after_push, describe_fix, failed_nodes, service_hints},
};

use super::phrases::{self, count};
use super::ui::{Line, TextStyle, Ui};
use crate::cli::exit::{CommandError, Exit};
use crate::mesh::{Loaded, Mesh};
use crate::ops::lint;
use crate::push::problems::{OpenProblem, ProblemKind};
use crate::push::{Blocker, Problem, PushResult, Report, Verdict, Waiting};
use crate::types::{NodeName, ServiceName, Severity};

/// Least width of the status word before each machine name.
const LABEL_WIDTH: usize = 12;

/// The kind of run that a summary describes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Mode {
    Push,
    DryRun,
    /// A dry run that read the state of machines.
    InspectingDryRun,
}

/// Prints the summary. With `--json` it goes to stderr, because stdout carries the events.
pub(crate) fn print(
    ui: &mut Ui,
    loaded: &Loaded,
    result: &PushResult,
    stored: &StoredCauses,
    mode: Mode,
) -> Result<(), CommandError> {
    let report = &result.report;
    let dry_run = mode != Mode::Push;
    let mesh = &loaded.mesh;
    // Notes come first, so that they cannot scroll a failure away.
    for note in lint_notes(loaded, report) {
        ui.note(&Line::note(note));
    }
    let mut lines = vec![headline(mesh, result, dry_run)];
    // The output of a build may have scrolled them away.
    let mut warnings = ui.findings();
    let mut seen: BTreeSet<_> = ui.findings_in_view().into_iter().collect();
    warnings.retain(|finding| {
        finding.severity != Severity::Note && !dry_run && seen.insert(finding.clone())
    });
    // A subject's warnings keep their order, since a later count replaces an earlier one.
    warnings.sort_by_key(|finding| {
        (
            finding.severity,
            finding.kind,
            finding.node.clone(),
            finding.service.clone(),
        )
    });
    lines.splice(..0, warnings.iter().map(Line::finding));
    lines.extend(node_lines(
        mesh,
        report,
        &std::mem::take(&mut ui.recent_failures),
    ));
    lines.extend(super::services::lines(&result.services.outcomes));
    let mut rollouts = report.rollouts.clone();
    for status in rollouts
        .values_mut()
        .filter(|status| status.halted.is_none())
    {
        if status.updated.is_empty()
            && status
                .remaining
                .iter()
                .all(|node| report.failed.contains_key(node))
        {
            status.remaining.clear();
        }
    }
    // "Is rolled back" would contradict the line of a service that runs another version.
    for outcome in &result.services.outcomes {
        if outcome.cause.is_some()
            && let Some(status) = rollouts.get_mut(&outcome.service)
            && let Some(to) = status
                .rolled_back_to
                .take_if(|to| Some(*to) != outcome.push)
        {
            lines.push(Line::of(format!(
                "the rollback of {} to push {to} stays due, until {}",
                outcome.service,
                super::rollouts::rollback_end(status)
            )));
        }
    }
    lines.extend(super::rollouts::lines(&rollouts));
    lines.extend(result.addresses.iter().filter(|_| !dry_run).map(Line::of));
    if ui.json {
        lines.iter().for_each(|line| ui.note(line));
        if report.failed.values().any(has_output) {
            ui.hint(&format!(
                "run `grid history {}` to see the output of the failed step",
                report.push
            ));
        }
    } else {
        ui.results(&lines)?;
    }
    if mesh.nodes.is_empty() {
        ui.hint(hints::mesh::NO_MACHINES);
    }
    if dry_run {
        ui.chat(&Line::of(match mode {
            Mode::InspectingDryRun => {
                "nothing was minted, sent or written; the machines were only inspected"
            }
            _ => "nothing was minted, sent or written, and no machine was contacted",
        }));
        let (current, behind) = failed_nodes(report);
        let failed: BTreeSet<_> = current
            .into_iter()
            .chain(behind)
            .filter(|node| report.failed.contains_key(*node))
            .collect();
        if !failed.is_empty() {
            ui.hint(&describe_fix(loaded, report, failed));
        }
        for hint in service_hints(report).iter().chain(&stored.data_hints) {
            ui.hint(hint);
        }
        return Ok(());
    }
    let exit = Exit::of_push(result);
    if exit != Exit::Done {
        let meaning = match result.verdict() {
            Verdict::Fenced => "a machine does not have the release that this store last sent",
            _ if result.problems.iter().all(is_refusal) => "a change waits for a decision",
            _ => exit.meaning(),
        };
        ui.note(&Line::of(format!("exit {}: {meaning}", exit.code())));
    }
    for hint in hints::logs::after_push(report) {
        ui.hint(&hint);
    }
    for hint in after_push(loaded, report, stored) {
        ui.hint(&hint);
    }
    Ok(())
}

fn is_refusal(problem: &OpenProblem) -> bool {
    problem.kind == ProblemKind::Refused
}

/// The lint notes of the services whose commands failed.
fn lint_notes(loaded: &Loaded, report: &Report) -> Vec<String> {
    let failures = report.failed.values().filter_map(phrases::failure_of);
    let failures = failures.filter(|failure| failure.step.kind.runs_what_is_declared());
    let services: BTreeSet<&ServiceName> = failures.filter_map(|f| f.service.as_ref()).collect();
    let services = services
        .into_iter()
        .filter_map(|service| loaded.mesh.services.get(service));
    lint::summarize(loaded, services)
}

fn has_output(problem: &Problem) -> bool {
    phrases::failure_of(problem).is_some_and(|failure| !failure.output.is_empty())
}

fn headline(mesh: &Mesh, result: &PushResult, dry_run: bool) -> Line {
    let report = &result.report;
    let (look, word) = match result.verdict() {
        _ if dry_run => (TextStyle::Strong, "dry run"),
        Verdict::Done => (TextStyle::Good, "done"),
        Verdict::Interrupted => (TextStyle::Bad, "interrupted"),
        Verdict::Fenced => (TextStyle::Bad, "fenced"),
        Verdict::Incomplete => (TextStyle::Bad, "incomplete"),
        Verdict::OutOfRounds => (TextStyle::Bad, "out of rounds"),
    };
    let sent = if dry_run { "to send" } else { "sent" };
    let halted = skipped_by_halts(report);
    let (partly_sent, fully_sent): (Vec<_>, Vec<_>) = report
        .sent
        .iter()
        .partition(|node| report.failed.contains_key(*node));
    let mut failed = format!("{} failed", report.failed.len());
    if !partly_sent.is_empty() {
        let arrived = if dry_run { "would arrive" } else { "arrived" };
        let nodes = phrases::short_list(partly_sent);
        failed += &format!(" (changes {arrived} on {nodes})");
    }
    let mut parts = vec![
        format!("{} {sent}", count(fully_sent.len(), "machine")),
        failed,
        format!(
            "{} already current",
            already_current(report).saturating_sub(halted)
        ),
    ];
    let mut more = |n: usize, what: &str| {
        if n > 0 {
            parts.push(format!("{n} {what}"));
        }
    };
    more(halted, "skipped by a halt");
    more(report.mended.len(), "repaired");
    let mut waiting = report.waiting.len();
    if report
        .waiting
        .keys()
        .all(|node| report.failed.contains_key(node))
    {
        waiting = 0; // already counted as failed
    }
    more(waiting, if waiting == 1 { "waits" } else { "wait" });
    more(rolled_back_before(report).count(), "rolled back before");
    more(report.behind.len(), "behind");
    let refused: BTreeSet<_> = report.refused.iter().map(|(name, _)| name).collect();
    more(
        refused.len(),
        if refused.len() == 1 {
            "service needs a decision"
        } else {
            "services need a decision"
        },
    );
    let is_declared = |node: &NodeName| mesh.nodes.contains_key(node);
    let moved = report.undeclared.keys().filter(|node| is_declared(node));
    let moved = moved.count();
    more(moved, "moved");
    more(report.undeclared.len().saturating_sub(moved), "undeclared");
    if !report.on_hold.is_empty() {
        let held = report
            .on_hold
            .iter()
            .map(|(node, held)| format!("{node} ({})", phrases::hold(&held.hold)));
        parts.push(format!(
            "{} on hold: {}",
            report.on_hold.len(),
            phrases::list(held)
        ));
    }
    Line::new()
        .look(look, word)
        .plain(format!(": {}", parts.join(", ")))
}

/// Machines that an earlier push rolled back and that did not fail in this one.
fn rolled_back_before(report: &Report) -> impl Iterator<Item = &NodeName> {
    let failed = |node: &&NodeName| !report.failed.contains_key(*node);
    report.rolled_back.iter().filter(failed)
}

/// Counts the machines that needed neither a send nor a repair.
fn already_current(report: &Report) -> usize {
    let sent = report.sent.iter();
    let sent_and_current = sent.filter(|node| is_current(report, node)).count();
    let mended = report.mended.iter();
    let mended = mended.filter(|node| !report.failed.contains_key(*node));
    let touched = sent_and_current.saturating_add(mended.count());
    report.current.saturating_sub(touched)
}

fn is_current(report: &Report, node: &NodeName) -> bool {
    !report.failed.contains_key(node)
        && !report.behind.contains_key(node)
        && !report.rolled_back.contains(node)
        && !report.on_hold.contains_key(node)
        && !report.waiting.contains_key(node)
}

/// The untouched machines that count as current only because a halted rollout keeps its version from them.
fn skipped_by_halts(report: &Report) -> usize {
    let rollouts = report.rollouts.values();
    let halted = rollouts.filter(|rollout| rollout.halted.is_some());
    let remaining: BTreeSet<_> = halted.flat_map(|rollout| &rollout.remaining).collect();
    let is_untouched = |node| !report.sent.contains(node) && !report.mended.contains(node);
    let skipped = remaining
        .into_iter()
        .filter(|node| is_untouched(*node) && is_current(report, node));
    skipped.count()
}

/// A suffix explaining why machines were skipped.
fn kept_back(report: &Report) -> &'static str {
    if report.interrupted {
        "; skipped because the push was interrupted"
    } else if report
        .kept_back
        .iter()
        .all(|node| !report.behind.contains_key(node))
        && !report.failed_current.is_empty()
    {
        "; skipped because another machine failed its verification"
    } else {
        "; skipped because --max-failures was reached"
    }
}

/// A line for every machine that is not current.
fn node_lines(mesh: &Mesh, report: &Report, printed: &[(NodeName, String)]) -> Vec<Line> {
    let mut lines: Vec<(&str, TextStyle, &NodeName, String)> = Vec::new();
    let mut line = |label, look, node, text| lines.push((label, look, node, text));
    for (node, problem) in &report.failed {
        let mut text = phrases::problem(problem);
        if printed.contains(&(node.clone(), text.clone())) {
            text = "see above".to_owned();
        }
        line("failed", TextStyle::Bad, node, text);
    }
    for node in rolled_back_before(report) {
        let text = "an earlier push rolled this release back, and it has not changed since";
        line("rolled back", TextStyle::Bad, node, text.to_owned());
    }
    for (node, waiting) in &report.waiting {
        for (service, waiting) in waiting {
            let blocked = blocked(report, waiting);
            let has_failed = |node| report.failed.contains_key(node);
            let follows_failure = |blocker: &Blocker| match blocker {
                Blocker::Failed(other) | Blocker::Waits(other) => report.failed.contains_key(other),
                _ => false,
            };
            // A machine that has not failed itself is named only by its waits.
            if has_failed(node)
                && !blocked.is_empty()
                && blocked.values().flatten().all(follows_failure)
            {
                continue;
            }
            let text = phrases::wait_blocked(mesh, service, &waiting.wait, &blocked);
            line("waits", TextStyle::Warn, node, text);
        }
    }
    for (node, services) in &report.revoked {
        let text = if report.on_hold.contains_key(node) {
            format!(
                "{} revoked, but not stopped while the machine is on hold",
                phrases::list(services)
            )
        } else {
            format!("{} revoked, so not started", phrases::list(services))
        };
        line("revoked", TextStyle::Warn, node, text);
    }
    for (node, kept) in &report.keeps {
        line("stays", TextStyle::Warn, node, phrases::keeps(kept));
    }
    for (node, renewal) in &report.renewals {
        line("renewal", TextStyle::Warn, node, phrases::renewal(renewal));
    }
    for (node, reasons) in &report.behind {
        let mut text = phrases::reasons(reasons);
        if report.kept_back.contains(node) {
            text.push_str(kept_back(report));
        }
        line("behind", TextStyle::Warn, node, text);
    }
    for node in &report.kept_back {
        if !report.behind.contains_key(node) {
            let text = format!("not contacted{}", kept_back(report));
            line("kept back", TextStyle::Warn, node, text);
        }
    }
    for (node, held) in &report.on_hold {
        let mut text = Vec::new();
        if held.uncertain {
            text.push("state unknown".to_owned());
        }
        if !held.owes.is_empty() {
            text.push(phrases::outdated_grants(&held.owes));
        }
        if !held.older.is_empty() {
            text.push(phrases::old_secrets(&held.older));
        }
        if !held.shut_out.is_empty() {
            text.push(phrases::locked_out(&held.shut_out));
        }
        if held.named {
            text.push("named, but skipped".to_owned());
        }
        if !held.nowhere.is_empty() {
            text.push(phrases::not_running(&held.nowhere));
        }
        if !text.is_empty() {
            line("on hold", TextStyle::Warn, node, text.join("; "));
        }
    }
    for (node, address) in &report.undeclared {
        let held = report.still_held.get(node);
        let holds = match held.filter(|held| !held.is_empty()) {
            Some(held) => format!("; may still run {}", phrases::short_list(held)),
            None => String::new(),
        };
        let (label, text) = match address.as_str() {
            "" => ("undeclared", format!("no longer in mesh.toml{holds}")),
            address if mesh.nodes.contains_key(node) => (
                "moved",
                format!("a release may remain at its previous location, {address}"),
            ),
            address => (
                "undeclared",
                format!("no longer in mesh.toml, last reached at {address}{holds}"),
            ),
        };
        line(label, TextStyle::Warn, node, text);
    }
    let none = BTreeSet::new();
    for (node, places) in &report.left_behind {
        let running = report.left_running.get(node).unwrap_or(&none);
        let text = phrases::left_behind(places, running);
        line("moved", TextStyle::Warn, node, text);
    }
    let width = lines
        .iter()
        .map(|(_, _, node, _)| node.as_str().len())
        .max();
    let width = width.unwrap_or(0).saturating_add(2);
    let labels = lines
        .iter()
        .map(|(label, ..)| label.len().saturating_add(2));
    let label_width = labels.fold(LABEL_WIDTH, usize::max);
    lines
        .into_iter()
        .map(|(label, look, node, text)| {
            Line::new()
                .column(look, label, label_width)
                .column(TextStyle::Strong, node, width)
                .plain(text)
        })
        .collect()
}

/// A waiting service's blockers, with machines that failed or rolled back reported as failed.
pub(crate) fn blocked(
    report: &Report,
    waiting: &Waiting,
) -> BTreeMap<ServiceName, BTreeSet<Blocker>> {
    let failed =
        |node: &NodeName| report.failed.contains_key(node) || report.rolled_back.contains(node);
    let known = |blocker: &Blocker| match blocker {
        Blocker::Pending(node) | Blocker::Uncertain(node) if failed(node) => {
            Blocker::Failed(node.clone())
        }
        other => other.clone(),
    };
    waiting
        .blocked
        .iter()
        .map(|(provider, blockers)| (provider.clone(), blockers.iter().map(known).collect()))
        .collect()
}
