//! `grid status --json`.

use std::collections::{BTreeMap, BTreeSet};

use jiff::civil::Date;

use super::set_aside::MachineSetAside;
use super::waiting::WaitingView;
use crate::compose::rules::identities::IdentityStatus;
use crate::compose::rules::services::Kept;
use crate::delivery::inspect::RuntimeStatus;
use crate::ops::processes::ProcessStatus;
use crate::ops::status::MachineState;
use crate::ops::status::verdict::ProbeView;
use crate::provision::ProvisionId;
use crate::push::{FenceOwner, Reason, RolloutStatus};
use crate::store::Holder;
use crate::types::{Digest, Finding, MeshName, NodeName, ServiceName, Token};

/// The maintenance of a service.
#[derive(Debug, serde::Serialize, schemars::JsonSchema)]
pub(crate) struct MaintenanceView {
    /// The time at which it began.
    #[schemars(with = "String")]
    pub since: jiff::Timestamp,
    /// Whether pushes keep the service's version.
    pub frozen: bool,
}

/// The status of a mesh according to its store and, with `--probe`, its machines.
#[derive(Debug, serde::Serialize, schemars::JsonSchema)]
pub(crate) struct StatusView {
    /// The mesh name.
    pub mesh: MeshName,
    /// The number of the last push, or 0 before the first.
    pub push: u64,
    /// The push or other writing command that currently holds the mesh lock.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub running: Option<Holder>,
    /// Public keys of recipients that are no longer declared. They can decrypt the store until the next write.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub to_be_taken_out: Vec<String>,
    /// Whether sites are set up to exchange signals and, with `--probe`, whether each probed site reaches a peer.
    /// Omitted if the mesh declares no signals.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub signals_cross: Option<bool>,
    /// The certificate authority that issues site identities, if any.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub authority: Option<AuthorityView>,
    /// The machines, declared or not, in order of name.
    pub machines: Vec<MachineView>,
    /// Unfinished rollouts and the rollbacks in force, by service.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub rollouts: BTreeMap<ServiceName, RolloutStatus>,
    /// The services in maintenance.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub maintenance: BTreeMap<ServiceName, MaintenanceView>,
    #[serde(flatten)]
    pub overview: crate::ops::status::overview::Overview,
    /// Differences between the store's recipients and the declared ones.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub access: Option<super::AccessView>,
    /// With `--probe`: the machines that have set-aside files.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub set_aside: BTreeMap<NodeName, MachineSetAside>,
    /// With `--probe`: the processes in `run`, by machine.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub processes: BTreeMap<NodeName, Vec<ProcessStatus>>,
    /// With `--probe`: the interpreters of `runtime`, by machine.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub runtimes: BTreeMap<NodeName, Vec<RuntimeStatus>>,
    /// With `--probe`: the cause for each unhealthy service, by machine. Counted by `--exit-code`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub unhealthy: BTreeMap<NodeName, BTreeMap<ServiceName, String>>,
    /// With `--probe`: the expiry of each certificate, by balancer and service.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub certificates: BTreeMap<NodeName, BTreeMap<ServiceName, String>>,
    /// With `--probe`: the faults that do not make a route unhealthy, by balancer and service.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub route_warnings: BTreeMap<NodeName, BTreeMap<ServiceName, String>>,
    /// With `--probe`: the warnings about each machine itself, such as little disk space. Not counted by `--exit-code`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub machine_warnings: BTreeMap<NodeName, Vec<String>>,
    /// With `--probe`: the state of each site's daemon. Its faults are also in `unhealthy`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub sites: BTreeMap<NodeName, crate::push::site_diagnosis::SiteHealth>,
    /// By machine and service: the load balancers that may have it drained. Counted by `--exit-code`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub drained: BTreeMap<NodeName, BTreeMap<ServiceName, BTreeSet<NodeName>>>,
    /// Unfinished restores and moves, and data that services wait for. Counted by `--exit-code`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub data: Vec<crate::data::problems::DataProblem>,
    /// By service with data: the time of its last complete backup, or null.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(with = "BTreeMap<ServiceName, Option<String>>")]
    pub last_backups: BTreeMap<ServiceName, Option<jiff::Timestamp>>,
    /// With `--probe`: the copies that restores and moves have replaced.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub replaced: BTreeSet<crate::ops::status::backups::ReplacedCopy>,
    /// With `encrypt`: the pairs of machines whose traffic may still be in clear.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub clear_pairs: Vec<[NodeName; 2]>,
    /// The open problems that the store shows. Counted by `--exit-code`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub problems: Vec<crate::push::problems::OpenProblem>,
    /// The warnings and notes.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub findings: Vec<Finding>,
}

