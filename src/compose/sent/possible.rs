//! Which services a machine holds, or may hold: as last acknowledged, as attempted, and where it lay before.

use super::{Machine, Sent};
use crate::compose::manifest::{Grants, ServiceManifest};
use crate::mesh::SITE_SERVICE;
use crate::words::ServiceName;

impl Machine {
    /// The last acknowledged version of `service`, unless it was forgotten.
    #[must_use]
    pub fn holds(&self, service: &ServiceName) -> Option<&ServiceManifest> {
        let held = self.sent.as_ref()?.manifest.services.get(service)?;
        (!self.forgotten.contains(service)).then_some(held)
    }

    /// Whether the manifest is known only from the machine's report. See [`Sent::is_hearsay`].
    #[must_use]
    pub fn is_hearsay(&self) -> bool {
        self.sent.as_ref().is_some_and(|sent| sent.is_hearsay)
    }

    /// Like [`Machine::holds`], but only if this store composed the release, which makes it safe to reuse.
    #[must_use]
    pub fn holds_composed(&self, service: &ServiceName) -> Option<&ServiceManifest> {
        self.holds(service).filter(|_| !self.is_hearsay())
    }

    /// Whether `service` is in the acknowledged release and in any unsettled attempt.
    #[must_use]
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

    /// The services that may be on the machine, except the built-in `site` service.
    pub fn declarable(&self) -> impl Iterator<Item = &ServiceName> {
        let held = self.possible().map(|(name, _)| name);
        held.filter(|name| name.as_str() != SITE_SERVICE)
    }

    /// The grant lists that may be loaded for `provider`: the last acknowledged one and that of any unsettled attempt.
    pub fn possible_lists(&self, provider: &ServiceName) -> impl Iterator<Item = &Grants> {
        let held = self
            .holds(provider)
            .and(self.sent.as_ref())
            .and_then(|sent| sent.grants(provider));
        let lately = self
            .attempt
            .as_ref()
            .filter(|_| !self.forgotten.contains(provider))
            .and_then(|attempt| attempt.manifest.services.get(provider)?.grants.as_ref());
        held.into_iter().chain(lately)
    }
}
