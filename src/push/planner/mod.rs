//! Turns the declaration, the stored state and a push's progress into its next step, without I/O.
//!
//! A round's machines are fixed when it opens. They go in batches, each planned from the state that the last one left.

mod batches;
mod clones;
mod data;
mod early_builds;
mod firewall;
mod forecast;
mod health;
mod images;
mod moves;
mod schedule;
mod standby;
mod steps;
mod traffic;
mod verification;

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

pub(crate) use self::early_builds::EarlyBuilds;
pub(crate) use self::steps::{AssetTask, Batch, Deferral, DrainTask, Omission, Send, Tasks};
pub(super) use self::steps::{DumpWait, Step, Watch};
use super::behind::{Reason, evaluate};
use super::cached_state::CachedState;
use super::inputs::Inputs;
use super::progress::{Progress, Round};
use super::{Named, Problem, PushOptions};
use crate::compose::rules::provider_handover::continuing_providers;
use crate::compose::rules::services::Wait;
use crate::compose::{Composer, Composition, World};
use crate::delivery::{FailedStep, Gate, failure};
use crate::mesh::{Extensions, Mesh};
use crate::provision;
use crate::types::{NodeName, ServiceName};

/// Rounds allowed beyond two per link of the longest consumer chain. Moving a whole chain takes one round per link to
/// start on the new machines and one to leave the old. Minting and an unrelated first round need the rest.
const SPARE_ROUNDS: usize = 4;

pub(super) struct Planner<'a> {
    pub mesh: &'a Mesh,
    pub options: &'a PushOptions,
    pub inputs: &'a Inputs<'a>,
    pub composer: &'a Composer,
    pub extensions: &'a Extensions,
    pub state: &'a CachedState,
    pub progress: &'a Progress,
    pub gate: &'a Gate,
    pub tests_health: bool,
    /// The same for every send, and as large as the service.
    asset_tasks: RefCell<BTreeMap<ServiceName, AssetTask>>,
}

impl<'a> Planner<'a> {
    pub fn new(inputs: &'a Inputs<'a>, state: &'a CachedState, progress: &'a Progress) -> Self {
        Self {
            mesh: inputs.mesh,
            options: inputs.options,
            inputs,
            composer: &inputs.composer,
            extensions: &inputs.extensions,
            state,
            progress,
            gate: &inputs.gate,
            tests_health: inputs.remote.machines.tests_health(),
            asset_tasks: RefCell::default(),
        }
    }

    /// The steps that precede all composition.
    pub fn preparations(&self) -> Vec<Step> {
        let mut steps = self.transfer_steps();
        steps.extend(self.image_steps());
        let retained = self.state.deployments.data.handovers.retained.keys();
        let retained = BTreeSet::from_iter(retained.filter(|node| !self.is_on_hold(node)).cloned());
        steps.extend((!retained.is_empty()).then_some(Step::ReachBalancers(retained)));
        steps
    }

    /// The steps that are due, the most urgent first. Only one may run before the push plans again.
    pub fn steps(&self) -> impl Iterator<Item = Step> {
        let stages: [fn(&Self) -> Vec<Step>; 15] = [
            Self::firewall_steps,
            Self::data_steps,
            Self::leftover_steps,
            Self::merge_steps,
            |planner| Vec::from_iter(planner.standby_for_removals()),
            |planner| planner.with_prerequisites(planner.continue_round()),
            |planner| planner.with_prerequisites(planner.continue_verification()),
            |planner| Vec::from_iter(planner.forecast()),
            |planner| Vec::from_iter(planner.next_round()),
            Self::move_steps,
            |planner| Vec::from_iter(planner.last_soak()),
            |planner| planner.with_prerequisites(planner.verification()),
            Self::content_steps,
            |planner| Vec::from_iter(planner.final_test()),
            Self::clone_steps,
        ];
        stages.into_iter().flat_map(|stage| stage(self))
    }

    fn with_prerequisites(&self, step: Option<Step>) -> Vec<Step> {
        let mut steps = Vec::new();
        let may_drain = match &step {
            Some(Step::Send(batch)) => !batch.sends.is_empty(),
            other => matches!(other, Some(Step::ListServers(_))),
        };
        if may_drain && !self.progress.unreturned.is_empty() {
            steps.push(Step::RetryReturns);
        }
        if let Some(Step::Send(batch)) = &step {
            steps.extend(self.data_steps_before(batch));
        }
        steps.extend(step);
        steps
    }

    fn continue_round(&self) -> Option<Step> {
        let round = self
            .progress
            .round
            .as_ref()
            .filter(|round| !round.pending.is_empty())?;
        let wanted = provision::wanted_by(self.mesh, &self.state.provisions, &round.pending);
        Some(match wanted.is_empty() {
            true => self.next_batch(&round.pending),
            false => Step::Mint(wanted),
        })
    }

    fn continue_verification(&self) -> Option<Step> {
        self.progress.is_verifying.then(|| self.verification())?
    }

