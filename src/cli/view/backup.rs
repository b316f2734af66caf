//! The output of `grid backup --json` and `grid restore --json`.

use std::collections::BTreeSet;
use std::path::PathBuf;

use crate::ops::backup::SavedArchive;
use crate::ops::restore::RestoredArchive;
use crate::types::ServiceName;

/// The result of `grid backup`.
#[derive(Debug, Default, serde::Serialize, schemars::JsonSchema)]
pub(crate) struct BackupView {
    /// With `--all`: the new directory.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub directory: Option<PathBuf>,
    /// The archives that were written.
    pub archives: Vec<SavedArchive>,
    /// With `--all`: the data that grid cannot copy.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub unsupported: BTreeSet<String>,
    /// With `--keep`: the backups that were deleted.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub removed: Vec<PathBuf>,
    /// The reasons for the exit code 4.
    pub problems: Vec<String>,
}

/// The result of `grid restore`.
#[derive(Debug, Default, serde::Serialize, schemars::JsonSchema)]
pub(crate) struct RestoreView {
    /// With `--all`: the directory of the backup.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub directory: Option<PathBuf>,
    /// The archives that were restored.
    pub archives: Vec<RestoredArchive>,
    /// With `--all`: the services that keep live data instead of that in the backup.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub kept: BTreeSet<ServiceName>,
    /// Whether services have waited for the data, and start with the next push.
    pub needs_push: bool,
    /// The reasons for an exit code other than 0.
    pub problems: Vec<String>,
}
