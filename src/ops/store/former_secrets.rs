//! Keeps a checkout from bringing back the value of a `file` secret that a push without code has replaced.

use std::collections::BTreeMap;

use camino::Utf8Path;

use super::Writing;
use super::stale_checkout::{MAX_JOURNAL_ENTRIES, superseded_in};
use crate::compose::sources::Sources;
use crate::mesh::{CheckoutState, Loaded, SecretSource};
use crate::ops::git::GitCheckout;
use crate::push::{CurrentSecrets, Record, Superseded, superseded_copy};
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
        if let Some(push) = deployed.push_that_replaced(name, || secrets.current(name))
            && let Some(superseded) = superseded_by_push(push, checkout, author, store)?
        {
            former.insert(name.clone(), superseded);
        }
    }
    Ok(former)
}

/// The last push would not do for this comparison: it may be a recovery from this very checkout.
fn superseded_by_push(
    push: u64,
    checkout @ (_, _, git): (&Utf8Path, &Loaded, Option<&GitCheckout>),
    author: &str,
    store: &mut MeshStore,
) -> Result<Option<Superseded>, StoreError> {
    let mut journal = store.journal(MAX_JOURNAL_ENTRIES)?;
    journal.retain(|JournalRecord { entry, .. }| {
        entry.push == Some(push) || (entry.push < Some(push) && !entry.keeps_versions)
    });
    let mut entries = journal.iter().map(|record| &record.entry);
    match entries.rfind(|entry| entry.push == Some(push)) {
        None => Ok(None),
        Some(entry) if lacks_uncommitted_changes(git, author, entry) => Ok(superseded_copy(entry)),
        Some(_) => superseded_in(&journal, checkout, store),
    }
}

/// Whether someone else made `push` from this commit with changes. Its own author may have undone them on purpose.
fn lacks_uncommitted_changes(git: Option<&GitCheckout>, author: &str, push: &Entry) -> bool {
    let commits = git.zip(push.commit.as_ref());
    push.who != author
        && commits.is_some_and(|(ours, theirs)| ours.commit.hash == theirs.hash && theirs.dirty)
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
