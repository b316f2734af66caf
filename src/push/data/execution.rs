//! Runs the data steps of a push: unfinished transfers, inspections, moves, and the wait for a dump.
//!
//! A machine with an unfinished transfer gets no send, which could let writers back in.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use super::pause::Pause;
use super::steps::{AwaitDumps, MoveData};
use crate::compose::rules::data::awaited;
use crate::data::decision::Intent;
use crate::data::moving::record_move;
use crate::data::relocations::users;
use crate::data::{DataControl, DataError, Ledger};
use crate::delivery::traffic::TrafficControl;
use crate::delivery::{StepKind, failure};
use crate::push::failures::{Failures, Problem};
use crate::push::inputs::Inputs;
use crate::push::progress::Progress;
use crate::push::run::Run;
use crate::push::stored_state::StoredState;
use crate::state::data::Place;
use crate::store::StoreError;
use crate::types::{Finding, FindingKind, ServiceName};

const DUMP_INTERVAL: Duration = Duration::from_secs(2);

/// The steps for the data of the service `name`.
pub(in crate::push) struct DataSteps<'a, 's> {
    pub inputs: &'a Inputs<'a>,
    pub state: &'a mut StoredState<'s>,
    pub progress: &'a mut Progress,
    pub name: &'a ServiceName,
}

impl<'a> Run<'a> {
    pub fn data<'r>(&'r mut self, name: &'r ServiceName) -> DataSteps<'r, 'a> {
        DataSteps {
            inputs: self.inputs,
            state: &mut self.state,
            progress: &mut self.progress,
            name,
        }
    }
}

impl DataSteps<'_, '_> {
    /// Runs `work` on the machines, and takes over the records that it has stored.
    pub(super) fn act<T>(
        &mut self,
        work: impl FnOnce(&DataControl<'_>, &mut Ledger<'_>) -> Result<T, DataError>,
    ) -> Result<Result<T, DataError>, StoreError> {
        let (inputs, name) = (self.inputs, self.name);
        let Some(service) = inputs.mesh.services.get(name) else {
            return Ok(Err(DataError::Refused(format!(
                "the data of {name} cannot be reached: the service is no longer declared"
            ))));
        };
        self.state.before_contact()?;
        let control = DataControl {
            mesh: inputs.mesh,
            service,
            sources: &*inputs.sources,
            machines: &*inputs.remote.data,
            secrets: &inputs.traffic_control(self.state).secrets,
            gate: &inputs.gate,
            store: self.state.id,
            is_forced: false,
            note: inputs
                .hooks
                .note
                .filter(|_| !inputs.remote.machines.is_dry_run())
                .unwrap_or(&drop),
            progress: inputs.hooks.progress.unwrap_or(&drop),
        };
        let records = self.state.deployments.data.clone();
        let mut ledger = Ledger::new(self.state.store, records);
        let result = work(&control, &mut ledger);
        let Ledger {
            records,
            unfinished,
            left_behind,
            ..
        } = ledger;
        self.state.set_data(records);
        let uncounted = left_behind.into_iter().map(|left| (left, None));
        self.progress.data.left_behind.extend(uncounted);
        // The send repeats the step that failed, and reports the cause.
        for (service, place) in unfinished {
            self.state
                .machine(&place.node)
                .force_reapply([place.holder(&service)]);
        }
        self.state.record_all()?;
        Ok(result)
    }

    /// Finishes or undoes the transfer that an earlier command left.
    pub fn resume_transfer(&mut self) -> Result<Failures, StoreError> {
        self.progress.data.observations = Default::default();
        if let Err(error) = self.act(|control, ledger| control.settle(ledger))? {
            self.report_failure(&error, self.transfer_places(self.name).next());
        }
        let failures = self.unfinished_places(self.name);
        if self.inputs.deploy.data.intent(self.name) == Intent::Accept {
            self.abandon_former_places();
        }
        Ok(failures)
    }

