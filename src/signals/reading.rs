//! Validates a peer's response and converts it into rows.
//!
//! The peer is untrusted. Rows are attributed to the identity verified by TLS, never to a name in the body. Only
//! accepted metrics with in-range values are kept, for the first 64 providers by name, so line order has no effect.
//!
//! Each row's age is computed from the peer's `Date` header and then applied to the local clock, which cancels clock
//! skew. A response without a valid `Date` is therefore rejected entirely. A row may omit `grid_site`, but must have a
//! provider and a timestamp.

use std::collections::BTreeSet;

use super::clock::EpochMs;
use super::contract::{Accepted, MAX_AGE_MS};
use super::counts::Counts;
use super::exposition::{ExpositionError, Item, Limits, LineError, Reader, Sample};
use super::row::{Labels, PROVIDER, Row, SITE, sort_unique};
use crate::types::NodeName;
use crate::types::{LabelName, MetricName, ProviderName};

/// Time to live of a row after it was scraped or polled, on the monotonic clock.
pub const TTL_MS: u64 = crate::types::READING_TTL_MS;

/// Tolerance for timestamps later than the peer's `Date`, which has a resolution of one second.
pub const SLACK_MS: i64 = 1_000;

/// Maximum number of providers kept per peer.
pub const MAX_PROVIDERS: usize = 64;

/// Why an entire response is rejected.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ResponseError {
    /// The body is too large.
    #[error(transparent)]
    Exposition(#[from] ExpositionError),
    /// The `Date` header is missing or invalid.
    #[error("response has no valid Date header (RFC 9110), so sample ages are unknown")]
    NoDate,
}

/// Why a row is rejected.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum RejectReason {
    /// The row names a different site.
    Site,
    /// The provider label is missing or invalid.
    Provider,
    /// The provider is not among the first 64 by name.
    TooManyProviders,
    /// The value is outside the metric's range.
    Value,
    /// The timestamp is missing.
    NoStamp,
    /// The timestamp is in the future.
    Future,
    /// The row is older than 24 hours.
    Old,
    /// The row has too many labels, or an invalid or reserved name.
    Labels,
    /// An earlier row has the same name and labels.
    Repeated,
}

impl RejectReason {
    /// The `reason` label of `grid_peer_signals_refused_total`.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Site => "site",
            Self::Provider => "provider",
            Self::TooManyProviders => "too_many_providers",
            Self::Value => "value",
            Self::NoStamp => "no_stamp",
            Self::Future => "future",
            Self::Old => "old",
            Self::Labels => "labels",
            Self::Repeated => "repeated",
        }
    }
}

/// A peer's validated response.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct PeerSignals {
    /// The rows, sorted by [`Row::order`], with timestamps converted to the local clock.
    pub rows: Vec<Row>,
    /// Rows that parsed but were rejected.
    pub refused: Counts<RejectReason>,
    /// Lines that failed to parse.
    pub flaws: Counts<LineError>,
}

/// Extracts the accepted rows from a response of `site`, whose identity TLS has verified.
///
/// `date` is the response's `Date` header, if it had exactly one; `now` is the time of arrival.
pub fn read(
    site: &NodeName,
    body: &[u8],
    date: Option<&str>,
    now: EpochMs,
    accepted: &Accepted,
    limits: Limits,
) -> Result<PeerSignals, ResponseError> {
    let mut reader = Reader::new(body, limits)?;
    let date = date
        .and_then(EpochMs::from_http_date)
        .ok_or(ResponseError::NoDate)?;
    let mut rows = Vec::new();
    let mut refused = Counts::default();
    while let Some(item) = reader.next_item() {
        let Item::Sample(sample) = item else { continue };
        // A site serves all its gauges, so other metrics are expected and do not count as rejected.
        let Some(scale) = accepted.scale(sample.name) else {
            continue;
        };
        let age = if scale.holds(sample.value) {
            age(&sample, date)
        } else {
            Err(RejectReason::Value)
        };
        match age.and_then(|age| row(site, &sample, now.before(age))) {
            Ok(row) => rows.push(row),
            Err(refusal) => refused.add(refusal),
        }
    }
    refused.add_many(RejectReason::Repeated, sort_unique(&mut rows));
    let mut providers = BTreeSet::new();
    rows.retain(|row: &Row| {
        // Rows are sorted by provider, so this keeps the first providers by name.
        let keep = providers.contains(&row.provider) || providers.len() < MAX_PROVIDERS;
        if keep {
            providers.insert(row.provider.clone());
        } else {
            refused.add(RejectReason::TooManyProviders);
        }
        keep
    });
    Ok(PeerSignals {
        rows,
        refused,
        flaws: reader.into_flaws(),
    })
}

