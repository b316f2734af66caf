//! Text output of `grid status`.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use jiff::civil::Date;

use super::hints::hints;
use super::probe::describe_probe;
use super::{MeshStatus, Row, left_behind, previous_location};
use crate::cli::context::{Context, Reading, superseded_hint};
use crate::cli::exit::CommandError;
use crate::cli::hints::mesh as mesh_hints;
use crate::cli::output::phrases::count;
use crate::cli::output::{phrases, rollouts, set_aside};
use crate::cli::ui::{Line, TextStyle, clean};
use crate::cli::view::{MachineState, ProbeView};
use crate::compose::rules::identities::needs_authority;
use crate::mesh::Node;
use crate::ops::push::{previous_name, rename_warning};
use crate::ops::status::{Fenced, LastPush};
use crate::push::Reason;
use crate::state::health::FailedChecks;
use crate::store::Touch;
use crate::types::NodeName;

fn details(reading: &Reading, node: &NodeName, row: &Row, today: Date, verbose: bool) -> String {
    let mesh = &reading.loaded.mesh;
    let declared = mesh.nodes.get(node);
    let mut details = Vec::new();
    if row.state == MachineState::OnHold
        && let Some(hold) = declared.and_then(|declared| declared.hold.as_ref())
    {
        details.push(phrases::hold(hold));
    }
    if !row.status.keeps.is_empty() {
        details.push(match row.state {
            MachineState::Undeclared => {
                format!("may hold {}", phrases::short_list(row.status.keeps.keys()))
            }
            _ => phrases::keeps(&row.status.keeps),
        });
    }
    if !row.status.owes.is_empty() {
        details.push(phrases::outdated_grants(&row.status.owes));
    }
    if !row.status.older.is_empty() {
        details.push(phrases::old_secrets(&row.status.older));
    }
    if !row.status.closed.is_empty() {
        details.push(phrases::locked_out(&row.status.closed));
    }
    if !row.status.closing.is_empty() {
        details.push(phrases::pending_lockout(&row.status.closing));
    }
    if row.status.is_unhealthy() {
        details.push(describe_failed_checks(&row.status.failed_checks));
    }
    for (service, balancers) in &row.status.drained {
        let balancers = phrases::short_list(balancers);
        details.push(format!("{service} may be drained on {balancers}"));
    }
    // The failure comes before the pending changes.
    let last = row.status.last.as_ref().filter(|last| {
        // A probe has newer information on reachability.
        row.probe.is_none() || last.how != Touch::NotReached
    });
    details.extend(last.map(describe_last_push));
    let reasons: Vec<Reason> = row
        .status
        .reasons
        .iter()
        .filter(|reason| match (reason, row.state) {
            // The state column already shows these.
            (Reason::NeverSent, MachineState::NeverSent | MachineState::RolledBack) => false,
            (Reason::Uncertain, _) if row.status.sending => false,
            (Reason::Uncertain, MachineState::Uncertain) => false,
            _ => true,
        })
        .cloned()
        .collect();
    if !reasons.is_empty() {
        details.push(phrases::reasons(&reasons));
    }
    for (service, (wait, blocked)) in &row.status.waits {
        details.push(phrases::wait_blocked(mesh, service, wait, blocked));
    }
    for (service, providers) in &row.status.outdated {
        details.push(phrases::outdated(service, providers));
    }
    for service in &row.status.revoked {
        details.push(format!("{service} is revoked"));
    }
    if let Some(identity) = &row.status.identity {
        details.extend(phrases::expiry(identity, today, verbose));
        details.extend(identity.renewal.as_ref().map(phrases::renewal));
    }
    let is_observed = declared.is_none_or(Node::is_observed);
    if !is_observed {
        details.push(crate::delivery::NOT_OBSERVED.to_owned());
    }
    details.extend(row.status.fenced.as_ref().map(describe_fence));
    let is_duplicate = |probe: &&ProbeView| {
        row.status.fenced.is_some() && matches!(probe, ProbeView::OtherToken { .. })
    };
    let probe = row.probe.as_ref().filter(|probe| !is_duplicate(probe));
    details.extend(probe.map(|probe| describe_probe(probe, is_observed)));
    details.extend(row.set_aside.as_ref().map(set_aside::summary));
    details.extend(
        row.health
            .certificates
            .iter()
            .map(|(name, fact)| format!("{name}: {fact}")),
    );
    details.extend(
        row.health
            .unhealthy
            .iter()
            .map(|(name, cause)| format!("{name} is unhealthy: {cause}")),
    );
    let warnings = row.health.warnings.iter();
    details.extend(warnings.map(|(name, text)| format!("warning: {name}: {text}")));
    let warnings = row.health.machine_warnings.iter();
    details.extend(warnings.map(|text| format!("warning: {text}")));
    details.extend(super::processes::describe(&row.processes));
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
    details.join("; ")
}

