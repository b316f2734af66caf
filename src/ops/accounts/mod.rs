//! Issues, revokes and rotates accounts in a loaded state. The caller commits the resulting [`changes`].

pub(crate) mod databases;
pub(crate) mod inspect;
pub(crate) mod reused;
pub(crate) mod select;

use std::collections::BTreeSet;
use std::time::Duration;

use jiff::Timestamp;

use self::databases::IssueOptions;
use self::select::{AccountError, check_issuable, check_plausible, select};
use crate::compose::rules::uses::Uses;
use crate::mesh::Mesh;
use crate::provision::{self, Issued, ProvisionId, Provisions};
use crate::store::{Change, State, SystemRandom};
use crate::types::{NodeName, ServiceName};

type Outcomes<T> = Result<Vec<(ProvisionId, T)>, AccountError>;

/// A callee has no accounts. One that was revoked earlier still counts, since only `grid issue` lets its consumer start.
pub(crate) fn existing(mesh: &Mesh, provisions: &Provisions) -> BTreeSet<ProvisionId> {
    let accounts = provisions
        .iter()
        .filter(|(id, provision)| !mesh.is_callee(&id.provider) || provision.is_revoked());
    accounts.map(|(id, _)| id).collect()
}

/// The number of the account's newest generation, or 0 if it has none.
pub(crate) fn generation(state: &State, id: &ProvisionId) -> u32 {
    let provision = state.provisions.get(&id.provider, &id.consumer);
    provision.map_or(0, |provision| provision.newest().generation.number)
}

fn is_revoked(state: &State, id: &ProvisionId) -> bool {
    let provision = state.provisions.get(&id.provider, &id.consumer);
    provision.is_some_and(|provision| provision.is_revoked())
}

/// The store changes that save these accounts.
pub(crate) fn changes<'a>(
    state: &State,
    ids: impl Iterator<Item = &'a ProvisionId>,
) -> Vec<Change> {
    let change = |id: &ProvisionId| {
        let provision = state.provisions.get(&id.provider, &id.consumer)?;
        Some(Change::Provision(id.clone(), provision.clone()))
    };
    ids.filter_map(change).collect()
}

/// Mints the accounts that `service` needs on `nodes`.
pub(crate) fn mint_for(
    mesh: &Mesh,
    state: &mut State,
    service: &ServiceName,
    nodes: &BTreeSet<NodeName>,
) -> Vec<ProvisionId> {
    let wanted = provision::wanted_by(mesh, &state.provisions, nodes).into_iter();
    let wanted: Vec<_> = wanted.filter(|id| id.consumer == *service).collect();
    provision::mint(&mut state.provisions, &wanted, state.era, &mut SystemRandom);
    state.provisions.date(&wanted, Timestamp::now());
    wanted
}

/// Issues accounts. Wildcards match declared consumptions as well as existing accounts.
pub(crate) fn issue(
    mesh: &Mesh,
    state: &mut State,
    patterns: &[String],
    options: &IssueOptions<'_>,
) -> Outcomes<Issued> {
    let known = existing(mesh, &state.provisions);
    let declared = mesh.services.values().flat_map(|service| {
        service.consumes.keys().map(|provider| ProvisionId {
            provider: provider.clone(),
            consumer: service.name.clone(),
        })
    });
    let declared = declared.filter(|id| !mesh.is_callee(&id.provider));
    let candidates = declared.chain(known.iter().cloned()).collect();
    let check = |id: &ProvisionId| check_issuable(mesh, &known, id, options.outside);
    let ids = select(patterns, &candidates, check)?;
    let issue = |id| {
        let provisions = &mut state.provisions;
        let shared = options.resolve(mesh, provisions, &id)?;
        let issued = provisions.issue(mesh, &id, state.era, &mut SystemRandom);
        if issued == Issued::Minted {
            provisions.date([&id], Timestamp::now());
        }
        provisions.share_database(&id, shared);
        Ok((id, issued))
    };
    ids.into_iter().map(issue).collect()
}

/// Revokes accounts. Returns for each whether it was already revoked.
pub(crate) fn revoke(mesh: &Mesh, state: &mut State, patterns: &[String]) -> Outcomes<bool> {
    let known = existing(mesh, &state.provisions);
    let ids = select(patterns, &known, |id| check_plausible(mesh, &known, id))?;
    let revoke = |id| {
        let was_revoked = is_revoked(state, &id);
        state.provisions.revoke(&id)?;
        Ok((id, was_revoked))
    };
    ids.into_iter().map(revoke).collect()
}

/// Rotates accounts, or all of them if `patterns` is empty. Returns for each whether it was issued manually and is
/// used by no machine. With `min_age`, younger accounts are skipped, and so are those manual ones unless they are named.
pub(crate) fn rotate(
    mesh: &Mesh,
    state: &mut State,
    patterns: &[String],
    cut: bool,
    min_age: Option<Duration>,
) -> Outcomes<bool> {
    let known = existing(mesh, &state.provisions);
    let mut ids = match patterns {
        [] => known,
        _ => select(patterns, &known, |id| check_plausible(mesh, &known, id))?,
    };
    // Wildcards skip revoked accounts. Naming one explicitly fails below.
    ids.retain(|id| !is_revoked(state, id) || patterns.contains(&id.to_string()));
    let uses = Uses::of(&state.fleet);
    let is_unused = |provisions: &Provisions, id: &ProvisionId| {
        let provision = provisions.get(&id.provider, &id.consumer);
        provision.is_some_and(|provision| provision.by_hand)
            && uses.accounts(&id.provider, &id.consumer).next().is_none()
    };
    let (provisions, now) = (&mut state.provisions, Timestamp::now());
    if let Some(min_age) = min_age {
        let cutoff = now.checked_sub(min_age).unwrap_or(Timestamp::MIN);
        ids.retain(|id| {
            let provision = provisions.get(&id.provider, &id.consumer);
            // A scheduled rotation would lock out a consumer to which no push delivers the new secret.
            provision.is_none_or(|provision| provision.is_minted_by(cutoff))
                && (!is_unused(provisions, id) || patterns.contains(&id.to_string()))
        });
    }
    let rotate = |id: ProvisionId| {
        let unused = is_unused(provisions, &id);
        provisions.rotate(&id, cut, state.era, &mut SystemRandom)?;
        provisions.date([&id], now);
        Ok((id, unused))
    };
    ids.into_iter().map(rotate).collect()
}
