//! `grid backup`.

use std::io::{self, IsTerminal};
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;

use super::data::{
    access, choose_deployed, confirm, confirm_stopped, failure, failure_with, report_problems,
    with_json_failure,
};
use crate::cli::backup_path;
use crate::cli::context::{Context, Reading};
use crate::cli::exit::{CommandError, Exit};
use crate::cli::output::phrases::{bytes, short_list};
use crate::cli::ui::{Line, Ui};
use crate::cli::view::backup::{BackupView, Problems};
use crate::compose::rules::data::is_data_server;
use crate::data::DataError;
use crate::data::archive::FILES;
use crate::mesh::Service;
use crate::mesh::backup::BACKUP_SECRET;
use crate::ops::backup::directory::BackupDirectory;
use crate::ops::backup::storage::Storage;
use crate::ops::backup::{
    self, AcceptedDatabases, Backup, BackupReport, Destination, NO_DATA, SavedArchive,
};
use crate::ops::data::{DataFailure, services_with_data};
use crate::ops::store::Basis;
use crate::store::{Change, MeshStore, Store as _};
use crate::types::FindingKind;

/// Arguments of `grid backup`.
#[derive(Debug, Args)]
#[command(
    override_usage = "grid backup [OPTIONS] <SERVICE> [FILE]\n       grid backup [OPTIONS] --all <DIR>\n       grid backup [OPTIONS] --list <DIR>"
)]
#[command(after_help = "Examples:\n  \
    grid backup --all backups         all data and the store, into a new dated directory\n  \
    grid backup --all s3://b/prod     the same, into a bucket\n  \
    grid backup db db.age --verify    the databases of a provider, with a trial restore\n  \
    grid backup app app.age --stop    the `persist` paths, while the service is stopped\n  \
    grid backup db > db.age           to standard output\n  \
    grid backup --list s3://b/prod    the scheduled and manual backups there\n\n\
    Archives are encrypted for the store's recipients. A database is dumped in one transaction. Files are copied while \
    the service runs, unless you pass --stop. The exit status is 4 if the backup was written, but lacks a part or will \
    not restore as it is.\n\n\
    PostgreSQL, MySQL and a Redis with `data = true` are copied. The data of other providers is left out.")]
pub struct Arguments {
    /// A provider with data, or a service with `persist`
    #[arg(value_name = "SERVICE", required_unless_present_any = ["all", "list"])]
    service: Option<String>,
    /// The file to write, or s3://BUCKET/PATH. Default: standard output
    file: Option<PathBuf>,
    /// Save every database, all `persist` data and the store in a new directory below DIR, which may be s3://BUCKET/PATH
    #[arg(long, value_name = "DIR", conflicts_with_all = ["service", "node"], value_hint = clap::ValueHint::DirPath)]
    all: Option<PathBuf>,
    /// List this mesh's scheduled and manual backups below DIR, which may be s3://BUCKET/PATH
    #[arg(long, value_name = "DIR", conflicts_with_all = ["service", "all", "keep", "accept_empty", "verify", "stop", "node"], value_hint = clap::ValueHint::DirPath)]
    list: Option<PathBuf>,
    /// With --all: after a complete backup, delete those that are older than the newest N complete ones
    #[arg(long, value_name = "N", conflicts_with = "service", value_parser = clap::value_parser!(u16).range(1..))]
    keep: Option<u16>,
    /// Accept the omission of the databases that no service declares. With --all, also accept that the parts which are
    /// empty or omitted now have lost their content, so that --keep may delete the last backup that has it
    #[arg(long)]
    accept_empty: bool,
    /// Restore each new archive into a scratch place, check it and remove it
    #[arg(long)]
    verify: bool,
    /// Stop the service on each machine while its files are copied. With --all, also while its databases are
    #[arg(long)]
    stop: bool,
    /// Copy only the files of this machine or @TAG
    #[arg(long, value_name = "NODE")]
    node: Vec<String>,
}

pub(super) fn run(context: &mut Context, arguments: &Arguments) -> crate::cli::Result {
    let result = back_up(context, arguments);
    with_json_failure(context, arguments.service.as_deref(), result, |problems| {
        BackupView {
            problems,
            ..BackupView::default()
        }
    })
}

fn back_up(context: &mut Context, arguments: &Arguments) -> crate::cli::Result {
    context.work_from(Basis::deployed(&arguments.service));
    if let Some(place) = &arguments.list {
        return super::backup_list::run(context, place);
    }
    let reading = context.reading()?;
    let (mut view, directory) = match &arguments.all {
        Some(parent) => {
            let (view, directory) = save_mesh(context, &reading, arguments, parent)?;
            (view, Some(directory))
        }
        None => (save_service(context, &reading, arguments)?, None),
    };
    let accepted = std::mem::take(&mut view.accepted);
    let effect = if accepted.is_empty() {
        ""
    } else {
        ", and the next one needs --accept-empty again"
    };
    if let Err(error) = record(
        context,
        &reading,
        &view.archives,
        directory.as_ref(),
        accepted,
    ) {
        context.ui.report(FindingKind::Backup.note(format!(
            "`grid status` will not show this backup{effect}: {}",
            error.cause
        )));
    }
    report_gaps(&context.ui, arguments, &view);
    view.findings = context.ui.findings();
    print(context, &view)?;
    Ok(report_problems(context, &view.problems.0))
}

