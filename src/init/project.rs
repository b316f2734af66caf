//! A project's files. They are only read, and never run.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::fmt::Display;
use std::fs::File;
use std::io::Read as _;
use std::rc::Rc;

use camino::{Utf8Path, Utf8PathBuf};
use serde_json::Value;

use super::formats::code::{Language, SourceFile};
use super::formats::document;
use super::pattern::Search as _;
use crate::git;
use crate::mesh::{GitignoreSource, IgnoredFile};

const MAX_FILE_MIB: u64 = 16;
const MAX_CODE_MIB: usize = 64;
const MAX_FILES: usize = 200_000;

/// Directories whose code does not run on the server.
const AUXILIARY_DIRECTORIES: [&str; 22] = [
    "__mocks__",
    "__tests__",
    "assets",
    "benchmarks",
    "cypress",
    "dist",
    "doc",
    "docs",
    "e2e",
    "examples",
    "fixtures",
    "mocks",
    "playwright",
    "remix.init",
    "script",
    "scripts",
    "spec",
    "static",
    "staticfiles",
    "test",
    "tests",
    "vendor",
];
const AUXILIARY_FILE: &str = r"(?x) (?:^|[._-])
    (?:tests?|conftest|spec|min|d|dev|development|example|seeds?|playwright|cypress|jest|vitest)[._]";

pub(crate) struct Project {
    root: Utf8PathBuf,
    /// The same directory, relative to the declaration.
    prefix: Utf8PathBuf,
    /// The files that git does not ignore, without installed libraries.
    files: BTreeSet<String>,
    /// These describe the project too, but a push does not send them.
    tracked_but_ignored: BTreeSet<String>,
    failures: Rc<RefCell<BTreeSet<String>>>,
}

impl Project {
    pub fn open(directory: &Utf8Path) -> Self {
        let root = directory
            .canonicalize_utf8()
            .unwrap_or_else(|_| directory.to_owned());
        let files = list_files(&root);
        let mut tracked = git::ignored_tracked_files(&root);
        tracked.retain(|file| !file.has_match("node_modules/|site-packages/"));
        let project = Self {
            tracked_but_ignored: tracked.into_iter().take(MAX_FILES).collect(),
            root,
            prefix: Utf8PathBuf::new(),
            files,
            failures: Rc::default(),
        };
        if project.files.len() == MAX_FILES {
            project.fail(
                "the whole project",
                format!("the limit is {MAX_FILES} files"),
            );
        }
        project
    }

    /// The part of the project in `directory`, which is empty for the root.
    pub fn below(&self, directory: &str) -> Self {
        let tracked = self.tracked_but_ignored.iter().map(Utf8Path::new);
        let tracked = tracked.filter_map(|file| file.strip_prefix(directory).ok());
        Self {
            tracked_but_ignored: tracked.map(Utf8Path::to_string).collect(),
            root: self.root.join(directory),
            prefix: self.prefix.join(directory),
            files: self.files_in(directory).map(str::to_owned).collect(),
            failures: Rc::clone(&self.failures),
        }
    }

    pub fn path_from_top(&self, path: &str) -> String {
        self.prefix.join(path).into()
    }

