//! Evidence in the status of a `GridNetwork`, in the shape that the `praxis-proxy/grid` operator uses.

mod condition;

use std::collections::BTreeSet;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::ledger::MAX_EPOCHS;
use super::versioned::damaged;
use super::{AnyReplica, DocumentError, Epoch, EvidenceState, Ledger, Record, Report};

pub(crate) use condition::{AgesCondition, AgesStatus, CONDITION_TYPE};

/// A set of reports, by epoch and sequence.
pub(crate) type ReportIds = BTreeSet<(Epoch, u64)>;

/// The fields of a network's status that belong to gateway feedback.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct NetworkEvidence {
    pub ledger: Ledger,
    /// Whether an epoch was ever refused for lack of room.
    pub overflow: bool,
    /// `None` until a gateway reports.
    pub condition: Option<AgesCondition>,
}

/// An element of `status.gatewayAgeReports`.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct AgeReport {
    replica: AnyReplica,
    epoch: Epoch,
    sequence: u64,
    skew: u64,
    /// The site's verdict.
    rejected: bool,
    /// The flag as sent.
    reported_rejected: bool,
    received_at: Timestamp,
}

impl From<&Record> for AgeReport {
    fn from(record: &Record) -> Self {
        let report = record.report();
        Self {
            replica: AnyReplica(report.replica().clone()),
            epoch: report.epoch(),
            sequence: report.sequence(),
            skew: report.rejected(),
            rejected: record.is_rejected(),
            reported_rejected: !report.clean(),
            received_at: record.received(),
        }
    }
}

impl AgeReport {
    fn into_record(self) -> Option<Record> {
        let state = match (self.rejected, self.reported_rejected) {
            (true, _) => EvidenceState::Rejected,
            (false, false) => EvidenceState::Clean,
            // The status has no field for the time of clearing.
            (false, true) => EvidenceState::Cleared {
                at: self.received_at,
            },
        };
        let report = Report::new(
            self.epoch,
            self.sequence,
            self.skew,
            !self.reported_rejected,
            self.replica.0,
        );
        Record::from_stored(report.ok()?, self.received_at, state)
    }
}

/// All conditions of a resource.
pub(super) fn conditions(resource: &Value) -> impl Iterator<Item = &Value> {
    let list = resource
        .pointer("/status/conditions")
        .and_then(Value::as_array);
    list.into_iter().flatten()
}

pub(super) fn is_ages_condition(condition: &Value) -> bool {
    condition
        .get("type")
        .is_some_and(|kind| kind == CONDITION_TYPE)
}

fn optional<'a, T: Deserialize<'a>>(value: Option<&'a Value>) -> Result<Option<T>, DocumentError> {
    Option::deserialize(value.unwrap_or(&Value::Null)).map_err(damaged)
}

impl NetworkEvidence {
    /// Extracts the evidence from a `GridNetwork`.
    pub(crate) fn from_resource(resource: &Value) -> Result<Self, DocumentError> {
        let reports: Option<Vec<AgeReport>> =
            optional(resource.pointer("/status/gatewayAgeReports"))?;
        let records: Option<Vec<Record>> = reports
            .into_iter()
            .flatten()
            .map(AgeReport::into_record)
            .collect();
        let invalid = || DocumentError::Damaged {
            why: format!(
                "gatewayAgeReports has a number out of range, a duplicate epoch or over {MAX_EPOCHS} entries"
            ),
        };
        Ok(Self {
            ledger: records.and_then(Ledger::from_stored).ok_or_else(invalid)?,
            overflow: optional(resource.pointer("/status/gatewayAgeReportOverflow"))?
                .unwrap_or(false),
            condition: optional(
                conditions(resource).find(|condition| is_ages_condition(condition)),
            )?,
        })
    }

    /// The status to write, with `conditions` before the evidence's own.
    pub(super) fn to_status(&self, mut conditions: Vec<Value>) -> Value {
        let reports: Vec<AgeReport> = self.ledger.records().map(AgeReport::from).collect();
        conditions.extend(self.condition.iter().map(|condition| json!(condition)));
        json!({
            "gatewayAgeReports": reports,
            "gatewayAgeReportOverflow": self.overflow,
            "conditions": conditions,
        })
    }

    pub(super) fn report_ids(&self) -> ReportIds {
        let reports = self.ledger.records().map(Record::report);
        reports
            .map(|report| (report.epoch(), report.sequence()))
            .collect()
    }

    /// The reports that the stored condition treats as stale. Readers rely on this because only the daemon knows which
    /// reports precede its start.
    pub(crate) fn marked_stale(&self) -> ReportIds {
        match &self.condition {
            Some(condition) if condition.status == AgesStatus::Unknown => self.report_ids(),
            _ => ReportIds::new(),
        }
    }
}
