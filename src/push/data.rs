//! Runs the data steps of a push: unfinished transfers, inspections and moves.

use std::collections::{BTreeMap, BTreeSet};

use super::report::{Problem, Report, Waiting};
use super::run::Run;
use crate::compose::rules::data::{destination, is_served_on};
use crate::compose::rules::services::Wait;
use crate::data::moving::Route;
use crate::data::tracking::{self, databases, judge, problems};
use crate::data::{DataControl, Ledger, Sighting};
use crate::delivery::{Couriers, FailedStep, failure};
use crate::state::data::{DataRecords, Finding, FormerCopy, Item, LiveCopy, Place};
use crate::store::StoreError;
use crate::types::{NodeName, ServiceName};

/// The operator's decisions about data.
#[derive(Debug, Clone, Default)]
pub(crate) struct DataOptions {
    /// The services that may use whatever data their machines have.
    pub accepted: BTreeSet<ServiceName>,
    /// The services whose migration runs again.
    pub migrated: BTreeSet<ServiceName>,
    /// The service that carries its data along.
    pub moves: Option<ServiceName>,
}

#[derive(Debug, Default)]
pub(super) struct DataProgress {
    /// The inspections that no send has outdated.
    pub inspected: BTreeSet<(NodeName, ServiceName)>,
    /// The providers that have loaded or verified a grant list.
    pub loaded: BTreeSet<ServiceName>,
    pub moves: Option<ServiceName>,
    /// The machines to which a move was attempted.
    pub moved: BTreeSet<NodeName>,
    /// The last failure of each service's inspection.
    pub errors: BTreeMap<ServiceName, String>,
    pub notes: BTreeSet<String>,
}

type Sightings = BTreeMap<Option<String>, Sighting>;

