//! The records of rollouts, rollbacks, drains and retained versions.

use serde::{Deserialize, Serialize};

use crate::state::deployment::Deployment;
use crate::state::drains::OpenDrains;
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

#[derive(Serialize, Deserialize)]
pub(in crate::store) struct DrainsRecord {
    pub format: u32,
    pub drains: OpenDrains,
}

#[derive(Serialize, Deserialize)]
pub(in crate::store) struct DataRecord {
    pub format: u32,
    pub data: crate::state::data::DataRecords,
}

#[derive(Serialize, Deserialize)]
pub(in crate::store) struct ImagesRecord {
    pub format: u32,
    pub images: crate::state::images::ImageRecords,
}
