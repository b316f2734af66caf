//! Messages for a mesh that was renamed after it was deployed.

use crate::cli::exit::{CommandError, Exit};
use crate::cli::output::phrases::list;
use crate::mesh::Mesh;
use crate::ops::push::previous_name;
use crate::state::sent::Fleet;
use crate::types::{MeshName, NodeName};

/// Refuses to push a renamed mesh. Providers manage only accounts that contain the mesh name, so accounts under the
/// old name would stay open unnoticed.
pub(super) fn refuse_renamed(mesh: &Mesh, fleet: &Fleet) -> Result<(), CommandError> {
    let Some((old, nodes)) = previous_name(mesh, fleet) else {
        return Ok(());
    };
    let error = anyhow::anyhow!(warning(mesh, old, &nodes));
    let refused = CommandError::new(Exit::Declaration, error);
    Err(hints(old).into_iter().fold(refused, CommandError::hint))
}

pub(super) fn hints(old: &MeshName) -> [String; 2] {
    [
        format!("restore `name = \"{old}\"` in mesh.toml to continue as before"),
        format!(
            "to rename the mesh, run `grid unassign SERVICE` for each service and `grid push --behind` as {old} to close the \
             accounts, then change the name and assign the services again"
        ),
    ]
}

pub(super) fn warning(mesh: &Mesh, old: &MeshName, nodes: &[&NodeName]) -> String {
    format!(
        "cannot push: the mesh was renamed from {old} to {} after it was sent to {}; account names include the mesh \
         name, so the accounts of {old} would stay open on their providers",
        mesh.name,
        list(nodes)
    )
}
