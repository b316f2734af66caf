//! Finds and logs the problems of a running SWIM session.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use crate::site::isolation::name_list;
use crate::types::{NodeName, SwimSettings};

/// The probe intervals that a peer has to join or restart before it is reported.
const GRACE_PROBES: u64 = 3;

#[derive(Debug, Clone, Default)]
pub struct SwimHealth {
    pub members: BTreeSet<NodeName>,
    /// The declared peers that have not been members for the grace period.
    pub unreached: BTreeSet<NodeName>,
    /// Whether another daemon runs under this site's name.
    pub has_duplicate: bool,
}

pub(super) struct HealthMonitor {
    settings: SwimSettings,
    missing_since: BTreeMap<NodeName, Instant>,
}

impl HealthMonitor {
    pub fn new(settings: SwimSettings) -> Self {
        Self {
            settings,
            missing_since: BTreeMap::new(),
        }
    }

    /// Updates `health`, and logs new problems.
    pub fn update<'a>(
        &mut self,
        health: &mut SwimHealth,
        missing: impl Iterator<Item = &'a NodeName>,
        has_duplicate: bool,
    ) {
        let now = Instant::now();
        let since = |name: &NodeName| self.missing_since.get(name).copied().unwrap_or(now);
        self.missing_since = missing.map(|name| (name.clone(), since(name))).collect();
        let grace =
            Duration::from_millis(GRACE_PROBES * u64::from(self.settings.probe_interval_ms));
        let unreached: BTreeSet<NodeName> = self
            .missing_since
            .iter()
            .filter(|(_, since)| now.duration_since(**since) >= grace)
            .map(|(name, _)| name.clone())
            .collect();
        if let Some(peers) = name_list(unreached.difference(&health.unreached)) {
            let udp_port = self.settings.port;
            tracing::warn!(peers, udp_port, "no SWIM response from declared peers");
        }
        match (health.has_duplicate, has_duplicate) {
            (false, true) => tracing::warn!("another daemon is running under this site's name"),
            (true, false) => tracing::info!("the other daemon with this site's name is gone"),
            _ => {}
        }
        health.unreached = unreached;
        health.has_duplicate = has_duplicate;
    }
}
