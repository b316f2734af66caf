//! Chooses the identity that each site presents and the identities that its peers accept.
//!
//! Peers accept a site's newest identity and every identity in use there. A site switches to its newest identity once
//! all other sites have acknowledged it (under `spiffe`, its CA), so a renewal never makes a peer reject a known site.
//! First identities and renewals past their deadline do not wait.
//!
//! grid cannot see when an unobserved site switches, so its previous identity stays accepted until the next renewal.

use std::collections::{BTreeMap, BTreeSet};

use jiff::civil::Date;

use crate::compose::World;
use crate::mesh::{Mesh, Node};
use crate::provision::{Authority, Identity, Need, SiteIdentity, forced_renewal_date};
use crate::state::manifest::SiteManifest;
use crate::state::sent::Machine;
use crate::types::{Digest, MAX_PINS, NodeName, PeerTrust};

/// The site sections of the acknowledged and the attempted manifest.
fn possible(machine: &Machine) -> impl Iterator<Item = Option<&SiteManifest>> {
    let sent = machine.sent.iter().map(|sent| sent.manifest.site.as_ref());
    let attempted = machine.attempt.iter();
    sent.chain(attempted.map(|attempt| attempt.manifest.site.as_ref()))
}

/// The numbers of the identities that a site may have now.
pub fn in_use(machine: &Machine) -> BTreeSet<u32> {
    possible(machine)
        .flatten()
        .filter_map(|site| site.identity)
        .collect()
}

/// The highest serial that the machine certainly trusts, or `None` if it may not be a site.
pub fn trusted_serial(machine: &Machine) -> Option<u64> {
    let mut all = possible(machine).map(|site| site.map(|site| site.knows));
    let first = all.next()??;
    all.try_fold(first, |least, knows| Some(least.min(knows?)))
}

/// Whether `node` is a site whose identity grid mints.
fn is_site(world: &World<'_>, node: &NodeName) -> bool {
    world
        .mesh
        .nodes
        .get(node)
        .is_some_and(|declared| world.mesh.signals.is_some() && !declared.has_own_identity())
}

/// Whether grid delivers site files to `node`, regardless of the origin of its identity.
fn receives_site(world: &World<'_>, node: &NodeName) -> bool {
    let declared = world.mesh.nodes.get(node);
    world.mesh.signals.is_some() && declared.is_some_and(|node| node.is_sent_a_site())
}

/// The highest serial that `node` trusts: 0 if uncertain, `None` if it is not a site yet.
fn acknowledged(world: &World<'_>, node: &NodeName) -> Option<u64> {
    let machine = world.machine(node);
    let is_site = possible(machine).any(|site| site.is_some());
    is_site.then(|| trusted_serial(machine).unwrap_or(0))
}

/// The two sites with the lowest acknowledged serials. Two suffice to check all peers of any site in constant time.
#[derive(Debug, Default)]
pub struct Slowest([Option<(u64, NodeName)>; 2]);

impl Slowest {
    /// Scans all sites.
    pub fn of(world: &World<'_>) -> Self {
        let mut slowest = Self::default();
        let nodes = world.mesh.nodes.keys();
        for node in nodes.filter(|node| receives_site(world, node)) {
            let Some(serial) = acknowledged(world, node) else {
                continue;
            };
            let [first, second] = &mut slowest.0;
            let is_below = |known: &Option<(u64, NodeName)>| {
                known.as_ref().is_none_or(|(least, _)| serial < *least)
            };
            if is_below(first) {
                *second = first.replace((serial, node.clone()));
            } else if is_below(second) {
                *second = Some((serial, node.clone()));
            }
        }
        slowest
    }

    /// Whether a site other than `site` has not acknowledged `serial`.
    fn has_peer_below(&self, site: &NodeName, serial: u64) -> bool {
        let mut others = self.0.iter().flatten().filter(|(_, node)| node != site);
        others.any(|(acknowledged, _)| *acknowledged < serial)
    }
}

/// The identity operations that are due on `today`.
pub fn needs(world: &World<'_>, today: Date) -> Vec<(NodeName, Need)> {
    let sites = world.mesh.nodes.keys().filter(|node| is_site(world, node));
    let least = lowest_trusted_serial(world);
    let known = |serial| serial <= least;
    sites
        .filter_map(|site| {
            let machine = world.machine(site);
            let used = in_use(machine);
            // The active identity is unknown until the attempt is settled.
            if used.len() > 1 {
                return None;
            }
            let need = world
                .identities
                .need(site, today, used.first().copied(), known)?;
            Some((site.clone(), need))
        })
        .collect()
}

