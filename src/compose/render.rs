//! Renders an outline into a bundle.
//!
//! The layout of a release:
//!
//! ```text
//! services/<service>/<path>                       its own files
//! services/<consumer>/bindings/<provider>/<entry> the binding (servicebinding.io)
//! services/<consumer>/<consumer>.env              the same for EnvironmentFile=
//! services/<provider>/grants.<extension>          the grant list
//! installs/<service>/<path>                       files installed at an absolute path
//! commands/<service>/<step>                       step scripts
//! commands/<service>/{setup,build,user,exec,stop}  only with the keys that need them
//! commands/<service>/inputs                       the values in a generated `apply` that restart the service
//! commands/<service>/version                      the version's id, with `rollout` or `migrate`
//! commands/<service>/serving.<other>.<machine>    each entry of a `serving` list that its templates read
//! commands/<provider>/empty                       the empty grant list, loaded on removal
//! ```

mod admin_password;
mod adopted;
mod application;
mod connection;
mod declared;
mod domains;
mod grant_lists;
mod kept;
pub(crate) mod private_directories;
mod serving;
mod site;
mod versioned;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};

pub(crate) use self::connection::binding;
use self::kept::{resolve_install_conflicts, uninstall_replaced_sites};
use self::versioned::VersionRenderers;
use super::files::Files;
use super::rules::closed_accounts::locked_out_services;
use super::rules::leaders;
use super::rules::provider_departure::continuing_providers;
use super::rules::services::{Outline, Placed, Wait, keep_until_wave, outline};
use super::serving::Serving;
use super::sources::Sources;
use super::templates::Templates;
use super::versions::DeclaredVersions;
use super::{ComposeError, World};
use crate::mesh::{DeployPolicies, Mesh, Node, is_generated_service};
use crate::state::Release;
use crate::state::bundle::{Bundle, Content};
use crate::state::manifest::{FORMAT, Manifest, ServiceManifest, SiteManifest};
use crate::state::masks::{self, Masks};
use crate::state::step_inputs::inherited_digest;
use crate::state::version::Version;
use crate::template::error::TemplateError;
use crate::types::{AbsolutePath, Digest, NodeName, ServiceName};

/// The size of the largest file whose content the store keeps.
pub const MAX_STORED_BYTES: u64 = 64 * 1024;

/// A composed machine.
#[derive(Debug, Clone)]
pub struct Composition {
    /// The bundle to send.
    pub bundle: Bundle,
    /// The result of the rules, including waiting and revoked services.
    pub outline: Outline,
}

/// Composes the machines of one declaration, compiling each template and reading each source once.
#[derive(Debug)]
pub struct Composer {
    pub(super) templates: Templates,
    sources: Arc<dyn Sources>,
    pub(crate) versions: DeclaredVersions,
    renderers: VersionRenderers,
    /// Includes the policies that `follows` implies.
    pub(crate) policies: DeployPolicies,
    /// Found once, since it takes the URLs of all machines.
    pub(super) notify_error: OnceLock<Option<TemplateError>>,
}

impl std::fmt::Debug for dyn Sources {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Sources")
    }
}

impl Composer {
    /// Creates a composer for `mesh`.
    pub fn new(mesh: &Mesh, sources: Arc<dyn Sources>) -> Self {
        Self::with_templates(mesh, Templates::new(mesh, Arc::clone(&sources)), sources)
    }

    fn with_templates(mesh: &Mesh, templates: Templates, sources: Arc<dyn Sources>) -> Self {
        Self {
            templates,
            versions: DeclaredVersions::new(Arc::clone(&sources)),
            renderers: VersionRenderers::default(),
            policies: leaders::policies(mesh),
            notify_error: OnceLock::new(),
            sources,
        }
    }

    /// Takes `versions` to be the declared ones of their services, whatever the checkout has.
    pub(crate) fn with_pinned(mut self, versions: BTreeMap<ServiceName, Arc<Version>>) -> Self {
        self.versions.pinned = versions;
        self
    }

