//! A declared service.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::application::{Application, ProcessName, unit_prefix};
use super::caches::CachePattern;
use super::drain::Drain;
use super::image::ImageSource;
use super::persist::PersistentPath;
use super::setup::Setup;
use super::web::{OVERLAP_PACKAGES, Route};
use super::{FileDeclaration, Owner, ServiceSignals, backup, firewall, notify, tunnel};
use crate::kinds::{Connection, Endpoint, ExecOptions, Provider, Traits, Wants};
use crate::mesh::GitignoreSource;
use crate::types::{Command, MeshName, NodeName, ReleasePath, ScrapeUrl, ServiceName};

/// Whether `name` is a service that grid adds to releases: the firewall, the tunnel, the watch or the backup job.
pub(crate) fn is_generated_service(name: &ServiceName) -> bool {
    [firewall::FIREWALL_SERVICE, tunnel::TUNNEL_SERVICE].contains(&name.as_str())
        || is_unattended_service(name)
}

/// Whether `name` is the watch or the backup job. They run on timers, and no other service depends on them.
pub(crate) fn is_unattended_service(name: &ServiceName) -> bool {
    [notify::WATCH_SERVICE, backup::BACKUP_SERVICE].contains(&name.as_str())
}

/// Files and commands deployed to machines. A service can be a provider, a consumer, or both.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Service {
    /// The service name.
    pub name: ServiceName,
    /// The assigned machines, with tags resolved. Empty if the service is unassigned.
    pub nodes: BTreeSet<NodeName>,
    /// Provider settings, if other services get accounts on this one.
    pub provides: Option<Provides>,
    /// The providers on which this service needs an account.
    pub consumes: BTreeMap<ServiceName, Consumption>,
    /// The owner of the bindings, and the default owner of the files.
    pub owner: Option<Owner>,
    /// The files to deliver.
    pub files: Vec<FileDeclaration>,
    /// Tests the new release before it is activated.
    pub test: Option<Command>,
    /// Makes the service load its new files.
    pub apply: Option<Command>,
    /// The health check, retried until it succeeds or times out.
    pub check: Option<Command>,
    /// Runs when the service is removed from a machine.
    pub remove: Option<Command>,
    /// The metrics URL that the machine's site daemon scrapes.
    pub metrics: Option<ScrapeUrl>,
    /// Scoring, and metric mappings in addition to the built-in ones.
    pub signals: Option<ServiceSignals>,
    /// The order of stopping and starting when a service without consumers moves.
    pub moves: Move,
    /// The timeout of each step.
    pub limits: Limits,
    pub(crate) application: Application,
    pub(crate) setup: Setup,
    /// Sorted. No path is inside another.
    pub(crate) persist: Vec<PersistentPath>,
    /// Whether the only balancer of `web` is on the service's only machine. Placement is no part of a version.
    pub(crate) has_local_balancer: bool,
    pub(crate) caches: Vec<CachePattern>,
    /// Names in `run` of the declared version.
    pub(crate) stopped: BTreeSet<ProcessName>,
    /// The processes whose `count` is above 1.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) counts: BTreeMap<ProcessName, u8>,
    /// The schedulers in `run` with `everywhere = true`. In the process, this would change the version.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) everywhere: BTreeSet<ProcessName>,
    /// The key `private`.
    pub(crate) is_private: Option<bool>,
    /// Whether `check.restart` is false. It is no part of a version, so that a rollback keeps it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_never_restarted: bool,
    /// The key `provides.public`.
    pub(crate) is_public: Option<bool>,
    /// Whether `provides` has the key `tls`.
    #[serde(default)]
    pub(crate) states_tls: bool,
    pub(crate) gitignore_sources: Vec<GitignoreSource>,
    /// A declared service. Following these never leads to a cycle.
    pub follows: Option<ServiceName>,
    /// The oldest name first. None is that of another declared service.
    pub(crate) renamed_from: Vec<ServiceName>,
    /// The SQL providers on which the service names no `database`.
    pub(crate) default_databases: BTreeSet<ServiceName>,
    /// Whether this Redis has `data` only because it serves a job queue.
    pub(crate) has_default_data: bool,
    /// The providers that the service consumes with `test_login = false`.
    pub(crate) untested_providers: BTreeSet<ServiceName>,
    /// Whether the service has `web.port` or a `socket`, which a rename leaves as they are.
    pub(crate) has_fixed_port: bool,
    /// Its `via` is another declared service.
    pub(crate) drain: Option<Drain>,
    /// Directories in the service's directory, outside `persist`.
    pub(crate) assets: Vec<ReleasePath>,
    /// Set for the service that `web` generates for the balancers.
    pub(crate) route: Option<Route>,
    /// `None` also for a stored version, whose image is never built again.
    #[serde(skip)]
    pub(crate) image_source: Option<ImageSource>,
    /// Whether `image` has neither `port` nor `network`. In the image, this would change the version.
    pub(crate) has_unstated_network: bool,
    /// Whether the provider's scripts run in the service's container.
    pub(crate) is_administered_inside: bool,
    /// A longer default for `limits.test`. In `limits`, it would change the version of an unchanged service.
    pub(crate) min_test_timeout: Duration,
}

