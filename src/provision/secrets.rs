//! Secrets whose values are in the store: those declared with `generate` or `stored`.

use std::collections::BTreeMap;

use crate::mesh::{Mesh, SecretSource};
use crate::types::{RandomSource, Secret, SecretName};

/// The minted values. A value outlives its declaration, because data may still be encrypted with it.
pub(crate) type GeneratedSecrets = BTreeMap<SecretName, Secret>;

/// The values of `grid secret set`. They are kept apart, so that a minted value never stands in for an unset one.
pub(crate) type StoredSecrets = BTreeMap<SecretName, Secret>;

/// Mints the declared secrets that have no value yet.
pub(crate) fn mint_missing(
    mesh: &Mesh,
    stored: &GeneratedSecrets,
    rng: &mut dyn RandomSource,
) -> GeneratedSecrets {
    let missing = mesh
        .secrets
        .keys()
        .filter(|name| !stored.contains_key(*name));
    missing
        .filter_map(|name| Some((name.clone(), mint(mesh, name, rng)?)))
        .collect()
}

/// Mints a new value. `None` unless `name` is declared with `generate`.
pub(crate) fn mint(mesh: &Mesh, name: &SecretName, rng: &mut dyn RandomSource) -> Option<Secret> {
    match mesh.secrets.get(name)? {
        SecretSource::Generated(bytes) => Some(Secret::generate(*bytes, rng)),
        _ => None,
    }
}

/// Mints the secret from which the keys of `encrypt` derive.
pub(crate) fn mint_for_tunnels(rng: &mut dyn RandomSource) -> Secret {
    Secret::generate(32, rng)
}

/// The values for templates. A push mints before it composes, so only previews see the placeholder of an unminted secret.
pub(crate) fn current(mesh: &Mesh, stored: &GeneratedSecrets) -> GeneratedSecrets {
    let values = mesh.secrets.iter().filter_map(|(name, source)| {
        let SecretSource::Generated(bytes) = source else {
            return None;
        };
        let placeholder = || {
            let length = bytes.saturating_mul(4).div_ceil(3);
            Secret::new("not-minted-yet-".chars().cycle().take(length).collect())
        };
        let value = stored.get(name).cloned().unwrap_or_else(placeholder);
        Some((name.clone(), value))
    });
    values.collect()
}
