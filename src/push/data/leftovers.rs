//! Inspects the files that a service would leave behind: on a machine that it leaves, or under a predecessor's name.
//!
//! Files count as expendable only after a whole answer has shown so, or on the operator's order.

use super::execution::DataSteps;
use crate::compose::rules::data::{merge_target, place_on};
use crate::data::decision::{Assumption, Intent};
use crate::data::tracking;
use crate::state::data::{Item, Place};
use crate::state::persist;
use crate::store::StoreError;
use crate::types::ServiceName;

impl DataSteps<'_, '_> {
    /// Records whether the remaining machines have all the files at `place`.
    pub fn compare_files(&mut self, place: &Place) -> Result<(), StoreError> {
        let name = self.name;
        self.progress
            .data
            .compared
            .insert((place.node.clone(), name.clone()));
        let is_accepted = self.inputs.deploy.data.intent(name) == Intent::Accept;
        let is_redundant = !is_accepted && self.has_no_unique_file(place)?;
        if is_accepted || is_redundant {
            self.progress.round.record_release();
        }
        self.state.edit_data(|records| {
            let copies = records
                .services
                .get_mut(name)
                .into_iter()
                .flat_map(|data| &mut data.copies);
            for copy in copies.filter(|copy| copy.place == *place) {
                (copy.is_unique, copy.is_redundant) = (!is_accepted, is_redundant);
            }
        });
        self.state.commit(Vec::new())
    }

    fn has_no_unique_file(&mut self, place: &Place) -> Result<bool, StoreError> {
        let (inputs, name) = (self.inputs, self.name);
        let Some((service, data)) = inputs
            .mesh
            .services
            .get(name)
            .zip(self.state.deployments.data.services.get(name))
        else {
            return Ok(false);
        };
        let Some(target) = merge_target(inputs.mesh, service, data).map(|copy| copy.place.clone())
        else {
            return Ok(false);
        };
        if let Some(assumption) = inputs.remote.data.assumption() {
            return Ok(assumption == Assumption::Available);
        }
        let items = tracking::items(&self.state.world(inputs.mesh), service);
        let obstacle =
            match self.act(|control, _| control.first_unique_file(place, &target, &items))? {
                Ok(None) => return Ok(true),
                Ok(Some(path)) => format!("such as {path}"),
                Err(error) => error.to_string(),
            };
        self.progress.data.errors.insert(name.clone(), obstacle);
        Ok(false)
    }

    /// Records the operator's order about the data of the service's predecessors, and those that have no files.
    pub fn inspect_predecessors(&mut self) -> Result<(), StoreError> {
        let name = self.name;
        let Some(mut succession) = self
            .state
            .deployments
            .data
            .handovers
            .successions
            .get(name)
            .cloned()
        else {
            return Ok(());
        };
        succession.is_accepted = self.inputs.deploy.data.intent(name) == Intent::Accept;
        succession.without_files.clear();
        for old in succession
            .abandoned_files
            .iter()
            .filter(|_| !succession.is_accepted)
        {
            if !self.may_have_files(old)? {
                succession.without_files.insert(old.clone());
            }
        }
        self.state.edit_data(|records| {
            _ = records
                .handovers
                .successions
                .insert(name.clone(), succession)
        });
        self.state.commit(Vec::new())
    }

    fn may_have_files(&mut self, old: &ServiceName) -> Result<bool, StoreError> {
        let inputs = self.inputs;
        if let Some(assumption) = inputs.remote.data.assumption() {
            return Ok(assumption == Assumption::AsRecorded);
        }
        let lists = self.state.fleet.iter().filter_map(|(node, machine)| {
            Some((
                node.clone(),
                machine.holds(old)?.command(old, persist::FILE)?.sha256,
            ))
        });
        let lists: Vec<_> = lists.collect();
        for (node, digest) in &lists {
            let place = inputs
                .mesh
                .services
                .get(self.name)
                .and_then(|service| place_on(inputs.mesh, service, node));
            let place = place.filter(|_| !inputs.is_on_hold(node));
            let Some((place, list)) = place.zip(self.state.store.content(digest)?) else {
                return Ok(true);
            };
            let place = Place {
                former_name: Some(old.clone()),
                server: None,
                ..place
            };
            let items: Vec<_> = persist::as_declared(&String::from_utf8_lossy(&list))
                .into_iter()
                .map(Item::Path)
                .collect();
            let found = self.act(|control, _| control.inspect(&place, &items))?;
            if !found.is_ok_and(|found| found.values().all(|found| !found.has_content)) {
                return Ok(true);
            }
        }
        Ok(lists.is_empty())
    }
}
