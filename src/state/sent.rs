//! The recorded state of each machine: its last acknowledged release and any unsettled attempt.
//!
//! [`Machine::admits`] defines *acknowledged* for the composition rules.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::Release;
use super::health::FailedChecks;
use super::location::Location;
use super::manifest::{Grant, Grants, ServiceManifest};
use super::notes::ReleaseNotes;
use crate::mesh::is_generated_service;
use crate::mesh::{Mesh, Node, SITE_SERVICE};
use crate::types::{Digest, Era, NodeName, ServiceName, Token};

/// The era in the bindings of an adopted service. No store mints in it, so those bindings grant nothing.
pub(crate) const ADOPTED_ERA: Era = Era(u64::MAX);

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
    /// Whether the manifest was reported by the machine and never composed by this store. It then supplies no files and
    /// keeps no account in use; otherwise a compromised machine could obtain other machines' files or extra
    /// permissions.
    pub is_hearsay: bool,
}

impl Sent {
    /// A release that this store composed, and that the machine at `at` has applied.
    pub(crate) fn acknowledged(manifest: Arc<Release>, at: Location) -> Self {
        Self {
            manifest,
            lists: BTreeMap::new(),
            at,
            is_foreign: false,
            is_hearsay: false,
        }
    }

    /// The grant list that is loaded for a provider.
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

/// The state of a machine at a previous address or root.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FormerLocation {
    /// The previous location.
    pub at: Location,
    /// The token of the last send accepted there.
    pub token: Option<Token>,
    /// The last release acknowledged there.
    pub sent: Option<Sent>,
    /// An unsettled send to that location.
    pub attempt: Option<Attempt>,
}

impl FormerLocation {
    /// The number of previous locations kept per machine. The oldest are dropped first.
    pub const MAX_COUNT: usize = 8;

    /// A location without a release, which may still have accepted the send identified by `token`.
    pub const fn of(at: Location, token: Option<Token>) -> Self {
        Self {
            at,
            token,
            sent: None,
            attempt: None,
        }
    }

    /// Sets the acknowledged release.
    pub fn with(mut self, sent: Sent) -> Self {
        self.sent = Some(sent);
        self
    }

    /// Whether a release may remain there.
    pub const fn holds_something(&self) -> bool {
        self.sent.is_some() || self.attempt.is_some()
    }

    /// Whether `token` identifies a send to this location.
    pub fn took(&self, token: &Token) -> bool {
        let attempted = self.attempt.as_ref().map(|attempt| &attempt.token);
        self.token.as_ref() == Some(token) || attempted == Some(token)
    }

    /// The services of the acknowledged and the attempted release.
    fn possible(&self) -> impl Iterator<Item = (&ServiceName, &ServiceManifest)> {
        self.possible_by(|_| true)
    }

    /// Like `possible`, but includes the acknowledged release only if it passes `counts`.
    fn possible_by(
        &self,
        counts: fn(&Sent) -> bool,
    ) -> impl Iterator<Item = (&ServiceName, &ServiceManifest)> {
        let sent = self.sent.iter().filter(move |sent| counts(sent));
        let sent = sent.flat_map(|sent| &sent.manifest.services);
        let attempt = self.attempt.iter();
        sent.chain(attempt.flat_map(|attempt| &attempt.manifest.services))
    }
}

/// The grants that are certainly loaded on a machine. Borrows the lists because they can be long.
#[derive(Debug, Clone, Copy)]
pub enum AcknowledgedGrants<'a> {
    /// No grants.
    Nothing,
    /// The grants on this list.
    List(&'a Grants),
    /// The intersection of the last acknowledged list and that of an unsettled attempt.
    Both(&'a Grants, &'a Grants),
}

impl<'a> AcknowledgedGrants<'a> {
    /// Whether `grant` is acknowledged.
    pub fn contains(self, grant: &Grant) -> bool {
        match self {
            Self::Nothing => false,
            Self::List(list) => list.contains(grant),
            Self::Both(held, attempted) => held.contains(grant) && attempted.contains(grant),
        }
    }

