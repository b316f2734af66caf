//! Classifies the result of probing a machine.

use crate::delivery::ProbeResult;
use crate::ops::failure::FailureView;
use crate::push::FenceOwner;
use crate::state::sent::Machine;
use crate::types::{Digest, Token};

/// The result of probing a machine.
#[derive(Debug, Clone, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "kebab-case", tag = "answer")]
pub enum ProbeView {
    /// The machine's files match the store. For an uncertain machine: the store recognizes its last send.
    Known,
    /// A send is in progress on the machine, so its files were not checked.
    Busy,
    /// The machine received the expected release, which has since been modified.
    Drifted(DriftView),
    /// The machine was deployed from another store, or another copy of this store.
    OtherToken {
        /// The token.
        held: String,
        /// The origin of the token.
        whose: FenceOwner,
    },
    /// The machine was deployed before but is now empty.
    Empty,
    /// The machine could not be queried.
    Unreached(FailureView),
}

impl ProbeView {
    /// Whether the probe found no problem.
    pub const fn is_well(&self) -> bool {
        matches!(self, Self::Known | Self::Busy)
    }

    /// The status label that replaces `current` if the probe found a problem.
    pub const fn word(&self) -> Option<&'static str> {
        match self {
            Self::Known | Self::Busy => None,
            Self::Drifted(_) => Some("drifted"),
            Self::OtherToken { .. } => Some("fenced"),
            Self::Empty => Some("emptied"),
            Self::Unreached(_) => Some("not reached"),
        }
    }
}

/// Changes made on a machine outside grid.
#[derive(Debug, Clone, serde::Serialize, schemars::JsonSchema)]
pub struct DriftView {
    /// The state of the `current` symlink. Omitted if it points to the expected release.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub current: Option<CurrentView>,
    /// Number of modified or missing files.
    pub differing: u64,
    /// The first 20 such files: paths in the release or, for installed files, on the machine.
    pub files: Vec<String>,
}

/// An unexpected state of a machine's `current` symlink.
#[derive(Debug, Clone, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "kebab-case", tag = "is", content = "what")]
pub enum CurrentView {
    /// The link or its target is missing.
    Gone,
    /// The link points to another release.
    Other(Digest),
    /// The link was replaced by something that a push refuses to overwrite.
    Replaced(String),
}

/// Compares a probe result with the machine's stored record.
pub(crate) fn classify(
    machine: &Machine,
    result: ProbeResult,
    owner_of: impl FnOnce(&Token) -> FenceOwner,
) -> ProbeView {
    let attempted = machine.attempt.as_ref().map(|attempt| attempt.token);
    match result.token {
        held if held == machine.token => {}
        // The unresolved send finished or is in progress; only a push can resolve it.
        held if held.is_some() && held == attempted => return ProbeView::Known,
        // The node was moved back to a former location.
        Some(held) if machine.took(&held) => return ProbeView::Known,
        Some(held) => {
            return ProbeView::OtherToken {
                whose: owner_of(&held),
                held: held.to_string(),
            };
        }
        None => return ProbeView::Empty,
    }
    if result.busy {
        return ProbeView::Busy;
    }
    let sent = machine.sent.as_ref().map(|sent| sent.manifest.digest());
    let current = match (result.odd, result.current) {
        (Some(description), _) => Some(CurrentView::Replaced(description)),
        (None, current) if current == sent || machine.attempt.is_some() => None,
        (None, Some(other)) => Some(CurrentView::Other(other)),
        (None, None) => Some(CurrentView::Gone),
    };
    if current.is_none() && result.differing == 0 {
        return ProbeView::Known;
    }
    ProbeView::Drifted(DriftView {
        current,
        differing: result.differing,
        files: result.differs,
    })
}
