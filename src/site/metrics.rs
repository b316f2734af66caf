//! The daemon's own Prometheus metrics, written in a fixed order.
//!
//! Label values are constants or the validated names of sites and providers, never text supplied by a client.

use std::collections::BTreeMap;
use std::fmt::{Display, Write as _};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Instant;

use super::admission::{ConnectionCounts, LimitExceeded};
use super::isolation::Isolation;
use crate::evidence::{Event, Reason};
use crate::gossip::DropReason;
use crate::signals::ranking::RankedProvider;
use crate::types::PeerTrust;
use crate::types::sync::MutexExt as _;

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

impl FamilyKind {
    /// The name used in `TYPE` lines.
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
    EXPIRY: "grid_site_certificate_expiry_timestamp_seconds" [] "Expiry time of the site's certificate file, in Unix seconds.";
    LIFETIME: "grid_site_certificate_lifetime_seconds" [] "Length of the validity period of the site's certificate file. Absent without one.";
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
        pub enum Counter { $($key,)* }
        impl Counter {
            const ALL: &'static [(Self, Family)] = &[
                $((Self::$key, Family { name: $name, help: $help, labels: &[$($label),*] }),)*
            ];
        }
    };
}

families! {
    Feedback: "grid_gateway_feedback_events_total" ["event"] "Conflicts, failures and other events while processing gateway reports.";
    Reports: "grid_gateway_reports_total" ["code"] "Gateway reports, by HTTP response status; 499 if the gateway did not wait for it.";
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

/// Gauges that are updated on each reload check.
#[derive(Debug, Clone, Copy)]
pub struct ConfigGauges {
    pub trust: PeerTrust,
    /// The certificate's expiry in Unix seconds, or 0 without a certificate.
    pub not_after: i64,
    /// The length of the certificate's validity period in seconds.
    pub lifetime: Option<i64>,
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
            lifetime: None,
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
    swim_members: AtomicUsize,
    ranking: Mutex<Arc<[RankedProvider]>>,
    /// The mode, network and site of `grid_site_info`.
    info: [String; 3],
}

impl Metrics {
    /// Counters with a small fixed label set start at 0, so that Prometheus sees the first event as an increase.
    pub fn new(mesh: &str, site: &str, mode: &str) -> Self {
        let metrics = Self {
            counts: Mutex::default(),
            condition: Mutex::default(),
            config_gauges: Mutex::default(),
            config_confirmed: Mutex::new(Instant::now()),
            isolation: Mutex::default(),
            swim_members: AtomicUsize::default(),
            ranking: Mutex::default(),
            info: [mode, mesh, site].map(str::to_owned),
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
            metrics.add(Counter::SwimBytes, [direction], 0);
        }
        for operation in ["bind", "receive", "resolve", "send"] {
            metrics.add(Counter::SwimFailures, [operation], 0);
        }
        for reason in DropReason::ALL {
            metrics.add(Counter::SwimDropped, [reason.as_str()], 0);
        }
        for counter in [Counter::LeftOut, Counter::Overlays, Counter::Files] {
            metrics.add(counter, [], 0);
        }
        metrics
    }

    /// Counts one event. `labels` has the values of the counter's labels, in their order.
    pub fn count<const N: usize>(&self, counter: Counter, labels: [&str; N]) {
        self.add(counter, labels, 1);
    }

    pub fn add<const N: usize>(&self, counter: Counter, labels: [&str; N], times: u64) {
        let labels = labels.map(str::to_owned).to_vec();
        let mut counts = self.counts.locked();
        let count = counts.entry((counter, labels)).or_default();
        *count = count.saturating_add(times);
    }

    /// Counts an event from processing gateway reports.
    pub fn feedback(&self, event: Event) {
        self.add(Counter::Feedback, [event.label()], 1);
    }

    /// Sets the reason of the persisted condition. `None` if no evidence is persisted.
    pub fn condition(&self, reason: Option<Reason>) {
        *self.condition.locked() = reason;
    }

    pub fn set_config(&self, config_gauges: ConfigGauges) {
        *self.config_gauges.locked() = config_gauges;
    }

    /// Records that the loaded configuration was current at `at`.
    pub fn confirm_config(&self, at: Instant) {
        *self.config_confirmed.locked() = at;
    }

    pub fn set_isolation(&self, isolation: Isolation) {
        *self.isolation.locked() = isolation;
    }

    /// Counts a request.
    pub fn request(&self, code: u16) {
        self.add(Counter::Requests, [&code.to_string()], 1);
    }

    /// Counts a rejected connection.
    pub fn connection(&self, refused: LimitExceeded) {
        self.add(Counter::Connections, [refused.as_str()], 1);
    }

    pub fn set_swim_members(&self, members: usize) {
        self.swim_members.store(members, Ordering::Relaxed);
    }

    /// Drops the counters of removed peers, so that memory does not grow as the mesh changes.
    pub fn keep_peers(&self, is_peer: impl Fn(&str) -> bool) {
        self.counts.locked().retain(|(counter, labels), _| {
            !matches!(counter, Counter::Polls | Counter::RejectedRows)
                || labels.first().is_some_and(|peer| is_peer(peer))
        });
    }

    /// Drops the counters of removed providers.
    pub fn keep_providers(&self, is_provider: impl Fn(&str) -> bool) {
        self.counts.locked().retain(|(counter, labels), _| {
            !matches!(counter, Counter::Scrapes | Counter::Withheld)
                || labels.first().is_some_and(|provider| is_provider(provider))
        });
    }

    pub(super) fn set_ranking(&self, ranking: Arc<[RankedProvider]>) {
        *self.ranking.locked() = ranking;
    }

    /// Renders all metrics in the Prometheus text format.
    pub fn text(&self, held: ConnectionCounts, peers: usize) -> String {
        let config = *self.config_gauges.locked();
        let mut text = String::new();
        let [mode, mesh, site] = &self.info;
        let version = env!("CARGO_PKG_VERSION");
        gauge(&mut text, INFO).sample(
            &[mode.as_str(), mesh, site, config.trust.as_str(), version],
            1,
        );
        gauge(&mut text, CONNECTIONS)
            .sample(&["foreign_handshake"], held.foreign)
            .sample(&["own_handshake"], held.own)
            .sample(&["peer"], held.peers)
            .sample(&["local"], held.local);
        gauge(&mut text, PEERS).value(peers);
        gauge(&mut text, SWIM_MEMBERS).value(self.swim_members.load(Ordering::Relaxed));
        gauge(&mut text, EXPIRY).value(config.not_after);
        let mut lifetime = gauge(&mut text, LIFETIME);
        if let Some(seconds) = config.lifetime {
            lifetime.value(seconds);
        }
        let mut admitted = gauge(&mut text, ADMITTED);
        if let Some(accepted) = config.accepted {
            admitted.value(u8::from(accepted));
        }
        gauge(&mut text, TAKEN_UP).value(u8::from(config.reloaded));
        gauge(&mut text, CONFIG_AGE).value(self.config_confirmed.locked().elapsed().as_secs());

        let isolation = self.isolation.locked();
        let mut unreachable = gauge(&mut text, UNREACHABLE);
        for (peer, is_unreachable) in &isolation.unreachable {
            unreachable.sample(&[peer.as_str()], u8::from(*is_unreachable));
        }
        gauge(&mut text, DUPLICATE).value(u8::from(isolation.has_duplicate));
        drop(isolation);

        // Without persisted evidence there is no condition, so omit the series instead of reporting zeros.
        let mut condition = gauge(&mut text, CONDITION);
        if let Some(current) = *self.condition.locked() {
            for reason in Reason::ALL {
                condition.sample(&[reason.label()], u8::from(reason == current));
            }
        }

        let ranking = Arc::clone(&self.ranking.locked());
        let mut load = |family, value: fn(&RankedProvider) -> Option<f64>| {
            let mut samples = gauge(&mut text, family);
            for ranked in ranking.iter() {
                if let Some(value) = value(ranked) {
                    samples.sample(&[ranked.provider.as_str(), ranked.site.as_str()], value);
                }
            }
        };
        load(QUEUE_DEPTH, |ranked| ranked.queue_depth);
        load(KV_CACHE, |ranked| ranked.kv_cache_pressure);
        load(READY, |ranked| ranked.ready);
        load(WEIGHT, |ranked| Some(ranked.agent_weight.into()));

        let counts = self.counts.locked();
        for (counter, family) in Counter::ALL {
            let mut samples = Samples::begin(&mut text, *family, FamilyKind::Counter);
            let of = counts.range((*counter, Vec::new())..);
            for ((_, labels), count) in of.take_while(|((of, _), _)| of == counter) {
                samples.sample(labels, count);
            }
        }
        text
    }
}

/// Writes the samples of one family.
struct Samples<'a> {
    text: &'a mut String,
    family: Family,
}

