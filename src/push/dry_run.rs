//! `--dry-run` runs the normal push against a temporary copy of the store and simulated machines.

use crate::delivery::{Answer, Applied, Dispatch, Heard, Outcome, Parcel, Question, load_of};
use crate::words::NodeName;

/// A dispatcher that reports sends as applied without contacting any machine.
///
/// Queries go unanswered, so for an uncertain machine a dry run shows the most that could be sent.
#[derive(Debug, Clone, Copy)]
pub struct DryRunDispatch;

impl Dispatch for DryRunDispatch {
    fn send(&mut self, requests: Vec<Parcel>, hear: &mut dyn FnMut(&NodeName, Heard)) {
        for request in requests {
            let outcome = match load_of(&request) {
                Ok((files, bytes)) => Outcome::Applied(Applied {
                    files,
                    bytes,
                    ..Applied::default()
                }),
                Err(failure) => Outcome::Refused(failure),
            };
            hear(&request.target.node.name, Heard::Settled(outcome));
        }
    }

    fn ask(&mut self, questions: Vec<Question>, hear: &mut dyn FnMut(&NodeName, Heard)) {
        for question in questions {
            let node = &question.target.node.name;
            hear(node, Heard::Answered(Answer::KeptBack));
        }
    }
}
