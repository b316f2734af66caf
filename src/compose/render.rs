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
//! commands/<service>/version                      the version's id, with `rollout` or `migrate`
//! commands/<service>/serving.<other>.<machine>    each entry of a `serving` list that its templates read
//! commands/<provider>/empty                       the empty grant list, loaded on removal
//! ```

mod admin_password;
mod adopted;
mod application;
mod connection;
mod domains;
mod serving;
mod versioned;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

pub(crate) use self::connection::binding;
use self::versioned::VersionRenderers;
use super::files::{Files, locate, seconds};
use super::parts::Parts;
use super::rules::closed_accounts::locked_out_services;
use super::rules::provider_departure::{account_endpoint, continuing_providers};
use super::rules::services::{Outline, Placed, Wait, keep_until_wave, outline_with};
use super::rules::{kind_change, leaders};
use super::serving::Serving;
use super::site;
use super::sources::{Sources, list_template};
use super::templates::Templates;
use super::versions::DeclaredVersions;
use super::{ComposeError, World};
use crate::compose::rules::predecessors::heirs_after_move;
use crate::kinds::{self, Account, Provider};
use crate::mesh::{DeployPolicies, FileContent, Limits, Node, Service};
use crate::provision::secrets;
use crate::state::bundle::{Bundle, Content};
use crate::state::manifest::{
    Bound, FORMAT, FileEntry, Grants, Manifest, ServiceManifest, SiteManifest, Step, default_mode,
};
use crate::state::masks::{self, Masks};
use crate::state::steps::{CALLEE_MARKER, UNITS_FILE};
use crate::state::{FileList, Release};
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

/// A machine's site, rendered as a service.
struct DeliveredSite {
    service: ServiceName,
    manifest: ServiceManifest,
    site: SiteManifest,
}

/// Composes the machines of one declaration, compiling each template and reading each source once.
#[derive(Debug)]
pub struct Composer {
    templates: Templates,
    sources: Arc<dyn Sources>,
    pub(crate) versions: DeclaredVersions,
    renderers: VersionRenderers,
    /// Includes the policies that `follows` implies.
    pub(crate) policies: Arc<DeployPolicies>,
}

impl std::fmt::Debug for dyn Sources {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Sources")
    }
}

impl Composer {
    /// Creates a composer for `mesh`.
    #[must_use]
    pub fn new(mesh: &crate::mesh::Mesh, sources: Arc<dyn Sources>) -> Self {
        Self {
            templates: Templates::new(mesh, Arc::clone(&sources)),
            versions: DeclaredVersions::new(Arc::clone(&sources)),
            renderers: VersionRenderers::default(),
            policies: leaders::policies(sources.policies(), &sources.extensions()),
            sources,
        }
    }

    pub(crate) fn extensions(&self) -> Arc<crate::mesh::Extensions> {
        self.sources.extensions()
    }

    pub(crate) fn has_rollout(&self, name: &ServiceName) -> bool {
        self.policies
            .get(name)
            .is_some_and(|policy| !policy.waves.is_empty())
    }

