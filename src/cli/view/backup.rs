//! The output of `grid backup --json` and `grid restore --json`.

use std::collections::BTreeSet;
use std::path::PathBuf;

use crate::ops::backup::listing::ListedBackup;
use crate::ops::backup::retention::EmptiedPart;
use crate::ops::backup::{AcceptedDatabases, SavedArchive};
use crate::ops::data::DataFailure;
use crate::ops::restore::RestoredArchive;
use crate::ops::restore::beside::LoadedCopy;
use crate::types::{Finding, ServiceName};

/// The result of `grid backup`.
#[derive(Debug, Default, serde::Serialize, schemars::JsonSchema)]
pub(crate) struct BackupView {
    /// With `--all`: the new directory.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub directory: Option<PathBuf>,
    /// The archives that were written.
    pub archives: Vec<SavedArchive>,
    /// With `--list`: the backups that exist, oldest first.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub backups: Option<Vec<ListedBackup>>,
    /// With `--all`: the data that grid cannot copy.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub unsupported: BTreeSet<String>,
    /// With `--keep`: the backups that were deleted.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub removed: Vec<PathBuf>,
    /// With `--all`: the parts that have become empty.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub emptied: Vec<EmptiedPart>,
    #[serde(skip)]
    pub accepted: AcceptedDatabases,
    #[serde(flatten)]
    #[schemars(with = "ProblemsView")]
    pub problems: Problems,
    /// The warnings and notes.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub findings: Vec<Finding>,
}

#[derive(Debug, Clone, Default, serde::Serialize)]
#[serde(into = "ProblemsView")]
pub(crate) struct Problems(pub Vec<DataFailure>);

#[derive(serde::Serialize, schemars::JsonSchema)]
struct ProblemsView {
    /// The reasons for an exit code other than 0.
    problems: Vec<String>,
    /// The same problems, each with its cause.
    failures: Vec<DataFailure>,
}

impl From<Problems> for ProblemsView {
    fn from(Problems(failures): Problems) -> Self {
        let messages = failures.iter().map(|failure| failure.message.clone());
        Self {
            problems: messages.collect(),
            failures,
        }
    }
}

/// A database that was loaded next to the live one, with its commands.
#[derive(Debug, serde::Serialize, schemars::JsonSchema)]
pub(crate) struct CopyView {
    #[serde(flatten)]
    pub copy: LoadedCopy,
    /// The shell command that opens it.
    pub open: String,
    /// The shell command that drops it.
    pub drop: String,
}

/// The result of `grid restore`.
#[derive(Debug, Default, serde::Serialize, schemars::JsonSchema)]
pub(crate) struct RestoreView {
    /// With `--all`: the directory of the backup.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub directory: Option<PathBuf>,
    /// The archives that were restored.
    pub archives: Vec<RestoredArchive>,
    /// With `--beside`: the databases that were loaded.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub copies: Vec<CopyView>,
    /// With `--all`: the services that keep live data instead of that in the backup.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub kept: BTreeSet<ServiceName>,
    /// Whether services have waited for the data, and start with the next push.
    pub needs_push: bool,
    /// With `--all`: the newer backups that were not used, because they are incomplete.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub passed_over: Vec<PathBuf>,
    #[serde(flatten)]
    #[schemars(with = "ProblemsView")]
    pub problems: Problems,
    /// The warnings and notes.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub findings: Vec<Finding>,
}
