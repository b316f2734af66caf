//! Refuses the versions in which the declaration itself shows a fault.

use super::refusals::{Effect, Refusal};
use crate::mesh::Mesh;
use crate::mesh::faults::{self, Fault};
use crate::types::FindingKind;

pub(super) fn in_versions(mesh: &Mesh) -> Vec<Refusal> {
    let faults = faults::in_versions(mesh);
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