    /// The acknowledged grants, in order.
    pub fn iter(self) -> impl Iterator<Item = &'a Grant> {
        let (list, too) = match self {
            Self::Nothing => (None, None),
            Self::List(list) => (Some(list), None),
            Self::Both(held, attempted) => (Some(held), Some(attempted)),
        };
        let both = move |grant: &&Grant| too.is_none_or(|too| too.contains(*grant));
        list.into_iter().flatten().filter(both)
    }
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
    pub unwell: FailedChecks,
    /// Previous locations, oldest first. Their releases are assumed to remain.
    pub former: Vec<FormerLocation>,
    /// Counters that force a service to be reapplied by changing the manifest. Incremented when the service was
    /// forgotten, the machine lost its token, or it was sent to at another location in between.
    pub again: BTreeMap<ServiceName, u32>,
    /// Counters that force a grant list to be reloaded, after another machine closed accounts that may be shared.
    pub reloads: BTreeMap<ServiceName, u32>,
    /// The origin of each release, by its digest.
    pub notes: BTreeMap<Digest, ReleaseNotes>,
}

impl Machine {
    /// A machine with no recorded state.
    pub const fn unknown() -> Self {
        Self {
            token: None,
            sent: None,
            put_back: None,
            attempt: None,
            rolled_back: None,
            forgotten: BTreeSet::new(),
            unwell: FailedChecks::no(),
            former: Vec::new(),
            again: BTreeMap::new(),
            reloads: BTreeMap::new(),
            notes: BTreeMap::new(),
        }
    }

