//! Inspects a place, and applies the decision about each copy that belongs there.
//!
//! The decision is stored before any send relies on it.

use crate::delivery::{Outcome, SendRequest};
use crate::push::run::Run;
use crate::types::ServiceName;
use std::collections::BTreeSet;

use super::execution::DataSteps;
use super::owners::ownership_notes;
use crate::compose::rules::data::{awaited, destination, is_served_on};
use crate::data::decision::{Candidate, Decision, Inspection, Intent, Usage};
use crate::data::tracking::databases;
use crate::data::{Observations, tracking};
use crate::push::rollout::migrations::repeat_migration;
use crate::state::data::{CopyState, FormerCopy, Item, LiveCopy, Place, ServiceData};
use crate::state::manifest::Grant;
use crate::store::StoreError;
use crate::types::FindingKind;

impl Run<'_> {
    /// Makes the inspections due again that a send may have outdated. It has loaded the grant lists of `loaded`.
    pub fn outdate_inspections(
        &mut self,
        request: &SendRequest,
        outcome: &Outcome,
        loaded: &BTreeSet<ServiceName>,
    ) {
        let data = &mut self.progress.data;
        for name in request.bundle.manifest.services.keys() {
            let is_loaded = loaded.contains(name);
            if is_loaded || self.progress.round.is_verifying() {
                data.loaded.insert(name.clone());
            }
            let records = self.state.deployments.data.services.get(name);
            let is_flagged = records.is_some_and(ServiceData::is_flagged);
            // The send may have started the server.
            let has_error = data.errors.contains_key(name);
            if is_loaded || is_flagged || has_error || matches!(outcome, Outcome::Fenced { .. }) {
                data.inspected
                    .remove(&(request.target.node.name.clone(), name.clone()));
            }
        }
    }
}

impl DataSteps<'_, '_> {
    pub fn inspect(&mut self, place: &Place) -> Result<(), StoreError> {
        let (inputs, name) = (self.inputs, self.name);
        self.progress
            .data
            .inspected
            .insert((place.node.clone(), name.clone()));
        let Some(service) = inputs.mesh.services.get(name) else {
            return Ok(());
        };
        let items = tracking::items(&self.state.world(inputs.mesh), service);
        self.look_for_snapshot(place)?;
        let observations = self.observe(place, &items)?;
        let Some(before) = self.state.deployments.data.services.get(name).cloned() else {
            return Ok(());
        };
        let (mut after, mut unnumbered, mut highest) = (before.clone(), Vec::new(), 0);
        let mut unchanged = Observations::new();
        for (index, copy) in before.copies.iter().enumerate() {
            let items = copy.select(&items);
            if items.is_empty()
                || destination(inputs.mesh, service, &before, copy).as_ref() != Some(place)
            {
                continue;
            }
            let candidate = Candidate {
                records: &before,
                copy,
                place,
                inspection: self.inspection_of(copy, &observations),
                usage: self.usage(copy, place),
                intent: inputs.deploy.data.intent(name),
            };
            if let Some(database) = candidate.database_on_separate_target() {
                let target = (name.clone(), place.node.clone(), database.to_owned());
                let targets = self.progress.data.separate_targets.edit(self.state);
                targets.insert(target);
            }
            let decision = self.apply(&candidate, &items)?;
            candidate.record(decision, &mut after, index);
            if let Some(files) = after
                .copies
                .get_mut(index)
                .filter(|copy| copy.database.is_none())
            {
                files.is_redundant = decision == Decision::Use
                    && candidate.decide() == Decision::UseIfSourceIsEmpty
                    && files.place != *place;
                files.is_unique |= files.is_redundant;
            }
            if candidate.needs_number(decision) {
                highest = highest.max(candidate.number()).max(copy.highest_number());
                unnumbered.extend(items);
            } else if (decision, candidate.intent) == (Decision::Use, Intent::Deploy)
                && copy.database.is_some()
                && copy.place == *place
                && let Inspection::Found(found) = candidate.inspection
            {
                unchanged.insert(copy.database.clone(), found.clone());
            }
        }
        let known = &mut self.progress.data.observations;
        known.keep(name, place, unchanged);
        if !unnumbered.is_empty() {
            self.write_number(place, &unnumbered, highest + 1, &mut after)?;
        }
        self.store(after)
    }

