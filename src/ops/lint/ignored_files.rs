//! Names the committed files that `gitignore = true` skips. They are not sent unasked, since one may be a database or
//! a secret.

mod build_context;

use std::collections::{BTreeMap, BTreeSet};

use camino::Utf8Path;

use crate::mesh::extensions::image::ImageSource;
use crate::mesh::{IgnoredFile, Loaded};
use crate::ops::git::ignored_tracked_files;
use crate::ops::text::{list, short_list};

/// For more files, the patterns name their directories.
const MAX_EXACT_FILES: usize = 50;
const EDITOR_DIRECTORIES: [&str; 8] = [
    ".cursor",
    ".fleet",
    ".idea",
    ".settings",
    ".vs",
    ".vscode",
    ".zed",
    "nbproject",
];

pub(super) fn run(directory: &Utf8Path, loaded: &Loaded) -> Vec<String> {
    let (extensions, mut tracked, mut warnings) =
        (loaded.extensions(), BTreeMap::new(), Vec::new());
    for (name, settings) in &extensions.services {
        if let Some(ImageSource::Build(context)) = &settings.image_source {
            warnings.extend(build_context::exposed_secrets(directory, name, context));
            warnings.extend(build_context::missed_files(name, context));
        }
        for source in &settings.gitignore_sources {
            let paths = tracked
                .entry(&source.path)
                .or_insert_with(|| ignored_tracked_files(&directory.join(&source.path)));
            let mut files = source.ignored(directory, paths).unwrap_or_default();
            files.retain(|file| !belongs_to_editor(file.path));
            if !files.is_empty() {
                warnings.push(format!(
                    "`gitignore` keeps committed files in \"{}\" from {name}: {}; {}",
                    source.path,
                    short_list(files.iter().map(|file| file.path)),
                    remedy(&files)
                ));
            }
        }
    }
    warnings
}

fn belongs_to_editor(path: &Utf8Path) -> bool {
    path.iter().any(|name| EDITOR_DIRECTORIES.contains(&name))
}

fn remedy(files: &[IgnoredFile<'_>]) -> String {
    let is_exact = files.len() <= MAX_EXACT_FILES;
    let (mut parents, mut paths) = (BTreeSet::new(), BTreeSet::new());
    for file in files {
        let path = if is_exact { file.path } else { file.skipped };
        let above = path.ancestors().skip(1);
        parents.extend(above.take_while(|parent| parent.starts_with(file.skipped)));
        paths.insert(pattern(path));
    }
    // A file is sent only if its parents are, whose other entries must stay skipped.
    let parents = parents.into_iter().map(pattern);
    let sending = parents
        .flat_map(|parent| [format!("!{parent}/"), format!("{parent}/*")])
        .chain(paths.iter().map(|path| format!("!{path}")));
    let sent = if is_exact {
        "them"
    } else {
        "their whole directories"
    };
    format!(
        "end `exclude` with `{}` to send {sent}, or with `{}` to skip them",
        list(sending.map(toml::Value::String)),
        list(paths.iter().cloned().map(toml::Value::String))
    )
}

/// The pattern that matches only `path`.
fn pattern(path: &Utf8Path) -> String {
    let mut pattern = String::from("/");
    for c in path.as_str().chars() {
        match c {
            '*' | '?' | '[' | ']' | '\\' | ' ' => pattern.extend(['\\', c]),
            _ => pattern.push(c),
        }
    }
    pattern
}
