//! Names the owner of each database that a provider did not create, so that none is shared unnoticed.

use crate::compose::World;
use crate::compose::rules::data::writes;
use crate::data::Observations;
use crate::data::tracking::databases;
use crate::kinds::{DatabaseTraits, Owner};
use crate::state::manifest::Grant;
use crate::types::{Finding, FindingKind, ServiceName};

pub(super) fn is_existing(grant: &Grant) -> bool {
    grant.wants.sql().is_some_and(|wants| wants.is_existing())
}

pub(super) fn ownership_notes(
    world: &World<'_>,
    provider: &ServiceName,
    found: &Observations,
) -> Vec<Finding> {
    let own = Owner {
        mesh: &world.mesh.name,
        provider,
    };
    let notes = databases(world, provider)
        .into_iter()
        .filter_map(|(database, grants)| {
            let owner = found.get(&Some(database.clone()))?.owner.as_deref()?;
            note(own, &database, owner, &grants)
        });
    notes.collect()
}

fn note(own: Owner<'_>, database: &str, owner: &str, grants: &[Grant]) -> Option<Finding> {
    let grant = grants.first().filter(|_| owner != own.mark())?;
    if DatabaseTraits::of(Some(database)).is_whole_server {
        let text = format!(
            "{} shares its server with {owner}, so backups and moves leave it out",
            own.provider
        );
        return Some(FindingKind::Data.warning(text).of(own.provider));
    }
    let (consumer, mesh) = (&grant.consumer, own.mesh);
    let subject = format!("database {database} on {}", own.provider);
    let remedy = format!("give {consumer} its own with `database = \"{mesh}_{database}\"`");
    let text = match (owner, grants.iter().any(is_existing)) {
        ("none", true) => return None,
        ("none", false) => {
            format!("no mesh created {subject}: set `existing = true` to use it, or {remedy}")
        }
        (_, true) if !writes(grant) => {
            format!("{consumer} reads {subject}, which belongs to {owner}")
        }
        (_, true) => format!(
            "{consumer} can change and delete the rows of {subject}, which belongs to {owner}: {remedy}"
        ),
        (_, false) if owner.starts_with(&format!("grid.{mesh}.")) => {
            format!(
                "{subject} belongs to {owner}: if that provider was renamed, set `existing = true`; otherwise {remedy}"
            )
        }
        (_, false) => format!("{subject} belongs to {owner}: {remedy}"),
    };
    Some(FindingKind::Access.note(text).of(consumer))
}
