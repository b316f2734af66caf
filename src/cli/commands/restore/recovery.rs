//! `grid restore --all`: imports the store, installs the servers, restores the data and starts the services.
//!
//! Each step skips the work that is done, so the command can be repeated.

use std::path::Path;
use std::time::Duration;

use camino::Utf8Path;

use super::print_restored;
use crate::cli::commands::data::{access, confirm, report_problems};
use crate::cli::commands::push;
use crate::cli::context::{Context, Writing};
use crate::cli::exit::{CommandError, Exit};
use crate::cli::output::summary;
use crate::cli::ui::Line;
use crate::cli::view::backup::RestoreView;
use crate::ops::backup::directory::BackupDirectory;
use crate::ops::restore::recovery::{Recovery, RecoveryReport, track_loss};
use crate::ops::store::import::Import;
use crate::ops::store::ownership;
use crate::ops::text::quoted;
use crate::push::{Event, PushResult};
use crate::store::{Export, MeshStore, Store as _, StoreError};

pub(super) fn run(context: &mut Context, path: &Path, is_forced: bool) -> crate::cli::Result {
    let (folder, loaded) = context.load()?;
    let directory = BackupDirectory::find(path, &loaded).map_err(CommandError::failed)?;
    let recovery = Recovery::open(&directory, &context.identity()?, is_forced)
        .map_err(CommandError::failed)?;
    let statement = format!(
        "this pushes to every machine of {}, and restores the missing data from {}",
        loaded.mesh.name,
        directory.path.display()
    );
    confirm(context, &statement, "Continue?")?;

    let is_imported = import_store(context, &folder, &directory.store())?;
    let (mut writing, installed) = push_all(context)?;
    let is_found = is_imported || installed.has_found_empty_machine;
    let has_loss = track_loss(&mut writing.store, |was_found| was_found || is_found)
        .map_err(CommandError::failed)?;
    // The services that wait for their data leave this push incomplete.
    if !matches!(Exit::of_push(&installed), Exit::Done | Exit::Incomplete) {
        return conclude(
            context,
            &writing,
            &installed,
            &directory,
            RecoveryReport::default(),
        );
    }
    let mut report = restore_data(context, writing, &recovery)?;
    if !directory.is_complete() {
        report.problems.push(format!(
            "{} is an incomplete backup",
            directory.path.display()
        ));
    }
    if !has_loss && report.has_only_kept_data() {
        report
            .problems
            .push("nothing was restored, because no data is missing".to_owned());
    }
    let (mut writing, started) = push_all(context)?;
    if Exit::of_push(&started) == Exit::Done {
        track_loss(&mut writing.store, |_| false).map_err(CommandError::failed)?;
    }
    conclude(context, &writing, &started, &directory, report)
}

/// Imports the export, unless its store still exists. Returns whether it did.
fn import_store(
    context: &mut Context,
    folder: &Utf8Path,
    file: &Path,
) -> Result<bool, CommandError> {
    let (identity, location) = (context.identity()?, context.location(folder)?);
    let (export, _) = Export::open(file, &identity, context.started)?;
    let owner = ownership::selected(folder, context.environment());
    let import = Import::new((file, export), &identity, folder, owner, false)?;
    let mut store = MeshStore::under(
        context.lock(&location, "restore", Duration::ZERO)?,
        identity,
        &[],
    );
    location.check_not_moved()?;
    if store
        .load()
        .is_ok_and(|state| import.is_continued_by(&state))
    {
        return Ok(false);
    }
    let comparison = import.compare(&mut store, false)?;
    if comparison.needs_force {
        let (path, file) = (location.path().to_owned(), quoted(&file.to_string_lossy()));
        let hint = format!(
            "to replace it with the store of the backup, run `grid store import {file} --force` first"
        );
        return Err(CommandError::from(StoreError::Exists { path }).hint(hint));
    }
    import.apply(&mut store, &comparison)?;
    context.journal(&mut store)?;
    context.ui.chat(&Line::of(format!(
        "imported {} into {location}",
        file.display()
    )));
    Ok(true)
}

fn push_all(context: &mut Context) -> Result<(Writing, PushResult), CommandError> {
    let arguments = push::Arguments {
        all: true,
        parallel: push::DEFAULT_PARALLEL,
        resolves_images: true,
        ..push::Arguments::default()
    };
    // The JSON output is one document, without the events of a push.
    let ignore: &mut dyn FnMut(&Event) = &mut |_| {};
    let listener = context.ui.json.then_some(ignore);
    push::push_locked(context, &arguments, &|_, _, _| Ok(()), listener)
}

/// Runs under the lock of the first push, and releases it.
fn restore_data(
    context: &mut Context,
    mut writing: Writing,
    recovery: &Recovery,
) -> Result<RecoveryReport, CommandError> {
    let gate = context.gate()?.while_allowed(writing.store.watch_lock()?);
    let state = writing.store.load()?;
    let access = access(
        context,
        (&writing.folder, &writing.loaded),
        &writing.sealed_for,
        &state,
        gate,
    );
    let report = recovery.restore(&access, &mut writing.store);
    for archive in &report.archives {
        print_restored(context, archive)?;
    }
    Ok(report)
}

fn conclude(
    context: &mut Context,
    writing: &Writing,
    pushed: &PushResult,
    directory: &BackupDirectory,
    mut report: RecoveryReport,
) -> crate::cli::Result {
    let push_exit = Exit::of_push(pushed);
    if !context.ui.json || push_exit != Exit::Done {
        let mut causes = push::causes(pushed);
        if directory.is_complete() && report.is_cut_short(pushed) {
            let path = quoted(&directory.path.to_string_lossy());
            causes.data_hints = [format!(
                "run `grid restore --all {path}` again to finish the recovery"
            )]
            .into();
        }
        let declaration = (writing.folder.as_path(), &writing.loaded);
        summary::print(
            &mut context.ui,
            declaration,
            pushed,
            &causes,
            summary::Mode::Push,
        )?;
    }
    for name in &report.kept {
        let file = quoted(&directory.archive(name).to_string_lossy());
        context.ui.note(&Line::note(format!(
            "{name} keeps the live data that it has; `grid restore {name} {file}` replaces it"
        )));
    }
    let restore_exit = report_problems(context, &report.problems);
    if context.ui.json {
        report.problems.extend(
            pushed
                .problems
                .iter()
                .map(|problem| problem.message.clone()),
        );
        let view = RestoreView {
            directory: Some(directory.path.clone()),
            archives: report.archives,
            kept: report.kept,
            needs_push: false,
            problems: report.problems,
        };
        context.ui.json(&view, false)?;
    }
    Ok(if push_exit == Exit::Done {
        restore_exit
    } else {
        push_exit
    })
}
