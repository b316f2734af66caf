//! The site daemon's configuration files: `site.toml` and `peers.toml` in a release's `services/site/`.
//!
//! Compose writes these types and `grid site run` reads them. Unknown keys, unsupported format versions and values
//! over a limit are rejected. Output is deterministic and omits most default values.
//!
//! The files are part of the release and are trusted. The limits only turn a mistake into an error message instead of
//! memory exhaustion.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use serde::{Deserialize, Serialize};

use super::contract::Accepted;
use super::measure::Mapping;
use super::observation::Watch;
use crate::types::{
    AbsolutePath, Digest, FormatHeader, MAX_METRIC_MAPPINGS as MAX_MAPS, MAX_PINS, METRICS_PORT,
    MachinePath, MeshName, MetricName, NodeName, PeerHost, PeerTrust, ProviderName, ReleasePath,
    SIGNALS_PORT, ScrapeUrl, Settings, SettingsError, Signal, SignalMode, Strategy,
};

/// File name of the site's certificate chain.
pub const CERTIFICATE: &str = "identity.pem";
/// File name of the site's private key.
pub const KEY: &str = "identity.key";
/// File name of the peer list.
pub const PEERS: &str = "peers.toml";
/// File name of the mesh's CA certificates.
pub const AUTHORITIES: &str = "authorities.pem";

/// The format version of both files.
pub const FORMAT: u32 = 1;

/// Maximum size of either file: 8 MiB.
pub const MAX_BYTES: usize = 8 * 1024 * 1024;

/// Maximum number of providers that a site scrapes.
pub const MAX_SCRAPES: usize = 256;

/// Maximum number of `[[watch]]` entries.
pub const MAX_WATCHES: usize = 10_000;

/// The contents of `site.toml`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Site {
    /// The format version: 1.
    pub format: u32,
    /// The mesh that the site belongs to. Without one, `mode` must be `gossip` and `trust` must be `pin`.
    #[serde(default)]
    pub network: Network,
    /// The site's name, which is the machine's name.
    pub site: NodeName,
    /// The mode in which sites exchange signals.
    #[serde(default)]
    pub mode: SignalMode,
    /// The peer authentication mode.
    #[serde(default)]
    pub trust: PeerTrust,
    /// The port on which all sites of the mesh listen.
    #[serde(default = "port")]
    pub port: u16,
    /// The directory for state that outlives a release: `evidence.json`, `overlay.json` and `status.json`.
    pub state: AbsolutePath,
    /// The loopback address on which the daemon serves its own metrics.
    #[serde(default = "metrics", skip_serializing_if = "is_default_metrics")]
    pub metrics: std::net::SocketAddr,
    /// The peer list, relative to this file.
    #[serde(default = "peers_file", skip_serializing_if = "is_default_peers_file")]
    pub peers: ReleasePath,
    /// The site's certificate, key and trusted CAs.
    #[serde(default, skip_serializing_if = "is_default")]
    pub identity: Identity,
    /// Intervals and limits.
    #[serde(default, skip_serializing_if = "is_default")]
    pub settings: Settings,
    /// The providers to scrape.
    #[serde(default, rename = "scrape", skip_serializing_if = "Vec::is_empty")]
    pub scrapes: Vec<Scrape>,
    /// Signal settings for providers anywhere in the mesh.
    #[serde(default, rename = "watch", skip_serializing_if = "Vec::is_empty")]
    pub watches: Vec<WatchConfig>,
}

/// The network that a daemon serves, if any. Also parses from a list, to give a clear error for several networks.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(try_from = "OneOrMany", into = "OneOrMany")]
pub struct Network(Option<MeshName>);

impl Network {
    /// The mesh, if there is one.
    pub fn mesh(&self) -> Option<&MeshName> {
        self.0.as_ref()
    }
}

impl From<MeshName> for Network {
    fn from(mesh: MeshName) -> Self {
        Self(Some(mesh))
    }
}

impl From<Network> for OneOrMany {
    fn from(network: Network) -> Self {
        match network.0 {
            Some(mesh) => Self::One(mesh.to_string()),
            None => Self::Many(Vec::new()),
        }
    }
}

#[derive(Serialize, Deserialize)]
#[serde(untagged)]
enum OneOrMany {
    One(String),
    Many(Vec<String>),
}