/// The renewals that cannot wait even for one round, because a daemon fails its check with an expired certificate.
/// They become due once the [`needs`] are minted.
pub(crate) fn overdue(world: &World<'_>, today: Date) -> Vec<(NodeName, Need)> {
    let has_expired = |one: &Identity| world.identities.authorities().has_expired(one, today);
    let mut due = needs(world, today);
    due.retain(|(site, _)| identity(world, site).is_some_and(has_expired));
    due
}

/// Whether a push on `today` must mint a new CA: the current one expires soon and issues for at least one site. The new
/// CA starts issuing once all sites trust it.
pub fn needs_authority(world: &World<'_>, today: Date) -> bool {
    world.mesh.signals.is_some()
        && world.identities.authorities().are_due(today)
        && world.mesh.nodes.keys().any(|node| is_site(world, node))
}

/// The reason the mesh CA cannot be renewed again yet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CaRenewalBlocker {
    /// A site does not trust the newest CA yet, or has an identity from an older one.
    UnderWay,
    /// These unobserved sites may still present an identity from an older CA, which their peers would reject after
    /// another renewal.
    Unseen(BTreeSet<NodeName>),
}

/// Checks whether the previous CA renewal blocks the next. Former sites are ignored, since they are never renewed.
pub fn ca_renewal_blocker(world: &World<'_>) -> Option<CaRenewalBlocker> {
    let authorities = world.identities.authorities();
    let newest = authorities.newest()?;
    if authorities.all().len() == 1 {
        return None;
    }
    let is_older = |identity: &Identity| identity.authority != newest.number;
    let mut unseen = BTreeSet::new();
    for site in world.mesh.nodes.keys().filter(|node| is_site(world, node)) {
        let Some(identity) = world.identities.of(site) else {
            continue;
        };
        let used = in_use(world.machine(site));
        let mut has = identity
            .generations()
            .filter(|one| used.contains(&one.number));
        if is_older(identity.newest()) || has.any(is_older) {
            return Some(CaRenewalBlocker::UnderWay);
        }
        if accepted(world, site, identity).any(is_older) {
            unseen.insert(site.clone());
        }
    }
    if lowest_trusted_serial(world) < newest.serial {
        return Some(CaRenewalBlocker::UnderWay);
    }
    (!unseen.is_empty()).then_some(CaRenewalBlocker::Unseen(unseen))
}

/// Whether a machine is a site without an identity.
pub fn lacks_identity(world: &World<'_>, node: &NodeName) -> bool {
    is_site(world, node) && world.identities.of(node).is_none()
}

/// The highest serial that every site has acknowledged. 0 until all of them are deployed.
fn lowest_trusted_serial(world: &World<'_>) -> u64 {
    let nodes = world.mesh.nodes.keys();
    let sites = nodes.filter(|node| receives_site(world, node));
    let known = sites.map(|node| trusted_serial(world.machine(node)).unwrap_or(0));
    known.min().unwrap_or(0)
}

/// The serial that peers must acknowledge before `identity` is used: its own under `pin`, its CA's under `spiffe`.
fn required_serial(world: &World<'_>, identity: &Identity) -> u64 {
    let trust = world.mesh.signals.as_ref().map(|signals| signals.trust());
    match trust.unwrap_or_default() {
        PeerTrust::Pin => identity.serial,
        PeerTrust::Spiffe => {
            let mut authorities = world.identities.authorities().all().iter();
            let issuer = authorities.find(|one| one.number == identity.authority);
            issuer.map_or(0, |issuer| issuer.serial)
        }
    }
}

/// Whether the site must wait for its peers before switching to its newest identity.
fn is_blocked(world: &World<'_>, site: &NodeName, identity: &SiteIdentity) -> bool {
    let newest = identity.newest();
    let used = in_use(world.machine(site));
    let needs_no_peers = used.is_empty() || used.contains(&newest.number) || newest.goes_on;
    !needs_no_peers
        && world
            .lowest_serials()
            .has_peer_below(site, required_serial(world, newest))
}

/// The status of a site's identity.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, schemars::JsonSchema)]
#[schemars(rename = "Standing")]
pub struct IdentityStatus {
    /// The number of the identity that the site is composed with.
    pub number: u32,
    /// The expiry date of the identity or its CA, whichever is earlier.
    #[schemars(with = "String")]
    pub expires: Date,
    /// A newer identity that peers must acknowledge before the site uses it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub renewal: Option<Renewal>,
}

/// A pending identity renewal.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, schemars::JsonSchema)]
pub struct Renewal {
    /// The number of the new identity.
    pub number: u32,
    /// The sites that have not acknowledged it.
    pub waits_for: BTreeSet<NodeName>,
    /// The date from which the renewal proceeds without them.
    #[schemars(with = "String")]
    pub goes_on: Date,
}

