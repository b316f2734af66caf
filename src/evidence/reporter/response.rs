//! Classifies a site's HTTP response to a report.

use crate::evidence::Report;
use crate::evidence::headers::Header;

/// The meaning of a site's response to a report.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ResponseKind {
    /// The report was persisted.
    Acknowledged,
    /// The report may or may not have been persisted, and must be resent unchanged.
    Unknown,
    /// HTTP 204 that does not echo the report's epoch and sequence.
    NotEchoed,
    /// The report was permanently refused.
    Refused,
    /// The site's ledger is currently full.
    NoRoom,
    /// The client did not present the site's own certificate.
    NotLocal,
    /// The server does not accept reports, for example an older site daemon.
    Unsupported,
    /// A status that a site daemon never returns.
    Strange,
}

impl ResponseKind {
    /// Classifies the response to `report`. A 204 is an acknowledgement only if `headers` echo the report's epoch and
    /// sequence, each exactly once.
    pub fn of<'a>(
        report: &Report,
        status: u16,
        headers: impl IntoIterator<Item = (&'a str, &'a [u8])>,
    ) -> Self {
        match status {
            204 if is_echo(report, headers) => Self::Acknowledged,
            204 => Self::NotEchoed,
            400 | 409 | 413 | 431 => Self::Refused,
            403 => Self::NotLocal,
            404 | 405 | 501 => Self::Unsupported,
            507 => Self::NoRoom,
            500..=599 => Self::Unknown,
            _ => Self::Strange,
        }
    }
}

fn is_echo<'a>(report: &Report, headers: impl IntoIterator<Item = (&'a str, &'a [u8])>) -> bool {
    let expected = [
        (Header::Epoch, report.epoch().to_string()),
        (Header::Sequence, report.sequence().to_string()),
    ];
    let mut seen = [0_u8; 2];
    for (name, value) in headers {
        for ((header, text), seen) in expected.iter().zip(&mut seen) {
            if header.name().eq_ignore_ascii_case(name) {
                // A mismatch counts twice, so that it fails the exactly-once check.
                *seen = seen.saturating_add(if value == text.as_bytes() { 1 } else { 2 });
            }
        }
    }
    seen == [1, 1]
}
