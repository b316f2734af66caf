//! Hashes the files of an image: its build context, or its archive.

use std::fs::File;
use std::io::{self, Read as _};

use camino::{Utf8Path, Utf8PathBuf};
use rayon::prelude::*;

use crate::mesh::diagnostics::span::{Problem, Span};
use crate::mesh::image::{BuildContext, ContextFile};
use crate::mesh::parse::container;
use crate::mesh::parse::raw;
use crate::mesh::tree::{self, DockerIgnore, Exclusions, FileKind, Filter, PrivateFiles, lfs};
use crate::types::Digest;

const MAX_TEXT_BYTES: u64 = 1 << 20;

pub(super) enum FileError {
    /// The checkout has not built or fetched the file.
    Missing {
        cause: String,
        hint: Option<String>,
    },
    Invalid(String),
}

impl From<String> for FileError {
    fn from(cause: String) -> Self {
        Self::Invalid(cause)
    }
}

impl FileError {
    pub fn problem(self, span: Span) -> Problem {
        let problem = |cause| Problem::bare(span, format!("`image`: {cause}"));
        match self {
            Self::Missing { cause, hint } => Problem {
                help: hint,
                ..problem(cause).missing_source()
            },
            Self::Invalid(cause) => problem(cause).recoverable(),
        }
    }
}

fn read_text(path: &Utf8Path) -> io::Result<String> {
    let metadata = path.metadata()?;
    if metadata.is_file() && metadata.len() <= MAX_TEXT_BYTES {
        std::fs::read_to_string(path)
    } else {
        Err(io::Error::other("not a file of at most 1 MiB"))
    }
}

/// Adds the files of `source` to `context`.
pub(super) fn read_context(
    context: &mut BuildContext,
    table: &raw::application::Image,
    source: &str,
    (directory, private): (&Utf8Path, &PrivateFiles),
) -> Result<(), FileError> {
    let (source, root) = (source.trim_end_matches('/'), directory.join(source));
    let read = |path: &Utf8Path| {
        read_text(path).map_err(|error| {
            let path = path.strip_prefix(directory).unwrap_or(path);
            let cause = format!("failed to read {path}: {error}");
            match error.kind() {
                io::ErrorKind::NotFound => missing(directory, path.as_str(), cause),
                _ => FileError::Invalid(cause),
            }
        })
    };
    let mut usual_files = ["Containerfile", "Dockerfile"]
        .iter()
        .map(|name| root.join(name));
    let file = table.file.as_ref().map(|file| root.join(file));
    let Some(file) = file.or_else(|| usual_files.find(|path| path.exists())) else {
        let cause = format!("{source:?} has neither a Containerfile nor a Dockerfile");
        return Err(missing(directory, source, cause));
    };
    if tree::is_missing(&root) {
        return Err(missing(
            directory,
            source,
            format!("directory {source:?} not found"),
        ));
    }
    context.ignore_patterns = DockerIgnore::files(&root, &file)
        .into_iter()
        .find(|path| path.exists())
        .map(|path| read(&path))
        .transpose()?
        .unwrap_or_default();
    let ignored = DockerIgnore::parse(&context.ignore_patterns)?;
    let filter = Filter {
        exclusions: Exclusions::new(),
        build_context: Some(&ignored),
        uses_gitignore: table.gitignore,
        private,
    };
    let listing = tree::list(directory, source, &filter).map_err(|errors| errors.join("; "))?;
    context.instructions = read(&file)?;
    let files =
        listing
            .files
            .into_par_iter()
            .map(|(path, kind)| match hash(&root.join(&path), kind) {
                Ok(hashed) => Ok((path, hashed)),
                Err(error) => Err(format!("failed to read {path}: {error}")),
            });
    let in_source =
        |path: &String| -> Utf8PathBuf { Utf8Path::new(source).join(path).components().collect() };
    for (path, (file, is_pointer)) in files.collect::<Result<Vec<_>, String>>()? {
        context
            .lfs_pointers
            .extend(is_pointer.then(|| in_source(&path)));
        context.files.insert(path, file);
    }
    context.empty_submodules = listing.empty_submodules.iter().map(in_source).collect();
    let skipped = tree::skipped_paths(&root, |path| ignored.skips(path, false));
    context.skipped_paths = skipped.iter().map(in_source).collect();
    context.needs_healthcheck = matches!(container::network(table), Ok(Some(_)))
        && context.instructions.to_uppercase().contains("HEALTHCHECK");
    context.directory = root;
    Ok(())
}

fn missing(directory: &Utf8Path, path: &str, cause: String) -> FileError {
    let hint = tree::fetch_hint(directory, path);
    FileError::Missing { cause, hint }
}

/// Also tells whether the file is a Git LFS pointer.
fn hash(path: &Utf8Path, kind: FileKind) -> io::Result<(ContextFile, bool)> {
    if let FileKind::Link(target) = kind {
        return Ok((ContextFile::Link(target), false));
    }
    let file = File::open(path)?;
    let start = lfs::read_start(&file)?;
    let hashed = ContextFile::Regular {
        digest: Digest::of_reader(&mut start.as_slice().chain(&file))?.0,
        is_executable: kind == FileKind::Executable,
    };
    Ok((hashed, lfs::is_pointer(&start)))
}

/// The key of the image in `image.path`.
pub(super) fn archive_digest(directory: &Utf8Path, path: &str) -> Result<Digest, FileError> {
    let full = directory.join(path);
    index_digest(&full).map_err(|error| {
        let cause = format!("failed to read {path}: {error}");
        let start = full
            .is_file()
            .then(|| File::open(&full).and_then(lfs::read_start));
        match start {
            Some(Ok(start)) if lfs::is_pointer(&start) => FileError::Missing {
                cause: format!("{path} is a Git LFS pointer"),
                hint: Some(format!(
                    "run `{}`",
                    lfs::fetch_command(directory, path.into())
                )),
            },
            Some(Ok(start)) if start.is_empty() => missing(directory, path, cause),
            None if error.kind() == io::ErrorKind::NotFound => missing(directory, path, cause),
            _ => FileError::Invalid(cause),
        }
    })
}

/// The digest of the file that names every other one by its digest.
fn index_digest(path: &Utf8Path) -> io::Result<Digest> {
    if !path.is_file() {
        return read_text(&path.join("index.json")).map(|text| Digest::of(text.as_bytes()));
    }
    let mut archive = crate::types::tar_file::open(path.as_ref())?;
    for entry in archive.entries_with_seek()?.map_while(Result::ok) {
        if [&b"manifest.json"[..], b"index.json"].contains(
            &entry
                .path_bytes()
                .strip_prefix(b"./")
                .unwrap_or(&entry.path_bytes()),
        ) {
            return Ok(Digest::of_reader(&mut entry.take(MAX_TEXT_BYTES))?.0);
        }
    }
    Err(io::Error::other("not an uncompressed archive of an image"))
}
