//! Renders the grant list of a declared, kept or former provider.

use super::{Composer, admin_password};
use crate::compose::files::Files;
use crate::compose::parts::Parts;
use crate::compose::sources::list_template;
use crate::compose::{ComposeError, World};
use crate::kinds::{self, Account, Provider};
use crate::state::manifest::{FileEntry, Grants, ServiceManifest, Step};
use crate::types::ServiceName;

impl Composer {
    /// Adds a provider's grant list file.
    pub(super) fn list(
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
    pub(super) fn list_bytes(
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

    /// Renders `grants` with the provider's last acknowledged settings.
    pub(super) fn last_list(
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
