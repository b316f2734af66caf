//! Renders the version of a service that rule 6 selects.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};

use super::Composer;
use crate::compose::application::Context;
use crate::compose::files::{Files, locate};
use crate::compose::rules::leaders;
use crate::compose::rules::rollouts::{Goals, Selected, select};
use crate::compose::rules::services::{Outline, Placed};
use crate::compose::schedule::Restriction;
use crate::compose::serving::Serving;
use crate::compose::templates::Templates;
use crate::compose::versions::Restored;
use crate::compose::{ComposeError, World};
use crate::mesh::application::Application;
use crate::mesh::{FileContent, Mesh, Node, Service};
use crate::state::manifest::{Bound, Grants, ServiceManifest};
use crate::state::steps::LEADER_MARKER;
use crate::state::version::Version;
use crate::types::{Digest, NodeName, ServiceName};

/// The renderers of the stored versions in use, by service and version.
pub(super) type VersionRenderers =
    Mutex<BTreeMap<(ServiceName, Digest), Result<Arc<VersionRenderer>, ComposeError>>>;

/// A stored version, and a composer with its templates and variables.
#[derive(Debug)]
pub(super) struct VersionRenderer {
    composer: Composer,
    restored: Restored,
}

impl VersionRenderer {
    fn render(
        &self,
        world: &World<'_>,
        node: &Node,
        bound: &BTreeMap<ServiceName, Bound>,
        grants: Option<&Grants>,
        files: &mut Files<'_>,
    ) -> Result<ServiceManifest, ComposeError> {
        for file in &self.restored.stored_files {
            files.keep(file.clone());
        }
        self.composer
            .declared(world, node, &self.restored.service, bound, grants, files)
    }
}

impl Composer {
    /// The goals for rules 6 and 7. A service with an unreadable source has none, and rendering it reports the error.
    pub(crate) fn goals<'w>(&self, world: &'w World<'_>) -> &'w Goals {
        world.goals.get_or_init(|| {
            leaders::goals(world, &self.policies, &|service| {
                let stored = world.deployments.services.get(&service.name);
                self.versions
                    .get((world.mesh, &world.deployments.images), service, stored)
                    .ok()
            })
        })
    }

    /// Renders the version of `service` that rule 6, 13 or 14 selects for `node`.
    pub(super) fn selected_version(
        &self,
        world: &World<'_>,
        node: &Node,
        service: &Service,
        bound: &BTreeMap<ServiceName, Bound>,
        grants: Option<&Grants>,
        files: &mut Files<'_>,
    ) -> Result<ServiceManifest, ComposeError> {
        let name = &service.name;
        for leader in world.mesh.leaders(name) {
            if world.is_assigned(leader, &node.name) {
                files.command(&format!("{LEADER_MARKER}{leader}"), "")?;
            }
        }
        if let Some(Restriction::HeldVersion(version)) = world.restriction(name, &node.name) {
            let held = world.machine(&node.name).holds(name);
            let is_marked = match held {
                Some(held) => held.command(name, Version::MARKER).is_some(),
                None => self.policies.contains_key(name),
            };
            if is_marked {
                add_policy_files(world.mesh, version, files)?;
            }
            let renderer = self.renderer(world.mesh, service, version)?;
            return renderer.render(world, node, bound, grants, files);
        }
        let mut stored = self.versions.pinned.get(name);
        if let Some(goal) = self.goals(world).get(name)
            && let Some(Selected { version, is_marked }) = select(world, goal, service, &node.name)
        {
            if is_marked {
                add_policy_files(world.mesh, version, files)?;
            }
            if version.id != goal.declared.id {
                stored = Some(version);
            }
        }
        match stored {
            Some(version) => {
                let renderer = self.renderer(world.mesh, service, version)?;
                renderer.render(world, node, bound, grants, files)
            }
            None => self.declared(world, node, service, bound, grants, files),
        }
    }

    /// The version that [`Self::selected_version`] renders. `None` if the service stays as it is, or has unreadable sources.
    pub(crate) fn version_on(
        &self,
        world: &World<'_>,
        service: &Service,
        node: &NodeName,
    ) -> Option<Arc<Version>> {
        match world.restriction(&service.name, node) {
            Some(Restriction::HeldVersion(version)) => return Some(Arc::clone(version)),
            Some(Restriction::Frozen) => return None,
            None => {}
        }
        if let Some(goal) = self.goals(world).get(&service.name) {
            return select(world, goal, service, node).map(|found| Arc::clone(found.version));
        }
        let declaration = (world.mesh, &world.deployments.images);
        self.versions.get(declaration, service, None).ok()
    }

