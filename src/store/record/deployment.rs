//! The records of rollouts, rollbacks and retained versions.

use serde::{Deserialize, Serialize};

use crate::state::deployment::Deployment;
use crate::state::version::Chunks;

#[derive(Serialize, Deserialize)]
pub(in crate::store) struct DeploymentRecord {
    pub format: u32,
    pub deployment: Deployment,
}

#[derive(Serialize, Deserialize)]
pub(in crate::store) struct CatalogRecord {
    pub format: u32,
    pub chunks: Chunks,
}