    fn next_round(&self) -> Option<Step> {
        if self.gate.is_shut() {
            return None;
        }
        let Some(last) = &self.progress.round else {
            let (pending, awaited) = self.first_targets();
            return Some(Step::OpenRound(
                Round {
                    number: 0,
                    pending,
                    remaining: self.max_rounds(),
                },
                awaited,
            ));
        };
        let (pending, awaited) = self.next_targets();
        if pending.is_empty() {
            return None;
        }
        let round = Round {
            number: last.number.saturating_add(1),
            remaining: self.rounds_after(last, &pending)?,
            pending,
        };
        Some(Step::OpenRound(round, awaited))
    }

    /// The rounds that remain after one for `pending`. `None` if there is none for it.
    fn rounds_after(&self, last: &Round, pending: &BTreeSet<NodeName>) -> Option<usize> {
        if self.progress.has_released {
            // A released service may be the first of a chain of consumers.
            Some(self.max_rounds())
        } else if pending
            .iter()
            .any(|node| self.state.schedule.is_in_wave(node))
        {
            // Every wave updates or fails a machine, so waves need no limit.
            Some(last.remaining)
        } else {
            last.remaining.checked_sub(1)
        }
    }

    /// The machines of a further round, and the providers that consumers wait for.
    pub fn next_targets(&self) -> (BTreeSet<NodeName>, BTreeSet<ServiceName>) {
        if self.progress.round.is_none() {
            return Default::default();
        }
        let (mut pending, awaited) = self.behind();
        let postponed = self.postponed(&pending, &awaited);
        pending.retain(|node| !postponed.contains_key(node));
        (pending, awaited)
    }

    fn max_rounds(&self) -> usize {
        self.options.max_rounds.unwrap_or_else(|| {
            let start_and_leave = self.mesh.longest_chain().saturating_mul(2);
            start_and_leave.saturating_add(self.firewall_rounds() + SPARE_ROUNDS)
        })
    }

