//! The result of `grid set-aside`.

use std::collections::BTreeMap;

use super::FailureView;
use crate::delivery::inspect::{ProbeDetails, SetAside};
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

/// The set-aside files on one machine.
#[derive(Debug, Default, serde::Serialize, schemars::JsonSchema)]
pub(crate) struct MachineSetAside {
    /// The number of files.
    pub count: u64,
    /// The total size of the files.
    pub bytes: u64,
    /// One entry for each service and push.
    pub directories: Vec<SetAside>,
    /// The reason that the list is incomplete.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub incomplete: Option<String>,
}

impl MachineSetAside {
    /// Takes the listing from `details`. `None` if nothing is set aside.
    pub fn take(details: &mut ProbeDetails) -> Option<Self> {
        let directories = std::mem::take(&mut details.set_aside);
        let incomplete = details.set_aside_error.take();
        let sum =
            |of: fn(&SetAside) -> u64| directories.iter().map(of).fold(0, u64::saturating_add);
        let (count, bytes) = (sum(|one| one.count), sum(|one| one.bytes));
        (!directories.is_empty() || incomplete.is_some()).then_some(Self {
            count,
            bytes,
            directories,
            incomplete,
        })
    }
}
