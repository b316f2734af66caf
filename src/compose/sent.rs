//! The recorded state of each machine: its last acknowledged release and any unsettled attempt.
//!
//! [`Machine::admits`] defines *acknowledged* for the composition rules.

mod admitted;
mod possible;

pub use admitted::Admitted;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::Release;
use super::former::Former;
use super::location::Location;
use super::manifest::Grants;
use super::unwell::Unwell;
use crate::mesh::{Mesh, Node};
use crate::words::{Digest, NodeName, ServiceName, Token};

/// The last release that a machine acknowledged.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Sent {
    /// The release manifest.
    pub manifest: Arc<Release>,
    /// Grant lists newer than the manifest's, which stayed loaded after a rollback.
    pub lists: BTreeMap<ServiceName, Grants>,
    /// The location of the release.
    pub at: Location,
    /// Whether another store, or a copy of this one, sent the release. Its accounts may have the same generations but
    /// different secrets, so none counts as acknowledged.
    pub is_foreign: bool,
    /// Whether the manifest was reported by the machine and never composed by this store. It is then never reused and
    /// keeps no account in use; otherwise a compromised machine could obtain other machines' files or extra
    /// permissions.
    pub is_hearsay: bool,
}

impl Sent {
    /// The grant list that is loaded for a provider.
    #[must_use]
    pub fn grants(&self, provider: &ServiceName) -> Option<&Grants> {
        self.lists
            .get(provider)
            .or_else(|| self.manifest.services.get(provider)?.grants.as_ref())
    }
}

/// A send that has started and has no receipt yet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Attempt {
    /// The token of that send.
    pub token: Token,
    /// The release being sent.
    pub manifest: Arc<Release>,
    /// The destination. `None` in older records, where it means the location of the previous send.
    pub at: Option<Location>,
    /// Whether the fence rejected the send, so that none of it reached the machine.
    pub is_refused: bool,
}

/// The recorded state of a machine.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Machine {
    /// The token of the last accepted send, even if it was rolled back. The next send expects to replace it.
    pub token: Option<Token>,
    /// The last acknowledged release. `None` if the machine was never sent to, or was forgotten.
    pub sent: Option<Sent>,
    /// The location of a first send that was rolled back, leaving a token but no release.
    pub put_back: Option<Location>,
    /// A send that is not settled: the machine is *uncertain*.
    pub attempt: Option<Attempt>,
    /// The last bundle that was rolled back. It is resent only if the machine is named.
    pub rolled_back: Option<Digest>,
    /// Services marked as gone by `grid forget NODE --service`.
    pub forgotten: BTreeSet<ServiceName>,
    /// Verification failures that could not be repaired.
    pub unwell: Unwell,
    /// Previous locations, oldest first. Their releases are assumed to remain.
    pub former: Vec<Former>,
    /// Counters that force a service to be reapplied by changing the manifest. Incremented when the service was
    /// forgotten, the machine lost its token, or it was sent to at another location in between.
    pub again: BTreeMap<ServiceName, u32>,
    /// Counters that force a grant list to be reloaded, after another machine closed accounts that may be shared.
    pub reloads: BTreeMap<ServiceName, u32>,
}

impl Machine {
    /// A machine with no recorded state.
    #[must_use]
    pub const fn unknown() -> Self {
        Self {
            token: None,
            sent: None,
            put_back: None,
            attempt: None,
            rolled_back: None,
            forgotten: BTreeSet::new(),
            unwell: Unwell::no(),
            former: Vec::new(),
            again: BTreeMap::new(),
            reloads: BTreeMap::new(),
        }
    }

