//! `grid diff`: shows how the next push changes the files of machines.

mod remote;

use std::collections::BTreeSet;

use clap::Args;

use crate::cli::context::{Context, Reading, recipients};
use crate::cli::exit::{CommandError, Exit};
use crate::cli::output::{self, phrases, unified_diff};
use crate::cli::ui::Line;
use crate::cli::view::AccessView;
use crate::cli::view::diff::{DiffView, MachineDiff};
use crate::compose::Composer;
use crate::ops::{diff, status};
use crate::push::{number_rollbacks, versions::Catalog};
use crate::state::images;
use crate::types::NodeName;

/// Arguments of `grid diff`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
        grid diff                      all machines\n  \
        grid diff @web --exit-code     exit with 6 if one of these machines differs\n  \
        grid diff --remote             edits made on the machines since their last push\n\n\
        Compares the declaration with the last release sent, without contacting any machine. --remote compares that \
        release with the machine's files instead, changes nothing, and exits with 4 if a machine fails. Secrets are masked, and \
        private files that cannot be masked are listed without their content.")]
pub struct Arguments {
    /// Machine names or @TAG. Default: all machines
    #[arg(value_name = "NODE")]
    nodes: Vec<String>,
    /// Exit with 6 if there are differences
    #[arg(long)]
    exit_code: bool,
    /// Show the edits made on the machines, which a push would replace
    #[arg(long)]
    remote: bool,
}

pub(super) fn run(context: &mut Context, arguments: &Arguments) -> crate::cli::Result {
    let reading = context.reading()?;
    let mesh = &reading.loaded.mesh;
    let nodes = if arguments.remote {
        context.machines_to_query(&reading, &arguments.nodes)?
    } else if arguments.nodes.is_empty() {
        mesh.nodes.keys().cloned().collect()
    } else {
        context.choose(&reading.folder, mesh, &arguments.nodes)?
    };
    let mut view = if arguments.remote {
        remote::compare(context, &reading, &nodes)?
    } else {
        compare(context, &reading, nodes)?
    };
    let mut differs = !view.machines.is_empty();
    if !arguments.remote {
        let access = context.pending_access();
        recipients::note_pending(context, &access);
        view.access = AccessView::of(&access);
        differs |= arguments.nodes.is_empty() && !access.is_unchanged();
    }
    if context.ui.json {
        context.ui.json(&view, false)?;
    } else if !differs {
        context.ui.chat(&Line::of("no differences"));
    } else {
        for machine in &view.machines {
            context
                .ui
                .own_bytes(unified_diff::format(machine).as_bytes())?;
            for note in &machine.notes {
                context
                    .ui
                    .note(&Line::note(format!("{}: {note}", machine.node)));
            }
        }
    }
    let mut is_complete = true;
    for machine in &view.machines {
        if let Some(failure) = &machine.failure {
            context.ui.machine_failure(&machine.node, failure);
            is_complete = false;
        }
    }
    Ok(if !is_complete {
        Exit::Incomplete
    } else if arguments.exit_code && differs {
        Exit::Behind
    } else {
        Exit::Done
    })
}

fn compare(
    context: &Context,
    reading: &Reading,
    nodes: BTreeSet<NodeName>,
) -> Result<DiffView, CommandError> {
    let (mesh, state) = (&reading.loaded.mesh, &reading.state);
    let sources = context.sources_of(&reading.folder, &reading.loaded, &reading.sealed_for);
    sources.preload(&reading.loaded, &state.fleet);
    let open = || context.open_reading(&reading.folder, "diff");
    let mut store = reading.has_store.then(open).transpose()?;
    let pushed = diff::state_after_push(mesh, state, sources.clone(), context.today)?;
    let secrets = diff::known_secrets(state, sources.as_ref());
    let (before, after) = (state.world(mesh), pushed.world(mesh));
    let composer = Composer::new(mesh, sources);
    let rollouts = status::rollouts(&composer, mesh, &pushed, context.today);
    let mut rollouts_before = status::rollouts(&composer, mesh, state, context.today);
    if let Some(store) = &mut store {
        number_rollbacks(&mut rollouts_before, || Catalog::load(store, state))?;
    }
    let mut machines = Vec::new();
    for node in nodes {
        let next = composer.compose(&after, &node).map_err(|error| {
            let remedy = error.remedy();
            CommandError::new(Exit::Declaration, error)
                .context(format!("failed to compose {node}"))
                .hint(remedy)
        })?;
        let sent = before
            .machine(&node)
            .sent
            .as_ref()
            .map(|sent| &*sent.manifest);
        let files = diff::files(sent, &next.bundle, &secrets, store.as_mut())?;
        let waits = next.outline.waits.iter();
        let mut notes: Vec<String> = waits
            .map(|(service, wait)| phrases::wait(mesh, service, wait))
            .collect();
        notes.extend(output::rollouts::diff_notes(&rollouts, &node));
        notes.extend(sent.iter().flat_map(|sent| {
            crate::push::undelivered(sent, &next.bundle.manifest, &reading.loaded.mesh)
        }));
        let services = next
            .bundle
            .manifest
            .services
            .iter()
            .filter(|(name, _)| mesh.application(name).image.is_some());
        let unbuilt = services
            .filter(|(name, service)| images::marked(name, service) == Some(images::UNBUILT));
        notes.extend(unbuilt.map(|(name, _)| format!("{name} needs a build")));
        if before.is_uncertain(&node) {
            notes.push("the machine may not have the release that was last sent".to_owned());
        }
        if files.is_empty() && sent.is_some_and(|sent| sent.digest() != next.bundle.digest) {
            notes.push("only settings outside files differ; `grid status` lists them".to_owned());
        }
        if files.is_empty() && notes.is_empty() {
            continue;
        }
        notes.extend(output::rollouts::ending_rollbacks(
            mesh,
            &rollouts_before,
            &node,
        ));
        let hold = mesh
            .nodes
            .get(&node)
            .and_then(|node| node.hold_in_force(context.today));
        notes.extend(hold.map(|hold| format!("on hold: {}", phrases::hold(hold))));
        machines.push(MachineDiff {
            node,
            files,
            notes,
            failure: None,
        });
    }
    Ok(DiffView {
        machines,
        access: None,
    })
}
