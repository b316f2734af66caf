//! `grid backup --list`.

use std::path::Path;

use super::data::failure;
use super::evidence::age_of;
use crate::cli::backup_path;
use crate::cli::context::Context;
use crate::cli::exit::Exit;
use crate::cli::output::phrases::bytes;
use crate::cli::ui::Line;
use crate::cli::view::backup::BackupView;
use crate::ops::backup::listing::{ListedBackup, list};

pub(super) fn run(context: &mut Context, place: &Path) -> crate::cli::Result {
    let (_, loaded) = context.load()?;
    let (storage, place) = backup_path::directory(&context.ui, place)?;
    let backups = list(&storage, &place, &loaded).map_err(failure)?;
    if context.ui.json {
        let view = BackupView {
            backups: Some(backups),
            ..BackupView::default()
        };
        context.ui.json(&view, false)?;
    } else if backups.is_empty() {
        let text = format!(
            "{} has no backup of {}",
            place.display(),
            loaded.mesh.title()
        );
        context.ui.chat(&Line::of(text));
    } else {
        let row = |backup: &ListedBackup| {
            let kind = match backup.service.as_ref().zip(backup.node.as_ref()) {
                Some((service, node)) => format!("scheduled: {service} on {node}"),
                None if backup.complete => "manual".to_owned(),
                None => "manual, incomplete".to_owned(),
            };
            let age = age_of(backup.time, context.started);
            let path = backup.path.display().to_string();
            [age, bytes(backup.bytes), kind, path].map(Line::of).into()
        };
        let rows = backups.iter().map(row).collect();
        let table = context.ui.table(&["AGE", "SIZE", "BACKUP", "PATH"], rows);
        context.ui.results(&table)?;
    }
    Ok(Exit::Done)
}
