//! TLS identities of sites, and their renewal.
//!
//! The mesh is its own certificate authority (CA). An identity has generations, like a provision, and peers trust it by
//! its pin or through the CA. Identities and CAs take their *serial* from one mesh-wide counter. A machine that has
//! acknowledged a serial knows everything minted up to then, so one number describes all that it trusts.
//!
//! A CA is replaced early enough that no identity outlives its issuer. The decision to force a renewal despite missing
//! acknowledgements is made here and stored, so that composing never depends on the date.

use std::collections::BTreeMap;

use jiff::civil::Date;
use jiff::{Span, ToSpan as _};

use super::certificate::{self, CertificateError, Key, Validity};
use super::swim_keys::SwimKeys;
use crate::types::{Digest, MeshName, NodeName, RandomSource};

/// Lifetime of a CA certificate.
const AUTHORITY_DAYS: i64 = 3650;
/// Lifetime of a site certificate.
const IDENTITY_DAYS: i64 = 365;
/// An identity is renewed when fewer days than this remain. The window is long because renewal needs a push.
pub const RENEWAL_WINDOW_DAYS: i64 = 90;
/// When the identity in use has fewer days left than this, its successor is activated even if some sites have not
/// acknowledged it.
pub const FORCED_RENEWAL_DAYS: i64 = 14;

/// A certificate authority of the mesh.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Authority {
    /// The CA's number, starting at 1.
    pub number: u32,
    /// The mesh-wide serial assigned when minted.
    pub serial: u64,
    /// The private key.
    pub key: Key,
    /// The DER-encoded certificate.
    pub certificate: Vec<u8>,
    /// The expiry date.
    pub until: Date,
}

/// One generation of a site's identity.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Identity {
    /// The generation number, starting at 1 for each site.
    pub number: u32,
    /// The mesh-wide serial assigned when minted.
    pub serial: u64,
    /// The number of the issuing CA.
    pub authority: u32,
    /// The private key.
    pub key: Key,
    /// The DER-encoded certificate.
    pub certificate: Vec<u8>,
    /// The expiry date.
    pub until: Date,
    /// Whether to activate this generation even if some sites have not acknowledged it.
    pub goes_on: bool,
}

impl Identity {
    /// The SHA-256 digest of the certificate, which peers pin.
    pub fn pin(&self) -> Digest {
        Digest::of(&self.certificate)
    }
}

/// The identity of one site: at least one generation, the newest last.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SiteIdentity {
    older: Vec<Identity>,
    newest: Identity,
}

impl SiteIdentity {
    /// Restores a stored identity. `None` if `generations` is empty.
    pub fn from_stored(mut generations: Vec<Identity>) -> Option<Self> {
        generations.sort_by_key(|identity| identity.number);
        let newest = generations.pop()?;
        Some(Self {
            older: generations,
            newest,
        })
    }

    /// The newest generation.
    pub fn newest(&self) -> &Identity {
        &self.newest
    }

    /// All generations, oldest first.
    pub fn generations(&self) -> impl Iterator<Item = &Identity> {
        self.older.iter().chain(std::iter::once(&self.newest))
    }

    /// The second-newest retained generation.
    pub fn before_newest(&self) -> Option<&Identity> {
        self.older.last()
    }

    /// Looks up a generation. `None` if it is unknown or was pruned.
    pub fn get(&self, number: u32) -> Option<&Identity> {
        self.generations()
            .find(|identity| identity.number == number)
    }

    /// Removes generations that are neither the newest nor in use. Returns whether any was removed.
    pub fn prune(&mut self, in_use: impl Fn(u32) -> bool) -> bool {
        let before = self.older.len();
        self.older.retain(|identity| in_use(identity.number));
        self.older.len() != before
    }
}

/// The first day on which an identity expiring on `until` is replaced without waiting for acknowledgements.
pub fn forced_renewal_date(until: Date) -> Date {
    until.saturating_sub((FORCED_RENEWAL_DAYS - 1).days())
}

/// The action that a site's identity needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Need {
    /// The site has no identity yet.
    First,
    /// The identity expires soon, or all sites have acknowledged a newer CA.
    Renewal,
    /// The old identity is about to expire, so the renewal proceeds without the remaining acknowledgements.
    GoesOn,
}

/// The CAs of a mesh and its serial counter. The counter is stored so that serials are not reused after pruning.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Authorities {
    /// The highest serial assigned so far, or 0.
    pub given: u64,
    all: Vec<Authority>,
    /// The other mesh-wide keys, which share the record of the CAs.
    pub(crate) swim: SwimKeys,
}