/// The status of every site that has an identity.
pub fn statuses(world: &World<'_>) -> BTreeMap<NodeName, IdentityStatus> {
    if world.mesh.signals.is_none() {
        return BTreeMap::new();
    }
    let sites = || world.mesh.nodes.keys().filter(|node| is_site(world, node));
    let nodes = world.mesh.nodes.keys();
    let mut known: Vec<(u64, &NodeName)> = nodes
        .filter(|node| receives_site(world, node))
        .filter_map(|node| Some((acknowledged(world, node)?, node)))
        .collect();
    known.sort_unstable();
    let status = |site: &NodeName| {
        let newest = world.identities.of(site)?.newest();
        let has = identity(world, site)?;
        let end = world.identities.authorities().end_of(has);
        let renewal = (has.number != newest.number).then(|| Renewal {
            number: newest.number,
            waits_for: known
                .iter()
                .take_while(|(serial, _)| *serial < required_serial(world, newest))
                .map(|(_, node)| (*node).clone())
                .filter(|node| node != site)
                .collect(),
            goes_on: forced_renewal_date(end),
        });
        let status = IdentityStatus {
            number: has.number,
            expires: end,
            renewal,
        };
        Some((site.clone(), status))
    };
    sites().filter_map(status).collect()
}

/// The peers that block the renewal of `site`.
pub fn blocking(world: &World<'_>, site: &NodeName) -> BTreeSet<NodeName> {
    let status = statuses(world).remove(site);
    let renewal = status.and_then(|status| status.renewal);
    renewal.map(|renewal| renewal.waits_for).unwrap_or_default()
}

/// The identity that a site is composed with, or `None` if none has been minted.
pub fn identity<'a>(world: &World<'a>, site: &NodeName) -> Option<&'a Identity> {
    let identity = world.identities.of(site)?;
    if !is_blocked(world, site, identity) {
        return Some(identity.newest());
    }
    let used = in_use(world.machine(site));
    let newest_used = used.iter().rev().find_map(|number| identity.get(*number));
    Some(newest_used.unwrap_or_else(|| identity.newest()))
}

/// The identity numbers to retain: those in use and, for an unobserved site, the one before the newest.
pub fn needed(
    mesh: &Mesh,
    machine: &Machine,
    site: &NodeName,
    identity: &SiteIdentity,
) -> BTreeSet<u32> {
    let mut needed = in_use(machine);
    let declared = mesh.nodes.get(site);
    // Before the switch, the previous identity is the one in use. A later one may have expired without being written.
    let has_switched = needed
        .iter()
        .all(|number| *number == identity.newest().number);
    if has_switched && declared.is_some_and(|declared| !declared.is_observed()) {
        needed.extend(identity.before_newest().map(|before| before.number));
    }
    needed
}

/// The identities of a site that its peers accept: the newest and the [`needed`] ones.
fn accepted<'a>(
    world: &World<'_>,
    site: &NodeName,
    identity: &'a SiteIdentity,
) -> impl Iterator<Item = &'a Identity> {
    let needed = needed(world.mesh, world.machine(site), site, identity);
    let newest = identity.newest().number;
    identity
        .generations()
        .filter(move |one| one.number == newest || needed.contains(&one.number))
}

/// The CAs to trust: the newest, and the issuers of all accepted identities.
pub fn authorities<'a>(world: &World<'a>) -> Vec<&'a Authority> {
    let all = world.identities.authorities();
    let sites = world.identities.iter();
    let issuers: BTreeSet<u32> = sites
        .flat_map(|(site, identity)| accepted(world, site, identity))
        .map(|identity| identity.authority)
        .collect();
    let newest = all.newest().map(|newest| newest.number);
    all.all()
        .iter()
        .filter(|one| Some(one.number) == newest || issuers.contains(&one.number))
        .collect()
}

/// The pins of a site, and the greatest serial among its identities.
pub fn pins(world: &World<'_>, node: &Node) -> (BTreeSet<Digest>, u64) {
    let Some(identity) = world.identities.of(&node.name) else {
        return (node.pins.clone(), 0);
    };
    if node.has_own_identity() {
        // The site presents a minted identity until it has switched to its own.
        let used = in_use(world.machine(&node.name)).into_iter();
        let mut pins = node.pins.clone();
        let capacity = MAX_PINS.saturating_sub(pins.len());
        pins.extend(
            used.filter_map(|number| Some(identity.get(number)?.pin()))
                .take(capacity),
        );
        return (pins, 0);
    }
    let accepted: Vec<&Identity> = accepted(world, &node.name, identity).collect();
    let greatest = accepted.iter().map(|identity| identity.serial).max();
    let pins = accepted.iter().map(|identity| identity.pin()).collect();
    (pins, greatest.unwrap_or(0))
}
