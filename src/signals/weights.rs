//! Turns the providers' load into weights for load balancers.
//!
//! Several balancers act on the same sample, seconds after it was taken, so a weight that follows single samples
//! oscillates. A weight follows the provider's average congestion instead. A provider that receives more than its share
//! keeps a queue and loses weight until it no longer does, so the weights settle near the ratio of the capacities.
//!
//! Check changes to the constants with `benches/balancing`.

use std::collections::BTreeMap;
use std::time::Duration;

use super::clock::MonotonicMs;
use super::ranking::{Group, Placement, RankedProvider, percent};
use crate::types::{ProviderName, Strategy};

/// HAProxy rounds down, so this keeps a server in use if its configured weight is at least 10.
const MIN_WEIGHT: f64 = 10.0;
const MAX_WEIGHT: u8 = 100;

/// The number of samples that an average spans.
const WINDOW: f64 = 16.0;
/// An average starts with this many idle samples, so that the first real one does not dominate.
const INITIAL_SAMPLES: f64 = 4.0;

/// Limits how long one absurd sample affects the average.
const MAX_CONGESTION: f64 = 12.0;

/// A larger declared queue capacity is scaled down to this length.
const REFERENCE_CAPACITY: f64 = 100.0;

/// The time constant with which the average of a provider without readings becomes neutral.
const DECAY_MS: f64 = 120_000.0;

/// One sample of a provider's load, from 0 (no request waits) upwards.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Congestion {
    value: f64,
    age_ms: u64,
}

impl Congestion {
    /// Takes each signal's value and age. Prefers the queue, because a busy cache alone delays no request.
    pub fn new(
        strategy: Strategy,
        queue_depth: Option<(f64, u64)>,
        kv_cache_pressure: Option<(f64, u64)>,
    ) -> Option<Self> {
        let queue = |unit: f64| queue_depth.map(|(depth, age)| ((depth / unit).ln_1p(), age));
        let cache = kv_cache_pressure.map(|(pressure, age)| (pressure * pressure, age));
        let (value, age_ms) = match strategy {
            Strategy::QueueDepth { capacity } => {
                queue((capacity.get() / REFERENCE_CAPACITY).max(1.0))
            }
            Strategy::KvCachePressure => cache,
            Strategy::None => queue(1.0).or(cache),
        }?;
        Some(Self {
            value: value.min(MAX_CONGESTION),
            age_ms,
        })
    }
}

/// The exponential moving average of a provider's congestion.
#[derive(Debug)]
struct Average {
    value: f64,
    samples: f64,
    /// The time at which the last sample was added, and its age then.
    last: Option<(MonotonicMs, u64)>,
}

impl Default for Average {
    fn default() -> Self {
        Self {
            value: 0.0,
            samples: INITIAL_SAMPLES,
            last: None,
        }
    }
}

impl Average {
    /// Counts a sample once, although it stays in the overlay and its age varies with network delay.
    fn add(&mut self, sample: Congestion, scrape_interval: Duration, now: MonotonicMs) {
        let is_new = self.last.is_none_or(|(added, age_ms)| {
            let last_age_ms = age_ms.saturating_add(added.age_at(now));
            Duration::from_millis(last_age_ms.saturating_sub(sample.age_ms)) > scrape_interval / 2
        });
        if is_new {
            self.samples = (self.samples + 1.0).min(WINDOW);
            self.value += (sample.value - self.value) / self.samples;
            self.last = Some((now, sample.age_ms));
        }
    }
}

/// The load history of all providers.
#[derive(Debug, Default)]
pub(crate) struct LoadHistory {
    averages: BTreeMap<Placement, Average>,
    updated: Option<MonotonicMs>,
}

impl LoadHistory {
    /// Records the new samples in `ranking` and sets each `agent_weight`. Forgets providers that are not listed.
    pub fn weigh(
        &mut self,
        ranking: &mut [RankedProvider],
        scrape_interval: Duration,
        now: MonotonicMs,
    ) {
        let levels = self.update(ranking, scrape_interval, now);
        let usable = ranking.iter().zip(&levels);
        let lowest = usable
            .filter(|(ranked, _)| takes_work(ranked))
            .fold(MAX_CONGESTION, |lowest, (_, level)| lowest.min(*level));
        for (ranked, level) in ranking.iter_mut().zip(levels) {
            let share = ((1.0 + lowest) / (1.0 + level)).powi(2) * ranked.ready.unwrap_or(1.0);
            ranked.agent_weight = if takes_work(ranked) {
                percent(share, MIN_WEIGHT)
            } else {
                0
            };
        }
    }

