//! The single writer: applies a batch of reports in order, publishes them in one write and answers each.
//!
//! Invariants:
//! - A report gets 204 only after a document containing it was read back from storage. A verdict that depends on a
//!   failed write becomes 503 (outcome unknown), and the reporter resends the identical report.
//! - Storage is read before every write, and the write fails if the version has changed. The ledger is never cached.
//! - After startup or a failed write, the stored document may not be durable. It is then republished unchanged before
//!   a duplicate report is acknowledged.

use std::time::Duration;

use jiff::Timestamp;

use super::storage::{PublishError, StatusStore, StorageError};
use super::{ClearOutcome, Condition, Document, Epoch, Ledger, Reason, Submission, Verdict};

/// Total time allowed for an operation, including reading the request, queueing and writing.
pub const OPERATION_TIMEOUT: Duration = Duration::from_secs(5);

/// Maximum number of attempts to publish when other writers conflict.
const MAX_ATTEMPTS: u32 = 3;

/// The possible values of the label in `grid_gateway_feedback_events_total{event}`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Event {
    /// Another writer published first. Counted per attempt.
    Conflict,
    /// All three attempts conflicted.
    ConflictExhausted,
    /// A new epoch did not fit in the ledger.
    Overflow,
    /// The client was not the site itself. Counted by the listener.
    Unauthorized,
    /// Reading or writing failed, or the document read back differed from the one written.
    WriteFailure,
}

impl Event {
    /// All events.
    pub const ALL: [Self; 5] = [
        Self::Conflict,
        Self::ConflictExhausted,
        Self::Overflow,
        Self::Unauthorized,
        Self::WriteFailure,
    ];

    /// The metric label value.
    pub const fn label(self) -> &'static str {
        match self {
            Self::Conflict => "conflict",
            Self::ConflictExhausted => "conflict_exhausted",
            Self::Overflow => "overflow",
            Self::Unauthorized => "unauthorized",
            Self::WriteFailure => "write_failure",
        }
    }
}

/// The answer to a report.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Answer {
    /// The ledger's verdict. An accepted report has been persisted together with the condition.
    Known(Verdict),
    /// The report may or may not have been persisted. HTTP 503.
    Unknown,
}

impl Answer {
    /// The HTTP status of the response. A 204 must echo the report's epoch and sequence.
    pub fn status(self) -> u16 {
        match self {
            Self::Known(verdict) => verdict.status(),
            Self::Unknown => 503,
        }
    }
}

/// A failure to publish. The write may still have taken effect.
#[derive(Debug, thiserror::Error)]
pub enum Failure {
    /// The deadline passed.
    #[error("timed out before the status document was written")]
    Late,
    /// Every attempt conflicted with another writer.
    #[error(
        "the status document was modified concurrently on all {MAX_ATTEMPTS} attempts; try again"
    )]
    Overtaken,
    /// The document read back differed from the one written.
    #[error("the status document read back differs from the one written")]
    ShowsOther,
    /// The storage failed.
    #[error(transparent)]
    Home(#[from] StorageError),
}

/// The result of a batch.
#[derive(Debug)]
pub struct Outcome {
    /// An answer to each report, in order.
    pub answers: Vec<Answer>,
    /// Events to count in metrics.
    pub events: Vec<Event>,
    /// The cause of any unknown answers, for logging.
    pub failure: Option<Failure>,
}

/// The write that a ledger update requires, ordered from weakest to strongest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum WriteAction {
    Skip,
    /// Rewrite the stored document unchanged to make it durable.
    Republish,
    /// Write the updated ledger.
    Publish,
}

/// Applies reports and operator commands to a stored status document.
#[derive(Debug)]
pub struct Writer<H> {
    store: H,
    /// Whether the stored document might not be durable.
    needs_sync: bool,
    /// For display only: decisions always use a fresh read.
    last_reason: Option<Reason>,
}

impl<H: StatusStore> Writer<H> {
    /// Creates a writer for `store`.
    pub fn new(store: H) -> Self {
        Self {
            store,
            needs_sync: true,
            last_reason: None,
        }
    }

    /// The reason of the condition last seen in storage. `None` if there was none.
    pub fn shown(&self) -> Option<Reason> {
        self.last_reason
    }

    /// Applies a batch of reports received at `now`.
    ///
    /// `remaining` is called before each step and returns the time until the latest deadline in the batch. Omit reports
    /// whose own deadline has passed.
    pub fn submit(
        &mut self,
        reports: &[Submission],
        now: Timestamp,
        remaining: &dyn Fn() -> Duration,
    ) -> Outcome {
        let mut answers = Vec::new();
        // The number of leading verdicts that do not depend on the write.
        let mut settled = 0;
        let mut events = Vec::new();
        let is_durable = !self.needs_sync;
        let mut written = self.change(now, remaining, &mut events, |ledger, _| {
            ledger.redate(now);
            let mut action = WriteAction::Skip;
            (answers, settled) = (Vec::new(), 0);
            for Submission { report, protocol } in reports {
                let verdict = ledger.apply(report, *protocol, now);
                action = action.max(match verdict {
                    Verdict::Accepted { .. } => WriteAction::Publish,
                    Verdict::Identical if !is_durable => WriteAction::Republish,
                    Verdict::Identical | Verdict::Conflict { .. } | Verdict::Overflow => {
                        WriteAction::Skip
                    }
                });
                answers.push(Answer::Known(verdict));
                if action == WriteAction::Skip {
                    settled = answers.len();
                }
            }
            // A report that a later one in the batch evicted will never be stored.
            for (answer, Submission { report, .. }) in answers.iter_mut().zip(reports) {
                let is_accepted = matches!(answer, Answer::Known(Verdict::Accepted { .. }));
                if is_accepted && ledger.record(report.epoch()).is_none() {
                    *answer = Answer::Unknown;
                }
            }
            action
        });
        if written.is_err() {
            answers.truncate(settled);
        }
        answers.resize(reports.len(), Answer::Unknown);
        let overflows = answers
            .iter()
            .filter(|answer| **answer == Answer::Known(Verdict::Overflow))
            .count();
        events.extend(std::iter::repeat_n(Event::Overflow, overflows));
        if overflows > 0 {
            self.store.record_overflow();
            if written.is_ok() && self.store.is_outdated(now) {
                written = self.refresh(now, remaining, &mut events);
            }
        }
        Outcome {
            answers,
            events,
            failure: written.err(),
        }
    }

