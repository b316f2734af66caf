//! Rotates generated secrets. The caller commits the changes.

use crate::compose::tunnel::has_tunnel;
use crate::mesh::Loaded;
use crate::mesh::tunnel::TUNNEL_SECRET;
use crate::provision::secrets::{mint, mint_for_tunnels};
use crate::store::{Change, State, SystemRandom};
use crate::types::text::short_list;
use crate::types::{SecretName, nearest};

#[derive(Debug, thiserror::Error)]
pub(crate) enum RotateError {
    #[error("secret {0} is not declared with `generate`")]
    NotGenerated(SecretName),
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
        return Ok(Change::Secret(
            secret.clone(),
            mint_for_tunnels(&mut SystemRandom),
        ));
    }
    match mint(mesh, secret, &mut SystemRandom) {
        Some(value) => Ok(Change::Secret(secret.clone(), value)),
        None if mesh.secrets.contains_key(secret) => Err(RotateError::NotGenerated(secret.clone())),
        None => {
            let closest = nearest(secret.as_str(), mesh.secrets.keys().map(SecretName::as_str));
            Err(RotateError::Unknown(secret.clone(), closest))
        }
    }
}
