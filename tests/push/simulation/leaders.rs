//! The `follows` keys of a simulated declaration.

use std::collections::BTreeMap;

use grid::testing::mesh::Mesh;
use grid::testing::types::ServiceName;

type Follows = BTreeMap<ServiceName, ServiceName>;

#[derive(Default)]
pub struct Leaders {
    /// The leader that each follower should have.
    pub declared: Follows,
    /// The part of `declared` that is valid for the current mesh.
    valid: Follows,
}

impl Leaders {
    /// Leaves out the undeclared services and the cycles, which a declaration cannot have.
    pub fn update(&mut self, mesh: &Mesh) {
        self.valid.clear();
        for (follower, leader) in &self.declared {
            let are_declared =
                mesh.services.contains_key(follower) && mesh.services.contains_key(leader);
            if are_declared && !self.waits_for(mesh, leader, follower) {
                self.valid.insert(follower.clone(), leader.clone());
            }
        }
    }

    fn waits_for(&self, mesh: &Mesh, from: &ServiceName, to: &ServiceName) -> bool {
        let providers = mesh.services[from]
            .consumes
            .iter()
            .filter(|(_, consumption)| consumption.wait);
        let mut next = providers.map(|(name, _)| name).chain(self.valid.get(from));
        from == to || next.any(|next| self.waits_for(mesh, next, to))
    }

    /// The services that `name` follows, directly or not.
    pub fn of<'a>(&'a self, name: &ServiceName) -> impl Iterator<Item = &'a ServiceName> + use<'a> {
        std::iter::successors(self.valid.get(name), |leader| self.valid.get(*leader))
    }

    pub fn declare(&self, mesh: &mut Mesh) {
        for (name, service) in &mut mesh.services {
            service.follows = self.valid.get(name).cloned();
        }
    }
}
