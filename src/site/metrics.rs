//! The daemon's own Prometheus metrics, written in a fixed order.
//!
//! Label values are constants or the validated names of sites and providers, never text supplied by a client.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use super::admission::{ConnectionCounts, LimitExceeded};
use super::isolation::Isolation;
use crate::evidence::{Event, Reason};
use crate::gossip::DropReason;
use crate::signals::ranking::RankedProvider;
use crate::types::PeerTrust;

/// Describes a metric family.
#[derive(Debug, Clone, Copy)]
pub struct Family {
    /// The metric name.
    pub name: &'static str,
    /// The `HELP` text.
    pub help: &'static str,
    /// The label names, in output order.
    pub labels: &'static [&'static str],
}

/// The type of a metric family.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FamilyKind {
    /// A value that can rise and fall.
    Gauge,
    /// A value that only rises until the daemon restarts.
    Counter,
}

/// Writes the `HELP` and `TYPE` lines.
fn head(text: &mut String, family: Family, kind: FamilyKind) {
    let Family { name, help, .. } = family;
    let kind = kind.as_str();
    let _ = write!(text, "# HELP {name} {help}\n# TYPE {name} {kind}\n");
}

impl FamilyKind {
    /// The name used in `TYPE` lines.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Gauge => "gauge",
            Self::Counter => "counter",
        }
    }
}

/// All of the daemon's metric families in output order. The man page is generated from this list.
pub fn families() -> impl Iterator<Item = (Family, FamilyKind)> {
    let gauges = GAUGES.iter().map(|family| (*family, FamilyKind::Gauge));
    let counters = Counter::ALL.iter();
    gauges.chain(counters.map(|(_, family)| (*family, FamilyKind::Counter)))
}

macro_rules! gauges {
    ($($key:ident: $name:literal [$($label:literal),*] $help:literal;)*) => {
        $(const $key: Family = Family { name: $name, help: $help, labels: &[$($label),*] };)*
        const GAUGES: &[Family] = &[$($key,)*];
    };
}

gauges! {
    INFO: "grid_site_info" ["mode", "network", "site", "trust", "version"] "The daemon's version and configuration, as labels.";
    CONNECTIONS: "grid_signals_connections" ["kind"] "Open connections to the signals listener, by kind.";
    PEERS: "grid_site_peers" [] "Number of known peers.";
    SWIM_MEMBERS: "grid_swim_members" [] "Number of peers that SWIM considers alive.";
    EXPIRY: "grid_site_certificate_expiry_timestamp_seconds" [] "Expiry time of the site's certificate, in Unix seconds.";
    ADMITTED: "grid_site_certificate_admitted" [] "Whether peers with the same configuration would accept the site's certificate. Absent in gossip mode.";
    TAKEN_UP: "grid_site_files_taken_up" [] "Whether the last configuration reload succeeded. If 0, the daemon is using its previous configuration.";
    CONFIG_AGE: "grid_site_config_age_seconds" [] "Time since the loaded configuration was last known to match its files or Kubernetes resources.";
    UNREACHABLE: "grid_site_peer_unreachable" ["peer"] "Whether a peer is unreachable: its last poll failed or, in gossip mode, it is not a SWIM member.";
    DUPLICATE: "grid_site_duplicate" [] "Whether SWIM has found another daemon that runs under this site's name.";
    CONDITION: "grid_gateway_ingest_condition" ["reason"] "Whether the persisted GatewayIngest condition has this reason.";
    QUEUE_DEPTH: "grid_provider_queue_depth" ["grid_provider", "grid_site"] "Waiting requests or messages of a provider at any site. Absent if unknown.";
    KV_CACHE: "grid_provider_kv_cache_pressure" ["grid_provider", "grid_site"] "Fraction of a provider's KV cache in use. Absent if unknown.";
    READY: "grid_provider_ready" ["grid_provider", "grid_site"] "A provider's readiness, from 0 to 1. Absent if unknown.";
    WEIGHT: "grid_provider_weight" ["grid_provider", "grid_site"] "A provider's weight for load balancing, from 0 to 100.";
}

