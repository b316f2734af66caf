//! Brings the accounts of an outdated store up to date with a machine that is taken over.
//!
//! A machine reports generations but no secrets, so an unknown generation is replaced by a higher one. The report is
//! untrusted, and counts only for the services that are declared on that machine.

use std::collections::{BTreeMap, BTreeSet};

use crate::compose::rules::grants::wanted;
use crate::compose::site;
use crate::delivery::RemoteState;
use crate::gossip::config::KEY_FILES;
use crate::mesh::{Mesh, SecretSource};
use crate::provision;
use crate::provision::{Provision, ProvisionId};
use crate::state::manifest::{Grants, Manifest};
use crate::state::sent::Fleet;
use crate::store::State;
use crate::types::{Digest, Generation, NodeName, RandomSource, SecretName, ServiceName};

/// Reported numbers are capped, so that a machine cannot exhaust them.
const MAX_REPORTED_NUMBER: u32 = u32::MAX / 2;

/// The generations on a grant list, by consumer.
type GenerationsByConsumer = BTreeMap<ServiceName, BTreeSet<Generation>>;

fn by_consumer(grants: &Grants) -> GenerationsByConsumer {
    let mut listed = GenerationsByConsumer::new();
    for grant in grants {
        listed
            .entry(grant.consumer.clone())
            .or_default()
            .insert(grant.generation);
    }
    listed
}

/// The grant lists that the store recorded before the take-over, by provider and machine.
#[derive(Default)]
pub(in crate::push) struct RecordedLists(
    BTreeMap<ServiceName, BTreeMap<NodeName, GenerationsByConsumer>>,
);

impl RecordedLists {
    pub fn of(fleet: &Fleet) -> Self {
        let mut lists = Self::default();
        for (node, machine) in fleet {
            let sent = machine.sent.as_ref().filter(|sent| !sent.is_hearsay);
            for (provider, _) in machine.services() {
                if let Some(grants) = sent.and_then(|sent| sent.grants(provider)) {
                    lists
                        .0
                        .entry(provider.clone())
                        .or_default()
                        .insert(node.clone(), by_consumer(grants));
                }
            }
        }
        lists
    }

    /// The account's generations on `node`, or on the provider's previous machine if it has moved since.
    fn generations(&self, id: &ProvisionId, node: &NodeName) -> Option<&BTreeSet<Generation>> {
        let lists = self.0.get(&id.provider)?;
        lists
            .get(node)
            .or_else(|| lists.values().next())?
            .get(&id.consumer)
    }
}

/// A difference between the store and a machine that needs the operator's attention.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub(crate) enum RecoveryNote {
    #[error(
        "{0} was closed after this copy of the store was made and stays revoked; `grid issue` reopens it"
    )]
    Revoked(ProvisionId),
    #[error(
        "{0} is revoked in this copy of the store but was issued again later, so it stays open with a new secret"
    )]
    Reissued(ProvisionId),
    #[error(
        "{0} is not on its provider's list and will be granted; if it had been revoked, run `grid revoke` again"
    )]
    Unlisted(ProvisionId),
    #[error(
        "{0} is unknown to this store and will be closed; if it is still needed, run `grid issue` again"
    )]
    Unknown(ProvisionId),
    #[error(
        "{0} has a new secret; `grid provisions {0} --show-secrets` shows it for clients outside the mesh"
    )]
    NewExternalSecret(ProvisionId),
    #[error(
        "site keys were rotated after this copy of the store was made; run `grid rotate --ca` to replace the old ones"
    )]
    SiteKeys,
    #[error(
        "the gossip key was rotated after this copy of the store was made; run `grid rotate --swim` to replace the old one"
    )]
    SwimKey,
    #[error(
        "the generated secret {0} gets this store's value; if another store or copy created or rotated it, that value \
         remains only in the machines' old releases, which later sends delete"
    )]
    GeneratedSecret(SecretName),
}

/// The changes that one machine's report causes.
#[derive(Default)]
pub(in crate::push) struct Recovered {
    pub provisions: BTreeMap<ProvisionId, Provision>,
    pub notes: Vec<RecoveryNote>,
}