/// The settings of a provider.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Provides {
    /// The kind and its settings.
    pub provider: Provider,
    /// The host that consumers connect to. Default: the address of the provider's only machine.
    pub host: Option<String>,
    /// The port that consumers connect to.
    pub port: u16,
    /// Whether consumers connect over TLS. Manifests record only `provider`, because TLS does not affect the grant list.
    pub tls: bool,
    /// The declared CA certificates, in PEM format.
    pub ca: Option<String>,
    /// Options for running the commands that load and check the grant list.
    pub runs: ExecOptions,
}

impl Service {
    /// An unassigned service with the default settings.
    pub fn new(name: ServiceName) -> Self {
        Self {
            name,
            nodes: BTreeSet::new(),
            provides: None,
            consumes: BTreeMap::new(),
            owner: None,
            files: Vec::new(),
            test: None,
            apply: None,
            check: None,
            remove: None,
            metrics: None,
            signals: None,
            moves: Move::default(),
            limits: Limits::default(),
            application: Application::default(),
            setup: Setup::default(),
            persist: Vec::new(),
            has_local_balancer: false,
            caches: Vec::new(),
            stopped: BTreeSet::new(),
            counts: BTreeMap::new(),
            everywhere: BTreeSet::new(),
            is_private: None,
            is_never_restarted: false,
            is_public: None,
            states_tls: false,
            gitignore_sources: Vec::new(),
            follows: None,
            renamed_from: Vec::new(),
            default_databases: BTreeSet::new(),
            has_default_data: false,
            untested_providers: BTreeSet::new(),
            has_fixed_port: false,
            drain: None,
            assets: Vec::new(),
            route: None,
            image_source: None,
            has_unstated_network: false,
            is_administered_inside: false,
            min_test_timeout: Duration::ZERO,
        }
    }

    /// Those of a custom provider, if the service provides nothing.
    pub(crate) fn traits(&self) -> Traits {
        let provides = self.provides.as_ref();
        provides
            .map(|provides| provides.provider.traits())
            .unwrap_or_default()
    }

    /// The endpoint for consumers, if this is a provider with an explicit `host`.
    pub fn declared_endpoint(&self) -> Option<Endpoint> {
        self.provides.as_ref()?.declared_endpoint()
    }

