//! Ranks the providers in an overlay. The result depends only on their signals, so it is the same in both modes.

use std::collections::BTreeMap;

use serde::Serialize;

use super::observation::Watch;
use super::overlay::{Overlay, OverlaySignals, SignalState};
use super::providers::ProvidersFile;
use super::score::{Score, Strategy};
use super::weights::Congestion;
use crate::types::{NodeName, ProviderName, RoutingPolicy};

/// The fraction of the queue's capacity above which a provider is saturated.
const MAX_QUEUE_FILL: f64 = 0.85;
/// The same for the KV cache.
const MAX_KV_CACHE_PRESSURE: f64 = 0.90;

/// The queue depth that halves the score of a provider without a scoring strategy.
const HALF_SCORE_DEPTH: f64 = 10.0;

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
    score: f64,
}

/// Ranks the providers that are in `overlay`, declared in `config` or `expected`, best first.
pub(crate) fn rank(
    overlay: &Overlay,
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
    for row in &overlay.rows {
        all.insert((row.site.clone(), row.provider.clone()), Some(row.signals));
    }
    let assessed = all.into_iter().map(|((site, provider), signals)| {
        let strategy = watches.get(&provider).map(|watch| watch.strategy);
        let tier = tier(config, &overlay.site, &site);
        assess(
            (site, provider),
            signals,
            strategy.unwrap_or_default(),
            tier,
        )
    });
    let mut ranking: Vec<_> = assessed.collect();
    ranking.sort_by(|a, b| {
        let (nearer, idler) = (a.tier.cmp(&b.tier), b.score.total_cmp(&a.score));
        a.state.cmp(&b.state).then(match config.routing.policy {
            RoutingPolicy::GeographyFirst => nearer.then(idler),
            RoutingPolicy::ScoreFirst => idler.then(nearer),
        })
    });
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
    let (load, queue_fill) = match strategy {
        Strategy::QueueDepth { capacity } => {
            let fill = queue_depth.map(|depth| depth / capacity.get());
            (fill, fill)
        }
        Strategy::KvCachePressure => (kv_cache_pressure, None),
        Strategy::None => {
            let queue = queue_depth.map(|depth| depth / (depth + HALF_SCORE_DEPTH));
            (
                queue.into_iter().chain(kv_cache_pressure).reduce(f64::max),
                None,
            )
        }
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
