//! Renders the CA bundle that sites trust.

use super::World;
use super::rules::identities::authorities;
use crate::provision::certificate;

/// The PEM bundle of trusted CAs: the mesh's own, then those added by the declaration.
pub fn authorities_pem(world: &World<'_>) -> String {
    let own = authorities(world).into_iter();
    let own = own.map(|one| certificate::pem(&one.certificate));
    let signals = world.mesh.signals.iter();
    let more = signals.map(|signals| signals.authorities.clone());
    own.chain(more).collect()
}
