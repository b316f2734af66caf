//! The client side of ingest reporting, for gateways driven by scripts.
//!
//! This is a pure state machine. The caller updates it ([`Reporter::observe`], [`Reporter::next`]), persists it, sends
//! the report and then records the response. That order ensures the identical report is resent after a crash.
//!
//! # Unacknowledged reports
//!
//! A report is resent unchanged until acknowledged, and only then is the next one sent. The ledger would accept a later
//! report in its place, but the result would depend on whether the first had arrived:
//!
//! | first report | second report | if the first arrived | if the first was lost |
//! |---|---|---|---|
//! | counter 5 after 4 | counter 5, clean | rejected, then clean | stays rejected although the process is clean |
//! | counter 4 again, not clean | counter 4, clean | rejected, then clean | the rejection is never seen |
//!
//! Observations made meanwhile have no sequence number yet, so they are coalesced into the latest count and flag. A
//! rejection followed by a clean observation becomes two reports, so that the site sees both. At most two are queued.
//!
//! # Restarts
//!
//! Each process has its own epoch. Unacknowledged reports of earlier processes keep their epochs and are sent first.
//! An operator must clear any rejection left by a process that has exited.

mod protocol;
mod response;
mod state;

use serde::{Deserialize, Serialize};

use super::{Epoch, Protocol, Report};
use crate::types::{RandomSource, Replica};

pub use response::ResponseKind;
use state::StoredReporter;
pub use state::{MAX_STATE_BYTES, StateError};

/// Maximum number of earlier processes with pending reports.
const MAX_EARLIER_RUNS: usize = 16;

/// The highest sequence number assigned. `u64::MAX` is reserved for terminal rejections.
const MAX_SEQUENCE: u64 = u64::MAX - 1;

/// An update to a process's count of rejected ingests.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Count {
    /// The total since the process started.
    To(u64),
    /// The increase since the last observation.
    By(u64),
}

/// The state that a gateway keeps between reports.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(try_from = "StoredReporter", into = "StoredReporter")]
#[schemars(with = "StoredReporter", rename = "ReporterState")]
pub struct Reporter {
    protocol: Protocol,
    current: Run,
    /// Exited processes that still have pending reports, oldest first.
    earlier: Vec<Run>,
}

/// An invalid update to the reporter. The state is left unchanged.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ReporterError {
    #[error("the rejected count of a process cannot decrease from {known} to {said}")]
    Decreased { known: u64, said: u64 },
    #[error("the rejected count would exceed {}", u64::MAX)]
    TooGreat,
    /// A clean report cannot have a count of `u64::MAX`.
    #[error("a process with a rejected count of {} cannot report clean", u64::MAX)]
    Terminal,
    #[error("this process has run out of sequence numbers")]
    Exhausted,
    #[error(
        "too many earlier processes have unacknowledged rejections (limit: {MAX_EARLIER_RUNS})"
    )]
    TooManyProcesses,
}

/// One run of a gateway process and its pending reports.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Run {
    epoch: Epoch,
    replica: Replica,
    /// The last assigned sequence number, or 0 before the first report.
    sequence: u64,
    /// Total number of rejected ingests.
    rejected: u64,
    /// The count of the last acknowledged report.
    acknowledged: u64,
    /// The unacknowledged report with the last sequence number, which may have been sent.
    sent: Option<Report>,
    /// The `clean` flags of up to two queued reports. Both use the current count.
    unsent: Vec<bool>,
}

/// A report that has not been acknowledged.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PendingReport {
    /// The epoch of the reporting process.
    pub epoch: Epoch,
    /// The sequence number. `None` if the report was never sent.
    pub sequence: Option<u64>,
    /// Total number of rejected ingests.
    pub rejected: u64,
    /// The report's `clean` flag.
    pub clean: bool,
}

impl Run {
    fn new(epoch: Epoch, replica: Replica) -> Self {
        Self {
            epoch,
            replica,
            sequence: 0,
            rejected: 0,
            acknowledged: 0,
            sent: None,
            unsent: Vec::new(),
        }
    }

    /// The count that the site will have once `sent` is acknowledged.
    fn base(&self) -> u64 {
        self.sent
            .as_ref()
            .map_or(self.acknowledged, Report::rejected)
    }

    /// Whether the first queued report is a rejection.
    fn unsent_rejects(&self) -> bool {
        let first = self.unsent.first();
        first.is_some_and(|clean| !clean || self.rejected > self.base())
    }

    fn sent_rejects(&self) -> bool {
        let sent = self.sent.as_ref();
        sent.is_some_and(|sent| !sent.clean() || sent.rejected() > self.acknowledged)
    }

    fn is_settled(&self) -> bool {
        self.sent.is_none() && self.unsent.is_empty()
    }

    fn observe(&mut self, count: Count, clean: bool) -> Result<(), ReporterError> {
        let rejected = match count {
            Count::To(total) => total,
            Count::By(more) => self
                .rejected
                .checked_add(more)
                .ok_or(ReporterError::TooGreat)?,
        };
        if rejected < self.rejected {
            return Err(ReporterError::Decreased {
                known: self.rejected,
                said: rejected,
            });
        }
        if clean && rejected == u64::MAX {
            return Err(ReporterError::Terminal);
        }
        // Reserve sequence numbers for two queued reports.
        if self.sequence >= MAX_SEQUENCE.saturating_sub(1) {
            return Err(ReporterError::Exhausted);
        }
        if rejected > self.rejected || !clean {
            self.unsent = vec![clean];
        } else if self.unsent.is_empty() || (self.unsent.len() == 1 && self.unsent_rejects()) {
            self.unsent.push(true);
        }
        self.rejected = rejected;
        Ok(())
    }

