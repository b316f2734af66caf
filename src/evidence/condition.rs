//! The `GatewayIngest` condition: a Kubernetes-style summary of the ledger.
//!
//! The reason determines the status. The transition time tracks changes of status, not of reason, so it is carried
//! over from the previous condition.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::ledger::{Ledger, MAX_FRESH_AGE, Record};

/// Maximum length of a condition message in bytes.
pub const MAX_MESSAGE_BYTES: usize = 1024;

/// Maximum number of processes listed in a message.
const MAX_LISTED: usize = 3;

/// The `status` of a Kubernetes condition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub enum Status {
    /// There are no active rejections and at least one process reported recently.
    True,
    /// At least one process rejected ingests.
    False,
    /// No process reported recently.
    Unknown,
}

/// The reason for the condition's status.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub enum Reason {
    /// `True`: there are no active rejections and at least one record is fresh.
    Clean,
    /// `False`: at least one epoch has an active rejection, of any age.
    Rejected,
    /// `Unknown`: no reports have been recorded.
    NoReports,
    /// `Unknown`: no record is fresh.
    Stale,
}

impl Reason {
    /// All reasons.
    pub const ALL: [Self; 4] = [Self::Clean, Self::Rejected, Self::NoReports, Self::Stale];

    /// The name used in the condition.
    pub const fn label(self) -> &'static str {
        match self {
            Self::Clean => "Clean",
            Self::Rejected => "Rejected",
            Self::NoReports => "NoReports",
            Self::Stale => "Stale",
        }
    }

    /// The status that this reason implies.
    pub fn status(self) -> Status {
        match self {
            Self::Clean => Status::True,
            Self::Rejected => Status::False,
            Self::NoReports | Self::Stale => Status::Unknown,
        }
    }
}

/// The reason and message derived from a ledger at a point in time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finding {
    reason: Reason,
    /// A human-readable explanation of at most [`MAX_MESSAGE_BYTES`] bytes.
    pub message: String,
}

impl Ledger {
    /// Evaluates the `GatewayIngest` condition at `now`.
    pub fn condition(&self, now: Timestamp) -> Finding {
        let known = self.records().len();
        let rejected: Vec<&Record> = self.records().filter(|r| r.is_rejected()).collect();
        let fresh = self.records().filter(|r| r.is_fresh(now)).count();
        let last = self.last();
        let (reason, message) = match last {
            _ if !rejected.is_empty() => (Reason::Rejected, rejections(rejected, known)),
            None => (
                Reason::NoReports,
                "no gateway process has reported yet".to_owned(),
            ),
            Some((replica, received)) if fresh == 0 => (
                Reason::Stale,
                format!(
                    "no gateway process reported within {} s; the last one was {replica}, at {received:.0}",
                    MAX_FRESH_AGE.as_secs()
                ),
            ),
            Some(_) => (
                Reason::Clean,
                format!(
                    "no active rejections; {fresh} of {known} gateway processes reported within {} s",
                    MAX_FRESH_AGE.as_secs()
                ),
            ),
        };
        Finding { reason, message }
    }
}

impl Finding {
    /// The reason for the status.
    pub fn reason(&self) -> Reason {
        self.reason
    }
}

/// Lists the processes with active rejections, most recent report first.
pub(super) fn rejections(mut rejected: Vec<&Record>, known: usize) -> String {
    rejected.sort_by_key(|record| std::cmp::Reverse(record.received()));
    let named: Vec<String> = rejected
        .iter()
        .take(MAX_LISTED)
        .map(|record| {
            let report = record.report();
            format!(
                "{} (epoch {}, {} rejected in total)",
                report.replica(),
                report.epoch(),
                report.rejected()
            )
        })
        .collect();
    let more = match rejected.len().saturating_sub(MAX_LISTED) {
        0 => String::new(),
        more => format!(" and {more} more"),
    };
    format!(
        "active rejections from {}{more}, of {known} gateway processes",
        named.join(", ")
    )
}

