//! Renders a site's daemon configuration, identity and peer list.
//!
//! The files belong to the reserved service `site`, so they are delivered, activated, checked and rolled back like any
//! others. Files common to all sites are rendered once.

use std::sync::Arc;

use zeroize::Zeroizing;

use super::files::Files;
use super::resources;
use super::rules::identities::{authorities, identity, pins};
use super::{ComposeError, World};
use crate::gossip::config::{KEY_FILES, SETTINGS_FILE};
use crate::kube::{secret::Notation, yaml};
use crate::mesh::{Move, Node, SITE_SERVICE as SERVICE, Service, Signals};
use crate::provision::{Identity, certificate};
use crate::signals::providers;
use crate::signals::site::{Map, Peer, Peers, Pins, Scrape, Site, WatchConfig};
use crate::state::bundle::Content;
use crate::state::manifest::{FileEntry, Manifest, SiteManifest, default_mode};
use crate::types::{Digest, MachinePath, PeerHost, ProviderName, Secret, ServiceName};

/// The name of the daemon's configuration file.
pub const CONFIG: &str = "site.toml";
// The daemon's default file names.
pub use crate::signals::site::{AUTHORITIES, CERTIFICATE, KEY, PEERS};

/// Finds a site file in `manifest` by name.
#[must_use]
pub fn file<'a>(manifest: &'a Manifest, name: &str) -> Option<&'a FileEntry> {
    let service = manifest.services.get(SERVICE)?;
    let path = path(name);
    service.files.iter().find(|file| file.path.as_str() == path)
}

#[derive(Debug)]
struct SharedFile {
    digest: Digest,
    bytes: Arc<Zeroizing<Vec<u8>>>,
}

impl SharedFile {
    fn of(text: String) -> Self {
        let bytes = text.into_bytes();
        Self {
            digest: Digest::of(&bytes),
            bytes: Arc::new(Zeroizing::new(bytes)),
        }
    }
}

/// The files and settings common to all sites.
#[derive(Debug)]
pub struct Shared {
    peers: SharedFile,
    authorities: SharedFile,
    providers: Option<SharedFile>,
    watches: Vec<WatchConfig>,
    swim: Vec<(&'static str, Secret)>,
    /// The highest serial that these files trust.
    knows: u64,
}

impl Shared {
    pub(super) fn providers_digest(&self) -> Option<Digest> {
        self.providers.as_ref().map(|file| file.digest)
    }

    /// Fails if there are too many peers or pins, or a peer's host is invalid.
    pub(super) fn of(world: &World<'_>) -> Result<Self, ComposeError> {
        let authorities = authorities(world);
        let mut knows = authorities.iter().map(|one| one.serial).max().unwrap_or(0);
        let trust = world.mesh.signals.as_ref().map(|signals| signals.trust());
        let by_pin = trust.unwrap_or_default() == crate::types::PeerTrust::Pin;
        let mut peers = Vec::new();
        for node in world.mesh.nodes.values() {
            let failed = |why: String| ComposeError::Site {
                node: node.name.to_string(),
                why,
            };
            let (pins, serial) = pins(world, node);
            if by_pin {
                knows = knows.max(serial);
            }
            let pins = if by_pin { pins } else { Default::default() };
            peers.push(Peer {
                name: node.name.clone(),
                host: PeerHost::new(node.host()).map_err(|e| failed(e.to_string()))?,
                pins: Pins::new(pins).map_err(|e| failed(e.to_string()))?,
            });
        }
        let all = |why: String| ComposeError::Site {
            node: "every machine".to_owned(),
            why,
        };
        let peers = Peers::new(peers).write().map_err(|e| all(e.to_string()))?;
        let providers = super::providers::config(world.mesh).map(|file| file.write());
        let providers = providers.transpose().map_err(|e| all(e.to_string()))?;
        Ok(Self {
            peers: SharedFile::of(peers),
            authorities: SharedFile::of(authorities_pem(world)),
            providers: providers.map(SharedFile::of),
            watches: watches(world),
            swim: super::swim::files(world).map_err(|e| all(e.to_string()))?,
            knows,
        })
    }
}

/// The PEM bundle of trusted CAs: the mesh's own, then those added by the declaration.
#[must_use]
pub fn authorities_pem(world: &World<'_>) -> String {
    let own = authorities(world).into_iter();
    let own = own.map(|one| certificate::pem(&one.certificate));
    let signals = world.mesh.signals.iter();
    let more = signals.map(|signals| signals.authorities.clone());
    own.chain(more).collect()
}

/// The desired state of a site daemon.
#[derive(Debug, Clone)]
pub struct DesiredSite {
    /// The daemon's configuration.
    pub config: Site,
    /// The SHA-256 of the certificate, or `None` if grid does not mint it.
    pub certificate: Option<Digest>,
    /// The digest of the [`peers`] file.
    pub peers: Digest,
    /// The digest of the CA bundle.
    pub authorities: Digest,
}

/// The desired state of the site on `node`, or `None` if it has no observed site or no identity yet.
///
/// # Errors
/// If the site's files fail to render.
pub fn wanted(world: &World<'_>, node: &Node) -> Result<Option<DesiredSite>, ComposeError> {
    let Some(signals) = &world.mesh.signals else {
        return Ok(None);
    };
    let Some(identity) = sent_identity(world, node).filter(|_| node.is_observed()) else {
        return Ok(None);
    };
    let shared = world.shared()?;
    Ok(Some(DesiredSite {
        config: config(world, node, signals)?,
        certificate: identity.map(Identity::pin),
        peers: shared.peers.digest,
        authorities: shared.authorities.digest,
    }))
}

/// The list of sites, which is the same for all of them.
///
/// # Errors
/// If the list fails to render.
pub fn peers(world: &World<'_>) -> Result<Peers, ComposeError> {
    let bytes = &world.shared()?.peers.bytes;
    Peers::read(bytes).map_err(|e| ComposeError::Site {
        node: "every machine".to_owned(),
        why: e.to_string(),
    })
}

/// The identity to deliver: `Some(None)` if the site has its own, `None` if no site is delivered.
fn sent_identity<'a>(world: &World<'a>, node: &Node) -> Option<Option<&'a Identity>> {
    let identity = match node.has_own_identity() {
        true => None,
        false => identity(world, &node.name),
    };
    // A site is not delivered before its identity is minted.
    let is_sent = node.is_sent_a_site() && (identity.is_some() || node.has_own_identity());
    is_sent.then_some(identity)
}

