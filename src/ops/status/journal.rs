//! Adds journal information to node statuses: sends in progress, and the outcome of the last failed send.

use std::collections::{BTreeMap, BTreeSet};

use super::{MachineState, NodeStatus};
use crate::mesh::Loaded;
use crate::ops::push::forgotten_in;
use crate::push::{FenceOwner, fence_owner};
use crate::store::{Fence, Holder, JournalRecord, State, Store, StoreError, Touch, Touched};
use crate::types::NodeName;

/// Entries read in the first pass. Every push retries nodes that are behind, so recent entries usually suffice.
pub(super) const RECENT_ENTRIES: usize = 16;

/// A push that the node's fence rejected.
pub(crate) struct Fenced {
    pub push: u64,
    pub owner: FenceOwner,
    pub fence: Fence,
}

/// The last push to a node, if it failed there.
pub(crate) struct LastPush {
    pub push: u64,
    pub cause: String,
    pub declaration_changed: bool,
    pub hint: Option<String>,
    pub how: Touch,
    /// Whether the test of a binding or a tunnel has withheld a change, and would do so again.
    pub is_blocked: bool,
    pub has_output: bool,
}

/// Annotates the nodes that need a push. Returns the fenced nodes that were previously forgotten.
pub(crate) fn annotate(
    store: &mut dyn Store,
    max_entries: usize,
    loaded: &Loaded,
    state: &State,
    running: Option<&Holder>,
    statuses: &mut BTreeMap<NodeName, NodeStatus>,
) -> Result<BTreeSet<NodeName>, StoreError> {
    let pending = statuses.iter().filter(|(_, status)| status.needs_push());
    let mut unexplained = pending.map(|(node, _)| node.clone()).collect();
    let mut records = store.journal(RECENT_ENTRIES)?;
    if let Some(push) = running.and_then(|holder| running_push(&records, holder)) {
        for (node, status) in statuses.iter_mut() {
            status.sending =
                status.state == MachineState::Uncertain && attempt_of(state, node) == Some(push);
        }
    }
    apply_records(loaded, state, &records, statuses, &mut unexplained);
    if statuses
        .iter()
        .any(|(node, status)| needs_older_entries(status, unexplained.contains(node)))
    {
        records = store.journal(max_entries)?;
        apply_records(loaded, state, &records, statuses, &mut unexplained);
    }
    let is_fenced = |node: &NodeName| statuses.get(node).is_some_and(|s| s.fenced.is_some());
    Ok(forgotten_in(&records, &is_fenced))
}

/// The push that `holder` started. `None` if it has only just taken the lock; the store's last push is then an
/// earlier one, which may have been killed.
fn running_push(records: &[JournalRecord], holder: &Holder) -> Option<u64> {
    let mut newest = records.iter().rev().map(|record| &record.entry);
    newest.find(|entry| entry.is_begun_by(holder))?.push
}

/// The push whose send to `node` has no known outcome.
fn attempt_of(state: &State, node: &NodeName) -> Option<u64> {
    let attempt = state.fleet.get(node)?.attempt.as_ref()?;
    Some(attempt.token.push)
}

/// A fenced node may have been forgotten long ago. Pushes to other nodes do not retry an uncertain or rolled-back
/// node, so its last entry may be old too. A send in progress has no outcome to find.
fn needs_older_entries(status: &NodeStatus, is_unexplained: bool) -> bool {
    let has_failed = matches!(
        status.state,
        MachineState::Uncertain | MachineState::RolledBack
    );
    status.fenced.is_some() || has_failed && is_unexplained && !status.sending
}

