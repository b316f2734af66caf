//! Keeps the results of a push's inspections, so that it repeats them only for the databases that it may have changed.

use std::collections::BTreeMap;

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
    /// Whether the last load of each provider has named the databases that it created. One that fails names none.
    reported: BTreeMap<(NodeName, ServiceName), bool>,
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
                let previous = self.reported.insert((node.clone(), name.clone()), false);
                self.providers
                    .retain(|provider, _| provider != name || previous != Some(false));
            }
            Progress::Output { service, line } => {
                if let Some(created) = Postgresql::created_databases(line) {
                    created.for_each(|database| self.forget(service, database));
                    self.reported.insert((node.clone(), service.clone()), true);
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
            let reported = self.reported.get(&(node.clone(), provider.clone()));
            send.removed.is_empty()
                && (place.node != *node || send.applied.iter().all(is_consumer))
                && reported.copied().unwrap_or(!send.loaded.contains(provider))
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_later_report_does_not_cover_a_failed_load() {
        let (node, db): (NodeName, ServiceName) = ("m".parse().unwrap(), "db".parse().unwrap());
        let place = Place {
            node: node.clone(),
            address: "m".into(),
            root: "/srv".parse().unwrap(),
            server: None,
            former_name: None,
        };
        let load = Progress::Step {
            step: Step::Load.name().into(),
            service: Some(db.clone()),
        };
        let report = Progress::Output {
            service: db.clone(),
            line: "created databases: []".into(),
        };
        let mut known = CurrentObservations::default();
        known.keep(&db, &place, Observations::new());
        for progress in [&load, &report, &load] {
            known.observe(&node, progress);
        }
        assert!(known.providers.contains_key(&db));
        for progress in [&load, &report] {
            known.observe(&node, progress);
        }
        assert!(known.providers.is_empty());
    }
}
