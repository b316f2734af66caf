//! A provision, its generations and their states.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::secrets::{GeneratedSecrets, StoredSecrets};
use crate::kinds::DatabaseAccess;
use crate::mesh::Mesh;
use crate::types::{Era, Generation, RandomSource, Salt, Secret, ServiceName};

/// The ID of a provision: `PROVIDER/CONSUMER`.
#[derive(
    Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, schemars::JsonSchema,
)]
pub struct ProvisionId {
    /// The service that provides the account.
    pub provider: ServiceName,
    /// The service that uses the account.
    pub consumer: ServiceName,
}

impl fmt::Display for ProvisionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.provider, self.consumer)
    }
}

/// The state of a generation. Only live generations appear on a grant list.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum State {
    /// The generation grants access while it is the newest or in use.
    Live,
    /// `grid revoke` closed the account.
    Revoked,
    /// `grid rotate --cut` closed this generation and replaced it immediately.
    Cut,
}

/// One generation of a provision.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Credential {
    /// The generation's number and era.
    pub generation: Generation,
    /// Determines whether the generation may appear on a grant list.
    pub state: State,
    /// The plaintext secret.
    pub secret: Secret,
    /// The salt for the password verifier.
    pub salt: Salt,
}

impl Credential {
    fn draw(number: u32, era: Era, rng: &mut dyn RandomSource) -> Self {
        Self {
            generation: Generation { number, era },
            state: State::Live,
            secret: Secret::draw(rng),
            salt: Salt::draw(rng),
        }
    }
}

/// The result of issuing an account.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Issued {
    /// A new credential was minted.
    Minted,
    /// The account already existed and is now marked as manually issued.
    ByHand,
    /// The account already existed and is declared. Nothing changed.
    Already,
}

/// An error rotating or revoking a provision.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ProvisionError {
    /// No such provision.
    #[error("{0} has no account yet")]
    Absent(ProvisionId),
    /// The account is revoked.
    #[error("{0} is revoked")]
    Revoked(ProvisionId),
}

/// One consumer's account on one provider. It has at least one generation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Provision {
    /// Whether the account was issued manually, and so stays granted without a `consumes` entry.
    pub by_hand: bool,
    older: Vec<Credential>,
    newest: Credential,
    /// When the newest generation was minted. Version 0.1.0 did not record it.
    pub(crate) minted: Option<Timestamp>,
    /// The database of a service that a manually issued account uses, instead of one of its own.
    pub(crate) shared_database: Option<DatabaseAccess>,
}

impl Provision {
    /// Mints a first generation.
    pub fn draw(by_hand: bool, era: Era, rng: &mut dyn RandomSource) -> Self {
        Self {
            by_hand,
            older: Vec::new(),
            newest: Credential::draw(1, era, rng),
            minted: None,
            shared_database: None,
        }
    }

    /// Restores a stored provision. `None` if `generations` is empty.
    pub fn from_stored(by_hand: bool, mut generations: Vec<Credential>) -> Option<Self> {
        generations.sort_by_key(|credential| credential.generation);
        let newest = generations.pop()?;
        Some(Self {
            by_hand,
            older: generations,
            newest,
            minted: None,
            shared_database: None,
        })
    }

    /// The newest generation.
    pub fn newest(&self) -> &Credential {
        &self.newest
    }

    /// All generations, oldest first.
    pub fn generations(&self) -> impl Iterator<Item = &Credential> {
        self.older.iter().chain(std::iter::once(&self.newest))
    }

    /// Looks up a generation. `None` if it is unknown or was pruned.
    pub fn get(&self, generation: Generation) -> Option<&Credential> {
        self.generations()
            .find(|credential| credential.generation == generation)
    }

    /// Whether a generation may appear on a grant list.
    pub fn is_live(&self, generation: Generation) -> bool {
        self.get(generation)
            .is_some_and(|credential| credential.state == State::Live)
    }

    /// Whether the newest generation, and therefore the account, is revoked.
    pub fn is_revoked(&self) -> bool {
        self.newest.state == State::Revoked
    }

    /// Whether the newest generation may have been minted at or before `time`. Without a date, it counts as being as old
    /// as its store.
    pub(crate) fn is_minted_by(&self, time: Timestamp) -> bool {
        let era = i64::try_from(self.newest.generation.era.0).unwrap_or(i64::MAX);
        self.minted.map_or(era, Timestamp::as_second) <= time.as_second()
    }

