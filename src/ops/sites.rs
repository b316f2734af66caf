//! Reads the configuration last sent to sites, and predicts the effect of the next push on them.

use std::collections::{BTreeMap, BTreeSet};

use jiff::civil::Date;

use super::store::Reading;
use super::text::short_list;
use crate::compose::rules::identities::{blocking, needs, needs_authority, overdue};
use crate::compose::rules::swim_keys::KeyUsage;
use crate::compose::site as composed;
use crate::compose::site::DesiredSite;
use crate::compose::{ComposeError, World};
use crate::mesh::supervisor::BINARY;
use crate::mesh::{Mesh, Node, SITE_SERVICE};
use crate::provision::Need;
use crate::provision::certificate::CertificateError;
use crate::push::plan::PlannedRound;
use crate::signals::providers::{self, ProvidersFile};
use crate::signals::site::{AUTHORITIES, PEERS, Peers, Site};
use crate::site::{LiveChange, Restart, SiteDeployment, difference, peers_differ};
use crate::state::manifest::Manifest;
use crate::state::sent::Sent;
use crate::store::{State, Store, StoreError, SystemRandom};
use crate::types::{Digest, NodeName, PeerTrust, SignalMode};

const RENEWAL_DUE: &str = "identity is due for renewal";
const RENEWAL_STARTED: &str = "identity renewal in progress";

/// The effect that a push would have on one site.
#[derive(Debug, Clone, serde::Serialize, schemars::JsonSchema)]
pub struct SiteDiffView {
    /// The machine.
    pub node: NodeName,
    /// The effect on the site daemon.
    pub effect: SiteEffect,
    /// Human-readable reasons for a restart or an unknown effect.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub why: Vec<String>,
    /// Human-readable changes that the daemon reloads without a restart.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub live: Vec<String>,
    /// Sites that must acknowledge the renewed identity before this site restarts.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub first: Vec<NodeName>,
    /// The reason for the hold, if the machine is on hold.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hold: Option<String>,
    /// Whether the outcome of the last send is unknown.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub uncertain: bool,
}