/// A sample's age in milliseconds, by the sender's clock.
pub(super) fn age(sample: &Sample<'_, '_>, date: EpochMs) -> Result<i64, RejectReason> {
    let age = date.since(sample.stamp.ok_or(RejectReason::NoStamp)?);
    if age < -SLACK_MS {
        Err(RejectReason::Future)
    } else if age > MAX_AGE_MS {
        Err(RejectReason::Old)
    } else {
        Ok(age.max(0))
    }
}

pub(super) fn row(
    site: &NodeName,
    sample: &Sample<'_, '_>,
    stamp: EpochMs,
) -> Result<Row, RejectReason> {
    let of = |name: &str| {
        let label = sample.labels.iter().find(|label| label.name == name);
        label.map(|label| label.value.as_ref())
    };
    if of(SITE).is_some_and(|named| named != site.as_str()) {
        return Err(RejectReason::Site);
    }
    let provider = of(PROVIDER).ok_or(RejectReason::Provider)?;
    let provider = ProviderName::new(provider).map_err(|_| RejectReason::Provider)?;
    let labels = sample
        .labels
        .iter()
        .filter(|label| !matches!(label.name, SITE | PROVIDER));
    let labels = labels.map(|label| {
        let name = LabelName::new(label.name).map_err(|_| RejectReason::Labels)?;
        Ok((name, Box::from(label.value.as_ref())))
    });
    let labels = labels.collect::<Result<Vec<_>, RejectReason>>()?;
    Ok(Row {
        site: site.clone(),
        provider,
        name: MetricName::new(sample.name).map_err(|_| RejectReason::Labels)?,
        labels: Labels::new(labels).map_err(|_| RejectReason::Labels)?,
        value: sample.value,
        stamp,
    })
}

#[cfg(test)]
mod tests {
    use std::fmt::Write as _;

    use super::*;
    use crate::signals::contract::scrape;
    use crate::signals::query::Query;
    use crate::signals::response::respond;

    const DATE: &str = "Sun, 06 Nov 1994 08:49:37 GMT";
    /// [`DATE`] in Unix milliseconds.
    const PEERS: i64 = 784_111_777_000;
    /// This machine's clock is an hour ahead of the peer's.
    const NOW: EpochMs = EpochMs::new(PEERS + 3_600_000);

    fn site() -> NodeName {
        NodeName::new("atlas").unwrap()
    }

    fn pulled(body: &str) -> PeerSignals {
        read(
            &site(),
            body.as_bytes(),
            Some(DATE),
            NOW,
            &Accepted::with([]),
            Limits::CONTRACT,
        )
        .unwrap()
    }

    fn shown(body: &str) -> String {
        let pulled = pulled(body);
        let mut text = String::new();
        for row in &pulled.rows {
            let mut line = String::new();
            row.write(&mut line);
            let age = row.stamp.age_at(NOW);
            writeln!(text, "{} [{age} ms]", line.trim_end()).unwrap();
        }
        for (reason, count) in pulled.refused.iter() {
            writeln!(text, "{} {count}", reason.as_str()).unwrap();
        }
        text
    }

    /// A line of the ready metric.
    fn ready(labels: &str, value: &str, stamp: i64) -> String {
        format!("grid_provider_ready{{{labels}}} {value} {stamp}\n")
    }

