//! Ranks the providers in an overlay. The result depends only on the overlay, so it is the same in both modes.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use serde::Serialize;

use super::observation::Watch;
use super::overlay::{OverlayFile, OverlaySignals, SignalState};
use super::providers::ProvidersFile;
use super::score::Score;
use super::weights::Congestion;
use crate::types::{NodeName, ProviderName, RoutingPolicy, Strategy};

/// The fraction of the queue's capacity above which a provider is saturated.
const MAX_QUEUE_FILL: f64 = 0.85;
/// The same for the KV cache.
const MAX_KV_CACHE_PRESSURE: f64 = 0.90;

/// The depth at which a queue without a declared capacity counts as half full.
const HALF_FULL_DEPTH: f64 = 10.0;

/// A provider at a site.
pub(crate) type Placement = (NodeName, ProviderName);

/// A provider's ability to take new work, best first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Availability {
    /// Recent readings show no overload.
    Available,
    /// There are no recent readings.
    Unknown,
    /// The queue or the KV cache is nearly full.
    Saturated,
    /// The provider reports that it cannot serve.
    NotReady,
}

/// The reason that a provider has no recent readings.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum UnknownReason {
    /// The provider's site has announced its departure.
    SiteDeparted,
    /// SWIM has declared the provider's site down.
    SiteFailed,
    /// The provider's metrics endpoint refuses connections.
    ConnectionRefused,
    /// The scrapes fail for another reason.
    ScrapeFailed,
    /// The readings are too old.
    Stale,
    /// The provider's site reports no load for the provider.
    NoSignal,
    /// Nothing about the provider has arrived from its site.
    NoReport,
}

/// The groups of the ranking, best first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Group {
    Available,
    Unknown,
    Saturated,
    /// Probably dead. The provider stays a candidate, because only its exporter or its site's daemon may have stopped.
    Unreachable,
    Draining,
    NotReady,
}

/// The distance from the ranking site, nearest first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Tier {
    SameSite,
    SameZone,
    SameRegion,
    CrossRegion,
    Unknown,
}

/// The load of a provider at a site. Missing and stale signals are omitted.
#[derive(Debug, Clone, PartialEq, Serialize, schemars::JsonSchema)]
pub(crate) struct RankedProvider {
    /// The position in the ranking, starting at 1.
    pub rank: usize,
    /// The site.
    pub site: NodeName,
    /// The provider.
    pub provider: ProviderName,
    /// The ability to take new work.
    pub state: Availability,
    /// The reason for the state `unknown`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reason: Option<UnknownReason>,
    /// The error of the last scrape, if the provider is at the queried site.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub scrape_error: Option<String>,
    /// Whether the provider must get no new sessions.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub draining: bool,
    /// Spare capacity in percent: 50 if the load is unknown, and 0 only if the provider is not ready.
    pub weight: u8,
    /// Number of waiting requests or messages.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub queue_depth: Option<f64>,
    /// Fraction of the KV cache in use.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub kv_cache_pressure: Option<f64>,
    /// Fraction of the provider that is ready.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ready: Option<f64>,
    /// Age of the oldest signal in milliseconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub age_ms: Option<u64>,
    /// The damped weight for load balancers, which only the daemon can set, because it needs past readings.
    #[serde(skip)]
    pub agent_weight: u8,
    #[serde(skip)]
    pub(super) congestion: Option<Congestion>,
    #[serde(skip)]
    pub tier: Tier,
    #[serde(skip)]
    is_unavailable: bool,
    #[serde(skip)]
    score: f64,
    /// The fill of the queue or the KV cache, whichever is higher. Unlike the score, it distinguishes overfull queues.
    #[serde(skip)]
    fill: f64,
}

impl RankedProvider {
    pub(super) fn group(&self) -> Group {
        use UnknownReason::{ConnectionRefused, SiteDeparted, SiteFailed};
        match (self.state, self.reason) {
            (Availability::NotReady, _) => Group::NotReady,
            _ if self.draining => Group::Draining,
            (_, Some(ConnectionRefused | SiteDeparted | SiteFailed)) => Group::Unreachable,
            _ if self.is_unavailable => Group::Unreachable,
            (Availability::Saturated, _) => Group::Saturated,
            (Availability::Unknown, _) => Group::Unknown,
            (Availability::Available, _) => Group::Available,
        }
    }

    fn compare(&self, other: &Self, policy: RoutingPolicy) -> Ordering {
        let (nearer, idler) = (
            self.tier.cmp(&other.tier),
            other.score.total_cmp(&self.score),
        );
        let within_group = match (self.group(), policy) {
            // The first candidate gets every request, so the nearest queue would grow without limit.
            (Group::Saturated, _) => self.fill.total_cmp(&other.fill).then(nearer),
            (_, RoutingPolicy::GeographyFirst) => nearer.then(idler),
            (_, RoutingPolicy::ScoreFirst) => idler.then(nearer),
        };
        self.group().cmp(&other.group()).then(within_group)
    }

