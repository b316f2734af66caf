//! The types of a validated declaration. The deployed record stores them, so they may only gain optional fields.

pub(crate) mod application;
pub(crate) mod backup;
pub(crate) mod caches;
pub(crate) mod copies;
pub(super) mod dependency_graph;
pub(crate) mod drain;
pub(crate) mod engine_option;
pub(crate) mod env_text;
pub(crate) mod firewall;
pub(crate) mod haproxy_rules;
pub(crate) mod image;
pub(crate) mod links;
mod node;
pub(crate) mod notify;
pub(crate) mod persist;
pub(crate) mod policy;
pub(super) mod provider_options;
mod redis_data;
pub(crate) mod runtime;
pub(crate) mod select;
mod service;
pub(crate) mod setup;
mod stopped;
pub(crate) mod supervisor;
pub(crate) mod tunnel;
pub(super) mod variables;
pub(crate) mod web;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, LazyLock};

use camino::{Utf8Path, Utf8PathBuf};

use serde::{Deserialize, Serialize};

use self::application::Application;
use self::dependency_graph::Graph;
use self::drain::Drain;
use self::image::ImageSource;
pub(crate) use self::node::BecomePassword;
pub use self::node::{Become, CourierKind, Hold, Node, SiteFiles};
use self::persist::PersistentPath;
use self::policy::DeployPolicies;
pub use self::service::{Consumption, Limits, Move, Provides, Service};
pub(crate) use self::service::{is_generated_service, is_unattended_service};
use self::setup::Setup;
use self::tunnel::Encryption;
use self::variables::Variables;
use self::web::Route;
use crate::kinds::Endpoint;
use crate::types::{
    AbsolutePath, ApiGeneration, Command, EnvironmentName, GridId, MeshName, MetricName, NodeName,
    ObjectName, PeerTrust, Region, ReleasePath, Routing, SecretName, Seed, ServiceName, Settings,
    Signal, SignalMode, Strategy, Zone,
};

/// A mesh: all the machines of one declaration.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Mesh {
    /// The mesh name.
    pub name: MeshName,
    /// Additional recipients that can decrypt the stored secrets.
    #[serde(skip)]
    pub recipients: Vec<Recipient>,
    /// Secrets supplied by the operator.
    #[serde(skip)]
    pub secrets: BTreeMap<SecretName, SecretSource>,
    /// The machines.
    #[serde(skip)]
    pub nodes: BTreeMap<NodeName, Node>,
    /// The services, including unassigned ones.
    #[serde(skip)]
    pub services: BTreeMap<ServiceName, Service>,
    /// Settings for sharing provider load between sites. `None` if no site daemon is configured.
    pub signals: Option<Signals>,
    /// The `rollout` and `migrate` settings of the services.
    #[serde(skip)]
    pub policies: DeployPolicies,
    /// The variables for templates.
    pub variables: Arc<Variables>,
    /// Whether template files get Ansible's whitespace handling.
    pub(crate) trims_blocks: bool,
    /// Whether `[signals]` has `managed = true`.
    pub(crate) manages_sites: bool,
    pub(crate) encryption: Encryption,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) notify: Option<notify::Notify>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) backup: Option<backup::Backup>,
    pub(crate) unnamed_environment: Option<UnnamedEnvironment>,
    /// By provider: the host that its consumers keep while a push refuses the declared one.
    pub(crate) kept_hosts: BTreeMap<ServiceName, String>,
    #[serde(skip)]
    pub(crate) recorded: Recorded,
}

/// The parts of a mesh that come from the deployed record, and that have no place in a declaration.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Recorded {
    /// Whether all services come from the record. They then lack the files of their versions.
    pub is_whole_mesh: bool,
    /// The templates of custom providers and of the site daemon, which replace those in the checkout.
    pub templates: BTreeMap<Utf8PathBuf, String>,
    /// The services that were declared, but never deployed. Templates may name them.
    pub undeployed: BTreeSet<ServiceName>,
}

/// An environment whose file does not state `mesh.name`, and so has that of the base declaration.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct UnnamedEnvironment {
    pub name: EnvironmentName,
    /// The providers with `admin` whose server is not on loopback, and is that of the base declaration.
    pub inherited_servers: BTreeSet<ServiceName>,
}