    /// The version of each service that `outline` renders.
    pub(super) fn rendered_versions(
        &self,
        world: &World<'_>,
        node: &NodeName,
        outline: &Outline,
    ) -> BTreeMap<ServiceName, Arc<Version>> {
        let mut versions = BTreeMap::new();
        for (name, placed) in &outline.services {
            if matches!(placed, Placed::Declared { .. })
                && let Some(service) = world.mesh.services.get(name)
                && let Some(version) = self.version_on(world, service, node)
            {
                versions.insert(name.clone(), version);
            }
        }
        versions
    }

    /// Renders `version` with the accounts that `node` has acknowledged. The result lacks
    /// the files of a deploy policy.
    pub(crate) fn with_acknowledged_accounts(
        &self,
        world: &World<'_>,
        node: &NodeName,
        service: &Service,
        version: &Arc<Version>,
    ) -> Result<ServiceManifest, ComposeError> {
        let held = world.machine(node).holds_composed(&service.name);
        let (node, held) = (world.mesh.nodes.get(node).zip(held))
            .ok_or_else(|| ComposeError::NoNode(node.clone()))?;
        let mut files = Files::new(&service.name, None);
        files.serving = Serving::of(world);
        let renderer = self.renderer(world.mesh, service, version)?;
        renderer.render(
            world,
            node,
            &held.bindings,
            held.grants.as_ref(),
            &mut files,
        )
    }

    fn renderer(
        &self,
        mesh: &Mesh,
        service: &Service,
        version: &Arc<Version>,
    ) -> Result<Arc<VersionRenderer>, ComposeError> {
        let mut cache = self
            .renderers
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        let restore = || {
            let restored = Restored::new(mesh, service, version, &self.sources)?;
            let composer = Self::with_templates(
                mesh,
                Templates::of_version(mesh, &restored),
                Arc::clone(&restored.sources),
            );
            Ok(Arc::new(VersionRenderer { composer, restored }))
        };
        cache
            .entry((service.name.clone(), version.id))
            .or_insert_with(restore)
            .clone()
    }

    /// The release paths of the templated files of `service`, if any of its templates mentions `mesh`.
    pub(crate) fn rendered_from_mesh(&self, mesh: &Mesh, service: &Service) -> BTreeSet<String> {
        let version = self.versions.captured(mesh, service);
        let reads_mesh = version
            .is_ok_and(|version| version.templates.values().any(|text| text.contains("mesh")));
        let files = service.files.iter();
        let templated =
            files.filter(|file| reads_mesh && matches!(file.content, FileContent::Template(_)));
        templated
            .map(|file| locate(&service.name, &file.path).0)
            .collect()
    }

    /// The services that get an earlier version on `node`.
    pub(super) fn rolled_back(&self, world: &World<'_>, node: &NodeName) -> Vec<ServiceName> {
        let earlier = |service: &Service| {
            let goal = self.goals(world).get(&service.name)?;
            let stored = world.deployments.services.get(&service.name)?;
            let id = select(world, goal, service, node)?.version.id;
            // A rollback may also lead to the declared version.
            let is_returning = stored.stable == Some(id) && !stored.is_complete;
            (id != goal.declared.id || is_returning).then(|| service.name.clone())
        };
        world.services_on(node).filter_map(earlier).collect()
    }

    /// The services whose migration runs on `node`, with the timeout in seconds.
    pub(super) fn migrations(
        &self,
        world: &World<'_>,
        node: &NodeName,
        outline: &Outline,
    ) -> BTreeMap<ServiceName, u64> {
        let timeout = |(name, placed): (&ServiceName, &Placed)| {
            let wave = world.schedule?.waves.get(name)?;
            let policy = self.goals(world).get(name)?.policy.as_ref()?;
            let runs = wave.migrates
                && wave.nodes.contains(node)
                && world.restriction(name, node).is_none()
                && matches!(placed, Placed::Declared { .. });
            runs.then(|| (name.clone(), policy.migrate_timeout.as_secs()))
        };
        outline.services.iter().filter_map(timeout).collect()
    }
}

/// Adds the version marker and the migration script.
fn add_policy_files(
    mesh: &Mesh,
    version: &Version,
    files: &mut Files<'_>,
) -> Result<(), ComposeError> {
    files.command(Version::MARKER, &version.id.to_string())?;
    let Some(command) = &version.definition.migrate else {
        return Ok(());
    };
    let none = Application::default();
    let context = Context {
        service: files.service,
        application: match &version.definition.application {
            Some(application) => application,
            None => &none,
        },
        is_consumer: !version.definition.consumes.is_empty(),
        redirects_bindings: false,
    }
    .before_switch(mesh);
    if context.is_active() || context.redirects_bindings {
        return files.command(Version::MIGRATE, &context.command(command));
    }
    let environment = if version.definition.consumes.is_empty() {
        String::new()
    } else {
        format!("set -a\n[ ! -f {0}.env ] || . ./{0}.env\n", files.service)
    };
    files.command(
        Version::MIGRATE,
        &format!("{environment}exec {}\n", command.to_shell()),
    )
}
