//! Rules for which scraped samples a site serves and which metrics it accepts from peers.
//!
//! A site serves all gauges and untyped samples, but accepts only listed metric names from peers. It does not serve
//! a metric with conflicting `TYPE` lines, or a name ending in `_bucket`, `_sum` or `_count`, which clients would read
//! as part of a histogram or summary.
//!
//! The server sets the `grid_site` and `grid_provider` labels. A provider's own label of either name is prefixed with
//! `exported_` until it is unique, as in Prometheus.
//!
//! A provider's timestamp is kept, but capped at the scrape time. Samples older than 24 hours are dropped: peers would
//! reject them, and they would distort the response's `Age` header.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use super::clock::EpochMs;
use super::counts::Counts;
use super::exposition::{ExpositionError, Item, Kind, Label, Limits, LineError, Reader, Sample};
use super::row::{Labels, PROVIDER, Row, SITE, sort_unique};
use crate::types::NodeName;
use crate::types::{LabelName, MetricName, ProviderName};

/// Maximum age of a row that is served or accepted: 24 hours.
pub const MAX_AGE_MS: i64 = 24 * 60 * 60 * 1000;

/// The valid range of a metric received from a peer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Scale {
    /// Any non-negative number, such as a count or a duration.
    Amount,
    /// A ratio from 0 to 1.
    Part,
}

impl Scale {
    /// Whether `value` is in range. NaN and infinities never are.
    pub fn holds(self, value: f64) -> bool {
        match self {
            Self::Amount => value.is_finite() && value >= 0.0,
            Self::Part => (0.0..=1.0).contains(&value),
        }
    }
}

/// The metrics that are always accepted from peers, in addition to those in the catalog of known providers.
const BUILT_IN: [(&str, Scale); 18] = [
    ("grid_provider_ready", Scale::Part),
    ("grid_provider_ready_endpoints", Scale::Amount),
    ("grid_provider_in_flight_requests", Scale::Amount),
    ("grid_provider_ttft_p50_seconds", Scale::Amount),
    ("grid_provider_ttft_p90_seconds", Scale::Amount),
    ("grid_provider_tpot_seconds", Scale::Amount),
    ("grid_provider_error_ratio", Scale::Part),
    ("inference_pool_average_queue_size", Scale::Amount),
    ("inference_pool_average_running_requests", Scale::Amount),
    ("inference_pool_average_kv_cache_utilization", Scale::Part),
    ("llm_d_epp_average_queue_size", Scale::Amount),
    ("llm_d_epp_average_running_requests", Scale::Amount),
    ("llm_d_epp_average_kv_cache_utilization", Scale::Part),
    ("llm_d_epp_ready_endpoints", Scale::Amount),
    ("inference_pool_ready_pods", Scale::Amount),
    ("llm_d_epp_flow_control_queue_size", Scale::Amount),
    ("inference_pool_per_pod_queue_size", Scale::Amount),
    ("llm_d_epp_per_endpoint_queue_size", Scale::Amount),
];

/// The metrics accepted from peers: the built-in ones plus those that the declaration adds.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Accepted {
    added: BTreeMap<MetricName, Scale>,
}

impl Accepted {
    /// The built-in metrics plus `added`. The scale of a built-in metric cannot be overridden.
    pub fn with(added: impl IntoIterator<Item = (MetricName, Scale)>) -> Self {
        Self {
            added: added.into_iter().collect(),
        }
    }

    /// The scale of a metric, or `None` if the metric is not accepted.
    pub fn scale(&self, name: &str) -> Option<Scale> {
        let built_in = BUILT_IN.iter().find(|(own, _)| *own == name);
        built_in
            .map(|(_, scale)| *scale)
            .or_else(|| self.added.get(name).copied())
            .or_else(|| super::catalog::scale(name))
    }
}

/// Why a parsed sample is not served.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum WithholdReason {
    /// The metric is a counter, histogram or summary, or has conflicting types.
    Kind,
    /// The name ends in `_bucket`, `_sum` or `_count`.
    Suffix,
    /// The value is not finite.
    NotFinite,
    /// The sample is older than 24 hours.
    Old,
    /// Too many labels once the server adds its two, a label name that is too long, or a `__name__` label.
    Labels,
    /// An earlier sample has the same name and labels.
    Repeated,
}

