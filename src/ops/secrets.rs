//! Rotates generated secrets, and sets stored ones. The caller commits the changes.

use super::sources::without_line_end;
use crate::compose::tunnel::has_tunnel;
use crate::mesh::tunnel::TUNNEL_SECRET;
use crate::mesh::{Loaded, Mesh, SecretSource};
use crate::provision::secrets::{mint, mint_root};
use crate::store::{Change, State, SystemRandom};
use crate::types::text::short_list;
use crate::types::{Secret, SecretName, nearest};

#[derive(Debug, thiserror::Error)]
pub(crate) enum RotateError {
    #[error("secret {0} is not declared with `generate`")]
    NotGenerated(SecretName),
    #[error("secret {0} is not declared with `generate`")]
    Stored(SecretName),
    #[error("secret {TUNNEL_SECRET} cannot be rotated while `encrypt` is on")]
    Encrypting,
    #[error("secret {TUNNEL_SECRET} cannot be rotated while {0} may still have a tunnel")]
    TunnelRemains(String),
    /// Carries the closest declared name.
    #[error("unknown secret {0}{suggestion}", suggestion = .1.as_ref().map(|name| format!("; did you mean {name}?")).unwrap_or_default())]
    Unknown(SecretName, Option<String>),
}

/// The change that gives `secret` a new value.
pub(crate) fn rotate(
    loaded: &Loaded,
    state: &State,
    secret: &SecretName,
) -> Result<Change, RotateError> {
    let mesh = &loaded.mesh;
    if secret.as_str() == TUNNEL_SECRET && !mesh.secrets.contains_key(secret) {
        // An interface has one key, so a pair would be down until both machines had their new ones.
        if loaded.mesh.encryption.is_on() {
            return Err(RotateError::Encrypting);
        }
        let remaining = state
            .fleet
            .iter()
            .filter(|(_, machine)| has_tunnel(machine));
        let nodes = short_list(remaining.map(|(node, _)| node));
        if !nodes.is_empty() {
            return Err(RotateError::TunnelRemains(nodes));
        }
        return Ok(Change::Secret(secret.clone(), mint_root(&mut SystemRandom)));
    }
    match mint(mesh, secret, &mut SystemRandom) {
        Some(value) => Ok(Change::Secret(secret.clone(), value)),
        None if is_stored(mesh, secret) => Err(RotateError::Stored(secret.clone())),
        None if mesh.secrets.contains_key(secret) => Err(RotateError::NotGenerated(secret.clone())),
        None => {
            let closest = nearest(secret.as_str(), mesh.secrets.keys().map(SecretName::as_str));
            Err(RotateError::Unknown(secret.clone(), closest))
        }
    }
}

/// The size limit of a stored secret.
pub(crate) const MAX_STORED_BYTES: usize = 64 * 1024;

#[derive(Debug, thiserror::Error)]
pub(crate) enum InvalidValue {
    #[error("the value is empty")]
    Empty,
    #[error("the value exceeds the limit of {} KiB", MAX_STORED_BYTES / 1024)]
    TooLarge,
    #[error("the value is not valid UTF-8")]
    NotText,
    #[error("the value has a NUL byte, as text in UTF-16 does; save it as UTF-8")]
    HasNul,
}

pub(crate) fn is_stored(mesh: &Mesh, secret: &SecretName) -> bool {
    mesh.secrets.get(secret) == Some(&SecretSource::Stored)
}

/// The value that an operator's input gives a stored secret.
pub(crate) fn stored_value(input: &[u8]) -> Result<Secret, InvalidValue> {
    if input.len() > MAX_STORED_BYTES {
        return Err(InvalidValue::TooLarge);
    }
    if input.contains(&0) {
        return Err(InvalidValue::HasNul);
    }
    let text = std::str::from_utf8(input).map_err(|_| InvalidValue::NotText)?;
    let value = without_line_end(text).without_byte_order_mark();
    if value.expose().is_empty() {
        return Err(InvalidValue::Empty);
    }
    Ok(value)
}
