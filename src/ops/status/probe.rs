//! Classifies the result of probing a machine.

use crate::delivery::ProbeResult;
use crate::push::FenceOwner;
use crate::state::sent::Machine;
use crate::types::{Digest, Token};

/// How a machine compares with its record.
pub(crate) enum Finding {
    Known,
    /// A send is in progress, so the files were not checked.
    Busy,
    Drifted {
        /// `None` if `current` points to the expected release.
        current: Option<CurrentLink>,
        differing: u64,
        files: Vec<String>,
    },
    OtherToken {
        held: Token,
        owner: FenceOwner,
    },
    Empty,
}

/// An unexpected state of `current`.
pub(crate) enum CurrentLink {
    Missing,
    Other(Digest),
    /// Carries a description of the file that replaced the link.
    Replaced(String),
}

/// Compares a probe result with the machine's stored record.
pub(crate) fn classify(
    machine: &Machine,
    result: ProbeResult,
    owner_of: impl FnOnce(&Token) -> FenceOwner,
) -> Finding {
    let attempted = machine.attempt.as_ref().map(|attempt| attempt.token);
    match result.token {
        held if held == machine.token => {}
        // The unresolved send finished or is in progress; only a push can resolve it.
        held if held.is_some() && held == attempted => return Finding::Known,
        // The node was moved back to a former location.
        Some(held) if machine.took(&held) => return Finding::Known,
        Some(held) => {
            return Finding::OtherToken {
                owner: owner_of(&held),
                held,
            };
        }
        None => return Finding::Empty,
    }
    if result.busy {
        return Finding::Busy;
    }
    let sent = machine.sent.as_ref().map(|sent| sent.manifest.digest());
    let current = match (result.odd, result.current) {
        (Some(description), _) => Some(CurrentLink::Replaced(description)),
        (None, current) if current == sent || machine.attempt.is_some() => None,
        (None, Some(other)) => Some(CurrentLink::Other(other)),
        (None, None) => Some(CurrentLink::Missing),
    };
    if current.is_none() && result.differing == 0 {
        return Finding::Known;
    }
    Finding::Drifted {
        current,
        differing: result.differing,
        files: result.differs,
    }
}
