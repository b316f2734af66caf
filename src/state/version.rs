//! A version of a service: everything needed to render it without the checkout, except credentials and topology.
//!
//! These types are stored, so they may only gain optional fields.

use std::collections::{BTreeMap, BTreeSet};

use camino::{Utf8Path, Utf8PathBuf};
use serde::{Deserialize, Serialize};

use super::manifest::StepSeconds;
use crate::mesh::Variables;
use crate::mesh::application::Application;
use crate::types::{AbsolutePath, Command, Digest, ReleasePath, ServiceName};

/// Data of any size in the store, as the digests of its consecutive chunks.
pub(crate) type Chunks = Vec<Digest>;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Version {
    /// The digest of the definition, templates and variables.
    pub id: Digest,
    pub definition: Definition,
    /// The text of each template, including those that other templates load.
    pub templates: BTreeMap<Utf8PathBuf, String>,
    /// The variables that the templates mention. `None` if they may read any.
    pub variable_names: Option<BTreeSet<String>>,
    /// The values of those variables, with a layer for each of the service's machines and their tags.
    pub variables: Variables,
    /// The kept files that exceed the size of one stored content.
    pub large_files: BTreeMap<Digest, Chunks>,
}

/// The versioned keys of a service's declaration.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Definition {
    pub files: Vec<VersionFile>,
    pub owner: Option<String>,
    pub consumes: BTreeSet<ServiceName>,
    pub test: Option<Command>,
    pub migrate: Option<Command>,
    pub apply: Option<Command>,
    pub check: Option<Command>,
    pub remove: Option<Command>,
    pub limits: StepSeconds,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub application: Option<Application>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct VersionFile {
    pub path: Destination,
    pub content: Origin,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mode: Option<u16>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Destination {
    Release(ReleasePath),
    Absolute(AbsolutePath),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Origin {
    Inline(String),
    Template(Utf8PathBuf),
    Source {
        path: Utf8PathBuf,
        sha256: Digest,
        size: u64,
    },
}

impl Version {
    /// The file in a service's `commands/` directory that contains the version's id. Only services with a deploy policy
    /// have it.
    pub const MARKER: &str = "version";
    /// The migration script in the same directory.
    pub const MIGRATE: &str = "migrate";

    /// The path, digest and size of each file copied from the checkout.
    pub fn sources(&self) -> impl Iterator<Item = (&Utf8Path, Digest, u64)> {
        self.definition
            .files
            .iter()
            .filter_map(|file| match &file.content {
                Origin::Source { path, sha256, size } => Some((path.as_path(), *sha256, *size)),
                Origin::Inline(_) | Origin::Template(_) => None,
            })
    }

    /// The stored contents that this version refers to.
    pub fn contents(&self) -> impl Iterator<Item = Digest> {
        let chunks = self.large_files.values().flatten().copied();
        self.sources().map(|(_, digest, _)| digest).chain(chunks)
    }
}
