//! Loads `site.toml` and the files it refers to, with size limits.
//!
//! A push activates a release by switching a symlink. The path is resolved first so all files come from one release.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustls::pki_types::TrustAnchor;
use tokio::sync::watch;
use zeroize::Zeroizing;

use super::generated::{GeneratedConfig, SITE_FILE};
use super::provider_config::ProviderConfig;
use super::swim;
use super::tls::identity::{Identity, IdentityError, authorities};
use crate::gossip::SwimConfig;
use crate::signals::contract::Accepted;
use crate::signals::observation::Watch;
use crate::signals::providers;
use crate::signals::site::{MAX_BYTES, Peers, Pins, Site, SiteError};
use crate::types::{
    AbsolutePath, Digest, MachinePath, PeerHost, PeerTrust, ProviderName, SignalMode,
};

const START_ORDER: &str = "services start in the order of their names: the file's writer needs a name before \
                           `site`, and a `check` that waits";

/// Why the configuration could not be loaded.
#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    #[error(
        "{0} configurations were given: one daemon serves one network, so run a separate daemon for each"
    )]
    Networks(usize),
    #[error("failed to read {}: {source}", path.display())]
    Io { path: PathBuf, source: io::Error },
    #[error("{}: {source}", path.display())]
    File { path: PathBuf, source: SiteError },
    /// The certificate, key or CA bundle is invalid.
    #[error("{}: {source}", path.display())]
    Identity {
        path: PathBuf,
        source: IdentityError,
    },
}

/// The location of `site.toml`.
#[derive(Debug, Clone)]
pub struct ConfigSource {
    path: PathBuf,
    /// Replaces the file system, on Kubernetes.
    generated: Option<watch::Receiver<Arc<GeneratedConfig>>>,
}

/// A snapshot of all configuration files.
#[derive(Debug)]
pub struct LoadedConfig {
    /// `site.toml`.
    pub site: Site,
    /// `peers.toml`, without the site itself.
    pub peers: Peers,
    /// The site's own pins, or `None` if `peers.toml` does not list the site.
    pub own_pins: Option<Pins>,
    /// The site's own host in `peers.toml`.
    pub own_host: Option<PeerHost>,
    /// The SWIM keys and settings, or `None` without a key.
    pub(crate) swim: Option<SwimConfig>,
    /// The signal settings of each provider.
    pub watches: BTreeMap<ProviderName, Watch>,
    /// `providers.toml`, and the scrape targets with their credentials.
    pub providers: ProviderConfig,
    /// The metrics accepted from peers.
    pub accepted: Arc<Accepted>,
    /// The site's certificate and key. Optional in gossip mode, which has no listener.
    pub identity: Option<Arc<Identity>>,
    /// The mesh's CAs. Empty in `pin` mode.
    pub authorities: Vec<TrustAnchor<'static>>,
    /// Each file that was read, with its digest, or `None` if it was missing.
    files: Vec<(PathBuf, Option<Digest>)>,
}

type FileContents = Result<Zeroizing<Vec<u8>>, ConfigError>;

impl LoadedConfig {
    fn has_same_files(&self, read: impl Fn(&Path) -> FileContents) -> bool {
        let mut files = self.files.iter();
        files.all(|(path, digest)| read(path).ok().map(|bytes| Digest::of(&bytes)) == *digest)
    }

    /// The address of the HAProxy agent listener, if enabled.
    pub fn agent(&self) -> Option<std::net::SocketAddr> {
        self.providers.file.routing.agent
    }

    /// A digest over the presence and contents of all files.
    pub fn digest(&self) -> Digest {
        self.digest_of(|_| true)
    }

    /// The digest that a 0.1.0 daemon reports. It may still be running after an upgrade, and reads no SWIM files.
    pub fn digest_without_swim(&self) -> Digest {
        self.digest_of(|path| !swim::files::is_swim_file(path))
    }

    fn digest_of(&self, include: impl Fn(&Path) -> bool) -> Digest {
        let mut bytes = Vec::new();
        for (path, digest) in self.files.iter().filter(|(path, _)| include(path)) {
            // A running 0.1.0 daemon, which does not look for this file, must still pass `grid site check`.
            if digest.is_none() && path.ends_with(providers::FILE) {
                continue;
            }
            bytes.push(u8::from(digest.is_some()));
            bytes.extend(digest.iter().flat_map(|digest| *digest.as_bytes()));
        }
        Digest::of(&bytes)
    }
}

impl ConfigSource {
    /// Fails unless there is exactly one path.
    pub fn new(paths: &[PathBuf]) -> Result<Self, ConfigError> {
        match paths {
            [path] => Ok(Self {
                path: path.clone(),
                generated: None,
            }),
            paths => Err(ConfigError::Networks(paths.len())),
        }
    }

    pub(super) fn generated(configs: watch::Receiver<Arc<GeneratedConfig>>) -> Self {
        Self {
            path: SITE_FILE.into(),
            generated: Some(configs),
        }
    }

    pub(super) fn latest_generated(&self) -> Option<Arc<GeneratedConfig>> {
        Some(Arc::clone(&self.generated.as_ref()?.borrow()))
    }

