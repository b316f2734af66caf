//! Keeps a checkout from bringing back the value of a `file` secret that a push without code has replaced.

use std::collections::BTreeMap;
use std::fs::Metadata;
use std::os::unix::fs::MetadataExt as _;

use camino::Utf8Path;
use jiff::Timestamp;

use super::Writing;
use super::stale_checkout::{MAX_JOURNAL_ENTRIES, superseded_in};
use crate::compose::sources::Sources;
use crate::mesh::{CheckoutState, Loaded, SecretSource};
use crate::ops::git::{self, GitCheckout};
use crate::push::{CurrentSecrets, Record, Superseded, superseded_secret};
use crate::state::deployed::Deployed;
use crate::store::{Entry, JournalRecord, MeshStore, State, Store as _, StoreError};
use crate::types::SecretName;

/// Reports the push whose secret a deploy from this checkout would revert. `author` is `user@host`.
pub(crate) fn would_revert_secret(
    checkout @ (_, loaded, _): (&Utf8Path, &Loaded, Option<&GitCheckout>),
    author: &str,
    (state, store): (&State, &mut MeshStore),
    sources: &dyn Sources,
) -> Result<Option<Superseded>, StoreError> {
    if file_secrets(loaded).next().is_none() {
        return Ok(None);
    }
    let deployed = Record::load(state)?.deployed;
    let former = find_former_secrets(checkout, author, (state, &deployed, store), sources)?;
    Ok(former.into_values().next_back())
}

/// The secrets whose value in this checkout a later push has replaced. A checkout that is newer than that push has
/// returned to its value on purpose.
pub(super) fn find_former_secrets(
    checkout @ (_, loaded, _): (&Utf8Path, &Loaded, Option<&GitCheckout>),
    author: &str,
    (state, deployed, store): (&State, &Deployed, &mut MeshStore),
    sources: &dyn Sources,
) -> Result<BTreeMap<SecretName, Superseded>, StoreError> {
    let secrets = CurrentSecrets {
        mesh: &loaded.mesh,
        state,
        sources,
    };
    let mut former = BTreeMap::new();
    for name in file_secrets(loaded) {
        let Some(push) = deployed.push_that_replaced(name, || secrets.current(name)) else {
            continue;
        };
        // The last push would not do for the comparison: it may be a recovery from this very checkout.
        let mut journal = store.journal(MAX_JOURNAL_ENTRIES)?;
        journal.retain(|JournalRecord { entry, .. }| {
            entry.push == Some(push) || (entry.push < Some(push) && !entry.keeps_versions)
        });
        let mut entries = journal.iter().map(|record| &record.entry);
        let Some(entry) = entries.rfind(|entry| entry.push == Some(push)) else {
            continue;
        };
        let files = deciding_files(name, loaded, deployed);
        let superseded = match superseded_in(&journal, checkout, store)? {
            None if has_missed_edit(entry, &files, checkout, author) => {
                superseded_secret(entry, name)
            }
            found => found,
        };
        former.extend(superseded.map(|found| (name.clone(), found)));
    }
    Ok(former)
}

/// The files whose edit would return to the former value: the secret's file, or the declaration if it names another one.
fn deciding_files<'a>(
    name: &SecretName,
    loaded: &'a Loaded,
    deployed: &Deployed,
) -> Vec<&'a Utf8Path> {
    match (loaded.mesh.secrets.get(name), deployed.secrets.get(name)) {
        (Some(SecretSource::AgeFile(ours)), Some(SecretSource::AgeCopy { path, .. }))
            if ours == path =>
        {
            vec![ours]
        }
        _ => loaded.files.iter().map(AsRef::as_ref).collect(),
    }
}

/// Whether `push` deployed an edit of `files` that no commit has, and that this checkout has not undone on purpose.
fn has_missed_edit(
    push: &Entry,
    files: &[&Utf8Path],
    (directory, _, git): (&Utf8Path, &Loaded, Option<&GitCheckout>),
    author: &str,
) -> bool {
    let is_untouched = files
        .iter()
        .all(|file| is_older(directory, file, push.started));
    let is_versioned = |file: &&Utf8Path| git::is_versioned(&directory.join(file));
    let commits = git.zip(push.commit.as_ref());
    let Some((ours, theirs)) = commits.filter(|_| files.iter().all(is_versioned)) else {
        return is_untouched;
    };
    let has_no_later_edit = if git::tracks_directly(directory, files) {
        git::is_unchanged_since(directory, &theirs.hash, files)
    } else {
        // This history does not show the edits of a link's target or inside a submodule.
        ours.commit.hash == theirs.hash && theirs.dirty
    };
    // A new clone also has recent file times, so a recent time counts as an undo only for the push's author.
    has_no_later_edit && (is_untouched || push.who != author)
}

/// Whether `file` and its directories below `directory` are as they were at `time`.
/// False if any of them is a link, whose target may have changed.
/// It reads change times, since `mv` and `cp -p` keep the modification time.
fn is_older(directory: &Utf8Path, file: &Utf8Path, time: Timestamp) -> bool {
    let time = (time.as_second(), time.subsec_nanosecond().into());
    let is_unchanged = |found: Metadata| {
        let changed = (found.ctime(), found.ctime_nsec());
        // Adding a file sets a directory's ctime and mtime together. Renaming the directory sets only its ctime.
        let has_new_entry = found.is_dir() && changed == (found.mtime(), found.mtime_nsec());
        !found.is_symlink() && (changed < time || has_new_entry)
    };
    file.ancestors()
        .filter(|path| path.file_name().is_some())
        .all(|path| {
            directory
                .join(path)
                .symlink_metadata()
                .is_ok_and(is_unchanged)
        })
}

/// Records the values of secrets that a push without code has just replaced.
pub(crate) fn record_replaced_secrets(writing: &mut Writing) -> Result<(), StoreError> {
    let names: Vec<_> = file_secrets(&writing.loaded).collect();
    if names.is_empty() || writing.loaded.checkout_state == CheckoutState::Outdated {
        return Ok(());
    }
    let state = writing.store.load()?;
    let (before, mut record) = (Record::load(&writing.state)?, Record::load(&state)?);
    if record
        .deployed
        .note_replaced(&before.deployed, &names, state.push)
    {
        writing.store.commit(&record.into_changes(&state))?;
    }
    Ok(())
}

/// A push stores its copies before it sends. After a failure, this drops those whose value no machine has taken.
pub(crate) fn drop_undelivered_secrets(writing: &mut Writing) -> Result<(), StoreError> {
    let names: Vec<_> = file_secrets(&writing.loaded).collect();
    if names.is_empty() {
        return Ok(());
    }
    let state = writing.store.load()?;
    let (before, mut record) = (Record::load(&writing.state)?, Record::load(&state)?);
    // A send with an unknown result may have delivered them.
    let is_settled = state.fleet.values().all(|one| one.attempt.is_none());
    if is_settled && record.deployed.restore_copies(&before.deployed, &names) {
        writing.store.commit(&record.into_changes(&state))?;
    }
    Ok(())
}

/// Only these are guarded. A `command` may read a vault, whose former value can return on purpose.
fn file_secrets(loaded: &Loaded) -> impl Iterator<Item = &SecretName> {
    loaded
        .mesh
        .secrets
        .iter()
        .filter_map(|(name, source)| matches!(source, SecretSource::AgeFile(_)).then_some(name))
}