/// The effect of a push on a site daemon.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum SiteEffect {
    /// The daemon exits and its supervisor restarts it.
    Restarts,
    /// The daemon reloads the changes without a restart.
    Live,
    /// The site is deployed for the first time.
    Comes,
    /// The site is removed from the machine.
    Leaves,
    /// The last configuration sent is not in the store.
    Unknown,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum DiffError {
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Certificate(#[from] CertificateError),
    #[error("failed to compose the site of {0}")]
    Compose(NodeName, #[source] Box<ComposeError>),
}

/// The sites among `nodes` that a push would change. The caller describes their holds.
pub(crate) fn diff(
    reading: &Reading,
    store: Option<&mut dyn Store>,
    nodes: &BTreeSet<NodeName>,
    today: Date,
) -> Result<Vec<SiteDiffView>, DiffError> {
    let mesh = &reading.loaded.mesh;
    let mut state = reading.state.clone();
    let renewals = mint_in_memory(today, mesh, &mut state)?;
    let world = state.world(mesh);
    let mut deployed = Deployed {
        store,
        peers: BTreeMap::new(),
    };
    let nodes = nodes.iter().filter_map(|name| mesh.nodes.get(name));
    nodes
        .filter_map(|node| diff_site(reading, &world, &mut deployed, node, &renewals).transpose())
        .collect()
}

/// The reasons for each daemon that `rounds` restart. A renewal that waits for another site is left out.
pub(crate) fn restarts(
    reading: &Reading,
    store: &mut dyn Store,
    rounds: &[PlannedRound],
    today: Date,
) -> Result<BTreeMap<NodeName, Vec<String>>, DiffError> {
    let mut restarts = BTreeMap::new();
    let sends = rounds.iter().flat_map(|round| &round.sends);
    let nodes = &sends.map(|send| send.node.clone()).collect::<BTreeSet<_>>();
    for mut site in diff(reading, Some(store), nodes, today)? {
        if !site.first.iter().all(|peer| nodes.contains(peer)) {
            site.why
                .retain(|why| ![RENEWAL_DUE, RENEWAL_STARTED].contains(&why.as_str()));
        }
        if site.effect == SiteEffect::Restarts && !site.why.is_empty() {
            restarts.insert(site.node, site.why);
        }
    }
    let is_managed = reading.loaded.mesh.manages_sites;
    for send in rounds.iter().flat_map(|round| &round.sends) {
        if is_managed
            && send.files.contains_key(BINARY)
            && send
                .restarts
                .iter()
                .any(|name| name.as_str() == SITE_SERVICE)
        {
            let reasons = restarts.entry(send.node.clone()).or_default();
            reasons.push("`binary` has changed".to_owned());
        }
    }
    Ok(restarts)
}

/// Mints into `state` the identities that a push would mint, and returns the reason for each.
fn mint_in_memory(
    today: Date,
    mesh: &Mesh,
    state: &mut State,
) -> Result<BTreeMap<NodeName, Need>, DiffError> {
    if mesh.signals.is_none() {
        return Ok(BTreeMap::new());
    }
    let keys = KeyUsage::of(&state.world(mesh)).updated(&mut SystemRandom);
    if let Some(keys) = keys {
        state.identities.set_swim_keys(keys);
    }
    if needs_authority(&state.world(mesh), today) {
        let identities = &mut state.identities;
        identities.renew_due_authority(&mesh.name, today, &mut SystemRandom)?;
    }
    let wanted = needs(&state.world(mesh), today);
    for (site, need) in &wanted {
        let identities = &mut state.identities;
        identities.mint(&mesh.name, site, *need, today, &mut SystemRandom)?;
    }
    let forced = overdue(&state.world(mesh), today);
    for (site, need) in forced {
        let identities = &mut state.identities;
        identities.mint(&mesh.name, &site, need, today, &mut SystemRandom)?;
    }
    Ok(wanted.into_iter().collect())
}

/// The configurations last sent to sites. Many sites share a peer list, so comparisons are cached by digest.
struct Deployed<'a> {
    store: Option<&'a mut dyn Store>,
    peers: BTreeMap<Digest, Option<Vec<LiveChange>>>,
}

impl Deployed<'_> {
    /// The site configuration and certificate in `manifest`. `None` if the configuration is not in the store.
    fn deployment(
        &mut self,
        reading: &Reading,
        node: &NodeName,
        manifest: &Manifest,
    ) -> Result<Option<SiteDeployment>, DiffError> {
        let Some(store) = &mut self.store else {
            return Ok(None);
        };
        let number = manifest.site.as_ref().and_then(|site| site.identity);
        let identity = reading.state.identities.of(node);
        let identity = number.and_then(|number| identity?.get(number));
        let site = sent_site(*store, manifest)?;
        Ok(site.map(|site| SiteDeployment {
            site,
            certificate: identity.map(|identity| identity.pin()),
        }))
    }

    /// The provider settings in `manifest`. `None` if they are not in the store.
    fn providers(&mut self, manifest: &Manifest) -> Result<Option<ProvidersFile>, DiffError> {
        let Some(file) = composed::file(manifest, providers::FILE) else {
            return Ok(Some(ProvidersFile::default()));
        };
        let Some(store) = &mut self.store else {
            return Ok(None);
        };
        let content = store.content(&file.sha256)?;
        Ok(content.and_then(|bytes| ProvidersFile::read(&bytes).ok()))
    }

    /// Changes to the peer list. `None` if the previous list is not in the store.
    fn peers(
        &mut self,
        manifest: &Manifest,
        wanted: &Peers,
    ) -> Result<Option<Vec<LiveChange>>, DiffError> {
        let (Some(file), Some(store)) = (composed::file(manifest, PEERS), &mut self.store) else {
            return Ok(None);
        };
        if let Some(known) = self.peers.get(&file.sha256) {
            return Ok(known.clone());
        }
        let deployed = sent_peers(*store, manifest)?;
        let differ = deployed.map(|deployed| peers_differ(&deployed, wanted));
        self.peers.insert(file.sha256, differ.clone());
        Ok(differ)
    }
}

/// The effect of a push on one site. `None` if the site is unchanged.
fn diff_site(
    reading: &Reading,
    world: &World<'_>,
    deployed: &mut Deployed<'_>,
    node: &Node,
    renewals: &BTreeMap<NodeName, Need>,
) -> Result<Option<SiteDiffView>, DiffError> {
    if !node.is_observed() {
        return Ok(None); // The state of its daemon is unknown.
    }
    let failed = |error| DiffError::Compose(node.name.clone(), Box::new(error));
    let wanted = composed::wanted(world, node).map_err(failed)?;
    let machine = world.machine(&node.name);
    let sent = machine.sent.as_ref();
    let sent = sent.filter(|sent| sent.manifest.site.is_some());
    let mut view = SiteDiffView {
        node: node.name.clone(),
        effect: SiteEffect::Live,
        why: Vec::new(),
        live: Vec::new(),
        first: Vec::new(),
        hold: None,
        uncertain: machine.attempt.is_some(),
    };
    match (sent, &wanted) {
        (None, None) => return Ok(None),
        (None, Some(_)) => view.effect = SiteEffect::Comes,
        (Some(_), None) => view.effect = SiteEffect::Leaves,
        (Some(sent), Some(wanted)) => {
            compare(reading, world, deployed, sent, wanted, &mut view)?;
            note_pending_renewal(world, wanted, renewals, &mut view);
            let is_same = view.why.is_empty() && view.live.is_empty();
            if view.effect == SiteEffect::Live && is_same {
                return Ok(None);
            }
        }
    }
    Ok(Some(view))
}

