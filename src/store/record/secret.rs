//! The record of a generated or stored secret.

use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

use super::FORMAT;
use crate::types::Secret;

#[derive(Serialize, Deserialize)]
pub(in crate::store) struct SecretRecord {
    pub(super) format: u32,
    value: Zeroizing<String>,
}

impl SecretRecord {
    pub fn of(secret: &Secret) -> Self {
        Self {
            format: FORMAT,
            value: Zeroizing::new(secret.expose().to_owned()),
        }
    }

    pub fn into_secret(mut self) -> Secret {
        Secret::new(std::mem::take(&mut *self.value))
    }
}