    #[test]
    fn row_gets_verified_site_and_age_independent_of_clock_skew() {
        let body = ready(
            "grid_provider=\"pool\",grid_site=\"atlas\"",
            "1",
            PEERS - 2_500,
        ) + &ready("grid_provider=\"other\"", "0.5", PEERS + 1_000);
        insta::assert_snapshot!(shown(&body), @r#"
        grid_provider_ready{grid_provider="other",grid_site="atlas"} 0.5 784115377000 [0 ms]
        grid_provider_ready{grid_provider="pool",grid_site="atlas"} 1 784115374500 [2500 ms]
        "#);
    }

    #[test]
    fn rejected_rows_are_counted_by_reason_and_other_rows_are_kept() {
        let own = "grid_provider=\"pool\",grid_site=\"atlas\"";
        let good = ready(own, "1", PEERS);
        for (refused, body) in [
            (
                "site",
                ready("grid_provider=\"pool\",grid_site=\"borealis\"", "1", PEERS),
            ),
            ("provider", ready("grid_site=\"atlas\"", "1", PEERS)),
            ("provider", ready("grid_provider=\"../pool\"", "1", PEERS)),
            ("provider", ready("grid_provider=\"\"", "1", PEERS)),
            ("value", ready(own, "1.5", PEERS)),
            ("value", ready(own, "-1", PEERS)),
            ("value", ready(own, "NaN", PEERS)),
            (
                "value",
                format!("llm_d_epp_average_queue_size{{{own}}} +Inf {PEERS}\n"),
            ),
            ("no_stamp", format!("grid_provider_ready{{{own}}} 1\n")),
            ("future", ready(own, "1", PEERS + 1_001)),
            ("future", ready(own, "1", i64::MAX)),
            ("old", ready(own, "1", PEERS - MAX_AGE_MS - 1)),
            ("old", ready(own, "1", i64::MIN)),
            ("repeated", ready(own, "0", PEERS)),
        ] {
            let body = format!("{good}{body}");
            assert_eq!(
                shown(&body),
                format!(
                    "{} [0 ms]\n{refused} 1\n",
                    good.trim_end()
                        .replace(&PEERS.to_string(), &NOW.get().to_string())
                ),
                "{body}"
            );
        }
        let labels: Vec<String> = (0..63).map(|n| format!("l{n}=\"\"")).collect();
        let body = ready(
            &format!("{},grid_provider=\"p\"", labels.join(",")),
            "1",
            PEERS,
        );
        assert_eq!(shown(&body), "labels 1\n");
        let body = ready(&format!("{own},__name__=\"other\""), "1", PEERS);
        assert_eq!(shown(&body), "labels 1\n");
        assert_eq!(pulled("broken\n").flaws.total(), 1);
        assert!(!shown(&ready(own, "1", PEERS - MAX_AGE_MS)).contains("old"));
    }

    #[test]
    fn unaccepted_metric_is_ignored_and_not_counted() {
        let own = "grid_provider=\"pool\"";
        for odd in ["1", "-1", "NaN"] {
            let body = format!("go_goroutines{{{own}}} {odd} {PEERS}\nrabbitmq_x {odd}\n");
            assert_eq!(shown(&body), "");
        }
    }

    #[test]
    fn first_64_providers_by_name_are_kept_in_any_order() {
        let mut body = String::new();
        for n in (0..70).rev() {
            body += &ready(&format!("grid_provider=\"p{n:02}\""), "1", PEERS);
            body += &format!("llm_d_epp_ready_endpoints{{grid_provider=\"p{n:02}\"}} 2 {PEERS}\n");
        }
        let pulled = pulled(&body);
        assert_eq!(pulled.rows.len(), 128);
        assert_eq!(pulled.refused.of(RejectReason::TooManyProviders), 12);
        let last = pulled.rows.last().unwrap();
        assert_eq!(last.provider.as_str(), "p63");
    }

    #[test]
    fn response_without_date_is_rejected() {
        for date in [None, Some(""), Some("yesterday")] {
            let read = read(
                &site(),
                b"",
                date,
                NOW,
                &Accepted::with([]),
                Limits::CONTRACT,
            );
            assert_eq!(read, Err(ResponseError::NoDate));
        }
    }

    #[test]
    fn served_rows_are_all_accepted_by_peer() {
        let body = "\
# TYPE inference_pool_average_queue_size gauge
inference_pool_average_queue_size{name=\"a\\\"b\",grid_site=\"elsewhere\"} 3.25
grid_provider_ready 1
";
        let provider = ProviderName::new("pool").unwrap();
        let theirs = EpochMs::new(PEERS + 999); // within the second of their Date
        let scrape = scrape(
            &site(),
            &provider,
            body.as_bytes(),
            theirs,
            Limits::CONTRACT,
        )
        .unwrap();
        let response = respond(&scrape.rows, &Query::default(), theirs, Limits::CONTRACT);
        assert_eq!(response.date, DATE);
        let pulled = pulled(&response.body);
        assert!(pulled.refused.total() == 0 && pulled.flaws.total() == 0);
        let expected: Vec<Row> = scrape
            .rows
            .into_iter()
            .map(|row| Row { stamp: NOW, ..row })
            .collect();
        assert_eq!(pulled.rows, expected);
    }
}
