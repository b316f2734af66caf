//! Parses the `files` of a service.

use camino::Utf8Path;
use toml::de::DeValue;

use super::directory::DirectorySource;
use super::input::Input;
use super::reader::read;
use super::service::Draft;
use super::{raw, special_file};
use crate::mesh::diagnostics::span::{At, Problem, Span};
use crate::mesh::model::{FileContent, FileDeclaration, FilePath};
use crate::mesh::tree::{self, PrivateFiles};
use crate::types::{AbsolutePath, PathError, ReleasePath};

/// The spans of a file's destination and content source.
#[derive(Debug, Clone, Copy)]
pub(crate) struct FileSpans {
    pub path: Span,
    pub content: Span,
    /// For a file of a directory source, the length of the directory's path, with which its own starts.
    pub directory_len: Option<usize>,
    /// Whether the `source` does not exist, and so may as well be a directory.
    pub is_missing: bool,
}

/// Returns the valid entries and reports the others. Notes the facts about their sources in `draft`.
pub(crate) fn files(
    draft: &mut Draft<'_>,
    input: Input<'_>,
    directory: &Utf8Path,
    private: &PrivateFiles,
    problems: &mut Vec<Problem>,
) -> Vec<(FileDeclaration, FileSpans)> {
    let name = draft.service.name.clone();
    let service = name.as_str();
    let DeValue::Array(items) = input.value.get_ref() else {
        problems.push(Problem::new(
            input.span(),
            "`files` must be a list of tables",
            syntax_hint(service),
        ));
        return Vec::new();
    };
    let mut files = Vec::new();
    for item in items.iter() {
        let item = Input::element(input.file, item);
        let before = problems.len();
        let raw = match item.table("a file") {
            Ok(table) => read::<raw::File>(table, problems),
            Err(problem) => {
                problems.push(Problem {
                    help: Some(syntax_hint(service)),
                    ..problem
                });
                None
            }
        };
        let Some(raw) = raw else { continue };
        if let Some(entry) = special_file::parse(&raw, item.key) {
            files.extend(entry.map_err(|problem| problems.push(problem)));
            continue;
        }
        if let Some(source) = DirectorySource::of(&raw, directory) {
            draft
                .service
                .gitignore_sources
                .extend(source.with_gitignore());
            let expanded = source
                .expand(directory, private, draft, problems)
                .into_iter()
                .flatten();
            files.extend(expanded.map(|file| (file, source.spans)));
            continue;
        }
        if let (Some(pattern), Some(_)) = (raw.exclude.first(), &raw.path) {
            problems.push(Problem::bare(
                pattern.span,
                "`exclude` requires a `source` that is a directory",
            ));
        }
        if let (Some(flag), Some(_)) = (&raw.gitignore, &raw.path) {
            problems.push(Problem::bare(
                flag.span,
                "`gitignore` requires a `source` that is a directory",
            ));
        }
        let source = raw.source.as_ref();
        let is_missing =
            source.is_some_and(|source| tree::is_missing(&directory.join(&source.value)));
        if let Some((file, spans)) = file(raw, item.key, before, problems) {
            draft
                .missing_destinations
                .extend(is_missing.then(|| file.path.text().into()));
            files.push((
                file,
                FileSpans {
                    is_missing,
                    ..spans
                },
            ));
        }
    }
    files
}

fn syntax_hint(service: &str) -> String {
    format!(
        "declare each file as `[[services.{service}.files]]` with `path = \"…\"` and `source = \"…\"`"
    )
}

fn file(
    raw: raw::File,
    span: Span,
    before: usize,
    problems: &mut Vec<Problem>,
) -> Option<(FileDeclaration, FileSpans)> {
    let path = match raw.path {
        Some(path) => Some(path),
        None => {
            if problems.len() == before {
                problems.push(Problem::new(
                    span,
                    "missing key `path`",
                    "add `path = \"…\"`, either absolute or relative to the service's directory in the release",
                ));
            }
            None
        }
    };
    let content = match (raw.template, raw.source, raw.content) {
        (Some(template), None, None) => parse_source(&template, problems)
            .map(|path| (template.span, FileContent::Template(path.as_str().into()))),
        (None, Some(source), None) => parse_source(&source, problems)
            .map(|path| (source.span, FileContent::Source(path.as_str().into()))),
        (None, None, Some(text)) => Some((text.span, FileContent::Inline(text.value))),
        _ => {
            if problems.len() == before {
                problems.push(Problem::new(
                    path.as_ref().map_or(span, |path| path.span),
                    "a file needs exactly one of `template`, `source` and `content`",
                    "write one of `template = \"…\"`, `source = \"…\"` and `content = \"…\"`",
                ));
            }
            None
        }
    };
    let path = path?;
    let destination = parse_destination(&path.value)
        .map_err(|error| problems.push(Problem::bare(path.span, format!("`path`: {error}"))))
        .ok()?;
    let (content_span, content) = content?;
    Some((
        FileDeclaration {
            path: destination,
            content,
            mode: raw.mode.map(|mode| mode.0),
            owner: raw.owner.map(|owner| owner.0),
        },
        FileSpans {
            path: path.span,
            content: content_span,
            directory_len: None,
            is_missing: false,
        },
    ))
}

/// Parses a source path. It must stay inside the declaration's directory so that every checkout composes the same
/// release.
pub(super) fn parse_source(path: &At<String>, problems: &mut Vec<Problem>) -> Option<ReleasePath> {
    let span = path.span;
    ReleasePath::new(&path.value)
        .map_err(|error| {
            problems.push(match error {
                PathError::Root(_) => Problem::new(
                    span,
                    "a source path must be relative to the declaration",
                    "move the file into the declaration's directory, so that every checkout composes the same release",
                ),
                PathError::Part => Problem::new(
                    span,
                    "a source path must not have empty, `.` or `..` components",
                    "keep the file inside the declaration's directory and use a path like \"files/x.conf\"",
                ),
                error => Problem::bare(span, error.to_string()),
            });
        })
        .ok()
}

/// Parses a file's `path`, which is absolute or relative to the service's directory in the release.
pub(super) fn parse_destination(path: &str) -> Result<FilePath, String> {
    if path.starts_with("~/") {
        return Err(
            "`~` is not expanded; use the full path, like \"/home/maria/x.txt\"".to_owned(),
        );
    }
    if path.starts_with("{release}") {
        return Err("omit `{release}`; relative paths already start in that directory".to_owned());
    }
    if path.ends_with('/') {
        return Err("must end with a file name, like \"/etc/x.conf\"".to_owned());
    }
    let read = if path.starts_with('/') {
        AbsolutePath::new(path).map(FilePath::Absolute)
    } else {
        ReleasePath::new(path).map(FilePath::Release)
    };
    read.map_err(|error| match error {
        PathError::Part if path.split('/').any(|part| part == "..") => {
            format!(
                "{error}; to install outside the release, use an absolute path like \"/etc/x.conf\""
            )
        }
        error => error.to_string(),
    })
}
