//! The status document: the ledger and its condition, persisted together as versioned JSON.
//!
//! Unknown fields and newer formats are rejected, because rewriting the document would drop them. Input is untrusted:
//! its size is limited before parsing, its content is checked against the ledger's invariants, and parse errors are
//! truncated and sanitized. Serialization is deterministic.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::decimal::Decimal;
use super::ledger::{EvidenceState, Ledger, MAX_EPOCHS, Record};
use super::versioned;
use super::{AnyReplica, Condition, Epoch, Report};

/// The document format version that this release writes.
pub const FORMAT: u64 = 1;

/// Maximum document size: 1 MiB. A document with 128 epochs is about 60 KiB.
pub const MAX_DOCUMENT_BYTES: usize = 1024 * 1024;

/// A site's status document: the gateways' ingest reports and the condition derived from them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(try_from = "StoredDocument", into = "StoredDocument")]
#[schemars(with = "StoredDocument", rename = "EvidenceStatus")]
pub struct Document {
    ledger: Ledger,
    condition: Condition,
}

/// An error parsing a status document.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DocumentError {
    #[error("corrupt data: {why}")]
    Damaged { why: String },
    /// The document was written by a newer version of grid.
    #[error("unsupported format {format} (expected {FORMAT}); upgrade grid to read it")]
    Newer { format: u64 },
    /// More than [`MAX_DOCUMENT_BYTES`] bytes.
    #[error("size exceeds the limit of {MAX_DOCUMENT_BYTES} bytes")]
    TooLarge,
}

impl Document {
    /// Builds a document from `ledger` and its condition at `now`. `previous` is the last persisted condition.
    pub fn new(ledger: Ledger, previous: Option<&Condition>, now: Timestamp) -> Self {
        let condition = Condition::following(previous, ledger.condition(now), now);
        Self { ledger, condition }
    }

    /// The per-epoch records.
    pub fn ledger(&self) -> &Ledger {
        &self.ledger
    }

    /// The condition at the time the document was written.
    pub fn condition(&self) -> &Condition {
        &self.condition
    }

    /// Parses a document.
    /// Fails if the input is too large, corrupt or in a newer format. Empty input counts as corrupt.
    pub fn from_json(json: &[u8]) -> Result<Self, DocumentError> {
        versioned::from_json(json, MAX_DOCUMENT_BYTES, FORMAT)
    }

    /// Serializes the document as pretty-printed JSON.
    pub fn to_json(&self) -> Result<Vec<u8>, serde_json::Error> {
        versioned::to_json(self)
    }
}

/// The serialized form of a status document.
#[derive(Clone, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
struct StoredDocument {
    /// Format version, currently 1. grid rejects versions newer than its own.
    #[schemars(range(min = 1, max = 1))]
    format: u64,
    /// The `GatewayIngest` condition at the time the document was written.
    condition: Condition,
    /// One record per epoch, sorted by epoch. At most 128.
    #[schemars(length(max = MAX_EPOCHS))]
    epochs: Vec<Entry>,
}

/// The evidence for one run of a gateway process.
#[derive(Clone, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "EpochEvidence")]
struct Entry {
    /// Random ID of the run, generated when the process starts.
    epoch: Epoch,
    /// Sequence number of the last accepted report, as a decimal string.
    sequence: Decimal,
    /// Number of ingests rejected since the process started, as a decimal string.
    rejected: Decimal,
    /// The `clean` flag of the last accepted report.
    clean: bool,
    /// Self-reported name of the process, for diagnostics only.
    replica: AnyReplica,
    /// Time the report was received.
    #[schemars(with = "String")]
    received: Timestamp,
    /// State of the evidence.
    standing: StoredState,
    /// Time an operator cleared the evidence. Present only if `standing` is `cleared`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "String")]
    cleared: Option<Timestamp>,
}

/// The state of an epoch's evidence.
#[derive(Clone, Copy, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(rename = "Standing")]
enum StoredState {
    /// The last report was clean.
    Clean,
    /// The process rejected ingests. This state does not expire.
    Rejected,
    /// The process rejected ingests and an operator cleared the evidence.
    Cleared,
}

impl From<Document> for StoredDocument {
    fn from(document: Document) -> Self {
        Self {
            format: FORMAT,
            epochs: document.ledger.records().map(Entry::from).collect(),
            condition: document.condition,
        }
    }
}

impl From<&Record> for Entry {
    fn from(record: &Record) -> Self {
        let report = record.report();
        let (standing, cleared) = match record.standing() {
            EvidenceState::Clean => (StoredState::Clean, None),
            EvidenceState::Rejected => (StoredState::Rejected, None),
            EvidenceState::Cleared { at } => (StoredState::Cleared, Some(at)),
        };
        Self {
            epoch: report.epoch(),
            sequence: Decimal(report.sequence()),
            rejected: Decimal(report.rejected()),
            clean: report.clean(),
            replica: AnyReplica(report.replica().clone()),
            received: record.received(),
            standing,
            cleared,
        }
    }
}

impl TryFrom<Entry> for Record {
    type Error = String;
    fn try_from(entry: Entry) -> Result<Self, String> {
        let (epoch, Decimal(sequence), Decimal(rejected)) =
            (entry.epoch, entry.sequence, entry.rejected);
        let standing = match (entry.standing, entry.cleared) {
            (StoredState::Clean, None) => EvidenceState::Clean,
            (StoredState::Rejected, None) => EvidenceState::Rejected,
            (StoredState::Cleared, Some(at)) => EvidenceState::Cleared { at },
            _ => {
                return Err(format!(
                    "epoch {epoch}: `cleared` must be set if and only if `standing` is `cleared`"
                ));
            }
        };
        let report = Report::new(epoch, sequence, rejected, entry.clean, entry.replica.0)
            .map_err(|error| format!("epoch {epoch}: {error}"))?;
        Self::from_stored(report, entry.received, standing)
            .ok_or_else(|| format!("epoch {epoch}: `standing` is `clean` but `clean` is false"))
    }
}

impl TryFrom<StoredDocument> for Document {
    type Error = String;
    fn try_from(written: StoredDocument) -> Result<Self, String> {
        let StoredDocument {
            format,
            condition,
            epochs,
        } = written;
        if format != FORMAT {
            return Err(format!("unknown format {format}"));
        }
        let records: Result<Vec<Record>, String> =
            epochs.into_iter().map(Record::try_from).collect();
        let ledger = Ledger::from_stored(records?)
            .ok_or_else(|| format!("duplicate epoch, or more than {MAX_EPOCHS} epochs"))?;
        if let Some(why) = condition.inconsistency(&ledger) {
            return Err(why.to_owned());
        }
        Ok(Self { ledger, condition })
    }
}

#[cfg(test)]
mod tests;
