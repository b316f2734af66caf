//! `grid restore --all`: confirms a recovery, and prints its result.

use std::path::Path;
use std::time::Duration;

use camino::Utf8Path;

use super::{Arguments, print_restored, source};
use crate::cli::backup_path;
use crate::cli::commands::data::{access, confirm, failure, failure_with, report_problems};
use crate::cli::commands::push;
use crate::cli::context::Context;
use crate::cli::exit::{CommandError, Exit};
use crate::cli::frontend::{Terminal, problems_with_causes};
use crate::cli::output::summary;
use crate::cli::ui::Line;
use crate::cli::view::backup::{Problems, RestoreView};
use crate::data::DataError;
use crate::delivery::Gate;
use crate::mesh::{Loaded, Recipient};
use crate::ops::backup::directory::BackupDirectory;
use crate::ops::data::{DataAccess, DataFailure};
use crate::ops::push::Declaration;
use crate::ops::restore::RestoredArchive;
use crate::ops::restore::backups::Backups;
use crate::ops::restore::chooser::Chooser;
use crate::ops::restore::recovery::Recovery;
use crate::ops::restore::sequence::{Amendment, Recovered, RecoveryFrontend, recover};
use crate::ops::restore::timeline::History;
use crate::ops::store::Basis;
use crate::ops::store::import::Import;
use crate::ops::store::ownership;
use crate::ops::text::quoted;
use crate::push::{DeployOptions, Event};
use crate::store::{Change, MeshStore, State, Store as _, StoreError};
use crate::types::{Finding, FindingKind};

pub(super) fn run(context: &mut Context, path: &Path, arguments: &Arguments) -> crate::cli::Result {
    let deploy = DeployOptions {
        recovers: true,
        ..DeployOptions::default()
    };
    context.work_from(Basis::for_push([], &deploy));
    let (_, loaded) = context.load()?;
    let (storage, path) = backup_path::directory(&context.ui, path)?;
    context.share_sessions();
    let backups = Backups::find(&storage, &path, &loaded, false).map_err(refusal)?;
    let identity = context.identity()?;
    // A manual backup needs no store, and may have to replace a damaged one.
    let reading = backups.has_uploads().then(|| context.reading());
    let reading = reading.transpose().map_err(|error| match &backups.manual {
        Some(choice) if error.exit == Exit::Store => error.hint(format!(
            "to recover without the uploads, run `grid restore --all {}`",
            quoted(&choice.directory.path.to_string_lossy())
        )),
        _ => error,
    });
    let reading = reading?.filter(|reading| reading.has_store);
    let journal = reading
        .as_ref()
        .map(|one| source::read_journal(context, one, &backups));
    let chooser = Chooser {
        loaded: reading.as_ref().map_or(&loaded, |reading| &reading.loaded),
        identity: &identity,
        history: History {
            state: reading.as_ref().map(|reading| &reading.state),
            journal: &journal.transpose()?.unwrap_or_default(),
        },
        is_forced: arguments.force,
        machine: None,
    };
    let recovery = Recovery::open(backups, chooser).map_err(failure)?;
    for note in &recovery.backups.notes {
        context.ui.report(note.clone());
    }
    for (name, chosen) in &recovery.archives {
        source::print_choice(context, name, chosen);
    }
    for failure in &recovery.failures {
        context.ui.chat(&Line::note(&failure.message));
    }
    let mut work = "pushes to every machine";
    if recovery.deploys_checkout() {
        context.work_from_whole_checkout();
        work = "deploys this checkout to every machine";
    }
    let trust = if recovery.is_unverified() {
        "trusts archives that no store can verify, "
    } else {
        ""
    };
    let statement = format!(
        "this {trust}{work} of {}, and restores the missing data from {}",
        loaded.mesh.name,
        recovery.path().display()
    );
    confirm(context, &statement, "Continue?")?;

    // The JSON output is one document, without the events of a push.
    let ignore: &mut dyn FnMut(&Event) = &mut |_| {};
    let listener = context.ui.json.then_some(ignore);
    let terminal = &mut Terminal { context, listener };
    let recovered = recover(terminal, &recovery, arguments.wait, arguments.older)?;
    conclude(context, recovered, &recovery)
}