fn compare(
    reading: &Reading,
    world: &World<'_>,
    deployed: &mut Deployed<'_>,
    sent: &Sent,
    wanted: &DesiredSite,
    view: &mut SiteDiffView,
) -> Result<(), DiffError> {
    let manifest = &sent.manifest;
    let Some(deployment) = deployed.deployment(reading, &view.node, manifest)? else {
        view.effect = SiteEffect::Unknown;
        view.why = vec!["the last configuration sent is not in the store".to_owned()];
        return Ok(());
    };
    let next = SiteDeployment {
        site: wanted.config.clone(),
        certificate: wanted.certificate,
    };
    let (mut why, mut live) = difference(&deployment, &next);
    let digest = |name| composed::file(manifest, name).map(|file| file.sha256);
    if digest(AUTHORITIES) != Some(wanted.authorities) {
        live.push(LiveChange::Authorities);
    }
    let next_trust = wanted.config.trust;
    let describe = |live: &LiveChange| describe(live, &view.node, next_trust);
    view.live = live.iter().map(describe).collect();
    if digest(PEERS) != Some(wanted.peers) {
        let list = composed::peers(world)
            .map_err(|error| DiffError::Compose(view.node.clone(), Box::new(error)))?;
        match deployed.peers(manifest, &list)? {
            Some(changes) => view.live.extend(changes.iter().map(describe)),
            None => view.live.push("peer list".to_owned()),
        }
    }
    if crate::compose::site::has_changed_providers(world, &view.node, manifest) {
        let signals = world.mesh.signals.as_ref();
        let agent = signals.and_then(|signals| signals.routing.as_ref()?.agent);
        match deployed.providers(manifest)? {
            Some(sent) if sent.routing.agent != agent => why.push(Restart::AGENT),
            Some(_) => view.live.push("scrape and routing settings".to_owned()),
            None => {
                view.effect = SiteEffect::Unknown;
                view.why = vec!["the last routing settings sent are not in the store".to_owned()];
            }
        }
    }
    view.live.extend(composed::swim_changes(world, manifest));
    if !why.is_empty() {
        view.effect = SiteEffect::Restarts;
        view.why = why.iter().map(ToString::to_string).collect();
    }
    Ok(())
}

/// Records the restart that follows once peers acknowledge a pending renewal.
fn note_pending_renewal(
    world: &World<'_>,
    wanted: &DesiredSite,
    renewals: &BTreeMap<NodeName, Need>,
    view: &mut SiteDiffView,
) {
    let blocking = blocking(world, &view.node);
    if blocking.is_empty() {
        return;
    }
    let config = &wanted.config;
    if (config.mode, config.trust) != (SignalMode::Poll, PeerTrust::Pin) {
        return;
    }
    let is_due = renewals.get(&view.node) == Some(&Need::Renewal);
    view.effect = SiteEffect::Restarts;
    view.why.push(if is_due {
        RENEWAL_DUE.to_owned()
    } else {
        RENEWAL_STARTED.to_owned()
    });
    view.first = blocking.into_iter().collect();
}

/// Describes a reloaded change. The site's own peer list entry is mentioned only if no other entry changed in the same
/// way, to explain why its file differs.
fn describe(live: &LiveChange, own: &NodeName, trust: PeerTrust) -> String {
    let others = |what: &str, own_entry: &str, names: &BTreeSet<NodeName>| {
        let names: Vec<&NodeName> = names.iter().filter(|name| *name != own).collect();
        if names.is_empty() {
            format!("{own_entry} in the peer list")
        } else {
            format!("{what} {}", short_list(names))
        }
    };
    match live {
        LiveChange::Certificate => "renewed certificate".to_owned(),
        LiveChange::Trust(trust) => format!("trust = \"{trust}\""),
        LiveChange::Scrapes => "scrape targets".to_owned(),
        LiveChange::Watches => "signal mappings".to_owned(),
        LiveChange::Authorities => "CA certificates".to_owned(),
        // With SPIFFE trust, the peer list has no pins.
        LiveChange::Pins(_) if trust == PeerTrust::Spiffe => "removal of peer pins".to_owned(),
        LiveChange::PeersCome(names) => others("new peers", "own entry", names),
        LiveChange::PeersLeave(names) => others("removed peers", "removal of own entry", names),
        LiveChange::Pins(names) => others("pins of", "own pins", names),
        LiveChange::Hosts(names) => others("addresses of", "own address", names),
    }
}

/// The site configuration in `manifest`. `None` if there is none, it is not stored, or this version cannot parse it.
pub(crate) fn sent_site(
    store: &mut dyn Store,
    manifest: &Manifest,
) -> Result<Option<Site>, StoreError> {
    let Some(file) = composed::file(manifest, composed::CONFIG) else {
        return Ok(None);
    };
    let content = store.content(&file.sha256)?;
    Ok(content.and_then(|bytes| Site::read(&bytes).ok()))
}

/// The peer list in `manifest`. `None` in the same cases as for [`sent_site`].
pub(crate) fn sent_peers(
    store: &mut dyn Store,
    manifest: &Manifest,
) -> Result<Option<Peers>, StoreError> {
    let Some(file) = composed::file(manifest, PEERS) else {
        return Ok(None);
    };
    let content = store.content(&file.sha256)?;
    Ok(content.and_then(|bytes| Peers::read(&bytes).ok()))
}