fn save_service(
    context: &mut Context,
    reading: &Reading,
    arguments: &Arguments,
) -> Result<BackupView, CommandError> {
    let name = arguments.service.as_deref().unwrap_or_default();
    let declaration = (reading.folder.as_path(), &reading.loaded);
    let (service, nodes) =
        choose_deployed(context, declaration, &reading.state, name, &arguments.node)?;
    let file = match arguments.file.as_deref() {
        Some(file) if file != Path::new("-") => Some(backup_path::file(&context.ui, file)?),
        _ => None,
    };
    check_destination(context, arguments, file.as_ref())?;
    let failed =
        |cause: DataError| failure_with(format!("failed to back up {name}: {cause}"), &cause);
    if !reading.has_store {
        return Err(failed(DataError::Missing(NO_DATA.to_owned())));
    }
    let mut output = super::exec::binary_output().map_err(|error| failed(DataError::Io(error)))?;
    let destination = match &file {
        Some((storage, path)) => Destination::File(storage, path),
        None => Destination::Stream(&mut output),
    };
    let ((), view) = with_backup(context, reading, arguments, &[service], |backup| {
        backup
            .save_service(service, nodes.as_ref(), destination)
            .map_err(failed)
    })?;
    Ok(view)
}

fn check_destination(
    context: &mut Context,
    arguments: &Arguments,
    file: Option<&(Storage, PathBuf)>,
) -> Result<(), CommandError> {
    let is_stream = file.is_none_or(|(storage, path)| {
        !storage.is_bucket() && path.metadata().is_ok_and(|found| !found.is_file())
    });
    if is_stream && (arguments.verify || context.ui.json) {
        return Err(CommandError::usage(
            "with --verify or --json, name a regular file for the archive",
        ));
    }
    if let Some((storage, file)) = file {
        storage.require_named_bucket(file).map_err(failure)?;
    }
    match file {
        None if io::stdout().is_terminal() => Err(CommandError::usage(
            "the archive is binary: name a file, or redirect the output",
        )),
        Some((storage, file)) if storage.has_content(file).map_err(failure)? => {
            let statement = format!(
                "{} exists, and may be the only copy of its data",
                file.display()
            );
            confirm(context, &statement, "Replace it?")
        }
        _ => Ok(()),
    }
}

fn save_mesh(
    context: &mut Context,
    reading: &Reading,
    arguments: &Arguments,
    parent: &Path,
) -> Result<(BackupView, BackupDirectory), CommandError> {
    let (storage, parent) = backup_path::directory(&context.ui, parent)?;
    let (loaded, state) = (&reading.loaded, &reading.state);
    let names = services_with_data(loaded, state);
    let services: Vec<_> = names
        .into_iter()
        .filter_map(|name| loaded.mesh.services.get(name))
        .collect();
    let (directory, mut view) = with_backup(context, reading, arguments, &services, |backup| {
        backup.save_mesh(&storage, &parent).map_err(failure)
    })?;
    let records = &state.deployments.data;
    let pruned = directory.earlier(loaded).and_then(|earlier| {
        let Some(earlier) = earlier else {
            let parent = parent.display();
            let text = format!(
                "the server lists only some of the backups in {parent}, so --keep deletes none"
            );
            let remedy =
                "a recovery needs the name of its backup, until you delete older ones".to_owned();
            context
                .ui
                .report(FindingKind::Backup.warning(text).with_remedy(remedy));
            return Ok(());
        };
        for warning in earlier.warnings() {
            context.ui.report(warning);
        }
        let mut earlier = earlier.backups;
        for backup in &mut earlier {
            backup.follow_renamed_nodes(records);
        }
        let current_name = |name: &_| records.handovers.current_name(&loaded.mesh, name).clone();
        view.emptied = directory.emptied_parts(&earlier, current_name);
        let omitted = directory.omitted_parts(&earlier, &view.emptied, records, current_name);
        view.emptied.extend(omitted);
        arguments.keep.map_or(Ok(()), |keep| {
            directory.prune(&earlier, keep.into(), &view.emptied, &mut view.removed)
        })
    });
    if !view.removed.is_empty() && storage.has_versions() {
        let text = "the bucket keeps the versions of the removed backups, which still take space";
        let remedy = "give it a lifecycle rule with NoncurrentVersionExpiration".to_owned();
        context
            .ui
            .report(FindingKind::Backup.note(text).with_remedy(remedy));
    }
    view.problems
        .0
        .extend(pruned.err().map(|error| DataFailure::new(None, error)));
    view.unsupported.extend(backup::unsupported(loaded, state));
    view.directory = Some(directory.path.clone());
    Ok((view, directory))
}

