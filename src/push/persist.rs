//! Reports the changes that `persist` keeps from a machine, and restarts a service that loses a persistent path.

use super::inputs::Inputs;
use super::migrations::note_skipped_migrations;
use super::planner::{Batch, Send};
use super::stored_state::StoredState;
use crate::mesh::Extensions;
use crate::state::manifest::Manifest;
use crate::state::persist;
use crate::store::StoreError;

/// The number of files that a note names.
const MAX_NAMED: usize = 5;

pub(super) fn is_within(path: &str, persistent: &str) -> bool {
    path.strip_prefix(persistent)
        .is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// A note for each service with changed or deleted files below its persistent paths, where the machine's data wins.
pub(crate) fn undelivered(old: &Manifest, new: &Manifest, extensions: &Extensions) -> Vec<String> {
    let notes = old.services.iter().filter_map(|(name, old)| {
        let paths = &extensions.service(name).persist;
        let (new, prefix) = (new.services.get(name).filter(|_| !paths.is_empty())?, format!("services/{name}/"));
        let changed = old.files.iter().filter_map(|file| {
            let path = file.path.as_str().strip_prefix(&prefix)?;
            let now = new.files.binary_search_by(|other| other.path.cmp(&file.path)).ok().and_then(|at| new.files.get(at));
            let is_data = paths.iter().any(|persistent| is_within(path, persistent.path.as_str()));
            (is_data && now.is_none_or(|now| now.sha256 != file.sha256)).then_some(path)
        });
        let mut changed = Vec::from_iter(changed.take(MAX_NAMED + 1));
        if let Some(last) = changed.get_mut(MAX_NAMED) {
            *last = "and others";
        }
        let changed = Some(changed.join(", ")).filter(|changed| !changed.is_empty())?;
        Some(format!("the change to {changed} of {name} will not arrive: `persist` keeps the machine's own data there"))
    });
    notes.collect()
}

/// Shows the notes on `batch`. Returns false if the state changed, so that the batch must be planned again.
pub(super) fn review(
    inputs: &Inputs<'_>,
    state: &mut StoredState<'_>,
    batch: &Batch,
) -> Result<bool, StoreError> {
    for send in batch.sends.iter().filter(|_| !batch.is_verification) {
        restart_without_dropped_paths(inputs, state, send)?;
        note_skipped_migrations(inputs, state, send);
        let notes = send
            .base
            .iter()
            .flat_map(|base| undelivered(base, &send.bundle.manifest, &inputs.extensions));
        Vec::from_iter(notes)
            .into_iter()
            .for_each(|note| inputs.note_once(note));
    }
    state.record_all()?;
    Ok(state.is_scheduled)
}

/// The running directory has a link at such a path, so the service needs a new one.
fn restart_without_dropped_paths(
    inputs: &Inputs<'_>,
    state: &mut StoredState<'_>,
    send: &Send,
) -> Result<(), StoreError> {
    let (node, extensions) = (send.node(), inputs.extensions.clone());
    for (name, old) in send.base.iter().flat_map(|base| &base.services) {
        let Some((file, new)) = old
            .command(name, persist::FILE)
            .zip(send.bundle.manifest.services.get(name))
        else {
            continue;
        };
        if new.command(name, persist::FILE) == Some(file) {
            continue;
        }
        let text = state.store.content(&file.sha256)?.unwrap_or_default();
        let text = String::from_utf8_lossy(&text);
        let mut dropped = persist::paths(&text);
        dropped.retain(|path| {
            !extensions
                .service(name)
                .persist
                .iter()
                .any(|kept| is_within(path, kept.path.as_str()))
        });
        if dropped.is_empty() {
            continue;
        }
        let (dropped, root) = (dropped.join(", "), &send.target.node.root);
        inputs.note_once(format!("{dropped} of {name} leaves `persist`, so {name} restarts without that data, which stays in {root}/data/{name}"));
        if state
            .fleet
            .get(node)
            .and_then(|machine| machine.again.get(name))
            .is_none_or(|again| *again == old.again)
        {
            state.machine(node).force_reapply([name]);
        }
    }
    Ok(())
}
