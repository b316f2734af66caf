//! Departed and failed peers, and the flags of all providers.

use super::{SignalCache, State};
use crate::signals::Moment;
use crate::signals::conditions::{Conditions, flags_in};
use crate::types::NodeName;
use crate::types::sync::MutexExt as _;

/// A response that arrives this soon after a departure may have been sent before it.
const IN_FLIGHT_MS: u64 = 2_000;

impl State {
    /// A peer may return without SWIM, which poll mode does not need.
    pub(super) fn record_response(&mut self, peer: &NodeName, at: Moment) {
        self.failed.remove(peer);
        let departure = self.departed.get(peer);
        if departure.is_some_and(|departure| departure.age_at(at.steady) > IN_FLIGHT_MS) {
            self.departed.remove(peer);
        }
    }
}

impl SignalCache {
    /// Hides the peer's rows. They are kept, because a restarted peer returns long before its next poll.
    pub(crate) fn record_departure(&self, peer: &NodeName, at: Moment) {
        let mut state = self.state.locked();
        state.departed.insert(peer.clone(), at.steady);
        self.publish(&state);
    }

    pub(crate) fn record_failure(&self, peer: &NodeName) {
        self.state.locked().failed.insert(peer.clone());
    }

    pub(crate) fn record_join(&self, peer: &NodeName) {
        let mut state = self.state.locked();
        state.failed.remove(peer);
        if state.departed.remove(peer).is_some() {
            self.publish(&state);
        }
    }

    pub(crate) fn has_departed(&self, peer: &NodeName) -> bool {
        self.state.locked().departed.contains_key(peer)
    }

    pub(crate) fn conditions(&self, now: Moment) -> Conditions {
        let snapshot = self.snapshot(now);
        let failed = self.state.locked().failed.clone();
        let mut conditions = Conditions {
            failed,
            departed: self.state.locked().departed.keys().cloned().collect(),
            ..Conditions::default()
        };
        for rows in snapshot.own.iter().chain(&snapshot.peers) {
            if let Some(first) = rows.first() {
                conditions.add_flags(&first.site, flags_in(rows));
            }
        }
        self.gossiped.add_flags_to(&mut conditions);
        conditions
    }
}
