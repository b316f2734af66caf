//! Recognises the git submodules that a checkout has not fetched, without running git.

use std::collections::HashMap;
use std::fs::File;
use std::io::Read as _;

use camino::{Utf8Path, Utf8PathBuf};

use crate::types::text::quoted;

const FETCH: &str = "submodule update --init --recursive";
const MAX_GITMODULES_BYTES: u64 = 1024 * 1024;

/// An empty submodule inside a directory source.
#[derive(Debug, Clone)]
pub(crate) struct EmptySubmodule {
    /// Relative to the declaration.
    pub path: Utf8PathBuf,
    /// The pattern that skips it in the `exclude` of its source.
    pub exclude_pattern: String,
    pub fetch_command: String,
    /// The directory that would get its files, in the form of a file's `path`.
    pub destination: Utf8PathBuf,
    /// The directories inside `destination` that other sources of the service fill.
    pub other_destinations: Vec<Utf8PathBuf>,
}

impl EmptySubmodule {
    /// The submodule at `path` inside `source`, whose files go to `destination`.
    pub fn new(directory: &Utf8Path, source: &str, destination: &Utf8Path, path: &str) -> Self {
        let full: Utf8PathBuf = Utf8Path::new(source).join(path).components().collect();
        Self {
            exclude_pattern: super::ignored::pattern(Utf8Path::new(path)),
            fetch_command: fetch_submodule_command(directory, &full),
            path: full,
            destination: destination.join(path),
            other_destinations: Vec::new(),
        }
    }

    /// Whether a file at `path` would come from this submodule.
    pub fn provides(&self, path: &Utf8Path) -> bool {
        let mut others = self.other_destinations.iter();
        path.starts_with(&self.destination) && !others.any(|other| path.starts_with(other))
    }
}

/// The paths in each directory's `.gitmodules`, read on first use.
#[derive(Default)]
pub(super) struct Submodules(HashMap<Utf8PathBuf, Vec<String>>);

impl Submodules {
    /// Whether `directory` is a submodule without files.
    pub fn is_empty(&mut self, directory: &Utf8Path) -> bool {
        // An interrupted update leaves only `.git`.
        let is_empty = directory.read_dir().is_ok_and(|mut entries| {
            entries.all(|entry| entry.is_ok_and(|entry| entry.file_name() == ".git"))
        });
        is_empty && self.superproject(directory).is_some()
    }

    /// Whether `directory` is a submodule that git has not checked out. A build may have written files there.
    pub fn is_uninitialized(&mut self, directory: &Utf8Path) -> bool {
        let is_checkout = |path: &Utf8Path| path.join(".git").exists();
        !is_checkout(directory)
            && self
                .superproject(directory)
                .is_some_and(|superproject| is_checkout(&superproject))
    }

    /// The directory whose `.gitmodules` lists `directory`.
    fn superproject(&mut self, directory: &Utf8Path) -> Option<Utf8PathBuf> {
        let directory = directory.canonicalize_utf8().ok()?;
        for parent in directory.ancestors().skip(1) {
            let paths = self.0.entry(parent.to_owned());
            let paths = paths.or_insert_with(|| read_values(&parent.join(".gitmodules"), "path"));
            if paths.iter().any(|path| parent.join(path) == directory) {
                return Some(parent.to_owned());
            }
            if parent.join(".git").exists() {
                break;
            }
        }
        None
    }
}

/// The command that fetches the submodule at `path`, which is relative to the declaration's `directory`.
pub(crate) fn fetch_submodule_command(directory: &Utf8Path, path: &Utf8Path) -> String {
    let superproject = Submodules::default().superproject(&directory.join(path));
    let canonical = |path: &Utf8Path| path.canonicalize_utf8().unwrap_or_default();
    let top = superproject.unwrap_or_default();
    let settings =
        [".gitmodules", ".git/config"].map(|file| read_values(&top.join(file), "update"));
    if settings.iter().flatten().any(|mode| mode == "none") {
        // Without a path, `--checkout` would also fetch the submodules that are skipped on purpose.
        let path = quoted(canonical(&directory.join(path)).as_str());
        format!("git -C {} {FETCH} --checkout {path}", quoted(top.as_str()))
    } else if canonical(directory).starts_with(&top) {
        format!("git {FETCH}")
    } else {
        format!("git -C {} {FETCH}", quoted(top.as_str()))
    }
}

/// The hint for a missing or empty `path`, if an empty submodule is the cause.
pub(in crate::mesh) fn fetch_hint(directory: &Utf8Path, path: &str) -> Option<String> {
    let mut parents = Utf8Path::new(path).ancestors();
    let existing = parents.find(|parent| directory.join(parent).exists())?;
    let is_empty = Submodules::default().is_empty(&directory.join(existing));
    is_empty.then(|| empty_submodule_hint(existing, &fetch_submodule_command(directory, existing)))
}

pub(in crate::mesh) fn empty_submodule_hint(path: &Utf8Path, fetch_command: &str) -> String {
    format!("the submodule {path} is empty: run `{fetch_command}`")
}

/// The values of the setting `name` in all sections of a configuration file of git.
pub(super) fn read_values(file: &Utf8Path, name: &str) -> Vec<String> {
    let mut bytes = Vec::new();
    // Opening a FIFO would block.
    if file.is_file() {
        let _ = File::open(file)
            .and_then(|file| file.take(MAX_GITMODULES_BYTES).read_to_end(&mut bytes));
    }
    let text = String::from_utf8_lossy(&bytes);
    let settings = text.lines().filter_map(|line| line.split_once('='));
    settings
        .filter(|(key, _)| key.trim().eq_ignore_ascii_case(name))
        .map(|(_, value)| unquote(value))
        .collect()
}

/// A value of git's configuration format, without its quotes, escapes and comment.
fn unquote(value: &str) -> String {
    let (mut text, mut is_quoted, mut end) = (String::new(), false, 0);
    let mut chars = value.trim_start().chars();
    while let Some(c) = chars.next() {
        match c {
            '"' => is_quoted = !is_quoted,
            '#' | ';' if !is_quoted => break,
            '\\' => text.extend(chars.next()),
            c => text.push(c),
        }
        if is_quoted || !c.is_whitespace() {
            end = text.len();
        }
    }
    text.truncate(end);
    text
}