    /// Composes one machine.
    ///
    /// # Errors
    /// If a source cannot be read, or a template or value fails to render.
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
    ///
    /// # Errors
    /// Those of [`Composer::compose`].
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
        let mut outline = outline_with(world, goals, &self.extensions(), node);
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
        if let Some(rules) = super::firewall::Rules::of(world, &self.sources.extensions(), node) {
            rules.add_service(&mut services, contents.as_deref_mut())?;
        }
        if let Some(tunnels) = super::tunnel::Tunnels::of(world, &self.extensions()) {
            masks.extend(tunnels.add_service(declared, &mut services, contents.as_deref_mut())?);
        }
        extend_generated_limits(&mut services, &self.extensions(), node);
        let has_contents = contents.is_some();
        let masks = has_contents.then_some(masks);
        let site = self.site(world, declared, contents)?;
        let site = site.map(|delivered| {
            services.insert(delivered.service, delivered.manifest);
            delivered.site
        });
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
            release.rolled_back = self.rolled_back(world, node);
            let frozen = release
                .services
                .keys()
                .filter(|it| world.is_frozen(it, node));
            release.frozen = frozen.cloned().collect();
            release.set_masks(masks::with_privacy_marker(masks));
        }
        Ok(release)
    }

    /// Renders the machine's site, if it has one.
    fn site(
        &self,
        world: &World<'_>,
        node: &Node,
        contents: Option<&mut BTreeMap<Digest, Content>>,
    ) -> Result<Option<DeliveredSite>, ComposeError> {
        let Some((signals, name)) = world.mesh.site_service() else {
            return Ok(None);
        };
        let mut files = Files {
            service: &name,
            entries: Vec::new(),
            masks: Masks::new(),
            serving: Arc::default(),
            contents,
        };
        if world.is_frozen(&name, &node.name) {
            let manifest = self.kept(world, &node.name, &name, None, &mut files)?;
            let sent = world.machine(&node.name).sent.as_ref();
            let site = sent.and_then(|sent| sent.manifest.site.clone());
            return Ok(site.map(|site| DeliveredSite {
                service: name.clone(),
                manifest,
                site,
            }));
        }
        let Some(site) = site::site(world, node, &mut files)? else {
            return Ok(None);
        };
        super::providers::add_credentials(world, node, signals, &*self.sources, &mut files)?;
        let mut service = site::service(signals, node, &name);
        if self.sources.extensions().manages_sites && node.is_observed() {
            super::supervisor::add(&world.mesh.name, node, signals, &mut service, &mut files)?;
        }
        let none = BTreeMap::new();
        let manifest = self.declared(world, node, &service, &none, None, &mut files)?;
        Ok(Some(DeliveredSite {
            service: name,
            manifest,
            site,
        }))
    }

    /// Renders a service from the declaration.
    fn declared(
        &self,
        world: &World<'_>,
        node: &Node,
        service: &Service,
        bound: &BTreeMap<ServiceName, Bound>,
        grants: Option<&Grants>,
        files: &mut Files<'_>,
    ) -> Result<ServiceManifest, ComposeError> {
        let extensions = self.sources.extensions();
        let settings = extensions.service(&service.name);
        let bindings = self.bindings(world, node, service, bound, files)?;
        self.own_files(world, node, service, &bindings, files)?;
        self.generated_files(world, node, service, &bindings, files)?;
        if let (Some(provides), Some(grants)) = (&service.provides, grants) {
            let provider = &provides.provider;
            kind_change::refuse_list(world, &node.name, &service.name, provider, grants)?;
            if provider.traits().is_callee {
                kind_change::refuse_callee(world, &service.name, &service.name)?;
                files.command(&format!("{CALLEE_MARKER}{}", provides.port), "")?;
            }
            self.list(world, provider, &service.name, grants, files)?;
            let empty = self.list_bytes(world, &provides.provider, &service.name, None)?;
            files.command("empty", empty.content.expose())?;
            let owner = kinds::Owner {
                mesh: &world.mesh.name,
                provider: &service.name,
            };
            let kind = provides.provider.kind();
            let mut connection = connection::of_provider(world, node, service, provides);
            connection.endpoint = settings.admin_endpoint(connection.endpoint);
            connection.has_generated_rules =
                super::application::enforces_tls(service, &settings.setup);
            let [load, check] = kind.scripts(owner, connection);
            files.command(
                Step::Load.name(),
                &settings.setup.load_script(service, load),
            )?;
            files.command(
                Step::Verify.name(),
                &settings.setup.admin_script(service, check),
            )?;
        }
        serving::add_markers(files)?;
        files.data_rules(settings, service)?;
        let held = world.machine(&node.name).holds_composed(&service.name);
        let former_provider = held.filter(|_| service.provides.is_none() && grants.is_some());
        if let (Some(held), Some(grants)) = (former_provider, grants) {
            self.last_provision(world, held, &service.name, grants, files)?;
        }
        Ok(ServiceManifest {
            bindings: bound.clone(),
            unwaited: service
                .consumes
                .iter()
                .filter(|(provider, consumption)| {
                    !consumption.wait && bound.contains_key(*provider)
                })
                .map(|(provider, _)| provider.clone())
                .collect(),
            provides: match &service.provides {
                Some(provides) => Some(provides.provider.without_tls().clone()),
                None => former_provider.and_then(|held| held.provides.clone()),
            },
            endpoint: match former_provider {
                Some(held) => held.endpoint.clone(),
                None => account_endpoint(world.mesh, service, &node.name),
            },
            grants: grants.cloned(),
            files: files.take().into(),
            limits: seconds(Limits {
                test: service.limits.test.max(settings.min_test_timeout),
                ..service.limits
            }),
            again: 0,
            reloads: 0,
        })
    }

    /// Renders a consumer's bindings.
    fn bindings(
        &self,
        world: &World<'_>,
        node: &Node,
        service: &Service,
        bound: &BTreeMap<ServiceName, Bound>,
        files: &mut Files<'_>,
    ) -> Result<BTreeMap<ServiceName, kinds::Binding>, ComposeError> {
        let mut all = BTreeMap::new();
        for (provider, bound) in bound {
            let declared = world.mesh.services.get(provider);
            if let Some(provides) = declared.and_then(|declared| declared.provides.as_ref()) {
                kind_change::refuse_binding(provider, &provides.provider, &service.name, bound)?;
                if provides.provider.traits().is_callee {
                    kind_change::refuse_callee(world, provider, &service.name)?;
                }
            }
            let Some(binding) = binding(
                world.mesh,
                world.provisions,
                node,
                &service.name,
                (provider, bound),
            ) else {
                continue; // rule 2 binds only to an assigned provider and to a generation that is kept
            };
            let binding = binding.map_err(|source| files.kind_error(source))?;
            files.entries.reserve(binding.entries.len());
            for entry in &binding.entries {
                let path = [
                    "services/",
                    service.name.as_str(),
                    "/bindings/",
                    provider.as_str(),
                    "/",
                    &entry.name,
                ]
                .concat();
                let secret = matches!(entry.value, kinds::Value::Secret(_));
                let mode = default_mode(secret, service.owner.as_ref());
                files.add(
                    path,
                    mode,
                    service.owner.as_ref(),
                    entry.value.expose().as_bytes(),
                    None,
                )?;
            }
            all.insert(provider.clone(), binding);
        }
        Ok(all)
    }

    /// Renders a service's declared files.
    fn own_files(
        &self,
        world: &World<'_>,
        node: &Node,
        service: &Service,
        bindings: &BTreeMap<ServiceName, kinds::Binding>,
        files: &mut Files<'_>,
    ) -> Result<(), ComposeError> {
        let extensions = self.sources.extensions();
        let has_user = extensions.service(&service.name).application.user.is_some();
        let serving = Arc::clone(&files.serving);
        for file in &service.files {
            let (path, install) = locate(&service.name, &file.path);
            let owner = file.owner.as_ref().or(service.owner.as_ref());
            let mode = |secret| {
                file.mode
                    .map_or_else(|| default_mode(secret, owner), crate::mesh::FileMode::bits)
            };
            let owner = |mode| super::files::owner_of(file, service, has_user, mode);
            match &file.content {
                FileContent::Inline(text) => {
                    files.add(
                        path,
                        mode(false),
                        owner(mode(false)),
                        text.as_bytes(),
                        install,
                    )?;
                }
                FileContent::Template(template) => {
                    let secrets = world.mesh.secrets.keys().cloned().collect();
                    let generated = secrets::current(world.mesh, &world.provisions.secrets);
                    let rendered = self
                        .templates
                        .render_with(
                            template.as_str(),
                            secrets,
                            generated,
                            (node, service),
                            &serving,
                            bindings,
                        )
                        .map_err(|source| ComposeError::Template {
                            service: service.name.clone(),
                            source: Box::new(source),
                        })?;
                    let mode = mode(rendered.holds_secret);
                    files.add(path, mode, owner(mode), rendered.text.as_bytes(), install)?;
                    // A private file is shown only if it has a mask.
                    if rendered.holds_secret || mode & 0o004 == 0 {
                        files.mask_last(|| {
                            self.templates.render_masked(
                                template.as_str(),
                                world.mesh,
                                node,
                                service,
                                &serving,
                                bindings,
                            )
                        });
                    }
                }
                FileContent::Source(source) => {
                    let read =
                        self.sources
                            .file(source)
                            .map_err(|source| ComposeError::Source {
                                service: service.name.clone(),
                                source,
                            })?;
                    let (digest, size) = (read.digest, read.size);
                    let content = || match read.bytes {
                        Some(bytes) => Content::Bytes(bytes),
                        None => Content::Source(self.sources.place(source)),
                    };
                    files.push(
                        path,
                        mode(false),
                        owner(mode(false)),
                        (digest, size),
                        content,
                        install,
                    )?;
                }
            }
            let is_private = || match &file.content {
                FileContent::Inline(_) => false,
                FileContent::Source(path) => self.sources.is_private(path),
                FileContent::Template(path) => self.templates.is_private(path.as_str()),
            };
            if files.contents.is_some() && is_private() {
                files.mask_last(|| None);
            }
        }
        Ok(())
    }

    /// Adds a provider's grant list file.
    fn list(
        &self,
        world: &World<'_>,
        provider: &Provider,
        name: &ServiceName,
        grants: &Grants,
        files: &mut Files<'_>,
    ) -> Result<(), ComposeError> {
        let list = self.list_bytes(world, provider, name, Some(grants))?;
        let path = format!("services/{name}/grants.{}", list.extension);
        files.add(path, 0o600, None, list.content.expose().as_bytes(), None)
    }

    /// Renders a grant list in the format of the provider's kind, or without `grants` the list for its removal.
    fn list_bytes(
        &self,
        world: &World<'_>,
        provider: &Provider,
        name: &ServiceName,
        grants: Option<&Grants>,
    ) -> Result<kinds::GrantList, ComposeError> {
        let owner = kinds::Owner {
            mesh: &world.mesh.name,
            provider: name,
        };
        let accounts: Vec<Account<'_>> = grants
            .into_iter()
            .flatten()
            .filter_map(|grant| {
                let credential = world
                    .provisions
                    .get(name, &grant.consumer)?
                    .get(grant.generation)?;
                Some(Account {
                    owner,
                    consumer: &grant.consumer,
                    generation: grant.generation,
                    secret: &credential.secret,
                    salt: credential.salt,
                    wants: &grant.wants,
                })
            })
            .collect();
        let (kind, templates) = (provider.kind(), list_template(self.sources.as_ref()));
        let list = match grants {
            Some(_) => kind.list(owner, &accounts, &templates),
            None => kind.removal_list(owner, &templates),
        };
        let list = list.map_err(|source| ComposeError::Kind {
            service: name.clone(),
            source,
        })?;
        admin_password::prepend(list, provider, world, self.sources.as_ref()).map_err(|source| {
            ComposeError::Source {
                service: name.clone(),
                source,
            }
        })
    }

    /// Copies a service from the last acknowledged release, updating only its grant list.
    fn kept(
        &self,
        world: &World<'_>,
        node: &NodeName,
        name: &ServiceName,
        grants: Option<&Grants>,
        files: &mut Files<'_>,
    ) -> Result<ServiceManifest, ComposeError> {
        if let Some(held) = world.machine(node).holds_reported(name)
            && let Some(service) = world.mesh.services.get(name)
        {
            return self.adopted(world, node, service, held, grants, files);
        }
        let Some(held) = world.machine(node).holds_composed(name) else {
            return Ok(ServiceManifest {
                bindings: BTreeMap::new(),
                unwaited: BTreeSet::new(),
                provides: None,
                endpoint: None,
                grants: None,
                files: FileList::default(),
                limits: seconds(Limits::default()),
                again: 0,
                reloads: 0,
            });
        };
        let list = held.grant_file(name);
        let others = held.files.iter().filter(|file| Some(*file) != list);
        others.for_each(|file| files.keep(file.clone()));
        let service = world.mesh.services.get(name);
        let stays = service.is_some_and(|service| {
            service.provides.is_some() && service.nodes.iter().any(|other| other == node)
        });
        match (grants, &held.provides) {
            (Some(grants), Some(provider))
                if stays
                    && held.grants.as_ref() != Some(grants)
                    && provider.traits().has_removal_list =>
            {
                self.list(world, provider, name, grants, files)?;
            }
            (Some(grants), _) => self.last_list(world, held, name, grants, files)?,
            (None, _) => {}
        }
        Ok(ServiceManifest {
            bindings: held.bindings.clone(),
            unwaited: held.unwaited.clone(),
            provides: held.provides.clone(),
            endpoint: held.endpoint.clone(),
            grants: grants.cloned(),
            files: files.take().into(),
            limits: held.limits,
            again: 0,
            reloads: 0,
        })
    }

    /// Renders `grants` with the provider's last acknowledged settings.
    fn last_list(
        &self,
        world: &World<'_>,
        held: &ServiceManifest,
        name: &ServiceName,
        grants: &Grants,
        files: &mut Files<'_>,
    ) -> Result<(), ComposeError> {
        let empty = Step::empty_path(name);
        let empty = held.files.iter().find(|file| file.path.as_str() == empty);
        match (held.grant_file(name), empty, &held.provides) {
            (Some(list), _, _) if held.grants.as_ref() == Some(grants) => files.keep(list.clone()),
            // Reuse the stored empty list: the template may have been deleted along with the provider.
            (Some(list), Some(empty), _) if grants.is_empty() => files.keep(FileEntry {
                sha256: empty.sha256,
                size: empty.size,
                ..list.clone()
            }),
            (_, _, Some(provider)) => self
                .list(world, provider, name, grants, files)
                .map_err(|error| error.during_removal(name))?,
            (_, _, None) => {}
        }
        Ok(())
    }

    /// Keeps the files that a former provider needs to close its accounts: the grant list, the provider scripts, and
    /// files that are no longer declared, since the load command may be one of them.
    fn last_provision(
        &self,
        world: &World<'_>,
        held: &ServiceManifest,
        name: &ServiceName,
        grants: &Grants,
        files: &mut Files<'_>,
    ) -> Result<(), ComposeError> {
        self.last_list(world, held, name, grants, files)?;
        let parts = Parts::of(name, held, !held.bindings.is_empty());
        let own = parts.own.values().filter(|file| file.install.is_none());
        for file in own {
            if !files.has(&file.path) {
                files.keep(FileEntry::clone(file));
            }
        }
        let provides = [
            Step::Load.path(name),
            Step::Verify.path(name),
            Step::empty_path(name),
        ];
        for file in &held.files {
            if provides.iter().any(|path| file.path.as_str() == path) {
                files.keep(file.clone());
            }
        }
        Ok(())
    }
}

