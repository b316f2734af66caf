//! Caches the survey until the state changes, since surveying dominates a push's CPU time.

use std::ops::Deref;
use std::sync::Arc;

use super::behind::Survey;
use crate::store::State;

/// The state and its cached survey. All changes go through [`CachedState::edit`].
pub(super) struct Known {
    state: State,
    survey: Option<Arc<Survey>>,
}

impl Known {
    pub fn of(state: State) -> Self {
        Self {
            state,
            survey: None,
        }
    }

    /// Borrows the state mutably and invalidates the survey.
    pub fn edit(&mut self) -> &mut State {
        self.survey = None;
        &mut self.state
    }

    /// Returns the cached survey, computing it if needed.
    pub fn survey(&mut self, look: impl FnOnce(&State) -> Survey) -> Arc<Survey> {
        let state = &self.state;
        let survey = self.survey.get_or_insert_with(|| Arc::new(look(state)));
        Arc::clone(survey)
    }
}

impl Deref for Known {
    type Target = State;

    fn deref(&self) -> &State {
        &self.state
    }
}
