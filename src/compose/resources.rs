//! Renders the mesh as Kubernetes resources: a `GridNetwork`, one `GridSite` per machine, and their Secrets.
//!
//! Rendering mints nothing and omits references to keys that grid does not have.
//!
//! A site's private key is exported only by [`secrets`], as a redacting [`Secret`]. The CA key is never exported.

pub(crate) mod extended;
pub(crate) mod notes;

use std::collections::BTreeMap;

use serde_json::Value;

use super::World;
use super::authorities::authorities_pem;
use super::rules::identities::{identity, lacks_identity, pins};
use super::rules::swim_keys::KeyUsage;
use crate::gossip::config::SECRET_ENTRIES;
use crate::kube::network::{NetworkInput, SecretReference, TlsReferences, network};
use crate::kube::secret::{Base64, DataKey, Notation, SecretData, SecretInput, SecretKind, secret};
use crate::kube::site::{Pins, SiteInput, site};
use crate::mesh::{Node, Resources};
use crate::provision::certificate::{self, CertificateError};
use crate::types::{MAX_PINS, MeshName, NodeName, ObjectName, PeerTrust, Secret};

/// The Secret data key of the CA certificate.
const CA: &str = "ca.crt";

/// A failure to render the resources.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ResourceError {
    /// These sites have no identity, so their peers would reject them.
    #[error(
        "no identity has been minted for {}: under trust \"pin\" peers reject a site without one",
        names(.0)
    )]
    NoIdentity(Vec<NodeName>),
    /// A site has more pins than peers accept.
    #[error("{site} has {count} pins, but peers accept at most {MAX_PINS}: push to it first")]
    Pins { site: NodeName, count: usize },
    #[error("failed to encode the key of {site}: {why}")]
    Key {
        site: NodeName,
        why: CertificateError,
    },
}

fn names(nodes: &[NodeName]) -> String {
    const MAX_SHOWN: usize = 12;
    let mut shown: Vec<&str> = nodes.iter().map(NodeName::as_str).collect();
    shown.truncate(MAX_SHOWN);
    let more = nodes.len().saturating_sub(MAX_SHOWN);
    let shown = shown.join(", ");
    if more == 0 {
        shown
    } else {
        format!("{shown} and {more} more")
    }
}

/// Checks that every site has an identity if trust is `pin`.
pub fn all_have_identities(world: &World<'_>) -> Result<(), ResourceError> {
    let trust = world.mesh.signals.as_ref().map(|signals| signals.trust());
    let by_pin = trust == Some(PeerTrust::Pin);
    let nodes = world.mesh.nodes.keys();
    let lacking: Vec<NodeName> = nodes
        .filter(|node| by_pin && lacks_identity(world, node))
        .cloned()
        .collect();
    if lacking.is_empty() {
        Ok(())
    } else {
        Err(ResourceError::NoIdentity(lacking))
    }
}

/// The `GridNetwork`, then each machine's `GridSite` in name order. With `at`, the network is rendered for that site's
/// cluster: it has the site's region and zone, and refers to its certificate if grid mints it.
///
/// Sites without a pin are rendered too; use [`all_have_identities`] to detect them.
pub fn resources(
    world: &World<'_>,
    settings: &Resources,
    at: Option<&Node>,
) -> Result<Vec<Value>, ResourceError> {
    let mesh = world.mesh;
    let signals = mesh.signals.as_ref();
    let by_pin = signals.is_some_and(|signals| signals.trust() == PeerTrust::Pin);
    let location = match at {
        Some(node) => mesh.location(node),
        None => signals.map(|s| s.location.clone()).unwrap_or_default(),
    };
    let input = NetworkInput {
        name: mesh.name.clone(),
        mode: signals.and_then(|signals| signals.mode),
        trust: signals.and_then(|signals| signals.declared_trust),
        seeds: signals.map(|s| s.seeds.clone()).unwrap_or_default(),
        grid_id: signals.and_then(|signals| signals.grid_id.clone()),
        region: location.region,
        zone: location.zone,
        swim: None,
        tls: references(world, settings, at),
    };
    let mut all = vec![network(&input, &settings.generation)];
    for node in mesh.nodes.values() {
        let location = mesh.location(node);
        let input = SiteInput {
            name: node.name.clone(),
            gateway: node.gateway.clone(),
            pins: if signals.is_none() || by_pin {
                pins_of(world, node)?
            } else {
                None
            },
            region: location.region,
            zone: location.zone,
        };
        all.push(site(&input, &mesh.name, &settings.generation));
    }
    Ok(all)
}

