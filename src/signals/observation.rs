//! Groups rows into one observation per site and provider.
//!
//! In gossip mode an observation holds signals and the observing site's score. In poll mode sites exchange rows, and
//! the polling site builds observations without a score.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::clock::EpochMs;
use super::measure::{Mapping, Signals};
use super::row::Row;
use super::score::Scored;
use crate::types::{NodeName, ProviderName, SignalMode, Strategy};

/// The signals and score of one provider at one site. Timestamps use the local clock.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct Observation {
    /// The site that observes the provider.
    pub site: NodeName,
    /// The provider.
    pub provider: ProviderName,
    /// The provider's signals.
    pub signals: Signals,
    /// The provider's score, if the site computes one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scored: Option<Scored>,
}

/// The declared signal settings of a provider.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Watch {
    /// The source metrics.
    pub mapping: Mapping,
    /// The scoring strategy.
    pub strategy: Strategy,
}

/// Builds observations from `rows`, sorted by site and provider. A provider that is not in `watches` gets the built-in
/// mapping and no score.
pub fn observe(
    rows: &[Row],
    watches: &BTreeMap<ProviderName, Watch>,
    mode: SignalMode,
    now: EpochMs,
) -> Vec<Observation> {
    let unwatched = Watch::default();
    let mut rows: Vec<&Row> = rows.iter().collect();
    rows.sort_by(|one, other| one.order(other));
    rows.chunk_by(|one, other| one.site == other.site && one.provider == other.provider)
        .filter_map(|group| {
            let first = group.first()?;
            let watch = watches.get(&first.provider).unwrap_or(&unwatched);
            let signals = watch.mapping.measure(group.iter().copied());
            let scored = match mode {
                SignalMode::Gossip => watch.strategy.score(&signals, now),
                SignalMode::Poll => None,
            };
            Some(Observation {
                site: first.site.clone(),
                provider: first.provider.clone(),
                signals,
                scored,
            })
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::signals::sample::row;
    use crate::types::{MetricName, Signal};

    fn shown(mode: SignalMode) -> Vec<String> {
        let rows = [
            row(
                "borealis",
                "pool",
                "llm_d_epp_average_kv_cache_utilization",
                0.25,
                900,
            ),
            row(
                "atlas",
                "pool",
                "llm_d_epp_average_kv_cache_utilization",
                0.75,
                900,
            ),
            row("atlas", "broker", "rabbitmq_queue_messages", 8.0, 900),
            row("atlas", "broker", "rabbitmq_queue_messages", 2.0, 900),
            row("atlas", "other", "grid_provider_ready", 1.0, 900),
        ];
        let name = |text: &str| ProviderName::new(text).unwrap();
        let messages = MetricName::new("rabbitmq_queue_messages").unwrap();
        let watches = BTreeMap::from([
            (
                name("pool"),
                Watch {
                    strategy: Strategy::KvCachePressure,
                    ..Watch::default()
                },
            ),
            (
                name("broker"),
                Watch {
                    mapping: Mapping::with([(Signal::QueueDepth, messages)]),
                    ..Watch::default()
                },
            ),
        ]);
        let observations = observe(&rows, &watches, mode, EpochMs::new(1_000));
        let line = |of: Observation| {
            let value = |known: Option<crate::signals::measure::Measured>| {
                known.map_or("-".to_owned(), |measured| measured.value.get().to_string())
            };
            let score = of.scored.map(|scored| scored.score.get());
            format!(
                "{} {} {} {} {} {score:?}",
                of.site,
                of.provider,
                value(of.signals.queue_depth),
                value(of.signals.kv_cache_pressure),
                value(of.signals.ready),
            )
        };
        observations.into_iter().map(line).collect()
    }

    #[test]
    fn rows_are_grouped_by_site_and_provider_and_scored_per_watch() {
        assert_eq!(
            shown(SignalMode::Gossip),
            [
                "atlas broker 10 - - None",
                "atlas other - - 1 None",
                "atlas pool - 0.75 - Some(0.25)",
                "borealis pool - 0.25 - Some(0.75)",
            ]
        );
    }

    #[test]
    fn poll_mode_disables_scoring() {
        assert!(
            shown(SignalMode::Poll)
                .iter()
                .all(|line| line.ends_with("None"))
        );
    }
}
