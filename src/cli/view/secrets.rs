//! The result of `grid secret list`.

use std::collections::BTreeMap;

use crate::mesh::Mesh;
use crate::ops::secrets::is_stored;
use crate::store::State;
use crate::types::SecretName;

/// The stored secrets, without their values.
#[derive(Debug, serde::Serialize, schemars::JsonSchema)]
pub(crate) struct SecretsView {
    /// The secrets that are declared with `stored`, or have a value from `grid secret set`.
    pub secrets: BTreeMap<SecretName, SecretState>,
}

/// The state of a stored secret.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum SecretState {
    /// It has a value.
    Set,
    /// It has no value, so a service that reads it cannot be deployed.
    Unset,
    /// It has a value, but is no longer declared with `stored`.
    Undeclared,
}

impl SecretsView {
    pub fn new(mesh: &Mesh, state: &State) -> Self {
        let values = &state.provisions.stored_secrets;
        let names = mesh.secrets.keys().chain(values.keys());
        let secrets = names.filter_map(|name| {
            let state = match (is_stored(mesh, name), values.contains_key(name)) {
                (true, true) => SecretState::Set,
                (true, false) => SecretState::Unset,
                (false, true) => SecretState::Undeclared,
                (false, false) => return None,
            };
            Some((name.clone(), state))
        });
        Self {
            secrets: secrets.collect(),
        }
    }
}
