//! A manifest with its cached digest. Manifests are large, and a push needs each digest many times.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Deref;
use std::sync::{Arc, OnceLock};

use super::manifest::{Manifest, is_default_mode};
use super::masks::Masks;
use super::version::Version;
use crate::mesh::Provides;
use crate::mesh::{FileContent, FilePath, Mesh};
use crate::types::is_loopback;
use crate::types::{AbsolutePath, Digest, ReleasePath, ServiceName};

/// An immutable manifest and its digest. Dereferences to the manifest.
#[derive(Debug, Clone)]
pub struct Release {
    manifest: Manifest,
    digest: Digest,
    /// Installed paths with a declared `mode`. Marking these in the manifest would change its digest.
    declared_modes: BTreeSet<(AbsolutePath, u16)>,
    /// The paths in service directories that are declared as templates.
    pub(crate) templates: BTreeSet<String>,
    /// Applies to one send, so it is neither in the manifest nor stored.
    migrations: BTreeMap<ServiceName, u64>,
    /// For one send: the services with a `test` of their own.
    pub(crate) tested: Vec<ServiceName>,
    /// For one send: the port at which each provider's load reaches a server on its own machine.
    pub(crate) server_ports: BTreeMap<ServiceName, u16>,
    /// For one send: the services whose files on the machine may have secrets that another store generated.
    pub(crate) foreign: Vec<ServiceName>,
    /// For one send: the providers that this store has never loaded, and whose server may have another store's accounts.
    pub(crate) first_loads: Vec<ServiceName>,
    pub(crate) directories: Directories,
    /// For one send: the machine closes these only if nothing else had opened them.
    pub default_ports: Vec<DefaultPort>,
    /// For one send: the services that return to an earlier version.
    pub(crate) rolled_back: Vec<ServiceName>,
    /// For one send: the services that stay as they are after a failure. Only their grant lists are loaded.
    pub(crate) frozen: Vec<ServiceName>,
    /// For one send: the services that restart even if a database in a container must be set aside.
    pub(crate) set_aside: Vec<ServiceName>,
    /// For one send: the services of `--accept-data`.
    pub(crate) accepted: Vec<ServiceName>,
    pub(crate) home_pages: HomePageTests,
    /// For one send: the versions of the services that were rendered, and not copied from the last release.
    pub(crate) versions: BTreeMap<ServiceName, Arc<Version>>,
    masks: OnceLock<Masks>,
}

/// For one send: the access of other users to each service's directory and data. Those of the other services are open.
#[derive(Debug, Clone, Default)]
pub(crate) struct Directories {
    pub private: Vec<ServiceName>,
    /// The machine keeps their mode, and reports it.
    pub unchanged: Vec<ServiceName>,
}

/// A port that the firewall closes although no key asks for that.
#[derive(Debug, Clone)]
pub struct DefaultPort {
    /// The TCP port.
    pub number: u16,
    /// The service that declares it.
    pub service: ServiceName,
    /// The result if something listens to the network there before `setup`.
    pub on_listener: OnListener,
}

/// The consequence of a listener on a [`DefaultPort`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OnListener {
    /// The port's service is not delivered.
    Refuses,
    /// The port stays open.
    StaysOpen,
    /// None, because an earlier release has closed the port. Only a listener that the machine noted then keeps it open.
    Closes,
}

/// For one send: the services whose home page must not break, and the script that requests those pages.
#[derive(Debug, Clone, Default)]
pub(crate) struct HomePageTests {
    pub services: Vec<ServiceName>,
    pub script: String,
}

/// Whether the load is known to connect to the machine with the address `own`.
fn is_loaded_locally(provides: &Provides, own: Option<&str>) -> bool {
    let (has_client, admin_host) = provides.provider.client_and_admin_host();
    let has_admin = provides.provider.kind().admin_secret().is_some();
    let host = admin_host.or(provides.host.as_deref().filter(|_| has_admin));
    !has_client && host.is_none_or(|host| is_loopback(host) || Some(host) == own)
}

impl Release {
    /// Computes the digest.
    pub fn of(manifest: Manifest) -> Self {
        let digest = manifest.digest();
        Self::named(manifest, digest)
    }

