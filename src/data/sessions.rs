//! Ends the sessions that a killed migration has left on its database server.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use super::Result;
use super::action::{Action, Call};
use super::control::DataControl;
use crate::delivery::sanitize;
use crate::state::data::{Item, Place};

/// The controller learns of the start of a migration slightly late.
const START_DELAY: Duration = Duration::from_millis(500);

pub(crate) struct EndedSessions {
    pub count: usize,
    /// The accounts whose locks they awaited.
    pub blockers: BTreeSet<String>,
    /// The IDs of the active sessions that may or may not have a client, the oldest first.
    pub unknown: Vec<u64>,
}

impl DataControl<'_> {
    /// Ends the sessions of the account of `item` whose client has gone. On PostgreSQL, also ends those that began after
    /// `start`, and hold or await a strong table lock.
    pub fn end_sessions(
        &self,
        place: &Place,
        item: &Item,
        start: Instant,
    ) -> Result<EndedSessions> {
        let items = std::slice::from_ref(item);
        // The clocks may differ, and reaching the machine takes time.
        let call = Call::new(Action::ReadClock, place, items);
        let now = values(&self.ask(call)?, "clock ").find_map(|text| text.parse::<u64>().ok());
        let now = now.ok_or_else(|| self.error(call, "the server did not give its time"))?;
        let age = start.elapsed().saturating_add(START_DELAY).as_millis();
        let call = Call {
            number: now.saturating_sub(u64::try_from(age).unwrap_or(u64::MAX)),
            ..Call::new(Action::EndSessions, place, items)
        };
        let answer = self.ask(call)?;
        if answer.lines().last() != Some("end") {
            return Err(self.error(call, "the answer is incomplete"));
        }
        Ok(EndedSessions {
            count: values(&answer, "session ").collect::<BTreeSet<_>>().len(),
            blockers: values(&answer, "blocker ").map(sanitize).collect(),
            unknown: values(&answer, "unknown ")
                .filter_map(|id| id.parse().ok())
                .collect(),
        })
    }
}

fn values<'a>(answer: &'a str, keyword: &'a str) -> impl Iterator<Item = &'a str> {
    answer
        .lines()
        .filter_map(move |line| line.strip_prefix(keyword))
}
