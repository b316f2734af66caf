//! The manifest: the list of a bundle's services and files, with hashes but no contents.
//!
//! Manifests persist on machines and in stores, so format 1 may only gain optional fields; any other change needs a new
//! format number. The canonical form is JSON without whitespace, with maps and sets sorted.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::FileList;
pub use super::file_list::FileEntry;
use super::steps::{LEADER_MARKER, WEB_MARKER};
use crate::kinds::{Endpoint, Provider, Wants};
use crate::mesh::Owner;
use crate::mesh::backup::BACKUP_SERVICE;
use crate::mesh::notify::WATCH_SERVICE;
use crate::mesh::{is_generated_service, is_unattended_service};
use crate::types::{Digest, Generation, MeshName, NodeName, ServiceName};

/// The manifest format that this version writes.
pub const FORMAT: u32 = 1;

/// The description of one machine's release.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct Manifest {
    /// The format version, currently 1.
    pub format: u32,
    /// The mesh name.
    pub mesh: MeshName,
    /// The machine.
    pub node: NodeName,
    /// The services, by name.
    pub services: BTreeMap<ServiceName, ServiceManifest>,
    /// The site state, if the machine is a site. Its files belong to the service `site`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub site: Option<SiteManifest>,
}

/// A site's identity and trust state.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct SiteManifest {
    /// The number of the site's identity.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub identity: Option<u32>,
    /// The site trusts identities and CAs minted up to this serial.
    pub knows: u64,
}

/// One service of a bundle.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct ServiceManifest {
    /// The service's accounts, by provider.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub bindings: BTreeMap<ServiceName, Bound>,
    /// The providers consumed with `wait = false`. The service may be applied before them to break a cycle.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub unwaited: BTreeSet<ServiceName>,
    /// The provider's kind and settings, kept so that its grant list can be rendered after the declaration changes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub provides: Option<Provider>,
    /// The endpoint that stores the provider's accounts, if a host is declared. Such accounts may stay open when the
    /// provider leaves this machine.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub endpoint: Option<Endpoint>,
    /// The grant list, if the service is a provider.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub grants: Option<Grants>,
    /// The files and commands, sorted by path.
    pub files: FileList,
    /// The step timeouts, in seconds.
    pub limits: StepSeconds,
    /// A counter that is incremented to reapply an unchanged service.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub again: u32,
    /// A counter that is incremented to reload an unchanged grant list.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub reloads: u32,
    /// The digest under which the machine has applied these inputs, if that was with another `stopped` or an earlier
    /// release of grid.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub applied_as: Option<Digest>,
    /// For a service that grid 0.1 composed: the digest that its file `inputs` would have. The store derives it.
    #[serde(skip)]
    pub former_inputs: Option<Digest>,
}

#[allow(
    clippy::trivially_copy_pass_by_ref,
    reason = "serde passes a reference"
)]
const fn is_zero(times: &u32) -> bool {
    *times == 0
}

/// The account that a consumer is bound to.
#[derive(
    Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, schemars::JsonSchema,
)]
pub struct Bound {
    /// The account's generation.
    pub generation: Generation,
    /// The settings that the consumer requested when it was bound.
    pub wants: Wants,
    /// The provider's machines when it was bound.
    pub nodes: BTreeSet<NodeName>,
}

/// One entry of a grant list.
#[derive(
    Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, schemars::JsonSchema,
)]
pub struct Grant {
    /// The consumer.
    pub consumer: ServiceName,
    /// The account's generation.
    pub generation: Generation,
    /// The account's permissions and settings.
    pub wants: Wants,
}

/// A grant list. It identifies accounts by generation and contains no secrets.
pub type Grants = BTreeSet<Grant>;

/// The timeouts of a service's steps, in seconds.
#[derive(
    Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema,
)]
pub struct StepSeconds {
    /// The timeout of `test`.
    pub test: u64,
    /// The timeout for loading and verifying a grant list.
    pub load: u64,
    /// The timeout of `apply`.
    pub apply: u64,
    /// The time allowed for `check` to succeed.
    pub check: u64,
    /// The timeout of `remove`.
    pub remove: u64,
}

/// A service step that runs on the machine, stored in the release as a shell script at [`Step::path`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Step {
    /// Validates the new files before the release is activated.
    Test,
    /// Loads the grant list from standard input into the provider.
    Load,
    /// Checks the provider against the grant list on standard input.
    Verify,
    /// Makes the service use its new files.
    Apply,
    /// Succeeds if the service is healthy.
    Check,
    /// Runs when the service is removed.
    Remove,
}

