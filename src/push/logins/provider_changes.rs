//! Finds the sends that change a deployed provider, which may then refuse bindings that have stayed the same.

use std::collections::BTreeSet;
use std::net::IpAddr;

use ipnet::IpNet;

use crate::compose::World;
use crate::compose::parts::{CLIENTS_FILE, Parts};
use crate::mesh::setup::Setup;
use crate::mesh::{Mesh, Service};
use crate::push::batch::Send;
use crate::state::manifest::{ServiceManifest, Step};
use crate::state::step_inputs::restart_causes;
use crate::state::steps::SETUP;
use crate::store::Contents;
use crate::types::text::short_list;
use crate::types::{Command, Digest, Finding, FindingKind};

/// A provider before and after a send.
pub(super) struct ProviderUpdate<'a> {
    pub service: &'a Service,
    old: &'a ServiceManifest,
    new: &'a ServiceManifest,
}

impl<'a> ProviderUpdate<'a> {
    pub fn all(mesh: &'a Mesh, send: &'a Send) -> Vec<Self> {
        let services = send.bundle.manifest.services.iter();
        let updates = services.filter_map(|(name, new)| {
            let service = mesh
                .services
                .get(name)
                .filter(|service| service.provides.is_some())?;
            let old = send.base.as_ref()?.services.get(name)?;
            (old != new).then_some(Self { service, old, new })
        });
        updates.collect()
    }

    /// The stored contents that the other methods read.
    pub fn replaced_contents(&self) -> Vec<Digest> {
        let checks = self.checks().map(|(path, _)| path);
        let paths = checks.chain([self.setup_path(), self.clients_path()]);
        let replaced = paths.filter(|path| self.differs(path));
        replaced
            .filter_map(|path| digest(self.old, &path))
            .collect()
    }

    /// Whether the provider's files, commands, packages or `listen` change. Upgrades of grid and new consumers rewrite
    /// some generated files too, so the old text of those is compared with the declaration.
    pub fn is_declared_change(&self, stored: &Contents) -> bool {
        let has_new_check = self.checks().any(|(path, command)| {
            let old = self.replaced_text(&path, stored);
            old.is_some_and(|old| !old.contains(&command.to_shell()))
        });
        let old_setup = self.replaced_text(&self.setup_path(), stored);
        let old_clients = self.replaced_text(&self.clients_path(), stored);
        self.has_new_files()
            || has_new_check
            || old_setup.is_some_and(|old| !is_script_of(&self.service.setup, old))
            // A generated list has no networks.
            || old_clients.is_some_and(|old| old.contains('/') || !self.networks().is_empty())
    }

    /// A warning for each consumer's machine whose IP address was admitted, and is not in the new `listen.from`.
    pub fn exclusions(&self, world: &World<'_>, stored: &Contents) -> Vec<Finding> {
        let (name, networks) = (&self.service.name, self.networks());
        let old = self.replaced_text(&self.clients_path(), stored);
        let Some(old) = old.filter(|_| !networks.is_empty()) else {
            return Vec::new();
        };
        let warnings = world.mesh.nodes.values().filter_map(|node| {
            let address: IpAddr = node.host().parse().ok()?;
            let services = world.services_on(&node.name);
            let consumers = services.filter(|service| service.consumes.contains_key(name));
            let consumers: BTreeSet<_> = consumers.map(|consumer| consumer.name.as_str()).collect();
            let is_excluded = old.lines().any(|line| admits(line, address))
                && !networks.iter().any(|network| admits(network, address));
            (is_excluded && !consumers.is_empty()).then(|| {
                let (node, consumers) = (&node.name, short_list(&consumers));
                let text = format!(
                    "`listen.from` of {name} excludes {address}, the address of {consumers} on {node}"
                );
                let remedy = format!("add it, unless {node} connects from a listed network");
                let warning = FindingKind::Access.warning(text);
                warning.on(node).of(name).with_remedy(remedy)
            })
        });
        warnings.collect()
    }

    /// Whether the service restarts for anything but its own accounts and the list of its clients.
    fn has_new_files(&self) -> bool {
        let (name, clients) = (&self.service.name, self.clients_path());
        let parts =
            [self.old, self.new].map(|held| Parts::of(name, held, !held.bindings.is_empty()));
        let is_bound = |path| parts.iter().any(|parts| parts.bound.contains_key(path));
        let files = restart_causes(name, self.old, self.new).unwrap_or_default();
        files
            .iter()
            .any(|file| file.path.as_str() != clients && !is_bound(&file.path))
    }

    /// The declared `test` and `check`, each with the path of its script.
    fn checks(&self) -> impl Iterator<Item = (String, &'a Command)> {
        let service = self.service;
        [(Step::Test, &service.test), (Step::Check, &service.check)]
            .into_iter()
            .filter_map(move |(step, command)| Some((step.path(&service.name), command.as_ref()?)))
    }

    fn networks(&self) -> &[String] {
        self.service
            .setup
            .listener
            .as_ref()
            .map_or(&[], |listener| &listener.networks)
    }

    fn setup_path(&self) -> String {
        format!("commands/{}/{}", self.service.name, SETUP.name)
    }

    fn clients_path(&self) -> String {
        format!("services/{}/{CLIENTS_FILE}", self.service.name)
    }

    fn differs(&self, path: &str) -> bool {
        digest(self.old, path) != digest(self.new, path)
    }

    /// `None` if the file stays the same, and empty if it is new or the store lacks it.
    fn replaced_text<'s>(&self, path: &str, stored: &'s Contents) -> Option<&'s str> {
        let bytes = digest(self.old, path).and_then(|digest| stored.get(&digest));
        let text = bytes.and_then(|bytes| std::str::from_utf8(bytes).ok());
        self.differs(path).then_some(text.unwrap_or_default())
    }
}

fn digest(service: &ServiceManifest, path: &str) -> Option<Digest> {
    let mut files = service.files.iter();
    Some(files.find(|file| file.path.as_str() == path)?.sha256)
}

/// Whether `script` installs exactly the packages of `setup`, and runs exactly its commands.
fn is_script_of(setup: &Setup, script: &str) -> bool {
    let mut lines = script.lines();
    let packages = lines.find_map(|line| line.strip_prefix("install_packages "));
    let calls: Vec<_> = script.split("\n(exec ").skip(1).collect();
    let mut pairs = calls.iter().zip(&setup.commands);
    packages.unwrap_or_default() == setup.packages.join(" ")
        && calls.len() == setup.commands.len()
        && pairs.all(|(call, command)| call.starts_with(&format!("{})", command.to_shell())))
}

/// `line` is a network, or an address followed by its machine.
fn admits(line: &str, address: IpAddr) -> bool {
    let client = line.split(' ').next().unwrap_or_default();
    let network = client.parse::<IpNet>();
    network.is_ok_and(|network| network.contains(&address)) || client.parse() == Ok(address)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn setup_script_of_another_release_is_no_declared_change() {
        let command: Command = serde_json::from_str(r#"["tune", "a b"]"#).unwrap();
        let script = format!(
            "install_packages() {{ :; }}\ninstall_packages postgresql\n(exec {}) || exit\n",
            command.to_shell()
        );
        let mut setup = Setup {
            packages: vec!["postgresql".to_owned()],
            commands: vec![command],
            ..Setup::default()
        };
        assert!(is_script_of(&setup, &script));
        setup.packages.push("ufw".to_owned());
        assert!(!is_script_of(&setup, &script));
    }
}
