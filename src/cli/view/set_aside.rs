//! The result of `grid set-aside`.

use std::collections::BTreeMap;

pub(crate) use crate::delivery::inspect::MachineSetAside;
use crate::ops::failure::FailureView;
use crate::types::NodeName;

/// The files that pushes set aside.
#[derive(Debug, Default, serde::Serialize, schemars::JsonSchema)]
pub(crate) struct SetAsideView {
    /// Whether the listed directories were deleted.
    pub removed: bool,
    /// The selected machines that have set-aside files.
    pub machines: BTreeMap<NodeName, MachineSetAside>,
    /// The machines on which listing or deleting failed.
    pub failed: BTreeMap<NodeName, FailureView>,
}