fn gauge(text: &mut String, family: Family) -> Samples<'_> {
    Samples::begin(text, family, FamilyKind::Gauge)
}

impl<'a> Samples<'a> {
    /// Writes the `HELP` and `TYPE` lines.
    fn begin(text: &'a mut String, family: Family, kind: FamilyKind) -> Self {
        let (Family { name, help, .. }, kind) = (family, kind.as_str());
        let _ = write!(text, "# HELP {name} {help}\n# TYPE {name} {kind}\n");
        Self { text, family }
    }

    fn value(&mut self, value: impl Display) {
        let _ = writeln!(self.text, "{} {value}", self.family.name);
    }

    /// Label values are validated names or constants, and need no escaping.
    fn sample(&mut self, labels: &[impl Display], value: impl Display) -> &mut Self {
        self.text.push_str(self.family.name);
        for (n, (name, label)) in self.family.labels.iter().zip(labels).enumerate() {
            let before = if n == 0 { '{' } else { ',' };
            let _ = write!(self.text, "{before}{name}=\"{label}\"");
        }
        let end = if labels.is_empty() { "" } else { "}" };
        let _ = writeln!(self.text, "{end} {value}");
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counters_are_grouped_by_family_and_removed_peers_are_pruned() {
        let metrics = Metrics::new("prod", "atlas", "poll");
        metrics.count(Counter::Polls, ["borealis", "success"]);
        metrics.count(Counter::Polls, ["gone", "timeout"]);
        metrics.feedback(Event::Unauthorized);
        metrics.keep_peers(|peer| peer == "borealis");
        let before = metrics.text(ConnectionCounts::default(), 0);
        assert!(!before.contains("grid_gateway_ingest_condition{"));
        metrics.condition(Some(Reason::Rejected));
        let text = metrics.text(ConnectionCounts::default(), 0);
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
        assert_eq!(reader.flaws.total(), 0);
    }
}
