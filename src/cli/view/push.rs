//! `grid push --json`: one event per line.

use std::collections::{BTreeMap, BTreeSet};

use super::problem::ProblemView;
use super::summary::PushSummary;
use super::waiting::WaitView;
use crate::delivery::{Applied, Progress};
use crate::provision::Need;
use crate::push::{Event, Reason, SendReason};
use crate::types::{Finding, MeshName, NodeName, ServiceName};

/// One event of a push. A dry run reports planned actions as `would-…` events.
#[derive(Debug, serde::Serialize, schemars::JsonSchema)]
#[schemars(rename = "PushEvent")]
pub(crate) struct PushOutput {
    #[serde(flatten)]
    pub event: PushEvent,
    /// In the last event: the open problems, which give the exit code.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub problems: Vec<crate::push::problems::OpenProblem>,
    /// The warnings and notes.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub findings: Vec<Finding>,
    /// In the last event: the services that were due on the machines on which a service has failed.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub services: Vec<crate::push::outcomes::ServiceOutcome>,
}

/// One event of a push. A dry run reports planned actions as `would-…` events.
#[derive(Debug, Clone, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "kebab-case", tag = "event")]
pub enum PushEvent {
    /// The push started.
    Began {
        /// The mesh name.
        mesh: MeshName,
        /// The push number, starting at 1 in each store.
        push: u64,
        /// Whether this is a dry run, which mints and sends nothing.
        dry_run: bool,
    },
    /// The state of an uncertain machine is being queried.
    Asking {
        /// The machine.
        node: NodeName,
    },
    /// Dry run: the state of an uncertain machine would be queried first. Later events assume the worst case, that its
    /// last send had no effect.
    WouldAsk {
        /// The machine.
        node: NodeName,
    },
    /// The state of an uncertain machine was refreshed.
    Settled {
        /// The machine.
        node: NodeName,
    },
    /// An account was minted and stored.
    Minted(MintView),
    /// Dry run: an account would be minted.
    WouldMint(MintView),
    /// A new certificate authority was minted and stored because the current one is expiring.
    MintedAuthority {
        /// The sequence number, starting at 1.
        number: u32,
    },
    /// Dry run: the mesh's next certificate authority would be minted.
    WouldMintAuthority {
        /// The sequence number, starting at 1.
        number: u32,
    },
    /// A site identity was minted or its renewal advanced, and the result was stored.
    MintedIdentity(IdentityView),
    /// Dry run: a site's identity would be minted.
    WouldMintIdentity(IdentityView),
    /// Dry run: a release would be sent to a machine.
    WouldSend(SendView),
    /// Dry run: the size of the transfer. Follows `would-send`.
    WouldTransfer {
        /// The machine.
        node: NodeName,
        /// The round, starting at 0.
        round: usize,
        /// Files that would be sent.
        files: u64,
        /// Bytes of their content.
        bytes: u64,
    },
    /// Dry run: a named machine would be contacted, its files verified, its checks run.
    WouldContact {
        /// The machine.
        node: NodeName,
    },
    /// A send to a machine is starting.
    Sending(SendView),
    /// A machine was skipped because all its remaining changes are waiting on other machines.
    Waits {
        /// The machine.
        node: NodeName,
        /// The round, starting at 0.
        round: usize,
        /// Whether the machine was named or flushed.
        summons: SendReason,
        /// The machine's waiting services.
        waits: BTreeMap<ServiceName, WaitView>,
    },
    /// A connection is being retried.
    Retrying {
        /// The machine.
        node: NodeName,
        /// The attempt number, starting at 1.
        attempt: u32,
        /// The previous attempt's error.
        why: String,
    },
    /// A machine began a step.
    Step {
        /// The machine.
        node: NodeName,
        /// The step name.
        step: String,
        /// The service.
        #[serde(skip_serializing_if = "Option::is_none")]
        service: Option<ServiceName>,
    },
    /// A line that a service's command printed.
    Output {
        /// The machine.
        node: NodeName,
        /// The service.
        service: ServiceName,
        /// The line.
        line: String,
    },
    /// A machine acknowledged a release.
    Sent {
        /// The machine.
        node: NodeName,
        /// The round, starting at 0.
        round: usize,
        /// Duration of the send, excluding time in the queue.
        milliseconds: u64,
        /// The changes made on the machine.
        applied: AppliedView,
    },
    /// A named machine's files were verified and its checks run, because all or part of its release was unchanged.
    Contacted {
        /// The machine.
        node: NodeName,
        /// The repairs made, if any.
        applied: AppliedView,
    },
    /// A previously deployed machine was found empty.
    Emptied {
        /// The machine.
        node: NodeName,
    },
    /// A machine was skipped because the push was interrupted or reached its failure limit.
    KeptBack {
        /// The machine.
        node: NodeName,
    },
    /// A machine failed in this push.
    Failed {
        /// The machine.
        node: NodeName,
        /// The round, starting at 0.
        round: usize,
        /// The failure.
        problem: ProblemView,
    },
    /// The push finished.
    Ended(Box<PushSummary>),
}

