//! Predicts the machines of the next round, so that their SSH logins overlap with the running batch.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::delivery::Target;
use crate::mesh::CourierKind;
use crate::push::batch::{Batch, Send};
use crate::push::planner::Planner;
use crate::push::survey::{NodeSummary, Reason, summarize};
use crate::state::location::Location;
use crate::state::sent::Sent;
use crate::store::State;
use crate::types::NodeName;

/// Bounds the machines that are composed once more for the prediction.
const MAX_CANDIDATES: usize = 64;

impl Planner<'_> {
    /// The machines whose first send of this push follows if `batch` succeeds. A later wave is not among them, since
    /// a health test decides on it.
    pub fn upcoming_targets(&self, batch: &Batch) -> Vec<Target> {
        let round = self.progress.round.current();
        let may_continue = round.is_some_and(|round| round.remaining > 0) && !self.gate.is_narrow();
        if !may_continue || batch.sends.is_empty() || self.inputs.remote.machines.is_dry_run() {
            return Vec::new();
        }
        let candidates = self.unfinished_machines(batch);
        if candidates.is_empty() {
            return Vec::new();
        }
        let postponed = self.postponed(&candidates, &batch.awaited);
        let mut state = State::clone(self.state);
        acknowledge(&mut state, &batch.sends);
        let world = state.world(self.mesh).with_schedule(self.state.schedule());
        candidates
            .iter()
            .filter(|node| !postponed.contains_key(*node))
            .filter(|node| has_release_to_send(&summarize(self.composer, &world, node)))
            .filter_map(|node| self.inputs.target(node))
            .collect()
    }

    /// The SSH machines that have had no send, and are behind or wait for another machine.
    fn unfinished_machines(&self, batch: &Batch) -> BTreeSet<NodeName> {
        let sending: BTreeSet<_> = batch.sends.iter().map(Send::node).collect();
        let is_unfinished = |node: &&NodeName| {
            let survey = self.state.survey(self.mesh, self.composer);
            survey.get(*node).is_some_and(|summary| {
                summary.is_behind() || !summary.waits.is_empty() || !summary.outdated.is_empty()
            })
        };
        let nodes = self.mesh.nodes.values();
        nodes
            .filter(|node| matches!(node.courier, CourierKind::Ssh | CourierKind::Openssh))
            .map(|node| &node.name)
            .filter(|node| !sending.contains(*node) && !batch.deferred.contains_key(*node))
            .filter(|node| self.is_available(node) && !self.progress.sent.contains(*node))
            .filter(is_unfinished)
            .take(MAX_CANDIDATES)
            .cloned()
            .collect()
    }
}

/// Gives `state` the acknowledgements of `sends`.
pub(super) fn acknowledge(state: &mut State, sends: &[Send]) {
    for send in sends {
        let sent = Sent::acknowledged(
            Arc::clone(&send.bundle.manifest),
            Location::of(&send.target.node),
        );
        state.fleet.entry(send.node().clone()).or_default().sent = Some(sent);
    }
}

/// The other reasons for being behind may end in a wait or an error.
fn has_release_to_send(summary: &NodeSummary) -> bool {
    let differs = |reason: &Reason| matches!(reason, Reason::NeverSent | Reason::Differs(_));
    !summary.is_rolled_back && summary.reasons.iter().any(differs)
}