/// The condition type.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
enum Type {
    GatewayIngest,
}

/// The `GatewayIngest` condition, in Kubernetes format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Condition {
    /// `GatewayIngest`.
    #[serde(rename = "type")]
    kind: Type,
    /// Whether gateway ingests are succeeding.
    status: Status,
    /// Machine-readable reason for the status.
    reason: Reason,
    /// Human-readable explanation.
    #[schemars(length(max = MAX_MESSAGE_BYTES))]
    message: String,
    /// Time the status last changed, in whole seconds.
    #[schemars(with = "String")]
    last_transition_time: Timestamp,
}

impl Condition {
    /// Builds the successor of `previous`, keeping the transition time unless the status changed.
    pub fn following(previous: Option<&Self>, finding: Finding, now: Timestamp) -> Self {
        let Finding { reason, message } = finding;
        let status = reason.status();
        let since = previous
            .filter(|previous| previous.status == status)
            .map(|previous| previous.last_transition_time);
        Self {
            kind: Type::GatewayIngest,
            status,
            reason,
            message,
            last_transition_time: since.unwrap_or_else(|| whole_seconds(now)),
        }
    }

    /// The condition's status.
    pub fn status(&self) -> Status {
        self.status
    }

    /// The reason for the status.
    pub fn reason(&self) -> Reason {
        self.reason
    }

    /// A human-readable explanation of at most [`MAX_MESSAGE_BYTES`] bytes, without control characters.
    pub fn message(&self) -> &str {
        &self.message
    }

    /// The time the status last changed.
    pub fn last_transition_time(&self) -> Timestamp {
        self.last_transition_time
    }

    /// Describes why this condition is invalid for `ledger`, or returns `None` if it is valid.
    pub(super) fn inconsistency(&self, ledger: &Ledger) -> Option<&'static str> {
        let rejected = ledger.records().any(Record::is_rejected);
        let empty = ledger.records().len() == 0;
        if self.status != self.reason.status() {
            Some("the condition's status does not match its reason")
        } else if rejected != (self.reason == Reason::Rejected) {
            Some("the condition does not match the active rejections")
        } else if empty != (self.reason == Reason::NoReports) {
            Some("the condition does not match the recorded epochs")
        } else if self.message.len() > MAX_MESSAGE_BYTES {
            Some("the condition's message is too long")
        } else if self.message.contains(char::is_control) {
            Some("the condition's message has control characters")
        } else {
            None
        }
    }
}

