//! Expands a directory source into one declaration per file.

use camino::{Utf8Path, Utf8PathBuf};

use super::file::{FileSpans, parse_destination, parse_source};
use super::raw;
use super::service::Draft;
use crate::mesh::diagnostics::span::{At, Problem};
use crate::mesh::model::{FileContent, FileDeclaration, FileMode};
use crate::mesh::tree::{
    self, EmptySubmodule, Exclusions, FileKind, Filter, GitignoreSource, Listing, PrivateFiles,
    SourceDirectory, Tree,
};

/// The limit at an absolute path, where each file is backed up and replaced separately.
const MAX_INSTALLED_FILES: usize = 1000;

/// An entry of `files` whose `source` is a directory.
pub(super) struct DirectorySource<'a> {
    raw: &'a raw::File,
    path: &'a str,
    source: &'a str,
    pub spans: FileSpans,
}

impl<'a> DirectorySource<'a> {
    /// `None` if the entry is for a single file or lacks a key.
    pub fn of(raw: &'a raw::File, directory: &Utf8Path) -> Option<Self> {
        let (Some(path), Some(source), None, None) =
            (&raw.path, &raw.source, &raw.template, &raw.content)
        else {
            return None;
        };
        let full = directory.join(&source.value);
        let has_directory_keys = path.value == "."
            || path.value.ends_with('/')
            || !raw.exclude.is_empty()
            || raw.gitignore.is_some();
        let is_directory = source.value.ends_with('/')
            || full.is_dir()
            || (has_directory_keys && tree::is_missing(&full));
        let root = source.value.strip_suffix('/').unwrap_or(&source.value);
        is_directory.then(|| Self {
            raw,
            path: &path.value,
            source: root,
            spans: FileSpans {
                path: path.span,
                content: source.span,
                directory_len: Some(root.len()),
                is_missing: false,
            },
        })
    }

    pub fn with_gitignore(&self) -> Option<GitignoreSource> {
        self.raw.gitignore.as_ref()?.value.then(|| GitignoreSource {
            path: self.source.to_owned(),
            exclude: self
                .raw
                .exclude
                .iter()
                .map(|pattern| pattern.value.clone())
                .collect(),
        })
    }

    /// The directory's files. `None` after reporting a problem.
    pub fn expand(
        &self,
        directory: &Utf8Path,
        private: &PrivateFiles,
        draft: &mut Draft<'_>,
        problems: &mut Vec<Problem>,
    ) -> Option<Vec<FileDeclaration>> {
        let listing = self.list(directory, private, problems)?;
        let submodules = listing.empty_submodules.iter();
        let submodules: Vec<_> = submodules
            .map(|path| EmptySubmodule::new(directory, self.source, &self.destination(), path))
            .collect();
        // Usually a build that has not run. Deploying it would delete the application.
        if listing.files.is_empty() {
            problems.push(self.missing(directory, submodules.first()));
            draft.missing_destinations.push(self.destination());
        }
        draft.source_directories.push(SourceDirectory {
            path: self.source.to_owned(),
            destination: self.destination(),
            exclude: self
                .raw
                .exclude
                .iter()
                .map(|pattern| pattern.value.clone())
                .collect(),
            has_mode: self.raw.mode.is_some(),
            repositories: listing.repositories,
        });
        draft.empty_submodules.extend(submodules);
        let files = self.check(&listing.files).and_then(|()| {
            let files = listing.files.into_iter();
            files.map(|(path, kind)| self.file(&path, kind)).collect()
        });
        files.map_err(|problem| problems.push(problem)).ok()
    }

    fn destination(&self) -> Utf8PathBuf {
        match self.path {
            "." | "./" => Utf8PathBuf::new(),
            path => path.into(),
        }
    }