    /// Updates the stored condition as time passes. Publishes if the reason changed, no document exists, or a record is
    /// dated after `now`. Appends metric events to `events`.
    pub fn refresh(
        &mut self,
        now: Timestamp,
        remaining: &dyn Fn() -> Duration,
        events: &mut Vec<Event>,
    ) -> Result<(), Failure> {
        self.change(now, remaining, events, |ledger, persisted| {
            let redated = ledger.redate(now);
            let reason = ledger.condition(now).reason();
            let current = persisted.is_some_and(|persisted| persisted.reason() == reason);
            if current && !redated {
                WriteAction::Skip
            } else {
                WriteAction::Publish
            }
        })
    }

    /// Applies [`Ledger::clear`] and persists the result.
    /// Fails if the document cannot be read or published. The write may still have taken effect.
    pub fn clear(
        &mut self,
        epoch: Epoch,
        now: Timestamp,
        remaining: &dyn Fn() -> Duration,
    ) -> Result<ClearOutcome, Failure> {
        let mut clearing = ClearOutcome::Unknown;
        self.change(now, remaining, &mut Vec::new(), |ledger, _| {
            clearing = ledger.clear(epoch, now);
            match clearing {
                ClearOutcome::Cleared => WriteAction::Publish,
                ClearOutcome::NothingInForce | ClearOutcome::Unknown => WriteAction::Skip,
            }
        })?;
        Ok(clearing)
    }

    /// Applies [`Ledger::clear_stale`], persists the result and returns the cleared epochs.
    /// Fails if the document cannot be read or published. The write may still have taken effect.
    pub fn clear_stale(
        &mut self,
        now: Timestamp,
        remaining: &dyn Fn() -> Duration,
    ) -> Result<Vec<Epoch>, Failure> {
        let mut cleared = Vec::new();
        self.change(now, remaining, &mut Vec::new(), |ledger, _| {
            cleared = ledger.clear_stale(now);
            match cleared.as_slice() {
                [] => WriteAction::Skip,
                _ => WriteAction::Publish,
            }
        })?;
        Ok(cleared)
    }

    /// Runs a read-modify-write cycle, retrying on conflict.
    fn change(
        &mut self,
        now: Timestamp,
        remaining: &dyn Fn() -> Duration,
        events: &mut Vec<Event>,
        mut change: impl FnMut(&mut Ledger, Option<&Condition>) -> WriteAction,
    ) -> Result<(), Failure> {
        let written = self.change_with_retries(now, remaining, events, &mut change);
        match &written {
            Ok(()) => {}
            Err(failure) => {
                self.needs_sync = true;
                match failure {
                    Failure::Late => {}
                    Failure::Overtaken => events.push(Event::ConflictExhausted),
                    Failure::ShowsOther | Failure::Home(_) => events.push(Event::WriteFailure),
                }
            }
        }
        written
    }

    fn change_with_retries(
        &mut self,
        now: Timestamp,
        remaining: &dyn Fn() -> Duration,
        events: &mut Vec<Event>,
        change: &mut dyn FnMut(&mut Ledger, Option<&Condition>) -> WriteAction,
    ) -> Result<(), Failure> {
        for _ in 0..MAX_ATTEMPTS {
            let stored = self.store.read(check_deadline(remaining)?)?;
            let persisted = stored.document.as_ref().map(Document::condition);
            self.last_reason = persisted.map(Condition::reason);
            let mut ledger = stored
                .document
                .as_ref()
                .map_or_else(Ledger::new, |document| document.ledger().clone());
            let current = persisted.filter(|_| !self.store.is_outdated(now));
            let document = match (change(&mut ledger, current), &stored.document) {
                (WriteAction::Skip, _) | (WriteAction::Republish, None) => return Ok(()),
                (WriteAction::Republish, Some(unchanged)) => unchanged.clone(),
                (WriteAction::Publish, _) => Document::new(ledger, persisted, now),
            };
            match self
                .store
                .publish(&document, &stored.version, check_deadline(remaining)?)
            {
                Ok(stored) if stored.document.as_ref() == Some(&document) => {
                    self.needs_sync = false;
                    self.last_reason = Some(document.condition().reason());
                    return Ok(());
                }
                Ok(_) => return Err(Failure::ShowsOther),
                Err(PublishError::Conflict) => events.push(Event::Conflict),
                Err(PublishError::Home(error)) => return Err(error.into()),
            }
        }
        Err(Failure::Overtaken)
    }
}

/// Returns the remaining time, or an error if the deadline has passed.
fn check_deadline(remaining: &dyn Fn() -> Duration) -> Result<Duration, Failure> {
    let remaining = remaining();
    if remaining.is_zero() {
        return Err(Failure::Late);
    }
    Ok(remaining)
}

#[cfg(test)]
mod tests;