/// Adds the site's files to `files`. Returns `None` if the mesh has no signals, or the site is managed externally or
/// has no identity yet.
pub(super) fn site(
    world: &World<'_>,
    node: &Node,
    files: &mut Files<'_>,
) -> Result<Option<SiteManifest>, ComposeError> {
    let Some(signals) = &world.mesh.signals else {
        return Ok(None);
    };
    let Some(identity) = sent_identity(world, node) else {
        return Ok(None);
    };
    if !node.is_observed() {
        return rendered(world, node, signals, identity, files).map(Some);
    }
    let failed = |why: String| ComposeError::Site {
        node: node.name.to_string(),
        why,
    };
    let shared = world.shared()?;
    let required = [(PEERS, &shared.peers), (AUTHORITIES, &shared.authorities)];
    let optional = shared.providers.iter().map(|file| (providers::FILE, file));
    for (name, file) in required.into_iter().chain(optional) {
        let size = u64::try_from(file.bytes.len()).unwrap_or(u64::MAX);
        let content = || Content::Bytes(Arc::clone(&file.bytes));
        let path = path(name);
        files.push(
            path,
            0o644,
            signals.owner.as_ref(),
            (file.digest, size),
            content,
            None,
        )?;
    }
    let owner = signals.owner.as_ref();
    let config = config(world, node, signals)?
        .write()
        .map_err(|e| failed(e.to_string()))?;
    files.add(path(CONFIG), 0o644, owner, config.as_bytes(), None)?;
    for (name, text) in &shared.swim {
        let mode = default_mode(*name != SETTINGS_FILE, owner);
        files.add(path(name), mode, owner, text.expose().as_bytes(), None)?;
    }
    if let Some(identity) = identity {
        let certificate = certificate::pem(&identity.certificate);
        let pem = certificate.as_bytes();
        files.add(path(CERTIFICATE), 0o644, owner, pem, None)?;
        let key = identity.key.pem().map_err(|e| failed(e.to_string()))?;
        let (mode, pem) = (default_mode(true, owner), key.expose().as_bytes());
        files.add(path(KEY), mode, owner, pem, None)?;
    }
    Ok(Some(SiteManifest {
        identity: identity.map(|identity| identity.number),
        knows: shared.knows,
    }))
}

/// Renders an unobserved site as Kubernetes resources, with the Secrets in a separate file.
fn rendered(
    world: &World<'_>,
    node: &Node,
    signals: &Signals,
    identity: Option<&Identity>,
    files: &mut Files<'_>,
) -> Result<SiteManifest, ComposeError> {
    let failed = |why: resources::ResourceError| ComposeError::Site {
        node: node.name.to_string(),
        why: why.to_string(),
    };
    let settings = &signals.resources;
    let rendering = resources::extended::for_layout(world, settings, signals.layout, Some(node))
        .map_err(failed)?;
    let text = yaml::documents(&rendering.objects);
    files.add(path("resources.yaml"), 0o644, None, text.as_bytes(), None)?;
    let text = secrets_file(world, node, signals).map_err(failed)?;
    files.add(path("secrets.yaml"), 0o600, None, text.as_bytes(), None)?;
    Ok(SiteManifest {
        identity: identity.map(|identity| identity.number),
        knows: world.shared()?.knows,
    })
}

