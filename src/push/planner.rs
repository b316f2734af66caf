//! The planner's view of a push: the declaration, the stored state and the progress. Planning does no I/O.
//!
//! Each concern adds its methods in its own directory, and [`super::stages`] has their order.

use std::cell::{OnceCell, RefCell};
use std::collections::{BTreeMap, BTreeSet};

use super::PushOptions;
use super::batch::tasks::AssetTask;
use super::cached_state::CachedState;
use super::inputs::Inputs;
use super::progress::Progress;
use crate::compose::{Composer, World};
use crate::delivery::Gate;
use crate::mesh::Mesh;
use crate::types::{NodeName, ServiceName};

/// A read-only view of a run, made for one decision and dropped before the step runs. A fact that must outlast the
/// decision belongs in [`Progress`] or in the store.
pub(super) struct Planner<'a> {
    pub mesh: &'a Mesh,
    pub options: &'a PushOptions,
    pub inputs: &'a Inputs<'a>,
    pub composer: &'a Composer,
    pub state: &'a CachedState,
    pub progress: &'a Progress,
    pub gate: &'a Gate,
    pub tests_health: bool,
    world: OnceCell<World<'a>>,
    /// The same for every send, and as large as the service.
    pub asset_tasks: RefCell<BTreeMap<ServiceName, AssetTask>>,
}

impl<'a> Planner<'a> {
    pub fn new(inputs: &'a Inputs<'a>, state: &'a CachedState, progress: &'a Progress) -> Self {
        Self {
            mesh: inputs.mesh,
            options: inputs.options,
            inputs,
            composer: &inputs.composer,
            state,
            progress,
            gate: &inputs.gate,
            tests_health: inputs.remote.machines.tests_health(),
            world: OnceCell::new(),
            asset_tasks: RefCell::default(),
        }
    }

    /// Indexing visits every machine, so all stages of a decision share the result.
    pub fn world(&self) -> &World<'a> {
        self.world
            .get_or_init(|| self.state.scheduled_world(self.mesh))
    }

    pub fn is_on_hold(&self, node: &NodeName) -> bool {
        self.inputs.is_on_hold(node)
    }

    pub fn is_reachable(&self, node: &NodeName) -> bool {
        !self.is_on_hold(node) && !self.progress.is_lost(node)
    }

    pub fn is_available(&self, node: &NodeName) -> bool {
        !self.is_on_hold(node) && !self.has_failed(node)
    }

    pub fn has_failed(&self, node: &NodeName) -> bool {
        self.progress.failed.contains_key(node)
    }

    pub fn is_assigned(&self, service: &ServiceName, node: &NodeName) -> bool {
        let declared = self.mesh.services.get(service);
        declared.is_some_and(|service| service.nodes.contains(node))
    }

    /// Whether `node` is assigned one of the `providers`.
    pub fn provides_any(&self, node: &NodeName, providers: &BTreeSet<ServiceName>) -> bool {
        let mut services = providers
            .iter()
            .filter_map(|name| self.mesh.services.get(name));
        services.any(|service| service.nodes.contains(node))
    }
}
