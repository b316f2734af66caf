//! Rule 7, leaders: holds a service at its version until the version of another service has succeeded.
//!
//! A service is held while one that it `follows` is unfinished, halted or rolled back. It is also held while its target
//! shares a changed source or template with such a version. As many rollouts go together as services have succeeded
//! with that change, unless a migration or a failure holds them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use camino::{Utf8Path, Utf8PathBuf};

use super::outline::has_revoked_account;
use super::rollouts::{Goal, Goals, Held, LeaderState};
use crate::compose::World;
use crate::compose::sources::normalize;
use crate::mesh::{DeployPolicies, Mesh, Service};
use crate::state::deployment::Deployment;
use crate::state::version::Version;
use crate::types::{Digest, ServiceName};

/// Sources and templates, by content and normalized path.
pub(crate) type Inputs<'a> = BTreeSet<(Digest, &'a Utf8Path)>;

/// The declared policies, and a default one for both sides of each `follows`, so that their versions are tracked.
pub(crate) fn policies(mesh: &Mesh) -> DeployPolicies {
    let mut policies = mesh.policies.clone();
    for (follower, service) in &mesh.services {
        for name in service.follows.iter().flat_map(|leader| [follower, leader]) {
            policies.entry(name.clone()).or_default();
        }
    }
    policies
}

/// Applies rules 6 and 7 to the services. `declared` gives a service's declared version, if its sources are readable.
pub(crate) fn goals(
    world: &World<'_>,
    policies: &DeployPolicies,
    declared: &dyn Fn(&Service) -> Option<Arc<Version>>,
) -> Goals {
    let stored = &world.deployments.services;
    let mut names: Vec<_> = policies
        .keys()
        .chain(stored.keys())
        .collect::<BTreeSet<_>>()
        .into_iter()
        .collect();
    names.sort_by_key(|name| world.mesh.leaders(name).count());
    let mut goals = Goals::new();
    for name in names {
        let Some(declared) = world.mesh.services.get(name).and_then(declared) else {
            continue;
        };
        let has_leader_returned = world.mesh.leaders(name).next().is_some_and(|leader| {
            goals.contains_key(leader) && !is_rolled_back(world, &goals, leader)
        });
        let started = stored.get(name).filter(|stored| {
            stored.applies_to(declared.id) && !(follows_rollback(stored) && has_leader_returned)
        });
        let mut goal = Goal::new(declared, policies.get(name).cloned(), started);
        goal.held = held_by_leader(world, &goals, name, &goal);
        goals.insert(name.clone(), goal);
    }
    hold_shared_changes(world, &mut goals, declared);
    goals
}

fn follows_rollback(stored: &Deployment) -> bool {
    stored
        .rollback
        .is_some_and(|rollback| rollback.follows_leader)
}

/// The stored deployment of `name`, if it still applies.
fn started<'a>(world: &World<'a>, goals: &Goals, name: &ServiceName) -> Option<&'a Deployment> {
    let stored = world.deployments.services.get(name)?;
    goals.get(name)?.is_started.then_some(stored)
}

fn is_rolled_back(world: &World<'_>, goals: &Goals, name: &ServiceName) -> bool {
    started(world, goals, name).is_some_and(|stored| stored.rollback.is_some())
}

/// The state of the declared version of `name`, unless it has succeeded.
fn leader_state(world: &World<'_>, goals: &Goals, name: &ServiceName) -> Option<LeaderState> {
    let goal = goals.get(name)?;
    if is_rolled_back(world, goals, name) {
        return Some(LeaderState::RolledBack);
    }
    if goal.is_halted {
        return Some(LeaderState::Halted);
    }
    let policy = goal.policy.as_ref().filter(|_| world.schedule.is_some())?;
    let is_complete = started(world, goals, name).is_some_and(|stored| stored.is_complete);
    let has_work = policy.migrate.is_some() || !world.mesh.services.get(name)?.nodes.is_empty();
    (has_work && !is_complete).then_some(LeaderState::Unfinished)
}

fn held_by_leader(
    world: &World<'_>,
    goals: &Goals,
    name: &ServiceName,
    goal: &Goal,
) -> Option<Held> {
    let stored = world.deployments.services.get(name);
    // The stable version was current after an earlier migration, so returning to it needs none.
    let is_stable = stored.is_some_and(|stored| stored.stable == Some(goal.target.id));
    let is_rolling_back = goal.is_started && stored.is_some_and(follows_rollback);
    world.mesh.leaders(name).find_map(|leader| {
        let state = if is_stable {
            (is_rolling_back && goals.get(leader)?.is_halted).then_some(LeaderState::Halted)
        } else {
            leader_state(world, goals, leader)
        };
        Some(Held {
            leader: leader.clone(),
            state: state?,
            shared: BTreeSet::new(),
        })
    })
}

