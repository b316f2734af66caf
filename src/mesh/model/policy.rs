//! The settings that control how a new version of a service reaches its machines.

use std::collections::BTreeMap;
use std::num::NonZeroUsize;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::types::{Command, ServiceName};

/// The policies of the services that declare `rollout` or `migrate`.
pub type DeployPolicies = BTreeMap<ServiceName, DeployPolicy>;

/// A service's `rollout` and `migrate` settings.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeployPolicy {
    /// The wave sizes. The last one repeats. Empty without `rollout`.
    pub waves: Vec<WaveSize>,
    /// Runs on one machine before any machine activates a new version.
    pub migrate: Option<Command>,
    /// The timeout of `migrate`.
    pub migrate_timeout: Duration,
    /// How long each wave is watched.
    pub(crate) soak: Option<Duration>,
}

impl Default for DeployPolicy {
    fn default() -> Self {
        Self {
            waves: Vec::new(),
            migrate: None,
            soak: None,
            migrate_timeout: Duration::from_secs(600),
        }
    }
}

/// The size of one wave.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum WaveSize {
    /// A number of machines.
    Machines(NonZeroUsize),
    /// A percentage of the service's machines, rounded up.
    Percent(NonZeroUsize),
}

impl WaveSize {
    fn of(self, total: usize) -> usize {
        match self {
            Self::Machines(count) => count.get(),
            Self::Percent(percent) => total.saturating_mul(percent.get()).div_ceil(100).max(1),
        }
    }
}

impl DeployPolicy {
    /// The number of machines that complete the current wave, when `updated` of `total` have the new version.
    pub(crate) fn left_in_wave(&self, updated: usize, total: usize) -> usize {
        let repeated = self.waves.last().into_iter().cycle();
        let mut end = 0_usize;
        for size in self.waves.iter().chain(repeated) {
            end = end.saturating_add(size.of(total));
            if end > updated {
                return end - updated;
            }
        }
        total
    }
}
