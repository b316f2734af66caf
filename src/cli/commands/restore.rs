//! `grid restore`.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;

use super::data::{choose, confirm, confirm_stopped, with_control};
use crate::cli::context::{Context, Writing};
use crate::cli::exit::{CommandError, Exit};
use crate::cli::output::phrases::short_list;
use crate::cli::ui::Line;
use crate::data::archive::Archive;
use crate::data::problems::{DataState, problems};
use crate::data::{Ledger, tracking};
use crate::ops::data::{open_archive, test_users};
use crate::store::{Change, Store as _};

/// Arguments of `grid restore`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
    grid restore db db.age                  each database goes to the one that its consumer has now\n  \
    grid --env staging restore db db.age    into another environment\n  \
    grid restore app app.age --from web1    the files of one machine, to each of the service's machines\n\n\
    Verifies the whole archive first, asks before it replaces data, and keeps what it replaces. Writers are shut out \
    meanwhile. The exit status is 4 if the service or a consumer is unhealthy afterwards.")]
pub(in crate::cli) struct Arguments {
    /// An SQL provider, or a service with `persist`
    #[arg(value_name = "SERVICE")]
    service: String,
    /// The file that `grid backup` wrote, or - for standard input
    file: PathBuf,
    /// Restore files only on this machine or @TAG
    #[arg(long, value_name = "NODE")]
    node: Vec<String>,
    /// Take the files of this machine of the archive. Default: the one with the same name, or the only one
    #[arg(long, value_name = "NAME")]
    from: Option<String>,
    /// Proceed although the restore cannot be rehearsed, or the old data cannot be kept
    #[arg(long)]
    force: bool,
}

pub(in crate::cli) fn run(context: &mut Context, arguments: &Arguments) -> crate::cli::Result {
    super::require_text_output(context, "restore")?;
    let (directory, loaded) = context.load()?;
    choose(
        context,
        (&directory, &loaded),
        &arguments.service,
        &arguments.node,
    )?;
    let identity = context.identity()?;
    let archive = open_archive(&arguments.file).and_then(|file| Archive::verify(file, identity));
    let archive = archive.map_err(|cause| {
        CommandError::failed(format!(
            "cannot restore {}: {cause}",
            arguments.file.display()
        ))
    })?;
    let mut writing = context.writing_to(directory, loaded, "restore", Duration::ZERO)?;
    let result = restore(context, &mut writing, arguments, &archive);
    let entry = context.entry(
        &writing,
        result
            .as_ref()
            .map_or_else(|error| error.exit, |exit| *exit),
    );
    let journaled = writing.store.commit(&[Change::Journal(entry)]);
    result.and_then(|exit| Ok(journaled.map(|()| exit)?))
}

fn restore(
    context: &mut Context,
    writing: &mut Writing,
    arguments: &Arguments,
    archive: &Archive,
) -> crate::cli::Result {
    let Writing {
        loaded,
        folder,
        store,
        state,
        sealed_for,
        ..
    } = writing;
    let (service, nodes) = choose(
        context,
        (folder, loaded),
        &arguments.service,
        &arguments.node,
    )?;
    let (name, mesh, header) = (&service.name, &loaded.mesh, &archive.header);
    let failed = |cause| CommandError::failed(format!("failed to restore {name}: {cause}"));
    state.deployments.data = tracking::track(mesh, &loaded.extensions(), state);
    let gate = context.gate()?.while_allowed(store.watch_lock()?);
    with_control(
        context,
        (folder, loaded, sealed_for),
        (service, state, gate),
        |context, control, couriers| {
            let world = state.world(mesh);
            let plan = control
                .plan_restore(&world, header, &nodes, arguments.from.as_deref())
                .map_err(failed)?;
            let is_unready = |node| {
                world.is_uncertain(node)
                    || (world.machine(node).holds(name).is_none() && header.kind != "files")
            };
            if let Some(node) = plan
                .iter()
                .map(|one| &one.place.node)
                .find(|node| is_unready(node))
            {
                return Err(failed(format!("{name} is not deployed on {node}"))
                    .hint("run `grid push --behind` first"));
            }
            let replaced = short_list(
                plan.iter()
                    .map(|one| format!("{} on {}", one.item.name(), one.place.node)),
            );
            let origin = format!(
                "the backup of {} in {} from {:.0}",
                header.service, header.mesh, header.time
            );
            confirm(
                context,
                &format!("this replaces {replaced} in {} with {origin}", mesh.name),
                "Continue?",
            )?;
            if plan
                .iter()
                .any(|one| world.machine(&one.place.node).holds(name).is_some())
            {
                confirm_stopped(context, loaded, service)?;
            }
            let was_awaited = problems(&world)
                .iter()
                .any(|problem| problem.service == *name && problem.state != DataState::ShutOut);
            let mut ledger = Ledger::new(store, state.deployments.data.clone());
            let control = crate::data::DataControl {
                is_forced: arguments.force,
                ..*control
            };
            let restored = control.restore(&mut ledger, archive, &plan);
            restored.map_err(|cause| {
                match ledger
                    .records
                    .services
                    .get(name)
                    .is_some_and(|data| data.transfer.is_some())
                {
                    true => {
                        failed(cause).hint("`grid push --behind` finishes or undoes the transfer")
                    }
                    false => failed(cause),
                }
            })?;
            context
                .ui
                .result(&Line::of(format!("restored {replaced} from {origin}")))?;
            if was_awaited {
                context
                    .ui
                    .hint("`grid push --behind` starts the services that waited for the data");
                return Ok(Exit::Done);
            }
            let findings = test_users(&control, couriers, state, context.today);
            for ((node, user), failure) in &findings {
                context.ui.note(&Line::of(format!(
                    "{user} is unhealthy on {node}: {}",
                    failure.message()
                )));
            }
            if findings.is_empty() && ledger.unfinished.is_empty() {
                return Ok(Exit::Done);
            }
            context.ui.hint("`grid push --all` repairs the services; if the backup lacks a migration, add `--migrate SERVICE`");
            Ok(Exit::Incomplete)
        },
    )
}
