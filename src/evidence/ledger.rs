//! The ledger: a pure state machine that keeps the last accepted report of each epoch.
//!
//! | report, compared with the epoch's record | result |
//! |---|---|
//! | all fields equal, including the replica | no change |
//! | same sequence with other content, lower sequence, or lower counter | conflict |
//! | higher sequence, and a higher counter or `clean: false` | accepted; the epoch is rejected |
//! | higher sequence, same counter, `clean: true` | accepted; the epoch is clean |
//!
//! - An epoch's first report is compared with a counter of 0. Only legacy reports may change the replica name.
//! - No report can follow a sequence of `u64::MAX`, and no clean report can follow a counter of `u64::MAX`. Only an
//!   operator can clear such an epoch.
//! - Clearing keeps the report and its receipt time as the baseline. Resending that report changes nothing, and newer
//!   reports follow the table.
//! - A full ledger evicts the oldest record that is clean or cleared; ties go to the smallest epoch. A legacy report
//!   evicts only a stale record. If the evicted process reports again, that counts as its first report.
//! - `now` is the caller's wall clock. If the clock jumps back, records dated in the future have age 0 and are fresh;
//!   [`Ledger::redate`] lets them expire normally.

use std::collections::BTreeMap;
use std::time::Duration;

use jiff::Timestamp;

use super::{Epoch, Protocol, Report};
use crate::types::Replica;

/// Maximum number of epochs in a ledger.
pub(super) const MAX_EPOCHS: usize = 128;

/// The number of epochs at which a ledger is full for legacy reports.
pub const CAPACITY: usize = 64;

/// A record is fresh up to and including this age.
pub const MAX_FRESH_AGE: Duration = Duration::from_secs(300);

/// The state of an epoch's evidence.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EvidenceState {
    /// The last report was clean.
    Clean,
    /// The process rejected ingests. This state does not expire.
    Rejected,
    /// The process rejected ingests and an operator cleared the evidence.
    Cleared {
        /// The time the evidence was cleared.
        at: Timestamp,
    },
}

/// The evidence for one epoch. A record can be clean only if its report has the `clean` flag.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Record {
    report: Report,
    received: Timestamp,
    standing: EvidenceState,
}

impl Record {
    /// Restores a stored record. `None` if the record is clean but its report is not.
    pub(super) fn from_stored(
        report: Report,
        received: Timestamp,
        standing: EvidenceState,
    ) -> Option<Self> {
        let is_valid = report.clean() || standing != EvidenceState::Clean;
        is_valid.then_some(Self {
            report,
            received,
            standing,
        })
    }

    /// The last accepted report, which is the baseline for the next one.
    pub fn report(&self) -> &Report {
        &self.report
    }

    /// The time the report was received.
    pub fn received(&self) -> Timestamp {
        self.received
    }

    /// The state of the evidence.
    pub fn standing(&self) -> EvidenceState {
        self.standing
    }

    /// The time since the report was received, or zero if the clock jumped back.
    pub fn age(&self, now: Timestamp) -> Duration {
        Duration::try_from(now.duration_since(self.received)).unwrap_or(Duration::ZERO)
    }

    /// Whether the record is no older than [`MAX_FRESH_AGE`].
    pub fn is_fresh(&self, now: Timestamp) -> bool {
        self.age(now) <= MAX_FRESH_AGE
    }

    /// Whether the record has an active rejection.
    pub fn is_rejected(&self) -> bool {
        self.standing == EvidenceState::Rejected
    }
}

/// The result of applying a report to the ledger.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    /// The report was recorded. HTTP 204, once persisted.
    Accepted {
        /// Whether the epoch's state changed. Always true for a new epoch.
        changed: bool,
    },
    /// The report is already recorded, and its receipt time is not updated. HTTP 204.
    Identical,
    /// The report conflicts with the epoch's record. HTTP 409.
    Conflict {
        /// The kind of conflict.
        why: ConflictReason,
    },
    /// The epoch is new and the ledger is full. HTTP 507.
    Overflow,
}

impl Verdict {
    /// The HTTP status of the response.
    pub fn status(self) -> u16 {
        match self {
            Self::Accepted { .. } | Self::Identical => 204,
            Self::Conflict { .. } => 409,
            Self::Overflow => 507,
        }
    }
}

/// The way a report conflicts with its epoch's record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ConflictReason {
    /// The same sequence with different content, or a new replica name in the standard protocol.
    Changed,
    /// A lower sequence: a replay.
    Replayed,
    /// A newer sequence, with a lower counter.
    Decreased,
}

/// The result of clearing an epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ClearOutcome {
    /// The active rejection was cleared.
    Cleared,
    /// The epoch had no active rejection.
    NothingInForce,
    /// The epoch was not found.
    Unknown,
}

/// The last accepted report of each epoch.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Ledger {
    records: BTreeMap<Epoch, Record>,
}

