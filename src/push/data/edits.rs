//! Inspects the data that edits put at risk, and records a verdict on each.
//!
//! This precedes all other steps, because they work with a mesh without the edits that wait.

use std::collections::BTreeSet;

use super::execution::DataSteps;
use super::steps::INSPECT_DATA;
use crate::data::edits::{self, DeployedPaths, Suspect, messages};
use crate::data::{DataControl, DataError, tracking};
use crate::mesh::Mesh;
use crate::provision;
use crate::push::DeployOptions;
use crate::push::inputs::Inputs;
use crate::push::keeping::connections;
use crate::push::progress::Progress;
use crate::push::refusals::{Effect, Refusal};
use crate::push::step::Description;
use crate::push::stored_state::StoredState;
use crate::state::data::{Item, Place};
use crate::state::edits::{Edit, EditRecord, Verdict};
use crate::store::{State, StoreError};
use crate::types::{FindingKind, ServiceName};

/// The reason that an edit must wait, if it must.
type Obstacle = Result<Option<String>, StoreError>;

/// The effect of the verdicts on the rest of the push.
#[derive(Default)]
pub(in crate::push) struct Reviewed {
    /// The declaration without the placements and addresses that wait, if any does.
    pub mesh: Option<Mesh>,
    refusals: Vec<Refusal>,
    /// The services whose `--accept-data` has ended the wait of an edit.
    answered: BTreeSet<ServiceName>,
}

impl Reviewed {
    pub fn amend(&self, deploy: &mut DeployOptions) {
        deploy.refusals.extend_from_slice(&self.refusals);
        // That wait has hidden any other, so the order cannot have meant those.
        let accepted = &mut deploy.data.accepted;
        accepted.retain(|name| !self.answered.contains(name));
    }
}

pub(in crate::push) fn review(
    inputs: &Inputs<'_>,
    state: &mut StoredState<'_>,
    progress: &mut Progress,
) -> Result<Reviewed, StoreError> {
    let (declared, mut reviewed) = (inputs.mesh, Reviewed::default());
    let paths = state.with_record(|record, state, store| {
        DeployedPaths::load(declared, state, &record.deployed, store)
    })?;
    let without_slash = &inputs.deploy.data.without_slash;
    let suspects = edits::find(
        declared,
        state,
        &state.record.deployed,
        &paths,
        without_slash,
    );
    let mut verdicts = Vec::new();
    let mut review = Review {
        inputs,
        state,
        progress,
    };
    for suspect in suspects {
        let (name, edit) = (&suspect.service, &suspect.edit);
        let stored = review.state.deployments.data.verdict(name, edit).cloned();
        let has_waited = matches!(stored, Some(Verdict::Waits(_)));
        let verdict = review.verdict(&suspect, stored, &paths)?;
        let hides_other_waits = edit.concerns_version() || matches!(edit, Edit::Machine { .. });
        if has_waited && hides_other_waits && verdict == Verdict::Accepted {
            reviewed.answered.insert(name.clone());
        }
        verdicts.push(EditRecord {
            service: suspect.service,
            edit: suspect.edit,
            verdict,
        });
    }
    for record in verdicts.iter().filter(|record| record.waits()) {
        reviewed.refusals.extend(refusal(record, state));
        if let Edit::Machine { .. } | Edit::Broker { .. } = record.edit {
            let mesh = reviewed.mesh.get_or_insert_with(|| declared.clone());
            edits::withhold_placement(mesh, &state.fleet, record);
        }
    }
    // A rolled-back version may yet write to a path that is empty now.
    for record in verdicts
        .iter()
        .filter(|one| one.verdict == Verdict::Harmless)
    {
        if let (Edit::Path { path, .. }, name) = (&record.edit, &record.service)
            && inputs.stays_rolled_back(state, name)
        {
            let mesh = reviewed.mesh.get_or_insert_with(|| declared.clone());
            edits::add_dropped_paths(mesh, [record].into_iter());
            let text = format!("{path} of {name} stays in `persist` until its rollback ends");
            inputs.note_once(FindingKind::Data.note(text).of(name));
        }
    }
    state.edit_data(|records| {
        records.edits = verdicts;
        tracking::end_unassigned_waits(declared, records);
    });
    let mesh = reviewed.mesh.as_ref().unwrap_or(declared);
    if let Some((mesh, refusals)) =
        state.read(|state, store| connections::withhold(mesh, state, store))?
    {
        reviewed.mesh = Some(mesh);
        reviewed.refusals.extend(refusals);
    }
    Ok(reviewed)
}

