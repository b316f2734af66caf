//! `grid store import`.

use std::path::Path;

use camino::Utf8Path;

use super::{open, print};
use crate::cli::backup_path;
use crate::cli::context::{Context, recipients};
use crate::cli::exit::{CommandError, Exit};
use crate::cli::output::phrases::list;
use crate::cli::ui::Line;
use crate::mesh;
use crate::ops::store::import::{Comparison, Import, ImportedAccess};
use crate::ops::store::ownership;
use crate::store::{StoreError, StoreLocation};
use crate::types::FindingKind;

pub(super) fn run(
    context: &mut Context,
    (folder, location): (&Utf8Path, &StoreLocation),
    file: &Path,
    force: bool,
    adopt: bool,
) -> crate::cli::Result {
    let (storage, file) = backup_path::file(&context.ui, file)?;
    let identity = context.identity()?;
    let (export, summary) = storage.open_export(&file, &identity, context.started)?;
    let owner = ownership::selected(folder, context.environment());
    let import = Import::new((&file, export), &identity, folder, owner, adopt)?;
    if import.is_unlabelled() && !mesh::environments(folder).is_empty() {
        context.ui.note(&Line::note(
            "the export is from an earlier version of grid and does not record its environment",
        ));
    }
    let mut store = open(context, location, "store import")?;
    if !force {
        location.check_not_moved()?;
    }
    let comparison = import.compare(&mut store, force)?;
    confirm(context, location, &comparison, force)?;
    let has_secrets = import.has_secrets() || !comparison.lost_secrets.is_empty();
    let access = import.apply(&mut store, &comparison)?;
    context
        .journal(&mut store)
        .map_err(|error| error.context("imported, but failed to write the journal"))?;
    let push = summary.push;
    let result = format!("imported into {location}");
    print(context, &result, location, summary)?;
    report_access(context, &access);
    // Without the replaced store, only the declaration tells which recipients were removed since the export.
    if let Ok((_, loaded)) = context.load() {
        recipients::note_pending(context, &store.access_changes(&loaded.mesh.recipients)?);
    }
    let preview = if has_secrets {
        "; that replaces any newer generated or stored secret on the machines, so add `--dry-run` first"
    } else {
        ""
    };
    context.ui.hint(&format!(
        "if there were pushes after push {push}, run `grid push --all --take-over`{preview}"
    ));
    Ok(Exit::Done)
}

/// Names the secrets that the import loses, and refuses to lose any data without `--force`.
fn confirm(
    context: &mut Context,
    location: &StoreLocation,
    comparison: &Comparison,
    force: bool,
) -> Result<(), CommandError> {
    for (kind, secret) in &comparison.lost_secrets {
        context.ui.report(FindingKind::Data.warning(format!(
            "the export lacks the current value of the {kind} secret {secret}, so the import loses that value; \
             data encrypted with it becomes unreadable unless you keep an export of the current store"
        )));
    }
    if comparison.needs_force && !force {
        let path = location.path().to_owned();
        return Err(CommandError::from(StoreError::Exists { path }).hint(
            "the export may lack some of that store's data; to replace it anyway, add `--force`",
        ));
    }
    if comparison.lost_secrets.is_empty() || context.yes {
        return Ok(());
    }
    let question = format!(
        "Lose the current value of {}?",
        list(comparison.lost_secrets.iter().map(|(_, secret)| secret))
    );
    match context.ui.ask(&question) {
        Some(false) => Err(CommandError::failed("nothing was imported")),
        // Without a terminal, `--force` is the confirmation.
        Some(true) | None => Ok(()),
    }
}

fn report_access(context: &mut Context, access: &ImportedAccess) {
    for (recipients, effect) in [
        (&access.gained, "can now decrypt the store"),
        (
            &access.lost,
            "is not a recipient of the export and can no longer decrypt the store",
        ),
        (
            &access.still_removed,
            "is a recipient of the export, but was removed from the store and stays removed",
        ),
    ] {
        for one in recipients {
            let text = format!("{} {effect}", recipients::describe(one));
            context.ui.note(&Line::note(text));
        }
    }
}
