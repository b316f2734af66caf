//! `grid set-aside`: lists and deletes the files that pushes set aside.

use std::time::Duration;

use clap::Args;

use super::change::name;
use crate::cli::context::{Context, Reading};
use crate::cli::exit::{CommandError, Exit};
use crate::cli::output::phrases::short_list;
use crate::cli::output::set_aside::{amount, listing};
use crate::cli::ui::Line;
use crate::cli::view::set_aside::{MachineSetAside, SetAsideView};
use crate::delivery::inspect::Inspection;
use crate::delivery::{StepKind, failure};
use crate::ops::store::Basis;
use crate::types::{NodeName, ServiceName};

/// Arguments of `grid set-aside`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
        grid set-aside                                list the files on all machines\n  \
        grid set-aside web1 --remove                  delete those on one machine\n  \
        grid set-aside --service app --remove --yes   delete those of one service, without a prompt\n\n\
        A push does not delete files that were written or changed in a service's directory. It moves them to \
        ROOT/set-aside, where they stay until you remove them. The exit status is 4 if a machine fails.")]
pub struct Arguments {
    /// Machine names or @TAG. Default: all machines that are not on hold
    #[arg(value_name = "NODE")]
    nodes: Vec<String>,
    /// Only the files of this service, which need not be declared any more
    #[arg(long, value_name = "SERVICE")]
    service: Option<String>,
    /// Delete the listed files, after a confirmation
    #[arg(long)]
    remove: bool,
}

pub(super) fn run(context: &mut Context, arguments: &Arguments) -> crate::cli::Result {
    let service = arguments.service.as_deref();
    let service = service
        .map(|text| name(text, ServiceName::new))
        .transpose()?;
    context.work_from(Basis::deployed(&arguments.nodes));
    let reading = context.reading()?;
    let nodes = context.machines_to_query(&reading, &arguments.nodes)?;
    let list = |node| (node, Inspection::SetAside(service.clone()));
    let mut view = query(
        context,
        &reading,
        nodes.into_iter().map(list),
        arguments.remove,
    );
    if arguments.remove && !view.machines.is_empty() {
        confirm(context, &reading, &view)?;
        view = remove(context, &reading, view)?;
    }
    if context.ui.json {
        context.ui.json(&view, false)?;
    } else if view.machines.is_empty() && view.failed.is_empty() {
        let of = service.map_or_else(String::new, |service| format!(" of {service}"));
        context
            .ui
            .chat(&Line::of(format!("no files{of} are set aside")));
    } else {
        context.ui.results(&lines(&reading, &view))?;
    }
    for (node, failure) in &view.failed {
        context.ui.machine_failure(node, failure);
    }
    let mut is_complete = view.failed.is_empty();
    for (node, machine) in &view.machines {
        if let Some(cause) = &machine.incomplete {
            context.ui.note(&Line::note(format!("{node}: {cause}")));
            is_complete = false;
        }
    }
    Ok(if is_complete {
        Exit::Done
    } else {
        Exit::Incomplete
    })
}

/// With `must_be_idle`, a machine fails during a send, which may still add to a listed directory.
fn query(
    context: &mut Context,
    reading: &Reading,
    inspections: impl Iterator<Item = (NodeName, Inspection)>,
    must_be_idle: bool,
) -> SetAsideView {
    let mut view = SetAsideView::default();
    let probes = inspections.map(|(node, inspection)| (node, None, inspection));
    let declaration = (reading.folder.as_path(), &reading.loaded);
    context.probe(declaration, probes, &mut |node, result, mut details| {
        match result {
            Ok(result) if result.busy && must_be_idle => {
                let failure = failure(StepKind::Lock, "a send is in progress");
                view.failed.insert(node.clone(), failure.into());
                return;
            }
            Ok(_) => {}
            Err(failure) => _ = view.failed.insert(node.clone(), failure.into()),
        }
        let machine = MachineSetAside::take(&mut details);
        view.machines
            .extend(machine.map(|machine| (node.clone(), machine)));
    });
    view
}

fn lines(reading: &Reading, view: &SetAsideView) -> Vec<Line> {
    listing(view, |node| {
        let node = reading.loaded.mesh.nodes.get(node);
        node.map_or_else(String::new, |node| node.root.to_string())
    })
}

fn confirm(
    context: &mut Context,
    reading: &Reading,
    view: &SetAsideView,
) -> Result<(), CommandError> {
    if context.yes {
        return Ok(());
    }
    for line in lines(reading, view) {
        context.ui.note(&line);
    }
    let sum = |of: fn(&MachineSetAside) -> u64| {
        view.machines.values().map(of).fold(0, u64::saturating_add)
    };
    let amount = amount(sum(|one| one.count), sum(|one| one.bytes));
    let question = format!(
        "Delete {amount}, on {}? They may be the only copies.",
        short_list(view.machines.keys())
    );
    match context.ui.ask(&question) {
        Some(true) => Ok(()),
        Some(false) => Err(CommandError::failed("nothing was deleted")),
        None => Err(CommandError::usage(
            "this cannot be undone; pass --yes to confirm without a terminal",
        )),
    }
}

/// Deletes exactly the listed directories. The mesh lock keeps this store's pushes from failing on a machine's lock,
/// and that lock excludes the pushes of other stores.
fn remove(
    context: &mut Context,
    reading: &Reading,
    listed: SetAsideView,
) -> Result<SetAsideView, CommandError> {
    let lock = reading
        .has_store
        .then(|| context.writing("set-aside --remove", Duration::ZERO));
    let mut lock = lock.transpose()?;
    let removals = listed.machines.iter().map(|(node, machine)| {
        (
            node.clone(),
            Inspection::RemoveSetAside(machine.directories.clone()),
        )
    });
    let mut view = query(context, reading, removals, false);
    view.removed = true;
    view.failed.extend(listed.failed);
    for (node, machine) in listed.machines {
        if let Some(cause) = machine.incomplete {
            let removed = view.machines.entry(node).or_default();
            removed.incomplete.get_or_insert(cause);
        }
    }
    if let Some(writing) = &mut lock {
        context.commit(writing, Vec::new(), [])?;
    }
    Ok(view)
}
