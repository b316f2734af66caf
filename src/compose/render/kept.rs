//! Renders a service that stays as its machine acknowledged it, and withdraws the installed files that others replace.

use std::collections::{BTreeMap, BTreeSet};

use super::Composer;
use crate::compose::files::{Files, seconds};
use crate::compose::rules::predecessors::heirs_after_move;
use crate::compose::rules::services::Outline;
use crate::compose::web::maintenance::{self, depends_on_maintenance};
use crate::compose::{ComposeError, World};
use crate::mesh::Limits;
use crate::state::manifest::{FileEntry, Grants, ServiceManifest};
use crate::state::steps::UNITS_FILE;
use crate::types::{AbsolutePath, NodeName, ServiceName};

impl Composer {
    /// Copies a service from the last acknowledged release, updating only its grant list, or a route's maintenance.
    pub(in crate::compose) fn kept(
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
                limits: seconds(Limits::default()),
                ..ServiceManifest::default()
            });
        };
        let list = held.grant_file(name);
        let others = held.files.iter().filter(|file| Some(*file) != list);
        if let Some(backend) = maintenance::service_of_kept_route(world, node, (name, held)) {
            let is_replaced = |file: &FileEntry| {
                let name = file.path.as_str().rsplit('/').next();
                name.is_some_and(depends_on_maintenance)
            };
            let others = others.filter(|file| !is_replaced(file));
            others.for_each(|file| files.keep(file.clone()));
            maintenance::add_files(world, &backend, files)?;
        } else {
            others.for_each(|file| files.keep(file.clone()));
        }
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
            former_inputs: held.former_inputs,
            ..ServiceManifest::default()
        })
    }
}

/// Stops kept services from installing at a path that a declared service uses. Otherwise the two files would overwrite
/// each other on every push.
pub(super) fn resolve_install_conflicts(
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
pub(super) fn uninstall_replaced_sites(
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