    /// Forces `services` to be reapplied by the next send.
    pub(crate) fn force_reapply<'a>(
        &mut self,
        services: impl IntoIterator<Item = &'a ServiceName>,
    ) {
        for service in services {
            let times = self.again.entry(service.clone()).or_default();
            *times = times.saturating_add(1);
        }
    }

    /// Takes back one [`Self::force_reapply`] that the machine has not acknowledged.
    pub(crate) fn cancel_reapply(&mut self, service: &ServiceName) {
        let applied = self.holds(service).map_or(0, |held| held.again);
        if let Some(times) = self.again.get_mut(service) {
            *times = times.saturating_sub(1).max(applied);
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
        self.force_reapply([service]);
        self.unwell.leave(false, |other| other != service);
    }

    /// Whether the machine has, or may have, accepted a send.
    pub fn is_known(&self) -> bool {
        self.sent.is_some() || self.attempt.is_some() || !self.former.is_empty()
    }

    /// The previous locations, until the first delivery to the declared one. Their releases count as in use, because
    /// the new location may be a mistake.
    pub fn left(&self) -> &[FormerLocation] {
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
    pub fn elsewhere(&self, declared: Option<&Node>) -> Option<String> {
        let elsewhere = self
            .last_reached()
            .filter(|at| declared.is_none_or(|declared| !at.is_at(declared)));
        let told: Vec<String> = elsewhere.map(|at| at.told(declared)).collect();
        (!told.is_empty()).then(|| told.join(", "))
    }

    /// The machine now declared at this machine's last location.
    pub fn declared_there<'a>(&self, mesh: &'a Mesh) -> Option<&'a NodeName> {
        let place = self.last_reached().next()?;
        let mut nodes = mesh.nodes.values();
        Some(&nodes.find(|node| place.is_at(node))?.name)
    }

    /// Formats the previous locations that still have a release after a move.
    pub fn left_behind(&self, declared: Option<&Node>) -> Vec<String> {
        let former = self.places_left(declared);
        former.map(|former| former.at.told(declared)).collect()
    }

    /// Like [`Self::left_behind`], without the locations of other machines, whose files must not be deleted.
    pub(crate) fn abandoned(&self, mesh: &crate::mesh::Mesh, node: &NodeName) -> Vec<String> {
        let declared = mesh.nodes.get(node);
        let former = self
            .places_left(declared)
            .filter(|former| !mesh.nodes.values().any(|other| former.at.is_at(other)));
        former.map(|former| former.at.told(declared)).collect()
    }

    fn places_left(&self, declared: Option<&Node>) -> impl Iterator<Item = &FormerLocation> {
        let former = self.former.iter().filter(|_| self.sent.is_some());
        // A location that is declared again is not abandoned: the next push queries it.
        let is_declared =
            move |former: &FormerLocation| declared.is_some_and(|node| former.at.is_at(node));
        former.filter(move |former| former.holds_something() && !is_declared(former))
    }

    /// The services that may still run at previous locations: all of those at another address, and those removed since
    /// at the same address.
    pub fn left_running(&self, declared: Option<&Node>) -> BTreeSet<ServiceName> {
        let now = self.sent.as_ref();
        let runs_on = |former: &FormerLocation, service: &ServiceName| {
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

    /// The services that may run at another location than the declared one, each with its address. They count until
    /// `grid forget --left-behind`, because visitors arrive there until DNS changes.
    pub(crate) fn former_instances<'a>(
        &'a self,
        declared: &Node,
    ) -> Vec<(&'a str, &'a ServiceName, &'a ServiceManifest)> {
        let former = self.former.iter().filter_map(|former| former.sent.as_ref());
        let mut instances = Vec::new();
        for sent in former
            .chain(&self.sent)
            .filter(|sent| !sent.is_hearsay && !sent.at.is_at(declared))
        {
            let services = sent.manifest.services.iter();
            instances.extend(services.map(|(name, held)| (sent.at.address.as_str(), name, held)));
        }
        instances
    }

    /// The former addresses at which a service that passes `is_client` may run. Host names are left out, because one
    /// that no longer resolves would fail every push to the server.
    pub(crate) fn former_clients(
        &self,
        declared: &Node,
        is_client: impl Fn(&ServiceName, &ServiceManifest) -> bool,
    ) -> BTreeSet<&str> {
        let instances = self.former_instances(declared).into_iter();
        instances
            .filter(|(address, name, held)| {
                address.parse::<std::net::IpAddr>().is_ok() && is_client(name, held)
            })
            .map(|(address, ..)| address)
            .collect()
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
    pub fn took(&self, token: &Token) -> bool {
        self.took_here(token) || self.former.iter().any(|former| former.took(token))
    }

    /// Whether this store sent `release`, either in the attempt with token `held` (`None` if the machine lost its
    /// token) or in an acknowledged send. The token alone is no proof: a rolled-back takeover leaves this store's token
    /// with another store's release.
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

    pub(crate) fn took_here(&self, token: &Token) -> bool {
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
    #[must_use = "services applied from the other location may still be active"]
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
            self.unwell = FailedChecks::no();
            let place = sent.at.clone();
            let token = self.token.take();
            self.former
                .push(FormerLocation::of(place, token).with(sent));
        } else if let Some(place) = put_back {
            self.former
                .push(FormerLocation::of(place, self.token.take()));
        }
        if let Some(attempt) = attempt.filter(|attempt| !attempt.is_refused) {
            let last = self.former.last().map(|former| former.at.clone());
            let place = attempt.at.clone().or(last);
            match self.former.last_mut() {
                Some(last) if Some(&last.at) == place.as_ref() => last.attempt = Some(attempt),
                _ => self.former.extend(place.map(|place| FormerLocation {
                    attempt: Some(attempt),
                    ..FormerLocation::of(place, None)
                })),
            }
        }
        let is_this = |former: &FormerLocation| {
            former.at.is_at(declared) || held.is_some_and(|held| former.took(held))
        };
        let mut since = self.former.iter().skip_while(|former| !is_this(former));
        let was_elsewhere = since.any(|former| !is_this(former) && !former.is_earlier_address());
        self.former.retain(|former| !is_this(former));
        let too_many = self.former.len().saturating_sub(FormerLocation::MAX_COUNT);
        self.former.drain(..too_many);
        was_elsewhere
    }

    /// Records the start of a send. Returns the forgotten services that it delivers again, which the caller must mark
    /// as forgotten if the send does not arrive.
    pub fn begin(&mut self, attempt: Attempt) -> BTreeSet<ServiceName> {
        let brought = |name: &ServiceName| attempt.manifest.services.contains_key(name);
        let forgotten = std::mem::take(&mut self.forgotten).into_iter();
        let (again, gone) = forgotten.partition(brought);
        self.forgotten = gone;
        self.attempt = Some(attempt);
        again
    }

    /// The last acknowledged version of `service`, unless it was forgotten.
    pub fn holds(&self, service: &ServiceName) -> Option<&ServiceManifest> {
        let held = self.sent.as_ref()?.manifest.services.get(service)?;
        (!self.forgotten.contains(service)).then_some(held)
    }

    /// Whether the manifest is known only from the machine's report. See [`Sent::is_hearsay`].
    pub fn is_hearsay(&self) -> bool {
        self.sent.as_ref().is_some_and(|sent| sent.is_hearsay)
    }

    /// Like [`Machine::holds`], but only if this store composed the release, which makes it safe to reuse.
    pub fn holds_composed(&self, service: &ServiceName) -> Option<&ServiceManifest> {
        self.holds(service).filter(|held| !self.is_reported(held))
    }

    /// Like [`Machine::holds`], but only if the service is known from the machine's report alone.
    pub(crate) fn holds_reported(&self, service: &ServiceName) -> Option<&ServiceManifest> {
        self.holds(service).filter(|held| self.is_reported(held))
    }

    fn is_reported(&self, held: &ServiceManifest) -> bool {
        self.is_hearsay()
            || held
                .bindings
                .values()
                .any(|bound| bound.generation.era == ADOPTED_ERA)
    }

    /// Whether `service` is in the acknowledged release and in any unsettled attempt.
    pub fn surely_holds(&self, service: &ServiceName) -> bool {
        let attempt = self.attempt.as_ref();
        self.holds(service).is_some()
            && attempt.is_none_or(|attempt| attempt.manifest.services.contains_key(service))
    }

    /// The acknowledged services, except forgotten ones.
    pub fn services(&self) -> impl Iterator<Item = (&ServiceName, &ServiceManifest)> {
        self.sent
            .iter()
            .flat_map(|sent| &sent.manifest.services)
            .filter(|(name, _)| !self.forgotten.contains(*name))
    }

    /// The services that may be on the machine: acknowledged, attempted, or at a location in [`Machine::left`].
    pub(crate) fn possible(&self) -> impl Iterator<Item = (&ServiceName, &ServiceManifest)> {
        self.possible_by(|_| true)
    }

    /// Like `possible`, but only from releases that this store composed.
    pub(crate) fn possible_composed(
        &self,
    ) -> impl Iterator<Item = (&ServiceName, &ServiceManifest)> {
        self.possible_by(|sent| !sent.is_hearsay)
    }

    fn possible_by(
        &self,
        counts: fn(&Sent) -> bool,
    ) -> impl Iterator<Item = (&ServiceName, &ServiceManifest)> {
        let sent = self.sent.iter().filter(move |sent| counts(sent));
        let attempted = self.attempt.iter().map(|attempt| &attempt.manifest);
        let here = sent.map(|sent| &sent.manifest).chain(attempted);
        let left = self.left().iter();
        here.flat_map(|release| &release.services)
            .chain(left.flat_map(move |former| former.possible_by(counts)))
            .filter(|(name, _)| !self.forgotten.contains(*name))
    }

    /// The services that may be on the machine, except the built-in `site` service and the generated ones.
    pub fn declarable(&self) -> impl Iterator<Item = &ServiceName> {
        let held = self.possible().map(|(name, _)| name);
        held.filter(|name| name.as_str() != SITE_SERVICE && !is_generated_service(name))
    }

    /// The grant lists that may be loaded for `provider`: the last acknowledged one and that of any unsettled attempt.
    pub fn possible_lists(&self, provider: &ServiceName) -> impl Iterator<Item = &Grants> {
        let held = self
            .holds(provider)
            .and(self.sent.as_ref())
            .and_then(|sent| sent.grants(provider));
        let attempted = self
            .attempt
            .as_ref()
            .filter(|_| !self.forgotten.contains(provider))
            .and_then(|attempt| attempt.manifest.services.get(provider)?.grants.as_ref());
        held.into_iter().chain(attempted)
    }

    /// The acknowledged grants of `provider` (rule 2): those on the last acknowledged list and also on the list of any
    /// unsettled attempt. `None` if the machine never had a list.
    pub fn admits(&self, provider: &ServiceName) -> Option<AcknowledgedGrants<'_>> {
        let held = self
            .holds(provider)
            .and(self.sent.as_ref())
            .and_then(|sent| sent.grants(provider));
        let is_foreign = self.sent.as_ref().is_some_and(|sent| sent.is_foreign);
        let Some(attempt) = &self.attempt else {
            return held.map(|list| {
                if is_foreign {
                    AcknowledgedGrants::Nothing
                } else {
                    AcknowledgedGrants::List(list)
                }
            });
        };
        // A foreign release with the attempt's digest has identical grant lists, secrets included.
        let is_same = self
            .sent
            .as_ref()
            .is_some_and(|sent| sent.manifest.digest() == attempt.manifest.digest());
        match attempt.manifest.services.get(provider) {
            None => held.map(|_| AcknowledgedGrants::Nothing),
            Some(service) => Some(match (held, &service.grants) {
                (Some(held), Some(attempted)) if !is_foreign || is_same => {
                    AcknowledgedGrants::Both(held, attempted)
                }
                _ => AcknowledgedGrants::Nothing,
            }),
        }
    }
}

