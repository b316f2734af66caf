//! The result of a push, with the reason for every machine that is not current.

pub(super) mod blocker;
pub(super) mod event;
pub(super) mod held_credentials;
pub(super) mod job_waits;
pub(crate) mod plan;
pub(crate) mod problems;
pub(super) mod restart_reasons;
pub(super) mod rollouts;
pub(super) mod stopped;
pub(super) mod windows;

use std::collections::{BTreeMap, BTreeSet};

use jiff::civil::Date;

use self::blocker::{Blocker, blockers};
use self::held_credentials::{locked_out, still_granted};
use self::rollouts::RolloutStatus;
use super::Named;
use super::failures::Problem;
use super::survey::{NodeSummary, Reason, Survey};
use crate::compose::World;
use crate::compose::rules::grants;
use crate::compose::rules::identities::{Renewal, statuses};
use crate::compose::rules::predecessors::is_only_retained;
use crate::compose::rules::services::{Kept, Wait, revoked_accounts};
use crate::mesh::Hold;
use crate::provision::ProvisionId;
use crate::state::sent::AcknowledgedGrants;
use crate::types::{NodeName, ServiceName};

/// The reason a service waits, with the underlying causes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Waiting {
    /// The awaited condition.
    pub wait: Wait,
    /// The blockers of each awaited provider.
    pub blocked: BTreeMap<ServiceName, BTreeSet<Blocker>>,
}

/// The result of a push.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Report {
    /// The push number.
    pub push: u64,
    /// Rounds after the first.
    pub rounds: usize,
    /// The number of accounts and identities minted.
    pub minted: usize,
    /// The machines that acknowledged a send.
    pub sent: BTreeSet<NodeName>,
    /// The machines that failed.
    pub failed: BTreeMap<NodeName, Problem>,
    /// Failed machines that are not behind, and so are retried only when named.
    pub failed_current: BTreeSet<NodeName>,
    /// The machines that were verified successfully.
    pub contacted: BTreeSet<NodeName>,
    /// Machines that needed no send but had drift repaired.
    pub mended: BTreeSet<NodeName>,
    /// Machines on hold.
    pub on_hold: BTreeMap<NodeName, Held>,
    /// Waiting services, by machine.
    pub waiting: BTreeMap<NodeName, BTreeMap<ServiceName, Waiting>>,
    /// Services with a revoked account, by machine.
    pub revoked: BTreeMap<NodeName, BTreeSet<ServiceName>>,
    /// The revoked accounts of those services.
    pub revoked_accounts: BTreeSet<ProvisionId>,
    /// Sites whose renewed identity awaits acknowledgement by peers.
    pub renewals: BTreeMap<NodeName, Renewal>,
    /// Machines that did not fail but are still behind, with the reasons.
    pub behind: BTreeMap<NodeName, Vec<Reason>>,
    /// Machines whose desired release was rolled back.
    pub rolled_back: BTreeSet<NodeName>,
    /// Machines that are behind because the rounds ran out.
    pub out_of_rounds: BTreeSet<NodeName>,
    /// The last location of each machine that is no longer declared, or whose address or root changed.
    pub undeclared: BTreeMap<NodeName, String>,
    /// Unassigned services that stay on each machine, with their consumers.
    pub keeps: BTreeMap<NodeName, Kept>,
    /// The services that may remain on undeclared machines. A missing entry means unknown.
    pub still_held: BTreeMap<NodeName, BTreeSet<ServiceName>>,
    /// Maps each undeclared machine to the name now declared at its location.
    pub renamed: BTreeMap<NodeName, NodeName>,
    /// The previous locations of moved machines that still have a release.
    pub left_behind: BTreeMap<NodeName, Vec<String>>,
    /// The services that may still run at those locations.
    pub left_running: BTreeMap<NodeName, BTreeSet<ServiceName>>,
    /// Machines skipped after an interrupt, too many failures, or a failed repair in an earlier wave.
    pub kept_back: BTreeSet<NodeName>,
    /// Whether the push was interrupted.
    pub interrupted: bool,
    /// The number of current machines with no waiting services.
    pub current: usize,
    /// The services whose change waits for the operator's decision, each with the reason.
    pub refused: Vec<(ServiceName, String)>,
    /// Unfinished rollouts and the rollbacks in force.
    pub rollouts: BTreeMap<ServiceName, RolloutStatus>,
}

/// A machine on hold.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Held {
    /// The hold's reason and end date.
    pub hold: Hold,
    /// Whether the operator named it.
    pub named: bool,
    /// Whether it is behind.
    pub behind: bool,
    /// Whether a send to it is not settled.
    pub uncertain: bool,
    /// The providers with a pending grant or revocation.
    pub owes: BTreeSet<ServiceName>,
    /// Accounts whose older secret stays valid because this machine uses it.
    pub older: BTreeSet<ProvisionId>,
    /// Closed accounts that this machine's services still use.
    pub shut_out: BTreeSet<ProvisionId>,
    /// Assigned services that run nowhere until this machine is sent to.
    pub nowhere: BTreeSet<ServiceName>,
}

/// The overall result of a push, which determines the exit code.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Verdict {
    /// Nothing is behind and nothing waits.
    Done,
    /// The push was interrupted. Exit code 130.
    Interrupted,
    /// A machine has a release from another store. Exit code 8.
    Fenced,
    /// A machine failed, was rolled back, is waiting, or is needed but on hold. Exit code 4.
    Incomplete,
    /// The round limit was reached. Exit code 5.
    OutOfRounds,
}

impl Report {
    pub(crate) fn exceeds_template_limit(&self) -> bool {
        let mut problems = self.failed.values();
        problems.any(
            |problem| matches!(problem, Problem::Uncomposable(error) if error.is_template_limit()),
        )
    }

