//! The key `image`.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use camino::Utf8PathBuf;
use serde::{Deserialize, Serialize};

use super::Service;
use super::application::{Application, Process, ProcessName};
use super::engine_option::{EngineOption, Mount};
use crate::kinds::Endpoint;
use crate::types::{Digest, SecretName};

/// The command that stands for the image's own.
pub(crate) const DEFAULT_COMMAND: &str = "{image}";
/// The directory, in the service's, that has the copies of the image's `assets`.
pub(crate) const ASSETS_DIRECTORY: &str = ".assets/";
/// The directory, in the service's, that has the files for absolute paths in the container.
pub(crate) const MOUNTS_DIRECTORY: &str = ".mounts";
/// The limit on those files, each of which is a mount.
pub(crate) const MAX_MOUNTS: usize = 256;
/// The proxy, the engine's address translation, and the filter in the namespace.
const NETWORK_PACKAGES: [&str; 3] = ["haproxy", "iptables", "nftables"];

/// An image as part of a version, so this type may only gain optional fields.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Image {
    /// The digest of the source, under which the store has the image's ID.
    pub key: Digest,
    /// Set in the version of a local name, whose key does not identify an image.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<Digest>,
    /// Set in the version of an image that was built again, after the first one of its key was lost.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rebuilt: Option<Digest>,
    /// `None` for the machine's network.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub network: Option<PrivateNetwork>,
    /// Whether the engine adds an init. By default it does, unless the image has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub init: Option<bool>,
    /// Replaces the image's `ENTRYPOINT`. It is a command, or empty.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub entrypoint: Option<Vec<String>>,
    /// The engine's options for `devices` and `shm_size`. None has a character that a shell interprets.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub options: Vec<String>,
    /// The entries of `image.options`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub declared_options: Vec<EngineOption>,
}

/// A network that only the containers of one service share. Part of a version.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PrivateNetwork {
    /// The only port in the network that accepts connections from outside.
    pub port: Option<u16>,
    /// An address of the machine that leads to `port`, besides those of `web` and `provides`.
    pub publish: Option<SocketAddr>,
    /// The ports of the machine's 127.0.0.1 that the containers reach, besides those of their bindings.
    pub host_ports: Vec<u16>,
}

impl Image {
    pub fn new(key: Digest) -> Self {
        Self {
            key,
            id: None,
            rebuilt: None,
            network: None,
            init: None,
            entrypoint: None,
            options: Vec::new(),
            declared_options: Vec::new(),
        }
    }

    /// The part that identifies the application's code.
    pub fn code(&self) -> Self {
        Self {
            id: self.id,
            ..Self::new(self.key)
        }
    }

    pub fn is_private(&self) -> bool {
        self.network.is_some()
    }

    pub fn port(&self) -> Option<u16> {
        self.network.as_ref()?.port
    }

    pub fn devices(&self) -> impl Iterator<Item = &str> {
        let options = self.options.iter();
        options.filter_map(|option| option.strip_prefix("--device="))
    }

    /// The user that replaces the image's own.
    pub fn user(&self) -> Option<&str> {
        let mut options = self.declared_options.iter().map(EngineOption::parts);
        options
            .rfind(|(name, _)| *name == "user")
            .map(|(_, user)| user)
    }
}

impl Application {
    /// The mounts of `image.options`.
    pub fn mounts(&self) -> impl Iterator<Item = Mount<'_>> {
        let options = self.image.iter().flat_map(|image| &image.declared_options);
        options.filter_map(EngineOption::mount)
    }

    pub fn network(&self) -> Option<&PrivateNetwork> {
        self.image.as_ref()?.network.as_ref()
    }

    pub fn container_port(&self) -> Option<u16> {
        self.network()?.port
    }

    pub fn daemons(&self) -> impl Iterator<Item = (&ProcessName, &Process)> {
        self.run
            .iter()
            .filter(|(_, process)| process.schedule.is_none())
    }

    /// The process that listens on `image.port`.
    pub fn main_process(&self) -> Option<&ProcessName> {
        if let Some(web) = &self.web {
            return web.process.as_ref();
        }
        let is_alone = self.daemons().count() == 1;
        let mut names = self.daemons().map(|(name, _)| name);
        names.find(|name| is_alone || name.as_str() == "web")
    }
}

impl Service {
    /// Packages are no part of a version, but an earlier one with a private network needs these on a new machine too.
    pub(crate) fn add_network_packages(&mut self) {
        if self.application.network().is_some() {
            let packages = &mut self.setup.packages;
            packages.extend(NETWORK_PACKAGES.map(str::to_owned));
            packages.sort();
            packages.dedup();
        }
    }

    /// The address at which the provider's scripts reach the server that consumers reach at `outer`.
    pub(crate) fn admin_endpoint(&self, outer: Endpoint) -> Endpoint {
        let port = match self.application.container_port() {
            Some(port) if self.is_administered_inside => port,
            // A load may precede the `apply` that opens the server.
            _ if self.setup.sets_admin_password() => outer.port,
            _ => return outer,
        };
        let host = "127.0.0.1".to_owned();
        Endpoint { host, port }
    }
}

/// An image in the controller's engine, or in a registry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ImageName {
    pub name: String,
    pub platform: Option<String>,
    /// For the pull.
    pub timeout: std::time::Duration,
}

/// Where a push finds the declared image.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum ImageSource {
    Build(Box<BuildContext>),
    Name(ImageName),
    /// An OCI directory, or a tar archive.
    Path(Utf8PathBuf),
}

/// The serialized form gives the key, so a new field must be absent from it by default.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub(crate) struct BuildContext {
    #[serde(skip)]
    pub directory: Utf8PathBuf,
    pub files: BTreeMap<String, ContextFile>,
    /// Relative to the declaration.
    #[serde(skip)]
    pub empty_submodules: Vec<Utf8PathBuf>,
    /// Relative to the declaration.
    #[serde(skip)]
    pub lfs_pointers: Vec<Utf8PathBuf>,
    /// The highest files and directories that a sparse checkout leaves out, relative to the declaration.
    #[serde(skip)]
    pub skipped_paths: Vec<Utf8PathBuf>,
    /// The text of `.dockerignore`.
    #[serde(skip)]
    pub ignore_patterns: String,
    #[serde(skip)]
    pub uses_gitignore: bool,
    /// The text of the Containerfile.
    pub instructions: String,
    pub platform: Option<String>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub arguments: BTreeMap<String, String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub target: Option<String>,
    /// Whether the image's `HEALTHCHECK` may be used. Earlier releases let podman build in a format that drops it.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub needs_healthcheck: bool,
    /// By their IDs in the Containerfile.
    #[serde(skip)]
    pub secrets: BTreeMap<String, SecretName>,
    #[serde(skip)]
    pub timeout: std::time::Duration,
}

impl BuildContext {
    /// The paths that the checkout has not fetched.
    pub fn gaps(&self) -> impl Iterator<Item = &Utf8PathBuf> {
        let unfetched = self.empty_submodules.iter().chain(&self.lfs_pointers);
        unfetched.chain(&self.skipped_paths)
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(crate) enum ContextFile {
    Regular { digest: Digest, is_executable: bool },
    Link(Utf8PathBuf),
}
