//! Warns of the deployed files that a push deletes only because git has not checked them out.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use camino::{Utf8Path, Utf8PathBuf};
use jiff::civil::Date;
use walkdir::WalkDir;

use super::Unfetched;
use crate::compose::parts::CLIENTS_FILE;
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
    /// `rolled_back` has the services that get an earlier version instead of the checkout's files.
    pub fn deletion_warnings(
        &self,
        state: &State,
        today: Date,
        rolled_back: &BTreeSet<ServiceName>,
    ) -> Vec<String> {
        let mut warnings = Vec::new();
        for (name, sources) in &self.loaded.source_directories {
            for source in sources.iter().filter(|_| !rolled_back.contains(name)) {
                let root = self.directory.join(&source.path);
                let root = root.canonicalize_utf8().unwrap_or(root);
                let gaps = source.gaps(&root);
                if gaps.is_empty() || !self.is_delivered(name.as_str(), state, false) {
                    continue;
                }
                let deletions = self.deletions(name, (source, &root), state, today);
                warnings.extend(gaps.iter().filter_map(|gap| match gap {
                    Gap::Sparse(directory) => sparse_warning(name, directory, &deletions),
                    Gap::Submodule(path) => {
                        self.submodule_warning(name, (source, sources), path, &deletions)
                    }
                }));
            }
        }
        warnings
    }

    /// The deployed files that `source` would deliver if they existed.
    fn deletions<'s>(
        &self,
        name: &ServiceName,
        (source, root): (&SourceDirectory, &Utf8Path),
        state: &'s State,
        today: Date,
    ) -> Deletions<'s> {
        let service = self.loaded.mesh.services.get(name).into_iter();
        let files = service.flat_map(|service| &service.files);
        let mut seen: HashSet<&str> = files.map(|file| file.path.text()).collect();
        let mut is_excluded = source.excludes();
        let deployed = self.deployed_files(name.as_str(), state, today).into_iter();
        deployed
            .filter(|(_, destination, _)| {
                seen.insert(destination) && !is_generated(name, destination)
            })
            .filter_map(|(_, destination, _)| {
                let destination = Utf8Path::new(destination);
                let relative = below(destination, &source.destination)?;
                let path = root.join(relative);
                let is_missing = path.symlink_metadata().is_err();
                (is_missing && !is_excluded(relative)).then_some((path, destination))
            })
            .collect()
    }

    fn submodule_warning(
        &self,
        name: &ServiceName,
        (source, sources): (&SourceDirectory, &[SourceDirectory]),
        submodule: &Utf8Path,
        deletions: &Deletions<'_>,
    ) -> Option<String> {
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
        Some(format!(
            "the push deletes files of {name} that lie in a submodule which is not initialised: {}; to restore them, \
             empty {}, run `{}`, and push again",
            short_list(files),
            quoted(submodule.as_str()),
            fetch_submodule_command(self.directory, submodule)
        ))
    }
}

fn sparse_warning(
    name: &ServiceName,
    directory: &Utf8Path,
    deletions: &Deletions<'_>,
) -> Option<String> {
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
        format!(
            "the push deletes files of {name} that git tracks outside the sparse checkout: {}; to restore them, run \
             `git -C {} sparse-checkout disable`, and push again",
            short_list(files),
            quoted(directory.as_str())
        )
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

/// Whether grid writes this file into a service's directory. A push that deletes nothing must not ask git about it.
fn is_generated(service: &ServiceName, destination: &str) -> bool {
    let extension = destination.strip_prefix(service.as_str());
    let prefixes = ["bindings/", "grants.", ".container", CLIENTS_FILE];
    matches!(extension, Some(".env" | ".docker.env"))
        || prefixes
            .iter()
            .any(|prefix| destination.starts_with(prefix))
}
