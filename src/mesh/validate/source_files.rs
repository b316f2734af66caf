//! Checks that the source files named in a declaration exist.

use std::collections::HashMap;

use camino::Utf8Path;

use crate::mesh::diagnostics::span::{Problem, Span};
use crate::mesh::model::FileContent;
use crate::mesh::parse::read_error::quoted;
use crate::mesh::parse::service::Drafts;
use crate::mesh::tree;
use crate::types::nearest;

/// Maximum number of directory entries searched for a similar file name.
const MAX_CANDIDATES: usize = 1000;

/// Reports missing source files before anything is sent.
pub(crate) fn exist(drafts: &Drafts<'_>, directory: &Utf8Path, problems: &mut Vec<Problem>) {
    let mut known: HashMap<&str, Option<(String, String)>> = HashMap::new();
    let mut check = |path, span: Span| {
        let error = known
            .entry(path)
            .or_insert_with(|| Some((file_error(directory, path)?, hint(directory, path))));
        if let Some((error, help)) = error {
            let problem = Problem::new(span, error.clone(), help.clone());
            problems.push(if tree::is_missing(&directory.join(path)) {
                problem.missing_source()
            } else {
                problem.recoverable()
            });
        }
    };
    for draft in drafts.values() {
        for (file, spans) in draft.service.files.iter().zip(&draft.files) {
            match &file.content {
                _ if spans.directory_len.is_some() => {}
                FileContent::Template(path) | FileContent::Source(path) => {
                    check(path.as_str(), spans.content);
                }
                FileContent::Inline(_) => {}
            }
        }
        for source in &draft.kind_sources {
            check(source.value.as_str(), source.span);
        }
    }
}

/// Checks a file's metadata. Returns the error message unless it is a regular file.
pub(crate) fn file_error(directory: &Utf8Path, path: &str) -> Option<String> {
    let shown = quoted(path);
    match directory.join(path).metadata() {
        Ok(found) if found.is_file() => None,
        Ok(found) if found.is_dir() => Some(format!(
            "{shown} is a directory; declare each file separately"
        )),
        Ok(_) => Some(format!("{shown} is not a regular file")),
        Err(cause) if cause.kind() == std::io::ErrorKind::NotFound => {
            Some(format!("file {shown} not found"))
        }
        Err(cause) => Some(format!("failed to read {shown}: {cause}")),
    }
}

/// The hint for a source file that cannot be used.
fn hint(directory: &Utf8Path, path: &str) -> String {
    if directory.join(path).exists() {
        return "source paths are relative to the directory of mesh.toml".to_owned();
    }
    if let Some(hint) = tree::fetch_hint(directory, path) {
        return hint;
    }
    match similar(directory, Utf8Path::new(path)) {
        Some(similar) => format!("did you mean {}?", quoted(&similar)),
        None => "create the file; its path is relative to the directory of mesh.toml".to_owned(),
    }
}

/// The file in the same directory with the most similar name.
fn similar(directory: &Utf8Path, path: &Utf8Path) -> Option<String> {
    let parent = path.parent()?;
    let entries = directory.join(parent).read_dir_utf8().ok()?;
    let files = entries.take(MAX_CANDIDATES).flatten();
    let files = files.filter(|file| file.file_type().is_ok_and(|kind| !kind.is_dir()));
    let names: Vec<String> = files.map(|file| file.file_name().to_owned()).collect();
    let similar = nearest(path.file_name()?, names.iter().map(String::as_str))?;
    Some(parent.join(similar).into_string())
}
