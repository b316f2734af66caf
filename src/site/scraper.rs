//! Scrapes the site's providers (every 5 s by default), each with its own timeout.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use tokio::time::{MissedTickBehavior, interval};

use super::client::scrape::{ScrapeError, fetch};
use super::clock::now;
use super::config::LoadedConfig;
use super::metrics::Counter;
use super::outcomes::Outcomes;
use super::provider_config::ScrapeTarget;
use super::shared::Shared;
use crate::signals::derive::{Deriver, Warning};
use crate::signals::exposition::Limits;
use crate::signals::measure::Mapping;
use crate::signals::readiness::Readiness;
use crate::signals::{Moment, Row, contract};
use crate::types::ProviderName;

/// Maximum number of concurrent scrapes.
const MAX_CONCURRENT: usize = 32;

/// The state of a provider between scrapes.
#[derive(Default)]
pub struct History {
    readiness: Readiness,
    /// The last warning, so that only changes are logged.
    warning: Option<Warning>,
}

pub struct Scraper {
    pub shared: Arc<Shared>,
    pub last: Outcomes,
}

impl Scraper {
    /// Marks providers as not ready until a scrape shows otherwise. Returns the histories for [`Self::run`].
    pub fn restore(&self, not_ready: &BTreeSet<ProviderName>) -> BTreeMap<ProviderName, History> {
        let (loaded, at) = (self.shared.config(), now());
        let mut histories = BTreeMap::new();
        let targets = loaded.providers.targets.iter();
        for (provider, target) in targets.filter(|(provider, _)| not_ready.contains(*provider)) {
            let deriver = Deriver {
                site: &loaded.site.site,
                provider,
                labels: &target.labels,
                mapping: &Mapping::default(),
            };
            let rows = deriver.down(at.wall);
            self.shared.cache.set_provider_rows(provider, rows, at);
            let history = History {
                readiness: Readiness::not_ready(at.steady),
                warning: None,
            };
            histories.insert(provider.clone(), history);
        }
        histories
    }

    /// Runs until the task is aborted.
    pub async fn run(self, mut histories: BTreeMap<ProviderName, History>) {
        let self_ = Arc::new(self);
        let every = self_.shared.config().site.settings.scrape_interval_ms;
        let mut ticks = interval(every.duration());
        ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
        let mut configs = self_.shared.loaded.clone();
        loop {
            tokio::select! {
                _ = ticks.tick() => {}
                // A push reports the result of the new configuration.
                Ok(()) = configs.changed() => ticks.reset(),
            }
            let loaded = self_.shared.config();
            let permits = Arc::new(Semaphore::new(MAX_CONCURRENT));
            let mut scrapes = JoinSet::new();
            let targets = &loaded.providers.targets;
            // No scrape is running now, so none can bring a removed provider's counters back.
            self_.shared.scrapes.keep(|name| targets.contains_key(name));
            self_.last.keep(|name| targets.contains_key(name));
            self_
                .shared
                .metrics
                .keep_providers(|name| targets.contains_key(name));
            for (provider, target) in targets.clone() {
                let (scraper, loaded, permits) = (
                    Arc::clone(&self_),
                    Arc::clone(&loaded),
                    Arc::clone(&permits),
                );
                let mut history = histories.remove(&provider).unwrap_or_default();
                scrapes.spawn(async move {
                    let _permit = permits.acquire().await;
                    let body = fetch(&target, &loaded.site.settings).await;
                    let record = move || {
                        scraper.record(&loaded, &provider, &target, body, &mut history);
                        (provider, history)
                    };
                    tokio::task::spawn_blocking(record).await
                });
            }
            histories.clear();
            while let Some(finished) = scrapes.join_next().await {
                histories.extend(finished.flatten());
            }
            self_.shared.changed.notify_one();
        }
    }

    fn record(
        &self,
        loaded: &LoadedConfig,
        provider: &ProviderName,
        target: &Arc<ScrapeTarget>,
        body: Result<Vec<u8>, ScrapeError>,
        history: &mut History,
    ) {
        let (metrics, scrapes) = (&self.shared.metrics, &self.shared.scrapes);
        let built_in = Mapping::default();
        let deriver = Deriver {
            site: &loaded.site.site,
            provider,
            labels: &target.labels,
            mapping: loaded
                .watches
                .get(provider)
                .map_or(&built_in, |watch| &watch.mapping),
        };
        let stored = body.and_then(|body| self.store(&deriver, &body, history));
        let result = match &stored {
            Ok(false) => Err("the response has no valid samples".to_owned()),
            Ok(true) => Ok(history.warning.as_ref().map(ToString::to_string)),
            Err(error) => Err(error.to_string()),
        };
        scrapes.record(provider, target, result);
        let Err(error) = stored else {
            return;
        };
        metrics.count(Counter::Scrapes, [provider.as_str(), error.outcome()]);
        if self.last.record_change(provider.as_str(), error.outcome()) {
            tracing::warn!(%provider, %error, "failed to scrape provider");
        } else {
            tracing::debug!(%provider, %error, "provider scrape is still failing");
        }
        let at = now();
        let is_unreachable = matches!(error, ScrapeError::Connect(_));
        if history.readiness.failed(is_unreachable, at.steady) {
            self.publish(&deriver, deriver.unknown(error.flags(), at.wall), at);
        }
    }

    fn publish(&self, deriver: &Deriver<'_>, mut rows: Vec<Row>, at: Moment) {
        let config = &self.shared.config().providers.file;
        if config.is_draining(deriver.site, deriver.provider) {
            deriver.mark_draining(&mut rows, at.wall);
        }
        self.shared
            .cache
            .set_provider_rows(deriver.provider, rows, at);
    }

    /// Returns whether the response has a valid sample.
    fn store(
        &self,
        deriver: &Deriver<'_>,
        body: &[u8],
        history: &mut History,
    ) -> Result<bool, ScrapeError> {
        let metrics = &self.shared.metrics;
        let (provider, at) = (deriver.provider, now());
        let limits = Limits {
            body: body.len(), // limited by `fetch`
            ..Limits::CONTRACT
        };
        let mut scrape = contract::scrape(deriver.site, provider, body, at.wall, limits)?;
        let is_empty = scrape.samples() == 0;
        let outcome = if is_empty { "empty" } else { "success" };
        metrics.count(Counter::Scrapes, [provider.as_str(), outcome]);
        if self.last.record_change(provider.as_str(), outcome) {
            if is_empty {
                tracing::warn!(%provider, flaws = scrape.flaws.total(), "provider returned no valid samples");
            } else {
                tracing::info!(%provider, "provider scrape recovered");
            }
        }
        for (reason, times) in scrape.withheld.iter() {
            metrics.add(
                Counter::Withheld,
                [provider.as_str(), reason.as_str()],
                times,
            );
        }
        for (flaw, times) in scrape.flaws.iter() {
            metrics.add(Counter::Withheld, [provider.as_str(), flaw.as_str()], times);
        }
        let warning = deriver.apply(&mut scrape.rows, body, &mut history.readiness, at);
        if !is_empty && warning != history.warning {
            if let Some(warning) = &warning {
                tracing::warn!(%provider, "{warning}");
            }
            history.warning = warning;
        }
        self.publish(deriver, scrape.rows, at);
        Ok(!is_empty)
    }
}
