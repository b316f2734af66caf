//! Parses and writes the legacy headers of `POST /v1/site/signals/ingest`, which include `x-grid-ingest-clean`.
//!
//! Values are untrusted: their length is checked first, only the canonical form is accepted, and errors never quote
//! them. The version is validated first, since other versions may use other headers. Unknown headers are ignored.

use super::decimal::{self, DecimalError};
pub use super::report::{Header, MAX_VALUE_BYTES, ReportError};
use super::{Epoch, Report};
use crate::types::Replica;

/// Parses a report from request headers. Names are case-insensitive and values are raw bytes.
pub fn parse<'a>(
    headers: impl IntoIterator<Item = (&'a str, &'a [u8])>,
) -> Result<Report, ReportError> {
    let headers: Vec<_> = headers.into_iter().collect();
    let only = |header: Header| {
        let mut lines = headers
            .iter()
            .filter(|(name, _)| name.eq_ignore_ascii_case(header.name()));
        let &(_, value) = lines.next().ok_or(ReportError::Missing { header })?;
        match (lines.next(), value.len()) {
            (None, bytes) if bytes > MAX_VALUE_BYTES => {
                Err(ReportError::Oversized { header, bytes })
            }
            // A proxy may join repeated headers with commas.
            (None, _) if !value.contains(&b',') => Ok(value),
            _ => Err(ReportError::Repeated { header }),
        }
    };
    let number = |header| {
        decimal::parse(only(header)?).map_err(|error| match error {
            DecimalError::Malformed => ReportError::NotDecimal { header },
            DecimalError::Overflow => ReportError::TooGreat { header },
        })
    };
    if only(Header::Version)? != b"1" {
        return Err(ReportError::Version);
    }
    let epoch = Epoch::parse(only(Header::Epoch)?).map_err(|_| ReportError::Epoch)?;
    let sequence = number(Header::Sequence)?;
    let rejected = number(Header::Rejected)?;
    let clean = match only(Header::Clean)? {
        b"true" => true,
        b"false" => false,
        _ => return Err(ReportError::Clean),
    };
    let replica = std::str::from_utf8(only(Header::Replica)?)
        .ok()
        .and_then(|text| Replica::new(text).ok())
        .ok_or(ReportError::Replica)?;
    Report::new(epoch, sequence, rejected, clean, replica)
}

/// Encodes `report` as request headers.
pub fn write(report: &Report) -> [(Header, String); 6] {
    Header::ALL.map(|header| {
        let value = match header {
            Header::Version => "1".to_owned(),
            Header::Epoch => report.epoch().to_string(),
            Header::Sequence => report.sequence().to_string(),
            Header::Rejected => report.rejected().to_string(),
            Header::Clean => report.clean().to_string(),
            Header::Replica => report.replica().to_string(),
        };
        (header, value)
    })
}

#[cfg(test)]
mod tests;
