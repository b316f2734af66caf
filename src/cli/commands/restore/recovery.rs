//! `grid restore --all`: confirms a recovery, and prints its result.

use std::path::Path;
use std::time::Duration;

use camino::Utf8Path;

use super::print_restored;
use crate::cli::commands::data::{access, confirm, report_problems};
use crate::cli::commands::push;
use crate::cli::context::{Context, Writing};
use crate::cli::exit::{CommandError, Exit};
use crate::cli::frontend::Terminal;
use crate::cli::output::summary;
use crate::cli::ui::Line;
use crate::cli::view::backup::RestoreView;
use crate::delivery::Gate;
use crate::mesh::{Loaded, Recipient};
use crate::ops::backup::directory::BackupDirectory;
use crate::ops::data::DataAccess;
use crate::ops::push::Declaration;
use crate::ops::restore::RestoredArchive;
use crate::ops::restore::recovery::{Recovery, RecoveryReport};
use crate::ops::restore::sequence::{Recovered, RecoveryFrontend, recover};
use crate::ops::store::import::Import;
use crate::ops::store::ownership;
use crate::ops::text::quoted;
use crate::push::{Event, PushResult};
use crate::store::{Export, MeshStore, State, Store as _, StoreError};

pub(super) fn run(context: &mut Context, path: &Path, is_forced: bool) -> crate::cli::Result {
    let (_, loaded) = context.load()?;
    let directory = BackupDirectory::find(path, &loaded).map_err(CommandError::failed)?;
    let recovery = Recovery::open(&directory, &context.identity()?, is_forced)
        .map_err(CommandError::failed)?;
    let statement = format!(
        "this pushes to every machine of {}, and restores the missing data from {}",
        loaded.mesh.name,
        directory.path.display()
    );
    confirm(context, &statement, "Continue?")?;

    // The JSON output is one document, without the events of a push.
    let ignore: &mut dyn FnMut(&Event) = &mut |_| {};
    let listener = context.ui.json.then_some(ignore);
    let Recovered {
        writing,
        pushed,
        report,
    } = recover(&mut Terminal { context, listener }, &directory, &recovery)?;
    conclude(context, &writing, &pushed, &directory, report)
}

impl RecoveryFrontend for Terminal<'_> {
    fn declaration(&self) -> Result<Declaration, CommandError> {
        self.context.load()
    }

    fn import_store(&mut self, file: &Path) -> Result<bool, CommandError> {
        let folder = self.context.folder()?;
        import_store(self.context, &folder, file)
    }

    fn data_access<'a>(
        &self,
        declaration: (&Utf8Path, &'a Loaded),
        recipients: &[Recipient],
        state: &State,
        gate: Gate,
    ) -> DataAccess<'a> {
        access(self.context, declaration, recipients, state, gate)
    }

    fn show_restored(&mut self, archive: &RestoredArchive) -> Result<(), CommandError> {
        print_restored(self.context, archive)
    }
}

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
