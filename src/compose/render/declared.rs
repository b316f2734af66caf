//! Renders a service from the declaration: its bindings, its own files and its provider scripts.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::connection::{self, binding};
use super::{Composer, serving};
use crate::compose::application::enforces_tls;
use crate::compose::files::{Files, locate, owner_of, seconds};
use crate::compose::rules::provider_departure::account_endpoint;
use crate::compose::rules::{kind_change, singletons};
use crate::compose::{ComposeError, World};
use crate::kinds;
use crate::mesh::{FileContent, Limits, Node, Service};
use crate::provision::secrets;
use crate::state::bundle::Content;
use crate::state::manifest::{Bound, Grants, ServiceManifest, Step, default_mode};
use crate::state::step_inputs::restart_causes;
use crate::state::steps::{CALLEE_MARKER, PRIVATE_MARKER, SETTINGS_FILE};
use crate::types::ServiceName;

impl Composer {
    /// A surplus scheduler leaves only when the service restarts anyway, since an upgrade of grid must restart nothing.
    pub(super) fn declared(
        &self,
        world: &World<'_>,
        node: &Node,
        service: &Service,
        bound: &BTreeMap<ServiceName, Bound>,
        grants: Option<&Grants>,
        files: &mut Files<'_>,
    ) -> Result<ServiceManifest, ComposeError> {
        let name = &service.name;
        let surplus = singletons::surplus(world, service, &node.name);
        let held = world.machine(&node.name).holds(name);
        if let Some(held) = held.filter(|_| !surplus.is_empty()) {
            let as_deployed = Service {
                everywhere: &service.everywhere | &surplus,
                ..service.clone()
            };
            let mut trial = Files::new(name, None);
            trial.entries.clone_from(&files.entries);
            trial.serving = Arc::clone(&files.serving);
            let mut new = self.manifest(world, node, &as_deployed, bound, grants, &mut trial)?;
            new.again = held.again;
            if restart_causes(name, held, &new).is_none() {
                return self.manifest(world, node, &as_deployed, bound, grants, files);
            }
        }
        self.manifest(world, node, service, bound, grants, files)
    }

    fn manifest(
        &self,
        world: &World<'_>,
        node: &Node,
        service: &Service,
        bound: &BTreeMap<ServiceName, Bound>,
        grants: Option<&Grants>,
        files: &mut Files<'_>,
    ) -> Result<ServiceManifest, ComposeError> {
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
            connection.endpoint = service.admin_endpoint(connection.endpoint);
            connection.has_generated_rules = enforces_tls(service);
            let [load, check] = kind.scripts(owner, &connection);
            files.command(Step::Load.name(), &service.load_script(load))?;
            files.command(Step::Verify.name(), &service.admin_script(check))?;
            if let Some(script) = provider.settings_script(owner, &connection) {
                files.command(SETTINGS_FILE, &service.admin_script(script))?;
            }
        }
        if let Some(is_private) = service.is_private {
            files.command(&format!("{PRIVATE_MARKER}{is_private}"), "")?;
        }
        serving::add_markers(files)?;
        files.data_rules(service)?;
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
                Some(provides) => Some(provides.provider.clone()),
                None => former_provider.and_then(|held| held.provides.clone()),
            },
            endpoint: match former_provider {
                Some(held) => held.endpoint.clone(),
                None => account_endpoint(world.mesh, service, &node.name),
            },
            grants: grants.cloned(),
            files: files.take().into(),
            limits: seconds(Limits {
                test: service.limits.test.max(service.min_test_timeout),
                ..service.limits
            }),
            ..ServiceManifest::default()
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
        let has_user = service.application.user.is_some();
        let serving = Arc::clone(&files.serving);
        for file in &service.files {
            let (path, install) = locate(&service.name, &file.path);
            let owner = file.owner.as_ref().or(service.owner.as_ref());
            let mode = |secret| {
                file.mode
                    .map_or_else(|| default_mode(secret, owner), crate::mesh::FileMode::bits)
            };
            let owner = |mode| owner_of(file, service, has_user, mode);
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
}