    /// Returns the congestion of each provider in `ranking`.
    fn update(
        &mut self,
        ranking: &[RankedProvider],
        scrape_interval: Duration,
        now: MonotonicMs,
    ) -> Vec<f64> {
        let mut previous = std::mem::take(&mut self.averages);
        let mut neutral = Neutral::default();
        for ranked in ranking {
            if let Some(sample) = sample(ranked) {
                let key = placement(ranked);
                let mut average = previous.remove(&key).unwrap_or_default();
                average.add(sample, scrape_interval, now);
                neutral.add(&ranked.provider, average.value);
                self.averages.insert(key, average);
            }
        }
        let elapsed_ms = self.updated.replace(now).map_or(0, |at| at.age_at(now));
        let kept = (-f64::from(u32::try_from(elapsed_ms).unwrap_or(u32::MAX)) / DECAY_MS).exp();
        let mut levels = Vec::new();
        for ranked in ranking {
            let (key, target) = (placement(ranked), neutral.of(&ranked.provider));
            if let Some(mut average) = previous.remove(&key) {
                average.value = target + (average.value - target) * kept;
                self.averages.insert(key.clone(), average);
            }
            let average = self.averages.get(&key);
            levels.push(average.map_or(target, |average| average.value));
        }
        levels
    }
}

/// The weight of each provider in percent.
pub(crate) type WeightTable = BTreeMap<Placement, u8>;

pub(crate) fn weight_table(ranking: &[RankedProvider]) -> WeightTable {
    let entry = |ranked: &RankedProvider| (placement(ranked), ranked.agent_weight);
    ranking.iter().map(entry).collect()
}

/// A separate history for each service. Beside an idle service, all servers of a busy one would get the minimum weight.
#[derive(Debug, Default)]
pub(crate) struct ServiceHistories(BTreeMap<ProviderName, LoadHistory>);

impl ServiceHistories {
    /// Weighs each service as if `ranking` had no other.
    pub fn weigh(
        &mut self,
        ranking: &[RankedProvider],
        scrape_interval: Duration,
        now: MonotonicMs,
    ) -> BTreeMap<ProviderName, WeightTable> {
        let mut services: BTreeMap<ProviderName, Vec<RankedProvider>> = BTreeMap::new();
        for ranked in ranking {
            let servers = services.entry(ranked.provider.clone()).or_default();
            servers.push(ranked.clone());
        }
        self.0.retain(|service, _| services.contains_key(service));
        let mut tables = BTreeMap::new();
        for (service, mut servers) in services {
            let history = self.0.entry(service.clone()).or_default();
            history.weigh(&mut servers, scrape_interval, now);
            tables.insert(service, weight_table(&servers));
        }
        tables
    }
}

fn placement(ranked: &RankedProvider) -> Placement {
    (ranked.site.clone(), ranked.provider.clone())
}

fn takes_work(ranked: &RankedProvider) -> bool {
    !matches!(ranked.group(), Group::Draining | Group::NotReady)
}

/// The queue of a provider that takes no work says nothing about its capacity.
fn sample(ranked: &RankedProvider) -> Option<Congestion> {
    ranked.congestion.filter(|_| takes_work(ranked))
}

/// The congestion assumed without readings: the mean of the same service at other sites, or else of all providers.
#[derive(Default)]
struct Neutral<'a> {
    services: BTreeMap<&'a ProviderName, Mean>,
    all: Mean,
}

impl<'a> Neutral<'a> {
    fn add(&mut self, provider: &'a ProviderName, value: f64) {
        self.services.entry(provider).or_default().add(value);
        self.all.add(value);
    }

    fn of(&self, provider: &ProviderName) -> f64 {
        self.services.get(provider).unwrap_or(&self.all).value
    }
}

#[derive(Default)]
struct Mean {
    value: f64,
    count: f64,
}

impl Mean {
    fn add(&mut self, value: f64) {
        self.count += 1.0;
        self.value += (value - self.value) / self.count;
    }
}

/// The weight for a name that is not in the ranking: the mean of the positive `weights`.
pub(crate) fn neutral_weight(weights: impl Iterator<Item = u8>) -> u8 {
    let mut mean = Mean::default();
    for weight in weights.filter(|weight| *weight > 0) {
        mean.add(f64::from(weight) / 100.0);
    }
    if mean.count > 0.0 {
        percent(mean.value, MIN_WEIGHT)
    } else {
        MAX_WEIGHT
    }
}

#[cfg(test)]
mod tests;
