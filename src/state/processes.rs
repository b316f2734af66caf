//! The processes of `run` in a release.

use super::manifest::{FileEntry, ServiceManifest};
use super::steps::STOPPED_MARKER;
use crate::mesh::application::{ProcessName, unit_prefix};
use crate::mesh::copies::parse_copy_name;
use crate::types::{MeshName, ServiceName};

/// The end of the path of the drop-in that gives a worker's first copy its number. In the unit, that would restart it.
pub(crate) const FIRST_COPY_FILE: &str = ".d/grid-copy.conf";

impl FileEntry {
    /// The process and the copy whose service, socket or timer this is.
    pub(crate) fn unit(&self) -> Option<(ProcessName, u8)> {
        let path = self.install.as_ref()?.as_str();
        let name = path.strip_prefix("/etc/systemd/system/grid.")?;
        match *name.split('.').collect::<Vec<_>>() {
            [_, _, copy, "service" | "socket" | "timer"] => parse_copy_name(copy),
            _ => None,
        }
    }

    pub(crate) fn numbers_first_copy(&self) -> bool {
        (self.install.as_ref()).is_some_and(|path| path.as_str().ends_with(FIRST_COPY_FILE))
    }

    /// Whether the file follows from the unit of a first copy, and from `count`.
    pub(crate) fn is_for_copies(&self) -> bool {
        self.numbers_first_copy() || self.unit().is_some_and(|(_, copy)| copy > 1)
    }
}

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