    pub(super) fn store(&mut self, data: ServiceData) -> Result<(), StoreError> {
        self.state
            .edit_data(|records| _ = records.services.insert(self.name.clone(), data));
        self.state.commit(Vec::new())
    }

    /// Empty after a failure, and in a dry run.
    fn observe(&mut self, place: &Place, items: &[Item]) -> Result<Observations, StoreError> {
        if items.is_empty() || self.inputs.remote.data.assumption().is_some() {
            return Ok(Observations::new());
        }
        self.progress.data.errors.remove(self.name);
        let mut found = self.progress.data.observations.take(self.name, place);
        let mut unknown = items.to_vec();
        unknown.retain(|item| !found.contains_key(&item.database().map(str::to_owned)));
        if !unknown.is_empty() {
            match self.act(|control, _| control.inspect(place, &unknown))? {
                Ok(mut rest) => found.append(&mut rest),
                Err(error) => {
                    let errors = &mut self.progress.data.errors;
                    errors.insert(self.name.clone(), error.to_string());
                    found.clear();
                }
            }
        }
        for note in ownership_notes(&self.state.world(self.inputs.mesh), self.name, &found) {
            self.inputs.note_once(note.on(&place.node));
        }
        Ok(found)
    }

    fn inspection_of<'o>(&self, copy: &LiveCopy, observations: &'o Observations) -> Inspection<'o> {
        match self.inputs.remote.data.assumption() {
            Some(assumption) => Inspection::Assumed(assumption),
            None => observations
                .get(&copy.database)
                .map_or(Inspection::Failed, Inspection::Found),
        }
    }

    fn usage(&self, copy: &LiveCopy, place: &Place) -> Usage {
        let (world, node) = (self.state.world(self.inputs.mesh), &place.node);
        if is_served_on(&world, self.name, copy, node) {
            Usage::InUse
        } else if world.machine(node).holds(self.name).is_some() && !world.is_elsewhere(node) {
            Usage::Installed
        } else {
            Usage::Absent
        }
    }

    /// Runs the actions that the decision about `candidate` needs. Returns the decision that holds afterwards.
    fn apply(&mut self, candidate: &Candidate<'_>, items: &[Item]) -> Result<Decision, StoreError> {
        let Candidate { copy, place, .. } = *candidate;
        let decision = match candidate.decide() {
            Decision::UseIfSourceIsEmpty if self.is_empty(copy, items)? => Decision::Use,
            Decision::UseIfSourceIsEmpty => Decision::Wait(CopyState::Empty),
            Decision::Accept => self.accept(candidate, items)?,
            decision => decision,
        };
        match decision {
            Decision::Use | Decision::Accept if copy.finding_at(place) != CopyState::Usable => {
                self.progress.round.record_release();
            }
            Decision::Wait(CopyState::Empty)
                if candidate.lacks_database() && candidate.usage == Usage::Installed =>
            {
                self.create_for_operator(copy, place, items)?;
            }
            _ => {}
        }
        if matches!(candidate.inspection, Inspection::Assumed(_))
            && copy.finding_at(place) == CopyState::Unknown
        {
            let subject = copy.describe(self.name);
            self.inputs.note_once(
                FindingKind::Data
                    .note(format!(
                        "assuming that {subject} exists on {} only; a push inspects it",
                        copy.place
                    ))
                    .of(self.name)
                    .on(&copy.place.node),
            );
        }
        Ok(decision)
    }

    /// Whether the live copy is still in its place, and has no content.
    fn is_empty(&mut self, copy: &LiveCopy, items: &[Item]) -> Result<bool, StoreError> {
        if self.inputs.is_on_hold(&copy.place.node) || self.progress.is_lost(&copy.place.node) {
            return Ok(false);
        }
        if self.has_stranded_writer(copy) {
            return Ok(false);
        }
        let found = self
            .act(|control, _| control.inspect(&copy.place, items))?
            .unwrap_or_default();
        Ok(found
            .get(&copy.database)
            .is_some_and(|found| found.is_of(copy) && !found.has_content))
    }

    /// Whether a consumer would go on writing to the database, because it waits for other data.
    fn has_stranded_writer(&self, copy: &LiveCopy) -> bool {
        let world = self.state.world(self.inputs.mesh);
        let grants = self.grants_of(copy);
        let mut writers = grants
            .iter()
            .filter_map(|grant| world.mesh.services.get(&grant.consumer));
        writers.any(|writer| {
            writer
                .nodes
                .iter()
                .any(|node| awaited(&world, writer, node).contains(&writer.name))
        })
    }

    /// Prepares the use of data that is not the live copy: a move may have closed it, and it may lack migrations.
    fn accept(
        &mut self,
        candidate: &Candidate<'_>,
        items: &[Item],
    ) -> Result<Decision, StoreError> {
        let copy = candidate.copy;
        let former = candidate
            .records
            .former_at(copy.database.as_deref(), candidate.place);
        if let Some(FormerCopy {
            place,
            shut_by: Some(tag),
            ..
        }) = former
            && let Err(error) = self.act(|control, _| control.reopen(place, items, tag))?
        {
            self.inputs.note_once(
                FindingKind::Data
                    .warning(&error)
                    .of(self.name)
                    .on(&place.node),
            );
            return Ok(Decision::Wait(CopyState::Outdated));
        }
        if copy.database.is_some() && candidate.usage == Usage::InUse {
            self.set_up_again(copy, candidate.place)?;
        }
        if copy.database.is_none() {
            repeat_migration(self.inputs, self.state, self.name)?;
        }
        for grant in self
            .grants_of(copy)
            .iter()
            .filter(|_| copy.traits().has_schema)
        {
            repeat_migration(self.inputs, self.state, &grant.consumer)?;
        }
        // The backups under the machine's former names now have data that no later one has.
        self.state.edit_data(|records| {
            records
                .renamed_nodes
                .retain(|_, current| *current != copy.place.node);
        });
        Ok(Decision::Accept)
    }

    /// A server that has lost its data may have lost its accounts and settings too, which a migration needs.
    fn set_up_again(&mut self, copy: &LiveCopy, place: &Place) -> Result<(), StoreError> {
        let (name, lost) = (self.name, self.grants_of(copy));
        let is_lost = |grant: &Grant| lost.iter().any(|other| other.consumer == grant.consumer);
        self.state.reload_accounts(&place.node, name, is_lost);
        if self.inputs.mesh.setup(name).listener.is_some() {
            self.state.machine(&place.node).force_reapply([name]);
        }
        self.state.record_all()
    }

    /// A server that gets no account would otherwise have no database into which the operator could copy the data.
    fn create_for_operator(
        &mut self,
        copy: &LiveCopy,
        place: &Place,
        items: &[Item],
    ) -> Result<(), StoreError> {
        if !self.grants_of(copy).iter().any(super::owners::is_existing)
            && let Err(error) = self.act(|control, _| control.create(place, items))?
        {
            self.inputs.note_once(
                FindingKind::Data
                    .warning(&error)
                    .of(self.name)
                    .on(&place.node),
            );
        }
        Ok(())
    }

    fn grants_of(&self, copy: &LiveCopy) -> Vec<Grant> {
        let grants =
            |database| databases(&self.state.world(self.inputs.mesh), self.name).remove(database);
        copy.database.as_ref().and_then(grants).unwrap_or_default()
    }

    /// Gives `items` their number on the server, and then in `data`. A read-only server keeps its number.
    fn write_number(
        &mut self,
        place: &Place,
        items: &[Item],
        number: u64,
        data: &mut ServiceData,
    ) -> Result<(), StoreError> {
        data.reserve_number(items, number);
        self.state.edit_data(|records| {
            records
                .services
                .entry(self.name.clone())
                .or_default()
                .reserve_number(items, number)
        });
        if self
            .act(|control, _| control.mark(place, items, number))?
            .is_ok()
        {
            for copy in data
                .copies
                .iter_mut()
                .filter(|copy| !copy.select(items).is_empty())
            {
                copy.number = number;
            }
        }
        Ok(())
    }
}
