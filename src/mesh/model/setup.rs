//! The keys that prepare a machine for a service: `packages`, `setup` and `listen`. They are not part of a version.

use serde::{Deserialize, Serialize};

use crate::kinds::{Provider, RedisInstance, Script};
use crate::mesh::{FilePath, Service};
use crate::types::Command;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Setup {
    /// Sorted. The names need no shell quoting.
    pub packages: Vec<String>,
    pub commands: Vec<Command>,
    /// For the packages and commands together. `None` for the default.
    pub timeout_seconds: Option<u64>,
    pub listener: Option<Listener>,
    /// Whether `packages` installs the provider's server, and the service leaves it to that package's unit.
    pub has_server_unit: bool,
    /// Whether only a delivered configuration file, and not `listen`, keeps grid from opening the server.
    pub is_left_closed: bool,
    /// Whether `packages` installs the provider's database server, and its `host` is a loopback address.
    pub has_loopback_server: bool,
    /// Whether `packages` has the provider's server.
    pub installs_server: bool,
    /// Whether the service also leaves that server's configuration to grid, which then closes its default login.
    pub secures_server: bool,
}

impl Service {
    pub(crate) fn secure_script(&self, instance: Option<&RedisInstance>) -> Option<String> {
        let provides = self.provides.as_ref();
        let provides =
            provides.filter(|_| self.setup.secures_server || self.setup.sets_admin_password())?;
        provides
            .provider
            .secure_script(self.name.as_str(), provides.port, provides.tls, instance)
    }

    /// The port of a Redis that only `packages` sets up. Anything else may bring a server for the port later.
    pub(crate) fn redis_instance_port(&self) -> Option<u16> {
        let provides = self.provides.as_ref()?;
        let is_local = self.setup.listener.is_some()
            || self.setup.has_loopback_server
            || (provides.host.is_none() && provides.provider.kind().admin_secret().is_none());
        let mut paths = self.files.iter().map(|file| &file.path);
        let is_configured = provides.tls
            || !self.application.units.is_empty()
            || paths
                .any(|path| matches!(path, FilePath::Absolute(path) if is_of_redis(path.as_str())));
        let is_redis = matches!(provides.provider, Provider::Redis(_));
        (is_redis && self.setup.secures_server && is_local && !is_configured)
            .then_some(provides.port)
    }

    pub(crate) fn machine_login(&self) -> String {
        self.provides.as_ref().map_or_else(String::new, |provides| {
            provides.provider.machine_login(
                provides.port,
                &provides.runs,
                self.setup.installs_server,
            )
        })
    }

    /// Wraps a script of the provider's kind, so that it reaches the server as its administrator.
    pub(crate) fn admin_script(&self, script: Script) -> String {
        match &self.provides {
            Some(provides) => self.machine_login() + &provides.runs.of(script).0,
            None => script.0,
        }
    }

    pub(crate) fn load_script(&self, script: Script) -> String {
        let (load, is_owner) = (self.admin_script(script), self.setup.sets_admin_password());
        match &self.provides {
            Some(provides) if is_owner || self.setup.secures_server => {
                provides.provider.with_password_change(
                    load,
                    self.name.as_str(),
                    provides.port,
                    provides.tls,
                    is_owner,
                )
            }
            _ => load,
        }
    }
}

fn is_of_redis(path: &str) -> bool {
    path.contains("redis") || path.contains("valkey")
}

impl Setup {
    pub fn sets_admin_password(&self) -> bool {
        self.listener
            .as_ref()
            .is_some_and(|listener| listener.needs_admin_password)
    }
}

/// A database server that grid opens to its consumers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Listener {
    pub needs_admin_password: bool,
    pub admits_by_address: bool,
    /// In CIDR notation. If empty, the addresses of the consumers' machines are admitted.
    pub networks: Vec<String>,
}
