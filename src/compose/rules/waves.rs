//! Chooses the machines of a rollout's open wave (rule 6).
//!
//! The wave follows from the number of machines that have the target, so an interrupted rollout resumes where it was.

use std::collections::BTreeMap;
use std::iter;

use jiff::civil::Date;

use super::migrations::{is_due, starts_without_data};
use super::rollouts::{Goals, identify, select, updated};
use super::services::{Outline, outline};
use crate::compose::World;
use crate::compose::schedule::Wave;
use crate::mesh::Service;
use crate::types::NodeName;

/// The outlines of the machines in one world. All services of a machine share its own.
pub(crate) type Outlines = BTreeMap<NodeName, Outline>;

/// Up to `count` waves of `service`, from the open one on. Machines that wait or are on hold are passed over, and named
/// ones come first. The schedule of `world` must have no waves.
pub(crate) fn next_waves(
    (world, outlines): (&World<'_>, &mut Outlines),
    goals: &Goals,
    service: &Service,
    is_named: impl Fn(&NodeName) -> bool,
    today: Date,
    count: usize,
) -> Option<Vec<Wave>> {
    let name = &service.name;
    let goal = goals
        .get(name)
        .filter(|goal| !goal.is_halted && goal.held.is_none())?;
    let policy = goal.policy.as_ref()?;
    let stored = world.deployments.services.get(name)?;
    let migrates =
        policy.migrate.is_some() && (!stored.is_migrated || stored.migrates_on.is_some());
    let lacks_target = |node: &&NodeName| {
        select(world, goal, service, node)
            .is_none_or(|selected| selected.version.id != goal.target.id)
    };
    let mut pending: Vec<&NodeName> = reachable(world, service, today)
        .filter(lacks_target)
        .collect();
    pending.retain(|node| stored.migrates_on.as_ref().is_none_or(|only| only == *node));
    // An unsettled machine may already have the target, so it takes up a place in the wave.
    // The first migration of a further machine may fail, and must not halt a rollback of the others.
    pending.sort_by_key(|node| {
        let is_further = starts_without_data(world, goal, service, node);
        let is_settled = !may_have_target(world, service, node);
        (is_settled, is_further, !is_named(node))
    });
    let has_own_migration = |node: &&NodeName| is_due(world, goal, service, node);
    let is_ready = |node: &&NodeName| {
        let known = outlines.entry(NodeName::clone(node));
        let outline = known.or_insert_with(|| outline(world, goals, node));
        !outline.waits.contains_key(name) && !outline.revoked.contains(name)
    };
    let mut ready = pending.into_iter().filter(is_ready).peekable();
    let (mut waves, mut done) = (Vec::new(), updated(world, service, goal.target.id).len());
    while waves.len() < count {
        let migrates =
            (migrates && waves.is_empty()) || ready.peek().is_some_and(has_own_migration);
        let size = if migrates {
            1
        } else {
            policy.left_in_wave(done, service.nodes.len())
        };
        let members = iter::from_fn(|| ready.next_if(|node| migrates || !has_own_migration(node)));
        let wave = Wave {
            nodes: members.take(size).cloned().collect(),
            migrates,
        };
        if wave.nodes.is_empty() {
            break;
        }
        done += wave.nodes.len();
        waves.push(wave);
    }
    Some(waves)
}

/// The machines of `service` that are not on hold.
pub(crate) fn reachable<'a>(
    world: &World<'a>,
    service: &'a Service,
    today: Date,
) -> impl Iterator<Item = &'a NodeName> {
    let nodes = service
        .nodes
        .iter()
        .filter_map(|node| world.mesh.nodes.get(node));
    nodes
        .filter(move |node| node.hold_in_force(today).is_none())
        .map(|node| &node.name)
}

fn may_have_target(world: &World<'_>, service: &Service, node: &NodeName) -> bool {
    let name = &service.name;
    let attempt = world.machine(node).attempt.as_ref();
    let attempted = attempt.and_then(|attempt| attempt.manifest.services.get(name));
    attempted
        .zip(world.deployments.services.get(name))
        .is_some_and(|(attempted, stored)| {
            identify(stored, name, attempted).is_some_and(|found| found.version.id == stored.target)
        })
}
