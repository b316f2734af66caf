//! The built-in service `site`, for the commands that take a service's name.

use crate::compose;
use crate::mesh::{Mesh, SITE_SERVICE};
use crate::types::Command;

const SHIPPED_UNIT: &str = "grid-site";

/// Without `[signals]`, a declared service may have this name.
pub(crate) fn is_named(mesh: &Mesh, name: &str) -> bool {
    name == SITE_SERVICE && mesh.signals.is_some()
}

/// The mesh with `site` among its services, assigned to the machines whose daemon grid manages.
pub(crate) fn added_to(mesh: &Mesh) -> Mesh {
    let nodes = mesh
        .nodes
        .values()
        .filter(|node| node.is_observed() && node.is_sent_a_site());
    let (Some((signals, name)), Some(first)) = (mesh.site_service(), nodes.clone().next()) else {
        return mesh.clone();
    };
    let mut service = compose::site::service(signals, first, &name);
    service.nodes = nodes.map(|node| node.name.clone()).collect();
    let mut mesh = mesh.clone();
    mesh.services.insert(name, service);
    mesh
}

/// The unit that `apply` passes to systemctl, or else the shipped one.
pub(crate) fn unit(mesh: &Mesh) -> String {
    let apply = mesh
        .signals
        .as_ref()
        .and_then(|signals| signals.apply.as_ref());
    let named = match apply.map(Command::words) {
        Some([program, arguments @ ..]) if program.ends_with("systemctl") => arguments
            .iter()
            .filter(|word| !word.starts_with('-'))
            .nth(1),
        _ => None,
    };
    named.map_or(SHIPPED_UNIT, String::as_str).to_owned()
}
