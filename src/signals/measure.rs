//! Derives a provider's signals (queue depth, KV-cache pressure, readiness) from its rows.
//!
//! Each signal has a list of source metrics: those mapped in the declaration, then the built-in ones. The first metric
//! with a row is used. If it has several rows, such as one per queue, depths are summed, pressure is the maximum and
//! readiness the minimum; `catalog` has the exceptions. The signal gets the timestamp of the oldest row.
//!
//! Out-of-range values are ignored. A missing signal is treated as neutral, never as zero.

use serde::{Deserialize, Serialize};

use super::catalog;
use super::clock::EpochMs;
use super::contract::Scale;
use super::row::Row;
use crate::types::{MetricName, Signal};

/// The age at which a signal becomes stale, equal to the time to live of a row.
pub const STALE_MS: u64 = super::reading::TTL_MS;

/// A number that is finite and not negative.
#[derive(
    Debug, Clone, Copy, PartialEq, PartialOrd, Serialize, Deserialize, schemars::JsonSchema,
)]
#[serde(try_from = "f64", into = "f64")]
pub struct Load(#[schemars(range(min = 0.0))] f64);

/// The number is not a valid [`Load`].
#[derive(Debug, Clone, Copy, PartialEq, thiserror::Error)]
#[error("load must be finite and non-negative, got {0}")]
pub struct LoadError(f64);

impl Load {
    /// Validates a load value.
    pub fn new(value: f64) -> Result<Self, LoadError> {
        if Scale::Amount.holds(value) {
            Ok(Self(value + 0.0)) // normalizes -0.0
        } else {
            Err(LoadError(value))
        }
    }

    /// The number.
    pub fn get(self) -> f64 {
        self.0
    }
}

impl TryFrom<f64> for Load {
    type Error = LoadError;
    fn try_from(value: f64) -> Result<Self, LoadError> {
        Self::new(value)
    }
}

impl From<Load> for f64 {
    fn from(load: Load) -> f64 {
        load.0
    }
}

impl Signal {
    /// The signal's valid range.
    pub fn scale(self) -> Scale {
        if self.is_part() {
            Scale::Part
        } else {
            Scale::Amount
        }
    }

    /// Combines the series of the metric `name`.
    fn combine<'a>(self, name: &str, rows: impl Iterator<Item = &'a Row>) -> f64 {
        match self {
            Self::QueueDepth => catalog::queue_depth(name, rows),
            Self::KvCachePressure => rows.map(|row| row.value).fold(0.0, f64::max),
            Self::Ready => rows.map(|row| row.value).fold(1.0, f64::min),
        }
    }
}

/// The source metrics of a provider's signals.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Mapping {
    declared: Vec<(Signal, MetricName)>,
}

impl Mapping {
    /// Creates a mapping in which `declared` takes precedence over the built-in metrics.
    pub fn with(declared: impl IntoIterator<Item = (Signal, MetricName)>) -> Self {
        Self {
            declared: declared.into_iter().collect(),
        }
    }

    /// Derives signals from the rows of one provider at one site.
    pub fn measure<'a>(&self, rows: impl Iterator<Item = &'a Row> + Clone) -> Signals {
        let of = |signal| self.measured(signal, rows.clone());
        Signals {
            queue_depth: of(Signal::QueueDepth),
            kv_cache_pressure: of(Signal::KvCachePressure),
            ready: of(Signal::Ready),
        }
    }

    /// The source metrics of a signal. A site's summary comes first, because its other rows may be truncated.
    pub(super) fn sources(&self, signal: Signal) -> impl Iterator<Item = &str> {
        let declared = self.declared.iter().filter(move |(of, _)| *of == signal);
        let summary: Option<&str> = catalog::summary(signal);
        summary
            .into_iter()
            .chain(declared.map(|(_, name)| name.as_str()))
            .chain(catalog::sources(signal))
    }

    fn measured<'a>(
        &self,
        signal: Signal,
        rows: impl Iterator<Item = &'a Row> + Clone,
    ) -> Option<Measured> {
        self.sources(signal).find_map(|name| {
            let matching = rows.clone().filter(|row| row.name.as_str() == name);
            let usable = matching.filter(|row| signal.scale().holds(row.value));
            let stamp = usable.clone().map(|row| row.stamp).min()?;
            let mut value = signal.combine(name, usable);
            // Without endpoints the average is frozen, and requests wait in flow control instead.
            if signal == Signal::QueueDepth
                && catalog::EPP_AVERAGE_QUEUE.contains(&name)
                && catalog::total(catalog::EPP_ENDPOINTS, rows.clone()) == Some(0.0)
                && let Some(held) = catalog::total(catalog::EPP_HELD, rows.clone())
            {
                value = value.max(held);
            }
            let value = Load::new(value).ok()?;
            Some(Measured { value, stamp })
        })
    }
}

