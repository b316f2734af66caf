//! Secrets whose values are in the store: those declared with `generate` or `stored`.

use std::collections::BTreeMap;

use ring::hmac;

use crate::mesh::tunnel::TUNNEL_SECRET;
use crate::mesh::{Mesh, SecretSource};
use crate::types::{Digest, NodeName, RandomSource, Secret, SecretName, ServiceName};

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

/// Mints a secret from which grid derives others: the keys of `encrypt`, or the proofs in archives.
pub(crate) fn mint_root(rng: &mut dyn RandomSource) -> Secret {
    Secret::generate(32, rng)
}

fn keyed_digest(key: &Secret, text: &str) -> Digest {
    let key = hmac::Key::new(hmac::HMAC_SHA256, key.expose().as_bytes());
    Digest::of(hmac::sign(&key, text.as_bytes()).as_ref())
}

/// Keyed with the value alone, so that it can be compared after the store was replaced. Archives have the result.
pub(crate) fn secret_digest(name: &SecretName, value: &Secret) -> Digest {
    keyed_digest(value, &format!("grid-backup {name}"))
}

/// Shows that `node`, or else the controller, has written an archive of `service`. Anyone can encrypt an archive, but
/// only the recipients can read the proof in one.
pub(crate) fn backup_proof(
    root: &Secret,
    service: &ServiceName,
    node: Option<&NodeName>,
) -> Digest {
    let writer = node.map_or("", NodeName::as_str);
    keyed_digest(root, &format!("proof {service} {writer}"))
}

/// The password of a server's admin and the keys of the tunnels only give access.
pub(crate) fn may_encrypt(mesh: &Mesh, name: &SecretName) -> bool {
    let mut providers = mesh.services.values().flat_map(|one| &one.provides);
    matches!(mesh.secrets.get(name), Some(SecretSource::Generated(_)))
        && name.as_str() != TUNNEL_SECRET
        && providers.all(|provides| provides.provider.kind().admin_secret() != Some(name))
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
