//! The providers without accounts in a release.

use super::manifest::ServiceManifest;
use super::steps::CALLEE_MARKER;
use crate::types::ServiceName;

impl ServiceManifest {
    pub(crate) fn is_callee(&self) -> bool {
        self.provides
            .as_ref()
            .is_some_and(|provider| provider.traits().is_callee)
    }

    pub(crate) fn callee_port(&self, service: &ServiceName) -> Option<u16> {
        // Avoids unpacking the file list of every other service.
        if !self.is_callee() {
            return None;
        }
        self.command_names(service.as_str())
            .find_map(|name| name.strip_prefix(CALLEE_MARKER)?.parse().ok())
    }
}