    /// Whether the files are byte-identical to those of `loaded`. Lets most reload checks skip parsing.
    pub fn is_unchanged(&self, loaded: &LoadedConfig) -> bool {
        if let Some(config) = self.latest_generated() {
            return loaded.has_same_files(|path| config.read(path));
        }
        let path = self.path.canonicalize().ok();
        let first = loaded.files.first().map(|(path, _)| path);
        path.as_ref() == first && loaded.has_same_files(read_limited)
    }

    /// Reads and validates all files.
    pub fn read(&self) -> Result<LoadedConfig, ConfigError> {
        if let Some(config) = self.latest_generated() {
            let loaded = self.load(self.path.clone(), |path| config.read(path));
            return loaded.map_err(|error| config.with_origin(error));
        }
        let path = self.path.canonicalize().map_err(unreadable(&self.path))?;
        self.load(path, read_limited)
    }

    fn load(
        &self,
        path: PathBuf,
        read_file: impl Fn(&Path) -> FileContents,
    ) -> Result<LoadedConfig, ConfigError> {
        let mut files = Vec::new();
        let mut read = |path: &Path| {
            let bytes = read_file(path);
            let digest = bytes.as_ref().ok().map(|bytes| Digest::of(bytes));
            files.push((path.to_owned(), digest));
            bytes
        };
        let site = Site::read(&read(&path)?).map_err(invalid_file(&self.path))?;
        let dir = path.parent().unwrap_or(Path::new("/"));
        // `join` leaves absolute paths unchanged.
        let resolve = |file: &str| dir.join(file);

        let peers_path = resolve(site.peers.as_str());
        let mut peers = Peers::read(&read(&peers_path)?).map_err(invalid_file(&peers_path))?;
        // All sites get the same list, so it includes this site.
        let own = peers.peers.iter().find(|peer| peer.name == site.site);
        let own_host = own.map(|own| own.host.clone());
        let own_pins = own.map(|own| own.pins.clone());
        peers.peers.retain(|peer| peer.name != site.site);

        let certificate_path = resolve(site.identity.certificate.as_str());
        let identity = match read(&certificate_path) {
            Ok(certificate) => {
                let key = read(&resolve(site.identity.key.as_str()))?;
                let identity = Identity::read(&certificate, &key)
                    .map_err(invalid_identity(&certificate_path))?;
                Some(Arc::new(identity))
            }
            Err(ConfigError::Io { source, .. })
                if source.kind() == io::ErrorKind::NotFound && site.mode == SignalMode::Gossip =>
            {
                None
            }
            Err(ConfigError::Io { path, source })
                if source.kind() == io::ErrorKind::NotFound && external_file(&site).is_some() =>
            {
                let source = io::Error::new(source.kind(), format!("{source}; {START_ORDER}"));
                return Err(ConfigError::Io { path, source });
            }
            Err(error) => return Err(error),
        };
        let authorities = match site.trust {
            PeerTrust::Pin => Vec::new(),
            PeerTrust::Spiffe => {
                let path = resolve(site.identity.authorities.as_str());
                authorities(&read(&path)?).map_err(invalid_identity(&path))?
            }
        };
        let swim = swim::files::load(dir, &mut read)?;
        Ok(LoadedConfig {
            providers: ProviderConfig::load(&site, dir, &mut read)?,
            accepted: Arc::new(site.accepted()),
            watches: site.watches(),
            site,
            peers,
            own_pins,
            own_host,
            swim,
            identity,
            authorities,
            files,
        })
    }
}

/// The file of a certificate that grid does not mint. A minted one is beside `site.toml`.
pub(super) fn external_file(site: &Site) -> Option<&AbsolutePath> {
    match &site.identity.certificate {
        MachinePath::At(path) => Some(path),
        MachinePath::Beside(_) => None,
    }
}

/// Reads a file of at most [`MAX_BYTES`] bytes.
pub(super) fn read_limited(path: &Path) -> Result<Zeroizing<Vec<u8>>, ConfigError> {
    let max_bytes = u64::try_from(MAX_BYTES).unwrap_or(u64::MAX);
    let mut bytes = Zeroizing::new(Vec::new());
    File::open(path)
        .and_then(|file| {
            file.take(max_bytes.saturating_add(1))
                .read_to_end(&mut bytes)
        })
        .map_err(unreadable(path))?;
    if bytes.len() > MAX_BYTES {
        return Err(invalid_file(path)(SiteError::TooLarge(bytes.len())));
    }
    Ok(bytes)
}

fn unreadable(path: &Path) -> impl FnOnce(io::Error) -> ConfigError {
    let path = path.to_owned();
    move |source| ConfigError::Io { path, source }
}

fn invalid_file(path: &Path) -> impl FnOnce(SiteError) -> ConfigError {
    let path = path.to_owned();
    move |source| ConfigError::File { path, source }
}

pub(super) fn invalid_identity(path: &Path) -> impl FnOnce(IdentityError) -> ConfigError {
    let path = path.to_owned();
    move |source| ConfigError::Identity { path, source }
}
