//! A provider's signals and score as they travel between sites. Ages replace timestamps, which cancels clock skew.

use serde::{Deserialize, Serialize};

use crate::signals::EpochMs;
use crate::signals::measure::{Load, Measured, Signals};
use crate::signals::observation::Observation;
use crate::signals::score::{Score, Scored};
use crate::types::{NodeName, ProviderName};

/// Milliseconds between a measurement and its publication.
type Age = u32;

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct Sample {
    pub provider: ProviderName,
    queue_depth: Option<(Load, Age)>,
    kv_cache_pressure: Option<(Load, Age)>,
    ready: Option<(Load, Age)>,
    score: Option<(Score, Option<Age>)>,
}

impl Sample {
    pub fn new(observation: &Observation, now: EpochMs) -> Self {
        let age = |stamp: EpochMs| Age::try_from(stamp.age_at(now)).unwrap_or(Age::MAX);
        let signal = |measured: Measured| (measured.value, age(measured.stamp));
        Self {
            provider: observation.provider.clone(),
            queue_depth: observation.signals.queue_depth.map(signal),
            kv_cache_pressure: observation.signals.kv_cache_pressure.map(signal),
            ready: observation.signals.ready.map(signal),
            score: observation
                .scored
                .map(|scored| (scored.score, scored.stamp.map(age))),
        }
    }

    /// `published` is the time of publication by the local clock.
    pub fn observation(&self, site: &NodeName, published: EpochMs) -> Observation {
        let stamp = |age: Age| published.before(age.into());
        let signal = |(value, age)| Measured {
            value,
            stamp: stamp(age),
        };
        Observation {
            site: site.clone(),
            provider: self.provider.clone(),
            signals: Signals {
                queue_depth: self.queue_depth.map(signal),
                kv_cache_pressure: self.kv_cache_pressure.map(signal),
                ready: self.ready.map(signal),
            },
            scored: self.score.map(|(score, age)| Scored {
                score,
                stamp: age.map(stamp),
            }),
        }
    }

    /// An upper bound on the encoded size. It ignores the values, so a provider stays in the same record.
    pub fn max_bytes(&self) -> usize {
        self.provider.as_str().len() + 59
    }

    pub fn is_in_range(&self) -> bool {
        let mut ratios = self.kv_cache_pressure.iter().chain(&self.ready);
        ratios.all(|(value, _)| value.get() <= 1.0)
    }
}
