//! Notes about differences between the store's recipients and the declared ones.

use std::sync::{Mutex, PoisonError};

use super::{Context, Writing};
use crate::cli::output::phrases::list;
use crate::cli::ui::Line;
use crate::mesh::{self, Mesh, Recipient, SourceNeed};
use crate::ops::store::ownership::other_environments;
use crate::ops::text::quoted;
use crate::store::{AccessChanges, State, has_key};

/// A command's knowledge of access to its store.
#[derive(Debug, Default)]
pub(super) struct AccessState {
    pending: Mutex<AccessChanges>,
    readmitted: Vec<Recipient>,
}

impl Context {
    /// The changes that the next write makes, as found by the last [`Context::reading`].
    pub(in crate::cli) fn pending_access(&self) -> AccessChanges {
        let pending = self.access.pending.lock();
        pending.unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub(super) fn set_pending_access(&self, changes: AccessChanges) {
        let pending = self.access.pending.lock();
        *pending.unwrap_or_else(PoisonError::into_inner) = changes;
    }

    /// Lets this command add recipients that were removed earlier.
    pub(in crate::cli) fn readmit(&mut self, recipients: Vec<Recipient>) {
        self.access.readmitted = recipients;
    }

    pub(super) fn readmitted(&self) -> &[Recipient] {
        &self.access.readmitted
    }
}

/// The name with the key, because a name can stay while its key changes.
pub(in crate::cli) fn describe(recipient: &Recipient) -> String {
    format!("{} ({})", recipient.name.trim(), recipient.key.trim())
}

fn names(recipients: &[Recipient]) -> String {
    list(recipients.iter().map(|one| one.name.trim()))
}

/// Reports removed recipients and how to rotate the secrets that they may still know.
fn removal_note(recipients: &[Recipient], mesh: &Mesh, state: &State) -> String {
    let names = names(recipients);
    let mut steps = Vec::new();
    if !state.provisions.is_empty() {
        steps.push("run `grid rotate --all` and push to rotate the accounts".to_owned());
    }
    if state.identities.authorities().newest().is_some() {
        steps.push(
            "run `grid rotate --ca` and push to rotate the CA and site identities".to_owned(),
        );
    }
    if !mesh.secrets.is_empty() {
        steps.push("rotate the values in `[secrets]` at their source".to_owned());
    }
    let steps = if steps.is_empty() {
        String::new()
    } else {
        format!(": {}", steps.join("; "))
    };
    format!(
        "{names} can no longer decrypt the store, which was re-encrypted with a new key, but may know its secrets \
         and can still decrypt older copies{steps}"
    )
}

/// Prints the changes that opening the store for writing has made.
pub(super) fn note_applied(context: &mut Context, writing: &Writing, access: &AccessChanges) {
    let mut notes = Vec::new();
    if !access.removed.is_empty() {
        let (mesh, state) = (&writing.loaded.mesh, &writing.state);
        notes.push(removal_note(&access.removed, mesh, state));
        notes.extend(other_stores_note(writing, &access.removed));
    }
    let added = access.added.iter();
    notes.extend(added.map(|one| format!("{} can now decrypt the store", describe(one))));
    notes.extend(access.blocked.iter().map(blocked_note));
    for note in notes {
        context.ui.note(&Line::note(note));
    }
}

fn other_stores_note(writing: &Writing, removed: &[Recipient]) -> Option<String> {
    let others = other_environments(&writing.folder, writing.loaded.environment());
    let described = others.iter().map(|environment| {
        let name = environment.as_ref().map_or_else(
            || "the base declaration".to_owned(),
            |name| format!("environment {name}"),
        );
        let loaded = mesh::load_as(&writing.folder, environment.as_ref(), SourceNeed::Optional);
        let is_listed = loaded.is_ok_and(|loaded| {
            let declared = &loaded.mesh.recipients;
            removed.iter().any(|one| has_key(declared, &one.key))
        });
        if is_listed {
            format!("{name} (whose `recipients` still has the key)")
        } else {
            name
        }
    });
    (!others.is_empty()).then(|| {
        format!(
            "each environment has its own store, so {} may still have access in {}: remove the key and push there too",
            names(removed),
            list(described)
        )
    })
}

/// Prints the changes that the next write will make.
pub(in crate::cli) fn note_pending(context: &mut Context, access: &AccessChanges) {
    let mut notes = Vec::new();
    if !access.removed.is_empty() {
        notes.push(pending_removal_note(&access.removed));
    }
    notes.extend(access.added.iter().map(|one| {
        format!(
            "{} is new in `recipients` in mesh.toml: the next push grants access to the store",
            describe(one)
        )
    }));
    notes.extend(access.blocked.iter().map(blocked_note));
    for note in notes {
        context.ui.note(&Line::note(note));
    }
}

/// The pending changes as steps of a plan.
pub(in crate::cli) fn planned_steps(access: &AccessChanges) -> Vec<String> {
    let step = |verb: &str, one: &Recipient| format!("{verb} {}", describe(one));
    let removed = access.removed.iter();
    let added = access.added.iter();
    removed
        .map(|one| step("revoke store access of", one))
        .chain(added.map(|one| step("grant store access to", one)))
        .chain(access.blocked.iter().map(blocked_note))
        .collect()
}

fn blocked_note(recipient: &Recipient) -> String {
    format!(
        "{} was removed from the store earlier and gets no access: delete the entry from `recipients`, or run \
         `grid store readmit {}`",
        describe(recipient),
        quoted(recipient.name.trim())
    )
}

fn pending_removal_note(recipients: &[Recipient]) -> String {
    format!(
        "{} can still decrypt the store without being in `recipients` in mesh.toml: the next push revokes that \
         access",
        names(recipients)
    )
}

/// Warns a writer whose key is not declared.
pub(super) fn undeclared_writer(identity: &str) -> String {
    format!(
        "your identity, {identity}, is not in `recipients` in mesh.toml and loses access when another operator \
         writes to the store"
    )
}
