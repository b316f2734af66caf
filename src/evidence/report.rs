//! A gateway process's report on its completed ingests, with the header names and validation errors.

use std::fmt;

use super::Epoch;
use crate::types::Replica;

/// A version 1 ingest report.
///
/// A clean report never has a sequence or counter of `u64::MAX`. That value is reserved for terminal rejections.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Report {
    epoch: Epoch,
    sequence: u64,
    rejected: u64,
    clean: bool,
    replica: Replica,
}

impl Report {
    /// Creates a report.
    pub fn new(
        epoch: Epoch,
        sequence: u64,
        rejected: u64,
        clean: bool,
        replica: Replica,
    ) -> Result<Self, ReportError> {
        let terminal = [(Header::Sequence, sequence), (Header::Rejected, rejected)]
            .into_iter()
            .find(|(_, value)| clean && *value == u64::MAX);
        if let Some((header, _)) = terminal {
            return Err(ReportError::TerminalClean { header });
        }
        Ok(Self {
            epoch,
            sequence,
            rejected,
            clean,
            replica,
        })
    }

    /// The run of the reporting process.
    pub fn epoch(&self) -> Epoch {
        self.epoch
    }

    /// The sequence number, strictly increasing within the epoch.
    pub fn sequence(&self) -> u64 {
        self.sequence
    }

    /// The number of ingests rejected since the process started.
    pub fn rejected(&self) -> u64 {
        self.rejected
    }

    /// Whether the process reports itself as clean.
    pub fn clean(&self) -> bool {
        self.clean
    }

    /// The self-reported name of the process. For diagnostics only, never for authorization.
    pub fn replica(&self) -> &Replica {
        &self.replica
    }
}

/// Maximum length of a header value in bytes. The longest valid value is a 63-byte replica name.
pub const MAX_VALUE_BYTES: usize = 128;

/// A version 1 report header. Variants are in validation order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Header {
    /// `x-grid-ingest-version`: `1`.
    Version,
    /// `x-grid-ingest-epoch`: identifies the run of the reporting process.
    Epoch,
    /// `x-grid-ingest-sequence`: increases within an epoch.
    Sequence,
    /// `x-grid-ingest-rejected`: the cumulative number of rejected ingests.
    Rejected,
    /// `x-grid-ingest-clean`: `true` or `false`.
    Clean,
    /// `x-grid-ingest-replica`: a DNS-1123 label.
    Replica,
}

impl Header {
    /// All headers, in validation order.
    pub const ALL: [Self; 6] = [
        Self::Version,
        Self::Epoch,
        Self::Sequence,
        Self::Rejected,
        Self::Clean,
        Self::Replica,
    ];

    /// The lowercase header name.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Version => "x-grid-ingest-version",
            Self::Epoch => "x-grid-ingest-epoch",
            Self::Sequence => "x-grid-ingest-sequence",
            Self::Rejected => "x-grid-ingest-rejected",
            Self::Clean => "x-grid-ingest-clean",
            Self::Replica => "x-grid-ingest-replica",
        }
    }
}

impl fmt::Display for Header {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// A malformed report, rejected before it reaches the ledger.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ReportError {
    /// A header is missing.
    #[error("{header} is missing")]
    Missing {
        /// The missing header.
        header: Header,
    },
    /// A header is repeated or has comma-separated values.
    #[error("{header} has more than one value")]
    Repeated {
        /// The repeated header.
        header: Header,
    },
    /// A value is longer than [`MAX_VALUE_BYTES`].
    #[error("{header} is too long: {bytes} bytes, the limit is {MAX_VALUE_BYTES}")]
    Oversized {
        /// The oversized header.
        header: Header,
        /// The length of the value.
        bytes: usize,
    },
    /// A version other than 1.
    #[error("unsupported {}: expected 1", Header::Version)]
    Version,
    /// Not 32 lowercase hexadecimal digits.
    #[error("{} is not 32 lowercase hexadecimal digits", Header::Epoch)]
    Epoch,
    /// Empty, or with a sign, a leading zero, a space, or another character that is not a digit.
    #[error("{header} is not a plain decimal number: no sign, no space, no leading zero")]
    NotDecimal {
        /// The invalid header.
        header: Header,
    },
    /// A number greater than `u64::MAX`.
    #[error("{header} is greater than {}", u64::MAX)]
    TooGreat {
        /// The invalid header.
        header: Header,
    },
    /// Neither `true` nor `false`.
    #[error("{} must be true or false", Header::Clean)]
    Clean,
    /// Not a DNS-1123 label.
    #[error(
        "{} is not a DNS-1123 label: at most 63 lowercase letters, digits and hyphens, no hyphen first or last",
        Header::Replica
    )]
    Replica,
    /// A clean report has a sequence or counter of `u64::MAX`.
    #[error(
        "{header} cannot be {} in a clean report: that value is reserved for terminal rejections",
        u64::MAX
    )]
    TerminalClean {
        /// The header with the reserved value.
        header: Header,
    },
    /// The request has a body.
    #[error("a report must not have a body")]
    Body,
}

impl ReportError {
    /// The HTTP status: 431 for an oversized value, 413 for a body, otherwise 400.
    pub fn status(self) -> u16 {
        match self {
            Self::Oversized { .. } => 431,
            Self::Body => 413,
            Self::Missing { .. }
            | Self::Repeated { .. }
            | Self::Version
            | Self::Epoch
            | Self::NotDecimal { .. }
            | Self::TooGreat { .. }
            | Self::Clean
            | Self::Replica
            | Self::TerminalClean { .. } => 400,
        }
    }
}