/// Every machine that was ever sent to or attempted, declared or not.
pub type Fleet = BTreeMap<NodeName, Machine>;

/// The machines that have each service. Searching the fleet for every service would be quadratic.
pub(crate) struct Holders<'a>(BTreeMap<&'a ServiceName, Vec<(&'a NodeName, &'a ServiceManifest)>>);

impl<'a> Holders<'a> {
    pub fn new(fleet: &'a Fleet) -> Self {
        let mut holders = BTreeMap::<_, Vec<_>>::new();
        for (node, machine) in fleet {
            for (name, held) in machine.services() {
                holders.entry(name).or_default().push((node, held));
            }
        }
        Self(holders)
    }

    pub fn of(
        &self,
        name: &ServiceName,
    ) -> impl Iterator<Item = (&'a NodeName, &'a ServiceManifest)> {
        self.0.get(name).into_iter().flatten().copied()
    }
}

#[cfg(test)]
mod tests {
    use super::Sent;
    use crate::compose::rules::uses::Uses;
    use crate::compose::sample::{Sample, bound, name, node, told, with};
    use crate::mesh::Node;
    use crate::state::location::Location;
    use crate::types::AbsolutePath;

    fn admits(sample: &Sample) -> Option<String> {
        let machine = sample.fleet.get("m0")?;
        Some(told(
            &machine.admits(&name("broker"))?.iter().cloned().collect(),
        ))
    }

