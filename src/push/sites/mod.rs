//! Site daemons: restarts them on request, and warns of their faults.

pub(crate) mod diagnosis;
mod steps;
mod trust;

use std::collections::BTreeSet;

use super::batch::Send;
use crate::mesh::Mesh;
use crate::types::NodeName;

#[derive(Debug, Default)]
pub(super) struct SiteProgress {
    /// The machines whose site a send of this push was to change.
    changed: BTreeSet<NodeName>,
}

impl SiteProgress {
    pub fn record(&mut self, mesh: &Mesh, sends: &[Send]) {
        if let Some((_, service)) = mesh.site_service() {
            let changing = sends.iter().filter(|send| send.changes(&service));
            self.changed
                .extend(changing.map(|send| send.node().clone()));
        }
    }
}
