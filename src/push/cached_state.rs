//! Caches the survey until the state changes, since surveying dominates a push's CPU time.

use std::ops::Deref;
use std::sync::Arc;

use super::behind::Survey;
use crate::state::drains::OpenDrains;
use crate::store::State;

/// The state and its cached survey. All changes go through [`CachedState::edit`].
pub(super) struct CachedState {
    state: State,
    survey: Option<Arc<Survey>>,
    /// Whether the push's schedule was computed from this state.
    pub is_scheduled: bool,
}

impl CachedState {
    pub fn of(state: State) -> Self {
        Self {
            state,
            survey: None,
            is_scheduled: false,
        }
    }

    /// Borrows the state mutably and invalidates the survey and the schedule.
    pub fn edit(&mut self) -> &mut State {
        self.survey = None;
        self.is_scheduled = false;
        &mut self.state
    }

    /// Neither the survey nor the schedule depends on drains.
    pub fn drains_mut(&mut self) -> &mut OpenDrains {
        &mut self.state.deployments.drains
    }

    /// Returns the cached survey, computing it if needed.
    pub fn survey(&mut self, compute: impl FnOnce(&State) -> Survey) -> Arc<Survey> {
        let state = &self.state;
        let survey = self.survey.get_or_insert_with(|| Arc::new(compute(state)));
        Arc::clone(survey)
    }
}

impl Deref for CachedState {
    type Target = State;

    fn deref(&self) -> &State {
        &self.state
    }
}
