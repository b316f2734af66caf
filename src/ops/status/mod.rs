//! Evaluates the status of each node from the declaration and the store, without contacting any machine.

pub(crate) mod backups;
pub(crate) mod health;
mod journal;
mod machine;
mod open_ports;
pub(crate) mod overview;
pub(crate) mod probe;
mod report;
pub(crate) mod verdict;

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use jiff::civil::Date;

pub(crate) use self::journal::{Fenced, LastPush, annotate};
pub(crate) use self::report::{StatusReport, StatusRequest};
use self::verdict::ProbeView;
use crate::compose::rules::identities;
use crate::compose::rules::identities::IdentityStatus;
use crate::compose::rules::predecessors::is_only_retained;
use crate::compose::rules::services::{Kept, Wait};
use crate::compose::tunnel::Tunnels;
use crate::compose::{Composer, World};
use crate::data::edits::add_dropped_paths;
use crate::delivery::inspect::{MachineSetAside, RuntimeStatus};
use crate::mesh::Mesh;
use crate::ops::processes::ProcessStatus;
use crate::provision::{Need, ProvisionId};
use crate::push::problems::{ProblemKind, open_problems};
use crate::push::{
    Blocker, Named, Reason, RolloutStatus, Survey, blockers, locked_out, owes, pending_lockouts,
    report, rollout_statuses, still_granted, survey,
};
use crate::state::edits::Verdict;
use crate::state::health::FailedChecks;
use crate::store::State;
use crate::types::{FindingKind, NodeName, ServiceName};

/// The state of a machine.
#[derive(
    Debug,
    Clone,
    Copy,
    Default,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    serde::Serialize,
    schemars::JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub enum MachineState {
    /// The machine was removed from the declaration.
    Undeclared,
    /// The machine is on hold.
    OnHold,
    /// The outcome of the last send is unknown.
    Uncertain,
    /// The desired release was rolled back and has not changed since.
    RolledBack,
    /// The machine has never been sent a release.
    NeverSent,
    /// The deployed release differs from the desired one.
    Behind,
    /// All remaining changes are waiting on other machines.
    Waits,
    /// The machine is up to date.
    #[default]
    Current,
}

impl MachineState {
    /// The label in text output.
    pub const fn word(self) -> &'static str {
        match self {
            Self::Undeclared => "undeclared",
            Self::OnHold => "on hold",
            Self::Uncertain => "uncertain",
            Self::RolledBack => "rolled back",
            Self::NeverSent => "never sent",
            Self::Behind => "behind",
            Self::Waits => "waits",
            Self::Current => "current",
        }
    }

    /// Whether this state alone makes `--exit-code` fail.
    pub const fn is_to_be_mended(self) -> bool {
        matches!(
            self,
            Self::Uncertain | Self::RolledBack | Self::NeverSent | Self::Behind | Self::Waits
        )
    }
}

#[derive(Default)]
pub(crate) struct NodeStatus {
    pub state: MachineState,
    pub reasons: Vec<Reason>,
    /// Waiting services, with the blockers of each provider they wait for.
    pub waits: BTreeMap<ServiceName, (Wait, BTreeMap<ServiceName, BTreeSet<Blocker>>)>,
    pub revoked: BTreeSet<ServiceName>,
    /// Unassigned services that remain on the node, with the consumers that still use them.
    pub keeps: Kept,
    /// Consumers running on an outdated account, with the providers that have yet to acknowledge the new one.
    pub outdated: BTreeMap<ServiceName, BTreeSet<ServiceName>>,
    /// On hold: providers with a pending grant or revocation.
    pub owes: BTreeSet<ServiceName>,
    pub identity: Option<IdentityStatus>,
    pub fenced: Option<Fenced>,
    pub last: Option<LastPush>,
    /// Whether a running push is sending to the node.
    pub sending: bool,
    /// On hold: accounts for which the node has an older secret.
    pub older: BTreeSet<ProvisionId>,
    /// On hold: accounts for which the node's secret is no longer accepted.
    pub closed: BTreeSet<ProvisionId>,
    /// On hold: accounts for which the next push invalidates the node's secret.
    pub closing: BTreeSet<ProvisionId>,
    pub failed_checks: FailedChecks,
    /// Whether an open problem names the node.
    pub has_problem: bool,
    /// Whether the node is only a retained balancer, whose faults do not change the exit code.
    pub is_only_retained: bool,
    /// The services that may be drained, with the balancers that they may be out of.
    pub drained: BTreeMap<ServiceName, BTreeSet<NodeName>>,
    /// How to fix a node that cannot be composed, as a clause.
    pub remedy: Option<String>,
    /// This field and the following ones are the results of a probe.
    pub probe: Option<ProbeView>,
    pub set_aside: Option<MachineSetAside>,
    pub processes: Vec<ProcessStatus>,
    /// The services whose processes crash, and which have a version to roll back to.
    pub crashing_versions: BTreeSet<ServiceName>,
    pub runtimes: Vec<RuntimeStatus>,
    pub health: health::MachineHealth,
}

