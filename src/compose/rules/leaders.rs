//! Rule 7, leaders: holds a service at its version until the version of another service has succeeded.
//!
//! A service is held while one that it `follows` is unfinished, halted or rolled back. It is also held while its target
//! shares a changed source or template with such a version.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use camino::{Utf8Path, Utf8PathBuf};

use super::outline::has_revoked_account;
use super::rollouts::{Goal, Goals, Held, LeaderState};
use crate::compose::World;
use crate::compose::sources::normalize;
use crate::mesh::{DeployPolicies, Extensions, Service};
use crate::state::deployment::Deployment;
use crate::state::version::Version;
use crate::types::{Digest, ServiceName};

/// Sources and templates, by content and normalized path.
type Inputs<'a> = BTreeSet<(Digest, &'a Utf8Path)>;

/// The services that `name` follows, nearest first.
pub(crate) fn leaders<'a>(
    extensions: &'a Extensions,
    name: &ServiceName,
) -> impl Iterator<Item = &'a ServiceName> + use<'a> {
    let leader_of = |name: &ServiceName| extensions.service(name).follows.as_ref();
    std::iter::successors(leader_of(name), move |leader| leader_of(leader))
}

/// The `declared` policies, and a default one for both sides of each `follows`, so that their versions are tracked.
pub(crate) fn policies(
    declared: Arc<DeployPolicies>,
    extensions: &Extensions,
) -> Arc<DeployPolicies> {
    let mut policies = declared;
    for (follower, settings) in &extensions.services {
        for name in settings
            .follows
            .iter()
            .flat_map(|leader| [follower, leader])
        {
            Arc::make_mut(&mut policies)
                .entry(name.clone())
                .or_default();
        }
    }
    policies
}

/// Applies rules 6 and 7 to the services. `declared` gives a service's declared version, if its sources are readable.
pub(crate) fn goals(
    world: &World<'_>,
    policies: &DeployPolicies,
    extensions: &Extensions,
    declared: &dyn Fn(&Service) -> Option<Arc<Version>>,
) -> Goals {
    let stored = &world.deployments.services;
    let mut names = Vec::from_iter(BTreeSet::from_iter(policies.keys().chain(stored.keys())));
    names.sort_by_key(|name| leaders(extensions, name).count());
    let mut goals = Goals::new();
    for name in names {
        let Some(declared) = world.mesh.services.get(name).and_then(declared) else {
            continue;
        };
        let has_leader_returned = leaders(extensions, name).next().is_some_and(|leader| {
            goals.contains_key(leader) && !is_rolled_back(world, &goals, leader)
        });
        let started = stored.get(name).filter(|stored| {
            stored.declared() == declared.id && !(follows_rollback(stored) && has_leader_returned)
        });
        let mut goal = Goal::new(declared, policies.get(name).cloned(), started);
        goal.held = held_by_leader(world, &goals, extensions, name, &goal);
        goals.insert(name.clone(), goal);
    }
    hold_shared_changes(world, &mut goals, extensions, declared);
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
    extensions: &Extensions,
    name: &ServiceName,
    goal: &Goal,
) -> Option<Held> {
    let stored = world.deployments.services.get(name);
    // The stable version was current after an earlier migration, so returning to it needs none.
    let is_stable = stored.is_some_and(|stored| stored.stable == Some(goal.target.id));
    let is_rolling_back = goal.is_started && stored.is_some_and(follows_rollback);
    leaders(extensions, name).find_map(|leader| {
        let state = match is_stable {
            true => {
                (is_rolling_back && goals.get(leader)?.is_halted).then_some(LeaderState::Halted)
            }
            false => leader_state(world, goals, leader),
        };
        Some(Held {
            leader: leader.clone(),
            state: state?,
            shared: BTreeSet::new(),
        })
    })
}

/// Holds the services that share a changed input with a version that has not succeeded.
fn hold_shared_changes(
    world: &World<'_>,
    goals: &mut Goals,
    extensions: &Extensions,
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
    let services = world.mesh.services.iter();
    let targets: Vec<_> = services
        .filter_map(|(name, service)| Some((name, target(service)?)))
        .collect();
    let targets: Vec<_> = targets
        .iter()
        .map(|(name, target)| (*name, target, inputs(target)))
        .collect();
    let mut order = Order {
        world,
        extensions,
        shared: BTreeMap::new(),
    };
    for (leader, state, changed) in changes {
        let awaited = order.awaited_by(leader);
        for (name, target, delivered) in targets.iter().filter(|(name, ..)| *name != leader) {
            let common = delivered & &changed;
            if common.is_empty() {
                continue;
            }
            let new = &common - &stable_inputs(world, name);
            let shared: BTreeSet<Utf8PathBuf> =
                new.iter().map(|(_, path)| path.to_path_buf()).collect();
            let goal = goals.entry(ServiceName::clone(name));
            let goal = goal.or_insert_with(|| Goal::new(Arc::clone(target), None, None));
            goal.shares_change = true;
            if !shared.is_empty() && !awaited.contains(name) {
                order.shared.entry(name).or_default().push(leader);
                goal.held.get_or_insert_with(|| Held {
                    leader: leader.clone(),
                    state,
                    shared,
                });
            }
        }
    }
}

fn inputs(version: &Version) -> Inputs<'_> {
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
struct Order<'a, 'w> {
    world: &'a World<'w>,
    extensions: &'a Extensions,
    /// The leaders that hold each service because of a shared change.
    shared: BTreeMap<&'a ServiceName, Vec<&'a ServiceName>>,
}

impl<'a> Order<'a, '_> {
    /// The services that must get their version before `name` can finish.
    fn awaited_by(&self, name: &'a ServiceName) -> BTreeSet<&'a ServiceName> {
        let services = &self.world.mesh.services;
        // A provider that is on all its machines grants accounts in any version.
        let is_starting = |provider: &&ServiceName| {
            let mut nodes = services
                .get(*provider)
                .into_iter()
                .flat_map(|service| &service.nodes);
            nodes.any(|node| self.world.machine(node).admits(provider).is_none())
        };
        let (mut found, mut pending) = (BTreeSet::new(), vec![name]);
        while let Some(next) = pending.pop() {
            let consumes = services
                .get(next)
                .into_iter()
                .flat_map(|service| service.consumes.keys());
            let awaited = consumes
                .filter(is_starting)
                .chain(&self.extensions.service(next).follows)
                .chain(self.shared.get(next).into_iter().flatten().copied());
            pending.extend(awaited.filter(|other| found.insert(*other)));
        }
        found
    }
}
