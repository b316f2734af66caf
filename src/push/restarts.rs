//! Finds the restarts of a service with `rollout` whose cause is not a new version. They go in waves too.
//!
//! A secret, a rotation or another machine's variable changes a service's files without changing its version. Such
//! restarts are found by comparing each machine's composed release with its acknowledged one.

use std::collections::{BTreeMap, BTreeSet};

use jiff::civil::Date;

use super::survey::{NodeSummary, Survey, map_nodes, summary_of};
use crate::compose::parts::Parts;
use crate::compose::rules::closed_accounts::has_closed_account;
use crate::compose::rules::data::uses_closed_database;
use crate::compose::rules::waves::reachable;
use crate::compose::{Composer, World};
use crate::delivery::applied_services;
use crate::mesh::Service;
use crate::state::deployment::RestartHalt;
use crate::state::manifest::{Manifest, ServiceManifest};
use crate::types::{Digest, NodeName, ServiceName};

/// The restarts of one service that can wait.
#[derive(Debug)]
pub(super) struct PendingRestarts {
    pub nodes: BTreeSet<NodeName>,
    /// Whether the restart that failed, or whose soak did, may still be pending with the same files.
    pub is_halted: bool,
}

#[derive(Debug)]
pub(super) struct RestartSurvey {
    /// Has every service with `rollout`.
    pub services: BTreeMap<ServiceName, PendingRestarts>,
    /// The composed machines without a pending restart. No wave of restarts changes their releases.
    pub summaries: Survey,
}

/// The result for one machine. Releases are large, so they are not kept.
#[derive(Default)]
struct MachineRestarts {
    pending: BTreeSet<ServiceName>,
    /// The services whose restart has failed here, and whose files have changed since.
    corrected: BTreeSet<ServiceName>,
    summary: Option<NodeSummary>,
}

/// The schedule of `world` must defer no restart.
pub(super) fn survey_restarts(
    composer: &Composer,
    world: &World<'_>,
    today: Date,
) -> RestartSurvey {
    let goals = composer.goals(world).iter();
    let services: Vec<_> = goals
        .filter(|(_, goal)| goal.rollout().is_some())
        .filter_map(|(name, _)| world.mesh.services.get(name))
        .collect();
    let nodes: BTreeSet<&NodeName> = services
        .iter()
        .flat_map(|service| reachable(world, service, today))
        .collect();
    let machines = map_nodes(&nodes.into_iter().collect::<Vec<_>>(), |node| {
        restarts_on(composer, world, node).unwrap_or_default()
    });
    let pending = |service: &Service| {
        let name = &service.name;
        let is_pending = |node: &&NodeName| {
            machines
                .get(*node)
                .is_some_and(|machine| machine.pending.contains(name))
        };
        let nodes: BTreeSet<_> = service.nodes.iter().filter(is_pending).cloned().collect();
        let is_halted = halt_of(world, name).is_some_and(|failed| {
            let node = &failed.halt.node;
            let is_corrected = machines
                .get(node)
                .is_some_and(|machine| machine.corrected.contains(name));
            !nodes.is_empty() && service.nodes.contains(node) && !is_corrected
        });
        (name.clone(), PendingRestarts { nodes, is_halted })
    };
    RestartSurvey {
        services: services.into_iter().map(pending).collect(),
        summaries: machines
            .into_iter()
            .filter_map(|(node, machine)| Some((node, machine.summary?)))
            .collect(),
    }
}

/// `None` if the machine has no release, or does not compose.
fn restarts_on(composer: &Composer, world: &World<'_>, node: &NodeName) -> Option<MachineRestarts> {
    let sent = world.machine(node).sent.as_ref()?;
    let (release, outline) = composer.release(world, node).ok()?;
    let restarted = if sent.is_foreign || release.digest() == sent.manifest.digest() {
        BTreeSet::new()
    } else {
        restarted_services(&sent.manifest, &release)
    };
    let mut found = MachineRestarts::default();
    for (name, service) in release
        .services
        .iter()
        .filter(|(name, _)| composer.has_rollout(name))
    {
        if restarted.contains(name) && can_wait(world, name, node) {
            found.pending.insert(name.clone());
        } else if outline.waits.contains_key(name) {
            continue; // its files are unknown
        }
        let failed = halt_of(world, name).filter(|failed| failed.halt.node == *node);
        if failed.is_some_and(|failed| failed.inputs != inputs(name, service)) {
            found.corrected.insert(name.clone());
        }
    }
    if found.pending.is_empty() {
        found.summary = Some(summary_of(world, node, Ok((release, outline))));
    }
    Some(found)
}

pub(super) fn halt_of<'a>(world: &World<'a>, name: &ServiceName) -> Option<&'a RestartHalt> {
    world.deployments.services.get(name)?.restart_halt.as_ref()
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
