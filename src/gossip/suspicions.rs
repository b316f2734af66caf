//! The suspicion timers. Each site runs its own, and tries to reach a suspect before it removes that member.
//!
//! Time is counted in rounds, so a paused process removes no member when it resumes.

use std::collections::BTreeMap;
use std::mem::take;

use foca::Incarnation;

use super::ROUNDS_PER_PROBE;
use super::message::{Instance, MemberId};
use crate::types::SwimSettings;

/// A site that only heard of a suspicion pings in this many last rounds, so that the suspect is not flooded.
const FINAL_ROUNDS: u64 = 2 * ROUNDS_PER_PROBE;

pub(super) type Suspect = (MemberId, Incarnation);

#[derive(Clone, Copy, Default)]
struct Suspicion {
    silent_rounds: u64,
    /// Whether a probe by this site failed.
    is_own: bool,
}

pub(super) enum Action {
    Ping,
    Remove,
}

pub(super) struct Suspicions {
    rounds: u64,
    open: BTreeMap<Suspect, Suspicion>,
}

impl Suspicions {
    pub fn new(settings: SwimSettings) -> Self {
        let rounds = u64::from(settings.suspicion_ms) * ROUNDS_PER_PROBE;
        Self {
            rounds: rounds.div_ceil(settings.probe_interval_ms.max(1).into()),
            open: BTreeMap::new(),
        }
    }

    pub fn probe_failed(&mut self, suspect: Suspect) {
        self.open.entry(suspect).or_default().is_own = true;
    }

    /// Restarts the timer of a member that sent a packet.
    pub fn heard_from(&mut self, from: Instance) {
        for ((identity, _), suspicion) in &mut self.open {
            if identity.instance == from {
                suspicion.silent_rounds = 0;
            }
        }
    }

    /// Advances the timers of the current `suspects` by one round, and ends all others.
    pub fn advance(&mut self, suspects: impl Iterator<Item = Suspect>) -> Vec<(Suspect, Action)> {
        let previous = take(&mut self.open);
        let mut actions = Vec::new();
        for suspect in suspects {
            let mut suspicion = previous.get(&suspect).copied().unwrap_or_default();
            let limit = if suspicion.is_own {
                self.rounds
            } else {
                self.rounds.max(ROUNDS_PER_PROBE)
            };
            if suspicion.silent_rounds >= limit {
                actions.push((suspect, Action::Remove));
                continue;
            }
            if suspicion.is_own || limit - suspicion.silent_rounds <= FINAL_ROUNDS {
                actions.push((suspect, Action::Ping));
            }
            suspicion.silent_rounds += 1;
            self.open.insert(suspect, suspicion);
        }
        actions
    }
}
