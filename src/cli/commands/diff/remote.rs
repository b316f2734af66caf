//! `grid diff --remote`.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::cli::commands::status::describe_probe;
use crate::cli::context::{Context, Reading};
use crate::cli::exit::CommandError;
use crate::cli::output::phrases::{count, first_of};
use crate::cli::ui::Line;
use crate::cli::view::diff::{DiffView, MachineDiff};
use crate::delivery::inspect::Inspection;
use crate::delivery::{Failure, ProbeResult, StepKind, failure};
use crate::ops::diff::remote::{KnownSecrets, edits, maskable_paths};
use crate::ops::diff::{FileDiff, known_secrets};
use crate::ops::exec;
use crate::ops::status::verdict::{DriftView, ProbeView, classify};
use crate::push::fence_owner;
use crate::types::NodeName;

pub(super) fn compare(
    context: &mut Context,
    reading: &Reading,
    nodes: &BTreeSet<NodeName>,
) -> Result<DiffView, CommandError> {
    let sent = |node: &NodeName| Some(&reading.state.fleet.get(node)?.sent.as_ref()?.manifest);
    let probes = nodes.iter().filter_map(|node| {
        let sent = sent(node)?;
        let inspection = Inspection::Edits(maskable_paths(sent));
        Some((node.clone(), Some(Arc::clone(sent)), inspection))
    });
    let mut results = Vec::new();
    let declaration = (reading.folder.as_path(), &reading.loaded);
    context.probe(declaration, probes, &mut |node, result, details| {
        results.push((node.clone(), result, details.edited));
    });
    results.sort_by(|a, b| a.0.cmp(&b.0));

    // Reading a secret may run a command, so secrets are read only if a file differs.
    let mut sources = None;
    if results.iter().any(|(.., edited)| !edited.is_empty()) {
        let secrets = secrets(context, reading);
        sources = Some((secrets, context.open_reading(&reading.folder, "diff")?));
    }
    let mut machines = Vec::new();
    for (node, result, edited) in results {
        let files = match (sent(&node), &mut sources) {
            (Some(sent), Some((secrets, store))) => edits(sent, &edited, secrets, store)?,
            _ => Vec::new(),
        };
        let (files, notes, failure) =
            match result.and_then(|one| notes(reading, &node, one, &files)) {
                Ok(notes) if notes.is_empty() && files.is_empty() => continue,
                Ok(notes) => (files, notes, None),
                Err(failure) => (Vec::new(), Vec::new(), Some(failure.into())),
            };
        machines.push(MachineDiff {
            node,
            files,
            notes,
            failure,
        });
    }
    Ok(DiffView {
        machines,
        access: None,
    })
}

fn secrets(context: &mut Context, reading: &Reading) -> KnownSecrets {
    let sources = context.sources_of(&reading.folder, &reading.loaded, &reading.sealed_for);
    let (index, unreadable) = exec::secrets(&reading.loaded.mesh, &reading.state, sources.as_ref());
    for name in &unreadable {
        let note = format!("secret {name} cannot be read, so added lines are hidden");
        context.ui.note(&Line::note(note));
    }
    KnownSecrets {
        values: known_secrets(&reading.state, sources.as_ref()),
        index: unreadable.is_empty().then_some(index),
    }
}

/// The differences that `files` do not show. Fails if the machine's files were not compared.
fn notes(
    reading: &Reading,
    node: &NodeName,
    result: ProbeResult,
    files: &[FileDiff],
) -> Result<Vec<String>, Failure> {
    let state = &reading.state;
    let machine = state.fleet.get(node).cloned().unwrap_or_default();
    if result.busy {
        return Err(failure(StepKind::Lock, "a send is in progress"));
    }
    let sent = machine.sent.as_ref().map(|sent| sent.manifest.digest());
    if machine.attempt.is_some() && result.current != sent {
        let cause = "the outcome of the last send is unknown; the next push resolves it";
        return Err(failure(StepKind::Verify, cause));
    }
    let total = usize::try_from(result.differing).unwrap_or(usize::MAX);
    let is_unlisted = |path: &&String| files.iter().all(|file| file.path != **path);
    let unlisted: Vec<_> = result.differs.iter().filter(is_unlisted).take(3).collect();
    let mut notes = Vec::new();
    if let rest @ 1.. = total.saturating_sub(files.len()) {
        let names = if unlisted.is_empty() {
            String::new()
        } else {
            format!(": {}", first_of(unlisted, rest))
        };
        notes.push(format!(
            "not shown: {}{names}",
            count(rest, "modified file")
        ));
    }
    let next = state.push.saturating_add(1);
    let finding = classify(&machine, result, |held| {
        fence_owner(state, next, node, Some(held))
    });
    match finding {
        ProbeView::Known | ProbeView::Drifted(DriftView { current: None, .. }) => {}
        probe => notes.push(describe_probe(&probe, true)),
    }
    Ok(notes)
}
