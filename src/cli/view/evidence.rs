//! JSON output of `grid evidence` and its subcommands.

pub(super) mod network;

use std::path::PathBuf;

use jiff::Timestamp;

use crate::evidence::reporter::PendingReport;
use crate::evidence::{
    AnyReplica, Condition, Document, Epoch, EvidenceState, Ledger, Record, Report,
};
use crate::types::{NodeName, Replica};

/// A site's ingest evidence, as printed by `grid evidence --json`.
#[derive(Debug, Clone, serde::Serialize, schemars::JsonSchema)]
pub struct EvidenceView {
    /// The site that was queried.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub site: Option<NodeName>,
    /// The local or remote file that was read. Omitted for standard input.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub file: Option<PathBuf>,
    /// The reference time for ages. For a remote site, this comes from the site's clock.
    #[schemars(with = "String")]
    pub now: Timestamp,
    /// The condition computed from the reports at `now`.
    pub condition: Condition,
    /// The condition stored in the status document, if it is out of date.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub written: Option<Condition>,
    /// Gateway processes: those with active rejections first, then by most recent report.
    pub processes: Vec<ProcessView>,
}

/// The ingest evidence of several sites, as printed by `grid evidence --json`.
#[derive(Debug, serde::Serialize, schemars::JsonSchema)]
pub(crate) struct SitesEvidenceView {
    /// Whether every site is clean.
    pub clean: bool,
    /// The sites, sorted by name.
    pub sites: Vec<SiteEvidenceView>,
}

/// One of several sites.
#[derive(Debug, serde::Serialize, schemars::JsonSchema)]
pub(crate) struct SiteEvidenceView {
    /// The site.
    pub site: NodeName,
    /// Whether the site answered, has a recent report and has no active rejection.
    pub clean: bool,
    /// The evidence, if it was read.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub evidence: Option<EvidenceView>,
    /// The reason that the evidence was not read.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

/// The last report from one run of a gateway process.
#[derive(Debug, Clone, serde::Serialize, schemars::JsonSchema)]
pub struct ProcessView {
    /// A random identifier of the run, generated at process start.
    pub epoch: Epoch,
    /// The process name, for diagnostics only.
    #[schemars(with = "AnyReplica")]
    pub replica: Replica,
    /// Sequence number of the last accepted report, in decimal.
    pub sequence: String,
    /// Number of ingests rejected since process start, in decimal.
    pub rejected: String,
    /// Whether the report was marked clean.
    pub clean: bool,
    /// When the report was received.
    #[schemars(with = "String")]
    pub received: Timestamp,
    /// Age of the report in whole seconds.
    pub age_seconds: u64,
    /// Whether the report is at most 300 seconds old.
    pub fresh: bool,
    /// The state of the process's evidence.
    pub standing: EvidenceStateView,
    /// The time an operator cleared the evidence. Present only if `standing` is `cleared`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub cleared: Option<Timestamp>,
}

/// The state of a process's evidence.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, schemars::JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
#[schemars(rename = "StandingView")]
pub enum EvidenceStateView {
    /// The process rejected ingests. This state does not expire.
    Rejected,
    /// The process rejected ingests, and an operator cleared the evidence.
    Cleared,
    /// The last report was clean.
    Clean,
}

impl EvidenceStateView {
    /// The label in text output.
    pub const fn word(self) -> &'static str {
        match self {
            Self::Rejected => "rejected",
            Self::Cleared => "cleared",
            Self::Clean => "clean",
        }
    }
}

impl EvidenceView {
    /// Evaluates a status document at `now`.
    pub fn new(document: &Document, now: Timestamp) -> Self {
        let ledger = document.ledger();
        let written = document.condition();
        let condition = Condition::following(Some(written), ledger.condition(now), now);
        Self {
            site: None,
            file: None,
            now,
            written: (condition.reason() != written.reason()).then(|| written.clone()),
            condition,
            processes: ProcessView::all(ledger, now),
        }
    }
}

impl ProcessView {
    fn all(ledger: &Ledger, now: Timestamp) -> Vec<Self> {
        let mut processes: Vec<Self> = ledger
            .records()
            .map(|record| Self::new(record, now))
            .collect();
        processes.sort_by_key(|process| (process.standing, std::cmp::Reverse(process.received)));
        processes
    }

    fn new(record: &Record, now: Timestamp) -> Self {
        let report = record.report();
        let (standing, cleared) = match record.standing() {
            EvidenceState::Clean => (EvidenceStateView::Clean, None),
            EvidenceState::Rejected => (EvidenceStateView::Rejected, None),
            EvidenceState::Cleared { at } => (EvidenceStateView::Cleared, Some(at)),
        };
        Self {
            epoch: report.epoch(),
            replica: report.replica().clone(),
            sequence: report.sequence().to_string(),
            rejected: report.rejected().to_string(),
            clean: report.clean(),
            received: record.received(),
            age_seconds: record.age(now).as_secs(),
            fresh: record.is_fresh(now),
            standing,
            cleared,
        }
    }
}

/// The output of `grid evidence clear --json`. The controller also parses it when it runs the command remotely.
#[derive(Debug, Clone, serde::Serialize, serde::Deserialize, schemars::JsonSchema)]
pub struct ClearedView {
    /// The site whose evidence was cleared.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub site: Option<NodeName>,
    /// Path of the local or remote status document.
    pub file: PathBuf,
    /// The epochs (gateway runs) whose evidence was cleared. Empty if there was nothing to clear.
    pub cleared: Vec<Epoch>,
}

/// The output of `grid evidence report --json`.
#[derive(Debug, Clone, serde::Serialize, schemars::JsonSchema)]
pub struct ReportView {
    /// The epoch of the current process.
    pub epoch: Epoch,
    /// Acknowledged, abandoned and pending reports, including those of earlier epochs.
    pub reports: Vec<ReportedView>,
    /// The reason that reports are pending or were rejected.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub why: Option<String>,
}

/// A report.
#[derive(Debug, Clone, serde::Serialize, schemars::JsonSchema)]
pub struct ReportedView {
    /// The delivery status.
    pub what: ReportStatus,
    /// The epoch of the reporting process.
    pub epoch: Epoch,
    /// The sequence number, in decimal. Omitted if the report was never sent.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sequence: Option<String>,
    /// Number of rejected ingests, in decimal.
    pub rejected: String,
    /// Whether the report is marked clean.
    pub clean: bool,
}

/// The delivery status of a report.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(rename = "Reported")]
pub enum ReportStatus {
    /// The site has persisted the report.
    Acknowledged,
    /// The report is saved and will be retried.
    Waits,
    /// The report was dropped: the site rejected it and its process has ended.
    GivenUp,
}

impl ReportedView {
    /// Describes a report that was sent.
    pub fn sent(report: &Report, what: ReportStatus) -> Self {
        Self {
            what,
            epoch: report.epoch(),
            sequence: Some(report.sequence().to_string()),
            rejected: report.rejected().to_string(),
            clean: report.clean(),
        }
    }

    /// Describes a pending report.
    pub fn waiting(waiting: &PendingReport) -> Self {
        Self {
            what: ReportStatus::Waits,
            epoch: waiting.epoch,
            sequence: waiting.sequence.map(|sequence| sequence.to_string()),
            rejected: waiting.rejected.to_string(),
            clean: waiting.clean,
        }
    }
}
