//! Reads a declaration's files: `mesh.toml`, the environment's file if any, then every `mesh.d/*.toml` in order of name.
//!
//! Limits: 8 MiB per file, 64 MiB in total and 1,000 files. Only regular files are opened, because reading a pipe could
//! block forever.

use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::io::Read as _;

use camino::{Utf8Path, Utf8PathBuf};

use super::environment;
use super::read_error::known_keys;
use crate::mesh::diagnostics::span::{Problem, Span};
use crate::mesh::diagnostics::{Diagnostic, DiagnosticKind, Diagnostics, Position};
use crate::types::{Digest, EnvironmentName};

/// The file that every declaration has.
pub(crate) const MAIN: &str = "mesh.toml";
/// The directory of additional files.
pub(crate) const DIRECTORY: &str = "mesh.d";

const MIB: u64 = 1024 * 1024;
const MAX_FILE_BYTES: u64 = 8 * MIB;
const MAX_TOTAL_BYTES: u64 = 64 * MIB;
const MAX_FILES: usize = 1000;
/// Maximum number of errors reported.
pub(super) const MAX_ERRORS: usize = 1000;

/// File contents by path, relative to the declaration's directory.
pub(crate) type Texts = BTreeMap<Utf8PathBuf, String>;

/// A file of the declaration.
#[derive(Debug)]
pub(crate) struct Source {
    /// Relative to the declaration's directory.
    pub path: Utf8PathBuf,
    /// The content, with invalid UTF-8 replaced.
    pub text: String,
    /// The offset of the first invalid UTF-8 byte.
    pub not_utf8: Option<usize>,
    line_starts: OnceCell<Vec<usize>>,
}

/// All files of a declaration.
#[derive(Debug)]
pub(crate) struct Sources {
    directory: Utf8PathBuf,
    /// In load order.
    pub files: Vec<Source>,
    /// Covers the paths and contents of all files.
    pub digest: Digest,
    /// Whether the second file is an environment's.
    pub has_environment: bool,
}

impl Sources {
    /// Reads all files of the declaration in `directory`.
    pub fn read(
        directory: &Utf8Path,
        environment: Option<&EnvironmentName>,
    ) -> Result<Self, Diagnostics> {
        Self::read_with(directory, environment, &Texts::new())
    }

    /// Like [`Self::read`], with `texts` overriding the content on disk.
    pub fn read_with(
        directory: &Utf8Path,
        environment: Option<&EnvironmentName>,
        texts: &Texts,
    ) -> Result<Self, Diagnostics> {
        let mut paths = vec![Utf8PathBuf::from(MAIN)];
        let mut errors = Vec::new();
        // Other errors, such as permission denied, are reported below.
        if directory
            .join(MAIN)
            .try_exists()
            .is_ok_and(|exists| !exists)
        {
            return Err(Diagnostics::one(Diagnostic {
                kind: DiagnosticKind::Missing,
                file: display_path(directory, Utf8Path::new(MAIN)),
                at: None,
                message: "declaration not found".into(),
                help: Some(
                    "run `grid init` to create one, or pass `--mesh DIR` to use another directory"
                        .into(),
                ),
            }));
        }
        if let Some(name) = environment {
            require_environment(directory, name)?;
            paths.push(environment::path(name));
        }
        match list(directory) {
            Ok(more) => paths.extend(more),
            Err((path, message)) => errors.push(unreadable(directory, &path, message)),
        }
        let mut files = Vec::with_capacity(paths.len());
        let mut framed = Vec::new();
        let mut remaining = MAX_TOTAL_BYTES;
        for path in paths {
            let read = match texts.get(&path) {
                Some(text) => check_size(text.clone().into_bytes(), remaining),
                None => read_file(&directory.join(&path), remaining),
            };
            match read {
                Ok(bytes) => {
                    let size = u64::try_from(bytes.len()).unwrap_or(u64::MAX);
                    remaining = remaining.saturating_sub(size);
                    framed.extend_from_slice(format!("{path}\0{size}\0").as_bytes());
                    framed.extend_from_slice(&bytes);
                    files.push(Source::new(path, bytes));
                }
                Err(message) => errors.push(unreadable(directory, &path, message)),
            }
        }
        if errors.is_empty() {
            Ok(Self {
                directory: directory.to_owned(),
                files,
                digest: Digest::of(&framed),
                has_environment: environment.is_some(),
            })
        } else {
            Err(Diagnostics { errors, omitted: 0 })
        }
    }

