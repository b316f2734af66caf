//! Notes and next steps printed below the `grid status` table.

use std::collections::{BTreeMap, BTreeSet};

use super::{NodeStatus, StatusReport, left_behind, previous_location};
use crate::cli::commands::kept;
use crate::cli::context::{Context, Reading, superseded_hint};
use crate::cli::hints::fences::fences;
use crate::cli::hints::mesh as mesh_hints;
use crate::cli::output::{phrases, rollouts};
use crate::cli::ui::{Line, clean};
use crate::compose::rules::identities::needs_authority;
use crate::compose::rules::services::revoked_accounts;
use crate::mesh::{FileContent, FilePath, Loaded, Mesh};
use crate::ops::processes::{ProcessState, ProcessStatus};
use crate::ops::push::previous_name;
use crate::ops::status::MachineState;
use crate::ops::status::verdict::{CurrentView, DriftView, ProbeView};
use crate::store::Touch;
use crate::types::{FindingKind, NodeName};

pub(super) fn print(context: &mut Context, reading: &Reading, report: &StatusReport) {
    let (mesh, rows) = (&reading.loaded.mesh, &report.nodes);
    rollouts::hints(&report.rollouts, |_| None).for_each(|hint| context.ui.hint(&hint));
    let authorities = reading.state.identities.authorities();
    if let Some(newest) = authorities.newest()
        // Cheap test first: the next one visits every machine.
        && authorities.are_due(context.today)
        && needs_authority(&reading.state.world(mesh), context.today)
    {
        let expiry = phrases::authority_expiry(newest, context.today);
        context.ui.note(&Line::note(expiry));
    }
    if context.ui.quiet {
        return;
    }
    if let Some(found) = &report.superseded {
        // Hints based on an outdated declaration would mislead.
        context.ui.hint(superseded_hint(found));
        return;
    }
    if let Some((old, _)) = previous_name(mesh, &reading.state.fleet) {
        mesh_hints::renamed(old)
            .iter()
            .for_each(|hint| context.ui.hint(hint));
        return;
    }
    for hint in hints(reading, rows, &report.forgotten) {
        context.ui.hint(&hint);
    }
    if report.running.is_none() && rows.values().any(|row| !row.drained.is_empty()) {
        context
            .ui
            .hint("the next push ends a drain, once the service passes its check");
    }
    if let Some(hint) = push_hint(rows, report) {
        context.ui.hint(hint);
        for hint in &report.rollback_hints {
            context.ui.hint(hint);
        }
        // A fresh clone has no store, and machines deployed from another store would refuse its push.
        if !reading.has_store && reading.git.is_some() {
            context.ui.hint(
                "if this mesh was pushed from elsewhere, copy its `.grid` directory here first or set `$GRID_STORE`",
            );
        }
    }
}

fn push_hint(rows: &BTreeMap<NodeName, NodeStatus>, report: &StatusReport) -> Option<&'static str> {
    // That push would mix undeployed changes into the repair.
    if rows
        .values()
        .any(|row| row.needs_push() && row.is_unhealthy_as_deployed())
    {
        return None;
    }
    // A halted rollout or restart has its own hint.
    let is_halted = |node: &NodeName| {
        report.rollouts.values().any(|rollout| {
            rollout.pending_restarts.contains(node)
                || (rollout.halted.is_some() && rollout.remaining.contains(node))
        })
    };
    // A push cannot fix fenced or uncomposable machines. Waiting machines follow their providers.
    let sendable: Vec<MachineState> = rows
        .iter()
        .filter(|(node, _)| !is_halted(node))
        .map(|(_, row)| row)
        .filter(|row| row.fenced.is_none() && row.remedy.is_none())
        .map(|row| row.state)
        .filter(|state| state.is_to_be_mended() && *state != MachineState::Waits)
        .collect();
    if sendable.is_empty() {
        return None;
    }
    let are_rolled_back = sendable
        .iter()
        .all(|state| *state == MachineState::RolledBack);
    let mut last_pushes = rows.values().flat_map(|row| &row.last);
    let is_blocked = last_pushes.any(|last| last.is_blocked);
    let is_waited_for = rows.values().any(|row| row.state == MachineState::Waits);
    Some(match &report.running {
        // A second push would fail on the lock, and the running one may cover these machines.
        Some(holder) if holder.is_a_push() => {
            "a push is running: check again afterwards, or queue another with `grid push --behind --wait`"
        }
        Some(_) => {
            "`grid push --behind --wait` waits for the running command, then sends to every machine that is behind"
        }
        None if are_rolled_back || is_blocked => {
            "fix the cause, then retry with `grid push --behind`"
        }
        None if is_waited_for => {
            "`grid push --behind` sends to every machine that is behind, and then to those that wait"
        }
        None => "`grid push --behind` sends to every machine that is behind",
    })
}

