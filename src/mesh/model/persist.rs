//! The entries of a service's `persist`.

use std::fmt;

use camino::Utf8Path;

use serde::{Deserialize, Serialize};

use crate::types::ReleasePath;

/// A path that outlives the versions of its service.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct PersistentPath {
    /// Relative to the service's directory, without a trailing slash.
    pub path: ReleasePath,
    pub is_directory: bool,
}

/// As declared: a directory has a trailing slash.
impl fmt::Display for PersistentPath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let slash = if self.is_directory { "/" } else { "" };
        write!(f, "{}{slash}", self.path.as_str())
    }
}

/// The purpose for which grid reserves `name` in the directory of `service`.
pub(crate) fn reserved_for(service: &str, name: &str) -> Option<&'static str> {
    if name == "bindings" {
        Some("the service's bindings")
    } else if matches!(name.strip_prefix(service), Some(".env" | ".docker.env")) {
        Some("the service's environment file")
    } else if name.starts_with("grants.") {
        Some("a provider's grant list")
    } else {
        None
    }
}

/// Whether the name of a directory is usual for uploads, which two instances can share.
pub(crate) fn suggests_uploads(path: &str) -> bool {
    let has_suffix = |suffix| Utf8Path::new(path).ends_with(suffix);
    // Laravel's directories for uploads and sessions.
    if has_suffix("storage/app") || has_suffix("storage/framework/sessions") {
        return true;
    }
    let name = path
        .trim_end_matches('/')
        .rsplit('/')
        .next()
        .unwrap_or(path);
    [
        "upload",
        "media",
        "files",
        "attachment",
        "image",
        "photo",
        "avatar",
        "storage",
    ]
    .iter()
    .any(|word| name.contains(word))
}