    #[test]
    fn failed_checks_are_cleared_when_location_changes() {
        let sample = Sample::of(&["web@m0"]).sent("m0", vec![("web", with(""))]);
        let mut machine = sample.fleet[&node("m0")].clone();
        machine.unwell.found(None, 3);
        let here = sample.mesh.nodes[&node("m0")].clone();
        machine.sent.as_mut().unwrap().at = Location::of(&here);
        let mut asked = machine.clone();
        assert!(!asked.asked_at(&here, None));
        assert!(!asked.unwell.is_no());
        let elsewhere = Node {
            root: AbsolutePath::new("/elsewhere").unwrap(),
            ..here
        };
        assert!(!machine.asked_at(&elsewhere, None));
        assert!(machine.unwell.is_no());
    }

    #[test]
    fn site_is_not_a_declarable_service() {
        let sent = vec![("site", with("")), ("web", with(""))];
        let sample = Sample::of(&[]).sent("m0", sent);
        let held: Vec<&str> = sample.fleet[&node("m0")]
            .declarable()
            .map(|name| name.as_str())
            .collect();
        assert_eq!(held, ["web"]);
    }

    #[test]
    fn machine_with_rolled_back_first_send_is_uncertain_after_relocation() {
        let mut sample = Sample::of(&["web@m0"]);
        let declared = sample.mesh.nodes[&node("m0")].clone();
        let machine = sample.fleet.entry(node("m0")).or_default();
        machine.put_back = Some(Location::of(&declared));
        assert!(!sample.world().is_uncertain(&node("m0")));
        let elsewhere = Location {
            address: "elsewhere".to_owned(),
            root: None,
        };
        let machine = sample.fleet.entry(node("m0")).or_default();
        machine.put_back = Some(elsewhere);
        assert!(sample.world().is_uncertain(&node("m0")));
    }

