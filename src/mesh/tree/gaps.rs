//! Finds the places in a directory source where git may have left files out of the checkout.

use std::collections::BTreeSet;
use std::fs::File;

use camino::{Utf8Path, Utf8PathBuf};

use super::exclude::{Exclusions, Matcher};
use super::ignored::highest_skipped;
use super::submodules::read_values;
use crate::types::file::read_up_to;

const MAX_GIT_FILE_BYTES: usize = 8192;

/// A directory source of a service.
#[derive(Debug, Clone)]
pub(crate) struct SourceDirectory {
    /// Relative to the declaration.
    pub path: String,
    /// The `path` of its entry. The service's own directory is the empty path.
    pub destination: Utf8PathBuf,
    pub exclude: Vec<String>,
    pub has_mode: bool,
    /// The directories with a `.git`, relative to the source.
    pub repositories: Vec<String>,
}

/// Each path is canonical.
pub(crate) enum Gap {
    /// A directory of a sparse checkout.
    Sparse(Utf8PathBuf),
    /// A submodule that git has not checked out.
    Submodule(Utf8PathBuf),
}

impl SourceDirectory {
    /// `root` is the source's canonical path.
    pub fn gaps(&self, root: &Utf8Path) -> Vec<Gap> {
        let outer = root
            .ancestors()
            .find(|directory| directory.join(".git").exists());
        let inner = self.repositories.iter().filter(|path| !path.is_empty());
        let mut gaps = Vec::new();
        for top in inner
            .map(|path| root.join(path))
            .chain(outer.map(Into::into))
        {
            let submodules = read_values(&top.join(".gitmodules"), "path").into_iter();
            let submodules = submodules.map(|path| top.join(path)).filter(|path| {
                (path.starts_with(root) || root.starts_with(path))
                    && path.is_dir()
                    && !path.join(".git").exists()
            });
            gaps.extend(submodules.map(Gap::Submodule));
            if is_sparse(&top) {
                gaps.push(Gap::Sparse(top.max(root.to_owned())));
            }
        }
        gaps
    }

    /// Whether `exclude` skips the file at `path`, which is relative to the source and need not exist.
    pub fn excludes(&self) -> impl FnMut(&Utf8Path) -> bool + use<> {
        let mut exclusions = Exclusions::new();
        // Loading has reported any invalid pattern.
        self.exclude
            .iter()
            .for_each(|pattern| _ = exclusions.add(pattern));
        let root = Utf8Path::new("");
        let mut matcher = Matcher::new(&exclusions, root.as_std_path(), None).ok();
        move |path| {
            (matcher.as_mut()).is_some_and(|matcher| highest_skipped(matcher, root, path).is_some())
        }
    }
}

/// The highest paths below `root` that a sparse checkout leaves out, and that have a file which is not ignored. Only
/// such a checkout runs git.
pub(in crate::mesh) fn skipped_paths(
    root: &Utf8Path,
    is_ignored: impl Fn(&str) -> bool,
) -> BTreeSet<String> {
    let root = root.canonicalize_utf8().unwrap_or_else(|_| root.to_owned());
    let top = root.ancestors().find(|top| top.join(".git").exists());
    if !top.is_some_and(is_sparse) {
        return BTreeSet::new();
    }
    let files = crate::git::skipped_files(&root);
    let highest = files
        .iter()
        .filter(|file| !is_ignored(file))
        .filter_map(|file| {
            let ancestors = Utf8Path::new(file).ancestors();
            let missing = ancestors.take_while(|path| root.join(path).symlink_metadata().is_err());
            Some(missing.last()?.to_string())
        });
    highest.collect()
}

fn is_sparse(top: &Utf8Path) -> bool {
    git_directory(top).join("info/sparse-checkout").exists()
}

/// In a submodule or a linked work tree, `.git` is a file that names the directory.
fn git_directory(top: &Utf8Path) -> Utf8PathBuf {
    let entry = top.join(".git");
    // Opening a FIFO would block.
    let file = entry.is_file().then(|| File::open(&entry).ok()).flatten();
    let bytes = file.and_then(|file| read_up_to(file, MAX_GIT_FILE_BYTES).ok());
    let bytes = bytes.unwrap_or_default();
    match String::from_utf8_lossy(&bytes).strip_prefix("gitdir: ") {
        Some(path) => top.join(path.trim_end()),
        None => entry,
    }
}
