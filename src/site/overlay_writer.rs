//! Writes the routing overlay and prunes expired rows.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Notify, watch};
use tokio::time::timeout;

use super::cache::SignalCache;
use super::clock::now;
use super::config::LoadedConfig;
use super::membership::Membership;
use super::metrics::Metrics;
use super::routing::RoutingPublisher;
use super::state::StateDir;

/// Minimum time between two writes of the overlay.
const MIN_WRITE_INTERVAL: Duration = Duration::from_millis(100);

/// Maximum time between prunes, which bounds how long an expired row remains even with a long scrape interval.
const MAX_PRUNE_INTERVAL: Duration = Duration::from_secs(5);

/// Rewrites the overlay whenever rows arrive, and at least once per scrape interval.
pub struct OverlayWriter {
    pub loaded: watch::Receiver<Arc<LoadedConfig>>,
    pub cache: Arc<SignalCache>,
    pub members: Arc<dyn Membership>,
    pub state: StateDir,
    pub metrics: Arc<Metrics>,
    /// Notified when rows arrive.
    pub changed: Arc<Notify>,
}

impl OverlayWriter {
    /// Runs until the task is aborted.
    pub async fn run(self, mut routing: RoutingPublisher) {
        loop {
            let loaded = Arc::clone(&self.loaded.borrow());
            let site = &loaded.site;
            let now = now();
            let scrapes = site.scrapes.iter();
            let providers: BTreeSet<_> = scrapes.map(|scrape| scrape.provider.clone()).collect();
            let peers: BTreeSet<_> = self.members.alive().into_iter().map(|m| m.name).collect();
            self.cache.prune(now, &providers, &peers);
            let (state, cache, loaded) = (
                self.state.clone(),
                Arc::clone(&self.cache),
                Arc::clone(&loaded),
            );
            let metrics = Arc::clone(&self.metrics);
            let write = move || {
                let site = &loaded.site;
                let names = (site.network.mesh(), &site.site);
                let overlay = cache.overlay(names, site.mode, &loaded.watches, now);
                let published = routing.publish(&overlay, &loaded, &state, &metrics, now.steady);
                (
                    routing,
                    state.replace("overlay.json", &overlay).and(published),
                )
            };
            let Ok((publisher, written)) = tokio::task::spawn_blocking(write).await else {
                return;
            };
            routing = publisher;
            if let Err(error) = written {
                self.metrics.overlay_failed();
                tracing::warn!(%error, "failed to write the routing overlay");
            }
            tokio::time::sleep(MIN_WRITE_INTERVAL).await;
            let every = site
                .settings
                .scrape_interval_ms
                .duration()
                .min(MAX_PRUNE_INTERVAL);
            let _ = timeout(every, self.changed.notified()).await;
        }
    }
}