    /// The first that applies of: interrupted, fenced, failed, out of rounds, waiting, done.
    pub fn verdict(&self) -> Verdict {
        problems::verdict(&problems::reported(self))
    }
}

/// Builds the report from the final state. The caller adds this push's failures.
pub(crate) fn report(world: &World<'_>, survey: &Survey, named: &Named, today: Date) -> Report {
    let mut report = Report::default();
    let mut older = still_granted(world, today);
    let mut closed = locked_out(world, today);
    for (node, evaluation) in survey {
        let declared = world.mesh.nodes.get(node);
        let machine = world.machine(node);
        let hold = declared.and_then(|declared| declared.hold_in_force(today));
        if let Some(place) = machine.elsewhere(declared) {
            report.undeclared.insert(node.clone(), place);
        }
        if !evaluation.keeps.is_empty() {
            report.keeps.insert(node.clone(), evaluation.keeps.clone());
        }
        if !evaluation.revoked.is_empty() {
            let revoked = evaluation.revoked.clone();
            let accounts = revoked
                .iter()
                .filter_map(|name| world.mesh.services.get(name))
                .flat_map(|service| revoked_accounts(world, service));
            report.revoked_accounts.extend(accounts);
            report.revoked.insert(node.clone(), revoked);
        }
        if hold.is_none() && evaluation.is_behind() && is_only_retained(world, node) {
            continue;
        }
        if hold.is_none() && !evaluation.waits.is_empty() {
            let waits = evaluation.waits.iter().map(|(service, wait)| {
                let blocked = blocked(world, survey, service, wait, today);
                let wait = wait.clone();
                (service.clone(), Waiting { wait, blocked })
            });
            report.waiting.insert(node.clone(), waits.collect());
        }
        if let Some(hold) = hold {
            let named = matches!(named, Named::Nodes(named) if named.contains(node));
            let held = Held {
                hold: hold.clone(),
                named,
                behind: evaluation.is_behind(),
                uncertain: machine.attempt.is_some(),
                owes: owes(world, node, evaluation),
                older: older.remove(node).unwrap_or_default(),
                shut_out: closed.remove(node).unwrap_or_default(),
                nowhere: nowhere(world, node),
            };
            report.on_hold.insert(node.clone(), held);
        } else if !evaluation.is_behind() {
            if evaluation.waits.is_empty() {
                report.current = report.current.saturating_add(1);
            }
        } else if evaluation.is_rolled_back {
            report.rolled_back.insert(node.clone());
        } else {
            report
                .behind
                .insert(node.clone(), evaluation.reasons.clone());
        }
    }
    let sites = statuses(world).into_iter();
    report.renewals = sites
        .filter_map(|(site, evaluation)| Some((site, evaluation.renewal?)))
        .collect();
    for (node, machine) in world.fleet {
        if machine.is_known() && !world.mesh.nodes.contains_key(node) {
            let place = machine.elsewhere(None).unwrap_or_default();
            report.undeclared.insert(node.clone(), place);
            let held: BTreeSet<_> = machine.declarable().cloned().collect();
            if machine.attempt.is_none() || !held.is_empty() {
                report.still_held.insert(node.clone(), held);
            }
            if let Some(now) = machine.declared_there(world.mesh) {
                report.renamed.insert(node.clone(), now.clone());
            }
        }
        let left = machine.abandoned(world.mesh, node);
        if !left.is_empty() {
            let running = machine.left_running(world.mesh.nodes.get(node));
            report.left_running.insert(node.clone(), running);
            report.left_behind.insert(node.clone(), left);
        }
    }
    report
}

/// The services assigned to `node` that are not recorded on any machine.
fn nowhere(world: &World<'_>, node: &NodeName) -> BTreeSet<ServiceName> {
    let is_somewhere = |name: &ServiceName| world.uses.holders(name).next().is_some();
    let assigned = world.services_on(node).map(|service| &service.name);
    assigned
        .filter(|name| !is_somewhere(name))
        .cloned()
        .collect()
}

/// The providers on `node` with an unacknowledged grant or revocation. If the machine is on hold, they make the push
/// incomplete.
pub fn owes(world: &World<'_>, node: &NodeName, evaluation: &NodeSummary) -> BTreeSet<ServiceName> {
    let machine = world.machine(node);
    let held = machine
        .possible()
        .filter(|(_, held)| held.grants.is_some() && !held.is_callee())
        .map(|(name, _)| name);
    let declared = evaluation
        .lists
        .iter()
        .filter(|name| !world.mesh.is_callee(name));
    declared
        .chain(held)
        .filter(|provider| {
            let list = grants::list(world, provider);
            let admitted = machine
                .admits(provider)
                .unwrap_or(AcknowledgedGrants::Nothing);
            let owes_a_grant = list.iter().any(|grant| !admitted.contains(grant));
            let mut possible = machine.possible_lists(provider);
            owes_a_grant || possible.any(|loaded| !loaded.is_subset(&list))
        })
        .cloned()
        .collect()
}

fn blocked(
    world: &World<'_>,
    survey: &Survey,
    service: &ServiceName,
    wait: &Wait,
    today: Date,
) -> BTreeMap<ServiceName, BTreeSet<Blocker>> {
    match wait {
        Wait::Removal(_) => BTreeMap::new(),
        Wait::Grant(providers) => providers
            .iter()
            .map(|provider| {
                let waits = |node: &NodeName| {
                    survey
                        .get(node)
                        .is_some_and(|summarize| summarize.waits.contains_key(provider))
                };
                (
                    provider.clone(),
                    blockers(world, provider, service, &waits, today),
                )
            })
            .collect(),
    }
}
