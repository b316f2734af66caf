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
use crate::state::former_inputs::MIN_GENERATED_BYTES;
use crate::state::manifest::{FileEntry, Manifest, ServiceManifest};
use crate::state::steps::{Effect, GENERATED_SCRIPTS, INPUTS_FILE, STOP};
use crate::types::{Digest, NodeName, ServiceName};

/// The restarts of one service that can wait.
#[derive(Debug)]
pub(super) struct PendingRestarts {
    pub nodes: BTreeSet<NodeName>,
    /// The digest of the inputs, if the restart that failed, or whose soak did, may still be pending with the same ones.
    pub halted_inputs: Option<Digest>,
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
    /// The services whose restart has failed here, each with the digest of its inputs unless they have changed since.
    failed: BTreeMap<ServiceName, Option<Digest>>,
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
        let failed = halt_of(world, name)
            .filter(|failed| !nodes.is_empty() && service.nodes.contains(&failed.halt.node));
        let halted_inputs = failed.and_then(|failed| {
            let machine = machines.get(&failed.halt.node);
            let compared = machine.and_then(|machine| machine.failed.get(name));
            compared.copied().unwrap_or(Some(failed.inputs))
        });
        (
            name.clone(),
            PendingRestarts {
                nodes,
                halted_inputs,
            },
        )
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
        if let Some(failed) = halt_of(world, name).filter(|failed| failed.halt.node == *node) {
            let now = inputs(name, service);
            let former = world
                .machine(node)
                .holds(name)
                .map(|held| former_inputs(name, service, held));
            let is_unchanged = failed.inputs == now || Some(failed.inputs) == former;
            found
                .failed
                .insert(name.clone(), is_unchanged.then_some(now));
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
        // The units of `run` may arrive and leave without a restart.
        let old = old.services.get(*name);
        let old = old.filter(|old| old != new && new.command(name, STOP.name).is_none());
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

/// Whether a change to `file` can correct a failed restart. An upgrade of grid changes only other files.
fn is_input(name: &ServiceName, service: &ServiceManifest, file: &FileEntry) -> bool {
    let command = file
        .path
        .as_str()
        .strip_prefix(&format!("commands/{name}/"));
    let is_generated = service.former_inputs.is_some()
        || service.command(name, INPUTS_FILE).is_some()
        || file.size > MIN_GENERATED_BYTES;
    command.map_or(!file.numbers_first_copy(), |command| {
        let is_script = GENERATED_SCRIPTS.contains(&command)
            || ["test", "secure", "check", "stop", "remove"].contains(&command);
        Effect::of(command) != Effect::None && !(is_script && is_generated)
    })
}

/// The digest of the files that can correct a failed restart, without the grant list.
pub(super) fn inputs(name: &ServiceName, service: &ServiceManifest) -> Digest {
    let mut parts = Parts::of(name, service, false);
    parts
        .commands
        .retain(|_, file| is_input(name, service, file));
    digest_of(&parts, service.again)
}

/// The digest that grid 0.1 stored for a failure of `service`. It includes the scripts, which `held` still has.
fn former_inputs(name: &ServiceName, service: &ServiceManifest, held: &ServiceManifest) -> Digest {
    let (mut parts, mut scripts) = (
        Parts::of(name, service, false),
        Parts::of(name, held, false).commands,
    );
    scripts.retain(|_, file| !is_input(name, held, file));
    let added = service.command(name, INPUTS_FILE);
    parts
        .commands
        .retain(|_, file| is_input(name, service, file) && Some(*file) != added);
    parts.commands.append(&mut scripts);
    digest_of(&parts, service.again)
}

fn digest_of(parts: &Parts<'_>, again: u32) -> Digest {
    let files: Vec<_> = parts.own.values().chain(parts.commands.values()).collect();
    // Cannot fail: there are no maps.
    Digest::of(&serde_json::to_vec(&(files, again)).unwrap_or_default())
}

#[cfg(test)]
mod tests;
