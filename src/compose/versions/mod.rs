//! Captures the declared version of a service, and renders stored versions.

mod capture;
mod restore;
mod template_inputs;
mod variables;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use self::restore::Restored;
use super::files::Files;
use super::rules::rollouts::{Goal, Goals, Selected, select};
use super::rules::services::{Outline, Placed};
use super::sources::SourceError;
use super::{ComposeError, Composer, World};
use crate::mesh::{Mesh, Node, Service};
use crate::state::deployment::Deployment;
use crate::state::manifest::{Bound, Grants, ServiceManifest};
use crate::state::version::Version;
use crate::types::{Digest, NodeName, ServiceName};

type Cache<K, V, E> = Mutex<BTreeMap<K, Result<Arc<V>, E>>>;

/// The versions that a composer has captured or restored.
#[derive(Debug, Default)]
pub(super) struct VersionCache {
    captured: Cache<ServiceName, Version, SourceError>,
    restored: Cache<(ServiceName, Digest), Restored, ComposeError>,
}

impl Composer {
    /// The declared version of `service`, or its equivalent among the `stored` versions.
    pub(crate) fn declared_version(
        &self,
        mesh: &Mesh,
        service: &Service,
        stored: Option<&Deployment>,
    ) -> Result<Arc<Version>, SourceError> {
        let mut cache = self
            .versions
            .captured
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        let capture = || capture::capture(mesh, service, &self.sources).map(Arc::new);
        let captured = cache
            .entry(service.name.clone())
            .or_insert_with(capture)
            .clone()?;
        let mut known = stored.into_iter().flat_map(|stored| {
            let last = stored.versions.get(&stored.declared());
            last.into_iter().chain(stored.versions.values())
        });
        let equivalent = known.find(|known| self.is_equivalent(mesh, service, known, &captured));
        Ok(equivalent.cloned().unwrap_or(captured))
    }

    /// Whether `stored` renders like `declared`. Their ids differ if the service has gained or lost machines.
    pub(crate) fn is_equivalent(
        &self,
        mesh: &Mesh,
        service: &Service,
        stored: &Version,
        declared: &Version,
    ) -> bool {
        let mut templates = stored.templates.iter();
        stored.id == declared.id
            || (stored.definition == declared.definition
                && templates.all(|(path, text)| {
                    declared
                        .templates
                        .get(path)
                        .is_none_or(|other| other == text)
                })
                && variables::are_current(stored, mesh, service, &self.sources.variables()))
    }

    /// The goals for rule 6. A service with an unreadable source has none, and rendering it reports the error.
    pub(crate) fn goals<'w>(&self, world: &'w World<'_>) -> &'w Goals {
        world.goals.get_or_init(|| {
            let (policies, stored) = (self.sources.policies(), &world.deployments.services);
            let rolled_back = stored.keys().filter(|name| !policies.contains_key(*name));
            let goal = |name: &ServiceName| {
                let service = world.mesh.services.get(name)?;
                let declared = self
                    .declared_version(world.mesh, service, stored.get(name))
                    .ok()?;
                Some((
                    name.clone(),
                    Goal::new(declared, policies.get(name).cloned(), stored.get(name)),
                ))
            };
            policies
                .keys()
                .chain(rolled_back)
                .filter_map(goal)
                .collect()
        })
    }

    /// Renders the version of `service` that rule 6 selects for `node`.
    pub(super) fn selected_version(
        &self,
        world: &World<'_>,
        node: &Node,
        service: &Service,
        bound: &BTreeMap<ServiceName, Bound>,
        grants: Option<&Grants>,
        files: &mut Files<'_>,
    ) -> Result<ServiceManifest, ComposeError> {
        if let Some(goal) = self.goals(world).get(&service.name)
            && let Some(Selected { version, is_marked }) = select(world, goal, service, &node.name)
        {
            if is_marked {
                add_policy_files(version, files)?;
            }
            if version.id != goal.declared.id {
                let restored = self.restored(world.mesh, service, version)?;
                restored
                    .stored_files
                    .iter()
                    .for_each(|file| files.keep(file.clone()));
                return restored.composer.declared(
                    world,
                    node,
                    &restored.service,
                    bound,
                    grants,
                    files,
                );
            }
        }
        self.declared(world, node, service, bound, grants, files)
    }

    fn restored(
        &self,
        mesh: &Mesh,
        service: &Service,
        version: &Arc<Version>,
    ) -> Result<Arc<Restored>, ComposeError> {
        let mut cache = self
            .versions
            .restored
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        let restore = || Restored::new(mesh, service, version, &self.sources).map(Arc::new);
        cache
            .entry((service.name.clone(), version.id))
            .or_insert_with(restore)
            .clone()
    }

    /// The services whose migration runs on `node`, with the timeout in seconds.
    pub(super) fn migrations(
        &self,
        world: &World<'_>,
        node: &NodeName,
        outline: &Outline,
    ) -> BTreeMap<ServiceName, u64> {
        let timeout = |(name, placed): (&ServiceName, &Placed)| {
            let wave = world.waves?.get(name)?;
            let policy = self.goals(world).get(name)?.policy.as_ref()?;
            let runs = wave.migrates
                && wave.nodes.contains(node)
                && matches!(placed, Placed::Declared { .. });
            runs.then(|| (name.clone(), policy.migrate_timeout.as_secs()))
        };
        outline.services.iter().filter_map(timeout).collect()
    }
}

/// Adds the version marker and the migration script.
fn add_policy_files(version: &Version, files: &mut Files<'_>) -> Result<(), ComposeError> {
    files.command(Version::MARKER, &version.id.to_string())?;
    let Some(command) = &version.definition.migrate else {
        return Ok(());
    };
    let environment = match version.definition.consumes.is_empty() {
        true => String::new(),
        false => format!("set -a\n[ ! -f {0}.env ] || . ./{0}.env\n", files.service),
    };
    files.command(
        Version::MIGRATE,
        &format!("{environment}exec {}\n", command.to_shell()),
    )
}
