//! Finds the persistent data that a service leaves on a machine when it moves.

use crate::mesh::Loaded;
use crate::ops::text::short_list;
use crate::state::sent::Fleet;
use crate::types::{NodeName, ServiceName};

/// One warning for each service with `persist` that the next push takes from a machine, or sends to a machine's new
/// address or root.
pub(crate) fn data_left_behind(loaded: &Loaded, fleet: &Fleet) -> Vec<String> {
    let services = loaded.mesh.services.keys();
    let warnings = services.filter_map(|name| data_left_by(loaded, fleet, name));
    warnings.collect()
}

/// The warning of [`data_left_behind`] for one service.
pub(crate) fn data_left_by(loaded: &Loaded, fleet: &Fleet, name: &ServiceName) -> Option<String> {
    let (mesh, extensions) = (&loaded.mesh, loaded.extensions());
    let paths = &extensions.service(name).persist;
    let service = mesh.services.get(name).filter(|_| !paths.is_empty())?;
    let has_data = |node: &NodeName| {
        fleet.get(node).is_some_and(|machine| {
            machine.services().any(|(held, _)| held == name)
                && machine.elsewhere(mesh.nodes.get(node)).is_none()
        })
    };
    let arriving = Vec::from_iter(service.nodes.iter().filter(|node| !has_data(node)));
    let left = fleet.iter().filter_map(|(node, machine)| {
        machine.services().find(|(held, _)| *held == name)?;
        let declared = mesh.nodes.get(node);
        // No push reaches an undeclared machine, so its record outlasts the move. It may also just have been renamed.
        if declared.is_none() && (arriving.is_empty() || machine.declared_there(mesh).is_some()) {
            return None;
        }
        match machine.elsewhere(declared) {
            Some(location) => Some(format!("{node} (at {location})")),
            None => (!service.nodes.contains(node)).then(|| node.to_string()),
        }
    });
    let left = Vec::from_iter(left);
    if left.is_empty() {
        return None;
    }
    let arrival = match arriving.is_empty() {
        true => String::new(),
        false => format!("; grid does not copy it to {}", short_list(arriving)),
    };
    Some(format!(
        "the persistent data of {name} ({}) stays behind on {}{arrival}",
        short_list(paths),
        short_list(left)
    ))
}
