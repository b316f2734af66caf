//! Ends every push: a step runs again only if something has changed since it last began.

use std::any::{Any, TypeId};
use std::collections::BTreeSet;

use super::progress::Progress;
use super::step::Step;

/// Differs after each change of the stored state, and after each machine that the push has dealt with.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Revision {
    edits: u64,
    handled_machines: usize,
    pending_machines: usize,
}

impl Revision {
    pub fn new(edits: u64, progress: &Progress) -> Self {
        Self {
            edits,
            handled_machines: progress.contacted.len()
                + progress.handover.prepared_count()
                + progress.failed.len()
                + progress.skipped.len(),
            pending_machines: progress
                .round
                .current()
                .map_or(0, |round| round.pending.len()),
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct StepHistory(BTreeSet<(TypeId, u64, Option<Revision>)>);

impl StepHistory {
    /// Whether `step` may run at `revision`. If so, it counts as run.
    pub fn admit(&mut self, step: &dyn Step, revision: Revision) -> bool {
        let key = step.key();
        let revision = key.is_repeatable.then_some(revision);
        let kind = (step as &dyn Any).type_id();
        self.0.insert((kind, key.subject, revision))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::push::batch::Batch;
    use crate::push::health::steps::FinalTest;

    #[test]
    fn a_step_runs_again_only_after_a_change() {
        let last = FinalTest {
            subjects: Default::default(),
            test: Default::default(),
        };
        let steps: [&dyn Step; 2] = [&Batch::default(), &last];
        let (mut history, mut progress) = (StepHistory::default(), Progress::default());
        let mut admit = |revision| steps.map(|step| history.admit(step, revision));
        assert_eq!(admit(Revision::new(0, &progress)), [true, true]);
        assert_eq!(admit(Revision::new(0, &progress)), [false, false]);
        assert_eq!(admit(Revision::new(1, &progress)), [true, false]);
        progress.contacted.insert("a".parse().unwrap());
        assert_eq!(admit(Revision::new(1, &progress)), [true, false]);
    }
}
