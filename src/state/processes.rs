//! The processes of `run` in a release.

use super::manifest::ServiceManifest;
use super::steps::STOPPED_MARKER;
use crate::mesh::application::{ProcessName, unit_prefix};
use crate::types::{MeshName, ServiceName};

impl ServiceManifest {
    /// Whether the release installs the unit of `process`.
    pub(crate) fn has_process(
        &self,
        mesh: &MeshName,
        service: &ServiceName,
        process: &ProcessName,
    ) -> bool {
        let unit_file = format!("/{}{process}.service", unit_prefix(mesh, service));
        let mut installed = self.files.iter().flat_map(|file| &file.install);
        installed.any(|path| path.as_str().ends_with(&unit_file))
    }

    pub(crate) fn stops_process(&self, service: &ServiceName, process: &ProcessName) -> bool {
        let marker = format!("{STOPPED_MARKER}{process}");
        self.command(service, &marker).is_some()
    }
}