impl TryFrom<OneOrMany> for Network {
    type Error = String;
    fn try_from(written: OneOrMany) -> Result<Self, String> {
        let name = match written {
            OneOrMany::One(name) => name,
            OneOrMany::Many(names) if names.is_empty() => return Ok(Self(None)),
            OneOrMany::Many(names) => match <[String; 1]>::try_from(names) {
                Ok([name]) => name,
                Err(names) => return Err(SiteError::Networks(names.len()).to_string()),
            },
        };
        MeshName::try_from(name)
            .map(Self::from)
            .map_err(|error| error.to_string())
    }
}

/// Paths of a site's PEM files, either absolute or relative to `site.toml`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Identity {
    /// The certificate chain.
    pub certificate: MachinePath,
    /// The private key, which other users must not be able to read.
    pub key: MachinePath,
    /// The mesh's CA certificates, used in `spiffe` mode.
    pub authorities: ReleasePath,
}

impl Default for Identity {
    fn default() -> Self {
        Self {
            certificate: MachinePath::Beside(fixed(CERTIFICATE)),
            key: MachinePath::Beside(fixed(KEY)),
            authorities: fixed(AUTHORITIES),
        }
    }
}

/// A provider that the site scrapes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Scrape {
    pub provider: ProviderName,
    /// The provider's metrics URL.
    pub url: ScrapeUrl,
}

/// The declared signal settings of a provider.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct WatchConfig {
    pub provider: ProviderName,
    /// The scoring strategy in gossip mode.
    #[serde(default, skip_serializing_if = "is_default")]
    pub score: Strategy,
    /// Source metrics that take precedence over the built-in ones.
    #[serde(default, rename = "map", skip_serializing_if = "Vec::is_empty")]
    pub maps: Vec<Map>,
}

/// Maps a metric to a signal. A mapped metric is also accepted from peers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Map {
    pub signal: Signal,
    /// The metric's exact name.
    pub metric: MetricName,
}

impl Site {
    /// Creates a configuration with default values.
    pub fn new(network: MeshName, site: NodeName, state: AbsolutePath) -> Self {
        Self {
            format: FORMAT,
            network: Network::from(network),
            site,
            mode: SignalMode::default(),
            trust: PeerTrust::default(),
            port: SIGNALS_PORT,
            state,
            metrics: metrics(),
            peers: peers_file(),
            identity: Identity::default(),
            settings: Settings::default(),
            scrapes: Vec::new(),
            watches: Vec::new(),
        }
    }

    /// The signal settings of each provider.
    pub fn watches(&self) -> BTreeMap<ProviderName, Watch> {
        let watch = |watched: &WatchConfig| {
            let maps = watched.maps.iter();
            let mapping = Mapping::with(maps.map(|map| (map.signal, map.metric.clone())));
            let strategy = watched.score;
            (watched.provider.clone(), Watch { mapping, strategy })
        };
        self.watches.iter().map(watch).collect()
    }

    /// The metrics accepted from peers.
    pub fn accepted(&self) -> Accepted {
        let maps = self.watches.iter().flat_map(|watched| &watched.maps);
        Accepted::with(maps.map(|map| (map.metric.clone(), map.signal.scale())))
    }

    /// Reads `site.toml`.
    pub fn read(bytes: &[u8]) -> Result<Self, SiteError> {
        let site: Self = parse(bytes)?;
        site.check()?;
        Ok(site)
    }

    /// Serializes the configuration deterministically.
    pub fn write(&self) -> Result<String, SiteError> {
        self.check()?;
        toml::to_string(self).map_err(|error| SiteError::Syntax(error.to_string()))
    }

    fn check(&self) -> Result<(), SiteError> {
        check_format(self.format)?;
        check_count("scrapes", self.scrapes.len(), MAX_SCRAPES)?;
        check_count("watches", self.watches.len(), MAX_WATCHES)?;
        let (mode, trust) = (self.mode, self.trust);
        if self.network.mesh().is_none() && (mode, trust) != (SignalMode::Gossip, PeerTrust::Pin) {
            return Err(SiteError::NoNetwork { mode, trust });
        }
        if self.port == 0 {
            return Err(SiteError::Port);
        }
        if !self.metrics.ip().to_canonical().is_loopback() {
            return Err(SiteError::Metrics(self.metrics));
        }
        self.settings.check()?;
        check_unique(
            "the provider",
            self.scrapes.iter().map(|s| s.provider.as_str()),
        )?;
        check_unique(
            "the watched provider",
            self.watches.iter().map(|watch| watch.provider.as_str()),
        )?;
        let mut scales = BTreeMap::new();
        for watch in &self.watches {
            check_count("maps of one provider", watch.maps.len(), MAX_MAPS)?;
            for map in &watch.maps {
                let scale = map.signal.scale();
                if *scales.entry(&map.metric).or_insert(scale) != scale {
                    return Err(SiteError::Scales(map.metric.clone()));
                }
            }
        }
        Ok(())
    }
}