    pub(crate) fn sources(&self) -> &dyn Sources {
        &*self.sources
    }

    pub(crate) fn has_rollout(&self, name: &ServiceName) -> bool {
        self.policies
            .get(name)
            .is_some_and(|policy| !policy.waves.is_empty())
    }

    /// Composes one machine.
    pub fn compose(&self, world: &World<'_>, node: &NodeName) -> Result<Composition, ComposeError> {
        let mut contents = BTreeMap::new();
        let (release, outline) = self.render(world, node, Some(&mut contents))?;
        Ok(Composition {
            bundle: Bundle {
                digest: release.digest(),
                shut_out: locked_out_services(world, node, &release),
                manifest: Arc::new(release),
                contents,
                goes_on: continuing_providers(world, node, !world.machine(node).is_known()),
                said_gone: world.machine(node).forgotten.clone(),
                former_roots: former_roots(world, node),
            },
            outline,
        })
    }

    /// Like [`Composer::compose`], without keeping file contents.
    pub fn release(
        &self,
        world: &World<'_>,
        node: &NodeName,
    ) -> Result<(Release, Outline), ComposeError> {
        self.render(world, node, None)
    }

    /// Composes one machine, collecting file contents in `contents` if given.
    fn render(
        &self,
        world: &World<'_>,
        node: &NodeName,
        mut contents: Option<&mut BTreeMap<Digest, Content>>,
    ) -> Result<(Release, Outline), ComposeError> {
        let declared = world
            .mesh
            .nodes
            .get(node)
            .ok_or_else(|| ComposeError::NoNode(node.clone()))?;
        let goals = self.goals(world);
        let mut outline = outline(world, goals, node);
        loop {
            let mut waiting = BTreeMap::new();
            let rendered = self.render_outline(
                world,
                declared,
                &outline,
                contents.as_deref_mut(),
                &mut waiting,
            );
            // An old version may read a secret, machine or variable that is no longer declared. An error with a
            // remedy, such as an unreadable secret, can be fixed and is reported.
            let is_changed = match &rendered {
                _ if !waiting.is_empty() => {
                    outline
                        .services
                        .retain(|name, _| !waiting.contains_key(name));
                    outline.waits.append(&mut waiting);
                    true
                }
                Err(ComposeError::Template { service, source }) if source.remedy.is_none() => {
                    keep_until_wave(world, goals, service, node, &mut outline)
                }
                _ => false,
            };
            if !is_changed {
                return Ok((rendered?, outline));
            }
            if let Some(contents) = &mut contents {
                contents.clear();
            }
        }
    }

