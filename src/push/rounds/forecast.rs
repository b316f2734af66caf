//! Plans the middle waves of a rollout together, in a dry run. Planning each by itself surveys the mesh once a wave.
//!
//! The batches equal those of a push, since every send of a dry run succeeds and these sends affect no other machine.

use std::collections::BTreeSet;

use super::early_builds::planning::WAVES_AHEAD;
use crate::compose::World;
use crate::data::tracking;
use crate::delivery::Dispatch;
use crate::provision;
use crate::push::batch::{Batch, Send};
use crate::push::planner::Planner;
use crate::push::run::Run;
use crate::push::step::{Description, Step, StepKey, StepResult};
use crate::push::survey::survey;
use crate::push::traffic::planning::Balancers;
use crate::state::persist;
use crate::types::{NodeName, ServiceName};

/// The first wave may migrate and the last one ends the rollout, so neither is part of a forecast.
const MIN_MIDDLE_WAVES: usize = 2;

impl Planner<'_> {
    /// A forecast without batches tells the push to plan the waves one by one.
    pub fn forecast_waves(&self) -> Option<Forecast> {
        let name = self.only_rollout()?;
        Some(Forecast {
            service: name.clone(),
            batches: self.middle_batches(name).unwrap_or_default(),
        })
    }

    /// The service whose next wave is all the work that a dry run has.
    fn only_rollout(&self) -> Option<&ServiceName> {
        let (schedule, progress) = (self.state.schedule(), self.progress);
        let (name, wave) = schedule.waves.first_key_value()?;
        let is_only_work = self.inputs.remote.machines.is_dry_run()
            && schedule.waves.len() == 1
            && schedule.restarts.keys().all(|other| other == name)
            && !wave.migrates
            && progress
                .round
                .current()
                .is_some_and(|round| round.pending.is_empty())
            && progress.failed.is_empty()
            && !progress.round.has_released()
            && !progress.rounds.forecasts.contains(name)
            && self.next_targets() == (wave.nodes.clone(), BTreeSet::new());
        is_only_work.then_some(name)
    }

    fn middle_batches(&self, name: &ServiceName) -> Option<Vec<Batch>> {
        let waves = self.upcoming_waves(name, usize::MAX);
        let (_, middle) = waves
            .split_last()
            .filter(|(_, middle)| middle.len() >= MIN_MIDDLE_WAVES)?;
        let mut schedule = self.state.schedule().clone();
        schedule.open_wave(name, waves.iter().flatten().cloned());
        let world = self.state.world(self.mesh).with_schedule(&schedule);
        let mut all = Batch::default();
        for node in middle.iter().flatten() {
            self.add_plain_send(&world, node, &mut all)?;
        }
        if !self.needs_no_other_step(&all) || !self.affects_no_other_machine(name, &all.sends) {
            return None;
        }
        let soaks = self.soaks_after(all.sends.first()?);
        let mut sends = all.sends.into_iter().map(|send| Send {
            soaks: soaks.clone(),
            ..send
        });
        let mut batches = Vec::new();
        for (index, wave) in middle.iter().enumerate() {
            let sends: Vec<_> = sends.by_ref().take(wave.len()).collect();
            let first_unbuilt = if index == 0 { 1 } else { index + WAVES_AHEAD };
            let ahead = waves
                .iter()
                .take(index + 1 + WAVES_AHEAD)
                .skip(first_unbuilt);
            batches.push(Batch {
                round: self.progress.round.number() + 1 + index,
                early_builds: self.early_builds_on(&world, sends.first()?, ahead.flatten()),
                sends,
                ..Batch::default()
            });
        }
        Some(batches)
    }

    /// `None` if the send to `node` may have to wait, or to be planned again.
    fn add_plain_send(&self, world: &World<'_>, node: &NodeName, batch: &mut Batch) -> Option<()> {
        self.add_send(world, node, batch);
        let send = batch.sends.last_mut().filter(|send| send.node() == node)?;
        send.tasks = self.tasks(send);
        let mut held = send.base.iter().flat_map(|base| &base.services);
        let keeps_paths = held.all(|(name, old)| {
            let new = send.bundle.manifest.services.get(name);
            new.is_some_and(|new| {
                old.command(name, persist::FILE) == new.command(name, persist::FILE)
            })
        });
        let is_plain = keeps_paths
            && send.waits.is_empty()
            && send.tasks.reloads.is_empty()
            && !send.closes_account()
            && !world.is_uncertain(node)
            && world.machine(node).rolled_back != Some(send.bundle.digest);
        is_plain.then_some(())
    }

    /// Whether the sends need no account and no inspection, and another machine serves during all of their drains.
    fn needs_no_other_step(&self, batch: &Batch) -> bool {
        let nodes: BTreeSet<_> = batch.sends.iter().map(|send| send.node().clone()).collect();
        let drained: BTreeSet<_> = batch
            .sends
            .iter()
            .flat_map(|send| send.tasks.drains.keys())
            .collect();
        provision::wanted_by(self.mesh, &self.state.provisions, &nodes).is_empty()
            && self.data_steps_before(batch).is_empty()
            && drained
                .iter()
                .all(|name| !self.serving(name, Balancers::Every).is_subset(&nodes))
    }

    /// Whether the acknowledgements of `sends` leave their machines current, and all others as they are.
    fn affects_no_other_machine(&self, name: &ServiceName, sends: &[Send]) -> bool {
        let state = self.state_after(sends);
        let nodes: BTreeSet<_> = sends.iter().map(Send::node).collect();
        let mut schedule = self.state.schedule().clone();
        schedule.open_wave(name, nodes.iter().copied().cloned());
        let before = self.state.survey(self.mesh, self.composer);
        let after = survey(
            self.composer,
            &state.world(self.mesh).with_schedule(&schedule),
        );
        tracking::track(self.mesh, &state) == state.deployments.data
            && after.iter().all(|(node, summary)| {
                if nodes.contains(node) {
                    !summary.is_behind()
                } else {
                    before
                        .get(node)
                        .is_some_and(|old| old.reasons == summary.reasons)
                }
            })
    }
}

/// The next waves of a service, each of which is a round.
pub(in crate::push) struct Forecast {
    pub service: ServiceName,
    pub batches: Vec<Batch>,
}

impl Step for Forecast {
    fn key(&self) -> StepKey {
        StepKey::repeatable(&self.service)
    }

    fn describe(&self) -> Description<'_> {
        Description::Batches(&self.batches)
    }

    fn execute(self: Box<Self>, run: &mut Run<'_>, couriers: &mut dyn Dispatch) -> StepResult {
        run.progress.rounds.forecasts.insert(self.service);
        for batch in self.batches {
            run.run_batch(batch, couriers)?;
        }
        Ok(())
    }
}