/// A key that can decrypt the stored secrets, in addition to the identity that created the store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Recipient {
    /// A display name.
    pub name: String,
    /// An age public key, `age1…`.
    pub key: String,
}

/// The source of an operator-supplied secret. Paths are relative to the declaration.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum SecretSource {
    /// A file encrypted with age to the operator's identity.
    AgeFile(Utf8PathBuf),
    /// A copy of such a file, from the deployed record.
    AgeCopy {
        /// The path of the original, for messages.
        path: Utf8PathBuf,
        /// The encrypted content.
        bytes: Vec<u8>,
    },
    /// The output of a command, with one trailing newline removed.
    Command(Command),
    /// An environment variable.
    Environment(String),
    /// This many random bytes as URL-safe text, minted once and kept in the store.
    Generated(usize),
    /// The value that `grid secret set` has put in the store.
    Stored,
}

impl SecretSource {
    /// Whether the value comes from the operator's checkout or computer, and so may differ between operators.
    pub(crate) fn is_local(&self) -> bool {
        matches!(
            self,
            Self::AgeFile(_) | Self::Command(_) | Self::Environment(_)
        )
    }
}

impl Mesh {
    /// The mesh without the parts that have entries of their own in the deployed record.
    pub(crate) fn settings(&self) -> Self {
        Self {
            name: self.name.clone(),
            recipients: Vec::new(),
            secrets: BTreeMap::new(),
            nodes: BTreeMap::new(),
            services: BTreeMap::new(),
            signals: self.signals.clone(),
            policies: DeployPolicies::new(),
            variables: Arc::clone(&self.variables),
            trims_blocks: self.trims_blocks,
            manages_sites: self.manages_sites,
            encryption: self.encryption,
            notify: self.notify.clone(),
            backup: self.backup.clone(),
            unnamed_environment: self.unnamed_environment.clone(),
            kept_hosts: self.kept_hosts.clone(),
            recorded: Recorded::default(),
        }
    }

    /// The application of a service. Empty if the service is not declared.
    pub(crate) fn application(&self, name: &ServiceName) -> &Application {
        static EMPTY: LazyLock<Application> = LazyLock::new(Application::default);
        self.services
            .get(name)
            .map_or(&EMPTY, |service| &service.application)
    }

    /// What a service installs on its machines. Empty if the service is not declared.
    pub(crate) fn setup(&self, name: &ServiceName) -> &Setup {
        static EMPTY: LazyLock<Setup> = LazyLock::new(Setup::default);
        self.services
            .get(name)
            .map_or(&EMPTY, |service| &service.setup)
    }

    pub(crate) fn image_source(&self, name: &ServiceName) -> Option<&ImageSource> {
        self.services.get(name)?.image_source.as_ref()
    }

