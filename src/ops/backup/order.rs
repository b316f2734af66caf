//! The order of the services in a backup of the mesh. No I/O.
//!
//! An application writes a file before the row that names it, so databases come first. Every saved row then has its file.

use std::collections::{BTreeMap, BTreeSet};

use crate::compose::rules::data::is_data_server;
use crate::mesh::Service;
use crate::types::ServiceName;

/// The services that have yet to be saved.
pub(super) struct Queue<'a>(BTreeMap<&'a ServiceName, &'a Service>);

impl<'a> Queue<'a> {
    pub fn new(services: impl IntoIterator<Item = &'a Service>) -> Self {
        Self(services.into_iter().map(|one| (&one.name, one)).collect())
    }

    /// Takes the next service. Those that are stopped, and their databases, go ahead, to keep the stop short.
    pub fn take(&mut self, is_stopped: impl Fn(&ServiceName) -> bool) -> Option<&'a Service> {
        let stopped = self.0.values().filter(|service| is_stopped(&service.name));
        let awaited: BTreeSet<_> = stopped.flat_map(|one| self.databases_of(one)).collect();
        let rank = |service: &&Service| {
            (
                self.databases_of(service).next().is_some(),
                !is_stopped(&service.name),
                !awaited.contains(&service.name),
                !is_database(service),
            )
        };
        let next = self.0.values().copied().min_by_key(rank)?;
        self.0.remove(&next.name)
    }

    /// The services in the queue that have files, and write to `provider`.
    pub fn writers_of(&self, provider: &Service) -> Vec<&'a Service> {
        let services = self.0.values().copied();
        services
            .filter(|service| !is_data_server(service) && writes_to(service, provider))
            .collect()
    }

    /// The providers in the queue to which `service` writes.
    fn databases_of(&self, service: &Service) -> impl Iterator<Item = &'a ServiceName> {
        let providers = service.consumes.keys().filter_map(|name| self.0.get(name));
        providers
            .filter(|provider| writes_to(service, provider))
            .map(|&provider| &provider.name)
    }
}

/// Any other server may keep its records in `persist`.
fn is_database(service: &Service) -> bool {
    service.provides.is_some() && !service.traits().is_callee
}

fn writes_to(service: &Service, provider: &Service) -> bool {
    let consumption = service.consumes.get(&provider.name);
    is_database(provider)
        && consumption.is_some_and(|one| one.wants.sql().is_none_or(|wants| wants.writes()))
}
