//! The files `commands/NAME/persist` and `commands/NAME/caches`, which tell a machine how to treat a service's data.
//!
//! ```text
//! owner OWNER
//! directory|file ENTRY PATH
//! ```
//!
//! The fields of `persist` are separated by tabs. `ENTRY` is the name of `PATH` in `ROOT/data/NAME`. `caches` has one
//! shell pattern per line, with a leading slash if it matches a path and a trailing one if only directories.

use std::fmt::Write as _;

use crate::mesh::Owner;
use crate::mesh::caches::CachePattern;
use crate::mesh::persist::PersistentPath;

pub(crate) const FILE: &str = "persist";
pub(crate) const CACHES_FILE: &str = "caches";

/// The content of [`FILE`].
pub(crate) fn render(paths: &[PersistentPath], owner: Option<&Owner>) -> String {
    let mut text = format!("owner\t{}\n", owner.map_or("-", Owner::as_str));
    for PersistentPath { path, is_directory } in paths {
        let _ = writeln!(text, "{}", line(path.as_str(), *is_directory));
    }
    text
}

pub(crate) fn line(path: &str, is_directory: bool) -> String {
    let kind = if is_directory { "directory" } else { "file" };
    // Entries are flat, so that persisting a parent or a child later cannot collide with the data.
    let entry = path.replace('%', "%25").replace('/', "%2F");
    format!("{kind}\t{entry}\t{path}")
}

/// The paths in the content of [`FILE`].
pub(crate) fn paths(text: &str) -> Vec<&str> {
    let lines = text.lines();
    lines.filter_map(|line| line.split('\t').nth(2)).collect()
}

/// Like [`paths`], with a trailing slash for each directory.
pub(crate) fn as_declared(text: &str) -> Vec<String> {
    let path = |line: &str| match line.split('\t').collect::<Vec<_>>()[..] {
        ["directory", _, path] => Some(format!("{path}/")),
        ["file", _, path] => Some(path.to_owned()),
        _ => None,
    };
    text.lines().filter_map(path).collect()
}

/// The content of [`CACHES_FILE`].
pub(crate) fn render_caches(patterns: &[CachePattern]) -> String {
    let slash = |is_set: bool| if is_set { "/" } else { "" };
    let mut text = String::new();
    for pattern in patterns {
        let (start, end) = (slash(pattern.is_anchored), slash(pattern.directories_only));
        let _ = writeln!(text, "{start}{}{end}", pattern.glob);
    }
    text
}