impl Authorities {
    /// Restores the stored CAs and counter.
    pub fn from_stored(given: u64, mut all: Vec<Authority>) -> Self {
        all.sort_by_key(|authority| authority.number);
        Self {
            given,
            all,
            swim: SwimKeys::default(),
        }
    }

    /// All CAs, oldest first.
    pub fn all(&self) -> &[Authority] {
        &self.all
    }

    /// The CA that issues new identities.
    pub fn newest(&self) -> Option<&Authority> {
        self.all.last()
    }

    /// Whether the issuing CA is due for renewal: it has less than an identity's lifetime plus the renewal window left.
    pub fn are_due(&self, today: Date) -> bool {
        self.newest().is_some_and(|newest| {
            days_left(newest.until, today) < IDENTITY_DAYS.saturating_add(RENEWAL_WINDOW_DAYS)
        })
    }

    /// The effective expiry date of an identity: its own or its issuer's, whichever is earlier.
    pub fn end_of(&self, identity: &Identity) -> Date {
        let mut all = self.all.iter();
        let issuer = all.find(|authority| authority.number == identity.authority);
        issuer.map_or(identity.until, |issuer| issuer.until.min(identity.until))
    }

    /// A certificate ends at the start of its last date.
    pub(crate) fn has_expired(&self, identity: &Identity, today: Date) -> bool {
        self.end_of(identity) <= today
    }

    fn next_serial(&mut self) -> u64 {
        self.given = self.given.saturating_add(1);
        self.given
    }
}

/// Whole days until `until`; negative once it is past.
pub fn days_left(until: Date, today: Date) -> i64 {
    today
        .until(until)
        .map_or(i64::MAX, |span| i64::from(span.get_days()))
}

/// All site identities and CAs of a mesh.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Identities {
    authorities: Authorities,
    sites: BTreeMap<NodeName, SiteIdentity>,
}

impl Identities {
    /// The certificate authorities.
    pub fn authorities(&self) -> &Authorities {
        &self.authorities
    }

    pub fn of(&self, site: &NodeName) -> Option<&SiteIdentity> {
        self.sites.get(site)
    }

    pub fn iter(&self) -> impl Iterator<Item = (&NodeName, &SiteIdentity)> {
        self.sites.iter()
    }

    /// Inserts or replaces a site's identity.
    pub fn insert(&mut self, site: NodeName, identity: SiteIdentity) {
        self.sites.insert(site, identity);
    }

    /// Replaces the certificate authorities.
    pub fn set_authorities(&mut self, authorities: Authorities) {
        self.authorities = authorities;
    }

    pub(crate) fn set_swim_keys(&mut self, keys: SwimKeys) {
        self.authorities.swim = keys;
    }

    /// Removes the identity of a site that left the mesh.
    pub fn remove(&mut self, site: &NodeName) {
        self.sites.remove(site);
    }

    /// The action that a site's identity needs on `today`, if any.
    ///
    /// `in_use` is the generation deployed on the site. `is_known` returns whether every site has acknowledged
    /// everything up to a given serial.
    pub fn need(
        &self,
        site: &NodeName,
        today: Date,
        in_use: Option<u32>,
        is_known: impl Fn(u64) -> bool,
    ) -> Option<Need> {
        let Some(identity) = self.sites.get(site) else {
            return Some(Need::First);
        };
        let newest = identity.newest();
        let used = in_use.and_then(|number| identity.get(number));
        if let Some(used) = used
            && used.number != newest.number
            && !self.authorities.has_expired(newest, today)
        {
            let end = self.authorities.end_of(used);
            let is_due = days_left(end, today) < FORCED_RENEWAL_DAYS && !newest.goes_on;
            return is_due.then_some(Need::GoesOn);
        }
        let is_reissued = self.authorities.newest().is_some_and(|authority| {
            authority.number != newest.authority && is_known(authority.serial)
        });
        let end = self.authorities.end_of(newest);
        (is_reissued || days_left(end, today) < RENEWAL_WINDOW_DAYS).then_some(Need::Renewal)
    }

    /// Carries out `need` for a site, creating a CA if none exists.
    /// Fails if a certificate cannot be created. Only the CAs may have changed in that case.
    pub fn mint(
        &mut self,
        mesh: &MeshName,
        site: &NodeName,
        need: Need,
        today: Date,
        rng: &mut dyn RandomSource,
    ) -> Result<(), CertificateError> {
        if need == Need::GoesOn {
            if let Some(identity) = self.sites.get_mut(site) {
                identity.newest.goes_on = true;
            }
            return Ok(());
        }
        if self.authorities.all.is_empty() {
            self.renew_authority(mesh, today, rng)?;
        }
        self.renew(mesh, site, today, rng)
    }

