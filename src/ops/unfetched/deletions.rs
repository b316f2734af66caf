//! Finds the deployed files that a push would delete only because git has not checked them out.

use std::collections::{BTreeMap, HashSet};

use camino::{Utf8Path, Utf8PathBuf};
use walkdir::WalkDir;

use super::{Deployed, Loss, Unfetched, stored_destination};
use crate::compose::parts::is_generated;
use crate::git;
use crate::mesh::{Gap, SourceDirectory, fetch_submodule_command};
use crate::ops::text::{quoted, short_list};
use crate::store::State;
use crate::types::ServiceName;

/// The number of a submodule's files about which git is asked.
const MAX_SAMPLE: usize = 500;

/// The destination of each file, by its canonical path in the checkout.
type Deletions<'a> = BTreeMap<Utf8PathBuf, &'a Utf8Path>;

impl Unfetched<'_> {
    /// The first gap of a sparse checkout, or of a submodule that is not initialised, in which deployed files lie.
    pub(super) fn deleted_file(&self, name: &ServiceName, deployed: Deployed<'_>) -> Option<Loss> {
        let sources = self.loaded.source_directories.get(name)?;
        sources.iter().find_map(|source| {
            let root = self.directory.join(&source.path);
            let root = root.canonicalize_utf8().unwrap_or(root);
            let gaps = source.gaps(&root);
            if gaps.is_empty() {
                return None;
            }
            let deletions = self.deletions(name, (source, &root), deployed);
            gaps.iter().find_map(|gap| match gap {
                Gap::Sparse(directory) => sparse_loss(directory, &deletions),
                Gap::Submodule(path) => self.submodule_loss((source, sources), path, &deletions),
            })
        })
    }

    /// The deployed files that `source` would deliver if they existed.
    fn deletions<'s>(
        &'s self,
        name: &ServiceName,
        (source, root): (&SourceDirectory, &Utf8Path),
        deployed: Deployed<'s>,
    ) -> Deletions<'s> {
        let service = self.loaded.mesh.services.get(name).into_iter();
        let files = service.flat_map(|service| &service.files);
        let mut seen: HashSet<&str> = files.map(|file| file.path.text()).collect();
        let mut is_excluded = source.excludes();
        let files = self.deployed_files(name.as_str(), deployed).into_iter();
        files
            .map(|file| file.destination)
            .chain(withdrawn_files(name, deployed.state))
            // A push that deletes nothing must not ask git about the generated files.
            .filter(|destination| seen.insert(destination) && !is_generated(name, destination))
            .filter_map(|destination| {
                let destination = Utf8Path::new(destination);
                let relative = below(destination, &source.destination)?;
                let path = root.join(relative);
                let is_missing = path.symlink_metadata().is_err();
                (is_missing && !is_excluded(relative)).then_some((path, destination))
            })
            .collect()
    }

    fn submodule_loss(
        &self,
        (source, sources): (&SourceDirectory, &[SourceDirectory]),
        submodule: &Utf8Path,
        deletions: &Deletions<'_>,
    ) -> Option<Loss> {
        let inner = sources.iter().filter(|other| {
            other.destination != source.destination
                && other.destination.starts_with(&source.destination)
        });
        let is_filled = |file| {
            inner
                .clone()
                .any(|directory| below(file, &directory.destination).is_some())
        };
        let lost = deletions
            .iter()
            .filter(|(path, file)| path.starts_with(submodule) && !is_filled(file));
        let (paths, files): (Vec<_>, Vec<&Utf8Path>) =
            lost.map(|(path, file)| (path.as_str(), *file)).unzip();
        // Ignored files that vanish are the output of a build. Other files that remain are a copy of the submodule.
        if are_ignored(submodule, &paths) || !has_only_ignored_files(submodule) {
            return None;
        }
        Some(Loss {
            cause: format!(
                "the push would delete files that lie in a submodule which is not initialised: {}",
                short_list(files)
            ),
            remedy: format!(
                "empty {}, and run `{}`",
                quoted(submodule.as_str()),
                fetch_submodule_command(self.directory, submodule)
            ),
        })
    }
}

/// The files of the version that a rollback has withdrawn. Their absence would look like a new version, and end it.
fn withdrawn_files<'s>(
    name: &ServiceName,
    state: &'s State,
) -> impl Iterator<Item = &'s str> + use<'s> {
    let stored = state.deployments.services.get(name);
    let version = stored.and_then(|stored| stored.versions.get(&stored.rollback?.declared));
    let files = version
        .into_iter()
        .flat_map(|version| &version.definition.files);
    files.map(stored_destination)
}

pub(super) fn disable_sparse_command(directory: &Utf8Path) -> String {
    format!(
        "git -C {} sparse-checkout disable",
        quoted(directory.as_str())
    )
}

fn sparse_loss(directory: &Utf8Path, deletions: &Deletions<'_>) -> Option<Loss> {
    let mut inside = deletions
        .iter()
        .filter(|(path, _)| path.starts_with(directory))
        .peekable();
    inside.peek()?;
    let skipped = git::skipped_files(directory).into_iter();
    let skipped: HashSet<_> = skipped.map(|path| directory.join(path)).collect();
    // One entry stands for all files of a submodule.
    let lost =
        inside.filter(|(path, _)| path.ancestors().any(|ancestor| skipped.contains(ancestor)));
    let files: Vec<_> = lost.map(|(_, file)| *file).collect();
    (!files.is_empty()).then(|| {
        let cause = format!(
            "the push would delete files that git tracks outside the sparse checkout: {}",
            short_list(files)
        );
        Loss::new(cause, &disable_sparse_command(directory))
    })
}

fn has_only_ignored_files(submodule: &Utf8Path) -> bool {
    let entries = WalkDir::new(submodule).into_iter().flatten();
    let files = entries.filter(|entry| !entry.file_type().is_dir());
    let files: Vec<_> = files.take(MAX_SAMPLE).collect();
    let paths: Vec<_> = files
        .iter()
        .filter_map(|entry| entry.path().to_str())
        .collect();
    are_ignored(submodule, &paths)
}

fn are_ignored(directory: &Utf8Path, paths: &[&str]) -> bool {
    let sample = paths.get(..MAX_SAMPLE).unwrap_or(paths);
    sample.is_empty() || git::count_ignored(directory, sample) == sample.len()
}

fn below<'a>(file: &'a Utf8Path, directory: &Utf8Path) -> Option<&'a Utf8Path> {
    file.strip_prefix(directory)
        .ok()
        .filter(|rest| rest.is_relative())
}