/// Runs `work`. Only a backup that stops one of the `services` takes the mesh lock, and is journaled.
fn with_backup<T>(
    context: &mut Context,
    reading: &Reading,
    arguments: &Arguments,
    services: &[&Service],
    work: impl FnOnce(&mut Backup<'_>) -> Result<T, CommandError>,
) -> Result<(T, BackupView), CommandError> {
    let stops = arguments.stop && services.iter().any(|service| !is_data_server(service));
    let mut gate = context.gate()?;
    let mut writing = None;
    let store = if stops {
        for service in services {
            confirm_stopped(context, service)?;
        }
        let store = &mut writing
            .insert(context.writing("backup", Duration::ZERO)?)
            .store;
        gate = gate.while_allowed(store.watch_lock()?);
        store
    } else {
        &mut context.open_reading(&reading.folder, "backup")?
    };
    let declaration = (reading.folder.as_path(), &reading.loaded);
    let mut backup = Backup {
        access: &access(
            context,
            declaration,
            &reading.sealed_for,
            &reading.state,
            gate,
        ),
        store,
        recipients: &reading.sealed_for,
        proof_secret: reading.state.provisions.secrets.get(BACKUP_SECRET),
        stops,
        accepts_empty: arguments.accept_empty,
        verifier: arguments.verify.then(|| context.identity()).transpose()?,
        report: BackupReport::default(),
    };
    let result = work(&mut backup);
    let BackupReport {
        archives,
        mut problems,
        gaps,
        accepted,
        unsupported,
    } = backup.report;
    problems.extend(gaps);
    let result = result.inspect_err(|_| _ = report_problems(context, &problems))?;
    if let Some(writing) = &mut writing {
        let exit = if problems.is_empty() {
            Exit::Done
        } else {
            Exit::Incomplete
        };
        let entry = context.entry(writing, exit);
        writing.store.commit(&[Change::Journal(entry)])?;
    }
    Ok((
        result,
        BackupView {
            archives,
            problems: Problems(problems),
            unsupported,
            accepted,
            ..BackupView::default()
        },
    ))
}

fn record(
    context: &mut Context,
    reading: &Reading,
    archives: &[SavedArchive],
    directory: Option<&BackupDirectory>,
    accepted: AcceptedDatabases,
) -> Result<(), CommandError> {
    let is_unfinished = directory.is_some_and(BackupDirectory::is_unfinished_upload);
    let archives = if is_unfinished { &[] } else { archives };
    if !archives.iter().any(|archive| archive.complete) && accepted.is_empty() {
        return Ok(());
    }
    let location = context.location(&reading.folder)?;
    let lock = context.lock(&location, "backup", Duration::ZERO)?;
    location.check_not_moved()?;
    let mut store = MeshStore::under(lock, context.identity()?, &[]);
    let order = directory.and_then(|directory| directory.index.order);
    Ok(backup::record(&mut store, archives, order, accepted)?)
}

fn report_gaps(ui: &Ui, arguments: &Arguments, view: &BackupView) {
    let kind = FindingKind::Backup;
    for archive in &view.archives {
        if archive.kind == FILES && !arguments.stop {
            ui.report(kind.note(format!(
                "{} kept running, so files that it wrote meanwhile may not match; --stop stops it during a backup",
                archive.service
            )));
        }
    }
    for data in &view.unsupported {
        ui.report(kind.note(format!("grid does not back up {data}")));
    }
    for part in &view.emptied {
        let remedy = "--keep leaves that backup, until you accept the loss with --accept-empty";
        ui.report(part.warning().with_remedy(remedy.to_owned()));
    }
}

fn print(context: &mut Context, view: &BackupView) -> Result<(), CommandError> {
    if context.ui.json {
        return context.ui.json(view, false);
    }
    for archive in &view.archives {
        context.ui.chat(&Line::of(describe(archive)));
    }
    for path in &view.removed {
        context
            .ui
            .chat(&Line::of(format!("removed {}", path.display())));
    }
    match &view.directory {
        Some(path) => context
            .ui
            .result(&Line::of(format!("saved to {}", path.display()))),
        None => Ok(()),
    }
}

fn describe(archive: &SavedArchive) -> String {
    let entries = archive
        .entries
        .iter()
        .map(|entry| format!("{} on {}", entry.name, entry.node));
    let size = archive.entries.iter().map(|entry| entry.bytes).sum();
    let verb = if archive.verified {
        "backed up and verified"
    } else {
        "backed up"
    };
    format!("{verb} {} ({})", short_list(entries), bytes(size))
}