    /// Mints a new generation of a site's identity unconditionally (`grid rotate --site`). If the CA is due for
    /// renewal, a new CA is minted first and issues the identity.
    pub fn renew(
        &mut self,
        mesh: &MeshName,
        site: &NodeName,
        today: Date,
        rng: &mut dyn RandomSource,
    ) -> Result<(), CertificateError> {
        self.renew_due_authority(mesh, today, rng)?;
        let serial = self.authorities.next_serial();
        let Some(authority) = self.authorities.newest() else {
            return Ok(()); // without a CA there are no identities to renew
        };
        let number = self.sites.get(site).map_or(0, |i| i.newest.number);
        let number = number.saturating_add(1);
        let key = Key::draw(rng);
        let validity = validity(today, IDENTITY_DAYS);
        let issuer = (authority.number, &authority.key);
        let identity = Identity {
            number,
            serial,
            authority: authority.number,
            certificate: certificate::of_site(mesh, issuer, site, &key, validity)?,
            key,
            until: validity.until,
            goes_on: false,
        };
        match self.sites.get_mut(site) {
            Some(known) => known
                .older
                .push(std::mem::replace(&mut known.newest, identity)),
            None => {
                let first = SiteIdentity {
                    older: Vec::new(),
                    newest: identity,
                };
                self.sites.insert(site.clone(), first);
            }
        }
        Ok(())
    }

    /// Mints a new CA if the issuing CA is due for renewal on `today`, and returns its number.
    pub fn renew_due_authority(
        &mut self,
        mesh: &MeshName,
        today: Date,
        rng: &mut dyn RandomSource,
    ) -> Result<Option<u32>, CertificateError> {
        if !self.authorities.are_due(today) {
            return Ok(None);
        }
        self.renew_authority(mesh, today, rng)?;
        Ok(self.authorities.newest().map(|newest| newest.number))
    }

    /// Adds a new CA alongside the old ones (`grid rotate --ca`). Identities are reissued once all sites trust it.
    pub fn renew_authority(
        &mut self,
        mesh: &MeshName,
        today: Date,
        rng: &mut dyn RandomSource,
    ) -> Result<(), CertificateError> {
        let number = self.authorities.newest().map_or(0, |last| last.number);
        let number = number.saturating_add(1);
        let key = Key::draw(rng);
        let validity = validity(today, AUTHORITY_DAYS);
        let certificate = certificate::of_authority(mesh, number, &key, validity)?;
        let serial = self.authorities.next_serial();
        self.authorities.all.push(Authority {
            number,
            serial,
            key,
            certificate,
            until: validity.until,
        });
        Ok(())
    }

    /// Removes CAs that are neither the newest nor the issuer of a retained identity. Returns whether any was removed.
    pub fn prune_authorities(&mut self) -> bool {
        let before = self.authorities.all.len();
        let newest = self.authorities.newest().map(|authority| authority.number);
        let sites = &self.sites;
        self.authorities.all.retain(|authority| {
            let mut issued = sites.values().flat_map(SiteIdentity::generations);
            Some(authority.number) == newest
                || issued.any(|identity| identity.authority == authority.number)
        });
        self.authorities.all.len() != before
    }
}

