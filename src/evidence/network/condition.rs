//! The `GatewayAgesRejected` condition. Unlike `GatewayIngest`, its healthy status is `False`.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::{NetworkEvidence, ReportIds};
use crate::evidence::Record;
use crate::evidence::condition::{rejections, whole_seconds};

pub(crate) const CONDITION_TYPE: &str = "GatewayAgesRejected";

/// Whether gateways are rejecting signals.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub(crate) enum AgesStatus {
    /// A gateway process recently reported a rejection.
    True,
    /// There are no active rejections.
    False,
    /// All active rejections are stale, or a process was refused for lack of room.
    Unknown,
}

/// The `GatewayAgesRejected` condition of a GridNetwork.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct AgesCondition {
    /// `GatewayAgesRejected`.
    #[serde(rename = "type")]
    kind: String,
    /// Whether gateways are rejecting signals.
    pub status: AgesStatus,
    /// `GatewayAgesRejected`, `GatewayEvidenceStale` or `GatewayAgesAccepted`.
    pub reason: String,
    /// Human-readable explanation.
    #[serde(default)]
    pub message: String,
    /// Time the status last changed.
    #[schemars(with = "String")]
    pub last_transition_time: Timestamp,
    /// The generation of the network when the condition was written.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
}

impl NetworkEvidence {
    /// Evaluates the condition at `now`, treating the reports in `stale` as stale at any age. There is no condition
    /// before the first report, because older gateways never send one.
    pub(crate) fn evaluate(&self, stale: &ReportIds, now: Timestamp) -> Option<AgesCondition> {
        let known = self.ledger.records().len();
        let previous = self.condition.as_ref();
        if known == 0 && !self.overflow {
            return None;
        }
        let rejected: Vec<&Record> = self.ledger.records().filter(|r| r.is_rejected()).collect();
        let is_current = |record: &&Record| {
            let report = record.report();
            record.is_fresh(now) && !stale.contains(&(report.epoch(), report.sequence()))
        };
        let (status, message) = if rejected.iter().any(is_current) {
            (AgesStatus::True, rejections(rejected, known))
        } else if !rejected.is_empty() {
            let list = rejections(rejected, known);
            (
                AgesStatus::Unknown,
                format!("{list}; all are stale or precede a restart of the daemon"),
            )
        } else if self.overflow {
            (
                AgesStatus::Unknown,
                "evidence is incomplete: the reporter limit was reached".to_owned(),
            )
        } else {
            (AgesStatus::False, "no active rejections".to_owned())
        };
        let reason = match status {
            AgesStatus::True => "GatewayAgesRejected",
            AgesStatus::False => "GatewayAgesAccepted",
            AgesStatus::Unknown => "GatewayEvidenceStale",
        };
        Some(AgesCondition {
            kind: CONDITION_TYPE.to_owned(),
            status,
            reason: reason.to_owned(),
            message,
            last_transition_time: previous
                .filter(|previous| previous.status == status)
                .map_or(whole_seconds(now), |previous| previous.last_transition_time),
            observed_generation: previous.and_then(|previous| previous.observed_generation),
        })
    }
}