fn pins_of(world: &World<'_>, node: &Node) -> Result<Option<Pins>, ResourceError> {
    let (pins, _) = pins(world, node);
    let mut pins_left = pins.iter();
    match (pins_left.next(), pins_left.next(), pins_left.next()) {
        (None, _, _) => Ok(None),
        (Some(one), None, _) => Ok(Some(Pins::One(*one))),
        (Some(one), Some(other), None) => Ok(Some(Pins::Two(*one, *other))),
        _ => Err(ResourceError::Pins {
            site: node.name.clone(),
            count: pins.len(),
        }),
    }
}

/// Whether the site uses an identity that grid has minted.
fn has_identity(world: &World<'_>, node: &Node) -> bool {
    world.mesh.signals.is_some()
        && !node.has_own_identity()
        && identity(world, &node.name).is_some()
}

fn ca_name(mesh: &MeshName) -> ObjectName {
    ObjectName::of_mesh(mesh, "ca")
}

fn site_name(mesh: &MeshName) -> ObjectName {
    ObjectName::of_mesh(mesh, "site")
}

fn swim_name(mesh: &MeshName) -> ObjectName {
    ObjectName::of_mesh(mesh, "swim")
}

fn references(world: &World<'_>, settings: &Resources, at: Option<&Node>) -> TlsReferences {
    let mesh = &world.mesh.name;
    let reference = |name: ObjectName, key: Option<&str>| SecretReference {
        name,
        namespace: settings.namespace.clone(),
        key: key.and_then(DataKey::new),
    };
    let has_ca = world.mesh.signals.is_some() && !authorities_pem(world).is_empty();
    let has_swim_key =
        world.mesh.signals.is_some() && !world.identities.authorities().swim.is_empty();
    let has_site = match at {
        Some(node) => has_identity(world, node),
        None => world.mesh.nodes.values().any(|n| has_identity(world, n)),
    };
    TlsReferences {
        authority: has_ca.then(|| reference(ca_name(mesh), Some(CA))),
        site: has_site.then(|| reference(site_name(mesh), None)),
        swim_key: has_swim_key.then(|| reference(swim_name(mesh), Some(SECRET_ENTRIES[0]))),
    }
}

/// The Secrets for the cluster of `at`: the CA certificates, the site's certificate and key if grid mints them, and the
/// SWIM keys.
pub fn secrets(
    world: &World<'_>,
    settings: &Resources,
    at: &Node,
    notation: Notation,
) -> Result<Vec<Secret>, ResourceError> {
    let mut all = tls_secrets(world, settings, at, notation)?;
    if let (Some(_), Some(keys)) = (&world.mesh.signals, KeyUsage::of(world).keyring()) {
        let entries = SECRET_ENTRIES.into_iter().zip(keys.entries());
        let data = entries.filter_map(|(name, text)| {
            Some((DataKey::new(name)?, SecretData::Bytes(Base64::new(text?)?)))
        });
        let input = SecretInput {
            name: swim_name(&world.mesh.name),
            namespace: settings.namespace.clone(),
            kind: SecretKind::Opaque,
            data: data.collect(),
        };
        all.push(secret(&input, notation));
    }
    Ok(all)
}

fn tls_secrets(
    world: &World<'_>,
    settings: &Resources,
    at: &Node,
    notation: Notation,
) -> Result<Vec<Secret>, ResourceError> {
    let mesh = &world.mesh.name;
    let bundle = authorities_pem(world);
    if world.mesh.signals.is_none() || bundle.is_empty() {
        return Ok(Vec::new());
    }
    let input = |name, kind, data: Vec<(&str, Secret)>| SecretInput {
        name,
        namespace: settings.namespace.clone(),
        kind,
        data: data
            .into_iter()
            .filter_map(|(key, text)| Some((DataKey::new(key)?, SecretData::Text(text))))
            .collect::<BTreeMap<_, _>>(),
    };
    let ca = vec![(CA, Secret::new(bundle.clone()))];
    let mut all = vec![secret(
        &input(ca_name(mesh), SecretKind::Opaque, ca),
        notation,
    )];
    if let Some(identity) = identity(world, &at.name).filter(|_| has_identity(world, at)) {
        let key = identity.key.pem().map_err(|why| ResourceError::Key {
            site: at.name.clone(),
            why,
        })?;
        let data = vec![
            (CA, Secret::new(bundle)),
            (
                "tls.crt",
                Secret::new(certificate::pem(&identity.certificate)),
            ),
            ("tls.key", key),
        ];
        all.push(secret(
            &input(site_name(mesh), SecretKind::Tls, data),
            notation,
        ));
    }
    Ok(all)
}
