//! The result of the last poll of each peer, and of the last scrape of each provider.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use super::config::LoadedConfig;
use super::provider_config::ScrapeTarget;
use crate::types::sync::MutexExt as _;
use crate::types::{NodeName, ProviderName};

#[derive(Debug, Clone, Default)]
pub struct LastAttempt {
    /// The error, or a warning about a success.
    pub problem: Option<String>,
    /// The number of consecutive failures.
    pub failures: u32,
}

impl LastAttempt {
    fn record(&mut self, result: Result<Option<String>, String>) {
        (self.problem, self.failures) = match result {
            Ok(warning) => (warning, 0),
            Err(error) => (Some(error), self.failures.saturating_add(1)),
        };
    }
}

#[derive(Debug, Default)]
pub struct Polls(Mutex<BTreeMap<NodeName, LastAttempt>>);

impl Polls {
    pub fn record(&self, peer: &NodeName, result: Result<(), String>) {
        let mut polls = self.0.locked();
        polls
            .entry(peer.clone())
            .or_default()
            .record(result.map(|()| None));
    }

    pub fn last(&self, peer: &NodeName) -> Option<LastAttempt> {
        self.0.locked().get(peer).cloned()
    }

    pub fn keep(&self, exists: impl Fn(&str) -> bool) {
        self.0.locked().retain(|name, _| exists(name.as_str()));
    }
}

/// Each reload makes new targets. A result counts only for its own, because the reload may have corrected the cause.
#[derive(Debug, Default)]
pub struct Scrapes(Mutex<BTreeMap<ProviderName, (Arc<ScrapeTarget>, LastAttempt)>>);

impl Scrapes {
    /// Takes the warning of a successful scrape, or the error.
    pub fn record(
        &self,
        provider: &ProviderName,
        target: &Arc<ScrapeTarget>,
        result: Result<Option<String>, String>,
    ) {
        let mut scrapes = self.0.locked();
        let mut attempt = scrapes
            .remove(provider)
            .map(|(_, attempt)| attempt)
            .unwrap_or_default();
        attempt.record(result);
        scrapes.insert(provider.clone(), (Arc::clone(target), attempt));
    }

    pub fn last(&self, provider: &ProviderName, target: &Arc<ScrapeTarget>) -> Option<LastAttempt> {
        let scrapes = self.0.locked();
        let (scraped, attempt) = scrapes.get(provider)?;
        Arc::ptr_eq(scraped, target).then(|| attempt.clone())
    }

    pub fn errors(&self, loaded: &LoadedConfig) -> BTreeMap<ProviderName, String> {
        let targets = loaded.providers.targets.iter();
        targets
            .filter_map(|(name, target)| Some((name.clone(), self.last(name, target)?.problem?)))
            .collect()
    }

    pub fn keep(&self, exists: impl Fn(&str) -> bool) {
        self.0.locked().retain(|name, _| exists(name.as_str()));
    }
}
