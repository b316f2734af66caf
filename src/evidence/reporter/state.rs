//! The reporter's stored state: versioned, size-limited JSON that is validated on load.

use serde::{Deserialize, Serialize};

use super::{MAX_EARLIER_RUNS, Reporter, Run};
use crate::evidence::decimal::Decimal;
use crate::evidence::{AnyReplica, Epoch, Protocol, Report};
use crate::evidence::{DocumentError, versioned};

/// The state format version that this release writes.
pub const FORMAT: u64 = 1;

/// Maximum size of the stored state: 64 KiB. A full state of 17 processes is about 9 KiB.
pub const MAX_STATE_BYTES: usize = 64 * 1024;

/// An error parsing the reporter's state.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum StateError {
    #[error("corrupt data: {0}")]
    Damaged(String),
    /// The state was written by a newer version of grid.
    #[error("unsupported format {0} (expected {FORMAT}), written by a newer version of grid")]
    Newer(u64),
    /// More than [`MAX_STATE_BYTES`] bytes.
    #[error("size exceeds the limit of {MAX_STATE_BYTES} bytes")]
    TooLarge,
}

impl Reporter {
    /// Parses stored state.
    pub fn from_json(json: &[u8]) -> Result<Self, StateError> {
        versioned::from_json(json, MAX_STATE_BYTES, FORMAT).map_err(|error| match error {
            DocumentError::Damaged { why } => StateError::Damaged(why),
            DocumentError::Newer { format } => StateError::Newer(format),
            DocumentError::TooLarge => StateError::TooLarge,
        })
    }

    /// Serializes the state as pretty-printed JSON.
    pub fn to_json(&self) -> Result<Vec<u8>, serde_json::Error> {
        versioned::to_json(self)
    }
}

/// The serialized form of the reporter's state.
#[derive(Clone, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct StoredReporter {
    /// Format version, currently 1. grid rejects versions newer than its own.
    #[schemars(range(min = 1, max = 1))]
    format: u64,
    /// The header form in which reports are sent. Default: `legacy`.
    #[serde(default, skip_serializing_if = "Protocol::is_legacy")]
    protocol: Protocol,
    /// The current process.
    current: StoredRun,
    /// Exited processes that still have pending reports, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = MAX_EARLIER_RUNS))]
    earlier: Vec<StoredRun>,
}

/// One run of a gateway process.
#[derive(Clone, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "ReporterRun")]
struct StoredRun {
    /// Random ID of the run, generated for its first report.
    epoch: Epoch,
    /// Self-reported name of the process.
    replica: AnyReplica,
    /// Last assigned sequence number, as a decimal string. 0 before the first report.
    sequence: Decimal,
    /// Total number of rejected ingests, as a decimal string.
    rejected: Decimal,
    /// Rejection count last acknowledged by the site, as a decimal string.
    acknowledged: Decimal,
    /// The report with the last sequence number, until it is acknowledged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    sent: Option<StoredReport>,
    /// The `clean` flags of up to two queued reports.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 2))]
    unsent: Vec<bool>,
}

/// A report that may have been sent.
#[derive(Clone, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "SentReport")]
struct StoredReport {
    /// Total number of rejected ingests, as a decimal string.
    rejected: Decimal,
    /// The report's `clean` flag.
    clean: bool,
    /// Name of the process in this report.
    replica: AnyReplica,
}

impl From<Run> for StoredRun {
    fn from(run: Run) -> Self {
        Self {
            epoch: run.epoch,
            replica: AnyReplica(run.replica),
            sequence: Decimal(run.sequence),
            rejected: Decimal(run.rejected),
            acknowledged: Decimal(run.acknowledged),
            sent: run.sent.map(|report| StoredReport {
                rejected: Decimal(report.rejected()),
                clean: report.clean(),
                replica: AnyReplica(report.replica().clone()),
            }),
            unsent: run.unsent,
        }
    }
}

impl TryFrom<StoredRun> for Run {
    type Error = String;
    fn try_from(stored: StoredRun) -> Result<Self, String> {
        let (epoch, sequence) = (stored.epoch, stored.sequence.0);
        let sent = stored
            .sent
            .map(|sent| Report::new(epoch, sequence, sent.rejected.0, sent.clean, sent.replica.0));
        let run = Self {
            epoch,
            replica: stored.replica.0,
            sequence,
            rejected: stored.rejected.0,
            acknowledged: stored.acknowledged.0,
            sent: sent
                .transpose()
                .map_err(|error| format!("epoch {epoch}: {error}"))?,
            unsent: stored.unsent,
        };
        match run.inconsistency() {
            Some(why) => Err(format!("epoch {epoch}: {why}")),
            None => Ok(run),
        }
    }
}

impl From<Reporter> for StoredReporter {
    fn from(reporter: Reporter) -> Self {
        Self {
            format: FORMAT,
            protocol: reporter.protocol,
            current: reporter.current.into(),
            earlier: reporter.earlier.into_iter().map(StoredRun::from).collect(),
        }
    }
}

impl TryFrom<StoredReporter> for Reporter {
    type Error = String;
    fn try_from(stored: StoredReporter) -> Result<Self, String> {
        if stored.format != FORMAT {
            return Err(format!("unknown format {}", stored.format));
        }
        let earlier: Result<Vec<Run>, String> =
            stored.earlier.into_iter().map(Run::try_from).collect();
        let (current, earlier) = (Run::try_from(stored.current)?, earlier?);
        let mut epochs: Vec<Epoch> = earlier.iter().map(|run| run.epoch).collect();
        epochs.push(current.epoch);
        epochs.sort();
        epochs.dedup();
        if epochs.len() <= earlier.len() || earlier.len() > MAX_EARLIER_RUNS {
            return Err(format!(
                "duplicate epoch, or more than {MAX_EARLIER_RUNS} earlier processes"
            ));
        }
        if earlier.iter().any(Run::is_settled) {
            return Err("an earlier process has no pending reports".to_owned());
        }
        Ok(Self {
            protocol: stored.protocol,
            current,
            earlier,
        })
    }
}
