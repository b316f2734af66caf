//! Finds the services that have data, and connects a command to that data.

use std::collections::BTreeSet;
use std::fmt::Display;
use std::sync::Arc;

pub(crate) use crate::compose::rules::data::has_data;
use crate::compose::rules::data::{deployed_kind, is_data_server, place_on};
use crate::compose::sources::Sources;
use crate::data::DataControl;
use crate::data::event::DataEvent;
use crate::delivery::{Couriers, Gate, Secrets};
use crate::mesh::{Loaded, Service};
use crate::state::data::Place;
use crate::store::State;
use crate::types::{Finding, NodeName, ServiceName, StoreId};

/// Whether grid can keep the writers of `service` out.
pub(crate) fn can_shut_out(service: &Service) -> bool {
    is_data_server(service) || service.can_be_stopped()
}

/// The services that have data on a machine or on record, whether or not the declaration still says so.
pub(crate) fn services_with_data<'s>(
    loaded: &Loaded,
    state: &'s State,
) -> BTreeSet<&'s ServiceName> {
    let is_observed = |node| {
        loaded
            .mesh
            .nodes
            .get(node)
            .is_none_or(|node| node.is_observed())
    };
    let machines = state.fleet.iter().filter(|(node, _)| is_observed(*node));
    let held = machines.flat_map(|(_, machine)| machine.services());
    let deployed = held.filter(|(name, held)| deployed_kind(name, held).is_some());
    let records = state.deployments.data.services.iter();
    let recorded = records
        .filter(|(name, data)| loaded.mesh.services.contains_key(*name) && !data.copies.is_empty());
    deployed
        .map(|(name, _)| name)
        .chain(recorded.map(|(name, _)| name))
        .collect()
}

/// A reason that a backup or restore does not succeed.
#[derive(Debug, Clone, serde::Serialize, schemars::JsonSchema)]
pub(crate) struct DataFailure {
    /// The service, if the problem concerns one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub service: Option<ServiceName>,
    /// The text in `problems`.
    pub message: String,
    /// The underlying error.
    pub cause: String,
}

impl DataFailure {
    pub fn new(service: Option<&ServiceName>, cause: impl Display) -> Self {
        Self {
            service: service.cloned(),
            message: cause.to_string(),
            cause: cause.to_string(),
        }
    }

    /// Starts the message with the operation that failed.
    pub fn during(self, operation: impl Display) -> Self {
        Self {
            message: format!("{operation}: {}", self.message),
            ..self
        }
    }
}

/// The connections and secrets with which a command reaches the data of any service.
pub(crate) struct DataAccess<'a> {
    pub loaded: &'a Loaded,
    pub sources: Arc<dyn Sources>,
    pub couriers: Couriers,
    pub secrets: Secrets,
    pub gate: Gate,
    pub store: StoreId,
    pub note: Box<dyn Fn(Finding) + Sync>,
    pub progress: Box<dyn Fn(DataEvent) + Sync>,
}

impl DataAccess<'_> {
    pub fn control<'a>(&'a self, service: &'a Service) -> DataControl<'a> {
        DataControl {
            mesh: &self.loaded.mesh,
            service,
            sources: &*self.sources,
            machines: &self.couriers,
            secrets: &self.secrets,
            gate: &self.gate,
            store: self.store,
            is_forced: false,
            note: &*self.note,
            progress: &*self.progress,
        }
    }

    /// Lets `service` start without its volumes, on each machine that has it. Returns those volumes.
    pub fn forget_volumes(
        &self,
        service: &Service,
        state: &State,
    ) -> crate::data::Result<Vec<(NodeName, String)>> {
        let mut forgotten = Vec::new();
        let holders = state.fleet.iter();
        for (node, _) in holders.filter(|(_, machine)| machine.holds(&service.name).is_some()) {
            if let Some(place) = place_on(&self.loaded.mesh, service, node) {
                let place = Place {
                    server: None,
                    ..place
                };
                let volumes = self.control(service).forget_volumes(&place)?;
                forgotten.extend(volumes.into_iter().map(|volume| (node.clone(), volume)));
            }
        }
        Ok(forgotten)
    }
}