    /// The possible unit names of the provider's server, if `packages` installs it and the service leaves it to that unit.
    pub(crate) fn server_units(&self) -> &'static [&'static str] {
        if self.setup.has_server_unit {
            self.traits().units
        } else {
            &[]
        }
    }

    /// The commands of `setup`, `build` and `run`, each with its key.
    pub(crate) fn commands(&self) -> impl Iterator<Item = (&'static str, &Command)> {
        let setup = self.setup.commands.iter();
        let build = self
            .application
            .build
            .iter()
            .flat_map(|build| &build.commands);
        let (dependencies, run) = (
            self.application.dependencies.iter(),
            self.application.run.values(),
        );
        (setup.map(|command| ("setup", command)))
            .chain(
                dependencies
                    .flat_map(|dependencies| &dependencies.build.commands)
                    .map(|command| ("dependencies", command)),
            )
            .chain(build.map(|command| ("build", command)))
            .chain(run.map(|process| ("run", &process.command)))
    }

    /// The units that may run the service: its processes, its `units` and its provider's server.
    pub(crate) fn units(&self, mesh: &MeshName) -> Vec<String> {
        let prefix = unit_prefix(mesh, &self.name);
        let own = self
            .application
            .run
            .keys()
            .map(|process| format!("{prefix}{process}.service"));
        let server = self.traits().units.iter();
        let server = server.map(|unit| format!("{unit}.service"));
        let balancer = self.route.iter().flat_map(|_| {
            ["grid-balancer.service", "grid-balancer-renew.service"].map(str::to_owned)
        });
        own.chain(balancer)
            .chain(self.application.units.iter().cloned())
            .chain(server)
            .collect()
    }

    /// Like [`Self::units`], without the processes that have a schedule.
    pub(crate) fn units_without_jobs(&self, mesh: &MeshName) -> Vec<String> {
        let prefix = unit_prefix(mesh, &self.name);
        let mut units = self.units(mesh);
        for (name, process) in &self.application.run {
            if process.schedule.is_some() {
                units.retain(|unit| *unit != format!("{prefix}{name}.service"));
            }
        }
        units
    }

    /// Packages are no part of a version, but an earlier one with `overlap` needs these on a new machine too.
    pub(crate) fn add_overlap_packages(&mut self) {
        if self
            .application
            .web
            .as_ref()
            .is_some_and(|web| web.overlap.is_some())
        {
            let packages = &mut self.setup.packages;
            packages.extend(OVERLAP_PACKAGES.map(str::to_owned));
            packages.sort();
            packages.dedup();
        }
    }

    /// Whether grid can stop all writers of the service's files. Packaged daemons also serve others.
    pub(crate) fn can_be_stopped(&self) -> bool {
        !self.application.run.is_empty() && self.application.units.is_empty()
    }

    /// Whether the service may restart together with others. A declaration may rely on the order of any other.
    pub(crate) fn is_independent(&self) -> bool {
        self.can_be_stopped()
            && self.follows.is_none()
            && self.apply.is_none()
            && self.provides.is_none()
    }

    /// Whether the service has an `apply` script even without that key.
    pub(crate) fn generates_apply(&self) -> bool {
        !self.application.run.is_empty()
            || !self.application.units.is_empty()
            || self.setup.listener.is_some()
            || self.route.is_some()
    }

    /// Whether the service has a `check` script even without a command.
    pub(crate) fn generates_check(&self) -> bool {
        self.generates_apply() || self.application.http_check.is_some()
    }
}

impl Provides {
    /// The endpoint for consumers, if `host` is set.
    pub fn declared_endpoint(&self) -> Option<Endpoint> {
        let host = self.host.clone()?;
        let port = self.port;
        Some(Endpoint { host, port })
    }

    /// The connection to the server at `endpoint`, with the declared TLS settings.
    pub fn connection(&self, endpoint: Endpoint) -> Connection {
        Connection {
            tls: self.tls,
            ca: self.ca.clone(),
            ..Connection::new(endpoint)
        }
    }
}

/// A service's dependency on a provider.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Consumption {
    /// Whether the service is kept from starting until its grant is acknowledged.
    pub wait: bool,
    /// Options specific to the provider's kind.
    pub wants: Wants,
}

/// The order of stopping and starting when a service without consumers moves to another machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize, JsonSchema, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Move {
    /// Remove the service from the old machine, then start it on the new one.
    #[default]
    StopFirst,
    /// Start the service on the new machine, then remove it from the old one.
    StartFirst,
}

/// The timeout of each step of a service, in whole seconds from one second to one hour.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Limits {
    /// `test`; default 30 s.
    pub test: Duration,
    /// Loading a grant list; default 60 s.
    pub load: Duration,
    /// `apply`; default 60 s.
    pub apply: Duration,
    /// `check`, including retries; default 30 s.
    pub check: Duration,
    /// `remove`; default 60 s.
    pub remove: Duration,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            test: Duration::from_secs(30),
            load: Duration::from_secs(60),
            apply: Duration::from_secs(60),
            check: Duration::from_secs(30),
            remove: Duration::from_secs(60),
        }
    }
}
