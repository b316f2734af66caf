//! Describes unfinished rollouts, held services and rollbacks.

use std::collections::{BTreeMap, BTreeSet};

use camino::Utf8PathBuf;
use jiff::civil::Date;

use crate::compose::rules::rollouts::{Goal, LeaderState, missing_provider, select, updated};
use crate::compose::rules::services::has_revoked_account;
use crate::compose::rules::waves::reachable;
use crate::compose::schedule::Schedule;
use crate::compose::{Composer, World};
use crate::mesh::Service;
use crate::push::inputs::Inputs;
use crate::push::restarts::{halt_of, survey_restarts};
use crate::push::versions::Catalog;
use crate::state::deployment::{Deployment, Halt};
use crate::types::{Digest, NodeName, ServiceName};

/// A service whose rollout is unfinished, or which is held or rolled back.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, schemars::JsonSchema)]
pub struct RolloutStatus {
    /// The id of the version being delivered.
    pub version: Digest,
    /// The push that started the rollout or rollback, or 0 if none has yet.
    pub since: u64,
    /// The machines that have the version.
    pub updated: BTreeSet<NodeName>,
    /// The machines that the rollout has yet to reach or restart, except those on hold. While a rollback of another
    /// service holds this one, only the machines for which no earlier version can be rendered.
    pub remaining: BTreeSet<NodeName>,
    /// The failure that halted the rollout, or else its restarts.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub halted: Option<Halt>,
    /// If a rollback is in force: the push that first delivered the version.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rolled_back_to: Option<u64>,
    /// If that rollback also overrides new versions: the service that the operator has named for it.
    #[serde(skip)]
    pub(crate) lasting_rollback: Option<ServiceName>,
    /// The machines that await a restart for a change outside the version, such as a secret.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub pending_restarts: BTreeSet<NodeName>,
    /// The failure that halted those restarts.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub restart_halt: Option<Halt>,
    /// The reason that the service keeps its version because of another service.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub held: Option<HeldService>,
    /// If a change of the declaration ends a rollback: the push that the rollback had returned to.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ends_rollback_to: Option<u64>,
    /// Whether that change declares the rollback's own version.
    #[serde(skip)]
    pub(crate) declares_rollback_target: bool,
    /// The machines that have the version, and have yet to pass its soak.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) unsoaked: BTreeSet<NodeName>,
    /// Whether the halt returns the machines to the last completed version.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) reverted: bool,
    /// Whether an earlier version is kept that a rollback could deliver.
    #[serde(skip)]
    pub(crate) can_roll_back: bool,
    /// Whether the service declares `rollout`.
    #[serde(skip)]
    pub(crate) has_waves: bool,
}

/// A service that keeps its version until the version of another service has succeeded.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, schemars::JsonSchema)]
pub struct HeldService {
    /// The other service.
    pub leader: ServiceName,
    /// The state of that service's declared version.
    pub state: LeaderState,
    /// The first changed source or template that both deliver. Absent if the service is held by `follows`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub shared_source: Option<Utf8PathBuf>,
    /// The machines that do not get the service's version, except those on hold.
    pub nodes: BTreeSet<NodeName>,
}

/// A rollback that a change of the declaration ends.
#[derive(Debug, Clone, Copy)]
pub(in crate::push) struct EndedRollback {
    to: u64,
    is_target_declared: bool,
}

impl EndedRollback {
    pub fn of(goal: &Goal, stored: Option<&Deployment>) -> Option<Self> {
        let stored = stored.filter(|_| !goal.is_started)?;
        Some(Self {
            to: stored.rollback?.to,
            is_target_declared: stored.target == goal.declared.id,
        })
    }
}