    /// Mints a new generation without changing the older ones.
    fn renew(&mut self, era: Era, rng: &mut dyn RandomSource) {
        let number = self.newest.generation.number.saturating_add(1);
        let next = Credential::draw(number, era, rng);
        self.older.push(std::mem::replace(&mut self.newest, next));
        self.minted = None;
    }

    fn close(&mut self, state: State) {
        for credential in self
            .older
            .iter_mut()
            .chain(std::iter::once(&mut self.newest))
        {
            credential.state = state;
        }
    }

    /// Drops every generation that is neither the newest nor in use.
    pub fn prune(&mut self, in_use: impl Fn(Generation) -> bool) {
        self.older
            .retain(|credential| in_use(credential.generation));
    }
}

/// All provisions of a mesh.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Provisions {
    /// Copied on write, because a push holds several copies of the state.
    accounts: BTreeMap<ServiceName, Arc<BTreeMap<ServiceName, Provision>>>,
    /// The secrets declared with `generate`.
    pub(crate) secrets: GeneratedSecrets,
    /// The secrets declared with `stored`.
    pub(crate) stored_secrets: StoredSecrets,
}

impl Provisions {
    /// Looks up the provision of `consumer` on `provider`.
    pub fn get(&self, provider: &ServiceName, consumer: &ServiceName) -> Option<&Provision> {
        self.accounts.get(provider)?.get(consumer)
    }

    /// Inserts or replaces a provision.
    pub fn insert(&mut self, id: ProvisionId, provision: Provision) {
        Arc::make_mut(self.accounts.entry(id.provider).or_default()).insert(id.consumer, provision);
    }

