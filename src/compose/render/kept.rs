//! What stays on a machine as it was last acknowledged: a service that waits or leaves, and what a provider that provides no more
//! needs to close its accounts.

use std::collections::{BTreeMap, BTreeSet};

use super::{Composer, seconds};
use crate::compose::files::Files;
use crate::compose::manifest::{FileEntry, Grants, ServiceManifest, Step};
use crate::compose::parts::Parts;
use crate::compose::{ComposeError, FileList, World};
use crate::words::{AbsolutePath, NodeName, ServiceName};

/// Stops kept services from installing at a path that a declared service uses. Otherwise the two files would overwrite
/// each other on every push.
pub(super) fn give_way(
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

impl Composer {
    /// Copies a service from the last acknowledged release, updating only its grant list.
    pub(super) fn kept(
        &self,
        world: &World<'_>,
        node: &NodeName,
        name: &ServiceName,
        grants: Option<&Grants>,
        files: &mut Files<'_>,
    ) -> Result<ServiceManifest, ComposeError> {
        let Some(held) = world.machine(node).holds_composed(name) else {
            return Ok(ServiceManifest {
                bindings: BTreeMap::new(),
                unwaited: BTreeSet::new(),
                provides: None,
                endpoint: None,
                grants: None,
                files: FileList::default(),
                limits: seconds(crate::mesh::Limits::default()),
                again: 0,
                reloads: 0,
            });
        };
        let list = held.grant_file(name);
        let others = held.files.iter().filter(|file| Some(*file) != list);
        others.for_each(|file| files.keep(file.clone()));
        if let Some(grants) = grants {
            self.last_list(world, held, name, grants, files)?;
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
                .map_err(|error| error.while_it_leaves(name))?,
            (_, _, None) => {}
        }
        Ok(())
    }

    /// Keeps the files that a former provider needs to close its accounts: the grant list, the provider scripts, and
    /// files that are no longer declared, since the load command may be one of them.
    pub(super) fn last_provision(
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
