//! `grid restore`.

mod beside;
mod recovery;
mod source;

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;

use super::data::{
    access, choose_deployed, confirm, confirm_stopped, hints, report_problems, with_json_failure,
};
use crate::cli::context::{Context, Writing};
use crate::cli::duration::parse_wait;
use crate::cli::exit::CommandError;
use crate::cli::output::phrases::short_list;
use crate::cli::ui::Line;
use crate::cli::view::backup::{Problems, RestoreView};
use crate::data::archive::Archive;
use crate::data::restore::Selection;
use crate::delivery::Couriers;
use crate::ops::backup::storage::Storage;
use crate::ops::data::DataFailure;
use crate::ops::layout::awaited_elsewhere;
use crate::ops::restore::{Restore, RestoredArchive};
use crate::ops::store::Basis;
use crate::store::{Change, Store as _};
use crate::types::FindingKind;

/// Arguments of `grid restore`.
#[derive(Debug, Args)]
#[command(
    override_usage = "grid restore [OPTIONS] <SERVICE> <FILE>\n       grid restore [OPTIONS] --all <DIR>"
)]
#[command(after_help = "Examples:\n  \
    grid restore db db.age                  each database goes to the one that its consumer has now\n  \
    grid restore db s3://b/prod             from the newest complete backup below that path\n  \
    grid --env staging restore db db.age    into another environment\n  \
    grid restore app app.age --from web1    the files of one machine, to each of the service's machines\n  \
    grid restore db db.age --beside         next to the live databases, which stay in use\n  \
    grid restore --all backups              after losing machines or the store\n  \
    grid restore --all s3://b/prod          the same, from a bucket\n\n\
    Verifies the whole archive first, asks before it replaces data, and keeps the replaced data. Writers are shut out \
    meanwhile. The exit status is 4 if the service or a consumer is unhealthy afterwards, if the data may lack a \
    migration, or if a generated secret has changed since the backup.\n\n\
    --all imports the store if it is lost, pushes to every machine, restores the data that is missing, and starts the \
    services. After an interruption, run it again.")]
pub struct Arguments {
    /// A provider with data, or a service with `persist`
    #[arg(value_name = "SERVICE", required_unless_present = "all")]
    service: Option<String>,
    /// An archive, a directory whose newest complete archive is taken, or - for standard input. Both may be
    /// s3://BUCKET/PATH
    #[arg(required_unless_present = "all")]
    file: Option<PathBuf>,
    /// Recover the mesh from this directory of a whole backup, or from the newest complete archives below it. DIR may be
    /// s3://BUCKET/PATH
    #[arg(long, value_name = "DIR", conflicts_with_all = ["service", "node", "from", "only"], value_hint = clap::ValueHint::DirPath)]
    all: Option<PathBuf>,
    /// Restore files only on this machine or @TAG
    #[arg(long, value_name = "NODE")]
    node: Vec<String>,
    /// Take the files of this machine of the archive. Default: the one with the same name, or the only one
    #[arg(long, value_name = "NAME")]
    from: Option<String>,
    /// Restore only this database or path of the archive
    #[arg(long, value_name = "NAME")]
    only: Vec<String>,
    /// Load the databases next to the live ones, for the admin only. Replaces and stops nothing
    #[arg(long, conflicts_with_all = ["all", "node", "from"])]
    beside: bool,
    /// Proceed although the restore cannot be rehearsed, the old data cannot be kept, or the store that could verify a
    /// scheduled backup is lost
    #[arg(long)]
    force: bool,
    /// With --all: recover even if the last push used a newer declaration or a newer version of grid
    #[arg(long, conflicts_with = "service")]
    older: bool,
    /// Wait up to TIME for a push to finish (10m if TIME is omitted)
    #[arg(long, value_name = "TIME", num_args = 0..=1, require_equals = true, default_missing_value = "10m", value_parser = parse_wait)]
    wait: Option<Duration>,
}

