//! Detects whether a later push superseded the local declaration.

use std::collections::BTreeSet;

use camino::Utf8Path;
use jiff::Timestamp;

use super::Writing;
use crate::mesh::{FileContent, Loaded, SecretSource, this_version};
use crate::ops::git::{self, GitCheckout, GitRepository};
use crate::push::{
    CommitRelation, Origin, Superseded, compare_checkout, superseded, superseded_branch,
    superseded_copy,
};
use crate::store::{JournalRecord, MeshStore, Store as _, StoreError};

/// The number of journal entries searched for earlier pushes.
pub(crate) const MAX_JOURNAL_ENTRIES: usize = 1000;
/// The last push is usually among this many entries.
const RECENT_ENTRIES: usize = 8;

/// Reports how the last push superseded the declaration in `directory`, if it did.
pub(crate) fn superseded_by(
    directory: &Utf8Path,
    loaded: &Loaded,
    git: Option<&GitCheckout>,
    store: &mut MeshStore,
) -> Result<Option<Superseded>, StoreError> {
    let recent = compared_entries(store, RECENT_ENTRIES)?;
    let mut pushes = recent.iter().rev().map(|record| &record.entry);
    let last = pushes.find(|entry| entry.push.is_some());
    if last.is_some_and(|last| {
        last.declaration == Some(loaded.digest)
            && last.commit.as_ref() == git.map(|checkout| &checkout.commit)
            && last.version == this_version().to_string()
    }) {
        return Ok(None); // the common case
    }
    let journal = compared_entries(store, MAX_JOURNAL_ENTRIES)?;
    superseded_in(&journal, (directory, loaded, git), store)
}

/// Reports how the last push in `journal` superseded the checkout, if it did.
pub(super) fn superseded_in(
    journal: &[JournalRecord],
    (directory, loaded, git): (&Utf8Path, &Loaded, Option<&GitCheckout>),
    store: &mut MeshStore,
) -> Result<Option<Superseded>, StoreError> {
    let ours = Origin {
        declaration: loaded.digest,
        commit: git.map(|checkout| checkout.commit.clone()),
        edited: edited(directory, loaded),
        version: this_version(),
    };
    let mut entries = journal.iter().rev().map(|record| &record.entry);
    let Some(last) = entries.find(|entry| entry.push.is_some()) else {
        return Ok(None);
    };
    // A push from a copy outside git must not hide the commit that was deployed before it.
    let end = journal
        .iter()
        .rposition(|record| record.entry.push.is_some() && record.entry.commit.is_some());
    let through_commit = end.and_then(|end| journal.get(..=end)).unwrap_or_default();
    let saved = match through_commit
        .last()
        .and_then(|record| record.entry.commit.as_ref())
    {
        Some(commit) => store
            .checkout()?
            .filter(|saved| saved.commit == commit.hash),
        None => None,
    };
    if git.is_none()
        && last.commit.is_some()
        && saved
            .as_ref()
            .is_some_and(|saved| git::has_replaced_content(directory, saved))
    {
        return Ok(superseded_copy(last));
    }
    let relation = |theirs: &str| {
        let ours = &ours.commit.as_ref()?.hash;
        let ancestry = git::commit_relation(directory, ours, theirs);
        if matches!(
            ancestry,
            Some(CommitRelation::Newer | CommitRelation::Older)
        ) {
            return ancestry;
        }
        let compared = GitRepository::containing(directory).and_then(|repository| {
            let record = saved
                .clone()
                .or_else(|| repository.record(theirs, &inputs(loaded)));
            compare_checkout(&repository, ours, theirs, record.as_ref())
        });
        compared.or(ancestry)
    };
    let other_branch = || {
        let (checkout, last) = (git?, &through_commit.last()?.entry);
        superseded_branch(last, checkout.branch.as_ref()?, |theirs| {
            git::is_cut_off(directory, &checkout.commit.hash, theirs)
        })
    };
    if last.commit.is_none()
        && let found @ Some(Superseded::Commit { .. } | Superseded::Unpulled { .. }) =
            superseded(through_commit, &ours, relation)
    {
        return Ok(other_branch().or(found));
    }
    Ok(match superseded(journal, &ours, relation) {
        found @ Some(Superseded::Version { .. } | Superseded::Commit { .. }) => found,
        found => other_branch().or(found),
    })
}

/// The last entries, without the pushes that took no version from their checkout. A later grid may have stored data that
/// this one would drop, so its pushes all count.
fn compared_entries(store: &mut MeshStore, count: usize) -> Result<Vec<JournalRecord>, StoreError> {
    let mut records = store.journal(count)?;
    records.retain(|JournalRecord { entry, .. }| {
        !entry.keeps_versions
            || entry
                .version
                .parse()
                .is_ok_and(|theirs| this_version() < theirs)
    });
    Ok(records)
}

/// Saves a summary of the commit being pushed, for later comparison with other checkouts.
pub(crate) fn record_checkout(writing: &mut Writing) -> Result<(), StoreError> {
    let Some(GitCheckout { commit, .. }) = &writing.git else {
        return Ok(());
    };
    if writing
        .store
        .checkout()?
        .is_some_and(|saved| saved.commit == commit.hash)
    {
        return Ok(());
    }
    let record = GitRepository::containing(&writing.folder)
        .and_then(|repository| repository.record(&commit.hash, &inputs(&writing.loaded)));
    if let Some(record) = record {
        writing.store.save_checkout(&record)?;
    }
    Ok(())
}

/// The declaration's files with the sources, templates and secret files that they name.
fn inputs(loaded: &Loaded) -> BTreeSet<&Utf8Path> {
    let mut paths: BTreeSet<&Utf8Path> = loaded.files.iter().map(AsRef::as_ref).collect();
    paths.extend(loaded.directories.iter().map(Utf8Path::new));
    for service in loaded.mesh.services.values() {
        paths.extend(service.files.iter().filter_map(|file| match &file.content {
            FileContent::Source(path) if loaded.directory_files.contains(path) => None,
            FileContent::Source(path) | FileContent::Template(path) => Some(path.as_path()),
            FileContent::Inline(_) => None,
        }));
        let provided = service
            .provides
            .iter()
            .flat_map(|provides| provides.provider.kind().sources());
        paths.extend(provided.map(|path| Utf8Path::new(path.as_str())));
    }
    paths.extend(
        loaded
            .mesh
            .secrets
            .values()
            .filter_map(|secret| match secret {
                SecretSource::AgeFile(path) => Some(path.as_path()),
                _ => None,
            }),
    );
    paths
}

/// The last time that a declaration file was modified, added or removed.
fn edited(directory: &Utf8Path, loaded: &Loaded) -> Option<Timestamp> {
    let files = loaded.files.iter().map(|file| directory.join(file));
    let directories = [directory.to_owned(), directory.join("mesh.d")];
    let written = files.chain(directories).filter_map(|path| {
        let written = path.metadata().ok()?.modified().ok()?;
        Timestamp::try_from(written).ok()
    });
    written.max()
}
