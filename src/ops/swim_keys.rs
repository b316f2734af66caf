//! Rotates the SWIM key and describes the progress of a rotation.

use super::text::short_list;
use crate::compose::World;
use crate::compose::rules::swim_keys::{KeyUsage, unobserved_sites};
use crate::compose::site::has_current_secrets;
use crate::mesh::Mesh;
use crate::provision::swim_keys::SwimKeys;
use crate::store::{State, SystemRandom};
use crate::types::NodeName;

#[derive(Debug, thiserror::Error)]
pub(crate) enum RotateError {
    #[error(
        "this mesh has no SWIM key: a push mints one if the declaration has a `[signals]` table"
    )]
    NoKey,
    #[error("no SWIM key rotation is waiting for manifests to be applied")]
    NothingToConfirm,
    #[error("the manifests of {0} are out of date: run `grid push --behind` and apply them first")]
    NotPushed(NodeName),
}

/// Returns the keys with a new generation.
pub(crate) fn rotate(world: &World<'_>) -> Result<SwimKeys, RotateError> {
    if world.mesh.signals.is_none() || world.identities.authorities().swim.is_empty() {
        return Err(RotateError::NoKey);
    }
    Ok(KeyUsage::of(world).rotated(&mut SystemRandom))
}

/// Returns the keys after the operator has applied the manifests of all unobserved sites.
pub(crate) fn confirm(world: &World<'_>) -> Result<SwimKeys, RotateError> {
    if world.identities.authorities().swim.unobserved.is_none() {
        return Err(RotateError::NothingToConfirm);
    }
    match unobserved_sites(world).find(|node| !has_current_secrets(world, node)) {
        Some(node) => Err(RotateError::NotPushed(node.name.clone())),
        None => Ok(KeyUsage::of(world).confirmed()),
    }
}

/// Describes a missing key or an unfinished rotation.
pub(crate) fn note(mesh: &Mesh, state: &State) -> Option<String> {
    mesh.signals.as_ref()?;
    let world = &state.world(mesh);
    let authorities = world.identities.authorities();
    if authorities.swim.is_empty() && authorities.newest().is_some() {
        return Some(
            "the sites have no SWIM key and cannot gossip: `grid push --behind` delivers one"
                .to_owned(),
        );
    }
    let usage = KeyUsage::of(world);
    let blocking = usage.blocking();
    let action = if unobserved_sites(world).any(|node| blocking.contains(&node.name)) {
        ": apply the pushed manifests, then run `grid rotate --swim --applied` and push again"
    } else {
        ""
    };
    (!blocking.is_empty()).then(|| {
        format!(
            "the old SWIM key stays valid while its rotation waits for {}{action}",
            short_list(blocking.iter().copied())
        )
    })
}
