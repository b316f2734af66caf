//! Opens the archive that `grid restore SERVICE` names, or chooses one below a path.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use super::Arguments;
use crate::cli::backup_path;
use crate::cli::commands::data::failure;
use crate::cli::commands::evidence::age_of;
use crate::cli::context::{Context, Reading};
use crate::cli::exit::CommandError;
use crate::cli::ui::Line;
use crate::data::archive::Archive;
use crate::ops::backup::storage::Storage;
use crate::ops::restore::backups::{Backups, Chosen};
use crate::ops::restore::chooser::Chooser;
use crate::ops::restore::open_archive;
use crate::ops::restore::timeline::History;
use crate::store::{JournalRecord, Store as _};
use crate::types::{FindingKind, NodeName, ServiceName};

pub(super) fn open(
    context: &mut Context,
    (arguments, reading): (&Arguments, &Reading),
    (name, targets): (&ServiceName, Option<&BTreeSet<NodeName>>),
    given: &Path,
) -> Result<(Storage, PathBuf, Archive), CommandError> {
    let (storage, path) = backup_path::directory(&context.ui, given)?;
    let identity = context.identity()?;
    let mut chooser = Chooser {
        loaded: &reading.loaded,
        identity: &identity,
        history: History {
            state: reading.has_store.then_some(&reading.state),
            journal: &[],
        },
        is_forced: arguments.force,
        machine: arguments.from.as_deref(),
    };
    if !storage.is_directory(&path) {
        let archive = open_archive(&storage, &path, identity.clone()).map_err(failure)?;
        (chooser.require_authentic(&path, &archive)).map_err(failure)?;
        for entry in archive.header.host.iter().flat_map(|host| &host.omitted) {
            let text = format!("the archive lacks {entry}, which its machine has failed to save");
            context.ui.report(FindingKind::Data.warning(text).of(name));
        }
        return Ok((storage, path, archive));
    }
    let backups = Backups::find(&storage, &path, &reading.loaded, true);
    let backups = backups.map_err(failure)?;
    let journal = read_journal(context, reading, &backups)?;
    chooser.history.journal = &journal;
    let chosen = backups.choose(chooser, name).map_err(failure)?;
    (backups.notes.into_iter()).for_each(|note| context.ui.report(note));
    print_choice(context, name, &chosen);
    (chooser.require_own_files(name, &chosen.archive, targets)).map_err(failure)?;
    let file = chosen.files.into_keys().next().unwrap_or(path);
    Ok((storage, file, chosen.archive))
}

/// The journal tells which uploads come from a host that had been replaced.
pub(super) fn read_journal(
    context: &Context,
    reading: &Reading,
    backups: &Backups,
) -> Result<Vec<JournalRecord>, CommandError> {
    if !reading.has_store || !backups.has_uploads() {
        return Ok(Vec::new());
    }
    let mut store = context.open_reading(&reading.folder, "read")?;
    Ok(store.journal(JournalRecord::MAX_LISTED)?)
}

pub(super) fn print_choice(context: &mut Context, name: &ServiceName, chosen: &Chosen) {
    for note in &chosen.notes {
        context.ui.report(note.clone());
    }
    for (file, time) in &chosen.files {
        let (age, file) = (age_of(*time, context.started), file.display());
        let line = format!("the backup of {name} is {age} old: {file}");
        context.ui.chat(&Line::of(line));
    }
}
