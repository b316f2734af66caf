//! The plain table of `grid status`, and the descriptions that the other layouts share with it.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use jiff::civil::Date;

use super::probe::{describe_findings, describe_probe, describe_processes};
use super::{NodeStatus, StatusReport, left_behind, previous_location};
use crate::cli::context::{Context, Reading};
use crate::cli::output::phrases::count;
use crate::cli::output::{phrases, rollouts, set_aside};
use crate::cli::ui::{Line, TextStyle, clean};
use crate::mesh::Node;
use crate::ops::status::verdict::ProbeView;
use crate::ops::status::{Fenced, LastPush, MachineState};
use crate::push::Reason;
use crate::state::health::FailedChecks;
use crate::store::Touch;
use crate::types::NodeName;

/// The facts about a machine, apart from the probe's findings.
pub(super) fn details(
    reading: &Reading,
    node: &NodeName,
    row: &NodeStatus,
    today: Date,
    verbose: bool,
) -> Vec<String> {
    let mesh = &reading.loaded.mesh;
    let declared = mesh.nodes.get(node);
    let is_observed = declared.is_none_or(Node::is_observed);
    let is_duplicate =
        |probe: &&ProbeView| row.fenced.is_some() && matches!(probe, ProbeView::OtherToken { .. });
    let mut probe = row.probe.as_ref().filter(|probe| !is_duplicate(probe));
    // Nothing else can change until the machine is reached.
    let unreached = probe.take_if(|probe| matches!(probe, ProbeView::Unreached(_)));
    let mut details: Vec<_> = unreached
        .map(|probe| describe_probe(probe, is_observed))
        .into_iter()
        .collect();
    if row.state == MachineState::OnHold
        && let Some(hold) = declared.and_then(|declared| declared.hold.as_ref())
    {
        details.push(phrases::hold(hold));
    }
    if !row.keeps.is_empty() {
        details.push(match row.state {
            MachineState::Undeclared => {
                format!("may hold {}", phrases::short_list(row.keeps.keys()))
            }
            _ => phrases::keeps(&row.keeps),
        });
    }
    if !row.owes.is_empty() {
        details.push(phrases::outdated_grants(&row.owes));
    }
    if !row.older.is_empty() {
        details.push(phrases::old_secrets(&row.older));
    }
    if !row.closed.is_empty() {
        details.push(phrases::locked_out(&row.closed));
    }
    if !row.closing.is_empty() {
        details.push(phrases::pending_lockout(&row.closing));
    }
    if row.has_failed_checks() {
        details.push(describe_failed_checks(&row.failed_checks));
    }
    for (service, balancers) in &row.drained {
        let balancers = phrases::short_list(balancers);
        details.push(format!("{service} may be drained on {balancers}"));
    }
    // The failure comes before the pending changes.
    let last = row.last.as_ref().filter(|last| {
        // A probe has newer information on reachability.
        row.probe.is_none() || last.how != Touch::NotReached
    });
    details.extend(last.map(describe_last_push));
    let reasons: Vec<Reason> = row
        .reasons
        .iter()
        .filter(|reason| match (reason, row.state) {
            // The state column already shows these.
            (Reason::NeverSent, MachineState::NeverSent | MachineState::RolledBack) => false,
            (Reason::Uncertain, _) if row.sending => false,
            (Reason::Uncertain, MachineState::Uncertain) => false,
            _ => true,
        })
        .cloned()
        .collect();
    if !reasons.is_empty() {
        details.push(phrases::reasons(&reasons));
    }
    for (service, (wait, blocked)) in &row.waits {
        details.push(phrases::wait_blocked(mesh, service, wait, blocked));
    }
    for (service, providers) in &row.outdated {
        details.push(phrases::outdated(service, providers));
    }
    for service in &row.revoked {
        details.push(format!("{service} is revoked"));
    }
    if let Some(identity) = &row.identity {
        details.extend(phrases::expiry(identity, today, verbose));
        details.extend(identity.renewal.as_ref().map(phrases::renewal));
    }
    if !is_observed {
        details.push(crate::delivery::NOT_OBSERVED.to_owned());
    }
    details.extend(row.fenced.as_ref().map(describe_fence));
    details.extend(probe.map(|probe| describe_probe(probe, is_observed)));
    details.extend(row.set_aside.as_ref().map(set_aside::summary));
    let certificates = row.health.certificates.iter();
    details.extend(certificates.map(|(name, fact)| format!("{name}: {fact}")));
    details.extend(describe_processes(&row.processes));
    details.extend(row.runtimes.iter().map(|runtime| {
        let origin = if runtime.system { " (system)" } else { "" };
        format!(
            "{}: {} {}{origin}",
            runtime.service, runtime.interpreter, runtime.version
        )
    }));
    if let Some(location) = previous_location(reading, node) {
        details.push(format!("last reached at {location}"));
    }
    let left_behind = left_behind(reading, node);
    if !left_behind.is_empty() {
        let machine = reading.state.fleet.get(node);
        let running =
            machine.map(|machine| machine.left_running(reading.loaded.mesh.nodes.get(node)));
        details.push(phrases::left_behind(
            &left_behind,
            &running.unwrap_or_default(),
        ));
    }
    details
}

fn describe_last_push(last: &LastPush) -> String {
    // Editing the declaration does not make a machine reachable.
    let since = if last.declaration_changed && last.how != Touch::NotReached {
        " (the declaration has changed since)"
    } else {
        ""
    };
    let held_back = if last.is_blocked { "held back: " } else { "" };
    format!(
        "push {}: {held_back}{}{since}",
        last.push,
        clean(&last.cause)
    )
}

