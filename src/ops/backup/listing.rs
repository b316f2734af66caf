//! `grid backup --list`. It reads no archive, and so needs neither the store nor an identity.

use std::path::{Path, PathBuf};

use jiff::Timestamp;

use super::directory::BackupDirectory;
use super::storage::Storage;
use super::uploads;
use crate::data::{DataError, Result};
use crate::mesh::Loaded;
use crate::types::{NodeName, ServiceName};

/// An archive that a machine has uploaded, or a directory of `grid backup --all`.
#[derive(Debug, serde::Serialize, schemars::JsonSchema)]
pub(crate) struct ListedBackup {
    /// The path or URL, which `grid restore` takes.
    pub path: PathBuf,
    /// The start of the backup.
    #[schemars(with = "String")]
    pub time: Timestamp,
    /// The size.
    pub bytes: u64,
    /// False for a manual backup that failed, or that is still running.
    pub complete: bool,
    /// The service of a scheduled backup. A manual one has all services.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub service: Option<ServiceName>,
    /// The machine of a scheduled backup.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node: Option<NodeName>,
}

/// The backups of this mesh and environment at `place`, oldest first.
pub(crate) fn list(storage: &Storage, place: &Path, loaded: &Loaded) -> Result<Vec<ListedBackup>> {
    let mut listed = Vec::new();
    for directory in BackupDirectory::all(storage, place, loaded)? {
        let files = storage.descendants(&directory.path, 1);
        let files = files.map_err(DataError::file("read", &directory.path))?;
        listed.push(ListedBackup {
            time: directory.index.time,
            bytes: files.iter().map(|(_, bytes, _)| bytes).sum(),
            complete: directory.is_complete(),
            service: None,
            node: None,
            path: directory.path,
        });
    }
    let mut uploads = uploads::list_own(storage, place, loaded)?;
    if listed.is_empty() && uploads.is_empty() {
        uploads = uploads::list_inside(storage, place, loaded);
    }
    listed.extend(uploads.into_iter().rev().map(|upload| ListedBackup {
        path: upload.path,
        time: upload.time,
        bytes: upload.bytes,
        complete: true,
        service: Some(upload.service),
        node: Some(upload.node),
    }));
    listed.sort_by_key(|backup| backup.time);
    Ok(listed)
}