macro_rules! families {
    ($($key:ident: $name:literal [$($label:literal),*] $help:literal;)*) => {
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        enum Counter { $($key,)* }
        impl Counter {
            const ALL: &'static [(Self, Family)] = &[
                $((Self::$key, Family { name: $name, help: $help, labels: &[$($label),*] }),)*
            ];
        }
    };
}

families! {
    Feedback: "grid_gateway_feedback_events_total" ["event"] "Conflicts, failures and other events while processing gateway reports.";
    Reports: "grid_gateway_reports_total" ["code"] "Gateway reports, by HTTP response status.";
    Polls: "grid_peer_poll_total" ["peer", "outcome"] "Peer polls, by outcome.";
    RejectedRows: "grid_peer_signals_refused_total" ["peer", "reason"] "Rows and lines rejected in peer responses.";
    Scrapes: "grid_provider_scrape_total" ["provider", "outcome"] "Scrapes of the site's providers, by outcome.";
    Withheld: "grid_provider_samples_withheld_total" ["provider", "reason"] "Scraped samples that are not served, by reason.";
    AgentChecks: "grid_agent_checks_total" ["outcome"] "HAProxy agent checks, by outcome: success, unknown (provider) or invalid.";
    Requests: "grid_signals_requests_total" ["code"] "Requests to the signals listener, by HTTP response status.";
    LeftOut: "grid_signals_rows_left_out_total" [] "Rows omitted from responses because of a size limit.";
    Connections: "grid_signals_connections_refused_total" ["reason"] "Connections to the signals listener rejected by a connection limit.";
    Handshakes: "grid_signals_handshakes_failed_total" ["reason"] "TLS handshakes that failed, timed out or were evicted.";
    SwimBytes: "grid_swim_bytes_total" ["direction"] "Bytes of SWIM datagrams sent and received.";
    SwimDropped: "grid_swim_dropped_total" ["reason"] "SWIM datagrams and gossip records dropped, by reason.";
    SwimFailures: "grid_swim_failures_total" ["operation"] "Failed DNS lookups and socket operations of SWIM.";
    Overlays: "grid_overlay_write_failures_total" [] "Failed writes of the routing overlay.";
    Files: "grid_site_file_failures_total" [] "Failed configuration reloads.";
}

/// Gauges that are sampled on each request.
#[derive(Debug, Clone, Copy, Default)]
pub struct Gauges {
    pub held: ConnectionCounts,
    pub peers: usize,
}

/// Gauges that are updated on each reload check.
#[derive(Debug, Clone, Copy)]
pub struct ConfigGauges {
    pub trust: PeerTrust,
    /// The certificate's expiry in Unix seconds, or 0 without a certificate.
    pub not_after: i64,
    /// Whether peers would accept the certificate. `None` in gossip mode.
    pub accepted: Option<bool>,
    /// Whether the last reload succeeded.
    pub reloaded: bool,
}

impl Default for ConfigGauges {
    fn default() -> Self {
        Self {
            trust: PeerTrust::default(),
            not_after: 0,
            accepted: None,
            reloaded: true,
        }
    }
}

/// The metrics registry.
#[derive(Debug)]
pub struct Metrics {
    counts: Mutex<BTreeMap<(Counter, Vec<String>), u64>>,
    condition: Mutex<Option<Reason>>,
    config_gauges: Mutex<ConfigGauges>,
    config_confirmed: Mutex<Instant>,
    isolation: Mutex<Isolation>,
    swim_members: AtomicI64,
    ranking: Mutex<Arc<[RankedProvider]>>,
    /// The constant labels of `grid_site_info`.
    info: String,
}