    /// Adds the services that must wait for a serving machine to `waiting`, which voids the result.
    fn render_outline(
        &self,
        world: &World<'_>,
        declared: &Node,
        outline: &Outline,
        mut contents: Option<&mut BTreeMap<Digest, Content>>,
        waiting: &mut BTreeMap<ServiceName, Wait>,
    ) -> Result<Release, ComposeError> {
        let node = &declared.name;
        let mut services = BTreeMap::new();
        let mut masks = Masks::new();
        for (name, placed) in &outline.services {
            let mut files = Files {
                service: name,
                entries: Vec::new(),
                masks: Masks::new(),
                serving: Serving::of(world),
                contents: contents.as_deref_mut(),
            };
            let manifest = match placed {
                Placed::Kept { grants } => {
                    self.kept(world, node, name, grants.as_ref(), &mut files)?
                }
                Placed::Declared { bindings, grants } => {
                    let Some(service) = world.mesh.services.get(name) else {
                        continue; // unreachable: `Placed::Declared` comes from the mesh
                    };
                    let rendered = self.selected_version(
                        world,
                        declared,
                        service,
                        bindings,
                        grants.as_ref(),
                        &mut files,
                    );
                    let awaited = self.awaited_servers(world, node, name, &files.serving);
                    if !awaited.is_empty() {
                        waiting.insert(name.clone(), Wait::Grant(awaited));
                        continue;
                    }
                    rendered?
                }
            };
            services.insert(name.clone(), manifest);
            masks.extend(files.masks);
        }
        uninstall_replaced_sites(world, outline, node, &mut services);
        resolve_install_conflicts(&mut services, |name| {
            matches!(outline.services.get(name), Some(Placed::Kept { .. }))
        });
        if let (Some(contents), Some(sent)) = (&contents, &world.machine(node).sent) {
            masks.extend(masks::inherited(&sent.manifest, contents));
        }
        if let Some(contents) = contents.as_deref_mut() {
            let held = world
                .machine(node)
                .sent
                .as_ref()
                .map(|sent| &*sent.manifest);
            super::chunk_lists::add(&services, held, &*self.sources, contents, &mut masks);
        }
        let has_contents = contents.is_some();
        let site = match &world.machine(node).sent {
            Some(sent) if world.only_restarts() => sent.manifest.site.clone(),
            _ => self.add_generated(world, declared, &mut services, &mut masks, contents)?,
        };
        let masks = has_contents.then_some(masks);
        for (name, times) in &world.machine(node).again {
            if let Some(service) = services.get_mut(name) {
                let held = world.machine(node).holds(name);
                // A restart before a repeated migration would meet a database without its tables.
                let awaits_migration = world
                    .deployments
                    .services
                    .get(name)
                    .is_some_and(|stored| stored.migrates_on.is_some())
                    && world
                        .schedule
                        .is_some_and(|schedule| !schedule.has_wave(name, node));
                let held = held.filter(|_| {
                    awaits_migration || world.is_deferred(name, node) || world.is_frozen(name, node)
                });
                service.again = held.map_or(*times, |held| held.again);
            }
        }
        for (name, times) in &world.machine(node).reloads {
            let provider = services.get_mut(name);
            if let Some(provider) = provider.filter(|service| service.grants.is_some()) {
                provider.reloads = *times;
            }
        }
        for (name, service) in &mut services {
            let held = world.machine(node).holds(name);
            service.applied_as = held.and_then(|held| inherited_digest(name, held, service));
        }
        let manifest = Manifest {
            format: FORMAT,
            mesh: world.mesh.name.clone(),
            node: node.clone(),
            services,
            site,
        };
        let release = match &world.machine(node).sent {
            // Comparing is much cheaper than serializing and hashing. A release that may be sent is always hashed.
            Some(sent) if !has_contents && **sent.manifest == manifest => {
                Release::named(manifest, sent.manifest.digest())
            }
            _ => Release::composed(manifest)?,
        };
        let mut release = release
            .with_declared_modes(world.mesh)
            .with_migrations(self.migrations(world, node, outline));
        if let Some(masks) = masks {
            let (machine, mut secrets) = (world.machine(node), world.mesh.secrets.values());
            if secrets.any(|source| matches!(source, crate::mesh::SecretSource::Generated(_))) {
                let held = machine.services().map(|(name, _)| name);
                release.foreign = held
                    .filter(|name| machine.holds_reported(name).is_some())
                    .cloned()
                    .collect();
            }
            release.first_loads = super::rules::grants::first_loads(world, &release);
            release.default_ports = super::firewall::default_ports(world, declared, &release);
            release.rolled_back = self.rolled_back(world, node);
            release.versions = self.rendered_versions(world, node, outline);
            release.directories = private_directories::of_release(world, &release);
            let frozen = release
                .services
                .keys()
                .filter(|name| world.is_frozen(name, node));
            release.frozen = frozen.cloned().collect();
            release.set_masks(masks::with_privacy_marker(masks));
        }
        Ok(release)
    }

