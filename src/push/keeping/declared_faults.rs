//! Refuses the versions in which the declaration itself shows a fault.

use super::refusals::{Effect, Refusal};
use crate::compose::World;
use crate::mesh::Mesh;
use crate::mesh::faults::{self, Fault};
use crate::push::DeployOptions;
use crate::types::FindingKind;

/// A recovery must start the services that ran before.
pub(super) fn in_versions(world: &World<'_>, deploy: &DeployOptions) -> Vec<Refusal> {
    if deploy.recovers {
        return Vec::new();
    }
    let faults = faults::in_versions(world.mesh);
    faults.into_iter().map(refusal).collect()
}

pub(super) fn all(mesh: &Mesh) -> Vec<Refusal> {
    faults::all(mesh).into_iter().map(refusal).collect()
}

pub(super) fn refusal(fault: Fault) -> Refusal {
    Refusal {
        service: fault.service,
        effect: Effect::KeepsVersion,
        kind: FindingKind::Declaration,
        message: fault.message,
        remedy: fault.remedy,
    }
}