impl Metrics {
    /// Counters with a small fixed label set start at 0, so that Prometheus sees the first event as an increase.
    #[must_use]
    pub fn new(mesh: &str, site: &str, mode: &str) -> Self {
        // These are validated names and need no escaping.
        let info = format!("mode=\"{mode}\",network=\"{mesh}\",site=\"{site}\"");
        let metrics = Self {
            counts: Mutex::default(),
            condition: Mutex::default(),
            config_gauges: Mutex::default(),
            config_confirmed: Mutex::new(Instant::now()),
            isolation: Mutex::default(),
            swim_members: AtomicI64::default(),
            ranking: Mutex::default(),
            info,
        };
        for event in Event::ALL {
            metrics.add(Counter::Feedback, [event.label()], 0);
        }
        for outcome in ["success", "unknown", "invalid"] {
            metrics.add(Counter::AgentChecks, [outcome], 0);
        }
        for refused in LimitExceeded::ALL {
            metrics.add(Counter::Connections, [refused.as_str()], 0);
        }
        for direction in ["received", "sent"] {
            metrics.swim_bytes(direction, 0);
        }
        for operation in ["bind", "receive", "resolve", "send"] {
            metrics.add(Counter::SwimFailures, [operation], 0);
        }
        for reason in DropReason::ALL {
            metrics.swim_dropped(reason.as_str(), 0);
        }
        for counter in [Counter::LeftOut, Counter::Overlays, Counter::Files] {
            metrics.add(counter, [], 0);
        }
        metrics
    }

    fn add<const N: usize>(&self, counter: Counter, labels: [&str; N], times: u64) {
        let labels = labels.map(str::to_owned).to_vec();
        let mut counts = self.counts();
        let count = counts.entry((counter, labels)).or_default();
        *count = count.saturating_add(times);
    }

    /// Counts an event from processing gateway reports.
    pub fn feedback(&self, event: Event) {
        self.add(Counter::Feedback, [event.label()], 1);
    }

    /// Sets the reason of the persisted condition. `None` if no evidence is persisted.
    pub fn condition(&self, reason: Option<Reason>) {
        *lock(&self.condition) = reason;
    }

    pub fn set_config(&self, config_gauges: ConfigGauges) {
        *self
            .config_gauges
            .lock()
            .unwrap_or_else(PoisonError::into_inner) = config_gauges;
    }

    /// Records that the loaded configuration was current at `at`.
    pub fn confirm_config(&self, at: Instant) {
        *lock(&self.config_confirmed) = at;
    }

    pub fn set_isolation(&self, isolation: Isolation) {
        *lock(&self.isolation) = isolation;
    }

    /// Counts a gateway report.
    pub fn report(&self, code: u16) {
        self.add(Counter::Reports, [&code.to_string()], 1);
    }

    /// Counts a finished poll.
    pub fn poll(&self, peer: &str, outcome: &'static str) {
        self.add(Counter::Polls, [peer, outcome], 1);
    }

    /// Counts rows rejected from a peer.
    pub fn refused(&self, peer: &str, reason: &'static str, times: u64) {
        self.add(Counter::RejectedRows, [peer, reason], times);
    }

    /// Counts a finished scrape.
    pub fn scrape(&self, provider: &str, outcome: &'static str) {
        self.add(Counter::Scrapes, [provider, outcome], 1);
    }

    /// Counts scraped samples that are not served.
    pub fn withheld(&self, provider: &str, reason: &'static str, times: u64) {
        self.add(Counter::Withheld, [provider, reason], times);
    }

    /// Counts a request.
    pub fn request(&self, code: u16) {
        self.add(Counter::Requests, [&code.to_string()], 1);
    }

    /// Counts rows that did not fit in a response.
    pub fn left_out(&self, rows: u64) {
        self.add(Counter::LeftOut, [], rows);
    }

    /// Counts a rejected connection.
    pub fn connection(&self, refused: LimitExceeded) {
        self.add(Counter::Connections, [refused.as_str()], 1);
    }

    pub fn handshake_failed(&self, reason: &'static str) {
        self.add(Counter::Handshakes, [reason], 1);
    }

