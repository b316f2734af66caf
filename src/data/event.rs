//! The progress of backups, restores and moves.

use std::collections::BTreeSet;
use std::fmt;

use crate::types::{NodeName, ServiceName};

/// One event of a transfer of data. `grid move --json` prints these among the events of its push.
#[derive(Debug, Clone, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "kebab-case", tag = "event")]
pub(crate) enum DataEvent {
    /// A phase starts on one machine.
    Transfer {
        /// The phase.
        phase: Phase,
        /// The provider, or the service with `persist`.
        service: ServiceName,
        /// The machine.
        node: NodeName,
        /// The databases or paths.
        names: Vec<String>,
    },
    /// The pause of a move is over.
    Resumed {
        /// The services that were paused.
        services: BTreeSet<ServiceName>,
        /// The length of the pause.
        milliseconds: u32,
    },
}

/// A phase of a transfer. Later versions may add phases.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Phase {
    /// The writers are shut out.
    Pause,
    /// The machine loads the new copy.
    Copy,
    /// The machine's files are added to the new copy.
    Merge,
    /// The new copy is compared with its source.
    Verify,
    /// An archive, or the schema of a moving database, is restored into a scratch place.
    Rehearse,
    /// The new copy is discarded, and the writers return to the old one.
    Reopen,
    /// The new copy replaces the data.
    Switch,
    /// The source of a move stays closed.
    Retire,
}

impl fmt::Display for DataEvent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Resumed {
                services,
                milliseconds,
            } => {
                let names = services
                    .iter()
                    .map(ServiceName::as_str)
                    .collect::<Vec<_>>()
                    .join(", ");
                let seconds = f64::from(*milliseconds) / 1000.0;
                write!(f, "the move paused {names} for {seconds:.1} s")
            }
            Self::Transfer {
                phase,
                service,
                node,
                names,
            } => {
                let names = names.join(", ");
                match phase {
                    Phase::Pause => write!(f, "shutting the writers of {service} out on {node}"),
                    Phase::Copy => write!(f, "copying {names} of {service} to {node}"),
                    Phase::Merge => write!(f, "adding the files of {service} from {node}"),
                    Phase::Verify => write!(f, "verifying the copy of {service} on {node}"),
                    Phase::Rehearse => write!(f, "rehearsing the restore of {names} on {node}"),
                    Phase::Reopen => write!(f, "reopening {service} on {node}"),
                    Phase::Switch => write!(f, "switching to the new copy of {service} on {node}"),
                    Phase::Retire => write!(f, "retiring the old copy of {service} on {node}"),
                }
            }
        }
    }
}
