//! JSON output of `grid evidence` for a `GridNetwork`.

use jiff::Timestamp;

use super::ProcessView;
use crate::evidence::Epoch;
use crate::evidence::network::{AgesCondition, AgesStatus, NetworkEvidence};

/// The evidence in a GridNetwork, as printed by `grid evidence --json`.
#[derive(Debug, Clone, serde::Serialize, schemars::JsonSchema)]
pub(crate) struct NetworkEvidenceView {
    /// The name of the GridNetwork.
    pub network: String,
    /// The reference time for ages, from the local clock.
    #[schemars(with = "String")]
    pub now: Timestamp,
    /// The condition computed from the reports at `now`. Omitted until a gateway reports.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub condition: Option<AgesCondition>,
    /// The condition stored in the status, if it is out of date.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub written: Option<AgesCondition>,
    /// Whether a gateway process was ever refused for lack of room.
    pub overflow: bool,
    /// Gateway processes: those with active rejections first, then by most recent report.
    pub processes: Vec<ProcessView>,
}

impl NetworkEvidenceView {
    pub(crate) fn new(network: &str, evidence: &NetworkEvidence, now: Timestamp) -> Self {
        let condition = evidence.evaluate(&evidence.marked_stale(), now);
        let status = condition.as_ref().map(|condition| condition.status);
        let mut processes = ProcessView::all(&evidence.ledger, now);
        for process in &mut processes {
            // A GridNetwork does not store this time.
            process.cleared = None;
        }
        Self {
            network: network.to_owned(),
            now,
            condition,
            written: evidence
                .condition
                .clone()
                .filter(|written| status.is_some_and(|status| status != written.status)),
            overflow: evidence.overflow,
            processes,
        }
    }

    /// Whether the condition is healthy and a process reported recently.
    pub(crate) fn is_clean(&self) -> bool {
        let status = self.condition.as_ref().map(|condition| condition.status);
        status == Some(AgesStatus::False) && self.processes.iter().any(|process| process.fresh)
    }
}

/// The output of `grid evidence clear --context NAME --json`.
#[derive(Debug, Clone, serde::Serialize, schemars::JsonSchema)]
pub(crate) struct NetworkClearedView {
    /// The name of the GridNetwork.
    pub network: String,
    /// The epochs whose evidence was cleared.
    pub cleared: Vec<Epoch>,
}