pub(super) fn run(context: &mut Context, arguments: &Arguments) -> crate::cli::Result {
    let result = match (&arguments.all, &arguments.service, &arguments.file) {
        (Some(directory), ..) => recovery::run(context, directory, arguments),
        (None, Some(name), Some(file)) => restore_service(context, arguments, name, file),
        _ => Err(CommandError::usage(
            "name a service and a file, or pass --all",
        )),
    };
    with_json_failure(context, arguments.service.as_deref(), result, |problems| {
        RestoreView {
            problems,
            ..RestoreView::default()
        }
    })
}

fn restore_service(
    context: &mut Context,
    arguments: &Arguments,
    name: &str,
    file: &Path,
) -> crate::cli::Result {
    // Report an unknown name before reading the archive.
    context.work_from(Basis::deployed(&arguments.service));
    let reading = context.reading()?;
    let (directory, loaded) = (&reading.folder, &reading.loaded);
    let (service, _) = choose_deployed(context, (directory, loaded), &reading.state, name, &[])?;
    if arguments.beside {
        beside::require_databases(service)?;
    }
    let nodes = context
        .choose(directory, loaded.declared(), &arguments.node)
        .or_else(|_| context.choose(directory, &loaded.mesh, &arguments.node))?;
    let target = (
        &service.name,
        (!arguments.node.is_empty()).then_some(&nodes),
    );
    let (storage, file, archive) = source::open(context, (arguments, &reading), target, file)?;
    if arguments.beside {
        return beside::run(context, arguments, &reading, service, &archive);
    }
    let wait = arguments.wait.unwrap_or_default();
    let mut writing = context.writing_to(reading.folder, reading.loaded, "restore", wait)?;
    let source = (&storage, file.as_path());
    let result = restore_locked(context, &mut writing, arguments, name, &archive, source);
    let exit = result
        .as_ref()
        .map_or_else(|error| error.exit, |exit| *exit);
    context.address_post(&writing);
    let entry = context.entry(&writing, exit);
    let journaled = writing.store.commit(&[Change::Journal(entry)]);
    result?;
    journaled?;
    Ok(exit)
}

fn restore_locked(
    context: &mut Context,
    writing: &mut Writing,
    arguments: &Arguments,
    name: &str,
    archive: &Archive,
    source: (&Storage, &Path),
) -> crate::cli::Result {
    if goes_to_awaited_machine(context, writing, arguments, name)? {
        writing.loaded.use_declared();
    }
    let (declaration, store) = (
        (writing.folder.as_path(), &writing.loaded),
        &mut writing.store,
    );
    let (service, nodes) =
        choose_deployed(context, declaration, &writing.state, name, &arguments.node)?;
    let selection = Selection {
        nodes,
        from: arguments.from.clone(),
        names: arguments.only.clone(),
    };
    let gate = context.gate()?.while_allowed(store.watch_lock()?);
    let access = access(
        context,
        declaration,
        &writing.sealed_for,
        &writing.state,
        gate,
    );
    let failed = |cause| CommandError::failed(format!("failed to restore {name}: {cause}"));

    let mut restore = Restore::plan(
        access.control(service),
        writing.loaded.environment(),
        store,
        archive,
        &selection,
    )
    .map_err(failed)?;
    restore
        .check_machines()
        .map_err(|cause| failed(cause).hint("run `grid push --behind` first"))?;
    confirm_replacement(
        context,
        writing.loaded.mesh.name.as_str(),
        &restore.summary(),
    )?;
    if restore.may_have_writers() {
        confirm_stopped(context, service)?;
    }
    let needs_push = restore.is_awaited();
    if !needs_push {
        restore.observe_users(&access.couriers, context.today);
    }
    context.record_restore(&service.name);
    match restore.run(store, arguments.force) {
        Ok(problems) => {
            let secrets = restore.changed_secrets(&access, source, &context.identity()?);
            report(
                context,
                &restore,
                &access.couriers,
                needs_push,
                problems,
                secrets,
            )
        }
        Err(cause) if restore.is_unfinished() => {
            Err(failed(cause).hint("`grid push --behind` finishes or undoes the transfer"))
        }
        Err(cause) => Err(failed(cause)),
    }
}

