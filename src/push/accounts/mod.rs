//! Accounts, secrets and site identities: mints them, and follows them to their providers.

pub(super) mod adopted_secrets;
mod identities;
pub(super) mod jobs;
mod load_reports;
mod mint;
pub(super) mod open_accounts;
pub(super) mod provider_files;
mod read_back_warnings;
pub(super) mod recovery;
pub(super) mod steps;

use std::collections::BTreeMap;

use self::load_reports::LoadReports;
use self::read_back_warnings::ReadBackWarnings;
use crate::types::NodeName;

#[derive(Debug, Default)]
pub(super) struct AccountProgress {
    minted: usize,
    /// The generated secrets that have got a machine's value.
    pub adopted_secrets: std::collections::BTreeSet<crate::types::SecretName>,
    /// The runs that have outlasted this push's wait.
    awaited_jobs: std::collections::BTreeSet<crate::state::health::JobBinding>,
    load_reports: BTreeMap<NodeName, LoadReports>,
    pub read_back_warnings: ReadBackWarnings,
}

impl AccountProgress {
    /// The number of accounts and identities that the push has minted.
    pub fn minted(&self) -> usize {
        self.minted
    }

    pub fn count_minted(&mut self) {
        self.minted = self.minted.saturating_add(1);
    }
}
