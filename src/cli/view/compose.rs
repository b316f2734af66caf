//! `grid compose --json`.

use crate::state::manifest::Manifest;
use crate::types::Digest;

/// The release that the next push would send to a machine.
#[derive(Debug, Clone, serde::Serialize, schemars::JsonSchema)]
pub struct ComposeView {
    /// The release digest.
    pub digest: Digest,
    /// The release manifest. It lists file hashes, never contents.
    pub manifest: Manifest,
}