/// A site's identity.
#[derive(Debug, Clone, serde::Serialize, schemars::JsonSchema)]
pub struct IdentityView {
    /// The site.
    site: NodeName,
    /// The sequence number, starting at 1 for each site.
    number: u32,
    /// The reason for minting.
    need: Need,
}

/// An account that is minted, or would be.
#[derive(Debug, Clone, serde::Serialize, schemars::JsonSchema)]
pub struct MintView {
    /// The provider.
    pub provider: ServiceName,
    /// The consumer.
    pub consumer: ServiceName,
    /// The generation number.
    pub generation: u32,
}

/// An actual or planned send to a machine.
#[derive(Debug, Clone, serde::Serialize, schemars::JsonSchema)]
pub struct SendView {
    /// The machine.
    pub node: NodeName,
    /// The round, starting at 0.
    pub round: usize,
    /// Whether the machine was named or flushed.
    pub summons: SendReason,
    /// The reasons that the machine is behind.
    pub reasons: Vec<Reason>,
    /// The machine's waiting services.
    pub waits: BTreeMap<ServiceName, WaitView>,
    /// The machine's services with a revoked account.
    pub revoked: BTreeSet<ServiceName>,
}

/// The changes that a send made on a machine.
#[derive(Debug, Clone, serde::Serialize, schemars::JsonSchema)]
pub struct AppliedView {
    /// Bytes of content that were sent.
    pub bytes: u64,
    /// Files that were sent.
    pub files: u64,
    /// Providers whose grant list was loaded, in order.
    pub loaded: Vec<ServiceName>,
    /// Services that were applied, in order.
    pub applied: Vec<ServiceName>,
    /// Drift that was repaired.
    pub mended: Vec<String>,
    /// Services that were removed.
    pub removed: Vec<ServiceName>,
    /// Notes for the operator.
    pub notes: Vec<String>,
}

impl PushEvent {
    /// Converts an event for printing. `None` for transfer progress, which only progress bars use, and for the end,
    /// whose summary needs the whole result.
    pub fn of(event: &Event, dry_run: bool) -> Option<Self> {
        Some(match event.clone() {
            Event::Began { mesh, push } => Self::Began {
                mesh,
                push,
                dry_run,
            },
            Event::Asking { node } if dry_run => Self::WouldAsk { node },
            Event::Asking { node } => Self::Asking { node },
            Event::SettledAs { node, .. } => Self::Settled { node },
            Event::Minted {
                provider,
                consumer,
                generation,
            } => {
                let variant = if dry_run {
                    Self::WouldMint
                } else {
                    Self::Minted
                };
                variant(MintView {
                    provider,
                    consumer,
                    generation,
                })
            }
            Event::MintedAuthority { number } if dry_run => Self::WouldMintAuthority { number },
            Event::MintedAuthority { number } => Self::MintedAuthority { number },
            Event::MintedIdentity { site, number, need } => {
                let variant = if dry_run {
                    Self::WouldMintIdentity
                } else {
                    Self::MintedIdentity
                };
                variant(IdentityView { site, number, need })
            }
            Event::Sending {
                node,
                round,
                summons,
                reasons,
                waits,
                revoked,
            } => {
                let variant = if dry_run {
                    Self::WouldSend
                } else {
                    Self::Sending
                };
                variant(SendView {
                    node,
                    round,
                    summons,
                    reasons,
                    waits: WaitView::all(&waits),
                    revoked,
                })
            }
            Event::Waits {
                node,
                round,
                summons,
                waits,
            } => Self::Waits {
                node,
                round,
                summons,
                waits: WaitView::all(&waits),
            },
            Event::Progress { node, progress } => match progress {
                Progress::Retrying { attempt, why } => Self::Retrying { node, attempt, why },
                Progress::Sent { .. } => return None,
                Progress::Step { step, service } => Self::Step {
                    node,
                    step,
                    service,
                },
                Progress::Output { service, line } => Self::Output {
                    node,
                    service,
                    line,
                },
            },
            Event::Sent {
                node,
                round,
                applied,
            } if dry_run => Self::WouldTransfer {
                node,
                round,
                files: applied.files,
                bytes: applied.bytes,
            },
            Event::Sent {
                node,
                round,
                applied,
            } => Self::Sent {
                node,
                round,
                milliseconds: u64::try_from(applied.took.unwrap_or_default().as_millis())
                    .unwrap_or(u64::MAX),
                applied: applied.into(),
            },
            Event::Contacted { node, .. } if dry_run => Self::WouldContact { node },
            Event::Contacted { node, applied } => Self::Contacted {
                node,
                applied: applied.into(),
            },
            Event::Emptied { node } => Self::Emptied { node },
            Event::KeptBack { node } => Self::KeptBack { node },
            Event::Failed {
                node,
                round,
                problem,
            } => Self::Failed {
                node,
                round,
                problem: problem.into(),
            },
            Event::Ended(_) => return None,
        })
    }
}

impl From<Applied> for AppliedView {
    fn from(applied: Applied) -> Self {
        let Applied {
            bytes,
            files,
            loaded,
            applied,
            mended,
            removed,
            notes,
            ..
        } = applied;
        Self {
            bytes,
            files,
            loaded,
            applied,
            mended,
            removed,
            notes,
        }
    }
}
