//! Keeps the results of a push's inspections, so that it repeats them only for the databases that it may have changed.

use std::collections::{BTreeMap, BTreeSet};

use crate::data::Observations;
use crate::delivery::{Outcome, Progress, SendRequest};
use crate::kinds::Postgresql;
use crate::state::data::Place;
use crate::state::manifest::Step;
use crate::types::{NodeName, ServiceName};

#[derive(Debug, Default)]
pub(super) struct CurrentObservations {
    /// The databases of each provider that were found in order at their place.
    providers: BTreeMap<ServiceName, (Place, Observations)>,
    /// The providers whose last load has named the databases that it created.
    reported: BTreeSet<(NodeName, ServiceName)>,
}

impl CurrentObservations {
    pub fn take(&mut self, provider: &ServiceName, place: &Place) -> Observations {
        let known = self.providers.remove(provider);
        let known = known.filter(|(known, _)| known == place);
        known.map(|(_, found)| found).unwrap_or_default()
    }

    pub fn keep(&mut self, provider: &ServiceName, place: &Place, found: Observations) {
        self.providers
            .insert(provider.clone(), (place.clone(), found));
    }

    fn forget(&mut self, provider: &ServiceName, database: &str) {
        if let Some((_, found)) = self.providers.get_mut(provider) {
            found.remove(&Some(database.to_owned()));
        }
    }

    pub fn observe(&mut self, node: &NodeName, progress: &Progress) {
        match progress {
            Progress::Step {
                step,
                service: Some(name),
            } if step == Step::Load.name() => {
                self.reported.remove(&(node.clone(), name.clone()));
            }
            Progress::Output { service, line } => {
                if let Some(created) = Postgresql::created_databases(line) {
                    created.for_each(|database| self.forget(service, database));
                    self.reported.insert((node.clone(), service.clone()));
                }
            }
            _ => {}
        }
    }

    /// Forgets the databases that a send may have changed.
    pub fn record_outcome(&mut self, request: &SendRequest, outcome: &Outcome) {
        let Outcome::Applied(send) = outcome else {
            return self.providers.clear();
        };
        let (node, services) = (&request.target.node.name, &request.bundle.manifest.services);
        self.providers.retain(|provider, (place, _)| {
            // Any other service on its machine may run the server.
            let is_consumer = |name: &ServiceName| {
                let service = services.get(name);
                service.is_some_and(|service| service.bindings.contains_key(provider))
            };
            let is_loaded = send.loaded.contains(provider);
            send.removed.is_empty()
                && (place.node != *node || send.applied.iter().all(is_consumer))
                && (!is_loaded || self.reported.contains(&(node.clone(), provider.clone())))
        });
        for (name, service) in services {
            let held = (request.base.as_ref()).and_then(|base| base.services.get(name));
            if held == Some(service) && !send.applied.contains(name) {
                continue;
            }
            for (provider, bound) in &service.bindings {
                match bound.wants.database_of(name) {
                    Some(database) => self.forget(provider, database),
                    None => _ = self.providers.remove(provider),
                }
            }
        }
    }
}