/// The hint for a failed machine: from the probe if there was one, otherwise from the last push.
fn failure_hint(row: &NodeStatus) -> Option<&str> {
    let hint = match &row.probe {
        Some(ProbeView::Unreached(failure)) => failure.hint.as_ref(),
        Some(_) => row
            .last
            .as_ref()
            .filter(|last| last.is_blocked)?
            .hint
            .as_ref(),
        None => row.last.as_ref().and_then(|last| last.hint.as_ref()),
    };
    hint.map(String::as_str)
}

/// Hints for problems that `grid push --behind` alone does not fix.
fn hints(
    reading: &Reading,
    rows: &BTreeMap<NodeName, NodeStatus>,
    forgotten: &BTreeSet<NodeName>,
) -> Vec<String> {
    let mesh = &reading.loaded.mesh;
    let found = rows.iter().filter_map(|(node, row)| {
        let fenced = row.fenced.as_ref()?;
        Some((node, fenced.fence.held.as_ref(), &fenced.owner))
    });
    let waiting = rows
        .iter()
        .filter(|(_, row)| row.state == MachineState::Waits);
    let waiting = waiting.map(|(node, _)| node).collect();
    let mut hints = fences(mesh, found, &waiting, forgotten);
    for (node, row) in rows {
        if !row.older.is_empty() {
            hints.push(mesh_hints::retire_old_secrets(node, &row.older));
        }
    }
    if rows.is_empty() && mesh.nodes.is_empty() {
        hints.push(mesh_hints::NO_MACHINES.to_owned());
    }
    let failures: Vec<(&NodeName, String)> = rows
        .iter()
        // A hint about the machine's former location no longer applies.
        .filter(|(node, row)| {
            let last = row.last.as_ref();
            let is_old = row.probe.is_none() && last.is_some_and(|last| last.declaration_changed);
            !is_old || previous_location(reading, node).is_none()
        })
        .filter_map(|(node, row)| Some((node, clean(failure_hint(row)?))))
        .collect();
    hints.extend(mesh_hints::group_by_hint(
        failures.iter().map(|(node, hint)| (*node, hint.as_str())),
    ));
    for (node, row) in rows {
        match &row.probe {
            // Nothing was sent to the new location yet, and the move may be a mistake.
            Some(ProbeView::Empty) if previous_location(reading, node).is_some() => {}
            Some(ProbeView::Empty) => hints.push(format!(
                "`grid push {node} --keep-versions` resends the whole release"
            )),
            Some(ProbeView::OtherToken { .. }) if row.fenced.is_some() => {}
            Some(ProbeView::OtherToken { .. }) => hints.push(format!(
                "`grid push {node} --keep-versions` shows the sender of that release and how to proceed, without changing the machine"
            )),
            Some(ProbeView::Drifted(DriftView {
                current: Some(CurrentView::Replaced(_)),
                ..
            })) => hints.push(format!(
                "move the obstructing path on {node} aside, then run `grid push {node} --keep-versions` to reactivate the release"
            )),
            Some(
                ProbeView::Drifted(_)
                | ProbeView::Known
                | ProbeView::Busy
                | ProbeView::Unreached(_),
            )
            | None => {}
        }
        if row.state == MachineState::Undeclared {
            let held: BTreeSet<_> = row.keeps.keys().cloned().collect();
            let machine = reading.state.fleet.get(node);
            let now = machine.and_then(|machine| machine.declared_there(mesh));
            let is_known = machine.is_some_and(|machine| machine.attempt.is_none());
            let held = Some(&held).filter(|held| is_known || !held.is_empty());
            hints.push(mesh_hints::undeclared(node, held, now));
        } else if let Some(location) =
            previous_location(reading, node).filter(|_| row.fenced.is_none())
        {
            hints.push(mesh_hints::moved(node, &location));
        }
        let left_behind = left_behind(reading, node);
        if !left_behind.is_empty() && row.waits.is_empty() {
            hints.push(mesh_hints::clear_left_behind(node, &left_behind));
        }
    }
    let declared = rows
        .iter()
        .filter(|(_, row)| row.state != MachineState::Undeclared);
    let kept = declared.map(|(node, row)| (node, &row.keeps));
    hints.extend(kept::hints(mesh, kept));
    let remedies: BTreeSet<&str> = rows
        .values()
        .filter_map(|row| row.remedy.as_deref())
        .collect();
    if !remedies.is_empty() {
        let remedies: Vec<&str> = remedies.into_iter().collect();
        hints.push(format!(
            "{}, then run `grid push --behind`",
            remedies.join("; ")
        ));
    }
    let unhealthy = rows.iter().filter(|(_, row)| row.has_failed_checks());
    let arguments: Vec<String> = unhealthy
        .clone()
        .map(|(node, _)| node.to_string())
        .collect();
    let pushes: BTreeSet<u64> = unhealthy
        .flat_map(|(_, row)| row.failed_checks.pushes())
        .collect();
    if !arguments.is_empty() {
        let histories = pushes.iter().map(|push| format!("`grid history {push}`"));
        hints.push(format!(
            "{} shows the failure on {}; fix it, then run `grid push {} --keep-versions` to check again",
            phrases::list(histories),
            phrases::list(&arguments),
            arguments.join(" ")
        ));
    }
    let is_repairable = |row: &NodeStatus| match &row.probe {
        Some(ProbeView::Drifted(drift)) => !matches!(drift.current, Some(CurrentView::Replaced(_))),
        _ => false,
    };
    let repairable = rows.iter().filter(|(_, row)| is_repairable(row));
    let repairable: Vec<&NodeName> = repairable.map(|(node, _)| node).collect();
    if !repairable.is_empty() {
        let arguments: Vec<String> = repairable.iter().map(ToString::to_string).collect();
        let (arguments, names) = (arguments.join(" "), phrases::list(repairable));
        hints.push(format!(
            "`grid push {arguments} --keep-versions` repairs the drift on {names}"
        ));
    }
    hints.extend(log_hints(&reading.loaded, rows));
    hints.extend(repair_hint(rows));
    let crashing: BTreeSet<_> = rows
        .values()
        .flat_map(|row| &row.crashing_versions)
        .collect();
    hints.extend(crashing.into_iter().map(|name| {
        format!("a process of {name} has crashed: if its version is the cause, run `grid rollback {name}`")
    }));
    hints.extend(rewritten_template_hint(mesh, rows));
    if rows.values().any(|row| row.set_aside.is_some()) {
        hints.push(
            "`grid set-aside` lists the set-aside files, which may be the only copies".to_owned(),
        );
    }
    let mut held = rows
        .iter()
        .filter(|(_, row)| row.state == MachineState::OnHold);
    match (held.next(), held.next()) {
        (Some((node, _)), None) => hints.push(format!("`grid unhold {node}` ends its hold")),
        (Some(_), Some(_)) => hints.push("`grid unhold NODE` ends a hold".to_owned()),
        _ => {}
    }
    hints.extend(rollback_hint(rows));
    hints.extend(uncertain_hints(rows));
    let revoked: BTreeSet<_> = rows.values().flat_map(|row| &row.revoked).collect();
    if !revoked.is_empty() {
        let world = reading.state.world(mesh);
        let accounts = revoked.into_iter();
        let services = accounts.filter_map(|consumer| mesh.services.get(consumer));
        let accounts = services.flat_map(|service| revoked_accounts(&world, service));
        hints.extend(accounts.map(|id| mesh_hints::reissue(&id)));
    }
    hints
}

