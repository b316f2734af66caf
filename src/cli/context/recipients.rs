//! Notes about differences between the store's recipients and the declared ones.

use super::{Context, Reading};
use crate::cli::output::phrases::list;
use crate::cli::ui::Line;
use crate::mesh::{Mesh, Recipient};
use crate::store::State;

fn names(recipients: &[Recipient]) -> String {
    list(recipients.iter().map(|one| one.name.trim()))
}

/// Reports removed recipients and how to rotate the secrets that they may still know.
pub(super) fn removal_note(recipients: &[Recipient], mesh: &Mesh, state: &State) -> String {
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

/// Prints the recipients that the next write will remove.
pub(in crate::cli) fn note(context: &mut Context, reading: &Reading) {
    if !reading.to_be_taken_out.is_empty() {
        let text = pending_removal_note(&reading.to_be_taken_out);
        context.ui.note(&Line::note(text));
    }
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