/// Compares the store with `remote`, the state of `node` as another store or copy left it.
pub(in crate::push) fn recover(
    mesh: &Mesh,
    state: &State,
    recorded: &RecordedLists,
    node: &NodeName,
    remote: &RemoteState,
    random: &mut dyn RandomSource,
) -> Recovered {
    let (Some(manifest), Some(held)) = (&remote.manifest, remote.token) else {
        return Recovered::default();
    };
    let known = state
        .fleet
        .get(node)
        .and_then(|machine| machine.token)
        .filter(|known| known.store == state.id);
    let is_later = known.is_none_or(|known| (held.era, held.push) >= (known.era, known.push));
    let is_copy = held.store == state.id;
    if is_copy && (!is_later || state.fleet.values().any(|machine| machine.took(&held))) {
        // The store is at least as recent as the machine.
        return Recovered::default();
    }
    let mut recovery = Recovery {
        mesh,
        state,
        random,
        is_copy,
        result: Recovered::default(),
    };
    for (name, service) in &manifest.services {
        if !mesh
            .services
            .get(name)
            .is_some_and(|declared| declared.nodes.contains(node))
        {
            continue;
        }
        if let Some(grants) = remote.lists.get(name).or(service.grants.as_ref()) {
            let mut listed = by_consumer(grants);
            let stored = state.provisions.of(name).map(|(consumer, _)| consumer);
            let declared = mesh
                .services
                .keys()
                .filter(|consumer| mesh.consumption(name, consumer).is_some());
            for consumer in stored.chain(declared) {
                listed.entry(consumer.clone()).or_default();
            }
            for (consumer, generations) in listed {
                let id = ProvisionId {
                    provider: name.clone(),
                    consumer,
                };
                let before = recorded.generations(&id, node).filter(|_| is_copy);
                match generations.last() {
                    Some(highest) => recovery.listed(id, *highest, &generations, before),
                    None => recovery.unlisted(id, before.is_some()),
                }
            }
        }
        for (provider, bound) in &service.bindings {
            let id = ProvisionId {
                provider: provider.clone(),
                consumer: name.clone(),
            };
            if mesh.consumption(provider, name).is_some()
                && !recovery.is_revoked(&id)
                && recovery.is_ahead(&id, bound.generation)
            {
                recovery.mint_above(&id, bound.generation.number);
            }
        }
    }
    let reported = manifest.site.as_ref().and_then(|site| site.identity);
    if is_copy
        && state
            .identities
            .of(node)
            .is_some_and(|stored| reported > Some(stored.newest().number))
    {
        recovery.result.notes.push(RecoveryNote::SiteKeys);
    }
    if is_copy && has_newer_swim_key(state, manifest) {
        recovery.result.notes.push(RecoveryNote::SwimKey);
    }
    // A manifest does not identify the values of generated secrets, so any may differ in a release from elsewhere.
    let machine = state.fleet.get(node);
    let is_composed = machine.is_some_and(|machine| machine.is_composed(&manifest.digest()));
    for (name, source) in &mesh.secrets {
        if !is_composed && matches!(source, SecretSource::Generated(_)) {
            recovery
                .result
                .notes
                .push(RecoveryNote::GeneratedSecret(name.clone()));
        }
    }
    recovery.result
}

/// Whether the site's current or next SWIM key replaced the stored ones.
fn has_newer_swim_key(state: &State, manifest: &Manifest) -> bool {
    let keys = state.identities.authorities().swim.secrets();
    let stored: BTreeSet<Digest> = keys
        .map(|key| Digest::of(key.expose().as_bytes()))
        .collect();
    let [current, next, _] = KEY_FILES.map(|name| site::file(manifest, name));
    !stored.is_empty()
        && current
            .into_iter()
            .chain(next)
            .any(|file| !stored.contains(&file.sha256))
}

struct Recovery<'a> {
    mesh: &'a Mesh,
    state: &'a State,
    random: &'a mut dyn RandomSource,
    /// Whether a later copy of this store sent the release. Only then does a missing grant show that it was closed.
    is_copy: bool,
    result: Recovered,
}

