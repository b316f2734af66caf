//! Makes a retained version the target of a service. The next push delivers it.

use std::sync::Arc;

use camino::Utf8PathBuf;

use super::versions::{Catalog, CatalogEntry, store_files};
use crate::compose::render::MAX_STORED_BYTES;
use crate::compose::rules::rollouts::missing_provider;
use crate::compose::sources::{SourceError, Sources};
use crate::compose::{ComposeError, Composer};
use crate::mesh::{Mesh, Service};
use crate::state::deployment::{Deployment, DeploymentUpdate, Rollback};
use crate::state::version::Version;
use crate::store::{Change, Store, StoreError};
use crate::types::ServiceName;

/// Why a rollback was refused.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RollbackError {
    /// A store operation failed.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The declared version cannot be read.
    #[error(transparent)]
    Source(#[from] SourceError),
    /// The version does not render with the current declaration.
    #[error(transparent)]
    Compose(Box<ComposeError>),
    /// The requested version is not retained.
    #[error("{}", describe_missing(*.push, .kept))]
    NotKept {
        /// The requested push, if any.
        push: Option<u64>,
        /// The pushes whose versions are retained.
        kept: Vec<u64>,
    },
    /// The version needs a provider that the service no longer consumes.
    #[error("that version needs {0}, which is no longer in `consumes`")]
    MissingProvider(ServiceName),
    /// A file of the version is neither in the store nor in the checkout.
    #[error(
        "that version's {0} was too large to keep, and the checkout no longer has the same file"
    )]
    MissingFile(Utf8PathBuf),
}

fn describe_missing(push: Option<u64>, kept: &[u64]) -> String {
    let missing = match push {
        Some(push) => format!("no version from push {push} is kept"),
        None => "no earlier version is kept".to_owned(),
    };
    let kept: Vec<String> = kept.iter().map(u64::to_string).collect();
    match kept.as_slice() {
        [] => missing,
        [only] => format!("{missing}; the only version is from push {only}"),
        _ => format!(
            "{missing}; the kept versions are from pushes {}",
            kept.join(", ")
        ),
    }
}

/// Rolls `service` back to its version at push `to`, or else to the one before the version last pushed. The rollback
/// stays in force until the declared version changes. The caller must hold the mesh lock.
///
/// # Errors
/// See [`RollbackError`]. The service's target is then unchanged.
pub fn roll_back(
    mesh: &Mesh,
    service: &Service,
    to: Option<u64>,
    store: &mut dyn Store,
    sources: &Arc<dyn Sources>,
) -> Result<(), RollbackError> {
    let name = &service.name;
    let mut state = store.load()?;
    let next_push = state.push.saturating_add(1);
    let mut catalog = Catalog::load(store, &state)?;
    let stored = state.deployments.services.get(name);
    let entries = catalog.entries(name);
    let not_kept = || RollbackError::NotKept {
        push: to,
        kept: entries.iter().map(|entry| entry.since).collect(),
    };
    let entry = match to {
        Some(push) => entries
            .iter()
            .rfind(|entry| (entry.since..entry.until.unwrap_or(next_push)).contains(&push)),
        None => previous(entries, stored),
    };
    let entry = entry.ok_or_else(not_kept)?;
    let (id, version) = Catalog::versions(store, [entry])?
        .pop_first()
        .ok_or_else(not_kept)?;
    check_available(&version, service, sources.as_ref())?;

    let composer = Composer::new(mesh, Arc::clone(sources));
    let has_policy = sources.policies().contains_key(name);
    let mut next = Deployment {
        stable: Some(id),
        is_migrated: true,
        ..Deployment::start(Arc::new(version), next_push, stored)
    };
    if !has_policy {
        next.unmarked = Some(id);
    }
    let mut changes = Vec::new();
    let declared = composer.versions.get(mesh, service, Some(&next))?;
    if !next.versions.contains_key(&declared.id) {
        let known: Vec<&Version> = next.versions.values().map(Arc::as_ref).collect();
        let kept = store_files(
            store,
            sources.as_ref(),
            &declared,
            &known,
            has_policy,
            &mut changes,
        )?;
        next.versions.insert(declared.id, Arc::new(kept));
    }
    let since = entry.since;
    next.rollback = (declared.id != id).then_some(Rollback {
        to: since,
        declared: declared.id,
    });
    catalog.undo_after(name, id, since);
    catalog.supersede(name, id, next_push);
    let update = DeploymentUpdate {
        services: [(name.clone(), Some(next))].into(),
        catalog: catalog.save(&mut changes),
    };

    state.deployments.apply(&update);
    let world = state.world(mesh);
    for node in &service.nodes {
        composer
            .release(&world, node)
            .map_err(|error| RollbackError::Compose(Box::new(error)))?;
    }
    changes.push(Change::Deployments(update));
    Ok(store.commit(&changes)?)
}

/// The newest entry before the version that was last pushed, except those that a rollback undid.
fn previous<'a>(
    entries: &'a [CatalogEntry],
    stored: Option<&Deployment>,
) -> Option<&'a CatalogEntry> {
    let current = entries.last().filter(|entry| entry.until.is_none());
    let last_pushed = stored
        .map(|stored| stored.target)
        .or(current.map(|entry| entry.id));
    let before = stored
        .and_then(|stored| stored.rollback)
        .map_or(u64::MAX, |rollback| rollback.to);
    entries
        .iter()
        .rfind(|entry| !entry.is_undone && entry.since < before && Some(entry.id) != last_pushed)
}

fn check_available(
    version: &Version,
    service: &Service,
    sources: &dyn Sources,
) -> Result<(), RollbackError> {
    if let Some(provider) = missing_provider(version, service) {
        return Err(RollbackError::MissingProvider(provider.clone()));
    }
    for (path, digest, size) in version.sources() {
        let is_stored = size <= MAX_STORED_BYTES || version.large_files.contains_key(&digest);
        if !is_stored && !sources.file(path).is_ok_and(|file| file.digest == digest) {
            return Err(RollbackError::MissingFile(path.to_owned()));
        }
    }
    Ok(())
}
