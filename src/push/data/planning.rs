//! Plans the data steps. A place is inspected before a service starts to use it, and before a send could create an
//! empty database there.

use std::cmp::Reverse;

use super::steps::{
    AwaitDumps, CompareFiles, InspectData, InspectPredecessors, RecordContent, ResumeTransfer,
};
use crate::compose::rules::data::{is_data_server, unmerged};
use crate::data::decision::Intent;
use crate::data::moving::pause_order;
use crate::data::relocations::relocations;
use crate::data::tracking::{items, places};
use crate::push::batch::{Batch, Send};
use crate::push::planner::Planner;
use crate::push::step::{Steps, boxed};
use crate::state::data::{LiveCopy, Place, ServiceData};
use crate::types::ServiceName;

impl Planner<'_> {
    /// Finishes or undoes the transfers that earlier commands left.
    pub fn resume_transfers(&self) -> Vec<ResumeTransfer> {
        let records = self.state.deployments.data.services.iter();
        let unfinished = records.filter(|(name, data)| {
            data.transfer.is_some() && self.mesh.services.contains_key(*name)
        });
        let mut unfinished: Vec<_> = unfinished.collect();
        unfinished.sort_by_key(|(name, _)| Reverse(self.mesh.services.get(*name).map(pause_order)));
        unfinished
            .into_iter()
            .map(|(name, _)| ResumeTransfer(name.clone()))
            .collect()
    }

    /// The inspections that rule 9 waits for.
    pub fn inspect_awaited_data(&self) -> Vec<InspectData> {
        let (world, none) = (
            std::cell::LazyCell::new(|| self.world()),
            ServiceData::default(),
        );
        let mut steps = Vec::new();
        for (name, service) in &self.mesh.services {
            let data = self
                .state
                .deployments
                .data
                .services
                .get(name)
                .unwrap_or(&none);
            let is_loaded = is_data_server(service) && self.progress.data.loaded.contains(name);

            if !(is_loaded || data.is_flagged()) || data.transfer.is_some() || self.gate.is_shut() {
                continue;
            }
            let relocations = relocations(&world, service, data);
            steps.extend(
                relocations
                    .iter()
                    .filter_map(|relocation| self.inspection(name, &relocation.to)),
            );
            if is_loaded {
                steps.extend(
                    places(&world, service)
                        .iter()
                        .filter_map(|place| self.inspection(name, place)),
                );
            }
        }
        // An empty database may stay behind only if its consumers wait for no files.
        steps.sort_by_key(|InspectData(_, place)| place.server.is_some());
        steps
    }

    /// The inspections of the data that services would leave behind.
    pub fn inspect_leftover_data(&self) -> Steps {
        if self.gate.is_shut() {
            return Vec::new();
        }
        let (records, mut steps) = (&self.state.deployments.data, Steps::new());
        for (name, succession) in &records.handovers.successions {
            if !succession.is_accepted
                && (succession.leaves_data() || !succession.abandoned_files.is_empty())
            {
                steps.push(Box::new(InspectPredecessors(name.clone())));
            }
        }
        for (name, data) in records
            .services
            .iter()
            .filter(|(_, data)| data.transfer.is_none())
        {
            let Some(service) = self.mesh.services.get(name) else {
                continue;
            };
            let is_accepted = self.inputs.deploy.data.intent(name) == Intent::Accept;
            for place in unmerged(self.mesh, service, data).map(|copy| &copy.place) {
                let is_compared = self
                    .progress
                    .data
                    .compared
                    .contains(&(place.node.clone(), name.clone()));
                if is_accepted || (!is_compared && self.is_reachable(&place.node)) {
                    steps.push(Box::new(CompareFiles(name.clone(), place.clone())));
                }
            }
        }
        steps
    }

    /// Files may have arrived since an inspection let the machine of `send` go.
    fn inspections_before_removal(&self, send: &Send) -> Steps {
        let mut steps = Steps::new();
        for (name, data) in &self.state.deployments.data.services {
            for copy in data
                .copies
                .iter()
                .filter(|copy| copy.is_redundant && copy.place.node == *send.node())
            {
                let holder = copy.place.holder(name);
                if send.changes(holder) && !send.bundle.manifest.services.contains_key(holder) {
                    steps.push(match &copy.destination {
                        Some((place, _)) => Box::new(InspectData(name.clone(), place.clone())),
                        None => Box::new(CompareFiles(name.clone(), copy.place.clone())),
                    });
                }
            }
        }
        steps
    }

    /// The inspection of `place`, unless an earlier one still holds.
    fn inspection(&self, name: &ServiceName, place: &Place) -> Option<InspectData> {
        let is_inspected = self
            .progress
            .data
            .inspected
            .contains(&(place.node.clone(), name.clone()));
        (!is_inspected && self.is_reachable(&place.node))
            .then(|| InspectData(name.clone(), place.clone()))
    }

    /// The databases of `provider` that are where the declaration wants them, and can be inspected.
    fn settled_databases(&self, provider: &ServiceName) -> impl Iterator<Item = &LiveCopy> {
        let data = self.state.deployments.data.services.get(provider);
        let data = data.filter(|data| data.transfer.is_none() && !self.gate.is_shut());
        let copies = data.into_iter().flat_map(|data| &data.copies);
        copies.filter(|copy| {
            copy.database.is_some()
                && copy.destination.is_none()
                && self.is_reachable(&copy.place.node)
        })
    }

    /// The settled databases that `consumer` writes to, each with its provider.
    pub(super) fn databases_of(&self, consumer: &ServiceName) -> Vec<(&ServiceName, &LiveCopy)> {
        let consumed = self
            .mesh
            .services
            .get(consumer)
            .into_iter()
            .flat_map(|service| &service.consumes);
        let databases = consumed.filter_map(|(provider, consumption)| {
            let database = consumption
                .wants
                .sql()
                .filter(|wants| wants.writes())?
                .database_of(consumer);
            let copy = self
                .settled_databases(provider)
                .find(|copy| copy.database.as_deref() == Some(database))?;
            Some((provider, copy))
        });
        databases.collect()
    }

    /// The steps that precede `batch`.
    pub fn data_steps_before(&self, batch: &Batch) -> Steps {
        if self.state.deployments.data.services.is_empty() {
            return Vec::new();
        }
        let inspections = batch
            .sends
            .iter()
            .flat_map(|send| self.inspections_before(send, batch.is_verification));
        let migrating = batch.sends.iter().filter(|_| !batch.is_verification);
        let migrations = migrating.flat_map(|send| send.bundle.manifest.migrations().keys());
        let mut steps = boxed(inspections);
        for send in &batch.sends {
            steps.extend(self.inspections_before_removal(send));
        }
        steps.extend(boxed(migrations.flat_map(|name| self.dump_waits(name))));
        steps
    }

    /// Loading a grant list creates each database that is missing, which would hide its loss.
    fn inspections_before(&self, send: &Send, is_verification: bool) -> Vec<InspectData> {
        let loading = send
            .bundle
            .manifest
            .services
            .keys()
            .filter(|name| is_verification || send.changes(name));
        let inspect = |name| self.inspection(name, &self.settled_databases(name).next()?.place);
        loading.filter_map(inspect).collect()
    }

    fn dump_waits(&self, name: &ServiceName) -> Vec<AwaitDumps> {
        let wait = |(provider, copy): (&ServiceName, &LiveCopy)| {
            let items = items(self.world(), self.mesh.services.get(provider)?);
            Some(AwaitDumps {
                service: name.clone(),
                provider: provider.clone(),
                place: copy.place.clone(),
                items: copy.select(&items),
                timeout: self.composer.policies.get(name)?.migrate_timeout,
            })
        };
        self.databases_of(name)
            .into_iter()
            .filter_map(wait)
            .collect()
    }

    /// Inspects the databases that were empty before this push started or migrated their consumers.
    pub fn record_first_contents(&self) -> Vec<RecordContent> {
        let databases = self
            .progress
            .changed
            .iter()
            .flat_map(|name| self.databases_of(name));
        let empty = databases.filter(|(_, copy)| !copy.has_content);
        empty
            .map(|(provider, copy)| RecordContent(provider.clone(), copy.place.clone()))
            .collect()
    }
}