impl Step {
    /// The name used in paths and output.
    pub fn name(self) -> &'static str {
        match self {
            Self::Test => "test",
            Self::Load => "load",
            Self::Verify => "verify",
            Self::Apply => "apply",
            Self::Check => "check",
            Self::Remove => "remove",
        }
    }

    /// The script's path in a release: `commands/<service>/<step>`.
    pub fn path(self, service: &ServiceName) -> String {
        format!("commands/{service}/{}", self.name())
    }

    /// The path of the empty grant list, which closes all accounts when a provider is removed.
    pub fn empty_path(service: &ServiceName) -> String {
        format!("commands/{service}/empty")
    }
}

impl Manifest {
    /// Whether `file` is a command with a secret that no search may find: a key or a proof of the backup job, a URL of
    /// the watch, or an empty grant list with an admin password, which may no longer be a declared secret.
    pub(crate) fn is_secret_command(&self, file: &FileEntry) -> bool {
        let path = file.path.as_str().strip_prefix("commands/");
        match path.and_then(|path| path.split_once('/')) {
            Some((BACKUP_SERVICE, "key" | "secrets")) => return true,
            Some((BACKUP_SERVICE, name)) => return name.starts_with("proof."),
            Some((WATCH_SERVICE, "webhook" | "heartbeat")) => return true,
            _ => {}
        }
        path.and_then(|path| self.services.get(path.strip_suffix("/empty")?))
            .and_then(|service| service.provides.as_ref()?.kind().admin_secret())
            .is_some()
    }

    /// The maximum canonical size, enough for about 300,000 files.
    pub const MAX_BYTES: usize = 64 * 1024 * 1024;

    /// The canonical bytes.
    pub fn canonical(&self) -> Vec<u8> {
        // Cannot fail: all map keys are strings and no field has a fallible serializer.
        serde_json::to_vec(self).unwrap_or_default()
    }

    /// The digest that names the bundle: SHA-256 over the canonical bytes.
    pub fn digest(&self) -> Digest {
        Digest::of(&self.canonical())
    }

    /// All files, in order of service and path.
    pub fn files(&self) -> impl Iterator<Item = &FileEntry> {
        self.services.values().flat_map(|service| &service.files)
    }

    /// The services in apply order: providers before their local consumers, otherwise by name. A cycle is broken at a
    /// service that waits for none of the remaining ones, so a waiting consumer always follows its provider.
    pub fn apply_order(&self) -> Vec<&ServiceName> {
        let mut left: Vec<(&ServiceName, &ServiceManifest)> = self.services.iter().collect();
        // A port is closed before its server starts, and a route exists before its client does. No service waits for
        // the watch or the backup job.
        left.sort_by_key(|(name, _)| (is_unattended_service(name), !is_generated_service(name)));
        let leaders: Vec<_> = self
            .services
            .iter()
            .flat_map(|(name, service)| {
                let files = service.command_names(name.as_str());
                files.filter_map(move |file| Some((name, file.strip_prefix(LEADER_MARKER)?)))
            })
            .collect();
        let mut order = Vec::with_capacity(left.len());
        while !left.is_empty() {
            let awaits = |service: &ServiceManifest, unwaited_too: bool| {
                service.bindings.keys().any(|provider| {
                    (unwaited_too || !service.unwaited.contains(provider))
                        && left.iter().any(|(name, _)| *name == provider)
                })
            };
            let awaits_leader = |name: &ServiceName| {
                leaders.iter().any(|(follower, leader)| {
                    *follower == name && left.iter().any(|(other, _)| other.as_str() == *leader)
                })
            };
            let next = left
                .iter()
                .position(|(name, service)| !awaits(service, true) && !awaits_leader(name))
                .or_else(|| left.iter().position(|(_, service)| !awaits(service, true)))
                .or_else(|| left.iter().position(|(_, service)| !awaits(service, false)))
                .unwrap_or(0); // validation rejects cycles in which every service waits
            order.push(left.remove(next).0);
        }
        order
    }
}

impl ServiceManifest {
    /// The file `commands/<service>/<name>`.
    pub(crate) fn command(&self, service: &ServiceName, name: &str) -> Option<&FileEntry> {
        let path = format!("commands/{service}/{name}");
        self.files.iter().find(|file| file.path.as_str() == path)
    }

