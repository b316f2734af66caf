//! The records of rollouts, rollbacks, drains and kept versions.

use serde::{Deserialize, Serialize};

use crate::state::data::DataRecords;
use crate::state::deployment::Deployment;
use crate::state::drains::OpenDrains;
use crate::state::health::HealthRecords;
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
    pub data: DataAndHealth,
}

/// Format 1 has the fields of both in one object.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(in crate::store) struct DataAndHealth {
    #[serde(flatten)]
    pub records: DataRecords,
    #[serde(flatten)]
    pub health: HealthRecords,
}

#[derive(Serialize, Deserialize)]
pub(in crate::store) struct ImagesRecord {
    pub format: u32,
    pub images: crate::state::images::ImageRecords,
}

#[derive(Serialize, Deserialize)]
pub(in crate::store) struct DeployedRecord {
    pub format: u32,
    #[serde(with = "super::base64")]
    pub document: Vec<u8>,
}
