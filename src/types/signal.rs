//! Signal and scoring options shared by the declaration and the site daemon. The `signals` module computes the values.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Maximum number of metric mappings per provider.
pub const MAX_METRIC_MAPPINGS: usize = 16;

/// A measurement of a provider's load or readiness.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub enum Signal {
    /// Number of queued requests or messages.
    QueueDepth,
    /// Fraction of the KV cache in use, from 0 to 1.
    KvCachePressure,
    /// Fraction of the provider that is ready, from 0 to 1.
    Ready,
}

impl Signal {
    /// Whether values are fractions from 0 to 1 rather than counts.
    pub fn is_part(self) -> bool {
        match self {
            Self::QueueDepth => false,
            Self::KvCachePressure | Self::Ready => true,
        }
    }
}

/// The queue depth at which a provider is full. Must be finite and greater than 0.
#[derive(Debug, Clone, Copy, PartialEq, PartialOrd, Serialize, Deserialize, JsonSchema)]
#[serde(try_from = "f64", into = "f64")]
pub struct Capacity(#[schemars(extend("exclusiveMinimum" = 0))] f64);

/// An invalid capacity.
#[derive(Debug, Clone, Copy, PartialEq, thiserror::Error)]
#[error("a capacity must be finite and greater than 0, got {0}")]
pub struct CapacityError(f64);

impl Capacity {
    /// Validates a capacity.
    pub fn new(value: f64) -> Result<Self, CapacityError> {
        if value.is_finite() && value > 0.0 {
            Ok(Self(value))
        } else {
            Err(CapacityError(value))
        }
    }

    /// The number.
    pub fn get(self) -> f64 {
        self.0
    }
}

impl TryFrom<f64> for Capacity {
    type Error = CapacityError;
    fn try_from(value: f64) -> Result<Self, CapacityError> {
        Self::new(value)
    }
}

impl From<Capacity> for f64 {
    fn from(capacity: Capacity) -> f64 {
        capacity.0
    }
}

/// The method used to score a provider.
#[derive(Debug, Clone, Copy, PartialEq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", tag = "by")]
pub enum Strategy {
    /// The provider is not scored.
    #[default]
    None,
    /// Score by queue depth relative to capacity.
    QueueDepth {
        /// The queue depth at which the provider is full.
        capacity: Capacity,
    },
    /// Score by KV cache usage.
    KvCachePressure,
}