/// Maximum number of peers of a site.
pub const MAX_PEERS: usize = 10_000;

/// The other sites of the mesh: `peers.toml`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Peers {
    /// The format version: 1.
    pub format: u32,
    /// The peers, sorted by name.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub peers: Vec<Peer>,
}

/// Another site.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Peer {
    pub name: NodeName,
    /// The peer's host name or address.
    pub host: PeerHost,
    /// The peer's certificate pins. In `pin` mode, a peer without pins is neither polled nor served.
    #[serde(default, skip_serializing_if = "Pins::is_empty")]
    pub pins: Pins,
}

impl Peers {
    /// Creates a peer list sorted by name.
    pub fn new(mut peers: Vec<Peer>) -> Self {
        peers.sort_by(|one, other| one.name.cmp(&other.name));
        Self {
            format: FORMAT,
            peers,
        }
    }

    /// Reads `peers.toml`.
    pub fn read(bytes: &[u8]) -> Result<Self, SiteError> {
        let peers: Self = parse(bytes)?;
        peers.check()?;
        Ok(peers)
    }

    /// Serializes the peer list deterministically.
    pub fn write(&self) -> Result<String, SiteError> {
        self.check()?;
        toml::to_string(self).map_err(|error| SiteError::Syntax(error.to_string()))
    }

    fn check(&self) -> Result<(), SiteError> {
        check_format(self.format)?;
        check_count("peers", self.peers.len(), MAX_PEERS)?;
        check_unique("the peer", self.peers.iter().map(|peer| peer.name.as_str()))?;
        let mut seen = HashMap::new();
        for peer in &self.peers {
            for pin in peer.pins.iter() {
                if let Some(first) = seen.insert(pin, &peer.name) {
                    return Err(SiteError::SharedPin {
                        pin: *pin,
                        first: first.clone(),
                        second: peer.name.clone(),
                    });
                }
            }
        }
        Ok(())
    }
}

/// Why a list of pins is invalid.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum PinsError {
    #[error("a peer can have at most {MAX_PINS} pins, found {0}")]
    TooMany(usize),
    #[error(
        "invalid pin: expected a certificate's SHA-256 as 64 hexadecimal digits, with or without colons"
    )]
    Form,
}

/// The SHA-256 digests of a peer's certificates: at most two, without duplicates.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(try_from = "Vec<String>", into = "Vec<String>")]
pub struct Pins(Vec<Digest>);

impl Pins {
    /// Collects the digests of DER-encoded certificates.
    pub fn new(pins: impl IntoIterator<Item = Digest>) -> Result<Self, PinsError> {
        let mut kept: Vec<Digest> = Vec::new();
        for pin in pins {
            if !kept.contains(&pin) {
                kept.push(pin);
            }
        }
        if kept.len() > MAX_PINS {
            return Err(PinsError::TooMany(kept.len()));
        }
        Ok(Self(kept))
    }

    /// Whether there are no pins, in which case `pin` mode rejects the peer.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn iter(&self) -> impl Iterator<Item = &Digest> {
        self.0.iter()
    }

    /// Whether `certificate` is pinned.
    pub fn contains(&self, certificate: &Digest) -> bool {
        self.0.contains(certificate)
    }
}

impl TryFrom<Vec<String>> for Pins {
    type Error = PinsError;
    fn try_from(written: Vec<String>) -> Result<Self, PinsError> {
        let pins: Vec<Digest> = written
            .iter()
            .map(|pin| {
                let plain: String = pin.chars().filter(|c| *c != ':').collect();
                let plain = plain.to_ascii_lowercase();
                plain.parse().map_err(|_| PinsError::Form)
            })
            .collect::<Result<_, _>>()?;
        Self::new(pins)
    }
}

