//! Parses `assets`.

use crate::mesh::diagnostics::span::{At, Problem};
use crate::mesh::model::caches::CachePattern;
use crate::mesh::model::image::ASSETS_DIRECTORY;
use crate::mesh::model::persist::PersistentPath;
use crate::types::ReleasePath;

/// The files that `delivery/traffic/assets.sh` keeps in a service's directory.
const BOOKKEEPING: &str = ".grid-assets*";

/// The valid entries, without their trailing slashes.
pub(super) fn read(
    entries: &[At<String>],
    persist: &[PersistentPath],
    problems: &mut Vec<Problem>,
) -> Vec<ReleasePath> {
    let mut directories = Vec::new();
    for entry in entries {
        let text = entry.value.strip_suffix('/').unwrap_or(&entry.value);
        let text = text.trim_start_matches("./");
        let path = ReleasePath::new(text).ok();
        let Some(path) = path.filter(|_| !text.contains(['*', '?', '[', '{'])) else {
            problems.push(Problem::new(
                entry.span,
                "invalid directory in `assets`",
                "write a path inside the service's directory, without a pattern, like \"static/\"",
            ));
            continue;
        };
        let overlaps = |other: &&PersistentPath| {
            let [one, other] = [&path, &other.path].map(|path| format!("{}/", path.as_str()));
            one.starts_with(&other) || other.starts_with(&one)
        };
        match persist.iter().find(overlaps) {
            Some(other) => problems.push(Problem::new(
                entry.span,
                format!("`assets`: {text}/ overlaps {other} in `persist`"),
                "keep assets and persistent data in separate directories",
            )),
            None => directories.push(path),
        }
    }
    directories
}

/// The directories that get the copies of `entries`, which are directories in the image.
pub(super) fn read_in_container(
    entries: &[At<String>],
    persist: &[PersistentPath],
    problems: &mut Vec<Problem>,
) -> Vec<ReleasePath> {
    let entries = super::container::directories("assets", entries, problems);
    let copy = |path: ReleasePath| ReleasePath::new(&format!("{ASSETS_DIRECTORY}{path}")).ok();
    read(&entries, persist, problems)
        .into_iter()
        .filter_map(copy)
        .collect()
}

/// The patterns that keep the assets of other versions from being set aside.
pub(super) fn caches(directories: &[ReleasePath]) -> impl Iterator<Item = CachePattern> {
    let bookkeeping = ReleasePath::new(BOOKKEEPING).ok();
    let bookkeeping = bookkeeping.filter(|_| !directories.is_empty());
    let globs = directories.iter().cloned().chain(bookkeeping);
    globs.map(|glob| CachePattern {
        glob,
        is_anchored: true,
        directories_only: false,
    })
}
