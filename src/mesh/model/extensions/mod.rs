//! The declared settings for which [`Service`](super::Service) and [`Node`](super::Node) have no field. Callers build
//! those types, so they cannot gain one.

pub(crate) mod application;
pub(crate) mod caches;
pub(crate) mod drain;
pub(crate) mod engine_option;
pub(crate) mod firewall;
pub(crate) mod image;
pub(crate) mod persist;
mod redis;
pub(crate) mod runtime;
pub(crate) mod setup;
mod stopped;
pub(crate) mod supervisor;
pub(crate) mod tunnel;
pub(crate) mod web;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;
use std::time::Duration;

use self::application::Application;
use self::caches::CachePattern;
use self::drain::Drain;
pub(crate) use self::persist::PersistentPath;
use self::setup::Setup;
use crate::types::{NodeName, ReleasePath, SecretName, ServiceName};

/// Whether `name` is the service that `firewall` or `encrypt` generates.
pub(crate) fn is_network_service(name: &ServiceName) -> bool {
    [firewall::FIREWALL_SERVICE, tunnel::TUNNEL_SERVICE].contains(&name.as_str())
}

/// The settings of a declaration that are not part of [`Mesh`](super::Mesh). Opaque: pass it from
/// [`Loaded::extensions`](crate::mesh::Loaded::extensions) to a push through its sources.
#[derive(Debug, Clone, Default)]
pub struct Extensions {
    pub(crate) services: BTreeMap<ServiceName, ServiceExtensions>,
    pub(crate) nodes: BTreeMap<NodeName, NodeExtensions>,
    /// Whether template files get Ansible's whitespace handling.
    pub(crate) trims_blocks: bool,
    /// Whether `[signals]` has `managed = true`.
    pub(crate) manages_sites: bool,
    pub(crate) encryption: tunnel::Encryption,
    /// The services whose settings depend on an environment that is not known. They cannot be composed.
    pub(crate) ambiguous: BTreeSet<ServiceName>,
}

impl Extensions {
    /// The settings of a service, or the defaults if it is not declared.
    pub(crate) fn service(&self, name: &ServiceName) -> &ServiceExtensions {
        static DEFAULT: LazyLock<ServiceExtensions> = LazyLock::new(ServiceExtensions::default);
        self.services.get(name).unwrap_or(&DEFAULT)
    }

    pub(crate) fn has_traffic_tasks(&self) -> bool {
        self.services
            .values()
            .any(|service| service.drain.is_some() || !service.assets.is_empty())
    }

    /// The text of a template that is a value in the declaration. See [`application::InlineKey`].
    pub(crate) fn inline_template(&self, name: &str) -> Option<&str> {
        let (service, _) = name.strip_prefix("services.")?.split_once('.')?;
        let (service, settings) = self.services.get_key_value(service)?;
        let mut templates = settings.application.templates(service);
        templates.find_map(|(other, text)| (other == name).then_some(text))
    }

    /// The settings of a machine, or the defaults if it is not declared.
    pub(crate) fn node(&self, name: &NodeName) -> &NodeExtensions {
        static DEFAULT: LazyLock<NodeExtensions> = LazyLock::new(NodeExtensions::default);
        self.nodes.get(name).unwrap_or(&DEFAULT)
    }
}

#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct ServiceExtensions {
    pub application: Application,
    pub setup: Setup,
    /// Sorted. No path is inside another.
    pub persist: Vec<PersistentPath>,
    /// Whether the only balancer of `web` is on the service's only machine. Placement is no part of a version.
    pub has_local_balancer: bool,
    pub caches: Vec<CachePattern>,
    /// Names in `run` of the declared version.
    pub stopped: BTreeSet<application::ProcessName>,
    pub gitignore_sources: Vec<crate::mesh::GitignoreSource>,
    /// A declared service. Following these never leads to a cycle.
    pub follows: Option<ServiceName>,
    /// The oldest name first. None is that of another declared service.
    pub renamed_from: Vec<ServiceName>,
    /// The SQL providers on which the service names no `database`.
    pub default_databases: BTreeSet<ServiceName>,
    /// The providers that the service consumes with `test_login = false`.
    pub untested_providers: BTreeSet<ServiceName>,
    /// Whether the service has `web.port` or a `socket`, which a rename leaves as they are.
    pub has_fixed_port: bool,
    /// Its `via` is another declared service.
    pub drain: Option<Drain>,
    /// Directories in the service's directory, outside `persist`.
    pub assets: Vec<ReleasePath>,
    /// Set for the service that `web` generates for the balancers.
    pub route: Option<web::Route>,
    /// `None` also for a stored version, whose image is never built again.
    pub image_source: Option<image::ImageSource>,
    /// Whether the provider's scripts run in the service's container.
    pub is_administered_inside: bool,
    /// A longer default for `limits.test`. In `limits`, it would change the version of an unchanged service.
    pub min_test_timeout: std::time::Duration,
}