    fn next(&mut self) -> Option<Report> {
        if self.sent.is_none() {
            let clean = *self.unsent.first()?;
            let sequence = self.sequence.checked_add(1)?;
            let replica = self.replica.clone();
            let report = Report::new(self.epoch, sequence, self.rejected, clean, replica).ok()?;
            self.unsent.remove(0);
            self.sequence = sequence;
            self.sent = Some(report);
        }
        self.sent.clone()
    }

    fn waiting(&self) -> impl Iterator<Item = PendingReport> + '_ {
        let sent = self.sent.iter().map(|report| PendingReport {
            epoch: self.epoch,
            sequence: Some(report.sequence()),
            rejected: report.rejected(),
            clean: report.clean(),
        });
        sent.chain(self.unsent.iter().map(|clean| PendingReport {
            epoch: self.epoch,
            sequence: None,
            rejected: self.rejected,
            clean: *clean,
        }))
    }

    /// Describes the first violated invariant, or returns `None` if the run is valid.
    fn inconsistency(&self) -> Option<&'static str> {
        let is_latest = |report: &Report| {
            report.sequence() == self.sequence
                && (self.acknowledged..=self.rejected).contains(&report.rejected())
        };
        if self.sequence > MAX_SEQUENCE {
            Some("the sequence number is too large")
        } else if self.acknowledged > self.rejected {
            Some("the rejected count is lower than the acknowledged count")
        } else if self.sequence == 0 && (self.sent.is_some() || self.acknowledged > 0) {
            Some("a report was sent but the sequence number is 0")
        } else if !self.sent.as_ref().is_none_or(is_latest) {
            Some("the sent report does not match the sequence number or counts")
        } else if self.unsent.is_empty() && self.rejected > self.base() {
            Some("the rejected count increased but no report is queued")
        } else if self.rejected == u64::MAX && self.unsent.contains(&true) {
            Some("a clean report is queued with the maximum rejected count")
        } else if !matches!(self.unsent.as_slice(), [] | [_] | [_, true]) {
            Some("the queue of unsent reports is invalid")
        } else if self.unsent.len() == 2 && !self.unsent_rejects() {
            Some("two clean reports are queued")
        } else {
            None
        }
    }
}

impl Reporter {
    /// Creates the reporter for a new process.
    pub fn new(replica: Replica, rng: &mut dyn RandomSource) -> Self {
        Self {
            protocol: Protocol::default(),
            current: Run::new(Epoch::draw(rng), replica),
            earlier: Vec::new(),
        }
    }

    /// The epoch of the current process.
    pub fn epoch(&self) -> Epoch {
        self.current.epoch
    }

    /// Starts a new epoch under the same replica name. Returns `false` and keeps the current epoch if it is unused.
    pub fn start(&mut self, rng: &mut dyn RandomSource) -> Result<bool, ReporterError> {
        if self.current.sequence == 0 && self.current.is_settled() {
            return Ok(false);
        }
        if !self.current.is_settled() {
            if self.earlier.len() >= MAX_EARLIER_RUNS {
                // Dropping only clean reports is safe: at worst, an earlier rejection stays active.
                let idle = |run: &Run| !run.sent_rejects() && !run.unsent_rejects();
                let evicted = self.earlier.iter().position(idle);
                self.earlier
                    .remove(evicted.ok_or(ReporterError::TooManyProcesses)?);
            }
            self.earlier.push(self.current.clone());
        }
        let replica = self.current.replica.clone();
        self.current = Run::new(Epoch::draw(rng), replica);
        Ok(true)
    }

    /// Sets the replica name for subsequent reports.
    pub fn rename(&mut self, replica: Replica) {
        self.current.replica = replica;
    }

    /// Records the process's rejection count and `clean` flag.
    /// Fails, leaving the state unchanged, if the observation cannot form a valid report.
    pub fn observe(&mut self, count: Count, clean: bool) -> Result<(), ReporterError> {
        self.current.observe(count, clean)
    }

    /// Returns the next report outside the `skipped` epochs, or `None` if none is pending. The same report is returned
    /// until it is acknowledged. Persist the state before sending it.
    pub fn next(&mut self, skipped: &[Epoch]) -> Option<Report> {
        self.runs_mut()
            .filter(|run| !skipped.contains(&run.epoch))
            .find_map(Run::next)
    }

    fn runs_mut(&mut self) -> impl Iterator<Item = &mut Run> {
        self.earlier
            .iter_mut()
            .chain(std::iter::once(&mut self.current))
    }

    /// Records that the site persisted `report`.
    pub fn acknowledged(&mut self, report: &Report) {
        for run in self.runs_mut() {
            if run.sent.as_ref() == Some(report) {
                run.acknowledged = report.rejected();
                run.sent = None;
            }
        }
        self.earlier.retain(|run| !run.is_settled());
    }

    /// Records that the site permanently refused `report`. For an earlier process, drops its pending reports and
    /// returns `true`. The current process keeps its reports until a new process starts.
    pub fn refused(&mut self, report: &Report) -> bool {
        let before = self.earlier.len();
        self.earlier.retain(|run| run.epoch != report.epoch());
        self.earlier.len() < before
    }

    /// The pending reports, in sending order.
    pub fn waiting(&self) -> Vec<PendingReport> {
        let runs = self.earlier.iter().chain(std::iter::once(&self.current));
        runs.flat_map(Run::waiting).collect()
    }
}

#[cfg(test)]
mod tests;
