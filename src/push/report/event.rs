//! Progress events of a push, from which terminal, CI and `--json` output are rendered.

use std::collections::{BTreeMap, BTreeSet};

use super::Report;
use crate::compose::rules::services::Wait;
use crate::delivery::{Applied, Progress};
use crate::provision::Need;
use crate::push::failures::Problem;
use crate::push::survey::Reason;
use crate::types::{MeshName, NodeName, ServiceName};

/// Why a machine is sent to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(rename = "Summons")]
pub enum SendReason {
    /// The operator named the machine.
    Named,
    /// The machine was not named, but is behind.
    Flushed,
}

/// A progress event.
#[derive(Debug, Clone)]
pub enum Event {
    /// The push started.
    Began {
        /// The mesh name.
        mesh: MeshName,
        /// The push number, counted from 1 per store.
        push: u64,
    },
    /// An uncertain machine is being queried, before any send.
    Asking {
        /// The machine.
        node: NodeName,
    },
    /// A queried machine reported its state.
    SettledAs {
        /// The machine.
        node: NodeName,
        /// If the machine's location changed, whether a token was found at the new one.
        elsewhere: Option<bool>,
    },
    /// An account was minted and stored.
    Minted {
        /// The provider.
        provider: ServiceName,
        /// The consumer.
        consumer: ServiceName,
        /// The account's generation.
        generation: u32,
    },
    /// A new mesh CA was minted and stored, because the current one expires soon.
    MintedAuthority {
        /// The CA number, counted from 1.
        number: u32,
    },
    /// A site identity was minted, or its renewal stopped waiting for peers. The change is stored.
    MintedIdentity {
        /// The site.
        site: NodeName,
        /// The identity number, counted from 1 per site.
        number: u32,
        /// The operation that was due.
        need: Need,
    },
    /// A machine is about to be sent to.
    Sending {
        /// The machine.
        node: NodeName,
        /// The round, counted from 0.
        round: usize,
        /// Named or flushed.
        summons: SendReason,
        /// The reasons the machine is behind.
        reasons: Vec<Reason>,
        /// The waiting services.
        waits: BTreeMap<ServiceName, Wait>,
        /// The services with a revoked account.
        revoked: BTreeSet<ServiceName>,
    },
    /// A target is skipped because all of its pending changes must wait.
    Waits {
        /// The machine.
        node: NodeName,
        /// The round, counted from 0.
        round: usize,
        /// Named or flushed.
        summons: SendReason,
        /// The waiting services.
        waits: BTreeMap<ServiceName, Wait>,
    },
    /// A send or query made progress.
    Progress {
        /// The machine.
        node: NodeName,
        /// The courier's update.
        progress: Progress,
    },
    /// A machine acknowledged a send.
    Sent {
        /// The machine.
        node: NodeName,
        /// The round, counted from 0.
        round: usize,
        /// The work done on the machine.
        applied: Applied,
    },
    /// A named machine was verified.
    Contacted {
        /// The machine.
        node: NodeName,
        /// The repairs made, if any.
        applied: Applied,
    },
    /// A previously deployed machine was found empty.
    Emptied {
        /// The machine.
        node: NodeName,
    },
    /// A machine was skipped after an interrupt or too many failures.
    KeptBack {
        /// The machine.
        node: NodeName,
    },
    /// A machine failed in this push.
    Failed {
        /// The machine.
        node: NodeName,
        /// The round, counted from 0.
        round: usize,
        /// The failure.
        problem: Problem,
    },
    /// The push finished.
    Ended(Box<Report>),
}
