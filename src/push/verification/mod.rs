//! Verification: checks and repairs the named machines that are current.

mod execution;
mod planning;

use std::collections::{BTreeMap, BTreeSet};

use crate::types::{NodeName, ServiceName};

#[derive(Debug, Default)]
pub(super) struct VerificationProgress {
    /// For each machine sent to, the services that no send of this push has verified.
    unverified: BTreeMap<NodeName, BTreeSet<ServiceName>>,
}