    /// Moves the data of this service, and of the others in `step`. Returns whether any was copied.
    pub fn move_copies(&mut self, step: &MoveData) -> Result<(bool, Failures), StoreError> {
        let moves = &step.moves;
        self.progress.round.record_release();
        self.progress.data.observations = Default::default();
        for (name, relocations) in moves {
            for relocation in relocations {
                self.progress
                    .data
                    .inspected
                    .remove(&(relocation.to.node.clone(), name.clone()));
            }
        }
        if self.inputs.remote.data.assumption().is_some() {
            self.state.edit_data(|records| {
                for (name, relocations) in moves {
                    record_move(
                        records.services.entry(name.clone()).or_default(),
                        relocations,
                        0,
                        "",
                    );
                }
            });
            return Ok((true, Failures::new()));
        }
        let (world, mut services) = (
            self.state.world(self.inputs.mesh),
            moves.keys().cloned().collect::<BTreeSet<_>>(),
        );
        let mut stopped = BTreeSet::new();
        for user in users(world.mesh, &services) {
            let waiting = user
                .nodes
                .iter()
                .filter(|node| !awaited(&world, user, node).is_empty());
            stopped.extend(waiting.map(|node| (node.clone(), user.name.clone())));
            services.insert(user.name.clone());
        }
        let (inputs, traffic) = (self.inputs, self.inputs.traffic_control(self.state));
        let begin = || begin_pause(inputs, &traffic, step);
        let moved = self.act(|control, ledger| control.move_copies(ledger, moves, begin))?;
        let start = moved.unwrap_or_else(|error| {
            let source = moves
                .values()
                .flatten()
                .map(|relocation| &relocation.from)
                .next();
            self.report_failure(&error, source);
            self.progress.data.is_declined |= matches!(error, DataError::Declined(_));
            for name in moves.keys() {
                let errors = &mut self.progress.data.failed_moves;
                errors.insert(name.clone(), error.to_string());
            }
            None
        });
        if let Some(start) = start {
            let progress = &mut self.progress.data;
            *progress.has_paused.edit(self.state) = true;
            progress.pauses.push(Pause::new(services, stopped, start));
        }
        let failures = moves.keys().flat_map(|name| self.unfinished_places(name));
        Ok((start.is_some(), failures.collect()))
    }

    /// The warning is about the machine that failed, or else about that of `place`.
    fn report_failure(&self, error: &DataError, place: Option<&Place>) {
        self.inputs.note(Finding {
            node: error.node().or(place.map(|place| &place.node)).cloned(),
            ..FindingKind::Data.warning(error).of(self.name)
        });
    }

    fn transfer_places(&self, name: &ServiceName) -> impl Iterator<Item = &Place> {
        let data = self.state.deployments.data.services.get(name);
        data.into_iter()
            .flat_map(|data| &data.transfer)
            .flat_map(|transfer| &transfer.parts)
            .map(|part| &part.place)
    }

    /// The machines on which the transfer of `name` is unfinished.
    fn unfinished_places(&self, name: &ServiceName) -> Failures {
        let cause = format!("a transfer of the data of {name} is unfinished here");
        let problem = Problem::NotReached(failure(StepKind::Start, cause));
        self.transfer_places(name)
            .filter(|place| is_declared(self.inputs, place))
            .map(|place| (place.node.clone(), problem.clone()))
            .collect()
    }

    /// Ends the transfer at the places that the service has left.
    fn abandon_former_places(&mut self) {
        let (inputs, name) = (self.inputs, self.name);
        self.state.edit_data(|records| {
            if let Some((data, service)) = records
                .services
                .get_mut(name)
                .zip(inputs.mesh.services.get(name))
            {
                data.end_parts(|part| {
                    !service.nodes.contains(&part.place.node) || !is_declared(inputs, &part.place)
                });
            }
        });
    }

    /// A migration that queues behind the locks of a dump would block the application's reads.
    pub fn await_dumps(&mut self, wait: &AwaitDumps) -> Result<(), StoreError> {
        let (inputs, service) = (self.inputs, &wait.service);
        if inputs.remote.data.assumption().is_some() {
            return Ok(());
        }
        let dump = format!("a dump that runs on {}", wait.place);
        // Simulated machines need no real time.
        let (started, mut slept) = (Instant::now(), Duration::ZERO);
        while !inputs.gate.is_shut() {
            match self.act(|control, _| control.has_running_dump(&wait.place, &wait.items))? {
                Ok(false) => break,
                Ok(true) if started.elapsed().max(slept) >= wait.timeout => {
                    let seconds = wait.timeout.as_secs();
                    let cause = format!(
                        "the migration of {service} timed out after {seconds} s of waiting for {dump}"
                    );
                    self.progress
                        .data
                        .blocked_migrations
                        .insert(service.clone(), cause);
                    break;
                }
                Ok(true) => {
                    inputs.remark_once(format!("the migration of {service} waits for {dump}"))
                }
                // The migration needs only the server, not a login on its machine.
                Err(error) => {
                    inputs.note_once(
                        FindingKind::Data
                            .note(&error)
                            .of(self.name)
                            .on(&wait.place.node),
                    );
                    break;
                }
            }
            inputs.remote.machines.sleep(DUMP_INTERVAL);
            slept += DUMP_INTERVAL;
        }
        Ok(())
    }
}

fn begin_pause(
    inputs: &Inputs<'_>,
    traffic: &TrafficControl,
    step: &MoveData,
) -> Result<(), DataError> {
    for name in &step.unstoppable {
        if inputs
            .hooks
            .confirm_stopped
            .is_some_and(|confirm| !confirm(name))
        {
            return Err(DataError::Declined(name.clone()));
        }
    }
    for warning in step.holds.iter().flat_map(|hold| hold.begin(traffic)) {
        inputs.note(warning);
    }
    Ok(())
}

fn is_declared(inputs: &Inputs<'_>, place: &Place) -> bool {
    let declared = inputs.mesh.nodes.get(&place.node);
    declared.is_some_and(|node| node.host() == place.address)
}
