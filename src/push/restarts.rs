//! Finds the restarts of a service with `rollout` whose cause is not a new version. They go in waves too.
//!
//! A secret, a rotation or another machine's variable changes a service's files without changing its version. Such
//! restarts are found by comparing each machine's composed release with its acknowledged one.

use std::collections::{BTreeMap, BTreeSet};

use jiff::civil::Date;

use super::survey::map_nodes;
use crate::compose::parts::Parts;
use crate::compose::rules::closed_accounts::has_closed_account;
use crate::compose::rules::data::uses_closed_database;
use crate::compose::rules::waves::reachable;
use crate::compose::{Composer, World};
use crate::delivery::applied_services;
use crate::state::deployment::RestartHalt;
use crate::state::manifest::{Manifest, ServiceManifest};
use crate::types::{Digest, NodeName, ServiceName};

/// The machines on which one service needs a restart that can wait, each with the digest of its new files.
#[derive(Debug, Default)]
pub(super) struct PendingRestarts {
    pub nodes: BTreeMap<NodeName, Digest>,
    /// The machines whose files are unknown, because the service waits or does not compose, or the machine is on hold.
    unknown: BTreeSet<NodeName>,
    /// The digest of the files on each machine that needs no restart.
    restarted: BTreeMap<NodeName, Digest>,
}

impl PendingRestarts {
    /// Whether the restart that failed, or whose soak did, may still be pending with the same files.
    pub fn is_halted_by(&self, failed: &RestartHalt) -> bool {
        let node = &failed.halt.node;
        self.nodes.get(node) == Some(&failed.inputs)
            || ((self.unknown.contains(node) || self.restarted.get(node) == Some(&failed.inputs))
                && !self.nodes.is_empty())
    }
}

/// The pending restarts of each service with `rollout`. The schedule of `world` must defer none.
pub(super) fn pending_restarts(
    composer: &Composer,
    world: &World<'_>,
    today: Date,
) -> BTreeMap<ServiceName, PendingRestarts> {
    let goals = composer.goals(world).iter();
    let services: Vec<_> = goals
        .filter(|(_, goal)| goal.rollout().is_some())
        .filter_map(|(name, _)| world.mesh.services.get(name))
        .collect();
    let nodes: BTreeSet<&NodeName> = services
        .iter()
        .flat_map(|service| reachable(world, service, today))
        .collect();
    // Releases are large, so only the result for each service is kept.
    let restarts = map_nodes(&Vec::from_iter(nodes), |node| {
        let mut found = BTreeMap::new();
        let Some(sent) = &world.machine(node).sent else {
            return found;
        };
        let Ok((release, outline)) = composer.release(world, node) else {
            return found;
        };
        let restarted = match sent.is_foreign || release.digest() == sent.manifest.digest() {
            true => BTreeSet::new(),
            false => restarted_services(&sent.manifest, &release),
        };
        for (name, service) in release
            .services
            .iter()
            .filter(|(name, _)| composer.has_rollout(name))
        {
            let can_wait = restarted.contains(name) && can_wait(world, name, node);
            if can_wait || !outline.waits.contains_key(name) {
                found.insert(name.clone(), (can_wait, inputs(name, service)));
            }
        }
        found
    });
    let pending = services.iter().map(|service| {
        let mut pending = PendingRestarts::default();
        for node in &service.nodes {
            match restarts
                .get(node)
                .and_then(|found| found.get(&service.name))
            {
                Some((true, inputs)) => _ = pending.nodes.insert(node.clone(), *inputs),
                Some((false, inputs)) => _ = pending.restarted.insert(node.clone(), *inputs),
                None => _ = pending.unknown.insert(node.clone()),
            }
        }
        (service.name.clone(), pending)
    });
    pending.collect()
}

/// A service cannot wait if its account or database is closed, or if another store delivered it.
fn can_wait(world: &World<'_>, name: &ServiceName, node: &NodeName) -> bool {
    let held = world.machine(node).holds_composed(name);
    held.is_some_and(|held| !has_closed_account(world, name, held))
        && !uses_closed_database(world, name, node)
}

/// The services of `old` that `new` applies again. A service without `apply` counts if its files change, because it may
/// reload them by itself.
pub(super) fn restarted_services(old: &Manifest, new: &Manifest) -> BTreeSet<ServiceName> {
    let changed = new.services.iter().filter(|(name, new)| {
        let old = old.services.get(*name).filter(|old| old != new);
        old.is_some_and(|old| {
            let [old, new] = [old, *new].map(|service| Parts::of(name, service, false).own);
            old != new
        })
    });
    changed
        .map(|(name, _)| name.clone())
        .chain(applied_services(old, new))
        .collect()
}

/// The digest of a service's files and commands, without its grant list.
pub(super) fn inputs(name: &ServiceName, service: &ServiceManifest) -> Digest {
    let parts = Parts::of(name, service, false);
    let files: Vec<_> = parts.own.values().chain(parts.commands.values()).collect();
    // Cannot fail: there are no maps.
    Digest::of(&serde_json::to_vec(&(files, service.again)).unwrap_or_default())
}
