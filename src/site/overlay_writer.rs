//! Writes the routing overlay and prunes expired rows.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::timeout;

use super::clock::now;
use super::metrics::Counter;
use super::routing::RoutingPublisher;
use super::shared::Shared;
use super::state::StateDir;
use crate::signals::overlay::OverlayFile;

/// Minimum time between two writes of the overlay.
const MIN_WRITE_INTERVAL: Duration = Duration::from_millis(100);

/// Maximum time between prunes, which bounds how long an expired row remains even with a long scrape interval.
const MAX_PRUNE_INTERVAL: Duration = Duration::from_secs(5);

/// Rewrites the overlay whenever rows arrive, and at least once per scrape interval.
pub async fn run(shared: Arc<Shared>, state: StateDir, mut routing: RoutingPublisher) {
    loop {
        let loaded = shared.config();
        let site = &loaded.site;
        let now = now();
        let scrapes = site.scrapes.iter();
        let providers: BTreeSet<_> = scrapes.map(|scrape| scrape.provider.clone()).collect();
        let peers: BTreeSet<_> = shared.members.alive().into_iter().map(|m| m.name).collect();
        shared.cache.prune(now, &providers, &peers);
        let (state, task, loaded) = (state.clone(), Arc::clone(&shared), Arc::clone(&loaded));
        let write = move || {
            let site = &loaded.site;
            let names = (site.network.mesh(), &site.site);
            let overlay = task.cache.overlay(names, site.mode, &loaded.watches, now);
            let mut conditions = task.cache.conditions(now);
            conditions.scrape_errors = task.scrapes.errors(&loaded);
            let file = OverlayFile {
                overlay,
                conditions,
            };
            let published = routing.publish(&file, &loaded, &state, &task.metrics, now.steady);
            (routing, state.replace("overlay.json", &file).and(published))
        };
        let Ok((publisher, written)) = tokio::task::spawn_blocking(write).await else {
            return;
        };
        routing = publisher;
        if let Err(error) = written {
            shared.metrics.count(Counter::Overlays, []);
            tracing::warn!(%error, "failed to write the routing overlay");
        }
        tokio::time::sleep(MIN_WRITE_INTERVAL).await;
        let every = site
            .settings
            .scrape_interval_ms
            .duration()
            .min(MAX_PRUNE_INTERVAL);
        let _ = timeout(every, shared.changed.notified()).await;
    }
}
