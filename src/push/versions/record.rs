//! Records the versions of services without a deploy policy, at the end of a push and before its first send.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::SizeLimit;
use super::catalog::Catalog;
use super::files::store_files;
use crate::compose::is_equivalent;
use crate::compose::rules::services::Placed;
use crate::compose::{Composer, World};
use crate::mesh::Service;
use crate::push::inputs::Inputs;
use crate::push::restarts;
use crate::push::stored_state::StoredState;
use crate::push::survey::Survey;
use crate::state::version::Version;
use crate::store::{Change, State, StoreError};
use crate::types::{FindingKind, NodeName, ServiceName};

/// Notes the new versions as last pushed, so that a rollback after a killed push withdraws the right ones.
/// Returns the contents that the next commit must include.
pub(in crate::push) fn announce_versions(
    inputs: &Inputs<'_>,
    state: &mut StoredState<'_>,
) -> Result<Vec<Change>, StoreError> {
    let mut declared = declared_versions(inputs, state);
    if !inputs.deploy.keeps_all_versions || declared.is_empty() {
        return Ok(Vec::new());
    }
    let mut catalog = state.catalog()?;
    declared.retain(|(service, _)| !catalog.entries(&service.name).is_empty());
    let differing = declared.iter().filter_map(|(service, version)| {
        let current = catalog.current(&service.name);
        current.filter(|entry| entry.id != version.id)
    });
    let previous = Catalog::versions(state.store, differing)?;
    for (service, version) in &declared {
        let is_same = |old| is_equivalent(inputs.mesh, service, old, version);
        let is_current = catalog.current(&service.name).is_some_and(|entry| {
            entry.id == version.id || previous.get(&entry.id).is_some_and(is_same)
        });
        catalog.set_undelivered(&service.name, (!is_current).then_some(version.id));
    }
    Ok(state.set_catalog(catalog, Vec::new()))
}

/// The versions that the push takes from the checkout, for the services without a stored deployment.
fn declared_versions<'a>(inputs: &Inputs<'a>, state: &State) -> Vec<(&'a Service, Arc<Version>)> {
    let declaration = (inputs.mesh, &state.deployments.images);
    let services = inputs.mesh.services.values();
    services
        .filter(|service| !state.deployments.services.contains_key(&service.name))
        .filter(|service| !inputs.keeping.keeps(&service.name))
        .filter_map(|service| {
            let version = inputs.composer.versions.get(declaration, service, None);
            Some((service, version.ok()?))
        })
        .collect()
}

/// Whether the checkout has left a version that reached no machine. A rollback must no longer withdraw that one.
fn replaces_undelivered(inputs: &Inputs<'_>, state: &State, catalog: &Catalog) -> bool {
    let undelivered = catalog.undelivered();
    let is_replaced = |(service, version): &(&Service, Arc<Version>)| {
        let last = undelivered.get(&service.name);
        last.is_some_and(|id| *id != version.id)
    };
    !undelivered.is_empty() && declared_versions(inputs, state).iter().any(is_replaced)
}

/// Adds each declared version that at least one machine runs to the catalog.
pub(in crate::push) fn record_versions(
    inputs: &Inputs<'_>,
    state: &mut StoredState<'_>,
    sent: &BTreeSet<NodeName>,
) -> Result<(), StoreError> {
    if !inputs.deploy.keeps_all_versions {
        return Ok(());
    }
    let mut catalog = state.catalog()?;
    let is_idle = !state.has_committed() && !state.deployments.catalog.is_empty();
    if is_idle && !replaces_undelivered(inputs, state, &catalog) {
        return Ok(());
    }
    let mesh = inputs.mesh;
    let survey = &state.survey(mesh, &inputs.composer);
    let neighbours = current_neighbours(&inputs.composer, &state.scheduled_world(mesh));
    let runs_declared = |service: &Service, node: &NodeName| match neighbours.get(node) {
        Some(current) => current.contains(&service.name),
        None => is_current(survey, service, node),
    };
    let edits = state
        .deployments
        .data
        .edits
        .iter()
        .filter(|one| one.waits());
    let awaited: BTreeSet<_> = edits.filter_map(|one| one.edit.predecessor()).collect();
    catalog.retain(|name| {
        mesh.services.contains_key(name) || inputs.keeping.keeps(name) || awaited.contains(name)
    });
    let declared = declared_versions(inputs, state);
    let limit = |version: &Version| SizeLimit::of(version, false, inputs.hooks.has_small_store);
    let differing = declared.iter().filter_map(|(service, version)| {
        catalog
            .current(&service.name)
            .filter(|entry| entry.id != version.id || limit(version).keeps_more_of(version))
    });
    let previous = Catalog::versions(state.store, differing)?;
    let mut changes = Vec::new();
    for (service, declared) in &declared {
        let (name, push) = (&service.name, state.push);
        let current = catalog.current(name).map(|entry| entry.id);
        let previous = current.and_then(|id| previous.get(&id));
        let equivalent =
            previous.filter(|previous| is_equivalent(mesh, service, previous, declared));
        let version = equivalent.unwrap_or(declared);
        let running = service
            .nodes
            .iter()
            .filter(|node| runs_declared(service, node))
            .count();
        let is_everywhere = running == service.nodes.len();
        let limit = limit(version);
        let lacks_files =
            previous.is_some_and(|kept| kept.large_files.len() < limit.select(kept).len());
        let is_undelivered = running == 0 && !is_everywhere && current != Some(version.id);
        catalog.set_undelivered(name, is_undelivered.then_some(declared.id));
        if running == 0 {
            catalog.supersede(name, version.id, push);
        } else if current == Some(version.id) && !lacks_files {
            catalog.add(name, version, push, is_everywhere);
        } else {
            let mut small_files = Vec::new();
            let stored = store_files(
                state.store,
                inputs.sources.as_ref(),
                version,
                previous.as_slice(),
                limit,
                &mut small_files,
            )?;
            if let Some(warning) = limit.warning(name, &stored) {
                inputs.note_once(FindingKind::General.note(warning).of(name));
            }
            // A send has stored them already.
            let was_sent = |node| sent.contains(node) && runs_declared(service, node);
            if !service.nodes.iter().any(was_sent) {
                changes.append(&mut small_files);
            }
            catalog.add(name, &stored, push, is_everywhere);
        }
    }
    state.commit_catalog(catalog, changes)
}

fn is_current(survey: &Survey, service: &Service, node: &NodeName) -> bool {
    survey.get(node).is_some_and(|summary| {
        !summary.is_behind()
            && !summary.waits.contains_key(&service.name)
            && !summary.revoked.contains(&service.name)
    })
}

/// For each machine with restrictions: the other services that it runs as declared.
fn current_neighbours(
    composer: &Composer,
    world: &World<'_>,
) -> BTreeMap<NodeName, BTreeSet<ServiceName>> {
    let mut found = BTreeMap::new();
    for (node, restricted) in world
        .schedule
        .iter()
        .flat_map(|schedule| &schedule.restrictions)
    {
        let current: &mut BTreeSet<_> = found.entry(node.clone()).or_default();
        let Ok((release, outline)) = composer.release(world, node) else {
            continue;
        };
        for (name, wanted) in &release.services {
            let held = world.machine(node).holds(name);
            if !restricted.contains_key(name)
                && matches!(outline.services.get(name), Some(Placed::Declared { .. }))
                && held.is_some_and(|held| {
                    restarts::inputs(name, held) == restarts::inputs(name, wanted)
                })
            {
                current.insert(name.clone());
            }
        }
    }
    found
}
