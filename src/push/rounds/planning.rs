//! Plans the rounds. A round's machines are fixed when it opens.
//!
//! They go in batches, each planned from the state that the last one left.

use std::collections::BTreeSet;

use super::composition::awaited_by;
use super::steps::OpenRound;
use crate::mesh::tunnel::TUNNEL_SECRET;
use crate::provision;
use crate::push::Named;
use crate::push::accounts::steps::Mint;
use crate::push::planner::Planner;
use crate::push::progress::round::Round;
use crate::push::step::{Steps, boxed};
use crate::types::{NodeName, ServiceName};

/// Rounds allowed beyond two per link of the longest consumer chain. Moving a whole chain takes one round per link to
/// start on the new machines and one to leave the old. Minting and an unrelated first round need the rest.
const SPARE_ROUNDS: usize = 4;

/// One round finds a machine reinstalled, one accepts, one routes, and one drops a former peer.
const TUNNEL_ROUNDS: usize = 4;

impl Planner<'_> {
    /// The next step of the open round: minting the accounts that it lacks, or else sending its next batch.
    pub fn continue_round(&self) -> Steps {
        let round = self.progress.round.current();
        let Some(round) = round.filter(|round| !round.pending.is_empty()) else {
            return Steps::new();
        };
        let wanted = provision::wanted_by(self.mesh, &self.state.provisions, &round.pending);
        if wanted.is_empty() {
            self.next_batch(&round.pending)
        } else {
            boxed([Mint(wanted)])
        }
    }

    /// Opens the round of the machines that the operator asked for.
    pub fn open_first_round(&self) -> Option<OpenRound> {
        if self.gate.is_shut() || self.progress.round.has_begun() {
            return None;
        }
        let (pending, awaited) = self.first_targets();
        let round = Round {
            number: 0,
            pending,
            remaining: self.max_rounds(),
        };
        Some(OpenRound { round, awaited })
    }

    /// Flushes the machines that are [behind](Self::behind), named or not: opens a further round for them, whose sends
    /// [`Self::continue_round`] plans. Their acknowledgements may put other machines behind, so the flush repeats.
    pub fn flush(&self) -> Option<OpenRound> {
        if self.gate.is_shut() {
            return None;
        }
        let last = self.progress.round.current()?;
        let (pending, awaited) = self.next_targets();
        if pending.is_empty() {
            return None;
        }
        let round = Round {
            number: last.number.saturating_add(1),
            remaining: self.rounds_after(last, &pending)?,
            pending,
        };
        Some(OpenRound { round, awaited })
    }

    /// The rounds that remain after one for `pending`. `None` if there is none for it.
    fn rounds_after(&self, last: &Round, pending: &BTreeSet<NodeName>) -> Option<usize> {
        if self.progress.round.has_released() {
            Some(self.max_rounds())
        } else if pending
            .iter()
            .any(|node| self.state.schedule().is_in_wave(node))
        {
            // Every wave updates or fails a machine, so waves need no limit.
            Some(last.remaining)
        } else {
            last.remaining.checked_sub(1)
        }
    }

    /// The machines of a further round, and the providers that consumers wait for.
    pub fn next_targets(&self) -> (BTreeSet<NodeName>, BTreeSet<ServiceName>) {
        if !self.progress.round.has_begun() {
            return Default::default();
        }
        let (mut pending, awaited) = self.behind();
        let postponed = self.postponed(&pending, &awaited);
        pending.retain(|node| !postponed.contains_key(node));
        (pending, awaited)
    }

    fn max_rounds(&self) -> usize {
        self.options.max_rounds.unwrap_or_else(|| {
            let start_and_leave = self.mesh.longest_chain().saturating_mul(2);
            let network = self.firewall_rounds() + self.tunnel_rounds();
            start_and_leave.saturating_add(network + SPARE_ROUNDS)
        })
    }

    fn tunnel_rounds(&self) -> usize {
        if self.state.provisions.secrets.contains_key(TUNNEL_SECRET) {
            TUNNEL_ROUNDS
        } else {
            0
        }
    }

    /// The machines of the first round, and the providers that are known to be awaited.
    pub fn first_targets(&self) -> (BTreeSet<NodeName>, BTreeSet<ServiceName>) {
        let Named::Nodes(named) = &self.options.named else {
            return self.behind();
        };
        let is_target =
            |node: &&NodeName| !self.is_on_hold(node) && !self.progress.failed.contains_key(*node);
        (
            named.iter().filter(is_target).cloned().collect(),
            BTreeSet::new(),
        )
    }

    /// The machines that are behind, not on hold and not failed in this push, and the providers that consumers wait
    /// for. A rolled-back bundle is retried only on request. After too many failures, only awaited providers remain.
    fn behind(&self) -> (BTreeSet<NodeName>, BTreeSet<ServiceName>) {
        let is_narrow = self.gate.is_narrow();
        let (mut behind, mut awaited) = (BTreeSet::new(), BTreeSet::new());
        let survey = self.state.survey(self.mesh, self.composer);
        for (node, summary) in survey.iter().filter(|(node, _)| !self.is_on_hold(node)) {
            let has_failed = !self.takes_send(node);
            if is_narrow || !has_failed {
                awaited.extend(awaited_by(&summary.waits));
            }
            let is_requested = self.options.requests(node)
                || (self.inputs.deploy.resume && self.state.schedule().is_in_wave(node));
            if !has_failed
                && summary.is_behind()
                && self.inputs.is_in_scope(node)
                && !self.is_stalled(node)
                && (is_requested || !summary.is_rolled_back)
            {
                behind.insert(node.clone());
            }
        }
        behind.retain(|node| {
            !is_narrow || self.provides_any(node, &awaited) || self.has_locked_out_neighbour(node)
        });
        (behind, awaited)
    }

    /// Whether `node` is behind only because of a partial load in this push, which another send would repeat.
    fn is_stalled(&self, node: &NodeName) -> bool {
        let sent = self
            .state
            .fleet
            .get(node)
            .and_then(|machine| machine.sent.as_ref());
        sent.filter(|_| self.progress.accounts.has_partial_load(node))
            .is_some_and(|sent| {
                let composed = self.composer.release(self.world(), node);
                composed.is_ok_and(|(release, _)| sent.manifest.digest() == release.digest())
            })
    }
}