impl ServiceExtensions {
    /// The commands of `setup`, `build` and `run`, each with its key.
    pub fn commands(&self) -> impl Iterator<Item = (&'static str, &crate::types::Command)> {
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
                    .flat_map(|it| &it.build.commands)
                    .map(|command| ("dependencies", command)),
            )
            .chain(build.map(|command| ("build", command)))
            .chain(run.map(|process| ("run", &process.command)))
    }

    /// The units that may run `service`: its processes, its `units` and its provider's server.
    pub fn units(&self, mesh: &crate::types::MeshName, service: &super::Service) -> Vec<String> {
        let prefix = application::unit_prefix(mesh, &service.name);
        let own = self
            .application
            .run
            .keys()
            .map(|process| format!("{prefix}{process}.service"));
        let server = service.traits().units.iter();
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
    pub fn units_without_jobs(
        &self,
        mesh: &crate::types::MeshName,
        service: &super::Service,
    ) -> Vec<String> {
        let prefix = application::unit_prefix(mesh, &service.name);
        let mut units = self.units(mesh, service);
        for (name, process) in &self.application.run {
            if process.schedule.is_some() {
                units.retain(|unit| *unit != format!("{prefix}{name}.service"));
            }
        }
        units
    }

    /// Packages are no part of a version, but an earlier one with `overlap` needs these on a new machine too.
    pub fn add_overlap_packages(&mut self) {
        if self
            .application
            .web
            .as_ref()
            .is_some_and(|web| web.overlap.is_some())
        {
            let packages = &mut self.setup.packages;
            packages.extend(web::OVERLAP_PACKAGES.map(str::to_owned));
            packages.sort();
            packages.dedup();
        }
    }

    /// Whether grid can stop all writers of the service's files. Packaged daemons also serve others.
    pub fn can_be_stopped(&self) -> bool {
        !self.application.run.is_empty() && self.application.units.is_empty()
    }

    /// Whether the service may restart together with others. A declaration may rely on the order of any other.
    pub fn is_independent(&self, service: &super::Service) -> bool {
        self.can_be_stopped()
            && self.follows.is_none()
            && service.apply.is_none()
            && service.provides.is_none()
    }

    /// Whether the service has an `apply` script even without that key.
    pub fn generates_apply(&self) -> bool {
        !self.application.run.is_empty()
            || !self.application.units.is_empty()
            || self.setup.listener.is_some()
            || self.route.is_some()
    }

    /// Whether the service has a `check` script even without a command.
    pub fn generates_check(&self) -> bool {
        self.generates_apply() || self.application.http_check.is_some()
    }
}

#[derive(Debug, Clone)]
pub(crate) struct NodeExtensions {
    /// The timeout of each flush of the machine's file systems, in whole seconds.
    pub sync_timeout: Duration,
    pub runtime_mirrors: runtime::RuntimeMirrors,
    /// Set only with `become = "sudo"`.
    pub become_password: Option<BecomePassword>,
    /// `None` if the key is not set.
    pub firewall: Option<firewall::Firewall>,
}

impl NodeExtensions {
    pub fn enabled_firewall(&self) -> Option<&firewall::Firewall> {
        self.firewall
            .as_ref()
            .filter(|firewall| firewall.is_enabled)
    }
}

/// The source of a machine's sudo password.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum BecomePassword {
    Prompt,
    Secret(SecretName),
}

impl Default for NodeExtensions {
    fn default() -> Self {
        Self {
            sync_timeout: Duration::from_secs(20),
            runtime_mirrors: BTreeMap::new(),
            become_password: None,
            firewall: None,
        }
    }
}