/// Kubernetes condition timestamps have a resolution of one second.
pub(super) fn whole_seconds(time: Timestamp) -> Timestamp {
    Timestamp::from_second(time.as_second()).unwrap_or(time)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::evidence::{Epoch, Report};
    use crate::types::Replica;

    fn at(second: i64) -> Timestamp {
        Timestamp::from_second(1_800_000_000 + second).unwrap()
    }

    fn of(number: u8, sequence: u64, rejected: u64, clean: bool) -> Report {
        let replica = Replica::new(&format!("gw-{number}")).unwrap();
        Report::new(
            Epoch::from_bytes([number; 16]),
            sequence,
            rejected,
            clean,
            replica,
        )
        .unwrap()
    }

    fn said(ledger: &Ledger, second: i64) -> String {
        let finding = ledger.condition(at(second));
        format!(
            "{:?}/{:?}: {}",
            finding.reason().status(),
            finding.reason(),
            finding.message
        )
    }

    #[test]
    fn condition_status_reason_and_message_follow_reports() {
        let mut ledger = Ledger::new();
        let mut story = vec![said(&ledger, 0)];
        ledger.report(&of(1, 1, 0, true), at(0));
        ledger.report(&of(2, 1, 0, true), at(10));
        story.push(said(&ledger, 300));
        story.push(said(&ledger, 310));
        story.push(said(&ledger, 311));
        ledger.report(&of(1, 2, 4, true), at(400));
        story.push(said(&ledger, 400));
        story.push(said(&ledger, 1_000_000));
        ledger.clear(Epoch::from_bytes([1; 16]), at(500));
        story.push(said(&ledger, 500));
        story.push(said(&ledger, 701));
        insta::assert_snapshot!(story.join("\n"), @"
        Unknown/NoReports: no gateway process has reported yet
        True/Clean: no active rejections; 2 of 2 gateway processes reported within 300 s
        True/Clean: no active rejections; 1 of 2 gateway processes reported within 300 s
        Unknown/Stale: no gateway process reported within 300 s; the last one was gw-2, at 2027-01-15T08:00:10Z
        False/Rejected: active rejections from gw-1 (epoch 01010101010101010101010101010101, 4 rejected in total), of 2 gateway processes
        False/Rejected: active rejections from gw-1 (epoch 01010101010101010101010101010101, 4 rejected in total), of 2 gateway processes
        True/Clean: no active rejections; 1 of 2 gateway processes reported within 300 s
        Unknown/Stale: no gateway process reported within 300 s; the last one was gw-1, at 2027-01-15T08:06:40Z
        ");
    }

    #[test]
    fn rejected_evidence_never_goes_stale_and_overrides_clean_reports() {
        let mut ledger = Ledger::new();
        ledger.report(&of(1, 1, 1, false), at(0));
        ledger.report(&of(2, 1, 0, true), at(100_000));
        assert_eq!(
            ledger.condition(at(100_000)).reason().status(),
            Status::False
        );
        ledger.report(&of(1, 2, 1, true), at(100_001));
        assert_eq!(
            ledger.condition(at(100_001)).reason().status(),
            Status::True
        );
    }

    #[test]
    fn longest_message_fits_size_limit() {
        let mut ledger = Ledger::new();
        for number in 0..64 {
            let replica = Replica::new(&"a".repeat(63)).unwrap();
            let epoch = Epoch::from_bytes([number; 16]);
            let report = Report::new(epoch, u64::MAX, u64::MAX, false, replica).unwrap();
            ledger.report(&report, at(0));
        }
        let message = ledger.condition(at(0)).message;
        assert!(message.len() < MAX_MESSAGE_BYTES, "{}", message.len());
        assert!(
            message.ends_with("and 61 more, of 64 gateway processes"),
            "{message}"
        );
    }

    #[test]
    fn message_lists_most_recent_reporter_first() {
        let mut ledger = Ledger::new();
        for (number, second) in [(1, 10), (2, 30), (3, 20), (4, 5)] {
            ledger.report(&of(number, 1, 1, false), at(second));
        }
        let message = ledger.condition(at(30)).message;
        let places = ["gw-2", "gw-3", "gw-1", "1 more"].map(|name| message.find(name));
        assert!(places.is_sorted() && !places.contains(&None), "{message}");
    }

    #[test]
    fn last_transition_time_changes_only_with_status() {
        let mut ledger = Ledger::new();
        let half = Timestamp::new(1_800_000_000, 500_000_000).unwrap();
        let none = Condition::following(None, ledger.condition(half), half);
        assert_eq!(none.last_transition_time(), at(0));
        ledger.report(&of(1, 1, 0, true), at(1));
        let clean = Condition::following(Some(&none), ledger.condition(at(1)), at(1));
        assert_eq!(clean.last_transition_time(), at(1));
        let still = Condition::following(Some(&clean), ledger.condition(at(200)), at(200));
        assert_eq!(still.last_transition_time(), at(1));
        let stale = Condition::following(Some(&still), ledger.condition(at(400)), at(400));
        assert_eq!(
            (stale.reason(), stale.last_transition_time()),
            (Reason::Stale, at(400))
        );
        // From one reason of `Unknown` to the other: no transition.
        let gone = Condition::following(Some(&stale), Ledger::new().condition(at(500)), at(500));
        assert_eq!(
            (gone.reason(), gone.last_transition_time()),
            (Reason::NoReports, at(400))
        );
    }
}