/// The command that shows the output of each failed job and crashing process.
fn log_hints(loaded: &Loaded, rows: &BTreeMap<NodeName, NodeStatus>) -> Vec<String> {
    let mut failed = BTreeMap::<_, Vec<&str>>::new();
    for (node, row) in rows {
        let has_failed = |process: &&ProcessStatus| match process.state {
            ProcessState::Failed | ProcessState::Restarting => true,
            // A process in a crash loop runs between its failures.
            ProcessState::Running if process.restarts > 0 => {
                let mut faults = row.health.faults();
                faults.any(|fault| fault.service.as_ref() == Some(&process.service))
            }
            _ => false,
        };
        for status in row.processes.iter().filter(has_failed) {
            let nodes = failed.entry((&status.service, &status.process));
            let nodes = nodes.or_default();
            nodes.push(node.as_str());
            // Several copies may have failed.
            nodes.dedup();
        }
    }
    let hints = failed.into_iter().filter_map(|((name, process), nodes)| {
        // `grid logs` accepts only declared processes.
        let declared = &loaded.mesh.application(name).run;
        declared.contains_key(process.as_str()).then(|| {
            let nodes = nodes.join(" ");
            format!(
                "`grid logs {name} {nodes} --process {process}` shows why {name}.{process} failed"
            )
        })
    });
    hints.collect()
}

