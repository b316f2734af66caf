//! Accounts, secrets and site identities: mints them, and follows them to their providers.

mod identities;
pub(super) mod jobs;
pub(super) mod load_reports;
mod mint;
pub(super) mod open_accounts;
pub(super) mod provider_files;
pub(super) mod recovery;
pub(super) mod steps;

use std::collections::BTreeMap;

use self::load_reports::LoadReports;
use crate::types::NodeName;

#[derive(Debug, Default)]
pub(super) struct AccountProgress {
    pub minted: usize,
    /// The runs that have outlasted this push's wait.
    pub awaited_jobs: std::collections::BTreeSet<crate::state::health::JobBinding>,
    pub load_reports: BTreeMap<NodeName, LoadReports>,
}
