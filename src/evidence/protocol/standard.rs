//! The headers that gateways send: `skew` is the counter, `rejected` is the flag, and numbers are signed 64-bit.

use super::HeaderError;
use crate::evidence::headers::Header;
use crate::evidence::{Epoch, Report, decimal};
use crate::types::Replica;

const VERSION: &str = Header::Version.name();
const REPLICA: &str = Header::Replica.name();
const EPOCH: &str = Header::Epoch.name();
const SEQUENCE: &str = Header::Sequence.name();
pub(super) const SKEW: &str = "x-grid-ingest-skew";
const REJECTED: &str = Header::Rejected.name();

/// The largest sequence or counter, reserved for terminal rejections.
const MAX_NUMBER: u64 = i64::MAX.unsigned_abs();

pub(super) fn parse(lines: &[(&str, &[u8])]) -> Result<Report, HeaderError> {
    let number = |text: &str| {
        decimal::parse(text.as_bytes())
            .ok()
            .filter(|number| *number <= MAX_NUMBER)
    };
    field(lines, VERSION, "must be 1", |text| {
        (text == "1").then_some(())
    })?;
    let replica = field(
        lines,
        REPLICA,
        "must match [A-Za-z0-9._-]{1,128}",
        Replica::extended,
    )?;
    let epoch: Epoch = field(
        lines,
        EPOCH,
        "must be 32 lowercase hexadecimal digits",
        |text| text.parse().ok(),
    )?;
    let sequence = field(
        lines,
        SEQUENCE,
        "must be a decimal from 1 to 2^63-1 without a sign or leading zeros",
        |text| number(text).filter(|sequence| *sequence > 0),
    )?;
    let skew = field(
        lines,
        SKEW,
        "must be a decimal from 0 to 2^63-1 without a sign or leading zeros",
        number,
    )?;
    let rejected: bool = field(lines, REJECTED, "must be true or false", |text| {
        text.parse().ok()
    })?;
    if !rejected && sequence.max(skew) == MAX_NUMBER {
        return Err(HeaderError::Standard {
            header: REJECTED,
            problem: "must be true if the sequence or skew is 2^63-1",
        });
    }
    Ok(Report::new(epoch, sequence, skew, !rejected, replica)?)
}

/// Parses the only value of `header`.
fn field<T>(
    lines: &[(&str, &[u8])],
    header: &'static str,
    requirement: &'static str,
    parse: impl Fn(&str) -> Option<T>,
) -> Result<T, HeaderError> {
    let mut values = lines
        .iter()
        .filter(|(name, _)| name.eq_ignore_ascii_case(header));
    let parsed = match (values.next(), values.next()) {
        (None, _) => Err("is missing"),
        (Some(_), Some(_)) => Err("has more than one value"),
        (Some((_, value)), None) => std::str::from_utf8(value)
            .ok()
            .and_then(parse)
            .ok_or(requirement),
    };
    parsed.map_err(|problem| HeaderError::Standard { header, problem })
}

pub(super) fn write(report: &Report) -> [(&'static str, String); 6] {
    [
        (VERSION, "1".to_owned()),
        (REPLICA, report.replica().to_string()),
        (EPOCH, report.epoch().to_string()),
        (SEQUENCE, report.sequence().to_string()),
        (SKEW, report.rejected().to_string()),
        (REJECTED, (!report.clean()).to_string()),
    ]
}

/// Converts a report to the standard ranges, mapping the legacy terminal value to the standard one. Returns `None` if
/// any other number is out of range.
pub(crate) fn to_signed(report: &Report) -> Option<Report> {
    let convert = |number| match number {
        0..MAX_NUMBER => Some(number),
        MAX_NUMBER | u64::MAX if !report.clean() => Some(MAX_NUMBER),
        _ => None,
    };
    let sequence = convert(report.sequence()).filter(|sequence| *sequence > 0)?;
    let skew = convert(report.rejected())?;
    Report::new(
        report.epoch(),
        sequence,
        skew,
        report.clean(),
        report.replica().clone(),
    )
    .ok()
}