fn describe_fence(Fenced { push, owner, fence }: &Fenced) -> String {
    let held = phrases::found_release(owner, fence.held.map(|held| held.push));
    let log = fence.log.as_ref().map_or_else(String::new, |line| {
        format!("; its log | {}", phrases::short_digests(&clean(line)))
    });
    format!("refused push {push}: it holds {held}{log}")
}

/// Example: `but broker failed verification in push 155`.
fn describe_failed_checks(failed: &FailedChecks) -> String {
    let parts = failed.pushes().into_iter().rev().map(|push| {
        let services = failed.services.iter().filter(|(_, by)| **by == push);
        let subject = if failed.machine == Some(push) {
            "the machine".to_owned()
        } else {
            phrases::list(services.map(|(name, _)| name))
        };
        format!("{subject} failed verification in push {push}")
    });
    format!("but {}", parts.collect::<Vec<_>>().join("; "))
}

/// A more specific state from the journal or a probe, shown instead of the stored state.
fn observed_state(row: &NodeStatus) -> Option<&'static str> {
    if row.sending {
        return Some("being sent");
    }
    if row.state == MachineState::Uncertain && row.fenced.is_some() {
        return Some("fenced");
    }
    let probe = row.probe.as_ref()?;
    if row.is_unhealthy_as_deployed() {
        probe.word().or(Some("unhealthy"))
    } else if row.state == MachineState::Current {
        probe.word()
    } else {
        None
    }
}

pub(super) fn state_word(row: &NodeStatus) -> &'static str {
    observed_state(row).unwrap_or(row.state.word())
}

pub(super) fn style(row: &NodeStatus) -> TextStyle {
    if row.is_unhealthy() || row.probe.as_ref().is_some_and(|probe| !probe.is_well()) {
        return TextStyle::Bad;
    }
    match row.state {
        MachineState::Current if row.has_failed_checks() => TextStyle::Bad,
        MachineState::Current if row.drained.is_empty() => TextStyle::Good,
        MachineState::Uncertain if row.sending => TextStyle::Warn,
        MachineState::Uncertain | MachineState::RolledBack => TextStyle::Bad,
        _ => TextStyle::Warn,
    }
}

/// Scripts read these columns.
pub(super) fn lines(context: &Context, reading: &Reading, report: &StatusReport) -> Vec<Line> {
    let rows = &report.nodes;
    let mut cells = Vec::new();
    for (node, row) in rows {
        let is_notable = row.needs_attention() || !row.health.findings.is_empty();
        if context.ui.quiet && row.state == MachineState::Current && !is_notable {
            continue;
        }
        let details = details(reading, node, row, context.today, context.ui.verbose);
        let mut texts = describe_findings(&row.health);
        texts.push(details.join("; "));
        // Each line has every column, so that a filter still shows the machine.
        cells.extend(texts.into_iter().map(|text| {
            vec![
                Line::new().look(TextStyle::Strong, node),
                Line::new().look(style(row), state_word(row)),
                Line::of(text),
            ]
        }));
    }
    let mut lines = heading(reading, report);
    lines.extend(context.ui.table(&["node", "state", "details"], cells));
    lines.push(totals(rows));
    lines.extend(rollouts::lines(&report.rollouts));
    lines
}

pub(super) fn heading(reading: &Reading, report: &StatusReport) -> Vec<Line> {
    let mesh = &reading.loaded.mesh;
    let mut heading = Line::new().look(TextStyle::Strong, &mesh.name);
    if let Some(git) = &reading.git {
        heading = heading.plain(format!("  {git}"));
    }
    let last = match (reading.has_store, reading.state.push) {
        (false, _) | (_, 0) => "never pushed".to_owned(),
        (true, push) => format!("last push {push}"),
    };
    let mut lines = vec![heading.plain(format!("  {last}"))];
    if let Some(holder) = &report.running {
        let activity = if holder.is_a_push() {
            "a push is running".to_owned()
        } else {
            format!("`grid {}` is running", holder.what)
        };
        let line = Line::new()
            .look(TextStyle::Warn, format!("{activity}: "))
            .plain(format!(
                "{}, process {}, since {:.0}",
                holder.who, holder.pid, holder.since
            ));
        lines.push(line);
    }
    lines
}

pub(super) fn totals(rows: &BTreeMap<NodeName, NodeStatus>) -> Line {
    let mut counts: BTreeMap<(Reverse<Option<&str>>, MachineState), usize> = BTreeMap::new();
    for row in rows.values() {
        let n = counts
            .entry((Reverse(observed_state(row)), row.state))
            .or_default();
        *n = n.saturating_add(1);
    }
    // Count by label, whether it came from the journal or a probe.
    let mut words: Vec<(&str, usize)> = Vec::new();
    for ((found, state), n) in counts.iter().rev() {
        let word = found.0.unwrap_or(state.word());
        match words.iter_mut().find(|(label, _)| *label == word) {
            Some((_, sum)) => *sum = sum.saturating_add(*n),
            None => words.push((word, *n)),
        }
    }
    let parts: Vec<String> = words
        .iter()
        .map(|(word, n)| format!("{n} {word}"))
        .collect();
    let mut sum = count(rows.len(), "machine");
    if !parts.is_empty() {
        sum = format!("{sum}: {}", parts.join(", "));
    }
    Line::of(sum)
}
