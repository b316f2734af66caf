//! Caches the schedule and the survey until the state changes, since surveying dominates a push's CPU time.

use std::cell::{Cell, OnceCell};
use std::ops::Deref;
use std::sync::Arc;

use super::PushOptions;
#[cfg(debug_assertions)]
use super::cache_check::CacheCheck;
use super::survey::{Survey, complete_survey};
use crate::compose::schedule::Schedule;
use crate::compose::{Composer, World};
use crate::mesh::Mesh;
use crate::state::drains::OpenDrains;
use crate::store::State;

/// All changes go through [`CachedState::edit`].
pub(super) struct CachedState {
    state: State,
    survey: OnceCell<Arc<Survey>>,
    /// The part of the survey that came with the schedule.
    summaries: Cell<Survey>,
    schedule: Schedule,
    /// Whether the schedule was computed from this state and the current [`ScheduleInput`]s.
    is_scheduled: bool,
    edits: u64,
    #[cfg(debug_assertions)]
    pub check: CacheCheck,
}

impl CachedState {
    #[cfg_attr(not(debug_assertions), expect(unused_variables))]
    pub fn new(state: State, options: &PushOptions) -> Self {
        Self {
            state,
            survey: OnceCell::new(),
            summaries: Cell::default(),
            schedule: Schedule::default(),
            is_scheduled: false,
            edits: 0,
            #[cfg(debug_assertions)]
            check: CacheCheck::of(options),
        }
    }

    /// Borrows the state mutably and invalidates the survey and the schedule.
    pub fn edit(&mut self) -> &mut State {
        self.survey.take();
        self.summaries.take();
        self.is_scheduled = false;
        self.edits += 1;
        &mut self.state
    }

    /// The number of changes so far. A step may run again after one.
    pub fn edits(&self) -> u64 {
        self.edits
    }

    /// The schedule from which the running step was planned.
    pub fn schedule(&self) -> &Schedule {
        &self.schedule
    }

    pub fn has_current_schedule(&self) -> bool {
        self.is_scheduled
    }

    /// A different schedule counts as a change, because it changes the releases. `summaries` must be those of
    /// this state and `schedule`.
    pub fn set_schedule(&mut self, schedule: Schedule, summaries: Survey) {
        if schedule != self.schedule {
            self.edit();
            self.schedule = schedule;
        }
        self.summaries.set(summaries);
        self.is_scheduled = true;
    }

    /// Composition does not read the deployed record.
    pub fn deployed_mut(&mut self) -> &mut Vec<u8> {
        &mut self.state.deployments.deployed
    }

    /// Neither the survey nor the schedule depends on drains.
    pub fn drains_mut(&mut self) -> &mut OpenDrains {
        &mut self.state.deployments.drains
    }

    pub fn scheduled_world<'a>(&'a self, mesh: &'a Mesh) -> World<'a> {
        self.state.world(mesh).with_schedule(&self.schedule)
    }

    pub fn survey(&self, mesh: &Mesh, composer: &Composer) -> Arc<Survey> {
        let complete = |known| {
            Arc::new(complete_survey(
                composer,
                &self.scheduled_world(mesh),
                known,
            ))
        };
        let survey = self.survey.get_or_init(|| complete(self.summaries.take()));
        #[cfg(debug_assertions)]
        self.check
            .compare("survey", survey, || complete(Survey::new()));
        Arc::clone(survey)
    }
}

impl Deref for CachedState {
    type Target = State;

    fn deref(&self) -> &State {
        &self.state
    }
}

/// A fact outside the store from which the schedule is computed. All changes go through [`ScheduleInput::edit`].
#[derive(Debug, Default)]
pub(super) struct ScheduleInput<T>(T);

impl<T> ScheduleInput<T> {
    /// Borrows the fact mutably and invalidates the schedule. This alone lets no step run again.
    pub fn edit(&mut self, state: &mut CachedState) -> &mut T {
        state.is_scheduled = false;
        &mut self.0
    }
}

impl<T> Deref for ScheduleInput<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0
    }
}
