//! Treats the data of a machine that has returned to a snapshot like a restored backup.
//!
//! The machine's token shows the return. A deploy gives the machine of a remote database no new token, so a migration
//! leaves a stamp there.

use super::execution::DataSteps;
use super::steps::StampMigration;
use crate::compose::World;
use crate::compose::rules::data::destination;
use crate::compose::rules::data::writes;
use crate::compose::rules::migrations::migrates_files;
use crate::data::schema::{after_snapshot, migration_push};
use crate::data::tracking::databases;
use crate::push::inputs::Inputs;
use crate::push::planner::Planner;
use crate::push::stored_state::StoredState;
use crate::state::data::{LiveCopy, Place};
use crate::state::sent::Fleet;
use crate::store::{State, StoreError};
use crate::types::{FindingKind, NodeName, ServiceName};

/// Records the migrations that `node` may have lost by returning from the push `from` to the push `to`.
pub(in crate::push) fn record_snapshot(
    inputs: &Inputs<'_>,
    state: &mut StoredState<'_>,
    node: &NodeName,
    (from, to): (u64, u64),
) {
    inputs.note(FindingKind::Data.warning(format!(
        "{node} has returned from push {from} to push {to}, as after restoring a snapshot; its later data is lost there"
    )).on(node));
    let now = inputs.deploy.now.unwrap_or_default();
    let migrated = migrated_data(&state.world(inputs.mesh), node);
    for (holder, user) in migrated {
        let deployment = state.deployments.services.get(&user);
        if let Some(schema) = deployment.and_then(|stored| after_snapshot(stored, to, now)) {
            state.edit_data(|records| {
                let data = records.services.entry(holder).or_default();
                data.restored_schemas.insert(user, schema);
            });
        }
    }
    state.edit_data(|records| {
        let copies = records
            .services
            .values_mut()
            .flat_map(|data| &mut data.copies);
        for copy in copies.filter(|copy| copy.place.node == *node) {
            copy.stamped_push.take_if(|push| *push > to);
        }
    });
}

fn token_push(state: &State, node: &NodeName) -> Option<u64> {
    Some(state.fleet.get(node)?.token?.push)
}

impl Planner<'_> {
    /// The machines whose token and stamp are older than a migration of their database.
    pub fn stamp_migrations(&self) -> Vec<StampMigration> {
        let mut steps = Vec::new();
        for name in &self.progress.changed {
            let deployment = self.state.deployments.services.get(name);
            let migrated = deployment.and_then(migration_push);
            for (provider, copy) in self.databases_of(name) {
                if migrated > token_push(self.state, &copy.place.node).max(copy.stamped_push) {
                    steps.push(StampMigration(provider.clone(), copy.place.clone()));
                }
            }
        }
        steps
    }
}

impl DataSteps<'_, '_> {
    pub fn stamp_migration(&mut self, place: &Place) -> Result<(), StoreError> {
        let (name, push) = (self.name, self.state.push);
        if self.inputs.remote.data.assumption().is_some() {
            return Ok(());
        }
        if let Err(error) = self.act(|control, _| control.stamp_migration(place, push))? {
            self.inputs
                .note(FindingKind::Data.warning(error).of(name).on(&place.node));
            return Ok(());
        }
        self.state.edit_data(|records| {
            let copies = records
                .services
                .get_mut(name)
                .into_iter()
                .flat_map(|data| &mut data.copies);
            for copy in copies.filter(|copy| copy.place == *place) {
                copy.stamped_push = Some(push);
            }
        });
        self.state.commit(Vec::new())
    }

    /// Compares the stamp at `place` with the records. The inspection reports a machine that does not answer.
    pub(super) fn look_for_snapshot(&mut self, place: &Place) -> Result<(), StoreError> {
        let data = self.state.deployments.data.services.get(self.name);
        let is_stamped = |copy: &LiveCopy| copy.place == *place && copy.stamped_push.is_some();
        let data = data.filter(|data| data.copies.iter().any(is_stamped));
        let (Some(data), None) = (data.cloned(), self.inputs.remote.data.assumption()) else {
            return Ok(());
        };
        // Without the recorded tokens: an outdated one fences the machine, and only a take-over accepts that.
        let found = self.act(|control, _| control.find_snapshot(&Fleet::new(), &data, place))?;
        if let Ok(Some(pushes @ (_, to))) = found
            && token_push(self.state, &place.node) <= Some(to)
        {
            record_snapshot(self.inputs, self.state, &place.node, pushes);
        }
        Ok(())
    }
}

/// The services that will use data on `node`, each with a service whose migrations apply to that data.
fn migrated_data(world: &World<'_>, node: &NodeName) -> Vec<(ServiceName, ServiceName)> {
    let mut found = Vec::new();
    for (name, data) in &world.deployments.data.services {
        let Some(service) = world.mesh.services.get(name) else {
            continue;
        };
        let mut grants = databases(world, name);
        for copy in data.copies.iter().filter(|copy| copy.place.node == *node) {
            // A move will replace the data of a clone.
            let is_clone = destination(world.mesh, service, data, copy).is_some_and(|place| {
                place.node == *node && data.former_at(copy.database.as_deref(), &place).is_some()
            });
            match &copy.database {
                _ if is_clone => {}
                Some(database) => {
                    let grants = grants.remove(database).into_iter().flatten();
                    let writers = grants.filter(writes).map(|grant| grant.consumer);
                    found.extend(writers.map(|writer| (name.clone(), writer)));
                }
                None if migrates_files(service) => found.push((name.clone(), name.clone())),
                None => {}
            }
        }
    }
    found
}
