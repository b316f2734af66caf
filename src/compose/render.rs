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
//! commands/<provider>/empty                       the empty grant list, loaded on removal
//! ```

mod kept;
mod lists;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::bundle::{Bundle, Content};
use super::environment;
use super::files::{Files, mode_of};
use super::goes_on::{goes_on, place_on};
use super::manifest::{
    Bound, FORMAT, Grants, Manifest, ServiceManifest, SiteManifest, Step, StepSeconds,
};
use super::other_kind;
use super::services::{Outline, Placed, outline};
use super::shut_out::shut_out;
use super::site;
use super::sources::Sources;
use super::templates::Templates;
use super::{ComposeError, Release, World};
use crate::kinds::{self, Account};
use crate::mesh::{FileContent, FilePath, Node, Service};
use crate::words::{AbsolutePath, Command, Digest, NodeName, ServiceName};

/// The size of the largest file whose content the store keeps.
pub const STORED_AT_MOST: u64 = 64 * 1024;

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
            sources,
        }
    }

    /// Composes one machine.
    ///
    /// # Errors
    /// If a source cannot be read, or a template or value fails to render.
    pub fn compose(&self, world: &World<'_>, node: &NodeName) -> Result<Composition, ComposeError> {
        let mut contents = BTreeMap::new();
        let (release, outline) = self.lay_out(world, node, Some(&mut contents))?;
        Ok(Composition {
            bundle: Bundle {
                digest: release.digest(),
                shut_out: shut_out(world, node, &release),
                manifest: Arc::new(release),
                contents,
                goes_on: goes_on(world, node, !world.machine(node).is_known()),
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
        self.lay_out(world, node, None)
    }

    /// Composes one machine, collecting file contents in `contents` if given.
    fn lay_out(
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
        let outline = outline(world, node);
        let mut services = BTreeMap::new();
        for (name, placed) in &outline.services {
            let mut files = Files {
                service: name,
                entries: Vec::new(),
                contents: contents.as_deref_mut(),
            };
            let manifest = match placed {
                Placed::Kept { grants } => {
                    self.kept(world, node, name, grants.as_ref(), &mut files)?
                }
                Placed::Declared { bindings, grants } => {
                    let Some(service) = world.mesh.services.get(name) else {
                        continue; // an outline declares only what the mesh declares
                    };
                    self.declared(
                        world,
                        declared,
                        service,
                        bindings,
                        grants.as_ref(),
                        &mut files,
                    )?
                }
            };
            services.insert(name.clone(), manifest);
        }
        kept::give_way(&mut services, |name| {
            matches!(outline.services.get(name), Some(Placed::Kept { .. }))
        });
        let site = self.site(world, declared, contents)?;
        let site = site.map(|delivered| {
            services.insert(delivered.service, delivered.manifest);
            delivered.site
        });
        for (name, times) in &world.machine(node).again {
            if let Some(service) = services.get_mut(name) {
                service.again = *times;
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
        let release = Release::composed(manifest)?.with_declared_modes(world.mesh);
        Ok((release, outline))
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
            contents,
        };
        let Some(site) = site::site(world, node, &mut files)? else {
            return Ok(None);
        };
        let service = site::service(signals, node, &name);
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
        let bindings = self.bindings(world, service, bound, files)?;
        self.own_files(world, node, service, &bindings, files)?;
        if let (Some(provides), Some(grants)) = (&service.provides, grants) {
            let provider = &provides.provider;
            other_kind::refuse_list(world, &node.name, &service.name, provider, grants)?;
            self.list(world, provider, &service.name, grants, files)?;
            let empty =
                self.list_bytes(world, &provides.provider, &service.name, &Grants::new())?;
            files.command("empty", empty.content.expose())?;
            let owner = kinds::Owner {
                mesh: &world.mesh.name,
                provider: &service.name,
            };
            let kind = provides.provider.kind();
            let runs = &provides.runs;
            files.command(Step::Load.name(), &runs.of(kind.load(owner)).0)?;
            files.command(Step::Verify.name(), &runs.of(kind.check(owner)).0)?;
        }
        let held = world.machine(&node.name).holds_composed(&service.name);
        let lately = held.filter(|_| service.provides.is_none() && grants.is_some());
        if let (Some(held), Some(grants)) = (lately, grants) {
            self.last_provision(world, held, &service.name, grants, files)?;
        }
        for (step, command) in [
            (Step::Test, &service.test),
            (Step::Apply, &service.apply),
            (Step::Check, &service.check),
            (Step::Remove, &service.remove),
        ] {
            if let Some(command) = command {
                files.command(step.name(), &run_line(command))?;
            }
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
                None => lately.and_then(|held| held.provides.clone()),
            },
            endpoint: match lately {
                Some(held) => held.endpoint.clone(),
                None => place_on(world.mesh, service, &node.name),
            },
            grants: grants.cloned(),
            files: files.take().into(),
            limits: seconds(service.limits),
            again: 0,
            reloads: 0,
        })
    }

    /// Renders a consumer's bindings and environment file.
    fn bindings(
        &self,
        world: &World<'_>,
        service: &Service,
        bound: &BTreeMap<ServiceName, Bound>,
        files: &mut Files<'_>,
    ) -> Result<BTreeMap<ServiceName, kinds::Binding>, ComposeError> {
        let mut all = BTreeMap::new();
        for (provider, bound) in bound {
            let parts = (
                world.mesh.services.get(provider),
                world.mesh.endpoint(provider),
                world
                    .provisions
                    .get(provider, &service.name)
                    .and_then(|provision| provision.get(bound.generation)),
            );
            let (Some(declared), Some(endpoint), Some(credential)) = parts else {
                continue; // rule 2 binds only to an assigned provider and to a generation that is kept
            };
            let Some(provides) = &declared.provides else {
                continue;
            };
            other_kind::refuse_binding(provider, &provides.provider, &service.name, bound)?;
            let account = Account {
                owner: kinds::Owner {
                    mesh: &world.mesh.name,
                    provider,
                },
                consumer: &service.name,
                generation: bound.generation,
                secret: &credential.secret,
                salt: credential.salt,
                wants: &bound.wants,
            };
            let binding = provides
                .provider
                .kind()
                .binding(&endpoint, &account)
                .map_err(|source| files.kind_error(source))?;
            for entry in &binding.entries {
                let path = format!(
                    "services/{}/bindings/{provider}/{}",
                    service.name, entry.name
                );
                let secret = matches!(entry.value, kinds::Value::Secret(_));
                let mode = mode_of(secret, service.owner.as_ref());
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
        let environment = environment::write(&all).map_err(|source| ComposeError::Environment {
            service: service.name.clone(),
            source,
        })?;
        if let Some(text) = environment {
            let path = format!("services/{0}/{0}.env", service.name);
            let mode = mode_of(true, service.owner.as_ref());
            files.add(path, mode, service.owner.as_ref(), text.as_bytes(), None)?;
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
        for file in &service.files {
            let (path, install) = match &file.path {
                FilePath::Release(path) => (format!("services/{}/{path}", service.name), None),
                FilePath::Absolute(path) => (
                    format!("installs/{}{path}", service.name),
                    Some(path.clone()),
                ),
            };
            let owner = file.owner.as_ref().or(service.owner.as_ref());
            let mode = |secret| {
                file.mode
                    .map_or_else(|| mode_of(secret, owner), crate::mesh::FileMode::bits)
            };
            match &file.content {
                FileContent::Inline(text) => {
                    files.add(path, mode(false), owner, text.as_bytes(), install)?;
                }
                FileContent::Template(template) => {
                    let secrets = world.mesh.secrets.keys().cloned().collect();
                    let rendered = self
                        .templates
                        .render(template.as_str(), secrets, node, service, bindings)
                        .map_err(|source| ComposeError::Template {
                            service: service.name.clone(),
                            source: Box::new(source),
                        })?;
                    let mode = mode(rendered.holds_secret);
                    files.add(path, mode, owner, rendered.text.as_bytes(), install)?;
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
                    files.push(path, mode(false), owner, (digest, size), content, install)?;
                }
            }
        }
        Ok(())
    }
}

fn run_line(command: &Command) -> String {
    format!("exec {}\n", command.to_shell())
}

fn seconds(limits: crate::mesh::Limits) -> StepSeconds {
    StepSeconds {
        test: limits.test.as_secs(),
        load: limits.load.as_secs(),
        apply: limits.apply.as_secs(),
        check: limits.check.as_secs(),
        remove: limits.remove.as_secs(),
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
