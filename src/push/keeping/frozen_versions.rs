//! Refuses any other version of a service whose maintenance is frozen, and also its removal or replacement.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::refusals::{Effect, Refusal};
use crate::compose::{Composer, World, is_equivalent, replacements};
use crate::mesh::Mesh;
use crate::push::DeployOptions;
use crate::push::isolation::changes::Comparison;
use crate::push::stored_state::StoredState;
use crate::push::versions::Catalog;
use crate::state::maintenance::window_names;
use crate::state::version::Version;
use crate::store::StoreError;
use crate::types::{FindingKind, ServiceName};

/// A recovery must start the services, whichever version the checkout has.
pub(super) fn refusals(
    composer: &Composer,
    mesh: &Mesh,
    deploy: &DeployOptions,
    state: &mut StoredState<'_>,
) -> Result<Vec<Refusal>, StoreError> {
    let windows = state.deployments.maintenance.iter();
    let frozen = windows.filter(|(_, window)| window.is_frozen);
    let frozen: Vec<_> = frozen.map(|(name, _)| name.clone()).collect();
    if frozen.is_empty() || deploy.recovers || !deploy.scope.is_everything() {
        return Ok(Vec::new());
    }
    let catalog = state.catalog()?;
    let handovers = replacements::track(mesh, &state.fleet, &state.deployments.data);
    let mut refusals = Vec::new();
    for name in &frozen {
        let kept = Catalog::versions(state.store, catalog.possibly_running(name))?;
        let kept: Vec<_> = kept.into_values().map(Arc::new).collect();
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

/// Whether the push would deliver another version than a machine runs, or last ran. `kept` are those that it may run.
fn would_change(
    composer: &Composer,
    world: &World<'_>,
    name: &ServiceName,
    kept: &[Arc<Version>],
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
        let differs = |old: &Arc<Version>| !is_equivalent(world.mesh, service, old, &target);
        return !kept.is_empty() && kept.iter().all(differs);
    }
    instances.any(|(node, held)| {
        let running = comparison(node).running(service, held, Some(&target), kept);
        running.is_none_or(|running| running.id != target.id)
    })
}

fn refusal(service: &ServiceName, frozen: &ServiceName) -> Refusal {
    Refusal {
        service: service.clone(),
        effect: Effect::KeepsVersion,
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