/// A signal's value and timestamp.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct Measured {
    /// The value.
    pub value: Load,
    /// The time of measurement, by the local clock.
    pub stamp: EpochMs,
}

impl Measured {
    /// The value, or `None` if it is stale.
    pub fn fresh(&self, now: EpochMs) -> Option<Load> {
        (self.stamp.age_at(now) < STALE_MS).then_some(self.value)
    }
}

/// The signals of one provider at one site. A missing signal is treated as neutral.
#[derive(Debug, Clone, Copy, PartialEq, Default, Serialize, Deserialize, schemars::JsonSchema)]
pub struct Signals {
    /// Number of waiting requests or messages.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub queue_depth: Option<Measured>,
    /// Fraction of the KV cache in use.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kv_cache_pressure: Option<Measured>,
    /// Fraction of the provider that is ready.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ready: Option<Measured>,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::signals::sample::row;

    fn of(rows: &[(&str, f64, i64)]) -> Signals {
        with(&Mapping::default(), rows)
    }

    fn with(mapping: &Mapping, rows: &[(&str, f64, i64)]) -> Signals {
        let rows: Vec<Row> = rows
            .iter()
            .map(|(name, value, stamp)| row("atlas", "pool", name, *value, *stamp))
            .collect();
        mapping.measure(rows.iter())
    }

    fn value(measured: Option<Measured>) -> Option<f64> {
        measured.map(|measured| measured.value.get())
    }

    #[test]
    fn signals_use_contract_metrics_in_priority_order() {
        let signals = of(&[
            ("llm_d_epp_flow_control_queue_size", 9.0, 1),
            ("inference_pool_average_queue_size", 2.0, 2),
            ("inference_pool_average_kv_cache_utilization", 0.5, 3),
            ("grid_provider_ready", 1.0, 4),
        ]);
        assert_eq!(value(signals.queue_depth), Some(2.0));
        assert_eq!(value(signals.kv_cache_pressure), Some(0.5));
        assert_eq!(value(signals.ready), Some(1.0));
        let signals = of(&[("llm_d_epp_flow_control_queue_size", 9.0, 1)]);
        assert_eq!(value(signals.queue_depth), Some(9.0));
        assert_eq!(signals.ready, None);
    }

    #[test]
    fn rows_aggregate_into_one_signal_with_oldest_timestamp() {
        let signals = of(&[
            ("inference_pool_average_queue_size", 2.0, 30),
            ("inference_pool_average_queue_size", 3.0, 10),
            ("llm_d_epp_average_kv_cache_utilization", 0.25, 1),
            ("llm_d_epp_average_kv_cache_utilization", 0.75, 1),
            ("grid_provider_ready", 1.0, 1),
            ("grid_provider_ready", 0.0, 1),
        ]);
        let depth = signals.queue_depth.unwrap();
        assert_eq!((depth.value.get(), depth.stamp.get()), (5.0, 10));
        assert_eq!(value(signals.kv_cache_pressure), Some(0.75));
        assert_eq!(value(signals.ready), Some(0.0));
    }

    #[test]
    fn out_of_range_value_is_missing_rather_than_zero() {
        let signals = of(&[
            ("inference_pool_average_queue_size", -1.0, 1),
            ("llm_d_epp_average_kv_cache_utilization", 75.0, 1),
            ("grid_provider_ready", f64::NAN, 1),
        ]);
        assert_eq!(signals, Signals::default());
        let signals = of(&[
            ("inference_pool_average_queue_size", f64::MAX, 1),
            ("inference_pool_average_queue_size", f64::MAX, 1),
        ]);
        assert_eq!(signals.queue_depth, None);
    }

    #[test]
    fn declared_metric_overrides_contract_metric_and_is_accepted_from_peers() {
        let name = MetricName::new("rabbitmq_queue_messages").unwrap();
        let mapping = Mapping::with([(Signal::QueueDepth, name)]);
        let signals = with(
            &mapping,
            &[
                ("inference_pool_average_queue_size", 2.0, 2),
                ("rabbitmq_queue_messages", 40.0, 2),
                ("rabbitmq_queue_messages", 2.0, 2),
            ],
        );
        assert_eq!(value(signals.queue_depth), Some(42.0));
        let without = with(&mapping, &[("inference_pool_average_queue_size", 2.0, 2)]);
        assert_eq!(value(without.queue_depth), Some(2.0));
    }

    #[test]
    fn load_must_be_finite_and_non_negative() {
        assert_eq!(Load::new(-0.0).unwrap().get().to_bits(), 0);
        for invalid in [-1.0, f64::NAN, f64::INFINITY] {
            assert!(Load::new(invalid).is_err());
        }
        assert!(serde_json::from_str::<Load>("-1").is_err());
        assert!(serde_json::from_str::<Load>("null").is_err());
        assert_eq!(
            serde_json::to_string(&Load::new(2.5).unwrap()).unwrap(),
            "2.5"
        );
    }
}