fn describe_last_push(last: &LastPush) -> String {
    // Editing the declaration does not make a machine reachable.
    let since = match last.declaration_changed && last.how != Touch::NotReached {
        true => " (the declaration has changed since)",
        false => "",
    };
    format!("push {}: {}{since}", last.push, clean(&last.cause))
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
        let subject = match failed.machine == Some(push) {
            true => "the machine".to_owned(),
            false => phrases::list(services.map(|(name, _)| name)),
        };
        format!("{subject} failed verification in push {push}")
    });
    format!("but {}", parts.collect::<Vec<_>>().join("; "))
}

/// A more specific state from the journal or a probe, shown instead of the stored state.
fn observed_state(row: &Row) -> Option<&'static str> {
    if row.status.sending {
        return Some("being sent");
    }
    if row.state == MachineState::Uncertain && row.status.fenced.is_some() {
        return Some("fenced");
    }
    let probe = row.probe.as_ref()?;
    let unhealthy = row.is_unhealthy().then_some("unhealthy");
    (row.state == MachineState::Current).then(|| probe.word().or(unhealthy))?
}

fn style(row: &Row) -> TextStyle {
    if row.is_unhealthy() || row.probe.as_ref().is_some_and(|probe| !probe.is_well()) {
        return TextStyle::Bad;
    }
    match row.state {
        MachineState::Current if row.status.is_unhealthy() => TextStyle::Bad,
        MachineState::Current if row.status.drained.is_empty() => TextStyle::Good,
        MachineState::Uncertain if row.status.sending => TextStyle::Warn,
        MachineState::Uncertain | MachineState::RolledBack => TextStyle::Bad,
        _ => TextStyle::Warn,
    }
}