impl Recovery<'_> {
    /// Handles an account with the generations `now` on its provider's list, and `before` on the recorded one.
    fn listed(
        &mut self,
        id: ProvisionId,
        highest: Generation,
        now: &BTreeSet<Generation>,
        before: Option<&BTreeSet<Generation>>,
    ) {
        if self.get(&id).is_none() && !self.is_wanted(&id) {
            return self.result.notes.push(RecoveryNote::Unknown(id));
        }
        if self.is_revoked(&id) {
            if self.is_ahead(&id, highest) {
                self.mint_above(&id, highest.number);
                // A revocation that this copy has not delivered may be more recent than the machine's list.
                if self.is_copy && before.is_none() {
                    self.result.notes.push(RecoveryNote::Reissued(id))
                } else {
                    self.close(&id, provision::State::Revoked, |_| true)
                }
            }
            return;
        }
        let is_closed = |generation| {
            before.is_some_and(|before| before.contains(&generation)) && !now.contains(&generation)
        };
        let is_unusable = self.get(&id).is_some_and(|provision| {
            let newest = provision.newest().generation;
            // Both copies may have minted this number, with different secrets.
            let is_ambiguous =
                newest == highest && before.is_some_and(|before| !before.contains(&newest));
            is_closed(newest) || is_ambiguous && !provision.by_hand
        });
        if is_unusable || self.is_ahead(&id, highest) {
            self.mint_above(&id, highest.number);
        }
        // The outdated record of a consumer that is not reached would otherwise put these back on the list.
        self.close(&id, provision::State::Cut, is_closed);
    }

    /// Handles an account that is missing from its provider's list.
    fn unlisted(&mut self, id: ProvisionId, was_listed: bool) {
        if self.is_revoked(&id) {
            return;
        }
        match (was_listed, self.is_wanted(&id)) {
            (true, true) => {
                self.close(&id, provision::State::Revoked, |_| true);
                self.result.notes.push(RecoveryNote::Revoked(id));
            }
            // The consumer was unassigned, perhaps after a revocation, so its secret must not return with it.
            (true, false) => {
                self.close(&id, provision::State::Cut, |_| true);
                self.mint_above(&id, 0);
            }
            (false, true) => self.result.notes.push(RecoveryNote::Unlisted(id)),
            (false, false) => {}
        }
    }

    fn get(&self, id: &ProvisionId) -> Option<&Provision> {
        self.result
            .provisions
            .get(id)
            .or_else(|| self.state.provisions.get(&id.provider, &id.consumer))
    }

    fn is_revoked(&self, id: &ProvisionId) -> bool {
        self.get(id).is_some_and(Provision::is_revoked)
    }

    fn is_wanted(&self, id: &ProvisionId) -> bool {
        let by_hand = self.get(id).is_some_and(|provision| provision.by_hand);
        wanted(self.mesh, &id.provider, &id.consumer, by_hand).is_some()
    }

    /// Whether the store lacks `reported` and has no higher number.
    fn is_ahead(&self, id: &ProvisionId, reported: Generation) -> bool {
        self.get(id).is_none_or(|provision| {
            provision.get(reported).is_none()
                && reported.number >= provision.newest().generation.number
        })
    }

    fn mint_above(&mut self, id: &ProvisionId, reported: u32) {
        let mut fresh = Provision::draw(false, self.state.era, self.random)
            .newest()
            .clone();
        let old = self.get(id);
        let by_hand = old.is_some_and(|old| old.by_hand);
        let highest = old
            .map_or(0, |old| old.newest().generation.number)
            .max(reported.min(MAX_REPORTED_NUMBER));
        fresh.generation.number = highest.saturating_add(1);
        if by_hand && !self.is_revoked(id) {
            self.result
                .notes
                .push(RecoveryNote::NewExternalSecret(id.clone()));
        }
        let generations = self
            .get(id)
            .into_iter()
            .flat_map(Provision::generations)
            .cloned();
        self.set(
            id,
            Provision::from_stored(by_hand, generations.chain([fresh]).collect()),
        );
    }

    fn close(
        &mut self,
        id: &ProvisionId,
        state: provision::State,
        is_selected: impl Fn(Generation) -> bool,
    ) {
        let Some(old) = self.get(id) else { return };
        let mut generations: Vec<_> = old.generations().cloned().collect();
        for credential in &mut generations {
            if credential.state == provision::State::Live && is_selected(credential.generation) {
                credential.state = state;
            }
        }
        self.set(id, Provision::from_stored(old.by_hand, generations));
    }

    fn set(&mut self, id: &ProvisionId, provision: Option<Provision>) {
        let Some(mut provision) = provision else {
            return;
        };
        provision.shared_database = self.get(id).and_then(|old| old.shared_database.clone());
        if self.get(id) != Some(&provision) {
            self.result.provisions.insert(id.clone(), provision);
        }
    }
}
