//! The result of `grid diff`.

use crate::ops::diff::FileDiff;
use crate::ops::failure::FailureView;
use crate::types::NodeName;

/// The differences between the last releases sent and the next ones or, with `--remote`, the machines' files.
#[derive(Debug, serde::Serialize, schemars::JsonSchema)]
pub(crate) struct DiffView {
    /// The selected machines that differ or could not be compared, in order of name.
    pub machines: Vec<MachineDiff>,
    /// Differences between the store's recipients and the declared ones.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub access: Option<super::AccessView>,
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
    /// With `--remote`: the reason that the machine was not compared.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failure: Option<FailureView>,
}