    /// Trusts `digest`, which the caller has verified or authenticated by decryption.
    pub fn named(manifest: Manifest, digest: Digest) -> Self {
        Self {
            manifest,
            digest,
            declared_modes: BTreeSet::new(),
            templates: BTreeSet::new(),
            migrations: BTreeMap::new(),
            tested: Vec::new(),
            server_ports: BTreeMap::new(),
            foreign: Vec::new(),
            first_loads: Vec::new(),
            directories: Directories::default(),
            default_ports: Vec::new(),
            rolled_back: Vec::new(),
            frozen: Vec::new(),
            set_aside: Vec::new(),
            accepted: Vec::new(),
            home_pages: HomePageTests::default(),
            versions: BTreeMap::new(),
            masks: OnceLock::new(),
        }
    }

    /// `None` for a release that another store or grid 0.1.0 composed. Any of its files may then contain a secret.
    pub(crate) fn masks(&self) -> Option<&Masks> {
        self.masks.get()
    }

    /// Sets the masks, unless they are known already.
    pub(crate) fn set_masks(&self, masks: Masks) {
        self.masks.get_or_init(|| masks);
    }

    /// Notes which installed files have a `mode` in `mesh`, which other files are templates, which services have a `test`,
    /// and the ports of the providers.
    pub(crate) fn with_declared_modes(mut self, mesh: &Mesh) -> Self {
        let names = self.manifest.services.keys();
        self.declared_modes = names
            .filter_map(|name| mesh.services.get(name))
            .flat_map(|service| &service.files)
            .filter_map(|file| match (&file.path, file.mode) {
                (FilePath::Absolute(path), Some(mode)) => Some((path.clone(), mode.bits())),
                _ => None,
            })
            .collect();
        let services = (self.manifest.services.keys()).filter_map(|name| mesh.services.get(name));
        for service in services {
            self.tested
                .extend(service.test.as_ref().map(|_| service.name.clone()));
            let own = mesh.nodes.get(&self.manifest.node).map(|node| node.host());
            if let Some(provides) = service
                .provides
                .as_ref()
                .filter(|provides| is_loaded_locally(provides, own))
            {
                let port = provides.provider.admin_port().unwrap_or(provides.port);
                self.server_ports.insert(service.name.clone(), port);
            }
            for file in &service.files {
                if let (FilePath::Release(path), FileContent::Template(_)) =
                    (&file.path, &file.content)
                {
                    (self.templates).insert(format!("services/{}/{path}", service.name));
                }
            }
        }
        self
    }

    /// Whether the file can change with a credential or with the rest of the mesh.
    pub(crate) fn is_template(&self, path: &ReleasePath) -> bool {
        self.templates.contains(path.as_str())
    }

    /// The installed paths that get exactly their mode, even if the file they replace has a stricter one.
    pub(crate) fn declared_modes(&self) -> impl Iterator<Item = &AbsolutePath> {
        self.manifest.files().filter_map(|file| {
            file.install.as_ref().filter(|&path| {
                !is_default_mode(file.mode)
                    || self.declared_modes.contains(&(path.clone(), file.mode))
            })
        })
    }

    /// The release for a part of the same services, without migrations.
    pub(super) fn with_manifest(&self, manifest: Manifest) -> Self {
        Self {
            digest: manifest.digest(),
            manifest,
            migrations: BTreeMap::new(),
            ..self.clone()
        }
    }

    pub(crate) fn with_migrations(mut self, migrations: BTreeMap<ServiceName, u64>) -> Self {
        self.migrations = migrations;
        self
    }

    /// The release for a send with `--accept-data` for `services`.
    #[must_use]
    pub fn accepting(mut self, services: Vec<ServiceName>) -> Self {
        self.accepted = services;
        self
    }

    /// The services whose `migrate` command must succeed before this release is activated, with the timeout in seconds.
    pub fn migrations(&self) -> &BTreeMap<ServiceName, u64> {
        &self.migrations
    }

    /// The digest that names the bundle.
    pub fn digest(&self) -> Digest {
        self.digest
    }
}

impl Deref for Release {
    type Target = Manifest;

    fn deref(&self) -> &Manifest {
        &self.manifest
    }
}

/// Releases are compared by digest.
impl PartialEq for Release {
    fn eq(&self, other: &Self) -> bool {
        self.digest == other.digest
    }
}

impl Eq for Release {}