    /// The files that git does not ignore, relative to `directory`.
    pub fn files_in(&self, directory: &str) -> impl Iterator<Item = &str> + use<'_> {
        let prefix = match directory {
            "" => String::new(),
            _ => format!("{directory}/"),
        };
        self.files
            .range(prefix.clone()..)
            .map_while(move |file| file.strip_prefix(&prefix))
    }

    /// Whether a push delivers this file or directory.
    pub fn has(&self, path: &str) -> bool {
        self.files.contains(path) || self.files_in(path).next().is_some()
    }

    /// Whether every clone of the project has this file or directory.
    pub fn shares(&self, path: &str) -> bool {
        self.has(path) || (self.tracked_but_ignored.contains(path) && self.exists(path))
    }

    /// The files that every clone has, although a `.gitignore` matches them.
    pub fn shared_but_ignored(&self) -> Vec<IgnoredFile<'_>> {
        let source = GitignoreSource {
            path: ".".to_owned(),
            exclude: Vec::new(),
        };
        source
            .ignored(&self.root, &self.tracked_but_ignored)
            .unwrap_or_default()
    }

    /// The matches that every clone has, for files that the machine does not need.
    pub fn shared(&self, patterns: &str) -> impl Iterator<Item = String> + use<'_> {
        let matches = self.on_disk(patterns).into_iter();
        matches.filter(|path| self.shares(path))
    }

    pub fn exists(&self, path: &str) -> bool {
        self.root.join(path).exists()
    }

    pub fn is_file(&self, path: &str) -> bool {
        self.root.join(path).is_file()
    }

    pub fn name(&self) -> Option<&str> {
        self.root.file_name()
    }

    pub fn has_code_in(&self, directory: &str) -> bool {
        self.files_in(directory)
            .any(|file| Language::of(file).is_some())
    }

    /// The matches of a glob pattern, including those that git ignores.
    fn glob(&self, pattern: &str) -> Vec<String> {
        let prefix = glob::Pattern::escape(self.root.as_str().trim_end_matches('/'));
        let matches = glob::glob(&format!("{prefix}/{pattern}"))
            .into_iter()
            .flatten()
            .flatten();
        matches
            .filter_map(|path| Some(path.strip_prefix(&self.root).ok()?.to_str()?.to_owned()))
            .collect()
    }

    /// The matches of space-separated patterns, in the order of the patterns. Those that git ignores are no evidence of
    /// production: they only give the sources of secrets, the names of variables, and warnings of leaks or lost files.
    pub fn on_disk(&self, patterns: &str) -> Vec<String> {
        patterns
            .split_whitespace()
            .flat_map(|pattern| self.glob(pattern))
            .collect()
    }

    pub fn first(&self, patterns: &str) -> Option<String> {
        self.delivered(patterns).into_iter().next()
    }

    /// The matches that a push delivers.
    pub fn delivered(&self, patterns: &str) -> Vec<String> {
        self.on_disk(patterns)
            .into_iter()
            .filter(|path| self.has(path))
            .collect()
    }

    /// The text with Unix line ends. A missing file is empty. So is an unreadable or unshared one, which is recorded.
    pub fn read(&self, path: &str) -> String {
        if self.is_file(path) && !join("", path).is_some_and(|path| self.shares(&path)) {
            let text = format!(
                "git ignores {}, so it is neither read nor deployed",
                self.path_from_top(path)
            );
            self.failures.borrow_mut().insert(text);
            return String::new();
        }
        self.read_on_disk(path)
    }

    pub fn read_on_disk(&self, path: &str) -> String {
        let file = self.root.join(path);
        if !file.is_file() {
            return String::new();
        }
        let (mut bytes, limit) = (Vec::new(), MAX_FILE_MIB << 20);
        match File::open(file).and_then(|file| file.take(limit + 1).read_to_end(&mut bytes)) {
            Ok(length) if length as u64 <= limit => return decode(&bytes),
            Ok(_) => self.fail(path, format!("the limit is {MAX_FILE_MIB} MiB")),
            Err(cause) => self.fail(path, cause),
        }
        String::new()
    }

    /// The text without its comments.
    pub fn code(&self, path: &str) -> String {
        Language::of(path)
            .unwrap_or(Language::Shell)
            .strip_comments(&self.read(path))
    }

    /// A JSON, YAML or TOML file. A missing or invalid one is null.
    pub fn document(&self, path: &str) -> Value {
        let document = document::parse(path, &self.read(path));
        document
            .inspect_err(|cause| self.fail(path, cause))
            .unwrap_or_default()
    }

    /// The code that may run in production.
    pub fn sources(&self) -> Vec<SourceFile> {
        let (mut sources, mut bytes) = (Vec::new(), 0);
        for path in self.files.union(&self.tracked_but_ignored) {
            let Some(language) = Language::of(path).filter(|_| !is_auxiliary(path)) else {
                continue;
            };
            let text = self.read(path);
            bytes += text.len();
            if bytes > MAX_CODE_MIB << 20 {
                self.fail(
                    &format!("the code from {path} on"),
                    format!("the limit is {MAX_CODE_MIB} MiB"),
                );
                break;
            }
            sources.push(SourceFile {
                path: path.clone(),
                language,
                code: language.strip_comments(&text),
            });
        }
        sources
    }

    pub fn fail(&self, subject: &str, cause: impl Display) {
        self.failures
            .borrow_mut()
            .insert(format!("failed to read {subject}: {cause}"));
    }

    pub fn take_failures(&self) -> BTreeSet<String> {
        self.failures.take()
    }
}

fn list_files(root: &Utf8Path) -> BTreeSet<String> {
    let is_own = |entry: &ignore::DirEntry| {
        let name = entry.file_name();
        name != ".git" && name != "node_modules" && !entry.path().join("pyvenv.cfg").exists()
    };
    let mut walk = ignore::WalkBuilder::new(root);
    walk.standard_filters(false)
        .git_ignore(true)
        .require_git(false)
        .filter_entry(is_own);
    let files = walk
        .build()
        .flatten()
        .filter(|entry| entry.file_type().is_some_and(|kind| !kind.is_dir()));
    let paths =
        files.filter_map(|entry| Some(entry.path().strip_prefix(root).ok()?.to_str()?.to_owned()));
    paths.take(MAX_FILES).collect()
}

/// Without its NUL bytes and mark, the UTF-16 that PowerShell writes is readable too. Decoding by the mark would lose
/// the lines that another shell has appended.
fn decode(bytes: &[u8]) -> String {
    let text = String::from_utf8_lossy(bytes);
    text.trim_start_matches(['\u{feff}', '\u{fffd}'])
        .replace('\r', "")
        .split('\0')
        .collect()
}

pub(super) fn is_auxiliary(path: &str) -> bool {
    path.split('/')
        .any(|part| part.starts_with('.') || AUXILIARY_DIRECTORIES.contains(&part))
        || path.has_match(r"^config/deploy[./]")
        || file_name(path).has_match(AUXILIARY_FILE)
}

pub(super) fn parent(path: &str) -> &str {
    path.rsplit_once('/').map_or("", |(parent, _)| parent)
}

pub(super) fn file_name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or(path)
}

/// A relative path in normal form, in which the root is empty. `None` if the path leaves the project.
pub(super) fn join(directory: &str, path: &str) -> Option<String> {
    let mut parts = Vec::new();
    for part in directory.split('/').chain(path.split('/')) {
        match part {
            "" | "." => {}
            ".." => parts.truncate(parts.len().checked_sub(1)?),
            _ => parts.push(part),
        }
    }
    (!path.starts_with('/')).then(|| parts.join("/"))
}

#[cfg(test)]
mod tests {
    #[test]
    fn ascii_is_readable_in_any_mix_of_encodings() {
        for bytes in [
            &b"\xef\xbb\xbfa\r\nb"[..],
            b"\xff\xfea\0\r\0\n\0b\0",
            b"\xfe\xff\0a\0\n\0b",
            b"a\0\n\0b\0",
            b"\xff\xfe\0\0a\0\0\0\n\0\0\0b\0\0\0",
            b"a\nb\0",
            b"\xff\xfea\0\n\0b",
        ] {
            assert_eq!(super::decode(bytes), "a\nb", "{bytes:?}");
        }
    }
}