    /// The services that `name` follows, nearest first.
    pub(crate) fn leaders<'a>(
        &'a self,
        name: &ServiceName,
    ) -> impl Iterator<Item = &'a ServiceName> + use<'a> {
        let leader_of = |name: &ServiceName| self.services.get(name)?.follows.as_ref();
        std::iter::successors(leader_of(name), move |leader| leader_of(leader))
    }

    /// Whether `consumer` consumes `provider` with `test_login = false`.
    pub(crate) fn skips_login_test(&self, consumer: &ServiceName, provider: &ServiceName) -> bool {
        let consumer = self.services.get(consumer);
        consumer.is_some_and(|service| service.untested_providers.contains(provider))
    }

    pub(crate) fn persist(&self, name: &ServiceName) -> &[PersistentPath] {
        self.services
            .get(name)
            .map_or(&[], |service| &service.persist)
    }

    pub(crate) fn route(&self, name: &ServiceName) -> Option<&Route> {
        self.services.get(name)?.route.as_ref()
    }

    pub(crate) fn routes(&self) -> impl Iterator<Item = &Route> + Clone {
        self.services.values().flat_map(|service| &service.route)
    }

    pub(crate) fn drain(&self, name: &ServiceName) -> Option<&Drain> {
        self.services.get(name)?.drain.as_ref()
    }

    pub(crate) fn has_traffic_tasks(&self) -> bool {
        self.services
            .values()
            .any(|service| service.drain.is_some() || !service.assets.is_empty())
    }

    /// A machine's location, falling back to that of `[signals]`.
    pub fn location(&self, node: &Node) -> Location {
        let mesh = self.signals.as_ref().map(|signals| &signals.location);
        node.location.or(mesh.unwrap_or(&Location::default()))
    }

    /// The signals settings, and the name of the service that delivers the site daemon.
    pub fn site_service(&self) -> Option<(&Signals, ServiceName)> {
        let name = ServiceName::new(SITE_SERVICE).ok()?;
        self.signals.as_ref().map(|signals| (signals, name))
    }

    /// The template path of each templated file, relative to the declaration. May contain duplicates.
    pub fn templates(&self) -> impl Iterator<Item = &Utf8Path> {
        let files = self.services.values().flat_map(|service| &service.files);
        files.filter_map(|file| match &file.content {
            FileContent::Template(path) => Some(path.as_path()),
            FileContent::Source(_) | FileContent::Inline(_) => None,
        })
    }

    /// The endpoint of a provider: its `host`, or else the address of its only machine. `None` if it has neither or is
    /// not a provider.
    pub fn endpoint(&self, provider: &ServiceName) -> Option<Endpoint> {
        let service = self.services.get(provider)?;
        let provides = service.provides.as_ref()?;
        if let Some(host) = self.kept_hosts.get(provider).cloned() {
            let port = provides.port;
            return Some(Endpoint { host, port });
        }
        provides.declared_endpoint().or_else(|| {
            let node = self.nodes.get(service.nodes.first()?)?;
            Some(Endpoint {
                host: node.host().to_owned(),
                port: provides.port,
            })
        })
    }

    /// Whether `provider` is declared as a provider without accounts.
    pub(crate) fn is_callee(&self, provider: &ServiceName) -> bool {
        self.services
            .get(provider)
            .is_some_and(|service| service.traits().is_callee)
    }

    /// The dependency of `consumer` on `provider`. `None` if there is none or `consumer` is unassigned.
    pub fn consumption(
        &self,
        provider: &ServiceName,
        consumer: &ServiceName,
    ) -> Option<&Consumption> {
        self.services
            .get(consumer)
            .filter(|service| !service.nodes.is_empty())?
            .consumes
            .get(provider)
    }

    /// Whether `consumer` lists `provider` in `consumes`, even if `consumer` is unassigned.
    pub fn declares(&self, provider: &ServiceName, consumer: &ServiceName) -> bool {
        let consumer = self.services.get(consumer);
        consumer.is_some_and(|service| service.consumes.contains_key(provider))
    }

    /// The number of services in the longest dependency chain; 1 for a service that consumes nothing. All services in a
    /// cycle (allowed with `wait = false`) are counted. `--max-rounds` defaults to twice this number plus four.
    pub fn longest_chain(&self) -> usize {
        let services = self.services.iter();
        Graph::new(services.map(|(name, service)| (name, service.consumes.keys()))).longest_chain()
    }
}

/// A file of a service.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct FileDeclaration {
    /// The destination.
    pub path: FilePath,
    /// The source of the content.
    pub content: FileContent,
    /// Default: 0644. For a file that contains a secret: 0640 with an owner, 0600 without.
    pub mode: Option<FileMode>,
    /// The owner and group. Default: the user that grid runs as on the machine.
    pub owner: Option<Owner>,
}

/// The destination of a file.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum FilePath {
    /// Relative to the service's directory in the release.
    Release(ReleasePath),
    /// An absolute path on the machine.
    Absolute(AbsolutePath),
}

impl FilePath {
    pub(crate) fn text(&self) -> &str {
        match self {
            Self::Release(path) => path.as_str(),
            Self::Absolute(path) => path.as_str(),
        }
    }
}

/// The source of a file's content. Paths are relative to the declaration.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum FileContent {
    /// A Jinja2 template.
    Template(Utf8PathBuf),
    /// A file copied unchanged.
    Source(Utf8PathBuf),
    /// A string in the declaration.
    Inline(String),
}