impl RolloutStatus {
    fn new(version: Digest, since: u64, updated: BTreeSet<NodeName>) -> Self {
        Self {
            version,
            since,
            updated,
            remaining: BTreeSet::new(),
            halted: None,
            rolled_back_to: None,
            lasting_rollback: None,
            pending_restarts: BTreeSet::new(),
            restart_halt: None,
            held: None,
            ends_rollback_to: None,
            declares_rollback_target: false,
            can_roll_back: false,
            has_waves: false,
            unsoaked: BTreeSet::new(),
            reverted: false,
        }
    }

    /// The failure that halted the delivery of the version.
    pub fn version_halt(&self) -> Option<&Halt> {
        self.halted
            .as_ref()
            .filter(|_| self.halted != self.restart_halt)
    }

    fn end_rollback(&mut self, ended: Option<EndedRollback>) {
        self.ends_rollback_to = ended.map(|ended| ended.to);
        self.declares_rollback_target = ended.is_some_and(|ended| ended.is_target_declared);
    }

    fn is_notable(&self) -> bool {
        self.halted.is_some()
            || self.rolled_back_to.is_some()
            || self.held.is_some()
            || self.ends_rollback_to.is_some()
            || !self.remaining.is_empty()
            || !self.unsoaked.is_empty()
    }
}

pub(crate) fn rollout_statuses(
    composer: &Composer,
    world: &World<'_>,
    today: Date,
) -> BTreeMap<ServiceName, RolloutStatus> {
    let mut restarts = restarts(composer, world, today);
    let status = |(name, goal): (&ServiceName, &Goal)| {
        let service = world.mesh.services.get(name)?;
        if service.nodes.is_empty() || has_revoked_account(world, service) {
            return None;
        }
        let mut status = version_status(world, goal, service, today);
        status.has_waves = composer.has_rollout(name);
        if let Some(pending) = restarts.remove(name).filter(|_| goal.is_started) {
            let stored = world.deployments.services.get(name)?;
            status.restart_halt = stored
                .restart_halt
                .as_ref()
                .map(|failed| failed.halt.clone());
            status.halted = status.halted.or_else(|| status.restart_halt.clone());
            status.remaining.extend(pending.iter().cloned());
            status.pending_restarts = pending;
        }
        status.is_notable().then(|| (name.clone(), status))
    };
    composer.goals(world).iter().filter_map(status).collect()
}

/// A rollback stores the start of the period that it returned to, but a version that was declared again keeps its first
/// number. `catalog` is called only if there is a rollback.
pub(crate) fn number_rollbacks<E>(
    statuses: &mut BTreeMap<ServiceName, RolloutStatus>,
    catalog: impl FnOnce() -> Result<Catalog, E>,
) -> Result<(), E> {
    let pushes: Vec<_> = statuses
        .iter_mut()
        .filter_map(|(name, status)| {
            let push = status.rolled_back_to.as_mut();
            Some((name, push.or(status.ends_rollback_to.as_mut())?))
        })
        .collect();
    if !pushes.is_empty() {
        let catalog = catalog()?;
        for (name, push) in pushes {
            *push = catalog.first_delivery(name, *push);
        }
    }
    Ok(())
}

