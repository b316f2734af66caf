//! `grid rotate --secret`.

use std::collections::BTreeSet;
use std::time::Duration;

use super::change::{commit, name};
use crate::cli::context::Context;
use crate::cli::exit::CommandError;
use crate::cli::view::Changed;
use crate::ops::secrets::{self, RotateError};
use crate::types::SecretName;

pub(super) fn rotate(context: &mut Context, names: &[String]) -> crate::cli::Result {
    let names = names.iter().map(|text| name(text, SecretName::new));
    let names = names.collect::<Result<BTreeSet<_>, _>>()?;
    let writing = context.writing("rotate", Duration::ZERO)?;
    let (mut changes, mut changed) = (Vec::new(), Vec::new());
    for secret in names {
        changes.push(secrets::rotate(&writing.loaded, &writing.state, &secret).map_err(with_hint)?);
        changed.push(Changed::RotatedSecret { secret });
    }
    commit(context, writing, changes, changed)
}

fn with_hint(error: RotateError) -> CommandError {
    let usage = CommandError::usage(&error);
    match error {
        RotateError::NotGenerated(_) => {
            usage.hint("change the value at its source, then run `grid push --keep-versions`")
        }
        RotateError::Stored(secret) => {
            usage.hint(format!("run `grid secret set {secret}` to replace its value"))
        }
        RotateError::Encrypting => usage.hint(
            "set `encrypt = false`, run `grid push --all`, rotate the secret, and push with `encrypt = true` again",
        ),
        RotateError::TunnelRemains(_) => usage.hint(
            "end any hold, forget the machines and former addresses that are gone, and run `grid push --all`",
        ),
        RotateError::Unknown(..) => usage,
    }
}
