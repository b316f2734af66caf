//! The declarations that must not be pushed.

use crate::mesh::Mesh;
use crate::ops::text::list;
use crate::push::Superseded;
use crate::state::sent::{Fleet, Machine};
use crate::types::{Finding, MeshName, NodeName};

#[derive(Debug)]
pub(crate) enum Refusal {
    Renamed { old: MeshName, message: String },
    Superseded(Box<Superseded>),
    WidenedAccount(Box<Finding>),
}

/// Providers manage only accounts that contain the mesh name, so accounts under the old name would stay open unnoticed.
pub(crate) fn refuse_renamed(mesh: &Mesh, fleet: &Fleet) -> Result<(), Refusal> {
    match previous_name(mesh, fleet) {
        Some((old, nodes)) => Err(Refusal::Renamed {
            old: old.clone(),
            message: rename_warning(mesh, old, &nodes),
        }),
        None => Ok(()),
    }
}

pub(super) fn refuse_widened_account(error: Option<Finding>) -> Result<(), Refusal> {
    error.map_or(Ok(()), |error| {
        Err(Refusal::WidenedAccount(Box::new(error)))
    })
}

pub(super) fn refuse_superseded(superseded: Option<Superseded>) -> Result<(), Refusal> {
    superseded.map_or(Ok(()), |found| Err(Refusal::Superseded(Box::new(found))))
}

/// If the mesh was renamed: its previous name and the machines that still have services under that name.
pub(crate) fn previous_name<'a>(
    mesh: &Mesh,
    fleet: &'a Fleet,
) -> Option<(&'a MeshName, Vec<&'a NodeName>)> {
    let holding = |node: &'a NodeName, machine: &'a Machine| {
        let sent = machine.sent.as_ref().map(|sent| &sent.manifest);
        // The fence has kept a refused attempt from opening any account.
        let attempt = machine
            .attempt
            .as_ref()
            .filter(|attempt| !attempt.is_refused);
        let attempted = attempt.map(|attempt| &attempt.manifest);
        let mut held = sent.into_iter().chain(attempted);
        let found = held.find(|held| held.mesh != mesh.name && !held.services.is_empty())?;
        Some((&found.mesh, node))
    };
    let found: Vec<_> = fleet
        .iter()
        .filter_map(|(node, machine)| holding(node, machine))
        .collect();
    let (old, _) = *found.first()?;
    Some((old, found.into_iter().map(|(_, node)| node).collect()))
}

pub(crate) fn rename_warning(mesh: &Mesh, old: &MeshName, nodes: &[&NodeName]) -> String {
    format!(
        "cannot push: the mesh was renamed from {old} to {} after it was sent to {}; account names include the mesh \
         name, so the accounts of {old} would stay open on their providers",
        mesh.name,
        list(nodes)
    )
}
