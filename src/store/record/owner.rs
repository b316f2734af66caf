//! The mesh and environment that a store belongs to.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::FORMAT;
use crate::types::{EnvironmentName, MeshName};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StoreOwner {
    /// `None` if the name is unknown, as it may be while the declaration is invalid.
    pub mesh: Option<MeshName>,
    /// `None` for the base declaration.
    pub environment: Option<EnvironmentName>,
}

impl StoreOwner {
    pub fn differs_from(&self, other: &Self) -> bool {
        let names = self.mesh.as_ref().zip(other.mesh.as_ref());
        self.environment != other.environment || names.is_some_and(|(one, other)| one != other)
    }
}

impl fmt::Display for StoreOwner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.environment {
            Some(name) => write!(f, "environment {name}")?,
            None => f.write_str("the base declaration")?,
        }
        match &self.mesh {
            Some(mesh) => write!(f, " of mesh {mesh}"),
            None => Ok(()),
        }
    }
}

#[derive(Serialize, Deserialize)]
pub(in crate::store) struct OwnerRecord {
    pub(super) format: u32,
    #[serde(flatten)]
    pub owner: StoreOwner,
}

impl OwnerRecord {
    pub fn of(owner: &StoreOwner) -> Self {
        Self {
            format: FORMAT,
            owner: owner.clone(),
        }
    }
}