impl From<Pins> for Vec<String> {
    fn from(pins: Pins) -> Self {
        pins.0.iter().map(ToString::to_string).collect()
    }
}

/// Why `site.toml` or `peers.toml` is invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SiteError {
    /// The file exceeds [`MAX_BYTES`].
    #[error("file is too large: {0} bytes (limit {MAX_BYTES})")]
    TooLarge(usize),
    #[error("file is not valid UTF-8")]
    NotText,
    /// Invalid TOML, an unknown key or an invalid value.
    #[error("{0}")]
    Syntax(String),
    #[error(
        "unsupported format {0} (this grid supports {FORMAT}): install the grid version that wrote the file"
    )]
    Format(u32),
    /// A non-default mode or trust is set without a network.
    #[error(
        "mode {mode} with trust {trust} requires a network: set `network`, or use mode {} with trust {}",
        SignalMode::Gossip,
        PeerTrust::Pin
    )]
    NoNetwork { mode: SignalMode, trust: PeerTrust },
    #[error(
        "{0} networks are configured: one daemon serves one network, because the signal mode is process-wide"
    )]
    Networks(usize),
    #[error("{count} {what} exceed the limit of {most}")]
    TooMany {
        what: &'static str,
        count: usize,
        most: usize,
    },
    #[error("{what} {name} is listed twice")]
    Twice { what: &'static str, name: String },
    #[error(
        "{first} and {second} share the pin {pin}: remove it from `pins` of the site that does not own the certificate"
    )]
    SharedPin {
        pin: Digest,
        first: NodeName,
        second: NodeName,
    },
    /// A metric is mapped to signals with different ranges.
    #[error("metric {0} is mapped to both a queue depth (unbounded) and a ratio (0 to 1)")]
    Scales(MetricName),
    #[error("port must not be 0: peers need a fixed port to connect to")]
    Port,
    /// The metrics address is not a loopback address.
    #[error("metrics = {0} must be a loopback address, because metrics are served unencrypted")]
    Metrics(std::net::SocketAddr),
    #[error(transparent)]
    Settings(#[from] SettingsError),
}

/// Parses size-limited TOML. The format version is checked first, because a newer format may have unknown keys.
pub(super) fn parse<T: serde::de::DeserializeOwned>(bytes: &[u8]) -> Result<T, SiteError> {
    if bytes.len() > MAX_BYTES {
        return Err(SiteError::TooLarge(bytes.len()));
    }
    let text = std::str::from_utf8(bytes).map_err(|_| SiteError::NotText)?;
    let syntax =
        |error: toml::de::Error| SiteError::Syntax(error.to_string().trim_end().to_owned());
    let header: FormatHeader = toml::from_str(text).map_err(syntax)?;
    check_format(header.format)?;
    toml::from_str(text).map_err(syntax)
}

fn check_format(format: u32) -> Result<(), SiteError> {
    if format == FORMAT {
        Ok(())
    } else {
        Err(SiteError::Format(format))
    }
}

fn check_count(what: &'static str, count: usize, most: usize) -> Result<(), SiteError> {
    if count > most {
        return Err(SiteError::TooMany { what, count, most });
    }
    Ok(())
}

fn check_unique<'a>(
    what: &'static str,
    names: impl Iterator<Item = &'a str>,
) -> Result<(), SiteError> {
    let mut seen = BTreeSet::new();
    for name in names {
        if !seen.insert(name) {
            let name = name.to_owned();
            return Err(SiteError::Twice { what, name });
        }
    }
    Ok(())
}

fn port() -> u16 {
    SIGNALS_PORT
}

fn metrics() -> std::net::SocketAddr {
    (std::net::Ipv4Addr::LOCALHOST, METRICS_PORT).into()
}

fn is_default_metrics(address: &std::net::SocketAddr) -> bool {
    *address == metrics()
}

fn peers_file() -> ReleasePath {
    fixed(PEERS)
}

fn is_default_peers_file(path: &ReleasePath) -> bool {
    *path == peers_file()
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

#[expect(clippy::expect_used, reason = "the names are written in this file")]
fn fixed(path: &str) -> ReleasePath {
    ReleasePath::new(path).expect("a plain name is a path")
}

#[cfg(test)]
mod tests;