    pub fn set_swim_members(&self, members: usize) {
        self.swim_members.store(
            i64::try_from(members).unwrap_or(i64::MAX),
            Ordering::Relaxed,
        );
    }

    pub fn swim_bytes(&self, direction: &'static str, bytes: usize) {
        self.add(Counter::SwimBytes, [direction], bytes as u64);
    }

    pub fn swim_dropped(&self, reason: &'static str, times: u64) {
        self.add(Counter::SwimDropped, [reason], times);
    }

    pub fn swim_failed(&self, operation: &'static str) {
        self.add(Counter::SwimFailures, [operation], 1);
    }

    pub fn overlay_failed(&self) {
        self.add(Counter::Overlays, [], 1);
    }

    pub fn reload_failed(&self) {
        self.add(Counter::Files, [], 1);
    }

    /// Drops the counters of removed peers, so that memory does not grow as the mesh changes.
    pub fn keep_peers(&self, is_peer: impl Fn(&str) -> bool) {
        self.counts().retain(|(counter, labels), _| {
            !matches!(counter, Counter::Polls | Counter::RejectedRows)
                || labels.first().is_some_and(|peer| is_peer(peer))
        });
    }

    /// Drops the counters of removed providers.
    pub fn keep_providers(&self, is_provider: impl Fn(&str) -> bool) {
        self.counts().retain(|(counter, labels), _| {
            !matches!(counter, Counter::Scrapes | Counter::Withheld)
                || labels.first().is_some_and(|provider| is_provider(provider))
        });
    }

    pub fn agent_check(&self, outcome: &'static str) {
        self.add(Counter::AgentChecks, [outcome], 1);
    }

    pub(super) fn set_ranking(&self, ranking: Arc<[RankedProvider]>) {
        *self.ranking.lock().unwrap_or_else(PoisonError::into_inner) = ranking;
    }

    fn write_provider_load(&self, text: &mut String) {
        let ranking = Arc::clone(&self.ranking.lock().unwrap_or_else(PoisonError::into_inner));
        let mut gauge = |family: Family, value: fn(&RankedProvider) -> Option<f64>| {
            head(text, family, FamilyKind::Gauge);
            for ranked in ranking.iter() {
                let (name, provider, site) = (family.name, &ranked.provider, &ranked.site);
                if let Some(value) = value(ranked) {
                    let _ = writeln!(
                        text,
                        "{name}{{grid_provider=\"{provider}\",grid_site=\"{site}\"}} {value}"
                    );
                }
            }
        };
        gauge(QUEUE_DEPTH, |ranked| ranked.queue_depth);
        gauge(KV_CACHE, |ranked| ranked.kv_cache_pressure);
        gauge(READY, |ranked| ranked.ready);
        gauge(WEIGHT, |ranked| Some(ranked.agent_weight.into()));
    }

