//! Scores: a provider's spare capacity, from 0 (full) to 1 (idle).
//!
//! A missing or stale load signal gives 0.5, because zero would be read as idle or full. The score is multiplied by
//! the provider's readiness, which defaults to 1. Poll mode has no scores: the gateway ranks providers itself.

use serde::{Deserialize, Serialize};

use super::clock::EpochMs;
use super::contract::Scale;
use super::measure::{Measured, STALE_MS, Signals};
use crate::types::Strategy;

/// A score, from 0 to 1, in steps of a thousandth.
#[derive(
    Debug, Clone, Copy, PartialEq, PartialOrd, Serialize, Deserialize, schemars::JsonSchema,
)]
#[serde(try_from = "f64", into = "f64")]
pub struct Score(#[schemars(range(min = 0.0, max = 1.0))] f64);

/// The number is not a valid [`Score`].
#[derive(Debug, Clone, Copy, PartialEq, thiserror::Error)]
#[error("score must be between 0 and 1, got {0}")]
pub struct ScoreError(f64);

impl Score {
    /// The score of a provider whose load is unknown.
    pub const NEUTRAL: Self = Self(0.5);

    /// Validates a score and rounds it to the nearest thousandth.
    pub fn new(value: f64) -> Result<Self, ScoreError> {
        if Scale::Part.holds(value) {
            // Rounding keeps floating-point noise from changing the overlay file.
            Ok(Self((value * 1000.0).round() / 1000.0 + 0.0))
        } else {
            Err(ScoreError(value))
        }
    }

    pub fn get(self) -> f64 {
        self.0
    }
}

impl TryFrom<f64> for Score {
    type Error = ScoreError;
    fn try_from(value: f64) -> Result<Self, ScoreError> {
        Self::new(value)
    }
}

impl From<Score> for f64 {
    fn from(score: Score) -> f64 {
        score.0
    }
}

/// A score with the timestamp of its oldest input.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct Scored {
    /// The score.
    pub score: Score,
    /// The timestamp of the oldest signal used, if any signal was available.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stamp: Option<EpochMs>,
}

impl Scored {
    /// The score at `now`, which is neutral once an input is stale.
    pub fn at(&self, now: EpochMs) -> Score {
        match self.stamp {
            Some(stamp) if stamp.age_at(now) >= STALE_MS => Score::NEUTRAL,
            _ => self.score,
        }
    }
}

impl Strategy {
    /// Scores a provider. `None` if scoring is disabled.
    pub fn score(self, signals: &Signals, now: EpochMs) -> Option<Scored> {
        let fresh = |of: Option<Measured>| of.filter(|measured| measured.fresh(now).is_some());
        let (measured, full_at) = match self {
            Self::None => return None,
            Self::QueueDepth { capacity } => (fresh(signals.queue_depth), capacity.get()),
            Self::KvCachePressure => (fresh(signals.kv_cache_pressure), 1.0),
        };
        let ready = fresh(signals.ready);
        let free = match measured {
            Some(measured) => 1.0 - (measured.value.get() / full_at).clamp(0.0, 1.0),
            None => Score::NEUTRAL.get(),
        };
        let part = ready.map_or(1.0, |ready| ready.value.get().clamp(0.0, 1.0));
        let stamps = measured.into_iter().chain(ready).map(|used| used.stamp);
        Some(Scored {
            score: Score::new(free * part).unwrap_or(Score::NEUTRAL), // both are from 0 to 1
            stamp: stamps.min(),
        })
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::signals::measure::Load;
    use crate::types::{Capacity, Strategy};

    const NOW: EpochMs = EpochMs::new(1_700_000_000_000);

    fn measured(value: f64, age: i64) -> Option<Measured> {
        Some(Measured {
            value: Load::new(value).unwrap(),
            stamp: NOW.before(age),
        })
    }

    fn depth(capacity: f64) -> Strategy {
        Strategy::QueueDepth {
            capacity: Capacity::new(capacity).unwrap(),
        }
    }

    fn score(strategy: Strategy, signals: &Signals) -> f64 {
        strategy.score(signals, NOW).unwrap().score.get()
    }

    #[test]
    fn score_is_fraction_of_free_capacity() {
        let signals = Signals {
            queue_depth: measured(25.0, 0),
            kv_cache_pressure: measured(0.9, 0),
            ready: None,
        };
        assert_eq!(score(depth(100.0), &signals), 0.75);
        assert_eq!(score(depth(10.0), &signals), 0.0);
        assert_eq!(score(Strategy::KvCachePressure, &signals), 0.1);
        assert_eq!(Strategy::None.score(&signals, NOW), None);
    }

    #[test]
    fn missing_or_stale_signal_scores_neutral() {
        let missing = Signals::default();
        assert_eq!(score(depth(100.0), &missing), 0.5);
        assert_eq!(score(Strategy::KvCachePressure, &missing), 0.5);
        let stale = Signals {
            queue_depth: measured(0.0, 120_000),
            kv_cache_pressure: measured(1.0, 120_000),
            ready: measured(0.0, 120_000),
        };
        assert_eq!(score(depth(100.0), &stale), 0.5);
        assert_eq!(score(Strategy::KvCachePressure, &stale), 0.5);
        let edge = Signals {
            queue_depth: measured(0.0, 119_999),
            ..Signals::default()
        };
        assert_eq!(score(depth(100.0), &edge), 1.0);
    }

    #[test]
    fn stale_score_becomes_neutral() {
        let signals = Signals {
            kv_cache_pressure: measured(1.0, 10_000),
            ready: measured(1.0, 30_000),
            ..Signals::default()
        };
        let scored = Strategy::KvCachePressure.score(&signals, NOW).unwrap();
        assert_eq!(scored.stamp, Some(NOW.before(30_000)));
        assert_eq!(scored.at(NOW).get(), 0.0);
        let later = EpochMs::new(NOW.get() + 90_000);
        assert_eq!(scored.at(later), Score::NEUTRAL);
    }

    #[test]
    fn score_is_scaled_by_readiness() {
        let ready = |part: f64| Signals {
            queue_depth: measured(0.0, 0),
            ready: measured(part, 0),
            ..Signals::default()
        };
        assert_eq!(score(depth(10.0), &ready(0.0)), 0.0);
        assert_eq!(score(depth(10.0), &ready(0.5)), 0.5);
        assert_eq!(score(depth(10.0), &ready(1.0)), 1.0);
    }

    #[test]
    fn capacity_must_be_positive_and_finite() {
        for invalid in [0.0, -1.0, f64::NAN, f64::INFINITY] {
            assert!(Capacity::new(invalid).is_err(), "{invalid}");
        }
        let read = serde_json::from_str::<Strategy>(r#"{"by":"queue-depth","capacity":0}"#);
        assert!(read.is_err());
        let read = serde_json::from_str::<Strategy>(r#"{"by":"queue-depth","capacity":8}"#);
        assert_eq!(read.unwrap(), depth(8.0));
        assert!(Score::new(1.001).is_err());
    }

    proptest! {
        #[test]
        fn more_load_never_scores_better(
            capacity in 1e-6f64..1e12, one in 0.0f64..1e12, more in 0.0f64..1e12, tiny in any::<bool>()
        ) {
            let one = if tiny { one / 1e15 } else { one };
            let of = |value| Signals { queue_depth: measured(value, 0), ..Signals::default() };
            let (less, greater) = (score(depth(capacity), &of(one)), score(depth(capacity), &of(one + more)));
            prop_assert!(greater <= less);
            prop_assert!((0.0..=1.0).contains(&less) && (0.0..=1.0).contains(&greater));
        }
    }
}
