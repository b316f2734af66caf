//! Parses the response that a site serves to its own gateways: its own rows plus those polled from peers. This is for
//! manual inspection, so all metrics are accepted. Ages are relative to the site's clock.
//!
//! The site is untrusted. Rows without a site, provider, timestamp or finite value are skipped and counted. Label
//! values can be any text, so callers must sanitize them before printing.

use super::clock::EpochMs;
use super::counts::Counts;
use super::exposition::{Item, Limits, LineError, Reader, Sample};
use super::overlay::{Overlay, SignalState};
use super::reading::{RejectReason, ResponseError, age, row};
use super::row::{Labels, Row, SITE};
use crate::types::{MetricName, NodeName, ProviderName};

/// Limits for serving and parsing this response, which holds the rows of all sites: 64 MiB, and as many samples as fit
/// (a row takes at least 32 bytes).
pub const LIMITS: Limits = Limits {
    body: 64 * 1024 * 1024,
    samples: 2 * 1024 * 1024,
    ..Limits::CONTRACT
};

/// A parsed response.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct LocalSignals {
    /// The rows and their ages in milliseconds, sorted by [`Row::order`].
    pub rows: Vec<(Row, u64)>,
    /// Rows that parsed but were rejected.
    pub refused: Counts<RejectReason>,
    /// Lines that failed to parse.
    pub flaws: Counts<LineError>,
}

impl LocalSignals {
    /// One row for each fresh signal in `overlay`, optionally of one provider only.
    pub(crate) fn from_overlay(overlay: &Overlay, target: Option<&ProviderName>) -> Self {
        let mut rows = Vec::new();
        let providers = overlay.rows.iter();
        for provider in providers.filter(|row| target.is_none_or(|name| row.provider == *name)) {
            let signals = provider.signals;
            for (name, state) in [
                ("grid_provider_kv_cache_pressure", signals.kv_cache_pressure),
                ("grid_provider_queue_depth", signals.queue_depth),
                ("grid_provider_ready", signals.ready),
            ] {
                if let (Ok(name), SignalState::Fresh { value, age_ms }) =
                    (MetricName::new(name), state)
                {
                    let row = Row {
                        site: provider.site.clone(),
                        provider: provider.provider.clone(),
                        name,
                        labels: Labels::default(),
                        value: value.get(),
                        stamp: overlay.written.before(age_ms.cast_signed()),
                    };
                    rows.push((row, age_ms));
                }
            }
        }
        Self {
            rows,
            ..Self::default()
        }
    }
}

/// Parses a response. `date` is its `Date` header, if it had exactly one.
pub fn read(
    body: &[u8],
    date: Option<&str>,
    limits: Limits,
) -> Result<LocalSignals, ResponseError> {
    let mut reader = Reader::new(body, limits)?;
    let date = date
        .and_then(EpochMs::from_http_date)
        .ok_or(ResponseError::NoDate)?;
    let mut signals = LocalSignals::default();
    while let Some(item) = reader.next_item() {
        let Item::Sample(sample) = item else { continue };
        match row_with_age(&sample, date) {
            Ok(row) => signals.rows.push(row),
            Err(refusal) => signals.refused.add(refusal),
        }
    }
    signals
        .rows
        .sort_by(|(one, _), (other, _)| one.order(other));
    signals.flaws = reader.into_flaws();
    Ok(signals)
}

fn row_with_age(sample: &Sample<'_, '_>, date: EpochMs) -> Result<(Row, u64), RejectReason> {
    let site = sample.labels.iter().find(|label| label.name == SITE);
    let site = site.and_then(|label| NodeName::new(&label.value).ok());
    let site = site.ok_or(RejectReason::Site)?;
    if !sample.value.is_finite() {
        return Err(RejectReason::Value);
    }
    let age = age(sample, date)?;
    let row = row(&site, sample, date.before(age))?;
    Ok((row, u64::try_from(age).unwrap_or(0)))
}

#[cfg(test)]
mod tests {
    use super::*;

    const DATE: &str = "Sun, 06 Nov 1994 08:49:37 GMT";

    #[test]
    fn rows_of_all_sites_have_ages_and_invalid_rows_are_counted() {
        let body = "x{grid_provider=\"b\",grid_site=\"borealis\"} 2 784111775000\n\
                    anything{grid_provider=\"a\",grid_site=\"atlas\",m=\"\u{1b}[31m\"} 1.5 784111777500\n\
                    y{grid_provider=\"a\"} 1 784111777000\n\
                    y{grid_provider=\"a\",grid_site=\"atlas\"} NaN 784111777000\n\
                    y{grid_provider=\"a\",grid_site=\"atlas\"} 1\n\
                    y{grid_provider=\"a\",grid_site=\"atlas\"} 1 784111779000\n\
                    nonsense{\n";
        let signals = read(body.as_bytes(), Some(DATE), Limits::CONTRACT).unwrap();
        let lines: Vec<String> = signals
            .rows
            .iter()
            .map(|(row, age)| {
                format!(
                    "{} {} {} {} {age}",
                    row.site, row.provider, row.name, row.value
                )
            })
            .collect();
        assert_eq!(lines, ["atlas a anything 1.5 0", "borealis b x 2 2000"]);
        let refused: Vec<(&str, u64)> = signals
            .refused
            .iter()
            .map(|(r, n)| (r.as_str(), n))
            .collect();
        assert_eq!(
            refused,
            [("site", 1), ("value", 1), ("no_stamp", 1), ("future", 1)]
        );
        assert_eq!(signals.flaws.iter().count(), 1);
        assert_eq!(
            read(b"", None, Limits::CONTRACT),
            Err(ResponseError::NoDate)
        );
    }

    #[test]
    fn local_response_is_not_truncated_by_sample_limit() {
        let shortest = "x{grid_provider=\"b\",grid_site=\"a\"} 2 0\n";
        assert!(LIMITS.samples * shortest.len() > LIMITS.body);
        let body = shortest.replace(" 0\n", " 784111775000\n").repeat(100_001);
        let signals = read(body.as_bytes(), Some(DATE), LIMITS).unwrap();
        assert_eq!((signals.rows.len(), signals.flaws.total()), (100_001, 0));
    }
}
