//! The executor: runs the planner's steps, and records their results in the store and in the push's progress.
//!
//! The planner always sees the result of the last step, and a step that changed nothing does not run again.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::accounts::adopted_secrets::confirm_delivered;
use super::batch::Send;
use super::conclusion::{PushResult, conclude};
use super::failures::fence_owner::fence_owner;
use super::failures::{Failures, Problem};
use super::handover::addresses::advance_notes;
use super::images::execution::outdated_machines;
use super::inputs::Inputs;
use super::keeping::first_loads;
use super::planner::Planner;
use super::progress::Progress;
use super::report::event::Event;
use super::report::rollouts::number_rollbacks;
use super::rollout::migrations::start_migrations;
use super::step::{Review, Step, StepResult};
use super::step_history::{Revision, StepHistory};
use super::stored_state::StoredState;
use super::traffic::AssetExchanges;
use super::traffic::maintenance::advise_hold;
use super::{PushError, versions};
use crate::data::tracking;
use crate::delivery::Dispatch;
use crate::delivery::SendRequest;
use crate::types::{NodeName, RandomSource, ServiceName, Token};

/// Lives for one push, and owns all that the push changes. [`Run::execute`] prepares, then alternates between planning
/// and running one step until none is due, and ends by turning the progress into the result.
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

impl Run<'_> {
    pub fn execute(mut self, couriers: &mut dyn Dispatch) -> Result<PushResult, PushError> {
        self.prepare(couriers)?;
        let mut history = StepHistory::default();
        loop {
            self.update_schedule()?;
            let revision = Revision::new(self.state.edits(), &self.progress);
            let next = self
                .planner()
                .steps()
                .find(|step| history.admit(step.as_ref(), revision));
            match next {
                Some(step) => self.run_step(step, couriers)?,
                None => return self.finish(),
            }
        }
    }

    /// Establishes the facts that composition needs, and completes the work of an interrupted command.
    fn prepare(&mut self, couriers: &mut dyn Dispatch) -> Result<(), PushError> {
        self.fail_all(self.inputs.hooks.rejected_hosts.failures());
        self.minter().mint_secrets()?;
        self.pass_on_windows();
        // Settling forgets the release of a reinstalled machine, which may be the only trace of its data.
        let mut records = tracking::with_known_copies(self.inputs.mesh, &self.state);
        tracking::mark_unique_files(&mut records);
        self.state.set_data(records);
        self.health().forget_unassigned_routes();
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
        self.keep_versions()?;
        self.propose_entries();
        for note in advance_notes(&self.state.world(self.inputs.mesh)) {
            self.inputs.note_once(note);
        }
        self.drains().end_all()?;
        self.minter().mint_identities()?;
        self.rollouts().start()?;
        self.update_schedule()?;
        Ok(start_migrations(self.inputs, &mut self.state)?)
    }

    fn run_step(&mut self, mut step: Box<dyn Step>, couriers: &mut dyn Dispatch) -> StepResult {
        if step.review(self)? == Review::PlanAgain {
            return Ok(());
        }
        if let Some(plan) = self.inputs.hooks.plan {
            plan.borrow_mut().record(step.describe());
        }
        step.execute(self, couriers)
    }

    /// These failures come last, because a machine that has failed gets no further send.
    fn finish(mut self) -> Result<PushResult, PushError> {
        let (left, _) = self.planner().next_targets();
        self.forget_obsolete_runs();
        let mut failures = self.progress.accounts.partial_loads();
        failures.extend_from_slice(self.progress.tunnel.failures());
        failures.extend(self.health().failures()?);
        let withheld = &self.state.schedule().withheld_bindings;
        failures.extend(self.progress.logins.failures(withheld));
        failures.extend(outdated_machines(self.inputs, &self.progress.images));
        self.report_further_failures(&failures);
        self.fail_all(failures);
        let drained = self.drains().finish()?;
        self.fail_all(drained);
        self.minter().prune_accounts()?;
        self.minter().prune_identities()?;
        versions::record_versions(self.inputs, &mut self.state, &self.progress.sent)?;
        self.complete_record()?;
        first_loads::record(&mut self.state);
        if !self.inputs.deploy.works_from_record() {
            confirm_delivered(self.inputs.mesh, &mut self.state);
        }
        self.progress.withdrawn_window = self.withdraw_unreached_window();
        let services = self.end_isolation(|planner| planner.schedule().schedule)?;
        let mut result = conclude(self.inputs, &self.state, &self.progress, &left, services);
        number_rollbacks(&mut result.report.rollouts, || self.state.catalog())?;
        (self.emit)(Event::Ended(Box::new(result.report.clone())));
        Ok(result)
    }

    pub(super) fn fenced(&self, node: &NodeName, held: Option<Token>, log: Vec<String>) -> Problem {
        let whose = fence_owner(&self.state, self.state.push, node, held.as_ref());
        Problem::Fenced { held, whose, log }
    }

    pub(super) fn draw_token(&mut self) -> Token {
        Token::draw(self.state.id, self.state.era, self.state.push, self.random)
    }

    pub(super) fn standby_request(&mut self, send: Send) -> SendRequest {
        let node = send.node().clone();
        SendRequest {
            secrets: self.inputs.secrets(&self.state, [&**send.bundle.manifest]),
            token: self.draw_token(),
            replaces: self
                .state
                .fleet
                .get(&node)
                .and_then(|machine| machine.token)
                .into_iter()
                .collect(),
            take_over: self.inputs.options.takes_over(&node),
            sender: self.inputs.options.sender.clone(),
            awaited: true,
            may_repair: false,
            target: send.target,
            bundle: Arc::new(send.bundle),
            base: send.base,
        }
    }

    /// Records that a machine failed in this push.
    pub(super) fn fail(&mut self, node: &NodeName, mut problem: Problem) {
        if let Problem::NotReached(failure)
        | Problem::Uncertain(failure)
        | Problem::Refused(failure)
        | Problem::Unwell(failure)
        | Problem::RolledBack { failure, .. } = &mut problem
        {
            let mesh = self.inputs.mesh;
            advise_hold(failure, mesh, &self.state.fleet, node);
        }
        if let Problem::NotReached(failure) | Problem::Uncertain(failure) = &mut problem
            && let Some(hint) = self.inputs.keeping.address_hint(node)
        {
            failure.hint = Some(hint);
        }
        (self.emit)(Event::Failed {
            node: node.clone(),
            round: self.progress.round.number(),
            problem: problem.clone(),
        });
        // The first failure stays the cause, unless the machine's state has become unknown.
        let was_isolated = self.progress.isolation.stop(&mut self.state, node);
        if !was_isolated || problem.is_lost() {
            let failed = self.progress.failed.edit(&mut self.state);
            failed.insert(node.clone(), problem);
        }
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
            if self.progress.failed.contains_key(&node) {
                self.progress.isolation.stop(&mut self.state, &node);
            } else {
                self.fail(&node, problem);
            }
        }
    }

    pub(super) fn planner(&self) -> Planner<'_> {
        Planner::new(self.inputs, &self.state, &self.progress)
    }
}
