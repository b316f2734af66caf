//! The push summary, which is the last event of `grid push --json`.

use std::collections::{BTreeMap, BTreeSet};

use super::problem::ProblemView;
use super::waiting::WaitingView;
use crate::cli::exit::Exit;
use crate::compose::rules::identities::Renewal;
use crate::compose::rules::services::Kept;
use crate::provision::ProvisionId;
use crate::push::{PushResult, Reason, RolloutStatus, Verdict};
use crate::types::{NodeName, ServiceName};

/// A machine on hold.
#[derive(Debug, Clone, serde::Serialize, schemars::JsonSchema)]
pub struct HeldView {
    /// The reason for the hold.
    pub reason: String,
    /// The first day on which the hold no longer applies.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub until: Option<String>,
    /// Whether the machine was named on the command line.
    pub named: bool,
    /// Whether the machine is behind.
    pub behind: bool,
    /// Whether the machine's state is unknown.
    pub uncertain: bool,
    /// Providers on the machine whose grant list is out of date.
    pub owes: BTreeSet<ServiceName>,
    /// Accounts whose older secret stays valid because this machine still uses it.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub older: BTreeSet<ProvisionId>,
    /// Accounts whose secret on this machine was revoked. The service keeps running but cannot log in.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub shut_out: BTreeSet<ProvisionId>,
    /// Services assigned to this machine that run nowhere until it is updated.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub nowhere: BTreeSet<ServiceName>,
}

/// The summary of a finished push.
#[derive(Debug, Clone, serde::Serialize, schemars::JsonSchema)]
#[schemars(rename = "Ended")]
pub struct PushSummary {
    /// The push number.
    pub push: u64,
    /// Whether this was a dry run. If so, nothing was minted or sent, and the summary assumes that every send succeeds.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub dry_run: bool,
    /// The overall result.
    pub verdict: Verdict,
    /// The exit code.
    pub exit: u8,
    /// Rounds after the first.
    pub rounds: usize,
    /// Number of accounts minted.
    pub minted: usize,
    /// The machines that acknowledged a send.
    pub sent: BTreeSet<NodeName>,
    /// The machines that failed.
    pub failed: BTreeMap<NodeName, ProblemView>,
    /// Machines on hold.
    pub on_hold: BTreeMap<NodeName, HeldView>,
    /// Waiting services, by machine.
    pub waiting: BTreeMap<NodeName, BTreeMap<ServiceName, WaitingView>>,
    /// Services with a revoked account, by machine.
    pub revoked: BTreeMap<NodeName, BTreeSet<ServiceName>>,
    /// Sites whose renewed identity is waiting for peers to acknowledge it.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub renewals: BTreeMap<NodeName, Renewal>,
    /// Machines that are still behind and did not fail.
    pub behind: BTreeMap<NodeName, Vec<Reason>>,
    /// Machines that rolled back the desired release before this push.
    pub rolled_back: BTreeSet<NodeName>,
    /// Machines that are behind because the round limit was reached.
    pub out_of_rounds: BTreeSet<NodeName>,
    /// Last known locations of machines that were removed from the declaration or moved to another address or root.
    pub undeclared: BTreeMap<NodeName, String>,
    /// Services that stay on a machine after being unassigned from it, with the consumers that still use them.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub keeps: BTreeMap<NodeName, Kept>,
    /// Previous addresses or roots of each machine that still contain a deployment.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub left_behind: BTreeMap<NodeName, Vec<String>>,
    /// Machines skipped because the push was interrupted or reached its failure limit.
    pub kept_back: BTreeSet<NodeName>,
    /// Number of machines that are up to date.
    pub current: usize,
    /// Unfinished rollouts and the rollbacks in force, by service.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub rollouts: BTreeMap<ServiceName, RolloutStatus>,
}

impl PushSummary {
    /// Summarizes a push or dry run.
    pub(crate) fn of(result: &PushResult, dry_run: bool) -> Self {
        let report = result.report.clone();
        let waiting = report
            .waiting
            .iter()
            .map(|(node, services)| {
                let services = services.iter().map(|(service, waiting)| {
                    let blocked = crate::cli::output::summary::blocked(&report, waiting);
                    (service.clone(), WaitingView::new(&waiting.wait, &blocked))
                });
                (node.clone(), services.collect())
            })
            .collect();
        Self {
            push: report.push,
            dry_run,
            verdict: result.verdict(),
            exit: Exit::of_push(result).code(),
            rounds: report.rounds,
            minted: report.minted,
            sent: report.sent,
            failed: report
                .failed
                .into_iter()
                .map(|(node, problem)| (node, problem.into()))
                .collect(),
            on_hold: report
                .on_hold
                .into_iter()
                .map(|(node, held)| {
                    let view = HeldView {
                        reason: held.hold.reason,
                        until: held.hold.until.map(|until| until.to_string()),
                        named: held.named,
                        behind: held.behind,
                        uncertain: held.uncertain,
                        owes: held.owes,
                        older: held.older,
                        shut_out: held.shut_out,
                        nowhere: held.nowhere,
                    };
                    (node, view)
                })
                .collect(),
            waiting,
            revoked: report.revoked,
            renewals: report.renewals,
            behind: report.behind,
            rolled_back: report.rolled_back,
            out_of_rounds: report.out_of_rounds,
            undeclared: report.undeclared,
            keeps: report.keeps,
            left_behind: report.left_behind,
            kept_back: report.kept_back,
            current: report.current,
            rollouts: report.rollouts,
        }
    }
}
