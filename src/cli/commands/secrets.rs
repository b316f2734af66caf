//! `grid rotate --secret`.

use std::collections::BTreeSet;
use std::time::Duration;

use super::change::{commit, name};
use crate::cli::context::Context;
use crate::cli::exit::CommandError;
use crate::cli::view::Changed;
use crate::mesh::Mesh;
use crate::provision::secrets::mint;
use crate::store::{Change, SystemRandom};
use crate::types::{SecretName, nearest};

pub(super) fn rotate(context: &mut Context, names: &[String]) -> crate::cli::Result {
    let names = names.iter().map(|text| name(text, SecretName::new));
    let names = names.collect::<Result<BTreeSet<_>, _>>()?;
    let writing = context.writing("rotate", Duration::ZERO)?;
    let mesh = &writing.loaded.mesh;
    let (mut changes, mut changed) = (Vec::new(), Vec::new());
    for secret in names {
        let value = mint(mesh, &secret, &mut SystemRandom);
        let value = value.ok_or_else(|| not_generated(mesh, &secret))?;
        changes.push(Change::Secret(secret.clone(), value));
        changed.push(Changed::RotatedSecret { secret });
    }
    commit(context, writing, changes, changed)
}

fn not_generated(mesh: &Mesh, secret: &SecretName) -> CommandError {
    if mesh.secrets.contains_key(secret) {
        return CommandError::usage(format!("secret {secret} is not declared with `generate`"))
            .hint("change the value at its source, then run `grid push --behind`");
    }
    let similar = nearest(secret.as_str(), mesh.secrets.keys().map(SecretName::as_str));
    CommandError::usage(match similar {
        Some(similar) => format!("unknown secret {secret}; did you mean {similar}?"),
        None => format!("unknown secret {secret}"),
    })
}