/// Whether the restore is for the machine on which a push awaits the data, and not for that of the live copy.
fn goes_to_awaited_machine(
    context: &mut Context,
    writing: &Writing,
    arguments: &Arguments,
    name: &str,
) -> Result<bool, CommandError> {
    let (loaded, folder) = (&writing.loaded, writing.folder.as_path());
    let declared = loaded.declared().services.get(name);
    let (Some((live, awaited)), Some(service), Some(declared)) = (
        declared.and_then(|declared| awaited_elsewhere(&writing.state, declared)),
        loaded.mesh.services.get(name),
        declared,
    ) else {
        return Ok(false);
    };
    if !declared.nodes.contains(awaited) || loaded.service_errors.is_some() {
        return Ok(false);
    }
    if !arguments.node.is_empty() {
        let chosen = context.choose(folder, loaded.declared(), &arguments.node);
        return Ok(chosen.is_ok_and(|nodes| nodes.contains(awaited)));
    }
    // A recorded copy on a machine that the service has left is no alternative.
    if !service.nodes.contains(&live.node) {
        return Ok(true);
    }
    let (recipients, gate) = (&writing.sealed_for, context.gate()?);
    let access = access(context, (folder, loaded), recipients, &writing.state, gate);
    if !matches!(access.control(service).is_bare(live), Ok(false)) {
        return Ok(true);
    }
    let running = &live.node;
    Err(CommandError::usage(format!(
        "cannot restore {name}: its live copy is on {running}, but a push awaits the data on {awaited}"
    ))
    .hint(format!("pass `--node {running}` or `--node {awaited}`")))
}

fn note_skipped(context: &mut Context, mesh: &str, archive: &RestoredArchive) {
    for database in &archive.skipped {
        context.ui.report(FindingKind::Backup.note(format!(
            "{database} is not restored: {mesh} has none of its consumers"
        )));
    }
}

fn confirm_replacement(
    context: &mut Context,
    mesh: &str,
    archive: &RestoredArchive,
) -> Result<(), CommandError> {
    note_skipped(context, mesh, archive);
    let statement = format!(
        "this replaces {} in {mesh} with {}",
        targets(archive),
        origin(archive)
    );
    confirm(context, &statement, "Continue?")
}

fn report(
    context: &mut Context,
    restore: &Restore<'_>,
    couriers: &Couriers,
    needs_push: bool,
    mut problems: Vec<DataFailure>,
    changed_secrets: Vec<DataFailure>,
) -> crate::cli::Result {
    let summary = restore.summary();
    print_restored(context, &summary)?;
    if !needs_push {
        problems.extend(restore.test_users(couriers, context.today));
    }
    let mismatches = restore.schema_mismatches();
    problems.extend(
        mismatches
            .iter()
            .map(|problem| DataFailure::new(Some(&problem.service), &problem.message)),
    );
    let needs_repair = !problems.is_empty();
    problems.extend(changed_secrets);
    let exit = report_problems(context, &problems);
    if !mismatches.is_empty() {
        hints(&mismatches)
            .iter()
            .for_each(|hint| context.ui.hint(hint));
    } else if needs_repair {
        context.ui.hint("`grid push --all` repairs the services");
    } else if needs_push {
        context
            .ui
            .hint("`grid push --behind` starts the services that waited for the data");
    }
    if context.ui.json {
        let view = RestoreView {
            findings: context.ui.findings(),
            archives: vec![summary],
            needs_push,
            problems: Problems(problems),
            ..RestoreView::default()
        };
        context.ui.json(&view, false)?;
    }
    Ok(exit)
}

fn print_restored(context: &mut Context, archive: &RestoredArchive) -> Result<(), CommandError> {
    if context.ui.json {
        Ok(())
    } else {
        context.ui.result(&Line::of(format!(
            "restored {} from {}",
            targets(archive),
            origin(archive)
        )))
    }
}

fn targets(archive: &RestoredArchive) -> String {
    short_list(
        archive
            .entries
            .iter()
            .map(|entry| format!("{} on {}", entry.name, entry.node)),
    )
}

fn origin(archive: &RestoredArchive) -> String {
    format!(
        "the backup of {} in {} from {:.0}",
        archive.from_service, archive.from_mesh, archive.time
    )
}
