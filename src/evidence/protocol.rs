//! The two header forms of `POST /v1/site/signals/ingest`. Both have version 1, so the header names select the parser.

mod standard;

use serde::{Deserialize, Serialize};

use super::headers::{self, Header};
use super::{Answer, Report, ReportError, Verdict};

pub(crate) use standard::to_signed;

/// The header form of a report.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, schemars::JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub enum Protocol {
    /// The form that gateways send, with `x-grid-ingest-skew`.
    Standard,
    /// The form of grid 0.1.0, with `x-grid-ingest-clean`.
    #[default]
    Legacy,
}

/// A report and the protocol whose rules apply to it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Submission {
    /// The report.
    pub report: Report,
    /// The protocol of its headers.
    pub protocol: Protocol,
}

/// Invalid report headers. Messages never quote the values.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum HeaderError {
    #[error("{} and {} cannot be combined", standard::SKEW, Header::Clean)]
    Mixed,
    #[error("{header} {problem}")]
    Standard {
        header: &'static str,
        problem: &'static str,
    },
    #[error(transparent)]
    Legacy(#[from] ReportError),
}

impl HeaderError {
    pub(crate) fn status(self) -> u16 {
        match self {
            Self::Mixed | Self::Standard { .. } => 400,
            Self::Legacy(error) => error.status(),
        }
    }
}

impl Submission {
    /// Parses request headers in either form.
    pub(crate) fn parse(lines: &[(&str, &[u8])]) -> Result<Self, HeaderError> {
        let has = |header| {
            lines
                .iter()
                .any(|(name, _)| name.eq_ignore_ascii_case(header))
        };
        let (report, protocol) = match (has(standard::SKEW), has(Header::Clean.name())) {
            (true, true) => return Err(HeaderError::Mixed),
            (false, true) => (headers::parse(lines.iter().copied())?, Protocol::Legacy),
            (_, false) => (standard::parse(lines)?, Protocol::Standard),
        };
        Ok(Self { report, protocol })
    }
}

impl Protocol {
    pub(super) fn is_legacy(&self) -> bool {
        *self == Self::Legacy
    }

    /// Encodes `report` as request headers.
    pub(crate) fn headers(self, report: &Report) -> [(&'static str, String); 6] {
        match self {
            Self::Standard => standard::write(report),
            Self::Legacy => headers::write(report).map(|(header, value)| (header.name(), value)),
        }
    }

    /// Checks that a site would accept the headers of `report`.
    pub(super) fn validate(self, report: &Report) -> Result<(), HeaderError> {
        let headers = self.headers(report);
        let lines = headers
            .each_ref()
            .map(|(name, value)| (*name, value.as_bytes()));
        Submission::parse(&lines).map(drop)
    }

    /// The HTTP status for `answer`.
    pub(crate) fn status(self, answer: Answer) -> u16 {
        match (self, answer) {
            (Self::Standard, Answer::Known(Verdict::Conflict { .. })) => 400,
            (Self::Standard, Answer::Known(Verdict::Overflow)) => 503,
            _ => answer.status(),
        }
    }

    /// Whether a response shows that the site lacks this protocol. A 0.1.0 daemon parses the standard form's flag as
    /// a counter, and only its message distinguishes that from a permanent refusal.
    pub(crate) fn is_unsupported(self, status: u16, message: &str) -> bool {
        self == Self::Standard
            && status == 400
            && message.starts_with("x-grid-ingest-rejected is not a plain decimal number")
    }
}