    pub fn world(&self) -> World<'_> {
        self.state.scheduled_world(self.mesh)
    }

    fn is_on_hold(&self, node: &NodeName) -> bool {
        self.inputs.is_on_hold(node)
    }

    pub fn is_reachable(&self, node: &NodeName) -> bool {
        !self.is_on_hold(node) && !self.progress.is_lost(node)
    }

    /// Whether `node` is assigned one of the `providers`.
    fn provides_any(&self, node: &NodeName, providers: &BTreeSet<ServiceName>) -> bool {
        let mut services = providers
            .iter()
            .filter_map(|name| self.mesh.services.get(name));
        services.any(|service| service.nodes.contains(node))
    }

    /// The machines of the first round, and the providers that are known to be awaited.
    pub fn first_targets(&self) -> (BTreeSet<NodeName>, BTreeSet<ServiceName>) {
        let Named::Nodes(named) = &self.options.named else {
            return self.behind();
        };
        let is_target =
            |node: &&NodeName| !self.is_on_hold(node) && !self.progress.failed.contains_key(*node);
        (
            named.iter().filter(is_target).cloned().collect(),
            BTreeSet::new(),
        )
    }

    /// The machines that are behind, not on hold and not failed in this push, and the providers that consumers wait
    /// for. A rolled-back bundle is retried only on request. After too many failures, only awaited providers remain.
    fn behind(&self) -> (BTreeSet<NodeName>, BTreeSet<ServiceName>) {
        let (failed, is_narrow) = (&self.progress.failed, self.gate.is_narrow());
        let (mut behind, mut awaited) = (BTreeSet::new(), BTreeSet::new());
        let survey = self.state.survey(self.mesh, self.composer);
        for (node, summary) in survey.iter().filter(|(node, _)| !self.is_on_hold(node)) {
            let has_failed = failed.contains_key(node);
            if is_narrow || !has_failed {
                awaited.extend(awaited_by(&summary.waits));
            }
            let is_requested = self.options.requests(node)
                || (self.inputs.deploy.resume && self.state.schedule.is_in_wave(node));
            if !has_failed
                && summary.is_behind()
                && !self.is_stalled(node)
                && (is_requested || !summary.is_rolled_back)
            {
                behind.insert(node.clone());
            }
        }
        behind.retain(|node| !is_narrow || self.provides_any(node, &awaited));
        (behind, awaited)
    }

    /// Whether `node` is behind only because of a partial load in this push, which another send would repeat.
    fn is_stalled(&self, node: &NodeName) -> bool {
        let reports = self.progress.load_reports.get(node);
        let sent = self
            .state
            .fleet
            .get(node)
            .and_then(|machine| machine.sent.as_ref());
        sent.filter(|_| reports.is_some_and(|reports| reports.failure.is_some()))
            .is_some_and(|sent| {
                let composed = self.composer.release(&self.world(), node);
                composed.is_ok_and(|(release, _)| sent.manifest.digest() == release.digest())
            })
    }

    fn next_batch(&self, pending: &BTreeSet<NodeName>) -> Step {
        let mut batch = Batch {
            deferred: self.postponed(pending, &self.progress.awaited),
            awaited: self.progress.awaited.clone(),
            ..Batch::default()
        };
        let world = self.world();
        let nodes = pending.iter().filter(|node| {
            !batch.deferred.contains_key(*node) && !self.progress.failed.contains_key(*node)
        });
        for node in Vec::from_iter(nodes) {
            self.add_send(&world, node, &mut batch);
        }
        for mut send in std::mem::take(&mut batch.sends) {
            send.is_awaited = self.provides_any(send.node(), &batch.awaited);
            match self.gate.admits(send.is_awaited) {
                true => batch.sends.push(send),
                false => batch.omitted.push((send.node().clone(), Omission::Skipped)),
            }
        }
        let mut gates = self.gates();
        gates.retain(|gate| self.defer_wave(&gate.service, &mut batch));
        match gates.pop().filter(|_| batch.sends.is_empty()) {
            Some(gate) => Step::Watch(gate),
            None => self.divide(batch),
        }
    }

    /// Defers the sends in the open wave of `name`, and returns whether there were any. A machine that closes an account
    /// cannot wait, so it goes without the wave's change.
    fn defer_wave(&self, name: &ServiceName, batch: &mut Batch) -> bool {
        let schedule = &self.state.schedule;
        let wave = Vec::from_iter(
            batch
                .sends
                .extract_if(.., |send| schedule.has_wave(name, send.node())),
        );
        for send in &wave {
            batch
                .deferred
                .insert(send.node().clone(), Deferral::AfterHealthTest(name.clone()));
            if send.closes_account()
                && !self.progress.sent.contains(send.node())
                && self
                    .state
                    .fleet
                    .get(send.node())
                    .is_some_and(|machine| machine.holds_composed(name).is_some())
            {
                let closed = schedule.without_waves();
                self.add_send(
                    &self.state.world(self.mesh).with_schedule(&closed),
                    send.node(),
                    batch,
                );
            }
        }
        !wave.is_empty()
    }

    /// Composes `node`, and adds its send to `batch` if it needs one.
    fn add_send(&self, world: &World<'_>, node: &NodeName, batch: &mut Batch) {
        if !self.mesh.nodes.contains_key(node) {
            return;
        }
        let evaluation = evaluate(self.composer, world, node);
        let needs_send = batch.is_verification || evaluation.is_behind();
        let composition = match evaluation.composition {
            Ok(composition) => composition,
            Err(error) => {
                return batch.omitted.push((
                    node.clone(),
                    Omission::Fails(Problem::Uncomposable(Box::new(error))),
                ));
            }
        };
        batch.awaited.extend(awaited_by(&composition.outline.waits));
        if !needs_send {
            let waits = Some(composition.outline.waits).filter(|waits| !waits.is_empty());
            return batch
                .omitted
                .extend(waits.map(|waits| (node.clone(), Omission::Waits(waits))));
        }
        self.add_composed(world, composition, evaluation.reasons, batch);
    }

    fn add_composed(
        &self,
        world: &World<'_>,
        composition: Composition,
        reasons: Vec<Reason>,
        batch: &mut Batch,
    ) {
        let Composition {
            mut bundle,
            outline,
        } = composition;
        let node = &bundle.manifest.node.clone();
        let Some(target) = self.inputs.target(node) else {
            return;
        };
        if self.options.takes_over(node) {
            bundle.goes_on = continuing_providers(world, node, true);
        }
        // A dry run does not settle, so the recorded release may be at a previous location.
        let sent = world
            .machine(node)
            .sent
            .as_ref()
            .filter(|sent| sent.at.is_at(&target.node));
        let send = Send {
            base: sent.map(|sent| Arc::clone(&sent.manifest)),
            target,
            bundle,
            is_awaited: false,
            reasons,
            waits: outline.waits,
            revoked: outline.revoked,
            tasks: Tasks::default(),
            soaks: Vec::new(),
            images: BTreeMap::new(),
        };
        match self
            .check_migrations(&send)
            .and_then(|()| self.images_of(&send))
        {
            Ok(images) => batch.sends.push(Send { images, ..send }),
            Err(cause) => {
                let problem = Problem::Refused(failure(FailedStep::Source, cause));
                batch.omitted.push((node.clone(), Omission::Fails(problem)));
            }
        }
    }

    fn check_migrations(&self, send: &Send) -> Result<(), String> {
        let mut names = send.bundle.manifest.migrations().keys();
        match names.find_map(|name| self.progress.data.blocked_migrations.get(name)) {
            Some(cause) => Err(cause.clone()),
            None => Ok(()),
        }
    }
}

/// The providers that a machine's services wait for.
fn awaited_by(waits: &BTreeMap<ServiceName, Wait>) -> impl Iterator<Item = ServiceName> {
    let providers = waits.values().filter_map(|wait| match wait {
        Wait::Grant(providers) => Some(providers),
        Wait::Removal(_) => None,
    });
    providers.flatten().cloned()
}
