//! Names the committed files that `gitignore = true` skips. They are not sent unasked, since one may be a database or
//! a secret.

use std::collections::{BTreeMap, BTreeSet};

use camino::Utf8Path;

use crate::mesh::{IgnoredFile, Loaded};
use crate::ops::git::ignored_tracked_files;
use crate::ops::text::{list, short_list};

/// For more files, the patterns name their directories.
const MAX_EXACT_FILES: usize = 50;

pub(super) fn run(directory: &Utf8Path, loaded: &Loaded) -> Vec<String> {
    let (extensions, mut tracked, mut warnings) =
        (loaded.extensions(), BTreeMap::new(), Vec::new());
    for (name, settings) in &extensions.services {
        for source in &settings.gitignore_sources {
            let paths = tracked
                .entry(&source.path)
                .or_insert_with(|| ignored_tracked_files(&directory.join(&source.path)));
            let files = source.ignored(directory, paths).unwrap_or_default();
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
