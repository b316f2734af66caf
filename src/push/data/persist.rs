//! Reports the changes that `persist` keeps from a machine, and restarts a service that loses a persistent path.

use crate::data::edits::is_within;
use crate::mesh::Mesh;
use crate::push::batch::ConditionalWork;
use crate::push::batch::{Batch, Send};
use crate::push::inputs::Inputs;
use crate::push::rollout::migrations::note_skipped_migrations;
use crate::push::step::Review;
use crate::push::stored_state::StoredState;
use crate::state::images::marked;
use crate::state::manifest::Manifest;
use crate::state::persist;
use crate::store::StoreError;
use crate::types::{FindingKind, ServiceName};

/// The number of files that a note names.
const MAX_NAMED: usize = 5;

/// A note for each service with deleted files below its persistent paths, which stay on the machine.
pub(crate) fn undelivered(old: &Manifest, new: &Manifest, mesh: &Mesh) -> Vec<String> {
    let notes = old.services.iter().filter_map(|(name, old)| {
        let paths = mesh.persist(name);
        let (new, prefix) = (new.services.get(name).filter(|_| !paths.is_empty())?, format!("services/{name}/"));
        let changed = old.files.iter().filter_map(|file| {
            let path = file.path.as_str().strip_prefix(&prefix)?;
            let now = new.files.binary_search_by(|other| other.path.cmp(&file.path)).ok().and_then(|at| new.files.get(at));
            let is_data = paths.iter().any(|persistent| is_within(path, persistent.path.as_str()));
            (is_data && now.is_none()).then_some(path)
        });
        let mut changed: Vec<_> = changed.take(MAX_NAMED + 1).collect();
        if let Some(last) = changed.get_mut(MAX_NAMED) {
            *last = "and others";
        }
        let changed = Some(changed.join(", ")).filter(|changed| !changed.is_empty())?;
        Some(format!("the deletion of {changed} of {name} will not arrive: `persist` keeps the machine's own data there"))
    });
    notes.collect()
}

/// Shows the notes on `batch`, and adds the work for changes of `persist`.
pub(in crate::push) fn review(
    inputs: &Inputs<'_>,
    state: &mut StoredState<'_>,
    batch: &mut Batch,
) -> Result<Review, StoreError> {
    let mut result = Review::Ready;
    for send in batch.sends.iter_mut().filter(|_| !batch.is_verification) {
        for name in review_paths(inputs, state, send)? {
            state.machine(send.node()).force_reapply([&name]);
            result = Review::PlanAgain;
        }
        note_skipped_migrations(inputs, state, send);
        let notes = send
            .base
            .iter()
            .flat_map(|base| undelivered(base, &send.bundle.manifest, inputs.mesh));
        notes.collect::<Vec<_>>().into_iter().for_each(|note| {
            inputs.note_once(FindingKind::Declaration.warning(note).on(send.node()))
        });
    }
    state.record_all()?;
    Ok(result)
}

/// Adds the work for the paths that enter or leave `persist` to `send`. Returns the services that `send` must
/// apply again, and does not.
fn review_paths(
    inputs: &Inputs<'_>,
    state: &mut StoredState<'_>,
    send: &mut Send,
) -> Result<Vec<ServiceName>, StoreError> {
    let mut reapplied = Vec::new();
    let Some(base) = send.base.clone() else {
        return Ok(reapplied);
    };
    for (name, old) in &base.services {
        let file = old.command(name, persist::FILE);
        let new = send.bundle.manifest.services.get(name);
        if new.is_none_or(|new| new.command(name, persist::FILE) == file) {
            continue;
        }
        let text = match file {
            Some(file) => state.store.content(&file.sha256)?.unwrap_or_default(),
            None => Default::default(),
        };
        let text = String::from_utf8_lossy(&text);
        let held = persist::paths(&text);
        let declared = inputs.mesh.persist(name).iter();
        let declared: Vec<_> = declared.map(|one| one.path.as_str()).collect();

        let added = outside(&declared, &held);
        if !added.is_empty() && marked(name, old).is_some() {
            send.conditional.push(container_copy(name, added));
        }
        let dropped = outside(&held, &declared);
        if dropped.is_empty() {
            continue;
        }
        let (list, root) = (dropped.join(", "), &send.target.node.root);
        if state.deployments.data.has_accepted_edit(name) {
            send.conditional.push(ConditionalWork {
                work: "drop-paths",
                service: name.clone(),
                description: format!("leave {list} of {name} behind in {root}/data/{name}"),
                paths: dropped,
                skipped_if: "no data is there",
            });
        }
        // The running directory has a link at such a path, so the service needs a new one.
        let machine = state.fleet.get(send.node());
        let again = machine.and_then(|machine| machine.again.get(name));
        if again.is_none_or(|again| *again == old.again) {
            reapplied.push(name.clone());
        }
    }
    Ok(reapplied)
}

/// Those of `paths` that are within none of `others`.
fn outside(paths: &[&str], others: &[&str]) -> Vec<String> {
    let is_outside = |path: &&&str| !others.iter().any(|other| is_within(path, other));
    paths
        .iter()
        .filter(is_outside)
        .map(ToString::to_string)
        .collect()
}

fn container_copy(name: &ServiceName, paths: Vec<String>) -> ConditionalWork {
    let paths: Vec<_> = paths.iter().map(|path| format!("/{path}")).collect();
    ConditionalWork {
        work: "copy-from-container",
        service: name.clone(),
        description: format!("copy {} out of the container of {name}", paths.join(", ")),
        paths,
        skipped_if: "the container has no files there",
    }
}