/// Permission bits, at most 0o7777, or the mark of a link, a directory or an absent file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct FileMode(u16);

impl FileMode {
    /// Marks a symbolic link. The content of such a file is the link's target.
    pub const SYMLINK: Self = Self(0o120_777);

    /// Marks a path at which no file may exist. These are the type bits of a whiteout.
    pub(crate) const ABSENT: Self = Self(0o160_000);
    const DIRECTORY: u16 = 0o040_000;

    /// Marks a directory. Without `permissions`, a new one gets 0755 and an existing one keeps its own.
    pub(crate) fn directory(permissions: Option<Self>) -> Self {
        Self(Self::DIRECTORY | permissions.map_or(0, Self::bits))
    }

    pub(crate) fn is_directory(self) -> bool {
        self.0 & !0o7777 == Self::DIRECTORY
    }

    /// `None` if `bits` exceeds 0o7777.
    pub fn new(bits: u16) -> Option<Self> {
        (bits <= 0o7777).then_some(Self(bits))
    }

    /// The mode of a manifest entry, which need not be a regular file.
    pub fn from_entry(bits: u16) -> Option<Self> {
        let mode = Self(bits);
        let is_special = mode.is_directory() || [Self::SYMLINK, Self::ABSENT].contains(&mode);
        Self::new(bits).or(is_special.then_some(mode))
    }

    /// The bits.
    pub fn bits(self) -> u16 {
        self.0
    }

    /// Parses `0640` or `640`.
    pub fn parse(text: &str) -> Option<Self> {
        if !(3..=5).contains(&text.len()) || !text.bytes().all(|b| b.is_ascii_digit()) {
            return None;
        }
        u16::from_str_radix(text, 8).ok().and_then(Self::new)
    }
}

impl std::fmt::Display for FileMode {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{:04o}", self.0)
    }
}

/// `user` or `user:group`. Restricted to POSIX portable names to prevent injection into the receive script's lists.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Owner(String);

impl Owner {
    /// Parses an owner; `None` when it is not `user` or `user:group`.
    pub fn parse(text: &str) -> Option<Self> {
        let portable = |name: &str| {
            !name.is_empty()
                && name.len() <= 32
                && !name.starts_with('-')
                && name
                    .bytes()
                    .all(|b| b.is_ascii_alphanumeric() || matches!(b, b'_' | b'-' | b'.'))
        };
        let mut parts = text.split(':');
        let user = parts.next().is_some_and(portable);
        let group = parts.next().is_none_or(portable);
        (user && group && parts.next().is_none()).then(|| Self(text.to_owned()))
    }

    /// The owner as declared.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

/// Settings for sharing provider load between sites and for running each machine's site daemon.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Signals {
    /// If `None`, the mode is omitted from rendered output and sites use gossip.
    pub mode: Option<SignalMode>,
    /// The trust mode, if declared. See [`Signals::trust`].
    pub declared_trust: Option<PeerTrust>,
    /// The port that all sites listen on.
    pub port: u16,
    /// The loopback port on which each daemon serves its own metrics.
    pub metrics_port: u16,
    /// The directory for data kept across releases: evidence, overlay and status.
    pub state: AbsolutePath,
    /// The owner of the site's files, which is the user the daemon runs as.
    pub owner: Option<Owner>,
    /// The daemon's binary, if grid delivers it.
    pub files: Vec<FileDeclaration>,
    /// Starts the daemon.
    pub apply: Option<Command>,
    /// Succeeds if the daemon is running with the declared configuration.
    pub check: Option<Command>,
    /// Runs when the site is removed from a machine.
    pub remove: Option<Command>,
    /// The timeout of each step.
    pub limits: Limits,
    /// Intervals and limits of the daemons.
    pub settings: Settings,
    /// Settings for gateways and load balancers, if declared.
    pub routing: Option<Routing>,
    /// PEM certificates of CAs trusted in addition to the mesh CA. May be empty.
    pub authorities: String,
    /// The network ID.
    pub grid_id: Option<GridId>,
    /// The default location of machines.
    pub location: Location,
    /// The peers contacted first to join SWIM membership.
    pub seeds: Vec<Seed>,
    /// The port and timing of SWIM.
    pub swim: crate::types::SwimSettings,
    /// Settings for rendering Kubernetes resources.
    pub resources: Resources,
    /// The layout of those resources.
    pub layout: crate::types::ResourceLayout,
}

