//! Scrapes the site's providers (every 5 s by default), each with its own timeout.

use std::sync::Arc;

use tokio::sync::{Notify, Semaphore, watch};
use tokio::task::JoinSet;
use tokio::time::{MissedTickBehavior, interval, timeout};

use super::cache::SignalCache;
use super::client::connect::{PROVIDERS, connect_any};
use super::client::http::{FetchError, get};
use super::clock::now;
use super::config::LoadedConfig;
use super::metrics::Metrics;
use super::outcomes::Outcomes;
use crate::signals::Moment;
use crate::signals::contract::{self, Scrape as Rows};
use crate::signals::exposition::{ExpositionError, Limits};
use crate::signals::site::{Scrape, Settings};
use crate::types::NodeName;

/// Maximum number of concurrent scrapes.
const MAX_CONCURRENT: usize = 32;

/// Why a scrape failed.
#[derive(Debug, thiserror::Error)]
enum ScrapeError {
    #[error("timed out after {0:?}")]
    Timeout(std::time::Duration),
    #[error("failed to connect: {0}")]
    Connect(std::io::Error),
    #[error(transparent)]
    Fetch(#[from] FetchError),
    #[error("server returned HTTP {0}")]
    Status(hyper::StatusCode),
    #[error(transparent)]
    Exposition(#[from] ExpositionError),
    #[error("the daemon is shutting down")]
    ShuttingDown,
}

impl ScrapeError {
    fn outcome(&self) -> &'static str {
        match self {
            Self::Timeout(_) => "timeout",
            Self::Connect(_) => "connect",
            Self::Fetch(FetchError::TooLarge(_)) | Self::Exposition(_) => "too_large",
            Self::Fetch(_) | Self::ShuttingDown => "transport",
            Self::Status(_) => "status",
        }
    }
}

pub struct Scraper {
    pub loaded: watch::Receiver<Arc<LoadedConfig>>,
    pub cache: Arc<SignalCache>,
    /// Notified when rows arrive.
    pub changed: Arc<Notify>,
    pub metrics: Arc<Metrics>,
    pub last: Outcomes,
}

impl Scraper {
    /// Runs until the task is aborted.
    pub async fn run(self) {
        let self_ = Arc::new(self);
        let every = self_.loaded.borrow().site.settings.scrape_interval_ms;
        let mut ticks = interval(every.duration());
        ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
        loop {
            ticks.tick().await;
            let loaded = Arc::clone(&self_.loaded.borrow());
            let permits = Arc::new(Semaphore::new(MAX_CONCURRENT));
            let mut scrapes = JoinSet::new();
            let declared = &loaded.site.scrapes;
            self_.last.keep(|name| {
                declared
                    .iter()
                    .any(|scrape| scrape.provider.as_str() == name)
            });
            for scrape in loaded.site.scrapes.clone() {
                let (scraper, loaded, permits) = (
                    Arc::clone(&self_),
                    Arc::clone(&loaded),
                    Arc::clone(&permits),
                );
                scrapes.spawn(async move {
                    let _permit = permits.acquire().await;
                    scraper.scrape_provider(&loaded, scrape).await;
                });
            }
            while scrapes.join_next().await.is_some() {}
            self_.changed.notify_one();
        }
    }

    async fn scrape_provider(&self, loaded: &LoadedConfig, scrape: Scrape) {
        let settings = &loaded.site.settings;
        let limit = settings.scrape_timeout_ms.duration();
        let provider = scrape.provider.clone();
        let result = timeout(
            limit,
            fetch_rows(loaded.site.site.clone(), scrape, settings),
        )
        .await
        .unwrap_or(Err(ScrapeError::Timeout(limit)));
        match result {
            Ok((rows, at)) => {
                let is_empty = rows.samples() == 0;
                let outcome = if is_empty { "empty" } else { "success" };
                self.metrics.scrape(provider.as_str(), outcome);
                if self.last.record_change(provider.as_str(), outcome) {
                    if is_empty {
                        tracing::warn!(%provider, flaws = rows.flaws.total(), "provider returned no valid samples");
                    } else {
                        tracing::info!(%provider, "provider scrape recovered");
                    }
                }
                for (reason, times) in rows.withheld.iter() {
                    self.metrics
                        .withheld(provider.as_str(), reason.as_str(), times);
                }
                for (flaw, times) in rows.flaws.iter() {
                    self.metrics
                        .withheld(provider.as_str(), flaw.as_str(), times);
                }
                self.cache.set_provider_rows(&provider, rows.rows, at);
            }
            Err(error) => {
                self.metrics.scrape(provider.as_str(), error.outcome());
                if self.last.record_change(provider.as_str(), error.outcome()) {
                    tracing::warn!(%provider, %error, "failed to scrape provider");
                } else {
                    tracing::debug!(%provider, %error, "provider scrape is still failing");
                }
            }
        }
    }
}

async fn fetch_rows(
    site: NodeName,
    scrape: Scrape,
    settings: &Settings,
) -> Result<(Rows, Moment), ScrapeError> {
    let max_bytes = usize::try_from(settings.scrape_bytes).unwrap_or(usize::MAX);
    let url = scrape.url;
    let addresses = PROVIDERS.addresses(url.host(), url.port()).await;
    let addresses = addresses.map_err(ScrapeError::Connect)?;
    let stream = connect_any(addresses).await.map_err(ScrapeError::Connect)?;
    let response = get(stream, &url.authority(), url.path(), max_bytes).await?;
    if !response.status.is_success() {
        return Err(ScrapeError::Status(response.status));
    }
    let at = now();
    let limits = Limits {
        body: max_bytes,
        ..Limits::CONTRACT
    };
    let read = move || contract::scrape(&site, &scrape.provider, &response.body, at.wall, limits);
    let rows = tokio::task::spawn_blocking(read)
        .await
        .map_err(|_| ScrapeError::ShuttingDown)??;
    Ok((rows, at))
}