/// The refusal that holds the service of a waiting edit, unless a rule or its placement does so.
fn refusal(record: &EditRecord, state: &State) -> Option<Refusal> {
    let name = &record.service;
    let is_held = |old: &ServiceName| state.fleet.values().any(|one| one.holds(old).is_some());
    let (message, remedy) = match &record.edit {
        // The wait is reported as a problem with data.
        edit if edit.concerns_version() => {
            (String::new(), "end the wait for data first".to_owned())
        }
        Edit::Replacement { predecessor, .. } if !is_held(predecessor) => (
            format!(
                "{name} does not start, because it would lack the data of the removed {predecessor}"
            ),
            format!(
                "if it is that service, set `renamed_from = \"{predecessor}\"`; otherwise run `grid push --behind --accept-data {name}`"
            ),
        ),
        _ => return None,
    };
    Some(Refusal {
        service: name.clone(),
        effect: Effect::KeepsVersion,
        kind: FindingKind::Data,
        message,
        remedy,
    })
}

struct Review<'a, 's> {
    inputs: &'a Inputs<'a>,
    state: &'a mut StoredState<'s>,
    progress: &'a mut Progress,
}

impl Review<'_, '_> {
    fn verdict(
        &mut self,
        suspect: &Suspect,
        stored: Option<Verdict>,
        paths: &DeployedPaths,
    ) -> Result<Verdict, StoreError> {
        let (inputs, name) = (self.inputs, &suspect.service);
        if stored == Some(Verdict::Accepted) || inputs.deploy.data.accepted.contains(name) {
            return Ok(Verdict::Accepted);
        }
        if let Some(plan) = inputs.hooks.plan {
            let places = suspect.sources.iter().map(|(place, _)| place);
            let actions = places.map(|place| INSPECT_DATA.of(name, Some(&place.node)));
            plan.borrow_mut()
                .record(Description::Actions(actions.collect()));
        }
        let is_dry_run = inputs.remote.data.assumption().is_some();
        let obstacle = match stored {
            _ if suspect.sources.is_empty()
                && matches!(suspect.edit, Edit::MissingSlash { .. }) =>
            {
                Some("the checkout has a directory there".to_owned())
            }
            Some(verdict @ Verdict::Waits(_)) if is_dry_run || self.outlasts_loss(suspect)? => {
                return Ok(verdict);
            }
            _ if !is_dry_run => self.inspect(suspect)?,
            _ if suspect.is_known_loss => {
                Some("only the former is known to have tables".to_owned())
            }
            _ => {
                if let Some(condition) = messages::condition(suspect) {
                    inputs.note_once(FindingKind::Data.warning(condition).of(name));
                }
                None
            }
        };
        let declaration = (inputs.mesh, &self.state.fleet);
        Ok(obstacle.map_or(Verdict::Harmless, |evidence| {
            Verdict::Waits(messages::wait(declaration, paths, suspect, &evidence))
        }))
    }

    /// Whether a wait stands because its data is lost. The recovery needs the deployed values.
    fn outlasts_loss(&mut self, suspect: &Suspect) -> Result<bool, StoreError> {
        let name = &suspect.service;
        if !suspect.is_lost {
            let places = suspect.sources.iter().map(|(place, _)| place);
            if matches!(
                suspect.edit,
                Edit::Machine { .. }
                    | Edit::Broker { .. }
                    | Edit::Departure { .. }
                    | Edit::MissingSlash { .. }
            ) {
                return Ok(false);
            }
            for place in places {
                if self.ask(name, place, |control| control.is_bare(place))? == Ok(true) {
                    return Ok(true);
                }
            }
            return Ok(false);
        }
        if let (Edit::Database { to, .. }, Some(target)) = (&suspect.edit, &suspect.target)
            && self.has_tables(&to.provider, target, &[to.item()])? == Ok(true)
        {
            return Ok(false);
        }
        // A revocation removes the service, but leaves its data.
        let accounts = self.state.provisions.iter();
        let was_revoked = accounts
            .filter(|(id, _)| {
                id.consumer == *name || suspect.edit.predecessor() == Some(&id.consumer)
            })
            .any(|(_, account)| {
                let mut generations = account.generations();
                generations.any(|one| one.state == provision::State::Revoked)
            });
        if !was_revoked {
            let text = format!(
                "{name} has lost a machine or data while its edit waited; `grid restore --all DIRECTORY` recovers it"
            );
            self.inputs
                .note_once(FindingKind::Data.warning(text).of(name));
        }
        Ok(true)
    }

