//! Chooses a service's archive among the directories of `grid backup --all`.

use std::path::{Path, PathBuf};

use crate::data::{DataError, Result};
use crate::ops::backup::directory::Choice;
use crate::ops::backup::retention::EmptiedPart;
use crate::ops::text::quoted;
use crate::types::{Finding, ServiceName};

/// The archive of `name`, and a warning for each part that has become empty. If all have, it is the last archive with
/// content.
pub(super) fn choose_archive(
    choice: &Choice,
    name: &ServiceName,
) -> Result<(PathBuf, Vec<Finding>)> {
    let (directory, earlier) = (&choice.directory, &choice.earlier);
    let mut emptied = directory.emptied_parts(&earlier.backups, Clone::clone);
    emptied.retain(|part| part.service == *name);
    let newest = emptied.iter().max_by_key(|part| part.position);
    let newest = newest.filter(|_| directory.has_only_empty_parts(name));
    let mut skipped = earlier.skipped.iter();
    if let Some(skipped) =
        skipped.find(|one| newest.is_some_and(|part| one.position > part.position))
    {
        return Err(DataError::Refused(format!(
            "failed to read {}, which may have the last data of {name}: {}; name the backup to restore",
            skipped.path.display(),
            skipped.cause
        )));
    }
    let file = newest.map_or_else(|| directory.archive(name), |part| part.archive.clone());
    let warnings = emptied.iter().map(|part| describe_emptied(part, &file));
    let warnings = warnings.collect();
    Ok((file, warnings))
}

fn describe_emptied(part: &EmptiedPart, chosen: &Path) -> Finding {
    let name = &part.service;
    if part.archive == chosen {
        return Finding {
            message: format!("{part}, so that backup is used for {name}"),
            ..part.warning()
        };
    }
    let (archive, only) = (quoted(&part.archive.to_string_lossy()), quoted(&part.name));
    let remedy = format!("`grid restore {name} {archive} --only {only}` brings that content back");
    part.warning().with_remedy(remedy)
}
