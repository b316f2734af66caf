//! Rotates site identities and the certificate authority in a loaded state. The caller commits the changes.

use jiff::civil::Date;

use super::text::list;
use crate::compose::rules::identities::{CaRenewalBlocker, ca_renewal_blocker, in_use};
use crate::mesh::Mesh;
use crate::provision::certificate::CertificateError;
use crate::store::{Change, State, SystemRandom};
use crate::types::NodeName;

#[derive(Debug, thiserror::Error)]
pub(crate) enum RotateError {
    #[error("{0} has no identity issued by this mesh")]
    NoIdentity(NodeName),
    #[error("the previous rotation of {0}'s identity is still in progress")]
    SiteInProgress(NodeName),
    #[error("this mesh has no certificate authority yet")]
    NoAuthority,
    #[error("the previous CA rotation is still in progress")]
    AuthorityInProgress,
    #[error("the previous CA is still needed: its certificates may be in use at unobserved sites ({})", list(.0))]
    AuthorityInUse(Vec<NodeName>),
    #[error(transparent)]
    Certificate(#[from] CertificateError),
}

/// The result of a rotation.
pub(crate) struct Rotation {
    /// Each site with the number of its new identity.
    pub sites: Vec<(NodeName, u32)>,
    /// The number of the new authority, if one was minted.
    pub authority: Option<u32>,
    pub changes: Vec<Change>,
}

/// Gives each site a new identity. An authority that is about to expire is replaced too.
pub(crate) fn rotate_sites(
    mesh: &Mesh,
    state: &mut State,
    sites: impl IntoIterator<Item = NodeName>,
    today: Date,
) -> Result<Rotation, RotateError> {
    let before = newest_authority(state);
    let (mut rotated, mut changes) = (Vec::new(), Vec::new());
    for site in sites {
        check_renewable(state, &site)?;
        let identities = &mut state.identities;
        identities.renew(&mesh.name, &site, today, &mut SystemRandom)?;
        if let Some(identity) = identities.of(&site) {
            changes.push(Change::Identity(site.clone(), identity.clone()));
            rotated.push((site, identity.newest().number));
        }
    }
    changes.push(authorities_change(state));
    Ok(Rotation {
        sites: rotated,
        authority: newest_authority(state).filter(|number| Some(*number) != before),
        changes,
    })
}

pub(crate) fn rotate_authority(
    mesh: &Mesh,
    state: &mut State,
    today: Date,
) -> Result<Rotation, RotateError> {
    newest_authority(state).ok_or(RotateError::NoAuthority)?;
    match ca_renewal_blocker(&state.world(mesh)) {
        Some(CaRenewalBlocker::UnderWay) => return Err(RotateError::AuthorityInProgress),
        Some(CaRenewalBlocker::Unseen(sites)) => {
            return Err(RotateError::AuthorityInUse(sites.into_iter().collect()));
        }
        None => {}
    }
    let identities = &mut state.identities;
    identities.renew_authority(&mesh.name, today, &mut SystemRandom)?;
    Ok(Rotation {
        sites: Vec::new(),
        authority: newest_authority(state),
        changes: vec![authorities_change(state)],
    })
}

/// Saves the authorities, the SWIM keys and the serial counter, so that no serial number is reused.
pub(crate) fn authorities_change(state: &State) -> Change {
    Change::Authorities(state.identities.authorities().clone())
}

fn newest_authority(state: &State) -> Option<u32> {
    let newest = state.identities.authorities().newest();
    newest.map(|authority| authority.number)
}

/// Only one rotation per site can be in progress, because peers accept at most two of its identities.
fn check_renewable(state: &State, site: &NodeName) -> Result<(), RotateError> {
    let identity = state.identities.of(site);
    let identity = identity.ok_or_else(|| RotateError::NoIdentity(site.clone()))?;
    let used = state.fleet.get(site).map(in_use).unwrap_or_default();
    match used
        .iter()
        .all(|number| *number == identity.newest().number)
    {
        true => Ok(()),
        false => Err(RotateError::SiteInProgress(site.clone())),
    }
}