impl Signals {
    /// The grid executable on the machines: `PROGRAM` if the site's check is `PROGRAM site check …`, otherwise `grid`.
    pub fn program(&self) -> &str {
        let words = self.check.as_ref().map_or(&[][..], Command::words);
        match words {
            [program, site, check, ..] if site == "site" && check == "check" => program,
            _ => "grid",
        }
    }

    /// The method by which sites authenticate each other.
    pub fn trust(&self) -> PeerTrust {
        self.declared_trust.unwrap_or_default()
    }
}

/// Maximum number of seeds, matching the limit in the CRDs.
pub const MAX_SEEDS: usize = 1024;

/// The location of a site.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Location {
    /// The region.
    pub region: Option<Region>,
    /// The zone within the region.
    pub zone: Option<Zone>,
}

impl Location {
    /// Fills in missing values from `other`, unless `self` has a region: a zone is never taken from another region.
    pub fn or(&self, other: &Self) -> Self {
        match (&self.region, &self.zone) {
            (None, None) => other.clone(),
            (None, Some(zone)) => Self {
                region: other.region.clone(),
                zone: Some(zone.clone()),
            },
            (Some(_), _) => self.clone(),
        }
    }
}

/// Settings for rendering Kubernetes resources.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Resources {
    /// The API group, version and field names.
    pub generation: ApiGeneration,
    /// The namespace of the Secrets.
    pub namespace: ObjectName,
}

impl Default for Resources {
    fn default() -> Self {
        Self {
            generation: ApiGeneration::default(),
            namespace: ObjectName::known("grid-system"),
        }
    }
}

/// Defines how all sites interpret a provider's metrics.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct ServiceSignals {
    /// The scoring strategy in gossip mode.
    pub score: Strategy,
    /// The metrics to derive signals from, in order of preference; at most [`crate::types::MAX_METRIC_MAPPINGS`].
    pub maps: Vec<(Signal, MetricName)>,
    /// Settings for scraping the provider and routing to it.
    pub options: provider_options::ProviderOptions,
}

/// The name of the service that delivers the site daemon. Reserved if the declaration has `[signals]`.
pub const SITE_SERVICE: &str = "site";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hold_expires_on_until_date() {
        let hold = Hold {
            reason: "rack".into(),
            until: Some(jiff::civil::date(2026, 12, 1)),
        };
        assert!(hold.is_in_force(jiff::civil::date(2026, 11, 30)));
        assert!(!hold.is_in_force(jiff::civil::date(2026, 12, 1)));
    }

    #[test]
    fn modes_and_owners_parse_in_chmod_and_chown_syntax() {
        assert_eq!(FileMode::parse("0640").unwrap().to_string(), "0640");
        assert_eq!(FileMode::parse("755").unwrap().bits(), 0o755);
        for invalid in ["", "8", "0888", "17777", "+640"] {
            assert_eq!(FileMode::parse(invalid), None, "{invalid}");
        }
        assert!(Owner::parse("billing:billing").is_some());
        assert!(Owner::parse("www-data").is_some());
        for invalid in ["", ":", "a:", "a:b:c", "-x", "a b", "a\nb"] {
            assert_eq!(Owner::parse(invalid), None, "{invalid:?}");
        }
    }

    #[test]
    fn zone_is_not_inherited_across_regions() {
        let location = |region: Option<&str>, zone: Option<&str>| Location {
            region: region.map(|text| Region::new(text).unwrap()),
            zone: zone.map(|text| Zone::new(text).unwrap()),
        };
        let mesh = location(Some("eu"), Some("eu-1"));
        assert_eq!(location(None, None).or(&mesh), mesh);
        assert_eq!(
            location(Some("us"), None).or(&mesh),
            location(Some("us"), None)
        );
        assert_eq!(
            location(None, Some("eu-2")).or(&mesh),
            location(Some("eu"), Some("eu-2"))
        );
    }
}
