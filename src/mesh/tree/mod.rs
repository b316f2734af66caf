//! Lists the files of a directory source.
//!
//! Only the properties that git tracks are read: paths, executable bits and link targets. Every checkout therefore
//! composes the same release.

mod dockerignore;
mod exclude;
mod gaps;
mod ignored;
pub(crate) mod lfs;
mod links;
mod private;
mod submodules;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use camino::{Utf8Path, Utf8PathBuf};
use rayon::iter::Either;
use rayon::prelude::*;
use walkdir::os::unix::{FileTypeExt as _, MetadataExt as _};
use walkdir::{DirEntry, WalkDir};

pub(crate) use self::dockerignore::DockerIgnore;
pub(super) use self::exclude::Exclusions;
use self::exclude::Matcher;
pub(super) use self::gaps::skipped_paths;
pub(crate) use self::gaps::{Gap, SourceDirectory};
pub(crate) use self::ignored::{GitignoreSource, IgnoredFile};
pub(crate) use self::private::PrivateFiles;
use self::submodules::Submodules;
pub(crate) use self::submodules::{EmptySubmodule, fetch_submodule_command};
pub(super) use self::submodules::{empty_submodule_hint, fetch_hint};
use crate::types::ReleasePath;

/// The limit on files and directories in one tree, excluded ones apart.
const MAX_ENTRIES: usize = 200_000;
const MAX_ERRORS: usize = 20;
/// A file name that only a pattern for all names matches.
const ANY_NAME: &str = "\u{1}";

/// The files of a directory, by relative path.
pub(super) type Tree = BTreeMap<String, FileKind>;

#[derive(Default)]
pub(super) struct Listing {
    pub files: Tree,
    /// By relative path, which is empty for the directory itself. Excluded ones are left out.
    pub empty_submodules: Vec<String>,
    /// The directories with a `.git`, by relative path.
    pub repositories: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum FileKind {
    Regular,
    Executable,
    Link(Utf8PathBuf),
}

/// The rules by which a source skips files.
pub(super) struct Filter<'a> {
    pub exclusions: Exclusions,
    /// The patterns of an image's build context. Its links are resolved in the image, so they may lead anywhere.
    pub build_context: Option<&'a DockerIgnore>,
    pub uses_gitignore: bool,
    pub private: &'a PrivateFiles,
}

/// Lists `source`, which is relative to `directory`. Each error names a file.
pub(super) fn list(
    directory: &Utf8Path,
    source: &str,
    filter: &Filter<'_>,
) -> Result<Listing, Vec<String>> {
    let root: Utf8PathBuf = directory.join(source).components().collect();
    let below = |path: &Path| {
        let path = path.strip_prefix(&root).unwrap_or(path);
        path.to_string_lossy().into_owned()
    };
    let error = |path: &str, cause: &str| format!("{:?} {cause}", format!("{source}/{path}"));
    let project = filter.uses_gitignore.then_some(directory.as_std_path());
    let mut matcher = Matcher::new(&filter.exclusions, root.as_std_path(), project)
        .map_err(|cause| vec![cause])?;
    // A symbolic link can also lead to the declaration's directory, or above it.
    let canonical = root.canonicalize().ok();
    let around_declaration = canonical.filter(|root| filter.private.is_below(root));
    let (mut unread, mut repositories) = (None, Vec::new());
    let is_included = |entry: &DirEntry| {
        if entry.file_name() == ".git" {
            repositories.extend(entry.path().parent().map(below));
            return false;
        }
        let skipped = matcher.skips(entry.path(), entry.file_type().is_dir());
        let is_private = |root: &PathBuf| {
            let path = root.join(below(entry.path()));
            filter.private.contains(&path, entry)
        };
        let is_ignored = |patterns: &DockerIgnore| {
            patterns.skips(&below(entry.path()), entry.file_type().is_dir())
        };
        !filter.build_context.is_some_and(is_ignored)
            && skipped.map_err(|cause| unread = Some(cause)) == Ok(false)
            && !around_declaration.as_ref().is_some_and(is_private)
    };
    let walk = WalkDir::new(&root).min_depth(1).into_iter();
    let walk = walk.filter_entry(is_included).take(MAX_ENTRIES + 1);
    let entries: Vec<_> = walk.collect();
    if entries.len() > MAX_ENTRIES {
        let cause = format!("has too many files and directories (maximum {MAX_ENTRIES})");
        return Err(vec![error("", &cause)]);
    }
    let mut childless: Vec<_> = childless_directories(&entries).map(below).collect();
    childless.extend(entries.is_empty().then(String::new));
    let files = entries.into_par_iter().with_min_len(256);
    let files = files.filter_map(|entry| match entry {
        Ok(entry) if entry.file_type().is_dir() => None,
        Ok(entry) => {
            let path = below(entry.path());
            let kind = classify(&entry, &path).map_err(|cause| error(&path, &cause));
            Some(kind.map(|kind| (path, kind)))
        }
        Err(cause) => {
            let path = cause.path().map(below).unwrap_or_default();
            Some(Err(error(&path, &unreadable(cause))))
        }
    });
    let (files, mut errors): (Vec<_>, Vec<_>) =
        files.partition_map(|file| file.map_or_else(Either::Right, Either::Left));
    let tree: Tree = files.into_iter().collect();
    let mut submodules = Submodules::default();
    let mut empty_submodules = directories_without_files(&childless, &tree);
    empty_submodules.retain(|path| {
        let full = root.join(path);
        !matcher.skips_contents(path)
            && !filter
                .build_context
                .is_some_and(|context| context.skips_contents(path))
            && (submodules.is_empty(&full) || submodules.is_uninitialized(&full))
    });
    errors.extend(unread);
    for (path, kind) in &tree {
        if let FileKind::Link(target) = kind
            && filter.build_context.is_none()
            && let Err(cause) = links::check(&tree, path)
        {
            let cause = format!("is a symbolic link to {target:?}, which {cause}");
            errors.push(error(path, &cause));
        }
    }
    errors.sort();
    errors.truncate(MAX_ERRORS);
    if errors.is_empty() {
        Ok(Listing {
            files: tree,
            empty_submodules,
            repositories,
        })
    } else {
        Err(errors)
    }
}