    fn inspect(&mut self, suspect: &Suspect) -> Obstacle {
        match &suspect.edit {
            Edit::Path { remaining, .. } => self.find_file(suspect, remaining),
            Edit::Replacement { database, .. } => match database {
                Some(database) => self.find_tables(suspect, &database.provider),
                None => self.find_file(suspect, &[]),
            },
            Edit::Database { from, to } => {
                if self.find_tables(suspect, &from.provider)?.is_none() {
                    return Ok(None);
                }
                let Some(target) = &suspect.target else {
                    return Ok(Some(format!("{} has no machine", to.provider)));
                };
                Ok(match self.has_tables(&to.provider, target, &[to.item()])? {
                    Ok(true) => None,
                    Ok(false) => Some("the new database is empty".to_owned()),
                    Err(cause) => Some(cause),
                })
            }
            Edit::Machine { .. } => self.find_unshared_file(suspect),
            Edit::Broker { .. } => self.find_messages(suspect),
            Edit::Departure { .. } => self.search_reachable(suspect, |control, place| {
                let found = control.unsaved_files(place)?;
                Ok(found.map(|files| messages::unsaved(&files.names, files.remedies.as_deref())))
            }),
            Edit::MissingSlash { path } => self.search_reachable(suspect, |control, place| {
                let evidence = || {
                    format!(
                        "the checkout has a directory there, and {} has none",
                        place.node
                    )
                };
                Ok((!control.has_path(place, path)?).then(evidence))
            }),
        }
    }

    /// The first evidence that `search` finds. A machine that is unreachable or on hold is no reason to wait.
    fn search_reachable(
        &mut self,
        suspect: &Suspect,
        search: impl Fn(&DataControl<'_>, &Place) -> Result<Option<String>, DataError>,
    ) -> Obstacle {
        for (place, _) in &suspect.sources {
            if self.inputs.is_on_hold(&place.node) {
                continue;
            }
            let found = self.ask(&suspect.service, place, |control| {
                match search(control, place) {
                    Err(error) if error.is_unreachable() => Ok(None),
                    result => result,
                }
            })?;
            if let Some(evidence) = found.unwrap_or_else(Some) {
                return Ok(Some(evidence));
            }
        }
        Ok(None)
    }

    /// Runs `work` on the data of `name` at `place`. A failure gives its cause.
    fn ask<T>(
        &mut self,
        name: &ServiceName,
        place: &Place,
        work: impl FnOnce(&DataControl<'_>) -> Result<T, DataError>,
    ) -> Result<Result<T, String>, StoreError> {
        if self.inputs.is_on_hold(&place.node) {
            return Ok(Err(format!("{} is on hold", place.node)));
        }
        let mut steps = DataSteps {
            inputs: self.inputs,
            state: self.state,
            progress: self.progress,
            name,
        };
        let answer = steps.act(|control, _| work(control))?;
        Ok(answer.map_err(|error| error.to_string()))
    }

    fn find_file(&mut self, suspect: &Suspect, excluded: &[String]) -> Obstacle {
        for (place, items) in &suspect.sources {
            // Such a machine keeps its list, so the push that ends the hold inspects it.
            if self.inputs.is_on_hold(&place.node) && matches!(suspect.edit, Edit::Path { .. }) {
                continue;
            }
            let find = |control: &DataControl<'_>| control.first_own_file(place, items, excluded);
            match self.ask(&suspect.service, place, find)? {
                Ok(None) => {}
                Ok(Some(file)) => return Ok(Some(format!("{} has {file}", place.node))),
                Err(cause) => return Ok(Some(cause)),
            }
        }
        Ok(None)
    }

    fn has_tables(
        &mut self,
        provider: &ServiceName,
        place: &Place,
        items: &[Item],
    ) -> Result<Result<bool, String>, StoreError> {
        let found = self.ask(provider, place, |control| control.inspect(place, items))?;
        Ok(found.map(|found| found.values().any(|database| database.has_content)))
    }

    fn find_tables(&mut self, suspect: &Suspect, provider: &ServiceName) -> Obstacle {
        let Some((place, items)) = suspect.sources.first() else {
            return Ok(Some(format!("{provider} is no longer declared")));
        };
        Ok(match self.has_tables(provider, place, items)? {
            Ok(has_tables) => has_tables.then(|| "it has tables".to_owned()),
            Err(cause) => Some(cause),
        })
    }

    /// Comparing reads every file, so it comes last.
    fn find_unshared_file(&mut self, suspect: &Suspect) -> Obstacle {
        let Some(((source, items), target)) = suspect.sources.first().zip(suspect.target.as_ref())
        else {
            return Ok(None);
        };
        if self.inputs.is_on_hold(&target.node) {
            return Ok(None);
        }
        let found = self.ask(&suspect.service, source, |control| {
            let Some(file) = control.first_own_file(source, items, &[])? else {
                return Ok(None);
            };
            match control.first_own_file(target, items, &[])? {
                Some(_) => control.first_unique_file(source, target, items),
                None => Ok(Some(file)),
            }
        })?;
        let evidence = |file| format!("only {} has {file}", source.node);
        Ok(found.map_or_else(Some, |file| file.map(evidence)))
    }

    /// A broker that does not answer may be the reason for the move.
    fn find_messages(&mut self, suspect: &Suspect) -> Obstacle {
        for (place, items) in &suspect.sources {
            let count = self.ask(&suspect.service, place, |control| {
                control.count(place, items)
            })?;
            if let Ok(count @ 1..) = count {
                return Ok(Some(format!("{count} in its queues")));
            }
        }
        Ok(None)
    }
}
