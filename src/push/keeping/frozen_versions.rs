//! Refuses any other version of a service whose maintenance is frozen, its removal or replacement, and the start
//! of a stopped process.

use std::collections::BTreeSet;

use super::refusals::{Effect, Refusal};
use crate::compose::{Composer, World, is_equivalent, replacements};
use crate::mesh::Mesh;
use crate::push::isolation::changes::Comparison;
use crate::push::stored_state::StoredState;
use crate::push::versions::Versions;
use crate::state::maintenance::window_names;
use crate::store::StoreError;
use crate::types::text::list;
use crate::types::{FindingKind, ServiceName};

pub(super) fn refusals(
    composer: &Composer,
    mesh: &Mesh,
    state: &mut StoredState<'_>,
) -> Result<Vec<Refusal>, StoreError> {
    let windows = state.deployments.maintenance.iter();
    let frozen = windows.filter(|(_, window)| window.is_frozen);
    let frozen: Vec<_> = frozen.map(|(name, _)| name.clone()).collect();
    if frozen.is_empty() {
        return Ok(Vec::new());
    }
    let handovers = replacements::track(mesh, &state.fleet, &state.deployments.data);
    let mut refusals = of_stopped(mesh, state);
    for name in &frozen {
        let instances = state.record.deployed.instances(name);
        let ids = instances.filter_map(|(_, note)| note.version).collect();
        let kept = state.versions(ids)?;
        if would_change(composer, &state.world(mesh), name, &kept) {
            let is_heir = |other: &&ServiceName| {
                window_names(mesh, &handovers, other).any(|former| former == name)
            };
            let names: BTreeSet<_> = mesh.services.keys().filter(is_heir).chain([name]).collect();
            refusals.extend(names.into_iter().map(|service| refusal(service, name)));
        }
    }
    Ok(refusals)
}

/// A refusal for each frozen service whose `stopped` in `mesh` lacks a deployed name.
pub(super) fn of_stopped(mesh: &Mesh, state: &StoredState<'_>) -> Vec<Refusal> {
    let windows = state.deployments.maintenance.iter();
    let frozen = windows.filter(|(_, window)| window.is_frozen);
    let refusals = frozen.filter_map(|(name, _)| {
        let (deployed, declared) = (&state.record.entry(name)?.service, mesh.services.get(name)?);
        let started = &deployed.stopped - &declared.stopped;
        (!started.is_empty()).then(|| Refusal {
            message: format!(
                "{} of {name} stays in `stopped`, because its maintenance is frozen",
                list(&started)
            ),
            ..refusal(name, name)
        })
    });
    refusals.collect()
}

/// Whether the push would deliver another version than a machine runs, or last ran. `kept` are those that it may run.
fn would_change(
    composer: &Composer,
    world: &World<'_>,
    name: &ServiceName,
    kept: &Versions,
) -> bool {
    let machines = world.fleet.iter();
    let machines = machines.filter(|(node, _)| world.mesh.nodes.contains_key(*node));
    let mut instances = machines.filter_map(|(node, machine)| Some((node, machine.holds(name)?)));
    let declared = world.mesh.services.get(name);
    let Some((service, node)) =
        declared.and_then(|service| Some((service, service.nodes.first()?)))
    else {
        return instances.next().is_some();
    };
    let comparison = |node| Comparison {
        composer,
        world,
        node,
    };
    let Some(target) = comparison(node).target(name) else {
        return instances.next().is_some();
    };
    let stored = world.deployments.services.get(name);
    if stored.is_some_and(|stored| stored.rollback.is_some() && stored.target == target.id) {
        return false;
    }
    // A revocation has removed the service, or its machines are lost.
    if instances.clone().next().is_none() {
        let mut versions = kept.values();
        return !kept.is_empty()
            && !versions.any(|old| is_equivalent(world.mesh, service, old, &target));
    }
    instances.any(|(node, held)| {
        let running = comparison(node).running(service, held, Some(&target), kept);
        running.is_none_or(|running| running.id != target.id)
    })
}

fn refusal(service: &ServiceName, frozen: &ServiceName) -> Refusal {
    Refusal {
        service: service.clone(),
        effect: Effect::KeepsOnlyVersion,
        kind: FindingKind::General,
        message: if service == frozen {
            format!("{service} keeps its version, because its maintenance is frozen")
        } else {
            format!("{service} does not replace {frozen}, whose maintenance is frozen")
        },
        remedy: format!(
            "`grid maintenance {frozen} on` lets pushes deploy behind the page, and `off` ends the maintenance"
        ),
    }
}
