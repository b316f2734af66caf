//! The key `image`.

use std::collections::BTreeMap;

use camino::Utf8PathBuf;
use serde::{Deserialize, Serialize};

use crate::types::Digest;

/// The command that stands for the image's own.
pub(crate) const DEFAULT_COMMAND: &str = "{image}";

/// An image as part of a version, so this type may only gain optional fields.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Image {
    /// The digest of the source, under which the store has the image's ID.
    pub key: Digest,
    /// Set in the version of a local name, whose key does not identify an image.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<Digest>,
}

/// Where a push finds the declared image.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum ImageSource {
    Build(BuildContext),
    Name(String),
    /// An OCI directory, or a tar archive.
    Path(Utf8PathBuf),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(crate) struct BuildContext {
    #[serde(skip)]
    pub directory: Utf8PathBuf,
    pub files: BTreeMap<String, ContextFile>,
    /// The text of the Containerfile.
    pub instructions: String,
    pub platform: Option<String>,
    #[serde(skip)]
    pub timeout: std::time::Duration,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(crate) enum ContextFile {
    Regular { digest: Digest, is_executable: bool },
    Link(Utf8PathBuf),
}
