//! The executor: runs the planner's steps, and records their results in the store and in the push's progress.
//!
//! The planner always sees the result of the last step, and a step that changed nothing does not run again.

use std::collections::{BTreeMap, BTreeSet};

use super::conclusion::{PushResult, conclude};
use super::data::DataSteps;
use super::event::Event;
use super::fence::fence_owner;
use super::inputs::Inputs;
use super::mint::Minter;
use super::planner::{Planner, Step};
use super::progress::{Observations, Progress};
use super::report::{Failures, Problem};
use super::rollouts::Rollouts;
use super::step_history::{Revision, StepHistory};
use super::stored_state::StoredState;
use super::traffic::{AssetExchanges, Drains};
use super::watch::HealthTests;
use super::{PushError, aliases, images, load_reports, migrations, persist, retained, versions};
use crate::data::tracking;
use crate::delivery::Dispatch;
use crate::store::StoreError;
use crate::types::{NodeName, RandomSource, ServiceName, Token};

pub(super) struct Run<'a> {
    pub inputs: &'a Inputs<'a>,
    pub state: StoredState<'a>,
    pub random: &'a mut dyn RandomSource,
    pub emit: &'a mut dyn FnMut(Event),
    pub progress: Progress,
    /// Forgotten services that a send in progress delivers again.
    pub redelivered: BTreeMap<NodeName, BTreeSet<ServiceName>>,
    pub assets: AssetExchanges,
}

impl<'a> Run<'a> {
    /// The couriers are no field, because their callbacks borrow the run mutably.
    pub fn execute(mut self, couriers: &mut dyn Dispatch) -> Result<PushResult, PushError> {
        self.prepare(couriers)?;
        let mut history = StepHistory::default();
        loop {
            self.update_schedule()?;
            let revision = Revision::new(self.state.edits, &self.progress);
            let next = self
                .planner()
                .steps()
                .find(|step| history.admit(step, revision));
            match next {
                Some(step) => self.run_step(step, couriers)?,
                None => return self.finish(),
            }
        }
    }

    /// Establishes the facts that composition needs, and completes the work of an interrupted command.
    fn prepare(&mut self, couriers: &mut dyn Dispatch) -> Result<(), PushError> {
        self.minter().mint_secrets()?;
        // Settling forgets the release of a reinstalled machine, which may be the only trace of its data.
        let mut records =
            tracking::with_known_copies(self.inputs.mesh, &self.inputs.extensions, &self.state);
        tracking::mark_unique_files(&mut records);
        self.state.set_data(records);
        for step in self.planner().preparations() {
            self.run_step(step, couriers)?;
        }
        let before = self
            .inputs
            .options
            .take_over
            .then(|| self.state.fleet.clone());
        self.settle(couriers)?;
        if let Some(before) = before {
            self.refuse_aliases(&before)?;
        }
        self.drains().end_all()?;
        self.minter().mint_identities()?;
        self.rollouts().start()?;
        self.update_schedule()?;
        Ok(migrations::start_migrations(self.inputs, &mut self.state)?)
    }

    fn run_step(&mut self, step: Step, couriers: &mut dyn Dispatch) -> Result<(), PushError> {
        if let Step::Send(batch) = &step
            && !persist::review(self.inputs, &mut self.state, batch)?
        {
            return Ok(());
        }
        if let Some(plan) = self.inputs.hooks.plan {
            plan.borrow_mut().record(&step);
        }
        let mut failures = Failures::new();
        match step {
            Step::PrepareImage(name) => images::prepare(
                self.inputs,
                &mut self.state,
                &mut self.progress.images,
                &name,
            )?,
            Step::LocateImage(name) => images::locate(
                self.inputs,
                &mut self.state,
                &mut self.progress.images,
                &name,
            )?,
            Step::ResumeTransfer(name) => failures = self.data(&name).resume_transfer()?,
            Step::OpenRound(round, awaited) => self.progress.open_round(round, awaited),
            Step::Mint(accounts) => self.minter().mint_accounts(accounts)?,
            Step::ListServers(services) => self.drains().list_servers(services),
            Step::RetryReturns => _ = self.drains().end_all()?,
            Step::InspectData(name, place) | Step::RecordContent(name, place) => {
                self.data(&name).inspect(&place)?
            }
            Step::CompareFiles(name, place) => self.data(&name).compare_files(&place)?,
            Step::InspectPredecessors(name) => self.data(&name).inspect_predecessors()?,
            Step::MoveData(moves) => {
                if let Some(name) = moves.keys().next() {
                    failures = self.data(name).move_copies(&moves)?;
                }
            }
            Step::ReachBalancers(nodes) => {
                self.state.before_contact()?;
                retained::reach(self.inputs, &self.state.world(self.inputs.mesh), &nodes);
            }
            Step::RequireBalancers(nodes) => {
                failures = self.require_balancers(nodes.into_keys().collect())?
            }
            Step::StandBy(batch) => failures = self.stand_by(batch)?,
            Step::AwaitDumps(wait) => self.data(&wait.provider).await_dumps(&wait)?,
            Step::Send(batch) => {
                self.progress.observed = Observations::default();
                self.run_batch(batch, couriers)?;
                // A new authority issues once all have acknowledged it.
                self.minter().mint_identities()?;
            }
            Step::Forecast(name, batches) => {
                self.progress.service(&name).is_forecast = true;
                for batch in batches {
                    self.run_batch(batch, couriers)?;
                }
            }
            Step::Watch(watch) => {
                for pause in &mut self.progress.data.pauses {
                    pause.observe_wave(&watch.service);
                }
                self.health().watch(&watch)?
            }
            Step::TestFirewall(test) => self.health().test_firewall(&test)?,
            Step::FinalTest(subjects, test) => self.health().final_test(&subjects, &test)?,
            Step::DetectClone(node, other) => {
                if aliases::are_distinct(self.inputs, &node, &other) {
                    self.record_clone(node, &other)?;
                }
            }
        }
        self.fail_all(failures);
        Ok(())
    }