    #[test]
    fn foreign_release_stays_foreign_under_own_token() {
        let theirs = Sample::of(&[]).sent("m0", vec![("broker", with("a:1"))]);
        let theirs = theirs.fleet[&node("m0")].sent.clone().unwrap();
        let held = theirs.manifest.digest();
        // A rolled-back takeover leaves this store's token with the other store's release.
        let sample = Sample::of(&[]).attempted("m0", vec![("broker", with("b:1"))]);
        let mut machine = sample.fleet[&node("m0")].clone();
        let attempt = machine.attempt.clone().unwrap();
        assert!(machine.was_sent(Some(&attempt.token), &attempt.manifest.digest()));
        assert!(!machine.was_sent(Some(&attempt.token), &held));
        // The machine was queried, and a later send did not finish.
        machine.sent = Some(Sent {
            is_foreign: true,
            ..theirs.clone()
        });
        assert!(!machine.was_sent(Some(&attempt.token), &held));
        machine.sent = Some(theirs);
        assert!(machine.was_sent(Some(&attempt.token), &held));
    }

    #[test]
    fn grants_of_foreign_release_are_possible_but_not_certain() {
        let mut sample = Sample::of(&[]).sent("m0", vec![("broker", with("a:1"))]);
        let machine = sample.fleet.get_mut(&node("m0")).unwrap();
        if let Some(sent) = &mut machine.sent {
            sent.is_foreign = true;
        }
        assert_eq!(admits(&sample).unwrap(), "");
        let machine = &sample.fleet[&node("m0")];
        assert_eq!(machine.possible_lists(&name("broker")).count(), 1);
    }

    #[test]
    fn grants_are_certain_when_attempt_equals_foreign_release() {
        let foreign = |attempted: &str| {
            let mut sample = Sample::of(&[])
                .sent("m0", vec![("broker", with("a:1"))])
                .attempted("m0", vec![("broker", with(attempted))]);
            let machine = sample.fleet.get_mut(&node("m0")).unwrap();
            if let Some(sent) = &mut machine.sent {
                sent.is_foreign = true;
            }
            admits(&sample).unwrap()
        };
        assert_eq!(foreign("a:1"), "a:1");
        assert_eq!(foreign("a:1 b:1"), "");
    }

    #[test]
    fn certain_grants_are_last_acknowledged_list() {
        let sample = Sample::of(&[]).sent("m0", vec![("broker", with("a:1 b:1"))]);
        assert_eq!(admits(&sample).unwrap(), "a:1 b:1");
        let sample = Sample::of(&[]).sent("m0", vec![]);
        assert_eq!(admits(&sample), None);
    }

    #[test]
    fn certain_grants_during_attempt_are_intersection_of_lists() {
        let sample = Sample::of(&[])
            .sent("m0", vec![("broker", with("a:1 b:1"))])
            .attempted("m0", vec![("broker", with("b:1 c:1"))]);
        assert_eq!(admits(&sample).unwrap(), "b:1");
        let leaves = Sample::of(&[])
            .sent("m0", vec![("broker", with("a:1"))])
            .attempted("m0", vec![]);
        assert_eq!(admits(&leaves).unwrap(), "");
        let comes = Sample::of(&[]).attempted("m0", vec![("broker", with("a:1"))]);
        assert_eq!(admits(&comes).unwrap(), "");
    }