fn version_status(world: &World<'_>, goal: &Goal, service: &Service, today: Date) -> RolloutStatus {
    let mut status = RolloutStatus::new(goal.target.id, 0, updated(world, service, goal.target.id));
    let reachable = || reachable(world, service, today);
    match world.deployments.services.get(&service.name) {
        Some(stored) if goal.is_started => {
            status.since = stored.since;
            status.halted = stored.halt.clone().filter(|_| goal.is_halted);
            status.rolled_back_to = stored.rollback.map(|rollback| rollback.to);
            if stored.has_lasting_rollback() {
                let origin = (world.deployments).rollback_origin(world.mesh, &service.name);
                status.lasting_rollback = Some(origin.clone());
            }
            let earlier = stored.stable.filter(|stable| *stable != stored.target);
            let earlier = earlier.and_then(|stable| stored.versions.get(&stable));
            status.can_roll_back =
                earlier.is_some_and(|version| missing_provider(version, service).is_none());
            let remaining =
                reachable().filter(|node| goal.policy.is_some() && !status.updated.contains(*node));
            status.remaining = remaining.cloned().collect();
            status.reverted = stored.is_reverted && status.can_roll_back;
            // The machines that have the version may need the rollback, whatever has caused the halt.
            if let Some(halt) = status.halted.as_ref().filter(|_| status.updated.is_empty()) {
                status.can_roll_back &= stored.halted_outside_version != Some(halt.push);
            }
            if stored.is_on_trial()
                && !goal.is_halted
                && goal
                    .policy
                    .as_ref()
                    .is_some_and(|policy| policy.soak.is_some())
            {
                let unsoaked = reachable().filter(|node| {
                    status.updated.contains(*node) && !stored.soaked.contains(*node)
                });
                status.unsoaked = unsoaked.cloned().collect();
            }
        }
        stored => status.end_rollback(EndedRollback::of(goal, stored)),
    }
    if let Some(held) = &goal.held {
        let lacks_target = |node: &&NodeName| {
            select(world, goal, service, node)
                .is_none_or(|selected| selected.version.id != goal.target.id)
        };
        let nodes: BTreeSet<NodeName> = reachable().filter(lacks_target).cloned().collect();
        // A rollback is a final state, so a held service is complete wherever its old version can be rendered.
        let is_remaining = |node: &&NodeName| {
            held.state != LeaderState::RolledBack || select(world, goal, service, node).is_none()
        };
        status.remaining = nodes.iter().filter(is_remaining).cloned().collect();
        status.held = (!nodes.is_empty()).then(|| HeldService {
            leader: held.leader.clone(),
            state: held.state,
            shared_source: held.shared.first().cloned(),
            nodes,
        });
    }
    status
}

/// The machines that await a restart. Outside a push, only halted restarts count: the others make a machine behind.
fn restarts(
    composer: &Composer,
    world: &World<'_>,
    today: Date,
) -> BTreeMap<ServiceName, BTreeSet<NodeName>> {
    if let Some(schedule) = world.schedule {
        let waves = schedule.restarts.iter();
        return waves
            .map(|(name, wave)| (name.clone(), &wave.nodes | &wave.deferred))
            .collect();
    }

    if !world
        .deployments
        .services
        .keys()
        .any(|name| halt_of(world, name).is_some())
    {
        return BTreeMap::new();
    }
    let closed = Schedule::default();
    let world = World::new(world.mesh, world.provisions, world.fleet)
        .with_identities(world.identities)
        .with_deployments(world.deployments)
        .with_schedule(&closed);
    survey_restarts(composer, &world, today)
        .services
        .into_iter()
        .filter(|(_, pending)| pending.halted_inputs.is_some())
        .map(|(name, pending)| (name, pending.nodes))
        .collect()
}

/// The statuses at the end of the push, including the rollbacks that it ended.
pub(in crate::push) fn final_statuses(
    inputs: &Inputs<'_>,
    world: &World<'_>,
    push: u64,
    ended_rollbacks: &BTreeMap<ServiceName, EndedRollback>,
) -> BTreeMap<ServiceName, RolloutStatus> {
    if world.deployments.services.is_empty() && ended_rollbacks.is_empty() {
        return BTreeMap::new();
    }

    let mut statuses = rollout_statuses(&inputs.composer, world, inputs.options.today);
    for (name, ended) in ended_rollbacks {
        let Some(service) = inputs.mesh.services.get(name) else {
            continue;
        };
        let stored = world.deployments.services.get(name);
        if let Ok(version) =
            inputs
                .composer
                .versions
                .get((inputs.mesh, &world.deployments.images), service, stored)
        {
            let new = || RolloutStatus::new(version.id, push, updated(world, service, version.id));
            statuses
                .entry(name.clone())
                .or_insert_with(new)
                .end_rollback(Some(*ended));
        }
    }
    statuses
}