pub(super) fn print(
    context: &mut Context,
    reading: &Reading,
    rows: &BTreeMap<NodeName, Row>,
    overall: &MeshStatus,
) -> Result<(), CommandError> {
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
    if let Some(holder) = &overall.running {
        let activity = match holder.is_a_push() {
            true => "a push is running".to_owned(),
            false => format!("`grid {}` is running", holder.what),
        };
        let line = Line::new()
            .look(TextStyle::Warn, format!("{activity}: "))
            .plain(format!(
                "{}, process {}, since {:.0}",
                holder.who, holder.pid, holder.since
            ));
        lines.push(line);
    }
    let mut cells = Vec::new();
    let mut counts: BTreeMap<(Reverse<Option<&str>>, MachineState), usize> = BTreeMap::new();
    for (node, row) in rows {
        let found = observed_state(row);
        let n = counts.entry((Reverse(found), row.state)).or_default();
        *n = n.saturating_add(1);
        let is_notable = row.needs_attention() || !row.health.machine_warnings.is_empty();
        if context.ui.quiet && row.state == MachineState::Current && !is_notable {
            continue;
        }
        let details = details(reading, node, row, context.today, context.ui.verbose);
        cells.push(vec![
            Line::new().look(TextStyle::Strong, node),
            Line::new().look(style(row), found.unwrap_or(row.state.word())),
            Line::of(details),
        ]);
    }
    lines.extend(context.ui.table(&["node", "state", "details"], cells));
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
    lines.push(Line::of(sum));
    lines.extend(rollouts::lines(&overall.rollouts));
    context.ui.results(&lines)?;
    rollouts::hints(&overall.rollouts, |_| None).for_each(|hint| context.ui.hint(&hint));
    let renamed = previous_name(mesh, &reading.state.fleet);
    if let Some((old, nodes)) = &renamed {
        let warning = rename_warning(mesh, old, nodes);
        context.ui.note(&Line::note(warning));
    }
    let authorities = reading.state.identities.authorities();
    if let Some(newest) = authorities.newest()
        // Cheap test first: the next one visits every machine.
        && authorities.are_due(context.today)
        && needs_authority(&reading.state.world(mesh), context.today)
    {
        let expiry = phrases::authority_expiry(newest, context.today);
        context.ui.note(&Line::note(expiry));
    }
    if let Some(warning) = crate::ops::swim_keys::note(mesh, &reading.state) {
        context.ui.note(&Line::note(warning));
    }
    if context.ui.quiet {
        return Ok(());
    }
    if let Some(found) = &overall.superseded {
        // Hints based on an outdated declaration would mislead.
        context.ui.hint(superseded_hint(found));
        return Ok(());
    }
    if let Some((old, _)) = &renamed {
        mesh_hints::renamed(old)
            .iter()
            .for_each(|hint| context.ui.hint(hint));
        return Ok(());
    }
    for hint in hints(reading, rows, &overall.forgotten) {
        context.ui.hint(&hint);
    }
    if overall.running.is_none() && rows.values().any(|row| !row.status.drained.is_empty()) {
        context
            .ui
            .hint("the next push ends a drain, once the service passes its check");
    }
    if let Some(hint) = push_hint(rows, overall) {
        context.ui.hint(hint);
        // A fresh clone has no store, and machines deployed from another store would refuse its push.
        if !reading.has_store && reading.git.is_some() {
            context.ui.hint(
                "if this mesh was pushed from elsewhere, copy its `.grid` directory here first or set `$GRID_STORE`",
            );
        }
    }
    Ok(())
}

fn push_hint(rows: &BTreeMap<NodeName, Row>, overall: &MeshStatus) -> Option<&'static str> {
    // A halted rollout or restart has its own hint.
    let is_halted = |node: &NodeName| {
        overall.rollouts.values().any(|rollout| {
            rollout.pending_restarts.contains(node)
                || (rollout.halted.is_some() && rollout.remaining.contains(node))
        })
    };
    // A push cannot fix fenced or uncomposable machines. Waiting machines follow their providers.
    let sendable: Vec<MachineState> = rows
        .iter()
        .filter(|(node, _)| !is_halted(node))
        .map(|(_, row)| row)
        .filter(|row| row.status.fenced.is_none() && row.status.remedy.is_none())
        .map(|row| row.state)
        .filter(|state| state.is_to_be_mended() && *state != MachineState::Waits)
        .collect();
    if sendable.is_empty() {
        return None;
    }
    let are_rolled_back = sendable
        .iter()
        .all(|state| *state == MachineState::RolledBack);
    let is_waited_for = rows.values().any(|row| row.state == MachineState::Waits);
    Some(match &overall.running {
        // A second push would fail on the lock, and the running one may cover these machines.
        Some(holder) if holder.is_a_push() => {
            "a push is running: check again afterwards, or queue another with `grid push --behind --wait`"
        }
        Some(_) => {
            "`grid push --behind --wait` waits for the running command, then sends to every machine that is behind"
        }
        None if are_rolled_back => "fix the cause, then retry with `grid push --behind`",
        None if is_waited_for => {
            "`grid push --behind` sends to every machine that is behind, and then to those that wait"
        }
        None => "`grid push --behind` sends to every machine that is behind",
    })
}