impl Run<'_> {
    pub(super) fn note_once(&mut self, text: String) {
        if self.progress.data.notes.insert(text.clone()) {
            self.note(text);
        }
    }

    pub(super) fn set_data(&mut self, records: DataRecords) {
        if records != self.state.deployments.data {
            self.state.edit().deployments.data.clone_from(&records);
            self.deployment_update.data = Some(records);
        }
    }

    /// Runs `work` on the data of `name`. `None` in a dry run, and for a dispatcher without couriers.
    fn with_data<T>(
        &mut self,
        name: &ServiceName,
        couriers: Option<&Couriers>,
        work: impl FnOnce(&DataControl<'_>, &mut Ledger<'_>) -> T,
    ) -> Result<Option<T>, StoreError> {
        let Some((couriers, service)) = couriers.zip(self.mesh.services.get(name)) else {
            return Ok(None);
        };
        self.store_push_number()?;
        self.commit(Vec::new())?;
        self.store.idle();
        let control = DataControl {
            mesh: self.mesh,
            service,
            sources: &*self.sources,
            couriers,
            secrets: &self.traffic_control().secrets,
            gate: &self.gate,
            store: self.state.id,
            note: self.hooks.note.unwrap_or(&drop),
        };
        let mut ledger = Ledger::new(self.store, self.state.deployments.data.clone());
        let result = work(&control, &mut ledger);
        let Ledger {
            records,
            unfinished,
            ..
        } = ledger;
        self.set_data(records);
        // The send repeats what failed, and reports the cause.
        for place in unfinished {
            self.machine(&place.node).put_again([name]);
        }
        self.record_all()?;
        Ok(Some(result))
    }

    /// Records the data that machines are known to have, and settles the transfers that an earlier command left.
    pub(super) fn start_data(&mut self, couriers: Option<&Couriers>) -> Result<(), StoreError> {
        self.progress.data.moves.clone_from(&self.hooks.data.moves);
        self.set_data(tracking::with_known_copies(
            self.mesh,
            &self.extensions,
            &self.state,
        ));
        let unfinished = self
            .state
            .deployments
            .data
            .services
            .iter()
            .filter(|(_, data)| data.transfer.is_some());
        for name in Vec::from_iter(unfinished.map(|(name, _)| name.clone())) {
            let result =
                self.with_data(&name, couriers, |control, ledger| control.settle(ledger))?;
            self.leave_transfer(&name, result.and_then(Result::err));
        }
        Ok(())
    }

    /// A machine with an unfinished transfer gets no send, which could let writers back in. `--accept-data` gives up on
    /// the places that the service has left.
    fn leave_transfer(&mut self, name: &ServiceName, error: Option<String>) {
        let Some(error) = error else { return };
        self.note(error.clone());
        let mut records = self.state.deployments.data.clone();
        let is_declared = |place: &Place| {
            self.mesh
                .nodes
                .get(&place.node)
                .is_some_and(|node| node.host() == place.address)
        };
        let Some(data) = records.services.get_mut(name) else {
            return;
        };
        let parts = data.transfer.iter().flat_map(|transfer| &transfer.parts);
        let blocked = Vec::from_iter(
            parts
                .filter(|part| is_declared(&part.place))
                .map(|part| part.place.node.clone()),
        );
        if let Some(service) = self
            .mesh
            .services
            .get(name)
            .filter(|_| self.hooks.data.accepted.contains(name))
        {
            data.end_parts(|part| {
                !service.nodes.contains(&part.place.node) || !is_declared(&part.place)
            });
        }
        self.set_data(records);
        for node in blocked {
            let cause = format!("a transfer of the data of {name} is unfinished here");
            self.fail(
                &node,
                Problem::NotReached(failure(FailedStep::Start, cause)),
            );
        }
    }

    pub(super) fn move_data(
        &mut self,
        name: &ServiceName,
        route: &Route,
        couriers: Option<&Couriers>,
    ) -> Result<(), StoreError> {
        self.progress.data.moved.insert(route.to.node.clone());
        let result = self.with_data(name, couriers, |control, ledger| {
            control.carry(ledger, route)
        })?;
        self.leave_transfer(name, result.and_then(Result::err));
        self.progress
            .data
            .inspected
            .remove(&(route.to.node.clone(), name.clone()));
        self.progress.has_released = true;
        Ok(())
    }

    /// Judges the data at `place`, and makes it the live copy once the service uses it there.
    pub(super) fn inspect_data(
        &mut self,
        name: &ServiceName,
        place: &Place,
        couriers: Option<&Couriers>,
    ) -> Result<(), StoreError> {
        self.progress
            .data
            .inspected
            .insert((place.node.clone(), name.clone()));
        let Some(service) = self.mesh.services.get(name) else {
            return Ok(());
        };
        let items = tracking::items(&self.world(), &self.extensions, service);
        if items.is_empty() {
            return Ok(());
        }
        let answer = self.with_data(name, couriers, |control, _| control.inspect(place, &items))?;
        self.progress.data.errors.remove(name);
        match &answer {
            Some(Ok(sightings)) => self.note_owners(name, sightings),
            Some(Err(error)) => {
                _ = self
                    .progress
                    .data
                    .errors
                    .insert(name.clone(), error.clone())
            }
            None => {}
        }
        let mut data = self
            .state
            .deployments
            .data
            .services
            .get(name)
            .cloned()
            .unwrap_or_default();
        let has_service = self.world().machine(&place.node).holds(name).is_some()
            && !self.world().is_elsewhere(&place.node);
        let (mut unmarked, mut highest) = (Vec::new(), 0);
        for (index, copy) in data.copies.clone().iter().enumerate() {
            let items = Vec::from_iter(
                items
                    .iter()
                    .filter(|item| item.database() == copy.database.as_deref())
                    .cloned(),
            );
            if items.is_empty()
                || destination(self.mesh, service, &data, copy).as_ref() != Some(place)
            {
                continue;
            }
            let seen = answer
                .iter()
                .flatten()
                .find_map(|sightings| sightings.get(&copy.database));
            let is_served = is_served_on(&self.world(), name, copy, &place.node);
            let mut finding = match (seen, copy.finding_at(place)) {
                _ if self.progress.data.moves.as_ref() == Some(name) && copy.place != *place => {
                    Finding::Unknown
                }
                (Some(seen), _) => judge(&data, copy, place, seen),
                (None, Finding::Unknown) if answer.is_none() => Finding::Usable,
                (None, Finding::Usable) if !is_served && answer.is_some() => Finding::Unknown,
                (None, earlier) => earlier,
            };
            let is_accepted = finding != Finding::Usable
                && self.hooks.data.accepted.contains(name)
                && (seen.is_some() || has_service || answer.is_none());
            if is_accepted {
                if !self.accept(
                    name,
                    copy,
                    data.former_at(copy.database.as_deref(), place),
                    &items,
                    couriers,
                )? {
                    continue;
                }
                finding = Finding::Usable;
            } else if finding == Finding::Empty
                && self.was_never_written(name, copy, place, &items, couriers)?
            {
                finding = Finding::Usable;
            } else if finding == Finding::Empty
                && has_service
                && place.server.is_some()
                && seen.is_some_and(|seen| seen.owner.is_none())
            {
                self.create_for_operator(name, place, &items, couriers)?;
            }
            self.progress.has_released |=
                finding == Finding::Usable && copy.finding_at(place) != finding;
            let is_live = finding == Finding::Usable && (is_served || is_accepted);
            let number = seen.map_or(if copy.place == *place { copy.number } else { 0 }, |seen| {
                seen.number.unwrap_or(0)
            });
            if is_live {
                highest = highest.max(number).max(copy.number);
                let is_marked = number != 0 && copy.place == *place && !is_accepted;
                unmarked.extend(
                    items
                        .first()
                        .filter(|_| seen.is_some() && place.server.is_some() && !is_marked)
                        .map(|item| (index, item.clone())),
                );
                data.relocate(index, place, number, None);
            }
            if let Some(copy) = data.copies.get_mut(index) {
                copy.destination = (!is_live || !is_served).then(|| (place.clone(), finding));
                if is_live && place.server.is_some() {
                    copy.has_content =
                        seen.map_or(copy.has_content && !is_accepted, |seen| seen.has_content);
                }
            }
        }
        let (indices, unmarked): (Vec<_>, Vec<_>) = unmarked.into_iter().unzip();
        // A read-only server keeps its number.
        if !indices.is_empty()
            && self.with_data(name, couriers, |control, _| {
                control.mark(place, &unmarked, highest + 1)
            })? == Some(Ok(()))
        {
            let marked = data
                .copies
                .iter_mut()
                .enumerate()
                .filter(|(index, _)| indices.contains(index));
            marked.for_each(|(_, copy)| copy.number = highest + 1);
        }
        let mut records = self.state.deployments.data.clone();
        records
            .services
            .extend((!data.copies.is_empty()).then(|| (name.clone(), data)));
        self.set_data(records);
        self.commit(Vec::new())
    }

    /// Prepares the use of data that is not the live copy, and may lack migrations. Returns whether that succeeded.
    fn accept(
        &mut self,
        name: &ServiceName,
        copy: &LiveCopy,
        former: Option<&FormerCopy>,
        items: &[Item],
        couriers: Option<&Couriers>,
    ) -> Result<bool, StoreError> {
        if let Some(FormerCopy {
            place,
            shut_by: Some(tag),
            ..
        }) = former
            && let Some(Err(error)) = self.with_data(name, couriers, |control, _| {
                control.reopen(place, items, tag)
            })?
        {
            self.note_once(error);
            return Ok(false);
        }
        let users = match &copy.database {
            Some(database) => Vec::from_iter(
                databases(&self.world(), name)
                    .remove(database)
                    .into_iter()
                    .flatten()
                    .map(|grant| grant.consumer),
            ),
            None => vec![name.clone()],
        };
        users
            .iter()
            .try_for_each(|user| self.repeat_migration(user))?;
        Ok(true)
    }

    /// Whether the live copy is elsewhere and empty too, so that nothing is lost.
    fn was_never_written(
        &mut self,
        name: &ServiceName,
        copy: &LiveCopy,
        place: &Place,
        items: &[Item],
        couriers: Option<&Couriers>,
    ) -> Result<bool, StoreError> {
        if copy.has_content
            || copy.place.is_same_disk(place)
            || !self.planner().is_reachable(&copy.place.node)
        {
            return Ok(false);
        }
        let answer = self.with_data(name, couriers, |control, _| {
            control.inspect(&copy.place, items)
        })?;
        Ok(answer
            .iter()
            .flatten()
            .flat_map(Sightings::values)
            .any(|seen| seen.is_of(copy) && !seen.has_content))
    }

    /// A server that gets no account would otherwise have no database into which the operator could copy the data.
    fn create_for_operator(
        &mut self,
        name: &ServiceName,
        place: &Place,
        items: &[Item],
        couriers: Option<&Couriers>,
    ) -> Result<(), StoreError> {
        let all = databases(&self.world(), name);
        let mut grants = items
            .iter()
            .filter_map(|item| all.get(item.name()))
            .flatten();
        if !grants.any(|grant| grant.wants.sql().is_some_and(|wants| wants.is_existing())) {
            let result =
                self.with_data(name, couriers, |control, _| control.create(place, items))?;
            result
                .and_then(Result::err)
                .into_iter()
                .for_each(|error| self.note_once(error));
        }
        Ok(())
    }

    /// Names the owner of each database that this provider did not create.
    fn note_owners(&mut self, name: &ServiceName, sightings: &Sightings) {
        let mark = crate::kinds::Owner {
            mesh: &self.mesh.name,
            provider: name,
        }
        .mark();
        for (database, grants) in databases(&self.world(), name) {
            let owner = sightings
                .get(&Some(database.clone()))
                .and_then(|seen| seen.owner.as_deref());
            let Some((owner, grant)) = owner.filter(|owner| *owner != mark).zip(grants.first())
            else {
                continue;
            };
            let (consumer, is_existing) = (
                &grant.consumer,
                grants
                    .iter()
                    .any(|grant| grant.wants.sql().is_some_and(|wants| wants.is_existing())),
            );
            let own = format!(
                "give {consumer} its own with `database = \"{}_{database}\"`",
                self.mesh.name
            );
            self.note_once(match (owner, is_existing) {
                ("none", true) => continue,
                ("none", false) => format!("no mesh created database {database} on {name}: set `existing = true` to use it, or {own}"),
                (_, true) if !tracking::writes(grant) => format!("{consumer} reads database {database} on {name}, which belongs to {owner}"),
                (_, true) => format!("{consumer} can change and delete the rows of database {database} on {name}, which belongs to {owner}: {own}"),
                (_, false) if owner.starts_with(&format!("grid.{}.", self.mesh.name)) => format!("database {database} on {name} belongs to {owner}: if that provider was renamed, set `existing = true`; otherwise {own}"),
                (_, false) => format!("database {database} on {name} belongs to {owner}: {own}"),
            });
        }
    }

    /// Explains the data that is missing. That leaves the push incomplete even if only outside clients use the data.
    pub(super) fn report_data(&self, report: &mut Report) {
        for problem in problems(&self.world()) {
            let name = problem.service;
            let cause = self
                .progress
                .data
                .errors
                .get(&name)
                .map(|error| format!(" ({error})"));
            self.note(problem.message + &cause.unwrap_or_default());
            let node = self
                .mesh
                .services
                .get(&name)
                .and_then(|service| service.nodes.first());
            if let Some(node) = node.filter(|_| report.waiting.is_empty()) {
                let waiting = Waiting {
                    wait: Wait::Grant(BTreeSet::from([name.clone()])),
                    blocked: BTreeMap::new(),
                };
                report
                    .waiting
                    .entry(node.clone())
                    .or_default()
                    .insert(name, waiting);
            }
        }
    }
}
