//! Computes the schedule of the next round from the acknowledged releases.

use std::collections::BTreeMap;

use super::provider_files::awaited_files;
use super::run::Run;
use crate::compose::rules::waves::open_wave;
use crate::compose::schedule::{Schedule, Wave};
use crate::store::StoreError;
use crate::types::ServiceName;

impl Run<'_> {
    /// Recomputes the schedule, if the state has changed.
    pub(super) fn update_schedule(&mut self) -> Result<(), StoreError> {
        if self.state.is_scheduled {
            return Ok(());
        }
        let has_deployments = !self.state.deployments.services.is_empty();
        let mut schedule = Schedule::default();
        if has_deployments {
            self.record_progress()?;
            self.release_held_services();
            schedule.waves = self.version_waves(&schedule);
        }
        if self.has_unbound_consumer() {
            let world = self.state.world(self.mesh).with_schedule(&schedule);
            schedule.awaited_files = awaited_files(&self.composer, &world);
        }
        if has_deployments {
            if !schedule.awaited_files.is_empty() {
                // A machine that waits must not take up a place in a wave.
                schedule.waves.clear();
                schedule.waves = self.version_waves(&schedule);
            }
            self.schedule_restarts(&mut schedule);
        }
        if schedule != self.schedule {
            self.schedule = schedule;
            self.state.edit(); // invalidates the survey
        }
        self.state.is_scheduled = true;
        self.commit(Vec::new())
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

    /// `schedule` must have no waves.
    fn version_waves(&self, schedule: &Schedule) -> BTreeMap<ServiceName, Wave> {
        let world = self.state.world(self.mesh).with_schedule(schedule);
        let goals = self.composer.goals(&world);
        let wave = |name: &ServiceName| {
            let service = self.mesh.services.get(name)?;
            let wave = open_wave(
                &world,
                goals,
                service,
                |node| self.is_named(node),
                self.options.today,
            )?;
            Some((name.clone(), wave))
        };
        goals.keys().filter_map(wave).collect()
    }
}
