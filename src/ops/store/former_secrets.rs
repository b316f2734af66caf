//! Keeps a checkout from bringing back the value of a `file` secret that a push without code has replaced.

use std::collections::{BTreeMap, BTreeSet};

use camino::Utf8Path;

use super::Writing;
use super::stale_checkout::{MAX_JOURNAL_ENTRIES, superseded_in};
use crate::compose::sources::Sources;
use crate::mesh::{CheckoutState, Loaded, SecretSource};
use crate::ops::git::GitCheckout;
use crate::push::{CurrentSecrets, Record, Superseded, superseded_copy};
use crate::store::{Entry, MeshStore, State, Store as _, StoreError};
use crate::types::SecretName;

/// The number of pushes with new secrets that a checkout is compared with. Each comparison runs git.
const COMPARED_PUSHES: usize = 16;

/// The secrets of a checkout that a later push has replaced.
pub(crate) struct FormerSecrets {
    /// The reason to refuse a deploy.
    pub replaced_by: Superseded,
    /// The deployed sources of those secrets, with which an emergency goes on.
    pub copies: BTreeMap<SecretName, SecretSource>,
}

/// A checkout that is newer than the pushes with new secrets has returned to a former value on purpose. `author` is
/// `user@host`.
pub(crate) fn find_former_secrets(
    checkout: (&Utf8Path, &Loaded, Option<&GitCheckout>),
    author: &str,
    (state, store): (&State, &mut MeshStore),
    sources: &dyn Sources,
) -> Result<Option<FormerSecrets>, StoreError> {
    let (_, loaded, git) = checkout;
    if file_secrets(loaded).next().is_none() {
        return Ok(None);
    }
    let (mesh, mut deployed) = (&loaded.mesh, Record::load(state)?.deployed);
    let secrets = CurrentSecrets {
        mesh,
        state,
        sources,
    };
    let is_replaced = |name: &&SecretName| {
        let replaced = deployed.replaced_secrets.get(*name);
        replaced.is_some_and(|all| {
            let held: BTreeSet<_> = deployed.digests_of(name).flatten().collect();
            let own = secrets.current(name);
            own.is_some_and(|own| all.contains(&own) && held != BTreeSet::from([own]))
        })
    };
    let names: BTreeSet<_> = file_secrets(loaded).filter(is_replaced).collect();
    if names.is_empty() {
        return Ok(None);
    }
    deployed.secrets.retain(|name, _| names.contains(name));

    // The last push alone would not do: it may be a recovery from this very checkout.
    let mut journal = store.journal(MAX_JOURNAL_ENTRIES)?;
    journal.retain(|record| !record.entry.keeps_versions || record.entry.changes_secrets);
    let pushes = journal.iter().enumerate().rev();
    let pushes = pushes.filter(|(_, record)| record.entry.changes_secrets);
    for (index, record) in pushes.take(COMPARED_PUSHES) {
        let superseded = if lacks_uncommitted_changes(git, author, &record.entry) {
            superseded_copy(&record.entry)
        } else {
            superseded_in(journal.get(..=index).unwrap_or_default(), checkout, store)?
        };
        if let Some(replaced_by) = superseded {
            let copies = deployed.secrets;
            return Ok(Some(FormerSecrets {
                replaced_by,
                copies,
            }));
        }
    }
    Ok(None)
}

/// Whether someone else made `push` from this commit with changes. Its own author may have undone them on purpose.
fn lacks_uncommitted_changes(git: Option<&GitCheckout>, author: &str, push: &Entry) -> bool {
    let commits = git.zip(push.commit.as_ref());
    push.who != author
        && commits.is_some_and(|(ours, theirs)| ours.commit.hash == theirs.hash && theirs.dirty)
}

/// Records the values of secrets that a push without code has just replaced. Returns whether there are any.
pub(crate) fn record_replaced_secrets(writing: &mut Writing) -> Result<bool, StoreError> {
    let names: Vec<_> = file_secrets(&writing.loaded).collect();
    if names.is_empty() || writing.loaded.checkout_state == CheckoutState::Outdated {
        return Ok(false);
    }
    let state = writing.store.load()?;
    let (before, mut record) = (Record::load(&writing.state)?, Record::load(&state)?);
    let has_replaced = record.deployed.note_replaced(&before.deployed, &names);
    if has_replaced {
        writing.store.commit(&record.into_changes(&state))?;
    }
    Ok(has_replaced)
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