    /// Adds the firewall, the tunnel, the site daemon, the backup job and the watch, which are no services of the mesh.
    fn add_generated(
        &self,
        world: &World<'_>,
        node: &Node,
        services: &mut BTreeMap<ServiceName, ServiceManifest>,
        masks: &mut Masks,
        mut contents: Option<&mut BTreeMap<Digest, Content>>,
    ) -> Result<Option<SiteManifest>, ComposeError> {
        self.add_firewall(world, &node.name, services, contents.as_deref_mut())?;
        if let Some(tunnels) = super::tunnel::Tunnels::of(world) {
            masks.extend(tunnels.add_service(node, services, contents.as_deref_mut())?);
        }
        let site = self
            .site(world, node, contents.as_deref_mut())?
            .map(|delivered| {
                services.insert(delivered.service, delivered.manifest);
                delivered.site
            });
        self.add_backup(world, node, services, contents.as_deref_mut())?;
        masks.extend(self.add_watch(world, node, services, contents)?);
        extend_generated_limits(services, world.mesh, node);
        Ok(site)
    }
}

impl Release {
    /// Like [`Release::of`], for a newly composed manifest that will be stored.
    /// Fails if the manifest exceeds [`Manifest::MAX_BYTES`], since the store could not read it back.
    pub fn composed(manifest: Manifest) -> Result<Self, ComposeError> {
        let canonical = manifest.canonical();
        if canonical.len() > Manifest::MAX_BYTES {
            return Err(ComposeError::TooLong(manifest.node));
        }
        let digest = Digest::of(&canonical);
        Ok(Self::named(manifest, digest))
    }
}

/// The previous roots of `node`, until the first delivery to its declared location.
fn former_roots(world: &World<'_>, node: &NodeName) -> BTreeSet<AbsolutePath> {
    let declared = world.mesh.nodes.get(node).map(|node| &node.root);
    let former = world.machine(node).left().iter();
    former
        .filter_map(|former| former.at.root.as_ref())
        .filter(|root| Some(*root) != declared)
        .cloned()
        .collect()
}

/// Generated services have no `limits`, so a slow machine's `sync_timeout` applies to their steps.
fn extend_generated_limits(
    services: &mut BTreeMap<ServiceName, ServiceManifest>,
    mesh: &Mesh,
    node: &Node,
) {
    let timeout = node.sync_timeout;
    if timeout <= Node::DEFAULT_SYNC_TIMEOUT {
        return;
    }
    for (name, ServiceManifest { limits, .. }) in services {
        if is_generated_service(name) || mesh.route(name).is_some() {
            for limit in [
                &mut limits.test,
                &mut limits.apply,
                &mut limits.check,
                &mut limits.remove,
            ] {
                *limit = timeout.as_secs().max(*limit);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A manifest with one file, whose owner name is `owner` bytes long.
    fn manifest(owner: usize) -> Manifest {
        let file = serde_json::json!({
            "path": "services/app/a", "mode": 0o644, "owner": "x".repeat(owner), "sha256": Digest::of(b""), "size": 0,
        });
        let manifest = serde_json::json!({
            "format": 1, "mesh": "prod", "node": "atlas",
            "services": { "app": { "files": [file], "limits": { "test": 1, "load": 1, "apply": 1, "check": 1, "remove": 1 } } },
        });
        serde_json::from_value(manifest).unwrap()
    }

    #[test]
    fn manifest_over_size_limit_is_rejected() {
        let rest = manifest(0).canonical().len();
        let longest = manifest(Manifest::MAX_BYTES - rest);
        assert_eq!(longest.canonical().len(), Manifest::MAX_BYTES);
        let digest = longest.digest();
        assert_eq!(Release::composed(longest).unwrap().digest(), digest);
        let longer = Release::composed(manifest(Manifest::MAX_BYTES - rest + 1));
        assert!(matches!(longer, Err(ComposeError::TooLong(node)) if node.as_str() == "atlas"));
    }
}
