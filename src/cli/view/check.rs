//! `grid check --json`.

use crate::mesh::Diagnostics;
use crate::types::{Digest, MeshName};

/// The result of `grid check`.
#[derive(Debug, Clone, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "kebab-case", tag = "result")]
pub enum CheckView {
    /// The declaration is valid.
    Right(Checked),
    /// The declaration has errors.
    Wrong(Diagnostics),
}

/// Summary of a valid declaration.
#[derive(Debug, Clone, serde::Serialize, schemars::JsonSchema)]
pub struct Checked {
    /// The mesh name.
    pub mesh: MeshName,
    /// Digest of all declaration files.
    pub digest: Digest,
    /// The declaration files, relative to the mesh directory.
    pub files: Vec<String>,
    /// Number of machines.
    pub machines: usize,
    /// Number of services, including unassigned ones.
    pub services: usize,
    /// Warnings, one sentence each.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<String>,
}
