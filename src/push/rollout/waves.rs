//! Chooses the open waves of versions and restarts, from the acknowledged releases.

use std::collections::{BTreeMap, BTreeSet};

use crate::compose::World;
use crate::compose::rules::rollouts::select;
use crate::compose::rules::services::has_revoked_account;
use crate::compose::rules::waves::{Outlines, next_waves};
use crate::compose::schedule::{RestartWave, Schedule, Wave};
use crate::push::batch::Deferral;
use crate::push::planner::Planner;
use crate::push::restarts::{PendingRestarts, halt_of};
use crate::types::{Digest, NodeName, ServiceName};

impl Planner<'_> {
    /// `schedule` must have no waves.
    pub fn version_waves(&self, schedule: &Schedule) -> BTreeMap<ServiceName, Wave> {
        let world = self.state.world(self.mesh).with_schedule(schedule);
        let mut outlines = Outlines::new();
        let wave = |name: &ServiceName| {
            let mut waves = self.next_waves((&world, &mut outlines), name, 1);
            Some((name.clone(), waves.pop()?))
        };
        self.composer
            .goals(&world)
            .keys()
            .filter_map(wave)
            .collect()
    }

    /// The machines of the open wave of `name` and of those that follow if it succeeds, `count` waves at most.
    pub fn upcoming_waves(&self, name: &ServiceName, count: usize) -> Vec<BTreeSet<NodeName>> {
        let closed = Schedule {
            waves: BTreeMap::new(),
            restarts: BTreeMap::new(),
            ..self.state.schedule().clone()
        };
        let world = self.state.world(self.mesh).with_schedule(&closed);
        let waves = self.next_waves((&world, &mut Outlines::new()), name, count);
        waves.into_iter().map(|wave| wave.nodes).collect()
    }

    fn next_waves(
        &self,
        (world, outlines): (&World<'_>, &mut Outlines),
        name: &ServiceName,
        count: usize,
    ) -> Vec<Wave> {
        let (goals, is_named) = (self.composer.goals(world), |node: &NodeName| {
            self.options.names(node)
        });
        let service = self.mesh.services.get(name);
        service
            .filter(|_| !self.inputs.keeping.holds_version(name))
            .and_then(|service| {
                next_waves(
                    (world, outlines),
                    goals,
                    service,
                    is_named,
                    self.options.today,
                    count,
                )
            })
            .unwrap_or_default()
    }

    /// The restart waves beside the version waves of `schedule`, and the halts that end or get another digest.
    pub fn restart_waves(
        &self,
        world: &World<'_>,
        schedule: &Schedule,
        restarts: BTreeMap<ServiceName, PendingRestarts>,
    ) -> (
        BTreeMap<ServiceName, RestartWave>,
        BTreeMap<ServiceName, Option<Digest>>,
    ) {
        let (mut waves, mut halts) = (BTreeMap::new(), BTreeMap::new());
        for (name, pending) in restarts {
            let halt = halt_of(world, &name);
            let restricted =
                halt.filter(|halt| schedule.restriction(&name, &halt.halt.node).is_some());
            let inputs = pending.halted_inputs.or(restricted.map(|halt| halt.inputs));
            if halt.is_some_and(|halt| Some(halt.inputs) != inputs) {
                halts.insert(name.clone(), inputs);
            }
            let version_wave = schedule.waves.get(&name);
            let mut nodes: Vec<&NodeName> = pending.nodes.iter().collect();
            nodes.retain(|node| version_wave.is_none_or(|wave| !wave.nodes.contains(*node)));
            if nodes.is_empty() {
                continue;
            }
            let has_failed = self.progress.rollout.has_failed_restart(&name);
            let done = self.count_restarted(&name, &pending.nodes);
            let size = if inputs.is_some() || has_failed || version_wave.is_some() {
                0
            } else {
                self.wave_size(&name, done)
            };
            // An unsettled machine may be restarting, so it takes up a place in the wave.
            nodes.sort_by_key(|node| {
                (
                    world.machine(node).attempt.is_none(),
                    !self.options.names(node),
                )
            });
            let wave = RestartWave {
                nodes: nodes.iter().take(size).copied().cloned().collect(),
                deferred: nodes.iter().skip(size).copied().cloned().collect(),
            };
            waves.insert(name, wave);
        }
        (waves, halts)
    }

    fn count_restarted(&self, name: &ServiceName, pending: &BTreeSet<NodeName>) -> usize {
        let restarts = self.progress.rollout.restarts.get(name);
        let restarted = restarts.into_iter().flat_map(|restarts| &restarts.nodes);
        restarted.filter(|node| !pending.contains(*node)).count()
    }

    /// The machines of the open wave of restarts of `name`, and of those that follow if it succeeds.
    pub fn upcoming_restarts(&self, name: &ServiceName) -> Vec<BTreeSet<NodeName>> {
        let Some(open) = self.state.schedule().restarts.get(name) else {
            return Vec::new();
        };
        let mut later: Vec<_> = open.deferred.iter().cloned().collect();
        later.sort_by_key(|node| !self.options.names(node));
        let mut done = self.count_restarted(name, &(&open.nodes | &open.deferred));
        let (mut later, mut wave, mut waves) = (later.into_iter(), open.nodes.clone(), Vec::new());
        while !wave.is_empty() {
            done += wave.len();
            waves.push(wave);
            wave = later.by_ref().take(self.wave_size(name, done)).collect();
        }
        waves
    }

    /// Looks up the policy, which sizes the waves of versions, restarts and repairs alike.
    pub fn wave_size(&self, name: &ServiceName, done: usize) -> usize {
        let declared = self
            .composer
            .policies
            .get(name)
            .zip(self.mesh.services.get(name));
        declared.map_or(usize::MAX, |(policy, service)| {
            policy.left_in_wave(done, service.nodes.len())
        })
    }

    /// The targets whose release would lack a service only because their wave has not opened, while an earlier
    /// wave is being sent. A machine that may already run the service is never sent such a release, which would remove it.
    pub fn postponed(
        &self,
        targets: &BTreeSet<NodeName>,
        awaited: &BTreeSet<ServiceName>,
    ) -> BTreeMap<NodeName, Deferral> {
        let mut postponed = BTreeMap::new();
        if self.state.deployments.services.is_empty() {
            return postponed;
        }
        let world = self.world();
        for (name, goal) in self.composer.goals(world) {
            let wave = self.state.schedule().waves.get(name);
            let Some(service) = self
                .mesh
                .services
                .get(name)
                .filter(|_| wave.is_some() || goal.is_halted || goal.held.is_some())
            else {
                continue;
            };
            if has_revoked_account(world, service) {
                continue; // no release has the service
            }
            let leader_wave = goal
                .held
                .as_ref()
                .and_then(|held| self.state.schedule().waves.get(&held.leader));
            let is_moving = wave
                .or(leader_wave)
                .is_some_and(|wave| !wave.nodes.is_disjoint(targets));
            for node in service.nodes.intersection(targets) {
                let machine = world.machine(node);
                let may_run_service = match machine.sent {
                    Some(_) => machine.holds(name).is_some(),
                    None => self.options.takes_over(node),
                };
                let lacks_service = machine.holds_composed(name).is_none()
                    && select(world, goal, service, node).is_none();
                // Two rollouts must not postpone each other's waves, nor a follower its leader's provider.
                let is_needed = self.state.schedule().is_in_version_wave(node)
                    || (goal.held.is_some()
                        && leader_wave.is_none()
                        && self.provides_any(node, awaited));
                if lacks_service && (is_moving || may_run_service) && !is_needed {
                    postponed.insert(node.clone(), Deferral::LaterWave(name.clone()));
                }
            }
        }
        postponed
    }
}