/// The directories of a walk in which nothing was listed.
fn childless_directories(
    entries: &[Result<DirEntry, walkdir::Error>],
) -> impl Iterator<Item = &Path> {
    let entries = entries.iter().flatten();
    let next_depths = entries.clone().skip(1).map(DirEntry::depth).chain([0]);
    entries
        .zip(next_depths)
        .filter(|(entry, next)| entry.file_type().is_dir() && *next <= entry.depth())
        .map(|(entry, _)| entry.path())
}

/// The `childless` directories, and their parents that have no file of `tree` either, in order.
fn directories_without_files(childless: &[String], tree: &Tree) -> Vec<String> {
    let has_no_file = |directory: &&str| {
        let prefix = Utf8Path::new(directory).join("").into_string();
        let next = tree.range(prefix.clone()..).next();
        next.is_none_or(|(path, _)| !path.starts_with(&prefix))
    };
    let directories = childless.iter().flat_map(|path| {
        let parents = Utf8Path::new(path).ancestors();
        parents.map(Utf8Path::as_str).take_while(has_no_file)
    });
    let directories: BTreeSet<_> = directories.collect();
    directories.into_iter().map(str::to_owned).collect()
}

/// Whether nothing is at `path`, as opposed to something that cannot be read.
pub(super) fn is_missing(path: &Utf8Path) -> bool {
    path.try_exists().is_ok_and(|exists| !exists)
}

fn classify(entry: &DirEntry, path: &str) -> Result<FileKind, String> {
    let full = Utf8Path::from_path(entry.path()).ok_or("has a name that is not valid UTF-8")?;
    ReleasePath::new(path).map_err(|cause| format!("has an invalid name: {cause}"))?;
    match entry.file_type() {
        kind if kind.is_file() => match entry.metadata().map_err(unreadable)?.mode() & 0o100 {
            0 => Ok(FileKind::Regular),
            _ => Ok(FileKind::Executable),
        },
        kind if kind.is_symlink() => match full.read_link_utf8() {
            Ok(target) if target.as_str().contains(char::is_control) => {
                Err("is a symbolic link with a control character in its target".to_owned())
            }
            // Normalized as in a tar header.
            Ok(target) => Ok(FileKind::Link(target.components().collect())),
            Err(cause) => Err(format!("cannot be read: {cause}")),
        },
        kind if kind.is_socket() => Err("is a socket".to_owned()),
        kind if kind.is_fifo() => Err("is a named pipe".to_owned()),
        _ => Err("is a device".to_owned()),
    }
}

fn unreadable(error: walkdir::Error) -> String {
    match error.io_error() {
        Some(cause) => format!("cannot be read: {cause}"),
        None => format!("cannot be read: {error}"),
    }
}