impl WithholdReason {
    /// The value used in metric labels.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Kind => "kind",
            Self::Suffix => "suffix",
            Self::NotFinite => "not_finite",
            Self::Old => "old",
            Self::Labels => "labels",
            Self::Repeated => "repeated",
        }
    }
}

/// The result of one scrape.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Scrape {
    /// The rows to serve, sorted by [`Row::order`].
    pub rows: Vec<Row>,
    /// Lines that failed to parse.
    pub flaws: Counts<LineError>,
    /// Samples that parsed but are not served.
    pub withheld: Counts<WithholdReason>,
}

impl Scrape {
    /// Number of samples parsed, served or not. Zero if the body is not in Prometheus format.
    pub fn samples(&self) -> u64 {
        let served = u64::try_from(self.rows.len()).unwrap_or(u64::MAX);
        served.saturating_add(self.withheld.total())
    }
}

/// Converts the metrics that `provider` returned at time `scraped` into rows.
pub fn scrape(
    site: &NodeName,
    provider: &ProviderName,
    body: &[u8],
    scraped: EpochMs,
    limits: Limits,
) -> Result<Scrape, ExpositionError> {
    let mut reader = Reader::new(body, limits)?;
    let mut types: BTreeMap<&str, Kind> = BTreeMap::new();
    let mut withheld = Counts::default();
    let mut rows = Vec::new();
    while let Some(item) = reader.next_item() {
        match item {
            Item::Type { name, kind } => {
                let known = types.entry(name).or_insert(kind);
                if *known != kind {
                    *known = Kind::Other;
                }
            }
            Item::Sample(sample) => {
                // Skip early if the type is already known. `TYPE` lines that come later are applied below.
                let known = types.get(sample.name).copied().unwrap_or(Kind::Untyped);
                match served(&sample, known, scraped)
                    .and_then(|stamp| row(site, provider, &sample, stamp))
                {
                    Ok(row) => rows.push(row),
                    Err(reason) => withheld.add(reason),
                }
            }
        }
    }
    rows.retain(|row: &Row| {
        let keep = types
            .get(row.name.as_str())
            .is_none_or(|kind| is_served(*kind));
        if !keep {
            withheld.add(WithholdReason::Kind);
        }
        keep
    });
    withheld.add_many(WithholdReason::Repeated, sort_unique(&mut rows));
    Ok(Scrape {
        rows,
        flaws: reader.into_flaws(),
        withheld,
    })
}

const fn is_served(kind: Kind) -> bool {
    matches!(kind, Kind::Gauge | Kind::Untyped)
}

/// Returns the timestamp to serve the sample with, or the reason to withhold it.
fn served(
    sample: &Sample<'_, '_>,
    kind: Kind,
    scraped: EpochMs,
) -> Result<EpochMs, WithholdReason> {
    let suffixes = ["_bucket", "_sum", "_count"];
    if !is_served(kind) {
        Err(WithholdReason::Kind)
    } else if suffixes.iter().any(|end| sample.name.ends_with(end)) {
        Err(WithholdReason::Suffix)
    } else if !sample.value.is_finite() {
        Err(WithholdReason::NotFinite)
    } else {
        let stamp = sample.stamp.map_or(scraped, |own| own.min(scraped));
        if scraped.since(stamp) > MAX_AGE_MS {
            Err(WithholdReason::Old)
        } else {
            Ok(stamp)
        }
    }
}

