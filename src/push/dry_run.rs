//! `--dry-run` runs the normal push against a temporary copy of the store and simulated machines.

use crate::delivery::{
    Answer, Applied, DeliveryEvent, Dispatch, Outcome, QueryRequest, SendRequest, transfer_size,
};
use crate::types::NodeName;

/// A dispatcher that reports sends as applied without contacting any machine.
///
/// Queries go unanswered, so for an uncertain machine a dry run shows the most that could be sent.
#[derive(Debug, Clone, Copy)]
pub struct DryRunDispatch;

impl Dispatch for DryRunDispatch {
    fn is_dry_run(&self) -> bool {
        true
    }

    fn send(&mut self, requests: Vec<SendRequest>, hear: &mut dyn FnMut(&NodeName, DeliveryEvent)) {
        for request in requests {
            let outcome = match transfer_size(&request) {
                Ok((files, bytes)) => Outcome::Applied(Applied {
                    files,
                    bytes,
                    ..Applied::default()
                }),
                Err(failure) => Outcome::Refused(failure),
            };
            hear(&request.target.node.name, DeliveryEvent::Settled(outcome));
        }
    }

    fn ask(&mut self, queries: Vec<QueryRequest>, hear: &mut dyn FnMut(&NodeName, DeliveryEvent)) {
        for query in queries {
            let node = &query.target.node.name;
            hear(node, DeliveryEvent::Answered(Answer::KeptBack));
        }
    }
}