    /// The error for a source without files.
    fn missing(&self, directory: &Utf8Path, submodule: Option<&EmptySubmodule>) -> Problem {
        let source = self.source;
        let message = if directory.join(source).exists() {
            format!("directory {source:?} has no files to deliver")
        } else {
            format!("directory {source:?} not found")
        };
        let hint = submodule
            .map(|submodule| tree::empty_submodule_hint(&submodule.path, &submodule.fetch_command));
        Problem {
            help: hint.or_else(|| tree::fetch_hint(directory, source)),
            ..Problem::bare(self.spans.content, message).missing_source()
        }
    }

    /// The listing of a missing directory is empty.
    fn list(
        &self,
        directory: &Utf8Path,
        private: &PrivateFiles,
        problems: &mut Vec<Problem>,
    ) -> Option<Listing> {
        let (span, value) = (self.spans.content, self.source.to_owned());
        if value != "." {
            parse_source(&At { span, value }, problems)?;
        }
        let root = directory.join(self.source);
        if !root.is_dir() && !tree::is_missing(&root) {
            let message = match root.metadata() {
                Ok(_) => format!("{:?} is not a directory", self.source),
                Err(cause) => format!("failed to read {:?}: {cause}", self.source),
            };
            problems.push(Problem::bare(span, message).recoverable());
            return None;
        }
        let mut exclusions = Exclusions::new();
        for pattern in &self.raw.exclude {
            if let Err(cause) = exclusions.add(&pattern.value) {
                let message = format!("invalid pattern in `exclude`: {cause}");
                problems.push(Problem::bare(pattern.span, message));
            }
        }
        if !root.is_dir() {
            return Some(Listing::default());
        }
        let filter = Filter {
            exclusions,
            build_context: None,
            uses_gitignore: self.raw.gitignore.as_ref().is_some_and(|flag| flag.value),
            private,
        };
        let problem =
            |message| Problem::new(span, message, "use `exclude` to skip files").recoverable();
        tree::list(directory, self.source, &filter)
            .map_err(|errors| problems.extend(errors.into_iter().map(problem)))
            .ok()
    }

    fn check(&self, tree: &Tree) -> Result<(), Problem> {
        let source = self.source;
        if self.path.is_empty() {
            return Err(Problem::new(
                self.spans.path,
                "`path`: a path cannot be empty",
                "use \".\" for the service's directory",
            ));
        }
        // Any name shows whether `path` is valid, also without files.
        self.file("x", FileKind::Regular)?;
        let link = tree
            .iter()
            .find(|(_, kind)| matches!(kind, FileKind::Link(_)));
        let message = match link {
            _ if !self.path.starts_with('/') => return Ok(()),
            Some((link, _)) => {
                format!(
                    "the symbolic link \"{source}/{link}\" cannot be installed at an absolute path"
                )
            }
            None if tree.len() > MAX_INSTALLED_FILES => format!(
                "directory {source:?} has too many files for an absolute path (maximum {MAX_INSTALLED_FILES})"
            ),
            None => return Ok(()),
        };
        let hint = "use a relative `path`, which puts the directory in the release";
        Err(Problem::new(self.spans.path, message, hint))
    }

    fn file(&self, below: &str, kind: FileKind) -> Result<FileDeclaration, Problem> {
        let path = match self.path.strip_suffix('/').unwrap_or(self.path) {
            "." => parse_destination(below),
            parent => parse_destination(&format!("{parent}/{below}")),
        };
        let declared = self.raw.mode.as_ref().map(|mode| mode.0);
        let source = FileContent::Source(format!("{}/{below}", self.source).into());
        let (content, mode) = match kind {
            FileKind::Regular => (source, declared),
            FileKind::Executable => {
                // Executable wherever it is readable.
                let bits = declared.map_or(0o644, FileMode::bits);
                (source, FileMode::new(bits | ((bits & 0o444) >> 2)))
            }
            FileKind::Link(target) => (FileContent::Inline(target.into()), Some(FileMode::SYMLINK)),
        };
        Ok(FileDeclaration {
            path: path
                .map_err(|cause| Problem::bare(self.spans.path, format!("`path`: {cause}")))?,
            content,
            mode,
            owner: self.raw.owner.as_ref().map(|owner| owner.0.clone()),
        })
    }
}