    /// The names of the files in `commands/SERVICE/`.
    pub(crate) fn command_names<'a>(&'a self, service: &'a str) -> impl Iterator<Item = &'a str> {
        self.files.iter().filter_map(move |file| {
            let path = file.path.as_str().strip_prefix("commands/")?;
            path.strip_prefix(service)?.strip_prefix('/')
        })
    }

    /// The value in the name of the marker `web.KIND.VALUE`.
    pub(crate) fn web_marker<'a>(
        &'a self,
        service: &'a ServiceName,
        kind: &str,
    ) -> Option<&'a str> {
        self.command_names(service.as_str()).find_map(|name| {
            name.strip_prefix(WEB_MARKER)?
                .strip_prefix(kind)?
                .strip_prefix('.')
        })
    }

    /// The port on which the balancers reach the service.
    pub(crate) fn web_port(&self, service: &ServiceName) -> Option<u16> {
        self.web_marker(service, "port")?.parse().ok()
    }

    /// The grant list file, `services/<service>/grants.<extension>`.
    pub fn grant_file(&self, service: &ServiceName) -> Option<&FileEntry> {
        let prefix = format!("services/{service}/grants.");
        self.files
            .iter()
            .find(|file| self.grants.is_some() && file.path.as_str().starts_with(&prefix))
    }

    /// Whether this service, named `consumer`, is bound to `provider` at `endpoint`. Every kind's binding has `host`
    /// and `port` entries.
    pub fn is_told(
        &self,
        consumer: &ServiceName,
        provider: &ServiceName,
        endpoint: &Endpoint,
    ) -> bool {
        self.is_told_host(consumer, provider, &endpoint.host)
            && self.is_told_port(consumer, provider, endpoint.port)
    }

    pub(crate) fn is_told_host(
        &self,
        consumer: &ServiceName,
        provider: &ServiceName,
        host: &str,
    ) -> bool {
        self.has_text(
            &format!("services/{consumer}/bindings/{provider}/host"),
            host,
        )
    }

    pub(crate) fn is_told_port(
        &self,
        consumer: &ServiceName,
        provider: &ServiceName,
        port: u16,
    ) -> bool {
        self.has_text(
            &format!("services/{consumer}/bindings/{provider}/port"),
            &port.to_string(),
        )
    }

    fn has_text(&self, path: &str, text: &str) -> bool {
        let file = self.files.iter().find(|file| file.path.as_str() == path);
        file.is_some_and(|file| file.sha256 == Digest::of(text.as_bytes()))
    }
}

/// The mode of a file that declares none.
pub(crate) fn default_mode(secret: bool, owner: Option<&Owner>) -> u16 {
    match (secret, owner) {
        (false, _) => 0o644,
        (true, None) => 0o600,
        (true, Some(_)) => 0o640,
    }
}

/// Whether [`mode_of`] can return `mode`.
pub(super) fn is_default_mode(mode: u16) -> bool {
    matches!(mode, 0o644 | 0o600 | 0o640)
}

#[cfg(test)]
mod tests {
    use crate::compose::sample::{Sample, bound, bound_unwaited, with};

    fn order(services: Vec<(&str, super::ServiceManifest)>) -> String {
        let sample = Sample::of(&[]).sent("m0", services);
        let manifest = &sample.fleet["m0"].sent.as_ref().unwrap().manifest;
        let names: Vec<&str> = manifest.apply_order().iter().map(|n| n.as_str()).collect();
        names.join(" ")
    }

    #[test]
    fn providers_are_applied_before_colocated_consumers() {
        let services = vec![
            ("audit", bound("billing:1@m0")),
            ("billing", bound("broker:1@m0")),
            ("broker", with("billing:1")),
            ("web", bound("elsewhere:1@m1")),
        ];
        assert_eq!(order(services), "broker billing audit web");
    }

    #[test]
    fn non_waiting_service_is_applied_first_in_cycle() {
        let services = vec![("a", bound("b:1@m0")), ("b", bound_unwaited("a:1@m0"))];
        assert_eq!(order(services), "b a");
        let services = vec![("a", bound_unwaited("b:1@m0")), ("b", bound("a:1@m0"))];
        assert_eq!(order(services), "a b");
    }

    #[test]
    fn non_waiting_consumer_follows_provider_outside_cycle() {
        let services = vec![("a", bound_unwaited("b:1@m0")), ("b", with(""))];
        assert_eq!(order(services), "b a");
    }
}