impl NodeStatus {
    fn new(state: MachineState) -> Self {
        Self {
            state,
            ..Self::default()
        }
    }

    /// Whether the node has the right release but failed its last verification.
    pub fn has_failed_checks(&self) -> bool {
        !self.failed_checks.is_no()
            && matches!(self.state, MachineState::Current | MachineState::Waits)
    }

    pub fn needs_push(&self) -> bool {
        self.state.is_to_be_mended()
    }

    pub fn is_unhealthy(&self) -> bool {
        self.health.faults().next().is_some()
            || self
                .processes
                .iter()
                .any(|process| !process.state.is_healthy())
    }

    /// Whether the release that the machine has acknowledged is unhealthy, whatever the checkout would change.
    pub fn is_unhealthy_as_deployed(&self) -> bool {
        self.is_unhealthy()
            && !matches!(
                self.state,
                MachineState::NeverSent | MachineState::Uncertain
            )
    }

    pub fn needs_attention(&self) -> bool {
        let has_failed_probe = self.probe.as_ref().is_some_and(|probe| !probe.is_well());
        !self.is_only_retained && (self.has_problem || self.is_unhealthy() || has_failed_probe)
    }
}

impl StatusReport {
    /// Drops the rollouts and problems that concern only other machines. Problems with data concern all.
    pub fn select(&mut self, mesh: &Mesh, selected: &BTreeSet<NodeName>) {
        let runs_there = |name: &ServiceName| {
            mesh.services
                .get(name)
                .is_some_and(|service| !service.nodes.is_disjoint(selected))
        };
        self.nodes.retain(|node, _| selected.contains(node));
        self.rollouts.retain(|name, _| runs_there(name));
        self.clear_pairs
            .retain(|pair| pair.iter().any(|node| selected.contains(node)));
        self.problems.retain(|problem| match &problem.node {
            Some(node) => selected.contains(node),
            None => {
                problem.kind == ProblemKind::Data || problem.service.as_ref().is_none_or(runs_there)
            }
        });
    }
}

/// `declared` with the paths that a push leaves in `persist` until a rollback ends.
fn with_paths_of_rollbacks<'a>(declared: &'a Mesh, state: &State) -> Cow<'a, Mesh> {
    let mut mesh = Cow::Borrowed(declared);
    for record in &state.deployments.data.edits {
        let stored = state.deployments.services.get(&record.service);
        if record.verdict == Verdict::Harmless && stored.is_some_and(|one| one.rollback.is_some()) {
            add_dropped_paths(mesh.to_mut(), [record].into_iter());
        }
    }
    mesh
}