    /// Renders all metrics in the Prometheus text format.
    #[must_use]
    pub fn text(&self, gauges: Gauges) -> String {
        let config_gauges = *self
            .config_gauges
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        let info = format!(
            "{{{},trust=\"{}\",version=\"{}\"}}",
            self.info,
            config_gauges.trust,
            env!("CARGO_PKG_VERSION")
        );
        let held = gauges.held;
        let mut text = String::new();
        let mut gauge = |family: Family, values: &[(&str, i64)]| {
            head(&mut text, family, FamilyKind::Gauge);
            for (labels, value) in values {
                let _ = writeln!(text, "{}{labels} {value}", family.name);
            }
        };
        gauge(INFO, &[(&info, 1)]);
        gauge(
            CONNECTIONS,
            &[
                ("{kind=\"foreign_handshake\"}", held.foreign.into()),
                ("{kind=\"own_handshake\"}", held.own.into()),
                ("{kind=\"peer\"}", held.peers.into()),
                ("{kind=\"local\"}", held.local.into()),
            ],
        );
        let peers = i64::try_from(gauges.peers).unwrap_or(i64::MAX);
        gauge(PEERS, &[("", peers)]);
        gauge(
            SWIM_MEMBERS,
            &[("", self.swim_members.load(Ordering::Relaxed))],
        );
        gauge(EXPIRY, &[("", config_gauges.not_after)]);
        let accepted = config_gauges.accepted.map(|value| ("", i64::from(value)));
        gauge(ADMITTED, accepted.as_slice());
        gauge(TAKEN_UP, &[("", config_gauges.reloaded.into())]);
        let age = lock(&self.config_confirmed).elapsed().as_secs();
        gauge(CONFIG_AGE, &[("", age.cast_signed())]);
        let isolation = lock(&self.isolation);
        let peers = isolation.unreachable.keys();
        let labels: Vec<String> = peers.map(|peer| format!("{{peer=\"{peer}\"}}")).collect();
        let values = isolation.unreachable.values().copied().map(i64::from);
        let unreachable: Vec<_> = labels.iter().map(String::as_str).zip(values).collect();
        gauge(UNREACHABLE, &unreachable);
        gauge(DUPLICATE, &[("", isolation.has_duplicate.into())]);
        drop(isolation);
        let now = *lock(&self.condition);
        let reasons = Reason::ALL.map(|reason| {
            let labels = format!("{{reason=\"{}\"}}", reason.label());
            (labels, i64::from(now == Some(reason)))
        });
        // Without persisted evidence there is no condition, so omit the series instead of reporting zeros.
        let shown = now.map_or(0, |_| reasons.len());
        let reasons: Vec<(&str, i64)> = reasons
            .iter()
            .take(shown)
            .map(|(labels, value)| (labels.as_str(), *value))
            .collect();
        gauge(CONDITION, &reasons);
        self.write_provider_load(&mut text);
        let counts = self.counts();
        for (counter, family) in Counter::ALL {
            head(&mut text, *family, FamilyKind::Counter);
            let of = counts.range((*counter, Vec::new())..);
            for ((_, values), count) in of.take_while(|((of, _), _)| of == counter) {
                text.push_str(family.name);
                for (n, (label, value)) in family.labels.iter().zip(values).enumerate() {
                    let before = if n == 0 { '{' } else { ',' };
                    let _ = write!(text, "{before}{label}=\"{value}\"");
                }
                let end = if family.labels.is_empty() { "" } else { "}" };
                let _ = writeln!(text, "{end} {count}");
            }
        }
        text
    }

    fn counts(&self) -> MutexGuard<'_, BTreeMap<(Counter, Vec<String>), u64>> {
        self.counts.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counters_are_grouped_by_family_and_removed_peers_are_pruned() {
        let metrics = Metrics::new("prod", "atlas", "poll");
        metrics.poll("borealis", "success");
        metrics.poll("gone", "timeout");
        metrics.feedback(Event::Unauthorized);
        metrics.keep_peers(|peer| peer == "borealis");
        let before = metrics.text(Gauges::default());
        assert!(!before.contains("grid_gateway_ingest_condition{"));
        metrics.condition(Some(Reason::Rejected));
        let text = metrics.text(Gauges::default());
        for line in [
            "grid_peer_poll_total{peer=\"borealis\",outcome=\"success\"} 1",
            "grid_gateway_feedback_events_total{event=\"unauthorized\"} 1",
            "grid_gateway_feedback_events_total{event=\"conflict\"} 0",
            "grid_gateway_ingest_condition{reason=\"Rejected\"} 1",
            "grid_gateway_ingest_condition{reason=\"Clean\"} 0",
            "grid_overlay_write_failures_total 0",
            "grid_signals_connections{kind=\"local\"} 0",
        ] {
            assert!(text.lines().any(|shown| shown == line), "{line}\n{text}");
        }
        assert!(!text.contains("gone"));
        let mut reader = crate::signals::exposition::Reader::new(
            text.as_bytes(),
            crate::signals::exposition::Limits::CONTRACT,
        )
        .unwrap();
        while reader.next_item().is_some() {}
        assert!(reader.flaws().is_empty());
    }
}