impl Ledger {
    /// Creates an empty ledger.
    pub fn new() -> Self {
        Self::default()
    }

    /// Restores a stored ledger. `None` if an epoch is duplicated or there are more than [`MAX_EPOCHS`].
    pub(super) fn from_stored(records: impl IntoIterator<Item = Record>) -> Option<Self> {
        let mut ledger = Self::new();
        for record in records {
            let epoch = record.report.epoch();
            if ledger.records.insert(epoch, record).is_some() || ledger.records.len() > MAX_EPOCHS {
                return None;
            }
        }
        Some(ledger)
    }

    /// The records, sorted by epoch.
    pub fn records(&self) -> impl ExactSizeIterator<Item = &Record> {
        self.records.values()
    }

    /// The record of `epoch`.
    pub fn record(&self, epoch: Epoch) -> Option<&Record> {
        self.records.get(&epoch)
    }

    /// Compares `report` with its epoch's record under the rules of `protocol`, and records it if accepted.
    pub fn apply(&mut self, report: &Report, protocol: Protocol, now: Timestamp) -> Verdict {
        let stored = self.records.get(&report.epoch());
        let counter = match stored.map(Record::report) {
            Some(stored) if report == stored => return Verdict::Identical,
            Some(stored) => {
                let is_renamed = !protocol.is_legacy() && report.replica() != stored.replica();
                let why = if report.sequence() == stored.sequence() || is_renamed {
                    Some(ConflictReason::Changed)
                } else if report.sequence() < stored.sequence() {
                    Some(ConflictReason::Replayed)
                } else if report.rejected() < stored.rejected() {
                    Some(ConflictReason::Decreased)
                } else {
                    None
                };
                if let Some(why) = why {
                    return Verdict::Conflict { why };
                }
                stored.rejected()
            }
            None => 0,
        };
        let standing = if report.rejected() > counter || !report.clean() {
            EvidenceState::Rejected
        } else {
            EvidenceState::Clean
        };
        let changed = stored.is_none_or(|stored| stored.standing != standing);
        if stored.is_none() && !self.make_room(protocol, now) {
            return Verdict::Overflow;
        }
        let record = Record {
            report: report.clone(),
            received: now,
            standing,
        };
        self.records.insert(report.epoch(), record);
        Verdict::Accepted { changed }
    }

    /// Returns whether another epoch fits. If full, evicts the oldest eligible record without an active rejection.
    fn make_room(&mut self, protocol: Protocol, now: Timestamp) -> bool {
        let (capacity, evicts_fresh) = match protocol {
            Protocol::Standard => (MAX_EPOCHS, true),
            Protocol::Legacy => (CAPACITY, false),
        };
        if self.records.len() < capacity {
            return true;
        }
        let evicted = self
            .records
            .values()
            .filter(|record| !record.is_rejected() && (evicts_fresh || !record.is_fresh(now)))
            .map(|record| (record.received, record.report.epoch()))
            .min();
        evicted.is_some_and(|(_, epoch)| self.records.remove(&epoch).is_some())
    }

    /// Clears the active rejection of `epoch`, keeping its sequence, counter and receipt time.
    pub fn clear(&mut self, epoch: Epoch, now: Timestamp) -> ClearOutcome {
        match self.records.get_mut(&epoch) {
            None => ClearOutcome::Unknown,
            Some(record) if record.is_rejected() => {
                record.standing = EvidenceState::Cleared { at: now };
                ClearOutcome::Cleared
            }
            Some(_) => ClearOutcome::NothingInForce,
        }
    }

    /// Clears the active rejections of all records older than [`MAX_FRESH_AGE`] and returns their epochs.
    pub fn clear_stale(&mut self, now: Timestamp) -> Vec<Epoch> {
        let mut cleared = Vec::new();
        for (epoch, record) in &mut self.records {
            if record.is_rejected() && !record.is_fresh(now) {
                record.standing = EvidenceState::Cleared { at: now };
                cleared.push(*epoch);
            }
        }
        cleared
    }

    /// Resets receipt times in the future to `now`, and returns whether there were any. Otherwise a record dated a year
    /// ahead by a faulty clock would stay fresh for a year.
    ///
    /// Only the daemon may call this, since its clock dates the records. A slow clock on an operator's machine would
    /// age them prematurely.
    pub fn redate(&mut self, now: Timestamp) -> bool {
        let mut any = false;
        for record in self.records.values_mut() {
            if record.received > now {
                record.received = now;
                any = true;
            }
        }
        any
    }

    /// The replica and receipt time of the most recent report.
    pub(super) fn last(&self) -> Option<(&Replica, Timestamp)> {
        let last = self.records.values().max_by_key(|record| record.received)?;
        Some((last.report.replica(), last.received))
    }
}

#[cfg(test)]
mod tests;
