//! Compares the version that migrated a backup's data with the deployed version. No I/O.
//!
//! A restore only records a mismatch, and never causes a migration. The record ends when a migration runs.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;

use super::inventory::{Dataset, Inventory};
use crate::compose::rules::migrations::migrates_files;
use crate::mesh::Service;
use crate::state::data::{RestoredSchema, SchemaVersion};
use crate::state::deployment::Deployment;
use crate::state::version::Version;
use crate::types::{Digest, ServiceName};

/// The version whose migration ran last, if the service has migrations.
fn migrated_version(deployment: &Deployment) -> Option<SchemaVersion> {
    let (id, push) = match (deployment.is_migrated, deployment.rollback) {
        (true, Some(rollback)) => (deployment.target, rollback.to),
        (true, None) => (deployment.target, deployment.since),
        (false, _) => (deployment.stable?, deployment.since.saturating_sub(1)),
    };
    let version = deployment.versions.get(&id)?;
    version.definition.migrate.as_ref()?;
    Some(SchemaVersion {
        id,
        code: code_digest(version)?,
        push: Some(push),
    })
}

fn code_digest(version: &Version) -> Option<Digest> {
    let definition = &version.definition;
    let files: Vec<_> = definition.files.iter().map(|file| &file.content).collect();
    let image = definition
        .application
        .as_ref()
        .and_then(|application| Some(application.image.as_ref()?.code()));
    let code = serde_json::to_vec(&(files, &version.templates, &definition.migrate, image)).ok()?;
    Some(Digest::of(&code))
}

/// The services whose migrations apply to a dataset of `service`. Those of a service with a database do not apply to
/// its files.
pub(super) fn migrators(service: &Service, dataset: &Dataset) -> BTreeSet<ServiceName> {
    match dataset.item.database() {
        Some(_) if dataset.has_writers => dataset.consumers.clone(),
        None if migrates_files(service) => BTreeSet::from([service.name.clone()]),
        _ => BTreeSet::new(),
    }
}

/// The versions that migrated the live data. `None` stands for an unknown, earlier one.
pub(super) fn live_versions(
    inventory: &Inventory<'_>,
    migrators: BTreeSet<ServiceName>,
) -> BTreeMap<ServiceName, Option<SchemaVersion>> {
    let version = |name: &ServiceName| match inventory.records.restored_schemas.get(name) {
        Some(restored) => Some(restored.version),
        None => migrated_version(inventory.state.deployments.services.get(name)?).map(Some),
    };
    migrators
        .iter()
        .filter_map(|name| Some((name.clone(), version(name)?)))
        .collect()
}

/// The relation of an archive to the mesh that restores it.
#[derive(Debug, Clone, Copy)]
pub(super) struct Origin {
    pub time: Timestamp,
    pub is_same_environment: bool,
    /// The first push that started after the backup.
    pub next_push: Option<u64>,
}

impl Origin {
    /// The record for restoring data of the `archived` version, unless that is the deployed one.
    pub fn compare(
        self,
        archived: Option<&Option<SchemaVersion>>,
        deployment: &Deployment,
    ) -> Option<RestoredSchema> {
        let deployed = migrated_version(deployment)?;
        let is_match = match archived {
            Some(Some(archived)) if self.is_same_environment && archived.push.is_some() => {
                archived.id == deployed.id
            }
            Some(Some(archived)) => archived.code == deployed.code,
            Some(None) => false,
            // The archive names no version, as those of grid 0.1.2 do not.
            None => {
                !self.is_same_environment
                    || self.next_push.is_none_or(|next| deployed.push < Some(next))
            }
        };
        let version = archived.copied().flatten().map(|archived| SchemaVersion {
            push: archived.push.filter(|_| self.is_same_environment),
            ..archived
        });
        let last_push = match archived {
            Some(_) => version.and_then(|version| version.push),
            None => self.next_push.map(|next| next.saturating_sub(1)),
        };
        (!is_match).then_some(RestoredSchema {
            backup: self.time,
            version,
            last_push,
            is_snapshot: false,
        })
    }
}

/// The push since which the data has had the last migration of a service.
pub(crate) fn migration_push(deployment: &Deployment) -> Option<u64> {
    migrated_version(deployment)?.push
}

/// The record for data that has returned to the end of `push`, unless the last migration ran before then.
pub(crate) fn after_snapshot(
    deployment: &Deployment,
    push: u64,
    now: Timestamp,
) -> Option<RestoredSchema> {
    (migration_push(deployment)? > push).then_some(RestoredSchema {
        backup: now,
        version: None,
        last_push: Some(push),
        is_snapshot: true,
    })
}

/// Whether the service may need a migration that the restored data lacks.
pub(super) fn is_mismatched(restored: &RestoredSchema, deployment: &Deployment) -> bool {
    let Some(deployed) = migrated_version(deployment) else {
        return false;
    };
    let is_match = |version: SchemaVersion| match version.push {
        Some(_) => version.id == deployed.id || version.id == deployment.target,
        None => version.code == deployed.code,
    };
    // Any rollback leaves the schema ahead of the code.
    let is_rolled_back = deployment.rollback.is_some() && deployed.push <= restored.last_push;
    !restored.version.is_some_and(is_match) && !is_rolled_back
}
