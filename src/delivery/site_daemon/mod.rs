//! The scripts that read and restart a machine's site daemon. They work with a daemon of any version.

use std::time::Duration;

use super::invocation::Invocation;
use crate::types::{AbsolutePath, NodeName};

const SCRIPT: &str = include_str!("daemon.sh");
/// Longer than the waits in the script.
const TIMEOUT: Duration = Duration::from_secs(90);
/// Room for the largest status and evidence.
const MAX_OUTPUT_BYTES: usize = 2 * 1024 * 1024;

#[derive(Debug, Clone, Copy)]
pub(crate) enum DaemonAction {
    Read,
    Restart,
}

impl DaemonAction {
    /// `state` is the daemon's state directory.
    pub(super) fn invocation(self, state: &AbsolutePath, site: &NodeName) -> Invocation {
        let action = match self {
            Self::Read => "read",
            Self::Restart => "restart",
        };
        let mut invocation =
            Invocation::new(SCRIPT, &[action, state.as_str(), site.as_str()], TIMEOUT);
        invocation.max_output_bytes = MAX_OUTPUT_BYTES;
        invocation
    }
}

/// A section of the output of [`DaemonAction::Read`]. Its lines are joined, because couriers split long ones.
pub(crate) fn section(output: &str, name: &str) -> Option<String> {
    let mut lines = output.lines();
    lines.find(|line| line.strip_prefix("== ") == Some(name))?;
    Some(lines.take_while(|line| !line.starts_with("== ")).collect())
}