    /// These failures come last, because a machine that has failed gets no further send.
    fn finish(mut self) -> Result<PushResult, PushError> {
        let (left, _) = self.planner().next_targets();
        let mut failures = load_reports::partial_loads(&self.progress);
        failures.extend(self.health().failures()?);
        failures.extend(images::outdated_machines(
            self.inputs,
            &self.progress.images,
        ));
        self.fail_all(failures);
        let drained = self.drains().finish()?;
        self.fail_all(drained);
        self.minter().prune_accounts()?;
        self.minter().prune_identities()?;
        versions::record_versions(self.inputs, &mut self.state, &self.progress.sent)?;
        let result = conclude(self.inputs, &self.state, self.progress, &left);
        (self.emit)(Event::Ended(Box::new(result.report.clone())));
        Ok(result)
    }

    /// Stores the progress of rollouts and recomputes the schedule, if the state has changed.
    pub(super) fn update_schedule(&mut self) -> Result<(), StoreError> {
        if self.state.is_scheduled {
            return Ok(());
        }
        let records = tracking::track(self.inputs.mesh, &self.inputs.extensions, &self.state);
        self.state.set_data(records);
        if !self.state.deployments.services.is_empty() {
            self.rollouts().record_progress()?;
            self.rollouts().release_held_services();
        }
        let (schedule, lifted) = self.planner().schedule();
        for name in lifted {
            self.state
                .edit_deployment(&name, |deployment| deployment.restart_halt = None);
        }
        if schedule != self.state.schedule {
            self.state.edit(); // invalidates the survey
            self.state.schedule = schedule;
        }
        self.state.is_scheduled = true;
        self.state.commit(Vec::new())
    }

    pub(super) fn fenced(&self, node: &NodeName, held: Option<Token>, log: Vec<String>) -> Problem {
        let whose = fence_owner(&self.state, self.state.push, node, held.as_ref());
        Problem::Fenced { held, whose, log }
    }

    pub(super) fn draw_token(&mut self) -> Token {
        Token::draw(self.state.id, self.state.era, self.state.push, self.random)
    }

    /// Records that a machine failed in this push.
    pub(super) fn fail(&mut self, node: &NodeName, problem: Problem) {
        (self.emit)(Event::Failed {
            node: node.clone(),
            round: self.progress.round_number(),
            problem: problem.clone(),
        });
        self.progress.failed.insert(node.clone(), problem);
        // A prepared machine that fails no longer lets the old one stop.
        self.state.is_scheduled &= self.progress.prepared.is_empty();
        if self
            .inputs
            .options
            .max_failures
            .is_some_and(|limit| self.progress.failed.len() >= limit)
        {
            self.inputs.gate.narrow();
        }
    }

    /// Records the first failure of each machine.
    pub(super) fn fail_all(&mut self, failures: Failures) {
        for (node, problem) in failures {
            if !self.progress.failed.contains_key(&node) {
                self.fail(&node, problem);
            }
        }
    }

    pub(super) fn planner(&self) -> Planner<'_> {
        Planner::new(self.inputs, &self.state, &self.progress)
    }

    fn minter(&mut self) -> Minter<'_, 'a> {
        Minter {
            inputs: self.inputs,
            state: &mut self.state,
            random: self.random,
            emit: self.emit,
            minted: &mut self.progress.minted,
        }
    }

    fn data<'r>(&'r mut self, name: &'r ServiceName) -> DataSteps<'r, 'a> {
        DataSteps {
            inputs: self.inputs,
            state: &mut self.state,
            progress: &mut self.progress,
            name,
        }
    }

    pub(super) fn rollouts(&mut self) -> Rollouts<'_, 'a> {
        Rollouts {
            inputs: self.inputs,
            state: &mut self.state,
            progress: &mut self.progress,
        }
    }

    pub(super) fn drains(&mut self) -> Drains<'_, 'a> {
        Drains {
            inputs: self.inputs,
            state: &mut self.state,
            progress: &mut self.progress,
        }
    }

    pub(super) fn health(&mut self) -> HealthTests<'_, 'a> {
        HealthTests {
            inputs: self.inputs,
            state: &mut self.state,
            progress: &mut self.progress,
        }
    }
}
