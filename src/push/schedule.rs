//! Computes the schedule, which gathers the limits that all concerns put on composition.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::accounts::provider_files::awaited_files;
use super::planner::Planner;
use super::restarts::survey_restarts;
use super::run::Run;
use super::survey::Survey;
use crate::compose::schedule::Schedule;
use crate::data::tracking;
use crate::state::deployment::RestartHalt;
use crate::state::sent::Machine;
use crate::store::StoreError;
use crate::types::{Digest, ServiceName};

pub(super) struct ScheduleUpdate {
    pub schedule: Schedule,
    /// The halted restarts whose inputs have changed, which ends the halt, or have another digest after an upgrade.
    halts: BTreeMap<ServiceName, Option<Digest>>,
    /// The machines that were composed on the way, and that the survey need not compose again.
    summaries: Survey,
}

impl Run<'_> {
    /// Stores the progress of rollouts and recomputes the schedule, if the state has changed.
    pub fn update_schedule(&mut self) -> Result<(), StoreError> {
        if self.state.has_current_schedule() {
            #[cfg(debug_assertions)]
            self.state
                .check
                .compare("schedule", self.state.schedule(), || {
                    self.planner().schedule().schedule
                });
            return Ok(());
        }
        self.pass_on_windows();
        let records = tracking::track(self.inputs.mesh, &self.state);
        self.state.set_data(records);
        if !self.state.deployments.services.is_empty() {
            self.rollouts().record_progress()?;
            self.rollouts().release_held_services();
        }
        let mut update = self.planner().schedule();
        for (name, inputs) in update.halts {
            update.summaries.clear();
            self.state.edit_deployment(&name, |deployment| {
                let kept = deployment.restart_halt.take().zip(inputs);
                deployment.restart_halt =
                    kept.map(|(failed, inputs)| RestartHalt { inputs, ..failed });
            });
        }
        self.state.set_schedule(update.schedule, update.summaries);
        self.state.commit(Vec::new())
    }
}

impl Planner<'_> {
    pub fn schedule(&self) -> ScheduleUpdate {
        let has_deployments = !self.state.deployments.services.is_empty();
        let mut schedule = Schedule {
            unprepared: self.unprepared_for_removals(),
            lost_balancers: self.inputs.lost_balancers(),
            moves_data: !self.inputs.deploy.data.moves.is_empty(),
            closed_databases: self.closed_databases(),
            withheld_bindings: self.withheld_bindings(),
            tunnels: self.tunnel_schedule(),
            restrictions: self.progress.isolation.restrictions(),
            kept: Arc::clone(&self.progress.keeping.restrictions),
            held_backups: self.progress.backup.held.clone(),
            restarted: self.inputs.deploy.scope.restarted().cloned(),
            ..Schedule::default()
        };
        if has_deployments {
            schedule.waves = self.version_waves(&schedule);
        }
        if self.has_unbound_consumer()
            || self.state.fleet.values().any(Machine::has_earlier_address)
        {
            let thawed = self.with_thawed_providers(&schedule);
            let world = self.state.world(self.mesh).with_schedule(&thawed);
            schedule.awaited_files = awaited_files(self.composer, &world);
        }
        self.await_admissions(&mut schedule);
        if !has_deployments {
            return ScheduleUpdate {
                schedule,
                halts: BTreeMap::new(),
                summaries: Survey::new(),
            };
        }
        if !schedule.awaited_files.is_empty() {
            // A machine that waits must not take up a place in a wave.
            schedule.waves.clear();
            schedule.waves = self.version_waves(&schedule);
        }
        let world = self.state.world(self.mesh).with_schedule(&schedule);
        let found = survey_restarts(self.composer, &world, self.options.today);
        let (restarts, halts) = self.restart_waves(&world, &schedule, found.services);
        ScheduleUpdate {
            schedule: Schedule {
                restarts,
                ..schedule
            },
            halts,
            summaries: found.summaries,
        }
    }

    /// Whether a machine has yet to bind one of its services. Cheaper than indexing a large mesh.
    fn has_unbound_consumer(&self) -> bool {
        let mut consumers = self
            .mesh
            .services
            .values()
            .filter(|service| !service.consumes.is_empty());
        consumers.any(|service| {
            service.nodes.iter().any(|node| {
                let held = self
                    .state
                    .fleet
                    .get(node)
                    .and_then(|machine| machine.holds(&service.name));
                held.is_none_or(|held| !held.bindings.keys().eq(service.consumes.keys()))
            })
        })
    }
}
