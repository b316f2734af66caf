//! Records the migrations that have run, and repeats one for a database that is not the one on which it ran.

use crate::compose::World;
use crate::compose::rules::migrations::migrates_on_each_machine;
use crate::compose::rules::rollouts::identify;
use crate::compose::rules::waves::reachable;
use crate::delivery::{Progress, SendRequest};
use crate::push::batch::Send;
use crate::push::inputs::Inputs;
use crate::push::stored_state::StoredState;
use crate::state::sent::Machine;
use crate::store::{State, StoreError};
use crate::types::{Finding, FindingKind, NodeName, ServiceName, Severity};

/// Applies `--migrate`, and chooses the machine again for the migrations that an earlier push left.
pub(in crate::push) fn start_migrations(
    inputs: &Inputs<'_>,
    state: &mut StoredState<'_>,
) -> Result<(), StoreError> {
    let stored = state.deployments.services.iter();
    let due = stored.filter(|(name, stored)| {
        stored.migrates_on.is_some() || inputs.deploy.data.migrated.contains(*name)
    });
    for name in due.map(|(name, _)| name.clone()).collect::<Vec<_>>() {
        if inputs.deploy.data.migrated.contains(&name) {
            state.edit_deployment(&name, |deployment| deployment.halt = None);
        }
        repeat_migration(inputs, state, &name)?;
    }
    Ok(())
}

fn has_migration(inputs: &Inputs<'_>, name: &ServiceName) -> bool {
    inputs
        .composer
        .policies
        .get(name)
        .is_some_and(|policy| policy.migrate.is_some())
}

pub(in crate::push) fn repeat_migration(
    inputs: &Inputs<'_>,
    state: &mut StoredState<'_>,
    name: &ServiceName,
) -> Result<(), StoreError> {
    let has_run = state
        .deployments
        .services
        .get(name)
        .is_some_and(|stored| stored.is_migrated);
    if !has_run || !has_migration(inputs, name) {
        return Ok(());
    }
    let Some(node) = next_machine(inputs, state, name, None) else {
        return Ok(());
    };
    state.edit_deployment(name, |deployment| {
        deployment.migrates_on = Some(node.clone())
    });
    state.machine(&node).force_reapply([name]);
    state.record_all()
}

/// The machine that repeats the migration first, or after the `previous` one.
fn next_machine(
    inputs: &Inputs<'_>,
    state: &StoredState<'_>,
    name: &ServiceName,
    previous: Option<&NodeName>,
) -> Option<NodeName> {
    let service = inputs.mesh.services.get(name)?;
    let world = state.scheduled_world(inputs.mesh);
    let mut nodes = reachable(&world, service, inputs.options.today);
    let follows = |node: &&NodeName| {
        previous.is_none_or(|previous| *node > previous && migrates_on_each_machine(service))
    };
    nodes.find(follows).cloned()
}

/// Records a success that the machine reports. The outcome of a failed send does not tell: a send that has closed an
/// account ends as rolled back even if it fails before or in its migration.
pub(in crate::push) fn observe_migration(
    inputs: &Inputs<'_>,
    state: &mut StoredState<'_>,
    request: &SendRequest,
    progress: &Progress,
) {
    if let Progress::Step {
        step,
        service: Some(name),
    } = progress
        && step == "migrated"
        && request.bundle.manifest.migrations().contains_key(name)
    {
        record_migration(inputs, state, name, &request.target.node.name);
    }
}

/// Passes a repeated migration on to the next machine that has data of its own. The last one ends the mismatch that a
/// restore has recorded.
pub(in crate::push) fn record_migration(
    inputs: &Inputs<'_>,
    state: &mut StoredState<'_>,
    name: &ServiceName,
    node: &NodeName,
) {
    let stored = state.deployments.services.get(name);
    let mut due = stored.and_then(|stored| stored.migrates_on.clone());
    if due.as_ref() == Some(node) {
        due = next_machine(inputs, state, name, Some(node));
        if let Some(next) = &due {
            state.machine(next).force_reapply([name]);
        }
    }
    state.edit_deployment(name, |deployment| {
        deployment.is_migrated = true;
        deployment.migrates_on.clone_from(&due);
    });
    if due.is_some() {
        return;
    }
    state.edit_data(|records| {
        for data in records.services.values_mut() {
            data.restored_schemas.remove(name);
        }
    });
}

/// Names a skipped migration if the service starts afresh, and grid cannot vouch for its database.
pub(in crate::push) fn note_skipped_migrations(inputs: &Inputs<'_>, state: &State, send: &Send) {
    let (node, release) = (send.node(), &send.bundle.manifest);
    for name in release.services.keys() {
        if !has_migration(inputs, name) || release.migrations().contains_key(name) {
            continue;
        }
        let providers = inputs
            .mesh
            .services
            .get(name)
            .into_iter()
            .flat_map(|service| service.consumes.keys());
        let is_inspected = providers
            .filter_map(|provider| inputs.mesh.services.get(provider)?.provides.as_ref())
            .any(|provides| provides.provider.traits().has_schemas);
        if !is_inspected
            && state
                .fleet
                .values()
                .all(|machine| machine.holds(name).is_none())
        {
            inputs.note_once(FindingKind::Data.warning(format!(
                    "{name} starts on {node} without its migration, which has run before; if its database is new, push with `--migrate {name}`"
                )).of(name).on(node));
        }
    }
}

/// Names each migration that has run for a version which no machine runs. A send with an unknown result may have started it.
pub(crate) fn migrations_ahead(world: &World<'_>, severity: Severity) -> Vec<Finding> {
    let deployments = world.deployments.services.iter();
    let migrated =
        deployments.filter(|(_, deployment)| deployment.is_migrated && deployment.is_on_trial());
    let findings = migrated.filter_map(|(name, stored)| {
        let (service, target) = (world.mesh.services.get(name)?, stored.versions.get(&stored.target)?);
        let machines = service.nodes.iter().map(|node| world.machine(node));
        let may_run = machines.flat_map(Machine::possible_composed).any(|(other, held)| {
            other == name && identify(stored, name, held).is_some_and(|identified| identified.version.id == target.id)
        });
        if target.definition.migrate.is_none() || may_run {
            return None;
        }
        let consequence = match world.uses.holders(name).next() {
            Some(_) => ": its previous version runs on the migrated data",
            None => "",
        };
        let text = format!(
            "the migration of {name} has run for the version of push {}, which is not running{consequence}",
            stored.since
        );
        Some(FindingKind::General.with(severity, text).of(name))
    });
    findings.collect()
}