    /// Forces `services` to be reapplied by the next send.
    pub fn put_again<'a>(&mut self, services: impl IntoIterator<Item = &'a ServiceName>) {
        for service in services {
            let times = self.again.entry(service.clone()).or_default();
            *times = times.saturating_add(1);
        }
    }

    /// Forces the grant list of `provider` to be reloaded by the next send.
    pub fn reload(&mut self, provider: &ServiceName) {
        let times = self.reloads.entry(provider.clone()).or_default();
        *times = times.saturating_add(1);
    }

    /// Marks `service` as gone. It is delivered again if it is still declared.
    pub fn forget(&mut self, service: &ServiceName) {
        self.forgotten.insert(service.clone());
        self.put_again([service]);
        self.unwell.leave(false, |other| other != service);
    }

    /// Whether the machine has, or may have, accepted a send.
    #[must_use]
    pub fn is_known(&self) -> bool {
        self.sent.is_some() || self.attempt.is_some() || !self.former.is_empty()
    }

    /// The previous locations, until the first delivery to the declared one. Their releases count as in use, because
    /// the new location may be a mistake.
    #[must_use]
    pub fn left(&self) -> &[Former] {
        match self.sent {
            None => &self.former,
            Some(_) => &[],
        }
    }

    fn last_reached(&self) -> impl Iterator<Item = &Location> {
        let sent = self.sent.iter().map(|sent| &sent.at);
        let left = self.left().iter().map(|former| &former.at);
        sent.chain(&self.put_back).chain(left)
    }

    /// Formats the locations at which the machine was last reached, if they differ from `declared`.
    #[must_use]
    pub fn elsewhere(&self, declared: Option<&Node>) -> Option<String> {
        let elsewhere = self
            .last_reached()
            .filter(|at| declared.is_none_or(|declared| !at.is_at(declared)));
        let told: Vec<String> = elsewhere.map(|at| at.told(declared)).collect();
        (!told.is_empty()).then(|| told.join(", "))
    }

    /// The machine now declared at this machine's last location.
    #[must_use]
    pub fn declared_there<'a>(&self, mesh: &'a Mesh) -> Option<&'a NodeName> {
        let place = self.last_reached().next()?;
        let mut nodes = mesh.nodes.values();
        Some(&nodes.find(|node| place.is_at(node))?.name)
    }

    /// Formats the previous locations that still have a release after a move.
    #[must_use]
    pub fn left_behind(&self, declared: Option<&Node>) -> Vec<String> {
        let former = self.places_left(declared);
        former.map(|former| former.at.told(declared)).collect()
    }

    fn places_left(&self, declared: Option<&Node>) -> impl Iterator<Item = &Former> {
        let former = self.former.iter().filter(|_| self.sent.is_some());
        // A location that is declared again is not abandoned: the next push queries it.
        let is_declared = move |former: &Former| declared.is_some_and(|node| former.at.is_at(node));
        former.filter(move |former| former.holds_something() && !is_declared(former))
    }

    /// The services that may still run at previous locations: all of those at another address, and those removed since
    /// at the same address.
    #[must_use]
    pub fn left_running(&self, declared: Option<&Node>) -> BTreeSet<ServiceName> {
        let now = self.sent.as_ref();
        let runs_on = |former: &Former, service: &ServiceName| {
            now.is_none_or(|now| {
                now.at.address != former.at.address || !now.manifest.services.contains_key(service)
            })
        };
        let former = self.places_left(declared);
        let services =
            former.flat_map(|former| former.possible().map(move |(name, _)| (former, name)));
        let services = services.filter(|(former, name)| runs_on(former, name));
        services.map(|(_, name)| name.clone()).collect()
    }

    /// Every recorded address of the machine.
    pub fn addresses(&self) -> impl Iterator<Item = &str> {
        let former = self.former.iter().map(|former| &former.at);
        let sent = self.sent.iter().map(|sent| &sent.at);
        let attempt = self
            .attempt
            .iter()
            .filter_map(|attempt| attempt.at.as_ref());
        let places = former.chain(sent).chain(attempt);
        places.map(|at| at.address.as_str())
    }

    /// Every acknowledged or attempted release, including those at previous locations.
    pub fn releases(&self) -> impl Iterator<Item = &Arc<Release>> {
        let former = self.former.iter();
        let sent = former.clone().filter_map(|former| former.sent.as_ref());
        let sent = self.sent.iter().chain(sent).map(|sent| &sent.manifest);
        let attempt = former.filter_map(|former| former.attempt.as_ref());
        let attempt = self.attempt.iter().chain(attempt);
        sent.chain(attempt.map(|attempt| &attempt.manifest))
    }

    /// Whether `token` identifies a recorded send to this machine at any location.
    #[must_use]
    pub fn took(&self, token: &Token) -> bool {
        self.took_here(token) || self.former.iter().any(|former| former.took(token))
    }

    /// Whether this store sent `release`, either in the attempt with token `held` (`None` if the machine lost its
    /// token) or in an acknowledged send. The token alone is no proof: a rolled-back takeover leaves this store's token
    /// with another store's release.
    #[must_use]
    pub fn was_sent(&self, held: Option<&Token>, release: &Digest) -> bool {
        let is_of = |attempt: &Attempt| held.is_none_or(|held| attempt.token == *held);
        let former = || self.former.iter();
        let attempts = self.attempt.iter();
        let mut attempts = attempts.chain(former().filter_map(|former| former.attempt.as_ref()));
        let sent = self.sent.iter();
        let mut sent = sent.chain(former().filter_map(|former| former.sent.as_ref()));
        attempts.any(|one| is_of(one) && one.manifest.digest() == *release)
            || sent.any(|one| !one.is_foreign && one.manifest.digest() == *release)
    }

    /// Whether `release` is recorded as composed by this store for this machine.
    #[must_use]
    pub fn is_composed(&self, release: &Digest) -> bool {
        let former = || self.former.iter();
        let attempts = former().filter_map(|former| former.attempt.as_ref());
        let attempts = self.attempt.iter().chain(attempts);
        let sent = former().filter_map(|former| former.sent.as_ref());
        let mut sent = self.sent.iter().chain(sent).filter(|sent| !sent.is_hearsay);
        attempts
            .map(|one| &one.manifest)
            .any(|one| one.digest() == *release)
            || sent.any(|one| one.manifest.digest() == *release)
    }

    fn took_here(&self, token: &Token) -> bool {
        let attempted = self.attempt.as_ref().map(|attempt| &attempt.token);
        self.token.as_ref() == Some(token) || attempted == Some(token)
    }

    /// Records the location of a rolled-back first send, recognized by a token without a release.
    pub fn note_put_back(&mut self, declared: &Node) {
        let is_put_back = self.sent.is_none() && self.token.is_some();
        self.put_back = is_put_back.then(|| Location::of(declared));
    }

    /// Records that the machine reported token `held` at its `declared` location, moving the state of other locations
    /// to `former`. Returns whether it was sent to at another location after this one.
    #[must_use = "what the other place put in force may be so still"]
    pub fn asked_at(&mut self, declared: &Node, held: Option<&Token>) -> bool {
        let is_here = held.is_some_and(|held| self.took_here(held));
        let sent = self
            .sent
            .take_if(|sent| !is_here && !sent.at.is_at(declared));
        let put_back = self.put_back.take_if(|at| !is_here && !at.is_at(declared));
        let attempt = self.attempt.take_if(|attempt| {
            let elsewhere = attempt
                .at
                .as_ref()
                .map_or(sent.is_some(), |at| !at.is_at(declared));
            elsewhere && held != Some(&attempt.token)
        });
        if let Some(sent) = sent {
            // Failures at the old location do not apply to the new one.
            self.unwell = Unwell::no();
            let place = sent.at.clone();
            let token = self.token.take();
            self.former.push(Former::of(place, token).with(sent));
        } else if let Some(place) = put_back {
            self.former.push(Former::of(place, self.token.take()));
        }
        if let Some(attempt) = attempt.filter(|attempt| !attempt.is_refused) {
            let last = self.former.last().map(|former| former.at.clone());
            let place = attempt.at.clone().or(last);
            match self.former.last_mut() {
                Some(last) if Some(&last.at) == place.as_ref() => last.attempt = Some(attempt),
                _ => self.former.extend(place.map(|place| Former {
                    attempt: Some(attempt),
                    ..Former::of(place, None)
                })),
            }
        }
        let is_this = |former: &Former| {
            former.at.is_at(declared) || held.is_some_and(|held| former.took(held))
        };
        let mut since = self.former.iter().skip_while(|former| !is_this(former));
        let was_elsewhere = since.any(|former| !is_this(former));
        self.former.retain(|former| !is_this(former));
        let too_many = self.former.len().saturating_sub(Former::MOST);
        self.former.drain(..too_many);
        was_elsewhere
    }

    /// Records the start of a send. Returns the forgotten services that it delivers again, which the caller must mark
    /// as forgotten if the send does not arrive.
    #[must_use]
    pub fn begin(&mut self, attempt: Attempt) -> BTreeSet<ServiceName> {
        let brought = |name: &ServiceName| attempt.manifest.services.contains_key(name);
        let forgotten = std::mem::take(&mut self.forgotten).into_iter();
        let (again, gone) = forgotten.partition(brought);
        self.forgotten = gone;
        self.attempt = Some(attempt);
        again
    }

    /// The acknowledged grants of `provider` (rule 2): those on the last acknowledged list and also on the list of any
    /// unsettled attempt. `None` if the machine never had a list.
    #[must_use]
    pub fn admits(&self, provider: &ServiceName) -> Option<Admitted<'_>> {
        let held = self
            .holds(provider)
            .and(self.sent.as_ref())
            .and_then(|sent| sent.grants(provider));
        let is_foreign = self.sent.as_ref().is_some_and(|sent| sent.is_foreign);
        let Some(attempt) = &self.attempt else {
            return held.map(|list| match is_foreign {
                true => Admitted::Nothing,
                false => Admitted::List(list),
            });
        };
        // A foreign release with the attempt's digest has identical grant lists, secrets included.
        let is_same = self
            .sent
            .as_ref()
            .is_some_and(|sent| sent.manifest.digest() == attempt.manifest.digest());
        match attempt.manifest.services.get(provider) {
            None => held.map(|_| Admitted::Nothing),
            Some(service) => Some(match (held, &service.grants) {
                (Some(held), Some(attempted)) if !is_foreign || is_same => {
                    Admitted::Both(held, attempted)
                }
                _ => Admitted::Nothing,
            }),
        }
    }
}

/// Every machine that was ever sent to or attempted, declared or not.
pub type Fleet = BTreeMap<NodeName, Machine>;

#[cfg(test)]
mod tests;