/// Builds the row for a sample, renaming labels that clash with the server's.
fn row(
    site: &NodeName,
    provider: &ProviderName,
    sample: &Sample<'_, '_>,
    stamp: EpochMs,
) -> Result<Row, WithholdReason> {
    let taken: BTreeSet<&str> = if sample.labels.iter().any(is_server_label) {
        sample.labels.iter().map(|label| label.name).collect()
    } else {
        BTreeSet::new()
    };
    let labels = sample.labels.iter().map(|label| {
        let mut name = Cow::Borrowed(label.name);
        if is_server_label(label) {
            while taken.contains(name.as_ref()) {
                name = Cow::Owned(format!("exported_{name}"));
            }
        }
        let name = LabelName::new(&name).map_err(|_| WithholdReason::Labels)?;
        Ok((name, Box::from(label.value.as_ref())))
    });
    let labels = labels.collect::<Result<Vec<_>, WithholdReason>>()?;
    Ok(Row {
        site: site.clone(),
        provider: provider.clone(),
        name: MetricName::new(sample.name).map_err(|_| WithholdReason::Labels)?,
        labels: Labels::new(labels).map_err(|_| WithholdReason::Labels)?,
        value: sample.value,
        stamp,
    })
}

fn is_server_label(label: &Label<'_>) -> bool {
    matches!(label.name, SITE | PROVIDER)
}

#[cfg(test)]
mod tests {
    use std::fmt::Write as _;

    use super::*;

    const SCRAPED: EpochMs = EpochMs::new(1_700_000_000_000);

    fn scraped(body: &str) -> String {
        let site = NodeName::new("atlas").unwrap();
        let provider = ProviderName::new("broker").unwrap();
        let scrape = scrape(&site, &provider, body.as_bytes(), SCRAPED, Limits::CONTRACT).unwrap();
        let mut text = String::new();
        for row in &scrape.rows {
            row.write(&mut text);
        }
        for (reason, count) in scrape.withheld.iter() {
            writeln!(text, "{} {count}", reason.as_str()).unwrap();
        }
        for (flaw, count) in scrape.flaws.iter() {
            writeln!(text, "flaw {} {count}", flaw.as_str()).unwrap();
        }
        text
    }

