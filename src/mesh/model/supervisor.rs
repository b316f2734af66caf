//! The names of a site daemon with `managed = true`.

use crate::types::{Command, MeshName};

/// The install path of `binary`.
pub(crate) const BINARY: &str = "/usr/local/bin/grid";

pub(crate) fn unit_name(mesh: &MeshName) -> String {
    format!("grid-site.{mesh}.service")
}

/// Stands in for `apply` in the public model, which has no field for `managed`.
pub(crate) fn start_command(mesh: &MeshName) -> Option<Command> {
    Command::new(vec![
        "systemctl".to_owned(),
        "start".to_owned(),
        unit_name(mesh),
    ])
    .ok()
}
