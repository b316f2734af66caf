//! Turns a scrape into the rows that a site serves: filters by label, and adds readiness and summary rows.

use std::collections::{BTreeMap, BTreeSet};

use super::catalog::{
    self, EPP_AVERAGE_QUEUE, EPP_COMPLETED, EPP_ENDPOINTS, FLOW_CONTROL_POOL_LABEL,
    MAX_UNSUMMARIZED_SERIES, POOL_LABEL,
};
use super::clock::{EpochMs, Moment};
use super::exposition::{Item, Limits, Reader};
use super::measure::{Mapping, Signals};
use super::readiness::Readiness;
use super::row::{Labels, Row};
use crate::types::{LabelName, MetricName, NodeName, ProviderName, Signal};

/// A likely mistake in a provider's settings.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Warning {
    #[error("scrape yields no signal: no built-in or mapped metric has a valid value")]
    NoSignal,
    #[error("scrape yields no signal: `signals.labels` excludes every load sample")]
    AllFiltered,
    #[error("`signals.labels` names the label {0}, which no sample has")]
    UnknownLabel(LabelName),
    #[error(
        "provider reports several pools, so the busiest counts; select one with `signals.labels.name`"
    )]
    SeveralPools,
}

/// The settings of one provider at one site.
pub(crate) struct Deriver<'a> {
    pub site: &'a NodeName,
    pub provider: &'a ProviderName,
    pub labels: &'a BTreeMap<LabelName, String>,
    pub mapping: &'a Mapping,
}

impl Deriver<'_> {
    /// Updates `rows`, which were parsed from `body` and stay sorted.
    pub fn apply(
        &self,
        rows: &mut Vec<Row>,
        body: &[u8],
        readiness: &mut Readiness,
        at: Moment,
    ) -> Option<Warning> {
        let had_signal = self.mapping.measure(rows.iter()) != Signals::default();
        let is_shared = has_several_pools(rows);
        let is_unknown = |name: &&LabelName| rows.iter().all(|row| label(row, name).is_none());
        let unknown_label = self.labels.keys().find(is_unknown);
        rows.retain(|row| {
            let mut wanted = self.labels.iter();
            wanted.all(|(name, value)| label(row, name).is_none_or(|found| found == value))
        });

        let endpoints = catalog::total(EPP_ENDPOINTS, rows.iter());
        // Request counters have no pool label, so another pool's traffic would hide an outage.
        let completed = (endpoints.is_some() && !is_shared).then(|| completed_requests(body));
        if let Some(ready) = readiness.scraped(endpoints, completed, at.steady) {
            self.insert(rows, catalog::READY, f64::from(ready), at.wall);
        }

        let signals = self.mapping.measure(rows.iter());
        let is_down = signals.ready.is_some_and(|ready| ready.value.get() == 0.0);
        readiness.record_outage(is_down, at.steady);
        self.summarize(rows, &signals);
        match (signals == Signals::default(), unknown_label) {
            (true, _) if had_signal => Some(Warning::AllFiltered),
            (true, _) => Some(Warning::NoSignal),
            (false, Some(name)) => Some(Warning::UnknownLabel(name.clone())),
            (false, None) => has_several_pools(rows).then_some(Warning::SeveralPools),
        }
    }

    /// The rows of a provider that cannot be scraped. They yield no signal, so the provider is neutral.
    pub fn unknown(&self, flags: super::conditions::ProviderFlags, now: EpochMs) -> Vec<Row> {
        let mut rows = Vec::new();
        self.insert(&mut rows, catalog::UP, 0.0, now);
        let (name, value) = catalog::UNAVAILABLE_LABEL;
        if let (true, Some(row), Ok(name)) =
            (flags.unavailable, rows.first_mut(), LabelName::new(name))
        {
            row.labels = Labels::new(vec![(name, value.into())]).unwrap_or_default();
        }
        if flags.refused {
            self.insert(&mut rows, catalog::REFUSED, 1.0, now);
        }
        rows
    }

    pub fn mark_draining(&self, rows: &mut Vec<Row>, now: EpochMs) {
        self.insert(rows, catalog::DRAINING, 1.0, now);
    }

    /// The rows of a provider that is known not to be ready.
    pub fn down(&self, now: EpochMs) -> Vec<Row> {
        let mut rows = Vec::new();
        self.insert(&mut rows, catalog::READY, 0.0, now);
        rows
    }

    fn summarize(&self, rows: &mut Vec<Row>, signals: &Signals) {
        for (signal, measured) in [
            (Signal::QueueDepth, signals.queue_depth),
            (Signal::KvCachePressure, signals.kv_cache_pressure),
        ] {
            let series = |name| rows.iter().filter(|row| row.name.as_str() == name).count();
            if let (Some(measured), Some(name)) = (measured, catalog::summary(signal))
                && self
                    .mapping
                    .sources(signal)
                    .any(|name| series(name) > MAX_UNSUMMARIZED_SERIES)
            {
                self.insert(rows, name, measured.value.get(), measured.stamp);
            }
        }
    }

    /// Adds a row, unless the provider exports the metric itself.
    fn insert(&self, rows: &mut Vec<Row>, name: &str, value: f64, stamp: EpochMs) {
        let position = rows.binary_search_by(|row| row.name.as_str().cmp(name));
        if let (Err(position), Ok(name)) = (position, MetricName::new(name)) {
            let row = Row {
                site: self.site.clone(),
                provider: self.provider.clone(),
                name,
                labels: Labels::default(),
                value,
                stamp,
            };
            rows.insert(position, row);
        }
    }
}

fn label<'a>(row: &'a Row, name: &LabelName) -> Option<&'a str> {
    match row.labels.get(name.as_str()) {
        None if name.as_str() == POOL_LABEL => row.labels.get(FLOW_CONTROL_POOL_LABEL),
        value => value,
    }
}

fn has_several_pools(rows: &[Row]) -> bool {
    let is_of_pool = |name| EPP_AVERAGE_QUEUE.contains(&name) || EPP_ENDPOINTS.contains(&name);
    let rows = rows.iter().filter(|row| is_of_pool(row.name.as_str()));
    let pools: BTreeSet<_> = rows.filter_map(|row| row.labels.get(POOL_LABEL)).collect();
    pools.len() > 1
}

/// Reads the body again, because counters do not become rows.
fn completed_requests(body: &[u8]) -> f64 {
    let limits = Limits {
        body: body.len(),
        ..Limits::CONTRACT
    };
    let mut total = 0.0;
    if let Ok(mut reader) = Reader::new(body, limits) {
        while let Some(item) = reader.next_item() {
            if let Item::Sample(sample) = item
                && EPP_COMPLETED.contains(&sample.name)
            {
                total += sample.value;
            }
        }
    }
    total
}