    /// The path of a file as shown in messages.
    pub fn display_path(&self, file: usize) -> String {
        self.files
            .get(file)
            .map(|source| display_path(&self.directory, &source.path))
            .unwrap_or_default()
    }

    /// The display path and position of a span.
    pub fn at(&self, span: Span) -> (String, Option<Position>) {
        let source = self.files.get(span.file);
        let at = source.map(|source| source.position(span, false));
        (self.display_path(span.file), at)
    }

    /// The text after a span, without leading whitespace.
    pub fn after(&self, span: Span) -> &str {
        let source = self.files.get(span.file);
        let text = source.and_then(|source| source.text.get(span.end..));
        text.unwrap_or("").trim_start()
    }

    /// `FILE:LINE` of a span, for messages that refer to a second location.
    pub fn reference(&self, span: Span) -> String {
        let line = self
            .files
            .get(span.file)
            .map_or(1, |source| source.line_of(span.start).0);
        format!("{}:{line}", self.display_path(span.file))
    }

    /// Sorts and deduplicates problems, and resolves their spans.
    pub fn diagnostics(&self, mut problems: Vec<Problem>) -> Diagnostics {
        problems.sort_by(|a, b| (a.span, &a.message).cmp(&(b.span, &b.message)));
        problems.dedup();
        // From the line of a syntax error onwards, other problems may be artifacts of the parser's recovery.
        let valid_until: BTreeMap<usize, usize> = problems
            .iter()
            .filter(|problem| problem.kind == DiagnosticKind::Syntax)
            .filter_map(|problem| {
                let Span { file, start, .. } = problem.span;
                Some((file, self.files.get(file)?.line_of(start).1))
            })
            .collect();
        problems.retain(|problem| {
            let end = valid_until.get(&problem.span.file);
            problem.kind == DiagnosticKind::Syntax
                || end.is_none_or(|end| problem.span.start < *end)
        });
        let omitted = problems.len().saturating_sub(MAX_ERRORS);
        problems.truncate(MAX_ERRORS);
        let errors = problems
            .into_iter()
            .map(|problem| Diagnostic {
                kind: problem.kind,
                file: self.display_path(problem.span.file),
                at: self
                    .files
                    .get(problem.span.file)
                    .map(|source| source.position(problem.span, problem.hidden)),
                message: problem.message,
                help: problem.help.or_else(|| {
                    let key = problem.unknown_key?;
                    Some(known_keys(&key.name, key.known.concat().into_iter()))
                }),
            })
            .collect();
        Diagnostics { errors, omitted }
    }
}

impl Source {
    fn new(path: Utf8PathBuf, bytes: Vec<u8>) -> Self {
        let (text, not_utf8) = match String::from_utf8(bytes) {
            Ok(text) => (text, None),
            Err(error) => (
                String::from_utf8_lossy(error.as_bytes()).into_owned(),
                Some(error.utf8_error().valid_up_to()),
            ),
        };
        Self {
            path,
            text,
            not_utf8,
            line_starts: OnceCell::new(),
        }
    }

    /// The number (from 1) and start offset of the line that contains byte `at`.
    pub fn line_of(&self, at: usize) -> (usize, usize) {
        let starts = self.line_starts.get_or_init(|| {
            std::iter::once(0)
                .chain(
                    self.text
                        .bytes()
                        .enumerate()
                        .filter(|(_, byte)| *byte == b'\n')
                        .map(|(index, _)| index.saturating_add(1)),
                )
                .collect()
        });
        let number = starts.partition_point(|start| *start <= at).max(1);
        let start = starts.get(number.saturating_sub(1)).copied().unwrap_or(0);
        (number, start)
    }

    fn position(&self, span: Span, hidden: bool) -> Position {
        let (number, line_start) = self.line_of(span.start);
        let line = self
            .text
            .get(line_start..)
            .and_then(|rest| rest.lines().next())
            .unwrap_or("");
        let position = Position::new(
            number,
            line,
            span.start.saturating_sub(line_start),
            span.end.saturating_sub(line_start),
        );
        if hidden || assigns_credential(line) {
            position.without_values()
        } else {
            position
        }
    }
}