/// Evaluates all nodes together, because a consumer can be blocked by any other node.
pub(crate) fn evaluate(
    composer: &Composer,
    mesh: &Mesh,
    state: &State,
    today: Date,
) -> StatusReport {
    let mesh = &*with_paths_of_rollbacks(mesh, state);
    let deployments = super::layout::tracked(mesh, state);
    let world = state.world(mesh).with_deployments(&deployments);
    let images = crate::push::pending_images(&world);
    let mut findings: Vec<_> = images
        .iter()
        .map(|text| FindingKind::General.note(text))
        .collect();
    let balancers = crate::push::retained::notes(&world);
    findings.extend(balancers.iter().map(|text| FindingKind::Route.note(text)));
    findings.extend(crate::push::addresses::notes(&world));
    findings.extend(crate::push::job_waits(&world));
    findings.extend(crate::push::maintenance_findings(&world));
    for process in crate::push::StoppedProcess::all(&world) {
        findings.extend(process.note());
        findings.extend(process.problems(|_| false));
    }
    findings.extend(crate::compose::rules::singletons::stranded(&world, today));
    findings.extend(crate::push::lockout_faults(&world, today));
    findings.extend(crate::push::migrations_ahead(
        &world,
        crate::types::Severity::Note,
    ));
    let rollback_hints = crate::push::rollback_hints(composer, &world);
    let mut survey = survey(composer, &world);
    for node in renewals_due(&world, today) {
        if let Some(summary) = survey.get_mut(&node) {
            summary.reasons.push(Reason::NeedsRenewal);
        }
    }
    let mut report = report(&world, &survey, &Named::Behind, today);
    report.rollouts = rollouts(composer, mesh, state, today);
    for hold in crate::push::rollbacks::held_versions(composer, mesh, state) {
        findings.push(hold.note());
        report.refused.push((hold.service, hold.message));
    }
    let problems = open_problems(&world, &report);
    let clear_pairs = Tunnels::clear_pairs(&world);
    let mut nodes = node_statuses(world, survey, today);
    for node in problems.iter().flat_map(|problem| &problem.node) {
        if let Some(status) = nodes.get_mut(node) {
            status.has_problem = true;
        }
    }
    StatusReport {
        nodes,
        rollouts: report.rollouts,
        clear_pairs,
        problems,
        findings,
        rollback_hints,
        ..StatusReport::default()
    }
}

fn node_statuses(world: World<'_>, survey: Survey, today: Date) -> BTreeMap<NodeName, NodeStatus> {
    let mesh = world.mesh;
    let mut found: BTreeMap<NodeName, NodeStatus> = BTreeMap::new();
    let mut older = still_granted(&world, today);
    let mut closed = locked_out(&world, today);
    let mut closing = pending_lockouts(&world, today);
    for (node, summary) in survey {
        let declared = mesh.nodes.get(&node);
        let on_hold = declared.is_some_and(|declared| declared.hold_in_force(today).is_some());
        let owes = if on_hold {
            owes(&world, &node, &summary)
        } else {
            BTreeSet::new()
        };
        // "Never sent" takes precedence over other reasons, including composition errors.
        let machine = world.machine(&node);
        let never_sent = machine.sent.is_none() && !summary.reasons.contains(&Reason::Moved);
        let is_behind = summary.is_behind();
        let rolled_back = summary.is_rolled_back;
        let (waits, revoked) = (summary.waits, summary.revoked);
        let state = if on_hold {
            MachineState::OnHold
        } else if summary.reasons.contains(&Reason::Uncertain) {
            MachineState::Uncertain
        } else if is_behind && rolled_back {
            MachineState::RolledBack
        } else if is_behind && never_sent {
            MachineState::NeverSent
        } else if is_behind {
            MachineState::Behind
        } else if !waits.is_empty() {
            MachineState::Waits
        } else {
            MachineState::Current
        };
        let status = NodeStatus {
            reasons: summary.reasons,
            waits: waits
                .into_iter()
                .map(|(service, wait)| (service, (wait, BTreeMap::new())))
                .collect(),
            revoked,
            keeps: summary.keeps,
            outdated: summary.outdated,
            owes,
            older: older.remove(&node).unwrap_or_default(),
            closed: closed.remove(&node).unwrap_or_default(),
            closing: closing.remove(&node).unwrap_or_default(),
            failed_checks: machine.unwell.clone(),
            is_only_retained: is_only_retained(&world, &node),
            drained: (world.deployments.drains.get(&node).into_iter().flatten())
                .map(|(service, open)| (service.clone(), open.balancers.clone()))
                .collect(),
            remedy: summary.remedy.filter(|_| !on_hold),
            ..NodeStatus::new(state)
        };
        found.insert(node, status);
    }
    add_blockers(&world, today, &mut found);
    for (node, identity) in identities::statuses(&world) {
        if let Some(status) = found.get_mut(&node) {
            status.identity = Some(identity);
        }
    }
    for (node, machine) in world.fleet {
        if machine.is_known() && !mesh.nodes.contains_key(node) {
            let users = |name: &ServiceName| world.uses.users(name, node).cloned().collect();
            let status = NodeStatus {
                keeps: machine
                    .declarable()
                    .map(|name| (name.clone(), users(name)))
                    .collect(),
                ..NodeStatus::new(MachineState::Undeclared)
            };
            found.insert(node.clone(), status);
        }
    }
    found
}

