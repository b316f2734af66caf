//! Rotates site identities and the certificate authority in a loaded state. The caller commits the changes.

use jiff::civil::Date;

use super::text::list;
use crate::compose::rules::identities::{CaRenewalBlocker, ca_renewal_blocker, in_use};
use crate::mesh::Mesh;
use crate::provision::Identity;
use crate::provision::certificate::CertificateError;
use crate::store::{Change, State, SystemRandom};
use crate::types::{Finding, FindingKind, NodeName, PeerTrust};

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
    /// The certificates that stay valid.
    pub warnings: Vec<Finding>,
}

/// Gives each site a new identity. An authority that is about to expire is replaced too.
pub(crate) fn rotate_sites(
    mesh: &Mesh,
    state: &mut State,
    sites: impl IntoIterator<Item = NodeName>,
    today: Date,
) -> Result<Rotation, RotateError> {
    let before = newest_authority(state);
    // For these sites, the rotation is the last step after a new CA, and replaces no certificate that may have leaked.
    let finishing = sites_on_old_authority(mesh, state);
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
    let replaced = rotated
        .iter()
        .filter(|(site, _)| !finishing.contains(&site));
    let warnings = replaced.filter_map(|(site, newest)| {
        valid_certificate_warning(mesh, state, site, |number| number + 1 == *newest)
    });
    Ok(Rotation {
        warnings: warnings.collect(),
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
        warnings: old_authority_warning(mesh, state).into_iter().collect(),
    })
}

/// Peers then accept every certificate that a trusted CA has issued for a declared site.
fn trusts_authorities(mesh: &Mesh) -> bool {
    let trust = mesh.signals.as_ref().map(|signals| signals.trust());
    trust == Some(PeerTrust::Spiffe)
}

/// Says how long the identities of `site` whose number `is_old` stay valid.
pub(super) fn valid_certificate_warning(
    mesh: &Mesh,
    state: &State,
    site: &NodeName,
    is_old: impl Fn(u32) -> bool,
) -> Option<Finding> {
    if !trusts_authorities(mesh) {
        return None;
    }
    let generations = state.identities.of(site)?.generations();
    let old = generations
        .filter(|generation| is_old(generation.number))
        .last()?;
    let until = state.identities.authorities().end_of(old);
    let condition = if mesh.nodes.contains_key(site) {
        ""
    } else {
        " whenever a site of that name is declared"
    };
    let warning = FindingKind::Site.warning(format!(
        "with `trust = \"spiffe\"`, the old certificate of {site} stays valid until {until}, and peers accept it{condition}"
    ));
    let remedy = if Some(old.authority) == newest_authority(state) {
        "if its key has leaked, run `grid rotate --ca`, after which peers reject it"
    } else {
        "peers reject it once the rotation of the CA has ended, which `grid status` describes"
    };
    Some(warning.with_remedy(remedy.to_owned()))
}

/// The `manifests` sites whose previous identity keeps an old CA trusted.
fn sites_on_old_authority<'a>(mesh: &'a Mesh, state: &State) -> Vec<&'a NodeName> {
    let Some(newest) = newest_authority(state).filter(|_| trusts_authorities(mesh)) else {
        return Vec::new();
    };
    let is_old = |identity: &Identity| identity.authority != newest;
    let unobserved = mesh
        .nodes
        .values()
        .filter(|node| !node.is_observed() && !node.has_own_identity());
    unobserved
        .map(|node| &node.name)
        .filter(|site| {
            let identity = state.identities.of(site);
            identity.is_some_and(|identity| {
                is_old(identity.before_newest().unwrap_or(identity.newest()))
            })
        })
        .collect()
}

/// Names the step that ends a CA rotation for `manifests` sites.
pub(crate) fn old_authority_warning(mesh: &Mesh, state: &State) -> Option<Finding> {
    let sites = sites_on_old_authority(mesh, state);
    let arguments = sites
        .iter()
        .map(|site| format!("--site {site}"))
        .collect::<Vec<_>>()
        .join(" ");
    (!sites.is_empty()).then(|| {
        let message = format!(
            "peers accept every certificate of the old CA, because grid cannot observe the switch of {}",
            list(sites)
        );
        FindingKind::Site.warning(message).with_remedy(format!(
            "once you have pushed the new CA and applied the manifests, run `grid rotate {arguments}`, push, and apply them again"
        ))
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
    if used
        .iter()
        .all(|number| *number == identity.newest().number)
    {
        Ok(())
    } else {
        Err(RotateError::SiteInProgress(site.clone()))
    }
}