    fn add_conditions(&mut self, file: &OverlayFile, config: &ProvidersFile, has_row: bool) {
        let conditions = &file.conditions;
        let flags = conditions.flags_of(&self.site, &self.provider);
        self.draining = flags.draining || config.is_draining(&self.site, &self.provider);
        if self.state != Availability::Unknown {
            return;
        }
        self.is_unavailable = flags.unavailable;
        if self.site == file.overlay.site {
            self.scrape_error = conditions.scrape_errors.get(&self.provider).cloned();
        }
        self.reason = Some(if conditions.departed.contains(&self.site) {
            UnknownReason::SiteDeparted
        } else if conditions.failed.contains(&self.site) {
            UnknownReason::SiteFailed
        } else if flags.refused {
            UnknownReason::ConnectionRefused
        } else if flags.scrape_failed {
            UnknownReason::ScrapeFailed
        } else if self.age_ms.is_some() {
            UnknownReason::Stale
        } else if has_row || self.scrape_error.is_some() {
            UnknownReason::NoSignal
        } else {
            UnknownReason::NoReport
        });
    }
}

/// Ranks the providers that are in `file`, declared in `config` or `expected`, best first.
pub(crate) fn rank(
    file: &OverlayFile,
    watches: &BTreeMap<ProviderName, Watch>,
    config: &ProvidersFile,
    expected: impl Iterator<Item = Placement>,
) -> Vec<RankedProvider> {
    let declared = config.backends.iter().flat_map(|backend| {
        backend
            .sites
            .iter()
            .map(|site| (site.clone(), backend.provider.clone()))
    });
    let mut all: BTreeMap<_, _> = declared.chain(expected).map(|key| (key, None)).collect();
    for row in &file.overlay.rows {
        all.insert((row.site.clone(), row.provider.clone()), Some(row.signals));
    }
    let assessed = all.into_iter().map(|((site, provider), signals)| {
        let strategy = watches.get(&provider).map(|watch| watch.strategy);
        let tier = tier(config, &file.overlay.site, &site);
        let mut ranked = assess(
            (site, provider),
            signals,
            strategy.unwrap_or_default(),
            tier,
        );
        ranked.add_conditions(file, config, signals.is_some());
        ranked
    });
    let mut ranking: Vec<_> = assessed.collect();
    ranking.sort_by(|a, b| a.compare(b, config.routing.policy));
    for (rank, provider) in (1..).zip(&mut ranking) {
        provider.rank = rank;
    }
    ranking
}

fn tier(config: &ProvidersFile, local: &NodeName, site: &NodeName) -> Tier {
    if local == site {
        return Tier::SameSite;
    }
    let (Some(a), Some(b)) = (config.locations.get(local), config.locations.get(site)) else {
        return Tier::Unknown;
    };
    match (&a.region, &b.region) {
        _ if a == b && a.zone.is_some() => Tier::SameZone,
        (Some(a), Some(b)) if a == b => Tier::SameRegion,
        (Some(_), Some(_)) => Tier::CrossRegion,
        _ => Tier::Unknown,
    }
}

fn assess(
    (site, provider): Placement,
    signals: Option<OverlaySignals>,
    strategy: Strategy,
    tier: Tier,
) -> RankedProvider {
    let states = signals.map_or([SignalState::Missing; 3], |signals| {
        [
            signals.queue_depth,
            signals.kv_cache_pressure,
            signals.ready,
        ]
    });
    let samples = states.map(|state| match state {
        SignalState::Fresh { value, age_ms } => Some((value.get(), age_ms)),
        SignalState::Stale { .. } | SignalState::Missing => None,
    });
    let values = samples.map(|sample| sample.map(|(value, _)| value));
    let [queue_sample, cache_sample, _] = samples;
    let ages = states.iter().filter_map(|state| match state {
        SignalState::Fresh { age_ms, .. } | SignalState::Stale { age_ms } => Some(*age_ms),
        SignalState::Missing => None,
    });
    let [queue_depth, kv_cache_pressure, ready] = values;
    let queue_fill = queue_depth.map(|depth| match strategy {
        Strategy::QueueDepth { capacity } => depth / capacity.get(),
        Strategy::KvCachePressure | Strategy::None => depth / (depth + HALF_FULL_DEPTH),
    });
    let fill = queue_fill
        .into_iter()
        .chain(kv_cache_pressure)
        .reduce(f64::max);
    let load = match strategy {
        Strategy::QueueDepth { .. } => queue_fill,
        Strategy::KvCachePressure => kv_cache_pressure,
        Strategy::None => fill,
    };
    let state = if ready == Some(0.0) {
        Availability::NotReady
    } else if queue_fill > Some(MAX_QUEUE_FILL) || kv_cache_pressure > Some(MAX_KV_CACHE_PRESSURE) {
        Availability::Saturated
    } else if values == [None; 3] {
        Availability::Unknown
    } else {
        Availability::Available
    };
    let score =
        load.map_or(Score::NEUTRAL.get(), |load| 1.0 - load.min(1.0)) * ready.unwrap_or(1.0);
    RankedProvider {
        rank: 0,
        site,
        provider,
        state,
        reason: None,
        scrape_error: None,
        draining: false,
        is_unavailable: false,
        weight: if state == Availability::NotReady {
            0
        } else {
            percent(score, 1.0)
        },
        queue_depth,
        kv_cache_pressure,
        ready,
        age_ms: ages.max(),
        agent_weight: 0,
        congestion: Congestion::new(strategy, queue_sample, cache_sample),
        tier,
        score,
        fill: fill.unwrap_or_default(),
    }
}

/// At least 1, because 0 means that the provider is not ready.
#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "the value is clamped"
)]
pub(super) fn percent(score: f64, minimum: f64) -> u8 {
    (score * 100.0).round().clamp(minimum, 100.0) as u8
}
