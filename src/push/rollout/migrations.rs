//! Records the migrations that have run, and repeats one for a database that is not the one on which it ran.

use crate::compose::World;
use crate::compose::rules::rollouts::identify;
use crate::compose::rules::waves::reachable;
use crate::delivery::{Progress, SendRequest};
use crate::push::batch::Send;
use crate::push::inputs::Inputs;
use crate::push::stored_state::StoredState;
use crate::state::sent::Machine;
use crate::store::{State, StoreError};
use crate::types::{Finding, FindingKind, ServiceName, Severity};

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
    let service = inputs
        .mesh
        .services
        .get(name)
        .filter(|_| has_run && has_migration(inputs, name));
    let Some(node) = service.and_then(|service| {
        reachable(
            &state.scheduled_world(inputs.mesh),
            service,
            inputs.options.today,
        )
        .next()
        .cloned()
    }) else {
        return Ok(());
    };
    state.edit_deployment(name, |deployment| {
        deployment.migrates_on = Some(node.clone())
    });
    state.machine(&node).force_reapply([name]);
    state.record_all()
}

/// Records a success that the machine reports. The outcome of a failed send does not tell: a send that has closed an
/// account ends as rolled back even if it fails before or in its migration.
pub(in crate::push) fn observe_migration(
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
        record_migration(state, name);
    }
}

/// Also ends a repeated migration, and the mismatch that a restore has recorded.
pub(in crate::push) fn record_migration(state: &mut StoredState<'_>, name: &ServiceName) {
    state.edit_deployment(name, |deployment| {
        deployment.is_migrated = true;
        deployment.migrates_on = None;
    });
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