/// Holds the services that share a changed input with a version that has not succeeded. A faulty input could break them all.
fn hold_shared_changes(
    world: &World<'_>,
    goals: &mut Goals,
    declared: &dyn Fn(&Service) -> Option<Arc<Version>>,
) {
    let mut candidates: Vec<(&Service, LeaderState, Arc<Version>)> = goals
        .iter()
        .filter_map(|(name, goal)| {
            let state = leader_state(world, goals, name)?;
            Some((
                world.mesh.services.get(name)?,
                state,
                Arc::clone(&goal.declared),
            ))
        })
        .filter(|(leader, state, _)| {
            let can_finish = !leader.nodes.is_empty() && !has_revoked_account(world, leader);
            can_finish || *state != LeaderState::Unfinished
        })
        .collect();
    // Of two unfinished versions with a common change, one that migrates goes first.
    candidates.sort_by_key(|(_, state, version)| {
        (
            *state == LeaderState::Unfinished,
            version.definition.migrate.is_none(),
        )
    });
    let changes: Vec<(&ServiceName, LeaderState, Inputs<'_>)> = candidates
        .iter()
        .map(|(leader, state, version)| {
            (
                &leader.name,
                *state,
                &inputs(version) - &stable_inputs(world, &leader.name),
            )
        })
        .filter(|(.., changed)| !changed.is_empty())
        .collect();
    if changes.is_empty() {
        return;
    }
    let target = |service: &Service| {
        let target = goals
            .get(&service.name)
            .map(|goal| Arc::clone(&goal.target));
        target.or_else(|| declared(service))
    };
    let versions: Vec<_> = world.mesh.services.values().map(target).collect();
    let mut members: Vec<_> = (world.mesh.services.keys().zip(&versions))
        .map(|(name, version)| Member::new(name, version.as_ref(), goals))
        .collect();
    let positions: BTreeMap<_, _> = world.mesh.services.keys().zip(0..).collect();
    let mut order = Order::new(world, &positions);
    // Many leaders may have the same change.
    let mut sharers = BTreeMap::new();
    for (leader, state, changed) in &changes {
        let Some(&position) = positions.get(leader) else {
            continue;
        };
        let awaited = order.awaited_by(position);
        let sharers = sharers
            .entry(changed)
            .or_insert_with(|| find_sharers(world, &members, changed));
        let declared = goals.get(*leader).map(|goal| &goal.declared.definition);
        let is_only_unfinished = *state == LeaderState::Unfinished
            && declared.is_some_and(|definition| definition.migrate.is_none());
        for sharer in sharers.iter().filter(|sharer| sharer.position != position) {
            let (index, shared) = (sharer.position, &sharer.new_paths);
            let Some(member) = members.get_mut(index) else {
                continue;
            };
            member.shares_change = true;
            let goes_along = is_only_unfinished && sharer.is_proven && member.has_rollout;
            if !shared.is_empty() && !goes_along && !awaited.contains(index) {
                order.add(index, position, &awaited);
                member.held.get_or_insert_with(|| Held {
                    leader: ServiceName::clone(leader),
                    state: *state,
                    shared: shared.clone(),
                });
            }
        }
    }
    for member in members {
        if let Some(target) = member.target.filter(|_| member.shares_change) {
            let goal = goals.entry(member.name.clone());
            let goal = goal.or_insert_with(|| Goal::new(Arc::clone(target), None, None));
            goal.shares_change = true;
            goal.held = goal.held.take().or(member.held);
        }
    }
}

/// A service, while shared changes are compared.
struct Member<'a> {
    name: &'a ServiceName,
    /// `None` if its sources are unreadable.
    target: Option<&'a Arc<Version>>,
    delivered: Inputs<'a>,
    has_rollout: bool,
    shares_change: bool,
    held: Option<Held>,
}

impl<'a> Member<'a> {
    fn new(name: &'a ServiceName, target: Option<&'a Arc<Version>>, goals: &Goals) -> Self {
        Self {
            name,
            target,
            delivered: target.map(|target| inputs(target)).unwrap_or_default(),
            has_rollout: goals.get(name).and_then(Goal::rollout).is_some(),
            shares_change: false,
            held: None,
        }
    }
}

