//! Publishes the ranking of providers: as agent weights, as metrics and in `routing-overlay.json`.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;

use jiff::Timestamp;
use serde_json::Value;
use tokio::sync::watch;

use super::config::LoadedConfig;
use super::metrics::Metrics;
use super::state::StateDir;
use crate::signals::clock::MonotonicMs;
use crate::signals::overlay::{MAX_BYTES, Overlay, OverlayFile};
use crate::signals::ranking::{Placement, RankedProvider, rank};
use crate::signals::routing_overlay::{render, withdrawn};
use crate::signals::weights::{LoadHistory, ServiceHistories, WeightTable, weight_table};
use crate::types::{Digest, ProviderName, Routing};

pub const FILE: &str = "routing-overlay.json";

/// How long the undeclared providers of a silent peer remain candidates.
const RETENTION_MS: u64 = 60 * 60 * 1000;

/// The agent's answers.
#[derive(Default)]
pub struct Weights {
    /// Relative to all providers.
    pub(crate) overall: WeightTable,
    /// Relative to the same service at other sites.
    pub(crate) by_service: BTreeMap<ProviderName, WeightTable>,
}

#[derive(Default)]
pub struct RoutingPublisher {
    weights: watch::Sender<Weights>,
    history: LoadHistory,
    service_histories: ServiceHistories,
    last_seen: BTreeMap<Placement, MonotonicMs>,
    /// Gateways reload on every write, so an unchanged file is left alone.
    written: Option<(Digest, Routing)>,
    /// The problems of the last overlay, which are already logged.
    problems: BTreeSet<String>,
}

impl RoutingPublisher {
    /// `candidates` remain in the ranking while their sites are silent.
    pub fn new(candidates: Vec<Placement>, now: MonotonicMs) -> Self {
        Self {
            last_seen: candidates
                .into_iter()
                .map(|placement| (placement, now))
                .collect(),
            ..Self::default()
        }
    }

    pub fn weights(&self) -> watch::Receiver<Weights> {
        self.weights.subscribe()
    }

    /// Updates the weights and metrics even if the file cannot be written.
    pub fn publish(
        &mut self,
        file: &OverlayFile,
        loaded: &LoadedConfig,
        state: &StateDir,
        metrics: &Metrics,
        now: MonotonicMs,
    ) -> io::Result<()> {
        self.remember(&file.overlay, loaded, now);
        let site = &loaded.site;
        let own = site
            .scrapes
            .iter()
            .map(|scrape| (site.site.clone(), scrape.provider.clone()));
        let expected = own.chain(self.last_seen.keys().cloned());
        let config = &loaded.providers.file;
        let mut ranking = rank(file, &loaded.watches, config, expected);
        config.restrictions.apply(&site.site, &mut ranking);
        let scrape_interval = site.settings.scrape_interval_ms.duration();
        self.history.weigh(&mut ranking, scrape_interval, now);
        let ranking: Arc<[_]> = ranking.into();
        self.weights.send_replace(Weights {
            overall: weight_table(&ranking),
            by_service: self.service_histories.weigh(&ranking, scrape_interval, now),
        });
        metrics.set_ranking(Arc::clone(&ranking));
        self.write(&ranking, loaded, state)
    }

    /// Without a list of backends, past readings are the only record of an unreachable peer's providers.
    fn remember(&mut self, overlay: &Overlay, loaded: &LoadedConfig, now: MonotonicMs) {
        if !loaded.providers.file.backends.is_empty() {
            self.last_seen.clear();
            return;
        }
        let mut silent: BTreeSet<_> = loaded.peers.peers.iter().map(|peer| &peer.name).collect();
        for row in &overlay.rows {
            silent.remove(&row.site);
        }
        self.last_seen
            .retain(|(site, _), seen| silent.contains(site) && seen.age_at(now) < RETENTION_MS);
        for row in &overlay.rows {
            self.last_seen
                .insert((row.site.clone(), row.provider.clone()), now);
        }
    }

    fn write(
        &mut self,
        ranking: &[RankedProvider],
        loaded: &LoadedConfig,
        state: &StateDir,
    ) -> io::Result<()> {
        let Some(network) = loaded.site.network.mesh() else {
            return withdraw(state);
        };
        let config = &loaded.providers.file;
        let rendered = render(
            network,
            &loaded.site.site,
            ranking,
            config,
            Timestamp::now(),
        )?;
        for problem in rendered.problems.difference(&self.problems) {
            tracing::warn!("{FILE} is incomplete: {problem}");
        }
        self.problems = rendered.problems;
        let version = Some((rendered.revision, config.routing.clone()));
        if self.written != version || !state.has(FILE) {
            state.replace(FILE, &rendered.document)?;
            self.written = version;
        }
        Ok(())
    }
}

/// Withdraws the routes of a network that no longer exists. Gateways would keep them if the file were deleted.
pub(super) fn withdraw(state: &StateDir) -> io::Result<()> {
    let bytes = state.read(FILE, MAX_BYTES).unwrap_or_default();
    let previous: Value = serde_json::from_slice(&bytes).unwrap_or_default();
    match withdrawn(&previous, Timestamp::now()) {
        Ok(document) if document.get("revision") != previous.get("revision") => {
            tracing::warn!("the site has no network: withdrawing the routes in {FILE}");
            state.replace(FILE, &document)
        }
        _ => Ok(()),
    }
}