/// Validity starts a day early to allow for clock skew.
fn validity(today: Date, days: i64) -> Validity {
    let at = |span: Span| today.checked_add(span).unwrap_or(today);
    Validity {
        from: at(-1.day()),
        until: at(days.days()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use jiff::civil::date;

    struct Counting(u8);
    impl RandomSource for Counting {
        fn fill(&mut self, bytes: &mut [u8]) {
            for byte in bytes {
                self.0 = self.0.wrapping_add(1);
                *byte = self.0;
            }
        }
    }

    const TODAY: Date = date(2026, 1, 1);

    fn site() -> NodeName {
        NodeName::new("atlas").unwrap()
    }

    fn minted() -> (Identities, MeshName) {
        let mesh = MeshName::new("prod").unwrap();
        let mut all = Identities::default();
        all.mint(&mesh, &site(), Need::First, TODAY, &mut Counting(0))
            .unwrap();
        (all, mesh)
    }

    #[test]
    fn minting_is_deterministic_for_same_rng() {
        assert_eq!(minted().0, minted().0);
    }

    #[test]
    fn identity_is_due_initially_and_90_days_before_expiry() {
        let known = |_| true;
        let none = Identities::default();
        assert_eq!(none.need(&site(), TODAY, None, known), Some(Need::First));
        let (all, _) = minted();
        let until = all.of(&site()).unwrap().newest().until;
        assert_eq!(until, date(2027, 1, 1));
        let before = |days: i64| until.checked_sub(days.days()).unwrap();
        assert_eq!(all.need(&site(), before(90), Some(1), known), None);
        assert_eq!(
            all.need(&site(), before(89), Some(1), known),
            Some(Need::Renewal)
        );
    }

    #[test]
    fn renewal_stops_waiting_for_peers_14_days_before_expiry() {
        let (mut all, mesh) = minted();
        let until = all.of(&site()).unwrap().newest().until;
        let before = |days: i64| until.checked_sub(days.days()).unwrap();
        let mut rng = Counting(7);
        all.mint(&mesh, &site(), Need::Renewal, before(80), &mut rng)
            .unwrap();
        let known = |_| true;
        assert_eq!(all.need(&site(), before(14), Some(1), known), None);
        assert_eq!(
            all.need(&site(), before(13), Some(1), known),
            Some(Need::GoesOn)
        );
        all.mint(&mesh, &site(), Need::GoesOn, before(13), &mut rng)
            .unwrap();
        assert!(all.of(&site()).unwrap().newest().goes_on);
        assert_eq!(all.need(&site(), before(13), Some(1), known), None);
        assert_eq!(all.need(&site(), before(13), Some(2), known), None);
    }

    #[test]
    fn ca_is_renewed_early_so_no_identity_outlives_issuer() {
        let (mut all, mesh) = minted();
        let mut rng = Counting(3);
        let until = all.authorities().newest().unwrap().until;
        let before = |days: i64| until.checked_sub(days.days()).unwrap();
        assert!(!all.authorities().are_due(before(365 + 90)));
        let early = all.renew_due_authority(&mesh, before(365 + 90), &mut rng);
        assert_eq!(early, Ok(None));
        let due = all.renew_due_authority(&mesh, before(365 + 89), &mut rng);
        assert_eq!(due, Ok(Some(2)));
        assert!(!all.authorities().are_due(before(365 + 89)));

        // A manual renewal also renews the CA first, even long after it expired.
        for late in [before(200), before(1), before(-1), before(-5000)] {
            let (mut all, mesh) = minted();
            all.renew(&mesh, &site(), late, &mut rng).unwrap();
            let newest = all.of(&site()).unwrap().newest();
            assert_eq!(newest.authority, 2);
            let issuer = all.authorities().newest().unwrap();
            assert!(newest.until < issuer.until, "{late}");
            assert_eq!(all.authorities().end_of(newest), newest.until);
        }
    }

    #[test]
    fn identity_expiry_is_capped_by_issuer_expiry() {
        let (mut all, mesh) = minted();
        let mut authorities = all.authorities().clone();
        let ends = date(2026, 6, 1);
        for authority in &mut authorities.all {
            authority.until = ends; // as older versions of grid left it
        }
        all.set_authorities(authorities);
        let identity = all.of(&site()).unwrap().newest().clone();
        assert_eq!(all.authorities().end_of(&identity), ends);
        let before = |days: i64| ends.checked_sub(days.days()).unwrap();
        let need = |all: &Identities, today| all.need(&site(), today, Some(1), |_| false);
        assert_eq!(need(&all, before(90)), None);
        assert_eq!(need(&all, before(89)), Some(Need::Renewal));
        let mut rng = Counting(5);
        all.mint(&mesh, &site(), Need::Renewal, before(80), &mut rng)
            .unwrap();
        assert_eq!(need(&all, before(14)), None);
        assert_eq!(need(&all, before(13)), Some(Need::GoesOn));
    }

    #[test]
    fn new_ca_reissues_once_trusted_and_old_ca_is_pruned() {
        let (mut all, mesh) = minted();
        let mut rng = Counting(9);
        all.renew_authority(&mesh, TODAY, &mut rng).unwrap();
        assert_eq!(all.need(&site(), TODAY, Some(1), |_| false), None);
        assert!(!all.prune_authorities());
        let serial = all.authorities().newest().unwrap().serial;
        let known = |up_to| up_to <= serial;
        assert_eq!(
            all.need(&site(), TODAY, Some(1), known),
            Some(Need::Renewal)
        );
        all.mint(&mesh, &site(), Need::Renewal, TODAY, &mut rng)
            .unwrap();
        assert!(!all.prune_authorities());
        let mut identity = all.of(&site()).unwrap().clone();
        assert!(identity.prune(|number| number == 2));
        all.insert(site(), identity);
        assert!(all.prune_authorities());
        assert_eq!(all.authorities().all().len(), 1);
    }
}
