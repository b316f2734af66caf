//! Parses `persist`.

use std::collections::BTreeSet;

use super::service::Draft;
use super::service_settings::span_of;
use crate::mesh::corrections;
use crate::mesh::diagnostics::span::{At, Problem};
use crate::mesh::model::persist::{PersistentPath, reserved_for};
use crate::mesh::model::{FileContent, FileMode, FilePath};
use crate::types::{PathError, ReleasePath};

const RELATIVE_HINT: &str =
    "write a path relative to the service's directory, like \"media/\" or \"db.sqlite3\"";

/// The valid entries, sorted.
pub(super) fn read(entries: &[At<String>], problems: &mut Vec<Problem>) -> Vec<PersistentPath> {
    let mut paths = BTreeSet::new();
    for entry in entries {
        match parse(entry).and_then(|path| without_overlap(path, entry, &paths)) {
            Ok(path) => drop(paths.insert(path)),
            Err(problem) => problems.push(problem),
        }
    }
    paths.into_iter().collect()
}

fn parse(entry: &At<String>) -> Result<PersistentPath, Problem> {
    let text = entry.value.as_str();
    let problem = |cause: &str, hint| Problem::new(entry.span, format!("`persist`: {cause}"), hint);
    if text.starts_with('/') || text.starts_with("~/") || text.split('/').any(|part| part == "..") {
        return Err(problem(
            "the path leaves the service's directory",
            "remove the entry; a push leaves data outside that directory alone",
        ));
    }
    if text.starts_with("{release}") {
        return Err(problem("`{release}` is not expanded", RELATIVE_HINT));
    }
    // Taken literally, a pattern would keep none of the files that it matches.
    if text.contains(['*', '?']) {
        return Err(problem(
            "patterns are not supported",
            "list each file, or the directory that contains them",
        ));
    }
    if text.starts_with("./") && text.contains(":/") {
        let problem = problem("an entry is one path, not SOURCE:TARGET", RELATIVE_HINT);
        return Err(problem.corrected(Some(corrections::directory(text, false))));
    }
    let text = text
        .strip_prefix("./")
        .filter(|rest| !rest.is_empty())
        .unwrap_or(text);
    let directory = text.strip_suffix('/');
    match ReleasePath::new(directory.unwrap_or(text)) {
        Ok(path) => Ok(PersistentPath {
            path,
            is_directory: directory.is_some(),
        }),
        Err(error @ (PathError::Empty | PathError::Part)) => {
            Err(problem(&error.to_string(), RELATIVE_HINT))
        }
        Err(error) => Err(Problem::bare(entry.span, format!("`persist`: {error}"))),
    }
}

fn without_overlap(
    new: PersistentPath,
    entry: &At<String>,
    earlier: &BTreeSet<PersistentPath>,
) -> Result<PersistentPath, Problem> {
    for other in earlier {
        let message = if other.path == new.path {
            format!("`persist` lists {} twice", new.path.as_str())
        } else if is_inside(&new.path, &other.path) {
            format!("`persist`: {new} is inside {other}")
        } else if is_inside(&other.path, &new.path) {
            format!("`persist`: {other} is inside {new}")
        } else {
            continue;
        };
        return Err(Problem::new(
            entry.span,
            message,
            "remove one of the entries",
        ));
    }
    Ok(new)
}

fn is_inside(path: &ReleasePath, directory: &ReleasePath) -> bool {
    let rest = path.as_str().strip_prefix(directory.as_str());
    rest.is_some_and(|rest| rest.starts_with('/'))
}

/// Reports the entries that conflict with generated or declared files.
pub(super) fn validate(draft: &Draft<'_>, problems: &mut Vec<Problem>) {
    for entry in &draft.service.persist {
        if let Some((cause, hint)) = reserved(draft, entry).or_else(|| conflict(draft, entry)) {
            let span = span_of(draft, "persist");
            problems.push(Problem::new(span, format!("`persist`: {cause}"), hint));
        }
    }
}

/// These names are reserved even while unused, because the data would still be there when the service gains `consumes`
/// or `provides`.
fn reserved(draft: &Draft<'_>, entry: &PersistentPath) -> Option<(String, String)> {
    let top = entry.path.as_str().split('/').next()?;
    let subject = reserved_for(draft.service.name.as_str(), top)?;
    let cause = format!("{top} is reserved for {subject}");
    Some((cause, "choose a different path".to_owned()))
}

fn conflict(draft: &Draft<'_>, entry: &PersistentPath) -> Option<(String, String)> {
    let name = entry.path.as_str();
    draft.known_files().find_map(|(file, _)| {
        let FilePath::Release(path) = &file.path else {
            return None;
        };
        let (is_same, delivered) = (*path == entry.path, path.as_str());
        if file.mode.is_some_and(FileMode::is_directory) {
            let cause = format!("{delivered} is also declared with `directory = true`");
            let hint = "remove that entry; `persist` creates its directories".to_owned();
            (is_same || is_inside(path, &entry.path)).then_some((cause, hint))
        } else if file.mode == Some(FileMode::SYMLINK) && (is_same || is_inside(&entry.path, path))
        {
            let cause = format!("{delivered} is delivered as a symbolic link");
            Some((
                cause,
                "list the link's target, or exclude the link".to_owned(),
            ))
        } else if is_inside(&entry.path, path) {
            let cause = format!("{entry} is inside {delivered}, which is delivered as a file");
            Some((cause, "choose a different path".to_owned()))
        } else if is_same && entry.is_directory {
            let cause = format!("{name} is delivered as a file");
            Some((cause, format!("write \"{name}\", without the slash")))
        } else if is_inside(path, &entry.path) && !entry.is_directory {
            let cause = format!("{name} is delivered as a directory");
            Some((cause, format!("write \"{name}/\"")))
        } else if matches!(file.content, FileContent::Template(_))
            && (is_same || is_inside(path, &entry.path))
        {
            let cause = format!(
                "{delivered} is a template, and would keep its first secrets and variables"
            );
            let hint = format!(
                "if the service rewrites the file, list \"/{delivered}\" in `caches` instead; \
                 for an initial value, use `source`, or give the template another path and copy it in `build`"
            );
            Some((cause, hint))
        } else {
            None
        }
    })
}