/// Stops kept services from installing at a path that a declared service uses. Otherwise the two files would overwrite
/// each other on every push.
fn resolve_install_conflicts(
    services: &mut BTreeMap<ServiceName, ServiceManifest>,
    is_kept: impl Fn(&ServiceName) -> bool,
) {
    if !services.keys().any(&is_kept) {
        return;
    }
    let (kept, declared): (Vec<_>, Vec<_>) =
        services.iter_mut().partition(|(name, _)| is_kept(name));
    let declared = declared
        .iter()
        .flat_map(|(_, service)| service.files.iter());
    let taken: BTreeSet<&AbsolutePath> =
        declared.filter_map(|file| file.install.as_ref()).collect();
    let is_taken = |file: &FileEntry| file.install.as_ref().is_some_and(|at| taken.contains(at));
    for (_, service) in kept {
        if service.files.iter().any(is_taken) {
            let files = service.files.iter().cloned().map(|mut file| {
                file.install = file.install.filter(|at| !taken.contains(at));
                file
            });
            service.files = files.collect();
        }
    }
}

/// A renamed service stays until its route has left. Its `units` would meanwhile load both configurations of the site.
fn uninstall_replaced_sites(
    world: &World<'_>,
    outline: &Outline,
    node: &NodeName,
    services: &mut BTreeMap<ServiceName, ServiceManifest>,
) {
    for (name, service) in services {
        let is_replaced =
            heirs_after_move(world, name, node).any(|heir| outline.services.contains_key(heir));
        if is_replaced && service.command(name, UNITS_FILE).is_some() {
            let staying = service.files.iter().filter(|file| file.install.is_none());
            service.files = staying.cloned().collect();
        }
    }
}

impl Release {
    /// Like [`Release::of`], for a newly composed manifest that will be stored.
    ///
    /// # Errors
    /// If the manifest exceeds [`Manifest::MAX_BYTES`], since the store could not read it back.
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

// Paths released in 0.1.0.
#[doc(hidden)]
pub use self::MAX_STORED_BYTES as STORED_AT_MOST;

/// Generated services have no `limits`, so a slow machine's `sync_timeout` applies to their steps.
fn extend_generated_limits(
    services: &mut BTreeMap<ServiceName, ServiceManifest>,
    extensions: &crate::mesh::Extensions,
    node: &NodeName,
) {
    use crate::mesh::extensions::{NodeExtensions, is_network_service};
    let timeout = extensions.node(node).sync_timeout;
    if timeout <= NodeExtensions::default().sync_timeout {
        return;
    }
    for (name, ServiceManifest { limits, .. }) in services {
        if is_network_service(name) || extensions.service(name).route.is_some() {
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
