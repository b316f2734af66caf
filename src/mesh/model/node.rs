//! A declared machine.

use std::collections::BTreeSet;
use std::time::Duration;

use camino::Utf8PathBuf;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Location;
use super::firewall::Firewall;
use super::runtime::RuntimeMirrors;
use crate::types::{AbsolutePath, Digest, GatewayEndpoint, NodeName, SecretName, Tag};

/// A machine.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Node {
    /// The machine name.
    pub name: NodeName,
    /// A host name or IP address (IPv6 without brackets). Default: the machine name, resolved through ssh_config and
    /// DNS.
    pub address: Option<String>,
    /// The SSH port. Default: from ssh_config, otherwise 22.
    pub port: Option<u16>,
    /// The SSH user. Default: from ssh_config, otherwise the local user.
    pub user: Option<String>,
    /// Absolute path of a private key to try in addition to those from the agent and ssh_config.
    pub identity: Option<Utf8PathBuf>,
    /// The directory that holds the machine's releases.
    pub root: AbsolutePath,
    /// The privilege escalation method, if any.
    pub become_root: Option<Become>,
    /// The delivery method.
    pub courier: CourierKind,
    /// Tags for `@tag` selectors.
    pub tags: BTreeSet<Tag>,
    /// A hold that suspends deliveries to this machine.
    pub hold: Option<Hold>,
    /// Certificate pins of an externally issued site identity. Empty if grid issues the identity or the trust mode
    /// needs no pins.
    pub pins: BTreeSet<Digest>,
    /// The machine's region and zone, without the fallback to `[signals]`.
    pub location: Location,
    /// The machine's gateway, if any.
    pub gateway: Option<GatewayEndpoint>,
    /// Paths on the machine of an externally issued site identity; grid delivers the remaining site files. If this is
    /// `None` and `pins` is set, grid delivers no site.
    pub site: Option<SiteFiles>,
    /// The timeout of each flush of the machine's file systems, in whole seconds.
    pub(crate) sync_timeout: Duration,
    pub(crate) runtime_mirrors: RuntimeMirrors,
    /// Set only with `become = "sudo"`.
    pub(crate) become_password: Option<BecomePassword>,
    /// `None` if the key is not set.
    pub(crate) firewall: Option<Firewall>,
}

/// The PEM files of an externally issued site identity, on the machine.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SiteFiles {
    /// The certificate.
    pub certificate: AbsolutePath,
    /// The private key.
    pub key: AbsolutePath,
}

impl Node {
    pub(crate) const DEFAULT_SYNC_TIMEOUT: Duration = Duration::from_secs(20);

    pub(crate) fn enabled_firewall(&self) -> Option<&Firewall> {
        self.firewall
            .as_ref()
            .filter(|firewall| firewall.is_enabled)
    }

    /// The host that consumers on other machines connect to: the address, or else the machine name.
    pub fn host(&self) -> &str {
        self.address.as_deref().unwrap_or(self.name.as_str())
    }

    /// Whether grid can verify that a delivered release is active. False for the `manifests` courier.
    pub fn is_observed(&self) -> bool {
        self.courier != CourierKind::Manifests
    }

    /// Whether the site identity is issued externally.
    pub fn has_own_identity(&self) -> bool {
        !self.pins.is_empty() || self.site.is_some()
    }

    /// Whether grid delivers a site to this machine when the mesh has signals.
    pub fn is_sent_a_site(&self) -> bool {
        self.pins.is_empty() || self.site.is_some() || !self.is_observed()
    }

    /// The hold that is active on `today`, if any.
    pub fn hold_in_force(&self, today: jiff::civil::Date) -> Option<&Hold> {
        self.hold.as_ref().filter(|hold| hold.is_in_force(today))
    }
}

/// A privilege escalation method.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Become {
    /// `sudo -n`.
    Sudo,
}

/// The source of a machine's sudo password.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum BecomePassword {
    Prompt,
    Secret(SecretName),
}

/// The method used to deliver releases to a machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum CourierKind {
    /// The built-in SSH client.
    Ssh,
    /// The system's `ssh` program, which supports hardware keys, Kerberos, certificates and `Match` blocks.
    Openssh,
    /// A directory on the controller.
    Local,
    /// Writes the site's Kubernetes resources to a directory on the controller, for GitOps. grid does not verify that
    /// they are applied.
    Manifests,
}

/// A suspension of deliveries to a machine.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hold {
    /// The reason shown to operators.
    pub reason: String,
    /// The day on which deliveries resume. `None` if the hold lasts until it is removed.
    pub until: Option<jiff::civil::Date>,
}

impl Hold {
    /// Whether the hold is active on `today`.
    pub fn is_in_force(&self, today: jiff::civil::Date) -> bool {
        self.until.is_none_or(|until| today < until)
    }
}