    #[test]
    fn only_gauges_and_untyped_samples_are_served() {
        let body = "\
# TYPE queue gauge
queue{q=\"b\"} 2
queue{q=\"a\"} 1
untyped 3
# TYPE sent counter
sent 4
# TYPE took histogram
took_bucket{le=\"1\"} 5
took_sum 6
took_count 7
# TYPE lasted summary
lasted{quantile=\"0.5\"} 8
# TYPE info info
info 9
not_a_number NaN
endless +Inf
negative -1
broken
";
        insta::assert_snapshot!(scraped(body), @r#"
        negative{grid_provider="broker",grid_site="atlas"} -1 1700000000000
        queue{grid_provider="broker",grid_site="atlas",q="a"} 1 1700000000000
        queue{grid_provider="broker",grid_site="atlas",q="b"} 2 1700000000000
        untyped{grid_provider="broker",grid_site="atlas"} 3 1700000000000
        kind 3
        suffix 3
        not_finite 2
        flaw syntax 1
        "#);
    }

    #[test]
    fn non_exposition_body_has_no_samples() {
        let samples = |body: &str| {
            let (site, provider) = ("atlas", "broker");
            let site = NodeName::new(site).unwrap();
            let provider = ProviderName::new(provider).unwrap();
            let scrape = scrape(&site, &provider, body.as_bytes(), SCRAPED, Limits::CONTRACT);
            scrape.unwrap().samples()
        };
        for nothing in [
            "",
            "# HELP a b\n# TYPE a gauge\n",
            "<html>\n<body>\nno metrics\n</body>\n</html>\n",
            "# TYPE a gauge\r\na 1\r\na{b=\"c\"} 2\r\n",
        ] {
            assert_eq!(samples(nothing), 0, "{nothing}");
        }
        assert_eq!(samples("a 1\n"), 1);
        assert_eq!(samples("# TYPE a counter\na 1\n"), 1);
    }

    #[test]
    fn type_line_after_samples_applies_to_them() {
        let body = "sent 1\ntold 2\n# TYPE sent counter\n# TYPE told gauge\n";
        insta::assert_snapshot!(scraped(body), @r#"
        told{grid_provider="broker",grid_site="atlas"} 2 1700000000000
        kind 1
        "#);
    }

    #[test]
    fn metric_with_conflicting_types_is_dropped() {
        let twice = "# TYPE a gauge\n# TYPE a gauge\na 1\n";
        assert!(scraped(twice).starts_with("a{"));
        let contradicting = "# TYPE a gauge\na 1\n# TYPE a counter\na 1\n";
        assert_eq!(scraped(contradicting), "kind 2\n");
        let otherwise = "# TYPE a counter\na 1\n# TYPE a gauge\na 1\n";
        assert_eq!(scraped(otherwise), "kind 2\n");
    }

    #[test]
    fn scraped_site_and_provider_labels_get_exported_prefix() {
        let body = "\
m{grid_site=\"borealis\",grid_provider=\"other\",exported_grid_provider=\"third\"} 1
";
        insta::assert_snapshot!(scraped(body), @r#"m{exported_exported_grid_provider="other",exported_grid_provider="third",exported_grid_site="borealis",grid_provider="broker",grid_site="atlas"} 1 1700000000000"#);
    }

    /// With this label, a provider could pass one metric off as another.
    #[test]
    fn sample_with_name_label_is_dropped() {
        let body = "m{__name__=\"grid_provider_ready\"} 1\nm{a=\"1\"} 2\n";
        insta::assert_snapshot!(scraped(body), @r#"
        m{a="1",grid_provider="broker",grid_site="atlas"} 2 1700000000000
        labels 1
        "#);
    }

    #[test]
    fn future_timestamp_is_clamped_and_day_old_sample_is_dropped() {
        let body = "\
past 1 1699999990000
future 1 1700000000001
edge 1 1699913600000
old 1 1699913599999
first 1 -9223372036854775808
";
        insta::assert_snapshot!(scraped(body), @r#"
        edge{grid_provider="broker",grid_site="atlas"} 1 1699913600000
        future{grid_provider="broker",grid_site="atlas"} 1 1700000000000
        past{grid_provider="broker",grid_site="atlas"} 1 1699999990000
        old 2
        "#);
    }

    #[test]
    fn row_over_peer_label_limit_is_dropped() {
        let labels = |count: usize| {
            let labels: Vec<String> = (0..count).map(|n| format!("l{n}=\"\"")).collect();
            format!("m{{{}}} 1\n", labels.join(","))
        };
        let line = scraped(&labels(62));
        let mut reader = Reader::new(line.as_bytes(), Limits::CONTRACT).unwrap();
        assert!(reader.next_item().is_some());
        assert_eq!(scraped(&labels(63)), "labels 1\n");
    }

    #[test]
    fn first_of_duplicate_rows_is_served() {
        insta::assert_snapshot!(scraped("m{a=\"1\",b=\"2\"} 1\nm{b=\"2\",a=\"1\"} 2\nm 3\n"), @r#"
        m{grid_provider="broker",grid_site="atlas"} 3 1700000000000
        m{a="1",b="2",grid_provider="broker",grid_site="atlas"} 1 1700000000000
        repeated 1
        "#);
    }

    #[test]
    fn declared_metrics_extend_accepted_names() {
        let name = |text: &str| MetricName::new(text).unwrap();
        let accepted = Accepted::with([
            (name("rabbitmq_queue_messages"), Scale::Amount),
            (name("grid_provider_ready"), Scale::Amount),
        ]);
        assert_eq!(
            accepted.scale("rabbitmq_queue_messages"),
            Some(Scale::Amount)
        );
        assert_eq!(accepted.scale("grid_provider_ready"), Some(Scale::Part));
        assert_eq!(accepted.scale("go_goroutines"), None);
        assert_eq!(Accepted::with([]).scale("rabbitmq_queue_messages"), None);
    }

    #[test]
    fn fraction_is_at_most_one_and_amount_is_finite() {
        for (value, amount, part) in [
            (0.0, true, true),
            (-0.0, true, true),
            (1.0, true, true),
            (1.0 + f64::EPSILON, true, false),
            (-f64::MIN_POSITIVE, false, false),
            (f64::MAX, true, false),
            (f64::INFINITY, false, false),
            (f64::NAN, false, false),
        ] {
            assert_eq!(Scale::Amount.holds(value), amount, "{value}");
            assert_eq!(Scale::Part.holds(value), part, "{value}");
        }
    }
}
