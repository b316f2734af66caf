//! The result of `grid diff`.

use crate::ops::diff::FileDiff;
use crate::types::NodeName;

/// The differences between the next releases and the last ones sent.
#[derive(Debug, serde::Serialize, schemars::JsonSchema)]
pub(crate) struct DiffView {
    /// The selected machines that differ, in order of name.
    pub machines: Vec<MachineDiff>,
}

/// The differences on one machine.
#[derive(Debug, serde::Serialize, schemars::JsonSchema)]
pub(crate) struct MachineDiff {
    /// The machine.
    pub node: NodeName,
    /// The files that differ. Empty if only other settings do, such as timeouts.
    pub files: Vec<FileDiff>,
    /// Reasons for which a push may do more or less than the files show.
    pub notes: Vec<String>,
}
