//! The health of site daemons, for `grid status --probe`.

use std::collections::BTreeMap;

use super::MachineHealth;
use crate::mesh::{Mesh, SITE_SERVICE};
use crate::push::site_diagnosis::{Severity, SiteHealth};
use crate::types::{NodeName, ServiceName};

/// A fault makes the service `site` unhealthy. If its check has failed too, that cause is kept.
pub(super) fn record(
    mesh: &Mesh,
    sites: BTreeMap<NodeName, SiteHealth>,
    machines: &mut BTreeMap<NodeName, MachineHealth>,
) {
    let Some((_, service)) = mesh.site_service() else {
        return;
    };
    for (node, site) in sites {
        let machine = machines.entry(node).or_default();
        if let Some(faults) = site.fault_summary() {
            machine.unhealthy.entry(service.clone()).or_insert(faults);
        }
        let warnings = site
            .findings
            .iter()
            .filter(|finding| finding.severity != Severity::Fault);
        machine
            .machine_warnings
            .extend(warnings.map(|finding| format!("{service}: {}", finding.message)));
        machine.site = Some(site);
    }
}

impl MachineHealth {
    /// Whether `service` is unhealthy only for the faults that the site daemon reports, which no push repairs.
    pub fn is_site_fault(&self, service: &ServiceName) -> bool {
        let faults = self.site.as_ref().and_then(SiteHealth::fault_summary);
        service.as_str() == SITE_SERVICE && self.unhealthy.get(service) == faults.as_ref()
    }
}
