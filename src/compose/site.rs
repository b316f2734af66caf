//! Renders a site's daemon configuration, identity and peer list.
//!
//! The files belong to the reserved service `site`, so they are delivered, activated, checked and rolled back like any
//! others. Files common to all sites are rendered once.

use std::sync::Arc;

use zeroize::Zeroizing;

pub use super::authorities::authorities_pem;
use super::files::Files;
use super::resources;
use super::rules::identities::{authorities, identity, pins};
pub use super::site_files::{Shared, file};
use super::site_files::{SharedFile, path};
use super::{ComposeError, World};
use crate::gossip::config::{KEY_FILES, SETTINGS_FILE};
use crate::kube::secret::Notation;
use crate::mesh::{Node, Service, Signals};
use crate::provision::{Identity, certificate};
use crate::signals::providers;
use crate::signals::site::{AUTHORITIES, CERTIFICATE, KEY, PEERS, Peer, Peers, Pins, Scrape, Site};
use crate::state::bundle::Content;
use crate::state::manifest::{Manifest, SiteManifest, default_mode};
use crate::types::{Digest, MachinePath, NodeName, PeerHost, ProviderName, ServiceName, yaml};

/// The name of the daemon's configuration file.
pub const CONFIG: &str = "site.toml";
// The daemon's default file names.

/// The files common to all sites, which are rendered on first use.
fn shared<'w>(world: &'w World<'_>) -> Result<&'w Shared, ComposeError> {
    let shared = world.shared.get_or_init(|| render_shared(world));
    shared.as_ref().map_err(Clone::clone)
}

/// Fails if there are too many peers or pins, or a peer's host is invalid.
fn render_shared(world: &World<'_>) -> Result<Shared, ComposeError> {
    let authorities = authorities(world);
    let mut highest_serial = authorities.iter().map(|one| one.serial).max().unwrap_or(0);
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
            highest_serial = highest_serial.max(serial);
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
    Ok(Shared {
        peers: SharedFile::of(peers),
        authorities: SharedFile::of(authorities_pem(world)),
        providers: providers.map(SharedFile::of),
        watches: super::providers::watches(world),
        swim: super::swim::files(world).map_err(|e| all(e.to_string()))?,
        highest_serial,
    })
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
pub fn wanted(world: &World<'_>, node: &Node) -> Result<Option<DesiredSite>, ComposeError> {
    let Some(signals) = &world.mesh.signals else {
        return Ok(None);
    };
    let Some(identity) = sent_identity(world, node).filter(|_| node.is_observed()) else {
        return Ok(None);
    };
    let shared = shared(world)?;
    Ok(Some(DesiredSite {
        config: config(world, node, signals)?,
        certificate: identity.map(Identity::pin),
        peers: shared.peers.digest,
        authorities: shared.authorities.digest,
    }))
}

/// The list of sites, which is the same for all of them.
pub fn peers(world: &World<'_>) -> Result<Peers, ComposeError> {
    let bytes = &shared(world)?.peers.bytes;
    Peers::read(bytes).map_err(|e| ComposeError::Site {
        node: "every machine".to_owned(),
        why: e.to_string(),
    })
}

/// The identity to deliver: `Some(None)` if the site has its own, `None` if no site is delivered.
fn sent_identity<'a>(world: &World<'a>, node: &Node) -> Option<Option<&'a Identity>> {
    let identity = if node.has_own_identity() {
        None
    } else {
        identity(world, &node.name)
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
    let shared = shared(world)?;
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
        knows: shared.highest_serial,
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
        knows: shared(world)?.highest_serial,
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

/// Whether `providers.toml` or a CA differs from the one in `sent`. Secrets are not fetched.
pub(crate) fn has_changed_providers(world: &World<'_>, node: &NodeName, sent: &Manifest) -> bool {
    let wanted = shared(world)
        .ok()
        .and_then(|shared| shared.providers.as_ref());
    file(sent, providers::FILE).map(|file| file.sha256) != wanted.map(|file| file.digest)
        || super::providers::has_changed_ca(world, node, sent)
}

/// Describes the differences between the SWIM files in `manifest` and the desired ones.
pub(crate) fn swim_changes(world: &World<'_>, manifest: &Manifest) -> Vec<String> {
    let differs = |name: &str| {
        let mut files = shared(world).into_iter().flat_map(|shared| &shared.swim);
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
    site.watches.clone_from(&shared(world)?.watches);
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

/// The built-in `site` service. An unobserved site has no commands.
pub(crate) fn service(signals: &Signals, node: &Node, name: &ServiceName) -> Service {
    let here =
        |command: &Option<crate::types::Command>| command.clone().filter(|_| node.is_observed());
    Service {
        owner: signals.owner.clone(),
        files: if node.is_observed() {
            signals.files.clone()
        } else {
            Vec::new()
        },
        apply: here(&signals.apply),
        check: here(&signals.check),
        remove: here(&signals.remove),
        limits: signals.limits,
        ..Service::new(name.clone())
    }
}