/// Unfinished rollouts and the rollbacks in force.
pub(crate) fn rollouts(
    composer: &Composer,
    mesh: &Mesh,
    state: &State,
    today: Date,
) -> BTreeMap<ServiceName, RolloutStatus> {
    // Indexing a large mesh takes time.
    if state.deployments.services.is_empty() {
        return BTreeMap::new();
    }
    rollout_statuses(composer, &state.world(mesh), today)
}

/// The machines that are behind, or that only the halt of a rollout keeps from its version.
/// Of a machine that cannot be composed, this is known only if a rollout has halted there.
pub(crate) fn outdated_machines(
    composer: &Composer,
    mesh: &Mesh,
    state: &State,
    today: Date,
) -> BTreeSet<NodeName> {
    let mut known = survey(composer, &state.world(mesh));
    let is_uncomposable = |reason: &Reason| matches!(reason, Reason::Uncomposable(_));
    let deployments = state.deployments.services.values();
    let failed: BTreeSet<_> = deployments
        .filter_map(|deployment| Some(&deployment.halt.as_ref()?.node))
        .collect();
    known.retain(|node, summary| {
        failed.contains(node) || !summary.reasons.iter().any(is_uncomposable)
    });
    let mut halted = BTreeSet::new();
    for (name, status) in rollouts(composer, mesh, state, today) {
        if let Some(service) = mesh.services.get(&name)
            && status.version_halt().is_some()
        {
            halted.extend(service.nodes.difference(&status.updated).cloned());
        }
    }
    known.retain(|node, summary| summary.is_behind() || halted.contains(node));
    known.into_keys().collect()
}

/// The sites whose identity a push would renew today.
fn renewals_due(world: &World<'_>, today: Date) -> BTreeSet<NodeName> {
    let needs = identities::needs(world, today).into_iter();
    let renewed = needs.filter(|(_, need)| *need != Need::First);
    let renewed = renewed.map(|(site, _)| site);
    if !identities::needs_authority(world, today) {
        return renewed.collect();
    }
    // A new CA reissues every identity.
    let sites = identities::statuses(world).into_keys();
    renewed.chain(sites).collect()
}

/// Records the blockers of each provider that a consumer waits for.
fn add_blockers(world: &World<'_>, today: Date, found: &mut BTreeMap<NodeName, NodeStatus>) {
    let waiting: BTreeSet<(NodeName, ServiceName)> = found
        .iter()
        .flat_map(|(node, status)| {
            let services = status.waits.keys();
            services.map(|service| (node.clone(), service.clone()))
        })
        .collect();
    let rolled_back: BTreeSet<NodeName> = found
        .iter()
        .filter(|(_, status)| status.state == MachineState::RolledBack)
        .map(|(node, _)| node.clone())
        .collect();
    for status in found.values_mut() {
        for (service, (wait, blocked)) in &mut status.waits {
            let Wait::Grant(providers) = wait else {
                continue;
            };
            for provider in providers.iter() {
                let waits = |node: &NodeName| waiting.contains(&(node.clone(), provider.clone()));
                let found = blockers(world, provider, service, &waits, today)
                    .into_iter()
                    .map(|blocker| match blocker {
                        Blocker::Pending(node) if rolled_back.contains(&node) => {
                            Blocker::Failed(node)
                        }
                        other => other,
                    })
                    .collect();
                blocked.insert(provider.clone(), found);
            }
        }
    }
}