/// For the unhealthy services on machines that no other hint sends a push to. No push repairs a site's faults,
/// and systemd has already restarted a process that crashes.
fn repair_hint(rows: &BTreeMap<NodeName, NodeStatus>) -> Option<String> {
    let needs_repair = |row: &NodeStatus| {
        let mut causes = row.health.faults().filter(|fault| {
            let service = fault.service.as_ref();
            service.is_none_or(|name| !row.crashing_versions.contains(name))
        });
        row.is_unhealthy_as_deployed()
            && matches!(row.probe, Some(ProbeView::Known))
            && !row.has_failed_checks()
            && causes.any(|fault| fault.remedy.is_none() && fault.kind != FindingKind::Site)
    };
    let nodes = rows.iter().filter(|(_, row)| needs_repair(row));
    let arguments = nodes
        .map(|(node, _)| node.as_str())
        .collect::<Vec<_>>()
        .join(" ");
    (!arguments.is_empty()).then(|| {
        format!("`grid push {arguments} --keep-versions` tries to repair the unhealthy services: it sets them up, builds and restarts them as needed")
    })
}

/// A repair does not last if the service itself rewrites the file.
fn rewritten_template_hint(mesh: &Mesh, rows: &BTreeMap<NodeName, NodeStatus>) -> Option<String> {
    let mut drifted = rows.values().flat_map(|row| match &row.probe {
        Some(ProbeView::Drifted(drift)) => drift.files.as_slice(),
        _ => &[],
    });
    drifted.find_map(|path| {
        let (name, path) = path.strip_prefix("services/")?.split_once('/')?;
        let is_template = mesh.services.get(name)?.files.iter().any(|file| {
            matches!(file.content, FileContent::Template(_))
                && matches!(&file.path, FilePath::Release(declared) if declared.as_str() == path)
        });
        is_template
            .then(|| format!("if {name} itself rewrites {path}, add \"/{path}\" to its `caches`"))
    })
}

/// Points to the journaled output of uncertain machines, where the rollback may have failed too.
fn uncertain_hints(rows: &BTreeMap<NodeName, NodeStatus>) -> Vec<String> {
    let mut nodes: BTreeMap<u64, Vec<&NodeName>> = BTreeMap::new();
    for (node, row) in rows {
        let last = row.last.as_ref();
        if let Some(last) = last.filter(|last| last.how == Touch::Uncertain && last.has_output)
            && row.state == MachineState::Uncertain
        {
            nodes.entry(last.push).or_default().push(node);
        }
    }
    nodes
        .into_iter()
        .map(|(push, nodes)| {
            let nodes = phrases::list(nodes);
            format!("`grid history {push}` shows the output from {nodes}")
        })
        .collect()
}

/// Points to the journal entries that explain rollbacks.
fn rollback_hint(rows: &BTreeMap<NodeName, NodeStatus>) -> Option<String> {
    let is_rolled_back =
        |(_, row): &(&NodeName, &NodeStatus)| row.state == MachineState::RolledBack;
    let rolled_back = rows.iter().filter(is_rolled_back);
    let pushes: BTreeSet<u64> = rolled_back
        .clone()
        .filter_map(|(_, row)| row.last.as_ref())
        .filter(|last| last.how == Touch::RolledBack)
        .map(|last| last.push)
        .collect();
    let nodes: Vec<&NodeName> = rolled_back.map(|(node, _)| node).collect();
    if nodes.is_empty() {
        return None;
    }
    if pushes.is_empty() {
        return Some(
            "`grid history` lists pushes; `grid history PUSH` shows why a machine was rolled back"
                .to_owned(),
        );
    }
    let histories = pushes.iter().map(|push| format!("`grid history {push}`"));
    Some(format!(
        "{} shows why {} {} rolled back",
        phrases::list(histories),
        phrases::list(&nodes),
        if nodes.len() == 1 { "was" } else { "were" }
    ))
}
