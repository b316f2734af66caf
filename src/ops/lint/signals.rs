//! Lints for `[signals]`.

use crate::compose::resources::extended::unrendered;
use crate::mesh::Mesh;
use crate::ops::text::short_list;

/// The only writable directory under packaging/grid-site.service (its `StateDirectory`).
const UNIT_STATE: &str = "/var/lib/grid-site/";
/// The lowest port that the unit can bind, since it has no capabilities.
const UNIT_PORT: u16 = 1024;

/// Names the settings that do not reach the sites with the manifests courier.
pub(crate) fn missing_from_manifests(mesh: &Mesh) -> Vec<String> {
    match &mesh.signals {
        Some(signals) if mesh.nodes.values().any(|node| !node.is_observed()) => {
            unrendered(mesh, signals.layout)
        }
        _ => Vec::new(),
    }
}

pub(super) fn unread_metrics(mesh: &Mesh) -> Option<String> {
    let services = mesh
        .services
        .values()
        .filter(|service| service.metrics.is_some());
    let names = short_list(services.map(|service| &service.name));
    (mesh.signals.is_none() && !names.is_empty()).then(|| {
        format!("`metrics` of {names} has no effect without [signals], whose daemon reads it")
    })
}

/// Warns about settings that the sandbox of packaging/grid-site.service does not allow.
pub(crate) fn systemd_unit_warnings(mesh: &Mesh) -> Vec<String> {
    let Some(signals) = &mesh.signals else {
        return Vec::new();
    };
    let mut notes = Vec::new();
    let ports = [
        ("port", signals.port),
        ("metrics_port", signals.metrics_port),
        ("swim.port", signals.swim.port),
    ];
    for (key, port) in ports.into_iter().filter(|(_, port)| *port < UNIT_PORT) {
        notes.push(format!(
            "`{key}` is {port}, but packaging/grid-site.service cannot bind ports below {UNIT_PORT}: set \
             `AmbientCapabilities=CAP_NET_BIND_SERVICE` and add it to `CapabilityBoundingSet`"
        ));
    }
    let state = signals.state.as_str();
    if !state.starts_with(UNIT_STATE) {
        notes.push(format!(
            "`state` is {state}, but packaging/grid-site.service can write only under {UNIT_STATE}: create the \
             directory and set `ReadWritePaths={state}`"
        ));
    }
    notes
}
