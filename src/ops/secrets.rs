//! Rotates generated secrets. The caller commits the changes.

use crate::mesh::Mesh;
use crate::provision::secrets::mint;
use crate::store::{Change, SystemRandom};
use crate::types::{SecretName, nearest};

#[derive(Debug, thiserror::Error)]
pub(crate) enum RotateError {
    #[error("secret {0} is not declared with `generate`")]
    NotGenerated(SecretName),
    /// Carries the closest declared name.
    #[error("unknown secret {0}{suggestion}", suggestion = .1.as_ref().map(|name| format!("; did you mean {name}?")).unwrap_or_default())]
    Unknown(SecretName, Option<String>),
}

/// The change that gives `secret` a new value.
pub(crate) fn rotate(mesh: &Mesh, secret: &SecretName) -> Result<Change, RotateError> {
    match mint(mesh, secret, &mut SystemRandom) {
        Some(value) => Ok(Change::Secret(secret.clone(), value)),
        None if mesh.secrets.contains_key(secret) => Err(RotateError::NotGenerated(secret.clone())),
        None => {
            let closest = nearest(secret.as_str(), mesh.secrets.keys().map(SecretName::as_str));
            Err(RotateError::Unknown(secret.clone(), closest))
        }
    }
}
