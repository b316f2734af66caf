//! Outside accounts that share the database of a service. They are listed only beside an owner, so they create no database.

use crate::compose::World;
use crate::compose::rules::data::database_of;
use crate::kinds::DatabaseAccess;
use crate::mesh::Mesh;
use crate::provision::Provisions;
use crate::state::manifest::{Grant, Grants};
use crate::types::ServiceName;

/// The grants of the accounts that share a database of `owners`.
pub(super) fn beside(world: &World<'_>, provider: &ServiceName, owners: &Grants) -> Grants {
    let accounts = world.provisions.of(provider);
    let grants = accounts.filter_map(|(consumer, provision)| {
        let shared = shared_database(world.mesh, world.provisions, provider, consumer)?;
        let is_owner = |grant: &&Grant| database_of(grant) == Some(shared.database());
        let generation = provision.newest().generation;
        let grant = Grant {
            consumer: consumer.clone(),
            generation,
            wants: shared.wants(&owners.iter().find(is_owner)?.wants)?,
        };
        provision.is_live(generation).then_some(grant)
    });
    grants.collect()
}

/// The database that an outside account shares. An assigned consumer of that name has its declared options instead.
pub(crate) fn shared_database<'a>(
    mesh: &Mesh,
    provisions: &'a Provisions,
    provider: &ServiceName,
    consumer: &ServiceName,
) -> Option<&'a DatabaseAccess> {
    let shared = provisions.get(provider, consumer)?.shared_database.as_ref();
    shared.filter(|_| mesh.consumption(provider, consumer).is_none())
}

/// Whether an acknowledged `grant` is for a shared database. The account may have had a database of its own before.
pub(crate) fn is_sharing(
    mesh: &Mesh,
    provisions: &Provisions,
    provider: &ServiceName,
    grant: &Grant,
) -> bool {
    shared_database(mesh, provisions, provider, &grant.consumer).is_some()
        && grant.wants.sql().is_some_and(|sql| sql.names_database())
}
