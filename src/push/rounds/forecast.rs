//! Plans the middle waves of rollouts together, in a dry run. Planning each by itself composes the mesh once a wave.
//!
//! The batches equal those of a push, since every send of a dry run succeeds. A wave changes no other machine than its
//! *followers*, such as the balancer that lists it, so only those are composed again.

use std::collections::BTreeSet;

use super::early_builds::planning::WAVES_AHEAD;
use super::upcoming::acknowledge;
use crate::compose::schedule::Schedule;
use crate::data::tracking;
use crate::delivery::Dispatch;
use crate::provision;
use crate::push::batch::{Batch, Deferral, Send};
use crate::push::cached_state::CachedState;
use crate::push::planner::Planner;
use crate::push::run::Run;
use crate::push::step::{Description, Step, StepKey, StepResult};
use crate::push::survey::{Survey, survey};
use crate::push::traffic::planning::Balancers;
use crate::state::persist;
use crate::store::State;
use crate::types::{NodeName, ServiceName};

/// The first wave may migrate and the last one ends the rollout, so neither is part of a forecast.
const MIN_MIDDLE_WAVES: usize = 2;

type Nodes = BTreeSet<NodeName>;
type Services = BTreeSet<ServiceName>;

impl Planner<'_> {
    /// A forecast without batches tells the push to plan the waves one by one.
    pub fn forecast_waves(&self) -> Option<Forecast> {
        let (services, followers) = self.only_rollouts()?;
        let mut each = services.iter().map(|name| {
            if self.state.schedule().waves.contains_key(name) {
                self.upcoming_waves(name, usize::MAX)
            } else {
                self.upcoming_restarts(name)
            }
        });
        let waves = each.next()?;
        // Otherwise the health test of one service divides the round of another.
        let are_in_step = each.all(|other| other == waves);
        let batches = are_in_step.then(|| self.middle_batches(&services, &waves, &followers));
        Some(Forecast {
            batches: batches.flatten().unwrap_or_default(),
            schedule: self.opened(&services, &waves),
            services,
        })
    }

    /// The services whose next waves are all the work that a dry run has, and the other machines that are behind.
    fn only_rollouts(&self) -> Option<(Services, Nodes)> {
        let (schedule, progress) = (self.state.schedule(), self.progress);
        if !self.inputs.remote.machines.is_dry_run() {
            return None;
        }
        let restarts = schedule.restarts.iter();
        let restarts = restarts.filter(|(_, wave)| !wave.nodes.is_empty());
        let restarted = restarts.map(|(name, _)| name);
        let services: BTreeSet<_> = schedule.waves.keys().chain(restarted).cloned().collect();
        let is_between_waves = !services.is_empty()
            && !schedule.waves.values().any(|wave| wave.migrates)
            && progress
                .round
                .current()
                .is_some_and(|round| round.pending.is_empty())
            && progress.failed.is_empty()
            && !progress.round.has_released()
            && !progress.rounds.forecasts.contains(&services);
        let (pending, awaited) = is_between_waves.then(|| self.next_targets())?;
        let (due, followers): (Nodes, Nodes) = pending
            .into_iter()
            .partition(|node| schedule.is_in_wave(node));
        let mut waved = self
            .mesh
            .nodes
            .keys()
            .filter(|node| schedule.is_in_wave(node));
        // Only the test of the last wave puts the followers in a batch of their own.
        let is_only_work = awaited.is_empty()
            && waved.all(|node| due.contains(node))
            && (followers.is_empty() || (services.len(), self.gates().len()) == (1, 1));
        is_only_work.then_some((services, followers))
    }

    /// The schedule in which all of the `waves` are open at once.
    fn opened(&self, services: &Services, waves: &[Nodes]) -> Schedule {
        let mut schedule = self.state.schedule().clone();
        for name in services {
            let nodes = waves.iter().flatten().cloned();
            if schedule.waves.contains_key(name) {
                schedule.open_wave(name, nodes);
            } else {
                schedule.open_restarts(name, nodes);
            }
        }
        schedule
    }

    fn middle_batches(
        &self,
        services: &Services,
        waves: &[Nodes],
        followers: &Nodes,
    ) -> Option<Vec<Batch>> {
        let (_, middle) = waves.split_last()?;
        if middle.len() < MIN_MIDDLE_WAVES || !waves.iter().all(|wave| wave.is_disjoint(followers))
        {
            return None;
        }
        let mut state = CachedState::new(State::clone(self.state), self.options);
        state.set_schedule(self.opened(services, waves), Survey::new());
        let ahead = Planner::new(self.inputs, &state, self.progress);
        let planned = ahead.wave_batches(waves, middle)?;
        let mut batches = Vec::new();
        for wave in planned {
            if !followers.is_empty() {
                let ahead = Planner::new(self.inputs, &state, self.progress);
                let batch = ahead.follower_batch(followers, services.first()?, &wave)?;
                acknowledge(state.edit(), &batch.sends);
                batches.push(batch);
            }
            acknowledge(state.edit(), &wave.sends);
            batches.push(wave);
        }
        self.affects_only(followers, &state, &self.opened(services, middle))
            .then_some(batches)
    }

    /// The batches of the `middle` ones of the `waves`, all of which are open in this planner's schedule.
    fn wave_batches(&self, waves: &[Nodes], middle: &[Nodes]) -> Option<Vec<Batch>> {
        let all = self.plain_batch(middle.iter().flatten())?;
        if all.sends.iter().any(|send| !send.tasks.reloads.is_empty()) {
            return None;
        }
        let (mut sends, mut batches) = (all.sends.into_iter(), Vec::new());
        for (index, nodes) in middle.iter().enumerate() {
            let sends: Vec<_> = sends.by_ref().take(nodes.len()).collect();
            let first_unbuilt = if index == 0 { 1 } else { index + WAVES_AHEAD };
            let later = waves.iter().take(index + 1 + WAVES_AHEAD);
            let later = later.skip(first_unbuilt).flatten();
            let later = later.filter(|node| self.state.schedule().is_in_version_wave(node));
            batches.push(Batch {
                round: self.progress.round.number() + 1 + index,
                early_builds: self.early_builds_on(self.world(), sends.first()?, later),
                sends,
                ..Batch::default()
            });
        }
        Some(batches)
    }

    /// The sends that go while `wave` waits for the test of the earlier waves of `name`.
    fn follower_batch(&self, followers: &Nodes, name: &ServiceName, wave: &Batch) -> Option<Batch> {
        let batch = self.plain_batch(followers)?;
        let waits = |send: &Send| (send.node().clone(), Deferral::AfterHealthTest(name.clone()));
        let drains_none = batch.sends.iter().all(|send| send.tasks.drains.is_empty());
        drains_none.then(|| Batch {
            round: wave.round,
            deferred: wave.sends.iter().map(waits).collect(),
            ..batch
        })
    }

    /// One send to each of `nodes`. `None` if one of them may have to wait, or to be planned again.
    fn plain_batch<'n>(&self, nodes: impl IntoIterator<Item = &'n NodeName>) -> Option<Batch> {
        let mut batch = Batch::default();
        for node in nodes {
            self.add_send(self.world(), node, &mut batch);
            let send = batch.sends.last_mut().filter(|send| send.node() == node)?;
            (send.tasks, send.soaks) = (self.tasks(send), self.soaks_after(send));
            if !self.is_plain(send) {
                return None;
            }
        }
        self.needs_no_other_step(&batch).then_some(batch)
    }

    fn is_plain(&self, send: &Send) -> bool {
        let (world, node) = (self.world(), send.node());
        let mut held = send.base.iter().flat_map(|base| &base.services);
        let keeps_paths = held.all(|(name, old)| {
            let new = send.bundle.manifest.services.get(name);
            new.is_some_and(|new| {
                old.command(name, persist::FILE) == new.command(name, persist::FILE)
            })
        });
        keeps_paths
            && send.waits.is_empty()
            && !send.closes_account()
            && !world.is_uncertain(node)
            && world.machine(node).rolled_back != Some(send.bundle.digest)
    }

    /// Whether the sends need no account, login test or inspection, and another machine serves during all of their drains.
    fn needs_no_other_step(&self, batch: &Batch) -> bool {
        let nodes: BTreeSet<_> = batch.sends.iter().map(|send| send.node().clone()).collect();
        let drained: BTreeSet<_> = batch
            .sends
            .iter()
            .flat_map(|send| send.tasks.drains.keys())
            .collect();
        provision::wanted_by(self.mesh, &self.state.provisions, &nodes).is_empty()
            && self
                .trials_before(self.world(), &batch.sends, BTreeSet::new)
                .is_none()
            && self.data_steps_before(batch).is_empty()
            && drained
                .iter()
                .all(|name| !self.serving(name, Balancers::Every).is_subset(&nodes))
    }

    /// Whether `state` has the waves of `schedule` current, and all other machines but the `followers` as they are now.
    fn affects_only(&self, followers: &Nodes, state: &State, schedule: &Schedule) -> bool {
        let before = self.state.survey(self.mesh, self.composer);
        let after = survey(
            self.composer,
            &state.world(self.mesh).with_schedule(schedule),
        );
        let mut others = after.iter().filter(|(node, _)| !followers.contains(*node));
        tracking::track(self.mesh, state) == state.deployments.data
            && others.all(|(node, summary)| {
                if schedule.is_in_wave(node) {
                    !summary.is_behind()
                } else {
                    before
                        .get(node)
                        .is_some_and(|old| old.reasons == summary.reasons)
                }
            })
    }
}

/// The next waves of some services, each of which is a round.
pub(in crate::push) struct Forecast {
    services: Services,
    /// Has all of the waves open.
    schedule: Schedule,
    batches: Vec<Batch>,
}

impl Step for Forecast {
    fn key(&self) -> StepKey {
        StepKey::repeatable(&self.services)
    }

    fn describe(&self) -> Description<'_> {
        Description::Batches(&self.batches)
    }

    fn execute(self: Box<Self>, run: &mut Run<'_>, couriers: &mut dyn Dispatch) -> StepResult {
        run.progress.rounds.forecasts.insert(self.services);
        if !self.batches.is_empty() {
            run.state.set_schedule(self.schedule, Survey::new());
        }
        for batch in self.batches {
            run.run_batch(batch, couriers)?;
        }
        Ok(())
    }
}