/// Fails if the environment has no file.
pub(crate) fn require_environment(
    directory: &Utf8Path,
    name: &EnvironmentName,
) -> Result<(), Diagnostics> {
    let path = environment::path(name);
    if directory.join(&path).try_exists().unwrap_or(true) {
        return Ok(());
    }
    Err(Diagnostics::one(Diagnostic {
        kind: DiagnosticKind::Missing,
        file: display_path(directory, &path),
        at: None,
        message: format!("unknown environment {name}: file not found"),
        help: Some(environment::unknown_hint(directory, name)),
    }))
}

/// Whether the line sets a key that suggests a pasted credential, such as Ansible's `ansible_password`.
fn assigns_credential(line: &str) -> bool {
    const SUFFIXES: [&str; 7] = [
        "auth",
        "bearer",
        "password",
        "passphrase",
        "_pass",
        "secret",
        "token",
    ];
    let mut keys = line.rsplit('=').skip(1).map(str::trim);
    keys.any(|key| {
        key.starts_with("secrets.")
            || (key.ends_with("store") && line.contains('@'))
            || SUFFIXES.iter().any(|suffix| key.ends_with(suffix))
    })
}

fn display_path(directory: &Utf8Path, path: &Utf8Path) -> String {
    if directory == "." || directory == "" {
        path.to_string()
    } else {
        directory.join(path).to_string()
    }
}

fn unreadable(directory: &Utf8Path, path: &Utf8Path, message: String) -> Diagnostic {
    Diagnostic {
        kind: DiagnosticKind::Unreadable,
        file: display_path(directory, path),
        at: None,
        message,
        help: None,
    }
}

/// The files of `mesh.d`, sorted by name. Hidden files, such as editor locks, are skipped.
fn list(directory: &Utf8Path) -> Result<Vec<Utf8PathBuf>, (Utf8PathBuf, String)> {
    let relative = Utf8Path::new(DIRECTORY);
    let error = |path: &Utf8Path, cause: String| (path.to_owned(), cause);
    let entries = match directory.join(relative).read_dir_utf8() {
        Ok(entries) => entries,
        Err(cause) if cause.kind() == std::io::ErrorKind::NotFound => return Ok(Vec::new()),
        Err(cause) => {
            return Err(error(
                relative,
                format!("failed to read directory: {cause}"),
            ));
        }
    };
    let mut paths = Vec::new();
    for entry in entries {
        let entry =
            entry.map_err(|cause| error(relative, format!("failed to read directory: {cause}")))?;
        let name = entry.file_name();
        if name.starts_with('.') || Utf8Path::new(name).extension() != Some("toml") {
            continue;
        }
        if name.chars().any(char::is_control) {
            return Err(error(
                relative,
                format!("file name contains a control character: {name:?}"),
            ));
        }
        paths.push(relative.join(name));
        if paths.len() >= MAX_FILES {
            return Err(error(
                relative,
                format!("too many files in the declaration (maximum {MAX_FILES})"),
            ));
        }
    }
    paths.sort();
    Ok(paths)
}

/// Reads a file. `remaining` is the unused part of the total size limit.
fn read_file(path: &Utf8Path, remaining: u64) -> Result<Vec<u8>, String> {
    let failed = |cause: std::io::Error| format!("failed to read file: {cause}");
    // Check before opening, because opening a FIFO blocks until it has a writer.
    if !path.metadata().map_err(failed)?.is_file() {
        return Err("not a regular file".into());
    }
    let file = std::fs::File::open(path).map_err(failed)?;
    let mut bytes = Vec::new();
    let limit = MAX_FILE_BYTES.min(remaining);
    file.take(limit.saturating_add(1))
        .read_to_end(&mut bytes)
        .map_err(failed)?;
    check_size(bytes, remaining)
}

/// Enforces the per-file and total size limits.
fn check_size(bytes: Vec<u8>, remaining: u64) -> Result<Vec<u8>, String> {
    let limit = MAX_FILE_BYTES.min(remaining);
    if u64::try_from(bytes.len()).unwrap_or(u64::MAX) <= limit {
        Ok(bytes)
    } else if limit == MAX_FILE_BYTES {
        Err(format!(
            "file is too large (maximum {} MiB)",
            MAX_FILE_BYTES / MIB
        ))
    } else {
        Err(format!(
            "declaration is too large (maximum {} MiB in total)",
            MAX_TOTAL_BYTES / MIB
        ))
    }
}