    #[test]
    fn list_kept_after_rollback_counts_as_acknowledged() {
        let sample = Sample::of(&[])
            .sent("m0", vec![("broker", with("a:1"))])
            .stayed("m0", "broker", "a:1 b:1");
        assert_eq!(admits(&sample).unwrap(), "a:1 b:1");
    }

    #[test]
    fn possible_grants_during_attempt_include_both_lists() {
        let lists = |sample: &Sample| -> Vec<String> {
            let machine = &sample.fleet["m0"];
            machine.possible_lists(&name("broker")).map(told).collect()
        };
        let sample = Sample::of(&[]).sent("m0", vec![("broker", with("a:1"))]);
        assert_eq!(lists(&sample), ["a:1"]);
        let sample = sample.attempted("m0", vec![("broker", with("b:1"))]);
        assert_eq!(lists(&sample), ["a:1", "b:1"]);
        let sample = sample.stayed("m0", "broker", "c:1");
        assert_eq!(lists(&sample), ["c:1", "b:1"]);
        assert!(lists(&sample.forgotten("m0", "broker")).is_empty());
    }

    #[test]
    fn forgotten_service_is_in_use_again_after_resend() {
        let sample = Sample::of(&[])
            .attempted("m0", vec![("billing", bound("broker:2@m1"))])
            .sent("m0", vec![("billing", bound("broker:1@m1"))])
            .forgotten("m0", "billing")
            .forgotten("m0", "audit");
        let mut fleet = sample.fleet.clone();
        let machine = fleet.get_mut("m0").unwrap();
        let attempt = machine.attempt.take().unwrap();
        assert_eq!(machine.possible().count(), 0);
        assert_eq!(machine.begin(attempt), [name("billing")].into());
        assert_eq!(machine.forgotten, [name("audit")].into());
        assert_eq!(
            Uses::of(&fleet)
                .accounts(&name("broker"), &name("billing"))
                .count(),
            2
        );
    }

    #[test]
    fn releases_at_former_location_remain_possible() {
        let mut sample = Sample::of(&[])
            .sent("m0", vec![("billing", bound("broker:1@m1"))])
            .attempted("m0", vec![("audit", bound("broker:1@m1"))]);
        let mut declared = sample.mesh.nodes["m0"].clone();
        let machine = sample.fleet.get_mut("m0").unwrap();
        machine.attempt.as_mut().unwrap().at = Some(Location::of(&declared));
        let all = |machine: &super::Machine| {
            let releases = machine.releases();
            releases.map(|r| r.digest()).collect::<Vec<_>>()
        };
        let before = all(machine);
        assert_eq!(before.len(), 2);
        declared.address = Some("10.0.0.9".to_owned());
        assert!(!machine.asked_at(&declared, None));
        assert!(machine.sent.is_none() && machine.attempt.is_none());
        assert_eq!(all(machine), before);
    }

    #[test]
    fn refused_attempt_records_no_former_location() {
        let left = |is_refused: bool| {
            let mut sample = Sample::of(&[]).attempted("m0", vec![("audit", with(""))]);
            let mut declared = sample.mesh.nodes["m0"].clone();
            let machine = sample.fleet.get_mut("m0").unwrap();
            let attempt = machine.attempt.as_mut().unwrap();
            attempt.at = Some(Location::of(&declared));
            attempt.is_refused = is_refused;
            declared.address = Some("10.0.0.9".to_owned());
            assert!(!machine.asked_at(&declared, None));
            machine.former.len()
        };
        assert_eq!([left(false), left(true)], [1, 0]);
    }

    #[test]
    fn forgotten_service_is_not_counted_as_deployed() {
        let sample = Sample::of(&[])
            .sent("m0", vec![("broker", with("a:1"))])
            .forgotten("m0", "broker");
        assert_eq!(admits(&sample), None);
        assert_eq!(sample.fleet["m0"].services().count(), 0);
        let uses = Uses::of(&sample.fleet);
        assert_eq!(uses.holders(&name("broker")).count(), 0);
    }
}