/// Annotates each `unexplained` node from the newest record that mentions it, and removes it from the set.
fn apply_records(
    loaded: &Loaded,
    state: &State,
    records: &[JournalRecord],
    statuses: &mut BTreeMap<NodeName, NodeStatus>,
    unexplained: &mut BTreeSet<NodeName>,
) {
    let mut trusted = BTreeSet::new();
    for record in records.iter().rev() {
        trusted.extend(trusted_by(&record.entry.command));
        for (node, touched) in &record.entry.machines {
            // Commands such as `grid evidence clear` or a partial `grid forget` do not affect the send's outcome.
            if record.entry.push.is_none() && !touched.is_forgotten_whole() {
                continue;
            }
            // Composition errors are evaluated on every run.
            if touched.how == Touch::Uncomposed {
                continue;
            }
            let Some(status) = statuses.get_mut(node).filter(|_| unexplained.remove(node)) else {
                continue;
            };
            let push = record.entry.push.unwrap_or(state.push);
            if predates_attempt(state, push, node) {
                continue;
            }
            if status.state == MachineState::Uncertain {
                status.fenced = fenced(loaded, state, push, node, touched);
            }
            let same_declaration = record.entry.declaration == Some(loaded.digest);
            status.last = last(push, touched, same_declaration);
            if let Some(last) = status
                .last
                .as_mut()
                .filter(|_| trusted.contains(node.as_str()))
            {
                // The host key has been trusted since.
                last.hint.take_if(|hint| hint.contains("grid trust "));
            }
        }
    }
    let oldest = records.iter().filter_map(|record| record.entry.push).min();
    if let Some(oldest) = oldest {
        unexplained.retain(|node| !predates_attempt(state, oldest, node));
    }
}

/// The machine whose key this command trusted.
fn trusted_by(command: &str) -> Option<&str> {
    let mut words = command.split_whitespace();
    words.find(|word| *word == "trust")?;
    words.find(|word| !word.starts_with('-'))
}

/// Whether `push` predates the node's unresolved send. That send's push was killed before journaling its outcome,
/// and older entries do not describe it.
fn predates_attempt(state: &State, push: u64, node: &NodeName) -> bool {
    attempt_of(state, node).is_some_and(|attempt| push < attempt)
}

fn fenced(
    loaded: &Loaded,
    state: &State,
    push: u64,
    node: &NodeName,
    touched: &Touched,
) -> Option<Fenced> {
    let fence = touched.fence.as_ref()?;
    // The fence is irrelevant if the node has moved to another address or root.
    let declared = loaded.mesh.nodes.get(node);
    let attempt = state.fleet.get(node)?.attempt.as_ref();
    let at = attempt.and_then(|attempt| attempt.at.as_ref());
    if at
        .zip(declared)
        .is_some_and(|(at, declared)| !at.is_at(declared))
    {
        return None;
    }
    (touched.how == Touch::Fenced).then(|| Fenced {
        push,
        owner: fence_owner(state, push, node, fence.held.as_ref()),
        fence: fence.clone(),
    })
}

/// Describes a failed send. A changed declaration may have fixed the cause, so the hint is then dropped unless the
/// node was unreachable.
fn last(push: u64, touched: &Touched, same_declaration: bool) -> Option<LastPush> {
    let has_failed = matches!(
        touched.how,
        Touch::NotReached | Touch::Refused | Touch::RolledBack | Touch::Uncertain
    );
    // A failed test has a hint only if it has withheld a change.
    let is_blocked =
        matches!(touched.how, Touch::Applied | Touch::Verified) && touched.hint.is_some();
    let cause = touched.why.clone().filter(|_| has_failed || is_blocked)?;
    let hint_applies = same_declaration || touched.how == Touch::NotReached;
    Some(LastPush {
        push,
        cause,
        declaration_changed: !same_declaration,
        hint: touched.hint.clone().filter(|_| hint_applies),
        how: touched.how,
        is_blocked: is_blocked && same_declaration,
        has_output: !touched.output.is_empty(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn older_entries_are_read_only_for_fenced_or_unexplained_nodes() {
        use MachineState::{Behind, NeverSent, RolledBack, Uncertain, Waits};
        for state in [Uncertain, RolledBack] {
            let mut status = NodeStatus::new(state);
            assert!(needs_older_entries(&status, true), "{state:?}");
            assert!(!needs_older_entries(&status, false), "{state:?}");
            status.sending = true;
            assert!(!needs_older_entries(&status, true), "{state:?}");
            status.sending = false;
            status.fenced = Some(Fenced {
                push: 1,
                owner: FenceOwner::OtherStore,
                fence: Fence {
                    held: None,
                    log: None,
                },
            });
            assert!(needs_older_entries(&status, false), "{state:?}");
        }
        for state in [Behind, NeverSent, Waits] {
            assert!(
                !needs_older_entries(&NodeStatus::new(state), true),
                "{state:?}"
            );
        }
    }
}