/// A member that delivers some of a leader's changed inputs.
struct Sharer {
    position: usize,
    /// The paths of those that are new to it too.
    new_paths: BTreeSet<Utf8PathBuf>,
    /// Whether enough other members have succeeded with all of these for it to go beside the leader.
    is_proven: bool,
}

fn find_sharers(world: &World<'_>, members: &[Member<'_>], changed: &Inputs<'_>) -> Vec<Sharer> {
    let (mut found, mut proven) = (Vec::new(), Inputs::new());
    for (position, member) in members.iter().enumerate() {
        let common = &member.delivered & changed;
        if !common.is_empty() {
            let stable = stable_inputs(world, member.name);
            proven.extend(common.intersection(&stable).copied());
            found.push((position, &common - &stable));
        }
    }
    // One success proves little, since that service may run none of the code. So the number of rollouts only doubles.
    let succeeded = found.iter().filter(|(_, new)| new.is_empty()).count();
    let mut pending = 0;
    let sharer = |(position, new): (usize, Inputs<'_>)| {
        pending += usize::from(!new.is_empty());
        Sharer {
            position,
            new_paths: new.iter().map(|(_, path)| path.to_path_buf()).collect(),
            is_proven: pending <= succeeded && new.is_subset(&proven),
        }
    };
    found.into_iter().map(sharer).collect()
}

pub(crate) fn inputs(version: &Version) -> Inputs<'_> {
    let sources = version.sources().map(|(path, digest, _)| (path, digest));
    let templates = version.templates.iter();
    let templates = templates.map(|(path, text)| (path.as_path(), Digest::of(text.as_bytes())));
    sources
        .chain(templates)
        .map(|(path, digest)| (digest, normalize(path)))
        .collect()
}

/// The inputs of the version that last succeeded. Empty if there is none.
fn stable_inputs<'a>(world: &World<'a>, name: &ServiceName) -> Inputs<'a> {
    let stored = world.deployments.services.get(name);
    let stable = stored.and_then(|stored| stored.versions.get(&stored.stable?));
    stable.map(|version| inputs(version)).unwrap_or_default()
}

/// The order between versions. Holding a service that its leader waits for would block both.
///
/// Every pair of services may be compared, so each is known by its position in the declaration.
struct Order {
    /// The services that each one waits for directly.
    direct: Vec<Vec<usize>>,
}

/// A set of positions.
struct Awaited(Vec<bool>);

impl Awaited {
    fn contains(&self, position: usize) -> bool {
        self.0.get(position) == Some(&true)
    }

    /// Returns whether `position` is new.
    fn insert(&mut self, position: usize) -> bool {
        let slot = self.0.get_mut(position);
        slot.is_some_and(|slot| !std::mem::replace(slot, true))
    }
}

impl Order {
    /// The order that `consumes` and `follows` imply.
    fn new(world: &World<'_>, positions: &BTreeMap<&ServiceName, usize>) -> Self {
        let services = &world.mesh.services;
        // A provider that is on all its machines grants accounts in any version.
        let is_starting = |provider: &&ServiceName| {
            let mut nodes = services
                .get(*provider)
                .into_iter()
                .flat_map(|service| &service.nodes);
            nodes.any(|node| world.machine(node).admits(provider).is_none())
        };
        let direct = services.values().map(|service| {
            let providers = service.consumes.keys().filter(is_starting);
            let awaited = providers.chain(&service.follows);
            awaited
                .filter_map(|other| positions.get(other).copied())
                .collect::<Vec<_>>()
        });
        Self {
            direct: direct.collect(),
        }
    }

    /// Makes `follower` wait for `leader`, which implies the services that the leader has `awaited`.
    fn add(&mut self, follower: usize, leader: usize, awaited: &Awaited) {
        if let Some(direct) = self.direct.get_mut(follower) {
            direct.retain(|other| !awaited.contains(*other));
            direct.push(leader);
        }
    }

    /// The services that must get their version before the one at `position` can finish.
    fn awaited_by(&self, position: usize) -> Awaited {
        let (mut found, mut pending) = (Awaited(vec![false; self.direct.len()]), vec![position]);
        while let Some(next) = pending.pop() {
            let direct = self.direct.get(next).into_iter().flatten().copied();
            pending.extend(direct.filter(|other| found.insert(*other)));
        }
        found
    }
}
