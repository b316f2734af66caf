//! The `follows` keys of a simulated declaration.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::sync::{Arc, Mutex};

use camino::Utf8Path;
use grid::mesh::{Extensions, Mesh};
use grid::types::ServiceName;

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

    /// `Extensions` is opaque, so it is loaded from a declaration that has only these keys.
    pub fn extensions(&self) -> Arc<Extensions> {
        static LOADED: Mutex<BTreeMap<Follows, Arc<Extensions>>> = Mutex::new(BTreeMap::new());
        let load = || {
            let mut text = "[mesh]\nname = \"sim\"\n".to_owned();
            for name in (0..6).map(super::declared::service) {
                writeln!(text, "[services.{name}]").unwrap();
                if let Some(leader) = self.valid.get(&name) {
                    writeln!(text, "follows = \"{leader}\"").unwrap();
                }
            }
            let directory = tempfile::tempdir().unwrap();
            std::fs::write(directory.path().join("mesh.toml"), text).unwrap();
            let loaded = grid::mesh::load(Utf8Path::from_path(directory.path()).unwrap());
            loaded.unwrap().extensions()
        };
        let mut loaded = LOADED.lock().unwrap();
        Arc::clone(loaded.entry(self.valid.clone()).or_insert_with(load))
    }
}
