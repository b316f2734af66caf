//! The interface between a step and the executor.

use std::any::Any;
use std::hash::{DefaultHasher, Hash, Hasher};

use super::PushError;
use super::action::Action;
use super::batch::Batch;
use super::run::Run;
use crate::delivery::Dispatch;

/// The planner creates a step whenever it is due. The run takes the first whose `key` is admitted, and calls `review`,
/// `describe` and `execute` in that order. The other steps are dropped, and planned again from the new state.
pub(super) trait Step: Any {
    fn key(&self) -> StepKey;

    fn describe(&self) -> Description<'_>;

    /// Completes the step with facts from the store, which the planner cannot read.
    fn review(&mut self, _: &mut Run<'_>) -> Result<Review, PushError> {
        Ok(Review::Ready)
    }

    /// The couriers are no part of `run`, because their callbacks borrow the run mutably.
    fn execute(self: Box<Self>, run: &mut Run<'_>, couriers: &mut dyn Dispatch) -> StepResult;
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Review {
    Ready,
    /// The review has changed the state, so the step is outdated.
    PlanAgain,
}

pub(super) type Steps = Vec<Box<dyn Step>>;
pub(super) type StepResult = Result<(), PushError>;

pub(super) fn boxed(steps: impl IntoIterator<Item = impl Step>) -> Steps {
    steps.into_iter().map(|step| Box::new(step) as _).collect()
}

/// The appearance of a step in `grid plan`.
pub(super) enum Description<'a> {
    Silent,
    /// One line for each action.
    Actions(Vec<Action>),
    /// The sends of a round.
    Batches(&'a [Batch]),
}

/// Tells apart the steps of one type. It omits the details that follow from the state.
pub(super) struct StepKey {
    pub subject: u64,
    pub is_repeatable: bool,
}

impl StepKey {
    /// The step may run again for `subject` after a change.
    pub fn repeatable(subject: impl Hash) -> Self {
        let mut hasher = DefaultHasher::new();
        subject.hash(&mut hasher);
        Self {
            subject: hasher.finish(),
            is_repeatable: true,
        }
    }

    /// A push attempts the step only once for `subject`, whatever changes afterwards.
    pub fn once(subject: impl Hash) -> Self {
        Self {
            is_repeatable: false,
            ..Self::repeatable(subject)
        }
    }
}
