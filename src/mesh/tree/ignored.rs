//! Tells which files of a source only a `.gitignore` keeps back.

use std::collections::BTreeSet;

use camino::{Utf8Path, Utf8PathBuf};

use serde::{Deserialize, Serialize};

use super::exclude::{Exclusions, Matcher};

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

/// A directory source with `gitignore = true`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct GitignoreSource {
    /// Relative to the declaration.
    pub path: String,
    pub exclude: Vec<String>,
}

/// Both paths are relative to the source.
pub(crate) struct IgnoredFile<'a> {
    pub path: &'a Utf8Path,
    /// The highest directory that is skipped, or else the file itself.
    pub skipped: &'a Utf8Path,
}

impl IgnoredFile<'_> {
    pub fn belongs_to_editor(path: &Utf8Path) -> bool {
        path.iter().any(|name| EDITOR_DIRECTORIES.contains(&name))
    }

    pub fn pattern(&self) -> String {
        pattern(self.path)
    }

    /// The patterns that, in this order, bring back `files` and nothing else.
    pub fn exemptions(files: &[Self]) -> Vec<String> {
        let mut parents = BTreeSet::new();
        for file in files {
            let above = file.path.ancestors().skip(1);
            parents.extend(above.take_while(|parent| parent.starts_with(file.skipped)));
        }
        let paths: BTreeSet<_> = files.iter().map(Self::pattern).collect();
        // A file is sent only if its parents are, whose other entries must stay skipped.
        let parents = parents.into_iter().map(pattern);
        parents
            .flat_map(|parent| [format!("!{parent}/"), format!("{parent}/*")])
            .chain(paths.iter().map(|path| format!("!{path}")))
            .collect()
    }
}

/// The pattern that matches only `path`.
pub(super) fn pattern(path: &Utf8Path) -> String {
    let mut pattern = String::from("/");
    for c in path.as_str().chars() {
        match c {
            '*' | '?' | '[' | ']' | '\\' | ' ' => pattern.extend(['\\', c]),
            _ => pattern.push(c),
        }
    }
    pattern
}

impl GitignoreSource {
    /// Those of the relative `paths` that exist and are skipped, although `exclude` does not name them.
    /// `None` after an error, which the listing of the source reports.
    pub fn ignored<'a>(
        &self,
        directory: &Utf8Path,
        paths: impl IntoIterator<Item = &'a String>,
    ) -> Option<Vec<IgnoredFile<'a>>> {
        let mut exclusions = Exclusions::new();
        for pattern in &self.exclude {
            exclusions.add(pattern).ok()?;
        }
        let root: Utf8PathBuf = directory.join(&self.path).components().collect();
        let matcher = |project| Matcher::new(&exclusions, root.as_std_path(), project).ok();
        let (mut declared, mut all) = (matcher(None)?, matcher(Some(directory.as_std_path()))?);
        let ignored = paths.into_iter().map(Utf8Path::new).filter_map(|path| {
            let is_file = !root.join(path).symlink_metadata().ok()?.is_dir();
            let skipped = highest_skipped(&mut all, &root, path)?;
            (is_file && highest_skipped(&mut declared, &root, path).is_none())
                .then_some(IgnoredFile { path, skipped })
        });
        Some(ignored.collect())
    }
}

pub(super) fn highest_skipped<'a>(
    matcher: &mut Matcher<'_>,
    root: &Utf8Path,
    file: &'a Utf8Path,
) -> Option<&'a Utf8Path> {
    let entries = file.ancestors().filter(|entry| !entry.as_str().is_empty());
    entries
        .filter(|entry| matcher.skips(root.join(entry).as_std_path(), *entry != file) == Ok(true))
        .last()
}