fn refusal(error: DataError) -> CommandError {
    let refusal = failure_with(&error, &error);
    match error {
        DataError::DamagedBackup {
            older: Some(older), ..
        } => refusal.hint(format!(
            "to do without its data, run `grid restore --all {}`",
            quoted(&older.to_string_lossy())
        )),
        _ => refusal,
    }
}

impl RecoveryFrontend for Terminal<'_> {
    fn declaration(&self) -> Result<Declaration, CommandError> {
        self.context.load()
    }

    fn import_store(
        &mut self,
        backup: &BackupDirectory,
        wait: Duration,
        amend: Amendment<'_>,
    ) -> Result<bool, CommandError> {
        let folder = self.context.folder()?;
        import_store(self.context, &folder, backup, wait, amend)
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

    fn withdraw(&mut self, finding: &Finding) {
        self.context.ui.withdraw(finding);
    }
}

fn import_store(
    context: &mut Context,
    folder: &Utf8Path,
    backup: &BackupDirectory,
    wait: Duration,
    amend: Amendment<'_>,
) -> Result<bool, CommandError> {
    let (identity, location) = (context.identity()?, context.location(folder)?);
    let file = backup.store();
    let (export, _) = backup
        .storage
        .open_export(&file, &identity, context.started)?;
    let owner = ownership::selected(folder, context.environment());
    let import = Import::new((&file, export), &identity, folder, owner, false)?;
    let mut store = MeshStore::under(context.lock(&location, "restore", wait)?, identity, &[]);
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
    amend(&mut store)?;
    context.journal(&mut store)?;
    context.ui.chat(&Line::of(format!(
        "imported {} into {location}",
        file.display()
    )));
    Ok(true)
}

fn conclude(
    context: &mut Context,
    recovered: Recovered,
    recovery: &Recovery,
) -> crate::cli::Result {
    let Recovered {
        mut writing,
        pushed,
        mut report,
    } = recovered;
    let pushed = &pushed;
    let push_exit = Exit::of_push(pushed);
    if !context.ui.json || push_exit != Exit::Done {
        let mut causes = push::causes(pushed);
        if recovery.incomplete_backup().is_none() && report.is_cut_short(pushed) {
            let path = quoted(&recovery.path().to_string_lossy());
            let force = if recovery.is_unverified() {
                " --force"
            } else {
                ""
            };
            causes.data_hints = [format!(
                "run `grid restore --all {path}{force}` again to finish the recovery"
            )]
            .into();
        }
        let declaration = &writing.loaded;
        summary::print(
            &mut context.ui,
            declaration,
            pushed,
            &causes,
            summary::Mode::Push,
        )?;
    }
    for name in &report.kept {
        let manual = recovery.backups.manual.as_ref();
        let file = match manual.filter(|_| !recovery.backups.has_uploads()) {
            Some(choice) => choice.directory.archive(name),
            None => recovery.path().to_owned(),
        };
        let file = quoted(&file.to_string_lossy());
        context.ui.report(FindingKind::Backup.note(format!(
            "{name} keeps the live data that it has; `grid restore {name} {file}` replaces it"
        )));
    }
    report.problems.append(&mut report.changed_secrets);
    let restore_exit = report_problems(context, &report.problems);
    if push_exit == Exit::Done && restore_exit != Exit::Done {
        let entry = context.entry(&writing, restore_exit);
        writing.store.commit(&[Change::Journal(entry)])?;
    }
    if context.ui.json {
        let open = problems_with_causes(pushed).into_iter();
        report.problems.extend(open.map(|problem| DataFailure {
            cause: problem.cause.unwrap_or_else(|| problem.message.clone()),
            service: problem.service,
            message: problem.message,
        }));
        let view = RestoreView {
            copies: Vec::new(),
            findings: [context.ui.findings(), pushed.services.findings.clone()].concat(),
            directory: Some(recovery.path().to_owned()),
            archives: report.archives,
            kept: report.kept,
            needs_push: false,
            passed_over: (recovery.backups.manual.iter())
                .flat_map(|choice| choice.passed_over.clone())
                .collect(),
            problems: Problems(report.problems),
        };
        context.ui.json(&view, false)?;
    }
    Ok(if push_exit == Exit::Done {
        restore_exit
    } else {
        push_exit
    })
}
