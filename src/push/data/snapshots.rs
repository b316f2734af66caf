//! Treats the data of a machine that has returned to a snapshot like a restored backup. Its marks are as old as its
//! data, so only the token shows the return.

use crate::compose::World;
use crate::compose::rules::data::destination;
use crate::data::schema::{after_snapshot, migrates_files};
use crate::data::tracking::{databases, writes};
use crate::push::run::Run;
use crate::types::{NodeName, ServiceName};

impl Run<'_> {
    /// Records the migrations that `node` may have lost by returning from the push `from` to the push `to`.
    pub fn record_snapshot(&mut self, node: &NodeName, from: u64, to: u64) {
        self.inputs.note(format!(
            "{node} has returned from push {from} to push {to}, as after restoring a snapshot; its later data is lost there"
        ));
        let now = self.inputs.deploy.now.unwrap_or_default();
        for (holder, user) in migrated_data(&self.state.world(self.inputs.mesh), node) {
            let deployment = self.state.deployments.services.get(&user);
            if let Some(schema) = deployment.and_then(|stored| after_snapshot(stored, to, now)) {
                self.state.edit_data(|records| {
                    let data = records.services.entry(holder).or_default();
                    data.restored_schemas.insert(user, schema);
                });
            }
        }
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
