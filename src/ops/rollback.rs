//! Starts and ends the rollbacks of `grid rollback`.

use std::sync::Arc;

use crate::compose::sources::Sources;
use crate::compose::with_recorded;
use crate::delivery::Couriers;
use crate::mesh::Mesh;
use crate::push::{DeployOptions, DeployedMesh, Record, RollbackError, roll_back, rollbacks};
use crate::state::deployment::DeploymentUpdate;
use crate::store::{Change, State, Store};
use crate::types::ServiceName;

/// Like [`roll_back`]. If `mesh` is a checkout whose switch to another provider waits, the deployed mesh takes its place.
pub(crate) fn start(
    mesh: &Mesh,
    names: &[ServiceName],
    to: Option<u64>,
    store: &mut dyn Store,
    sources: &Arc<dyn Sources>,
    couriers: Option<&Couriers>,
) -> Result<Vec<String>, (Option<ServiceName>, RollbackError)> {
    let attempt = |mesh: &Mesh, store: &mut dyn Store| {
        let named: Vec<_> = names
            .iter()
            .filter_map(|name| mesh.services.get(name))
            .collect();
        let sources = with_recorded(mesh, Arc::clone(sources));
        let result = roll_back(mesh, &named, to, store, &sources, couriers);
        result.map_err(|(name, error)| (name.cloned(), error))
    };
    let result = attempt(mesh, store);
    if mesh.recorded.is_whole_mesh || !matches!(result, Err((_, RollbackError::MissingProvider(_))))
    {
        return result;
    }
    let state = store.load().map_err(|error| (None, error.into()))?;
    let record = Record::load(&state).map_err(|error| (None, error.into()))?;
    if names.iter().any(|name| record.entry(name).is_none()) {
        return result;
    }
    let deployed = DeployedMesh::new(mesh, &state, &record, &DeployOptions::default());
    attempt(&deployed.mesh, store)
}

/// The change that ends the rollback of `name` and of the followers that it took along. `None` if there is none.
pub(crate) fn end(mesh: &Mesh, state: &State, name: &ServiceName) -> Option<Change> {
    let ended = rollbacks::ended(mesh, state, name);
    (!ended.is_empty()).then(|| {
        Change::Deployments(DeploymentUpdate {
            services: ended
                .into_iter()
                .map(|(name, one)| (name, Some(one)))
                .collect(),
            ..DeploymentUpdate::default()
        })
    })
}
