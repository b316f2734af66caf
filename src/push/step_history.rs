//! Ends every push: a step runs again only if something has changed since it last began.

use std::collections::BTreeSet;

use super::planner::Step;
use super::progress::Progress;
use crate::types::{NodeName, ServiceName};

/// A step without the details that follow from the state.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum StepKey {
    PrepareImage(ServiceName),
    ResumeTransfer(ServiceName),
    OpenRound(bool, BTreeSet<NodeName>, BTreeSet<ServiceName>),
    Mint,
    ListServers(BTreeSet<ServiceName>),
    RetryReturns,
    InspectData(ServiceName, NodeName),
    RecordContent(ServiceName),
    CompareFiles(ServiceName, String),
    InspectPredecessors(ServiceName),
    MoveData(BTreeSet<(ServiceName, String)>),
    ReachBalancers,
    RequireBalancers(BTreeSet<NodeName>),
    StandBy,
    AwaitDumps(ServiceName, ServiceName),
    Send(bool, BTreeSet<NodeName>),
    Forecast(ServiceName),
    TestFirewall(NodeName),
    Watch(ServiceName),
    FinalTest,
    DetectClone(NodeName),
}

impl StepKey {
    fn of(step: &Step) -> Self {
        match step {
            Step::PrepareImage(name) | Step::LocateImage(name) => Self::PrepareImage(name.clone()),
            Step::ResumeTransfer(name) => Self::ResumeTransfer(name.clone()),
            Step::OpenRound(round, awaited) => {
                Self::OpenRound(round.number == 0, round.pending.clone(), awaited.clone())
            }
            Step::Mint(_) => Self::Mint,
            Step::ListServers(services) => Self::ListServers(services.keys().cloned().collect()),
            Step::RetryReturns => Self::RetryReturns,
            Step::InspectData(name, place) => Self::InspectData(name.clone(), place.node.clone()),
            Step::RecordContent(name, _) => Self::RecordContent(name.clone()),
            Step::CompareFiles(name, place) => Self::CompareFiles(name.clone(), place.to_string()),
            Step::InspectPredecessors(name) => Self::InspectPredecessors(name.clone()),
            Step::MoveData(moves) => {
                let sources = moves.iter().flat_map(|(name, routes)| {
                    routes
                        .iter()
                        .map(move |route| (name.clone(), route.from.to_string()))
                });
                Self::MoveData(sources.collect())
            }
            Step::ReachBalancers(_) => Self::ReachBalancers,
            Step::RequireBalancers(nodes) => {
                Self::RequireBalancers(nodes.keys().cloned().collect())
            }
            Step::StandBy(_) => Self::StandBy,
            Step::AwaitDumps(wait) => Self::AwaitDumps(wait.service.clone(), wait.provider.clone()),
            Step::Send(batch) => Self::Send(
                batch.is_verification,
                batch.sends.iter().map(|send| send.node().clone()).collect(),
            ),
            Step::Forecast(name, _) => Self::Forecast(name.clone()),
            Step::TestFirewall(test) => Self::TestFirewall(test.server.node.name.clone()),
            Step::Watch(watch) => Self::Watch(watch.service.clone()),
            Step::FinalTest(..) => Self::FinalTest,
            Step::DetectClone(node, _) => Self::DetectClone(node.clone()),
        }
    }

    /// Whether a push attempts the step only once, whatever changes afterwards.
    fn is_single(&self) -> bool {
        matches!(
            self,
            Self::RecordContent(_)
                | Self::InspectPredecessors(_)
                | Self::MoveData(..)
                | Self::FinalTest
                | Self::DetectClone(_)
        )
    }
}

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
                + progress.prepared.len()
                + progress.failed.len()
                + progress.skipped.len(),
            pending_machines: progress
                .round
                .as_ref()
                .map_or(0, |round| round.pending.len()),
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct StepHistory(BTreeSet<(StepKey, Option<Revision>)>);

impl StepHistory {
    /// Whether `step` may run at `revision`. If so, it counts as run.
    pub fn admit(&mut self, step: &Step, revision: Revision) -> bool {
        let key = StepKey::of(step);
        let revision = (!key.is_single()).then_some(revision);
        self.0.insert((key, revision))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_step_runs_again_only_after_a_change() {
        let steps = [
            Step::Send(Default::default()),
            Step::FinalTest(Default::default(), Default::default()),
        ];
        let (mut history, mut progress) = (StepHistory::default(), Progress::default());
        let mut admit = |revision| steps.each_ref().map(|step| history.admit(step, revision));
        assert_eq!(admit(Revision::new(0, &progress)), [true, true]);
        assert_eq!(admit(Revision::new(0, &progress)), [false, false]);
        assert_eq!(admit(Revision::new(1, &progress)), [true, false]);
        progress.contacted.insert("a".parse().unwrap());
        assert_eq!(admit(Revision::new(1, &progress)), [true, false]);
    }
}
