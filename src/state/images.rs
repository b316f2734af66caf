//! The IDs of the images that pushes have built or resolved. This type is stored, so it may only gain optional fields.

use std::collections::{BTreeMap, BTreeSet};

use camino::Utf8PathBuf;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::manifest::ServiceManifest;
use crate::mesh::Service;
use crate::mesh::image::Image;
use crate::types::{Digest, MeshName, ServiceName};

/// Far more than the versions that are kept.
const MAX_RECORDS: usize = 200;
/// The start of the name of the file in `commands/NAME/` that ends in the image's ID, or in [`UNBUILT`].
pub(crate) const MARKER: &str = "image.";
pub(crate) const UNBUILT: &str = "unbuilt";
/// The script in `commands/NAME/` that prepares and checks the containers.
pub(crate) const CONTROL_FILE: &str = "container";

/// By service, the newest last.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ImageRecords(BTreeMap<ServiceName, Vec<ImageRecord>>);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ImageRecord {
    pub key: Digest,
    /// The digest of the image's configuration.
    pub id: Digest,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub volumes: Vec<String>,
    /// Whether the image replaces a lost one of the same key.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_rebuilt: bool,
    /// Whether its `USER` is another than root. Unset in the records of earlier releases.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_user: bool,
    /// The paths in the build context that the checkout had not fetched. `None` in the records of earlier releases.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub gaps: Option<BTreeSet<Utf8PathBuf>>,
    /// When a named image was created. `None` if it does not say, and in the records of earlier releases.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub created: Option<Timestamp>,
}

impl ImageRecord {
    /// Fails for a volume that is not declared. The engine would mount a temporary one there, even inside a `persist` directory.
    pub fn require_declared_volumes(&self, service: &Service) -> Result<(), String> {
        let persistent = service.persist.iter().map(|entry| entry.path.as_str());
        let declared: Vec<_> = persistent
            .chain(service.caches.iter().map(|cache| cache.glob.as_str()))
            .collect();
        let is_mounted = |path: &str| service.application.mounts().any(|mount| mount.is_at(path));
        let mut volumes = self.volumes.iter().map(|path| path.trim_matches('/'));
        volumes.find(|path| !declared.contains(path) && !is_mounted(path)).map_or(Ok(()), |path| {
            Err(format!("a restart would empty its volume /{path}: add exactly \"/{path}/\" to `persist`, or to `caches` if it holds no data"))
        })
    }
}

impl ImageRecords {
    pub fn of(&self, service: &ServiceName) -> &[ImageRecord] {
        self.0.get(service).map_or(&[], Vec::as_slice)
    }

    /// The ID of the declared image.
    pub fn id(&self, service: &ServiceName, image: &Image) -> Option<Digest> {
        let mut records = self.of(service).iter();
        Some(records.rfind(|record| record.key == image.key)?.id)
    }

    /// The ID of the image of a stored version, which no later build changes.
    pub fn id_in_version(&self, service: &ServiceName, image: &Image) -> Option<Digest> {
        let mut records = self.of(service).iter();
        let first_build = records.rfind(|record| record.key == image.key && !record.is_rebuilt);
        image
            .id
            .or(image.rebuilt)
            .or(first_build.map(|record| record.id))
    }

    /// The first record decides, so that a later look at a running image does not restart its containers.
    pub fn has_user(&self, service: &ServiceName, id: Digest) -> bool {
        let first = self.of(service).iter().find(|record| record.id == id);
        first.is_some_and(|record| record.has_user)
    }

    pub fn add(&mut self, service: &ServiceName, record: ImageRecord) {
        let records = self.0.entry(service.clone()).or_default();
        records.retain(|other| *other != record);
        records.push(record);
        records.drain(..records.len().saturating_sub(MAX_RECORDS));
    }
}

/// The repository whose tags are the IDs of a service's images. Engines disagree on which digest is an image's own ID.
pub(crate) fn repository(mesh: &MeshName, service: &ServiceName) -> String {
    format!("localhost/grid/{mesh}/{service}")
}

/// The end of the marker's name, if the service has an image.
pub(crate) fn marked<'a>(name: &ServiceName, service: &'a ServiceManifest) -> Option<&'a str> {
    let prefix = format!("commands/{name}/{MARKER}");
    service
        .files
        .iter()
        .find_map(|file| file.path.as_str().strip_prefix(&prefix))
}