/// The certificate authority of a mesh.
#[derive(Debug, Clone, serde::Serialize, schemars::JsonSchema)]
pub struct AuthorityView {
    /// The sequence number, starting at 1.
    pub number: u32,
    /// The day on which it expires.
    #[schemars(with = "String")]
    pub expires: Date,
    /// Whether renewal is due, so that the next push mints a new CA.
    pub due: bool,
}

/// The status of one machine.
#[derive(Debug, Clone, serde::Serialize, schemars::JsonSchema)]
pub struct MachineView {
    /// The machine.
    pub node: NodeName,
    /// The first state that applies according to the store. Live results are in `probe`.
    pub state: MachineState,
    /// Digest of the last acknowledged release.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub holds: Option<Digest>,
    /// The reasons that the machine is behind.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub reasons: Vec<Reason>,
    /// Waiting services and their blockers.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub waits: BTreeMap<ServiceName, WaitingView>,
    /// The machine's services with a revoked account.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub revoked: BTreeSet<ServiceName>,
    /// Services that stay on the machine after being unassigned from it, with the consumers that still use them. For an
    /// undeclared machine, all its services.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub keeps: Kept,
    /// Consumers that keep running with their previous account, each with the providers that have not yet acknowledged
    /// the new generation or changed `wants`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub outdated: BTreeMap<ServiceName, BTreeSet<ServiceName>>,
    /// For a machine on hold: providers with a pending grant or revocation. Counted by `--exit-code`.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub owes: BTreeSet<ServiceName>,
    /// The reason for the hold.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hold: Option<String>,
    /// Whether the release was only written to a directory, so grid cannot observe whether it was applied.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub unobserved: bool,
    /// For an uncertain machine that refused its last push: the fencing state found then.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fenced: Option<FencedView>,
    /// Whether a running push is sending to the machine, which makes it temporarily uncertain.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub sending: bool,
    /// For a machine that is not up to date: its last push, if that failed to connect, was refused, was rolled back or
    /// had an unknown outcome.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_push: Option<LastPushView>,
    /// For a machine on hold: accounts whose older secret stays valid because the machine still uses it.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub older: BTreeSet<ProvisionId>,
    /// The result of `--probe`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub probe: Option<ProbeView>,
    /// The status of the site identity.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub identity: Option<IdentityStatus>,
    /// The last known location, if it differs from the declaration.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reached_at: Option<String>,
    /// The last push whose check or repair failed on this machine, unless one has succeeded since. Counted by
    /// `--exit-code`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unwell: Option<u64>,
    /// Services whose check or repair failed, each with the push number. Omitted if no specific service failed.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub unwell_services: BTreeMap<ServiceName, u64>,
    /// For a machine on hold: accounts whose secret was revoked, so the service cannot log in.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub shut_out: BTreeSet<ProvisionId>,
    /// For a machine on hold: accounts whose secret the next push revokes.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub to_be_shut_out: BTreeSet<ProvisionId>,
    /// Previous addresses or roots that still contain a deployment.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub left_behind: Vec<String>,
}

/// The fencing state of a machine that refused a push.
#[derive(Debug, Clone, serde::Serialize, schemars::JsonSchema)]
pub struct FencedView {
    /// The push number.
    pub push: u64,
    /// The token of the last send that the machine accepted. Omitted if the token is missing.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub held: Option<Token>,
    /// The origin of the token.
    pub whose: FenceOwner,
    /// The last line of the machine's log.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub log: Option<String>,
}

/// A push that failed on a machine.
#[derive(Debug, Clone, serde::Serialize, schemars::JsonSchema)]
pub struct LastPushView {
    /// The push number.
    pub push: u64,
    /// The error message.
    pub cause: String,
    /// Whether the declaration has changed since, so the next push may have a different result.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub declared_otherwise: bool,
    /// The next step suggested at the time. Omitted if a later change to the declaration may have made it obsolete.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hint: Option<String>,
}