fn secrets_file(
    world: &World<'_>,
    node: &Node,
    signals: &Signals,
) -> Result<Zeroizing<String>, resources::ResourceError> {
    let secrets = resources::secrets(world, &signals.resources, node, Notation::Yaml)?;
    let texts: Vec<&str> = secrets.iter().map(|secret| secret.expose()).collect();
    Ok(Zeroizing::new(texts.join("---\n")))
}

/// Whether the Secrets last written for an unobserved site are the desired ones.
pub(crate) fn has_current_secrets(world: &World<'_>, node: &Node) -> bool {
    let (Some(signals), Some(sent)) = (&world.mesh.signals, &world.machine(&node.name).sent) else {
        return false;
    };
    let written = file(&sent.manifest, "secrets.yaml").map(|file| file.sha256);
    secrets_file(world, node, signals)
        .is_ok_and(|text| written == Some(Digest::of(text.as_bytes())))
}

/// Describes the differences between the SWIM files in `manifest` and the desired ones.
pub(crate) fn swim_changes(world: &World<'_>, manifest: &Manifest) -> Vec<String> {
    let differs = |name: &str| {
        let mut files = world.shared().into_iter().flat_map(|shared| &shared.swim);
        let wanted = files.find(|(file, _)| *file == name);
        wanted.map(|(_, text)| Digest::of(text.expose().as_bytes()))
            != file(manifest, name).map(|file| file.sha256)
    };
    let keys = KEY_FILES.into_iter().any(differs).then_some("SWIM keys");
    let settings = differs(SETTINGS_FILE).then_some("SWIM settings");
    keys.into_iter()
        .chain(settings)
        .map(str::to_owned)
        .collect()
}

/// The daemon's configuration. Omitted and explicit defaults render identically.
fn config(world: &World<'_>, node: &Node, signals: &Signals) -> Result<Site, ComposeError> {
    let name = world.mesh.name.clone();
    let mut site = Site::new(name, node.name.clone(), signals.state.clone());
    site.mode = signals.mode.unwrap_or_default();
    site.trust = signals.trust();
    site.port = signals.port;
    site.metrics.set_port(signals.metrics_port);
    site.settings = signals.settings.clone();
    if let Some(files) = &node.site {
        site.identity.certificate = MachinePath::At(files.certificate.clone());
        site.identity.key = MachinePath::At(files.key.clone());
    }
    site.watches.clone_from(&world.shared()?.watches);
    for service in world.services_on(&node.name) {
        let Some(url) = &service.metrics else {
            continue;
        };
        site.scrapes.push(Scrape {
            provider: ProviderName::from(&service.name),
            url: url.clone(),
        });
    }
    Ok(site)
}

/// The signal settings of every provider in the mesh.
pub(super) fn watches(world: &World<'_>) -> Vec<WatchConfig> {
    let services = world.mesh.services.values();
    let watched = services.filter_map(|service| {
        let signals = service.signals.as_ref()?;
        let maps = signals.maps.iter().cloned();
        Some(WatchConfig {
            provider: ProviderName::from(&service.name),
            score: signals.score,
            maps: maps
                .map(|(signal, metric)| Map { signal, metric })
                .collect(),
        })
    });
    watched.collect()
}

/// The built-in `site` service. An unobserved site has no commands.
pub(super) fn service(signals: &Signals, node: &Node, name: &ServiceName) -> Service {
    let here =
        |command: &Option<crate::types::Command>| command.clone().filter(|_| node.is_observed());
    Service {
        name: name.clone(),
        nodes: Default::default(),
        provides: None,
        consumes: Default::default(),
        owner: signals.owner.clone(),
        files: match node.is_observed() {
            true => signals.files.clone(),
            false => Vec::new(),
        },
        test: None,
        apply: here(&signals.apply),
        check: here(&signals.check),
        remove: here(&signals.remove),
        metrics: None,
        signals: None,
        moves: Move::StopFirst,
        limits: signals.limits,
    }
}

pub(super) fn path(name: &str) -> String {
    format!("services/{SERVICE}/{name}")
}

// Paths released in 0.1.0.
#[doc(hidden)]
pub use self::DesiredSite as Wanted;
