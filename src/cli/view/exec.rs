//! The output of `grid exec --json`.

use crate::ops::failure::FailureView;
use crate::types::NodeName;

/// One line of `grid exec --json`. Each machine's last event is `exited` or `failed`.
#[derive(Debug, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "kebab-case", tag = "event")]
pub(crate) enum ExecView {
    /// The command printed a line to standard output or standard error.
    Output {
        node: NodeName,
        line: String,
        /// Whether the line was cut at 64 KiB.
        truncated: bool,
    },
    /// The command finished.
    Exited { node: NodeName, code: u8 },
    /// The command did not start, timed out, or lost its connection.
    Failed {
        node: NodeName,
        failure: FailureView,
    },
}