    /// The provisions issued from a provider, in order of consumer.
    pub fn of<'a>(
        &'a self,
        provider: &ServiceName,
    ) -> impl Iterator<Item = (&'a ServiceName, &'a Provision)> {
        self.accounts
            .get(provider)
            .into_iter()
            .flat_map(|consumers| consumers.iter())
    }

    /// All provisions, in order of provider and consumer.
    pub fn iter(&self) -> impl Iterator<Item = (ProvisionId, &Provision)> {
        self.accounts.iter().flat_map(|(provider, consumers)| {
            consumers.iter().map(move |(consumer, provision)| {
                let id = ProvisionId {
                    provider: provider.clone(),
                    consumer: consumer.clone(),
                };
                (id, provision)
            })
        })
    }

    /// The number of provisions.
    pub fn len(&self) -> usize {
        self.accounts
            .values()
            .map(|consumers| consumers.len())
            .sum()
    }

    /// Whether there are no provisions.
    pub fn is_empty(&self) -> bool {
        self.accounts.values().all(|consumers| consumers.is_empty())
    }

    fn get_mut(&mut self, id: &ProvisionId) -> Result<&mut Provision, ProvisionError> {
        self.accounts
            .get_mut(&id.provider)
            .and_then(|consumers| Arc::make_mut(consumers).get_mut(&id.consumer))
            .ok_or_else(|| ProvisionError::Absent(id.clone()))
    }

    /// Records that the newest generations of these accounts were minted at `time`.
    pub(crate) fn date<'a>(
        &mut self,
        ids: impl IntoIterator<Item = &'a ProvisionId>,
        time: Timestamp,
    ) {
        for id in ids {
            if let Ok(provision) = self.get_mut(id) {
                provision.minted = Some(time);
            }
        }
    }

    /// Sets the shared database of a manually issued account. Any other account has none.
    pub(crate) fn share_database(&mut self, id: &ProvisionId, shared: Option<DatabaseAccess>) {
        if let Ok(provision) = self.get_mut(id) {
            provision.shared_database = shared.filter(|_| provision.by_hand);
        }
    }

    /// Mints an account if it is missing or revoked (`grid issue`). A declared account lasts as long as it is declared.
    /// Any other is marked as manually issued and lasts until revoked.
    pub fn issue(
        &mut self,
        mesh: &Mesh,
        id: &ProvisionId,
        era: Era,
        rng: &mut dyn RandomSource,
    ) -> Issued {
        let by_hand = !mesh.declares(&id.provider, &id.consumer);
        let Ok(provision) = self.get_mut(id) else {
            self.insert(id.clone(), Provision::draw(by_hand, era, rng));
            return Issued::Minted;
        };
        if provision.is_revoked() {
            provision.by_hand = by_hand;
            provision.renew(era, rng);
            return Issued::Minted;
        }
        provision.by_hand |= by_hand;
        if by_hand {
            Issued::ByHand
        } else {
            Issued::Already
        }
    }

    /// Mints a new generation (`grid rotate`). With `cut`, older generations are closed immediately.
    pub fn rotate(
        &mut self,
        id: &ProvisionId,
        cut: bool,
        era: Era,
        rng: &mut dyn RandomSource,
    ) -> Result<Generation, ProvisionError> {
        let provision = self.get_mut(id)?;
        if provision.is_revoked() {
            return Err(ProvisionError::Revoked(id.clone()));
        }
        if cut {
            provision.close(State::Cut);
        }
        provision.renew(era, rng);
        Ok(provision.newest.generation)
    }

    /// Revokes every generation of the account (`grid revoke`).
    pub fn revoke(&mut self, id: &ProvisionId) -> Result<(), ProvisionError> {
        self.get_mut(id)?.close(State::Revoked);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    struct Counting(u8);
    impl RandomSource for Counting {
        fn fill(&mut self, bytes: &mut [u8]) {
            for byte in bytes {
                self.0 = self.0.wrapping_add(1);
                *byte = self.0;
            }
        }
    }

    fn id() -> ProvisionId {
        ProvisionId {
            provider: ServiceName::new("broker").unwrap(),
            consumer: ServiceName::new("billing").unwrap(),
        }
    }

    /// A mesh that declares no accounts.
    fn mesh() -> Mesh {
        crate::testing::samples::mesh(crate::types::MeshName::new("prod").unwrap())
    }

    fn states(provisions: &Provisions) -> Vec<(u32, State)> {
        provisions
            .get(&id().provider, &id().consumer)
            .unwrap()
            .generations()
            .map(|c| (c.generation.number, c.state))
            .collect()
    }

    #[test]
    fn rotating_keeps_the_older_generation_live_and_cutting_closes_it() {
        let (mut all, mut rng) = (Provisions::default(), Counting(0));
        let first = all.issue(&mesh(), &id(), Era(1), &mut rng);
        let second = all.issue(&mesh(), &id(), Era(1), &mut rng);
        assert_eq!((first, second), (Issued::Minted, Issued::ByHand));
        all.rotate(&id(), false, Era(1), &mut rng).unwrap();
        assert_eq!(states(&all), [(1, State::Live), (2, State::Live)]);
        all.rotate(&id(), true, Era(2), &mut rng).unwrap();
        assert_eq!(
            states(&all),
            [(1, State::Cut), (2, State::Cut), (3, State::Live)]
        );
    }

    #[test]
    fn revoke_closes_all_generations_and_reissue_mints_new_one() {
        let (mut all, mut rng) = (Provisions::default(), Counting(0));
        assert_eq!(all.revoke(&id()), Err(ProvisionError::Absent(id())));
        all.issue(&mesh(), &id(), Era(1), &mut rng);
        all.rotate(&id(), false, Era(1), &mut rng).unwrap();
        all.revoke(&id()).unwrap();
        assert_eq!(
            all.rotate(&id(), false, Era(1), &mut rng),
            Err(ProvisionError::Revoked(id()))
        );
        let again = all.issue(&mesh(), &id(), Era(1), &mut rng);
        assert_eq!(again, Issued::Minted);
        assert_eq!(
            states(&all),
            [(1, State::Revoked), (2, State::Revoked), (3, State::Live)]
        );
    }

    #[test]
    fn each_generation_has_unique_secret_and_salt() {
        let (mut all, mut rng) = (Provisions::default(), Counting(0));
        all.issue(&mesh(), &id(), Era(1), &mut rng);
        all.rotate(&id(), false, Era(1), &mut rng).unwrap();
        let provision = all.get(&id().provider, &id().consumer).unwrap();
        let all: Vec<_> = provision.generations().collect();
        assert_ne!(all[0].secret.expose(), all[1].secret.expose());
        assert_ne!(all[0].salt, all[1].salt);
    }
}
