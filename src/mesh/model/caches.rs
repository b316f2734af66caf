//! The entries of a service's `caches`.

use serde::{Deserialize, Serialize};

use crate::types::ReleasePath;

/// A pattern of files that the service can recreate, so that a push deletes them instead of setting them aside.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct CachePattern {
    /// A shell pattern with `*`, `?` and `[…]`, without leading or trailing slashes.
    pub glob: ReleasePath,
    /// Whether `glob` matches the path below the service's directory. Otherwise it matches a name at any depth.
    pub is_anchored: bool,
    pub directories_only: bool,
}
