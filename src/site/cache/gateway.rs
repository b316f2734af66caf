//! Fits the plain response to a local client within the limits of a polling gateway.
//!
//! A gateway drops all load of a provider that exceeds a limit, and does not report that. It counts metric names across
//! polls, so a name that was served keeps its place even while the provider does not export it.
//!
//! A provider with too many names gets places only for its signals. Any choice among its other names would depend on
//! the order in which they appeared, which a restarted daemon does not know.

use std::collections::{BTreeMap, BTreeSet};

use crate::signals::catalog::{REFUSED, UP};
use crate::signals::contract::{Accepted, MAX_AGE_MS};
use crate::signals::ranking::Placement;
use crate::signals::{EpochMs, Row};
use crate::types::MetricName;

const MAX_NAMES: usize = 64;
const MAX_ROWS: usize = 4095;

/// Longer than the life of a cached response, which ends when its rows expire.
const AGE_MARGIN_MS: i64 = 5 * 60 * 1000;

/// These metrics describe the exporter's process instead of its load.
const RUNTIME_PREFIXES: [&str; 4] = ["go_", "process_", "controller_runtime_", "workqueue_"];

/// The order in which names get a place. The last one loses its place first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Priority {
    Signal,
    /// Gateways do not read these, so they never justify a 65th name.
    ScrapeFailure,
    Other,
    Runtime,
}

impl Priority {
    fn of(name: &MetricName, accepted: &Accepted) -> Self {
        let name = name.as_str();
        if [UP, REFUSED].contains(&name) {
            Self::ScrapeFailure
        } else if accepted.scale(name).is_some() {
            Self::Signal
        } else if RUNTIME_PREFIXES.iter().any(|start| name.starts_with(start)) {
            Self::Runtime
        } else {
            Self::Other
        }
    }
}

/// The names under which gateways know one provider's metrics.
#[derive(Debug, Default)]
struct ServedNames {
    names: BTreeSet<MetricName>,
    has_overflowed: bool,
}

impl ServedNames {
    fn admit(
        &mut self,
        (site, provider): &Placement,
        exported: &BTreeSet<&MetricName>,
        accepted: &Accepted,
    ) {
        let new: BTreeSet<_> = exported
            .iter()
            .filter(|name| !self.names.contains(**name))
            .map(|name| (Priority::of(name, accepted), *name))
            .collect();
        if !self.has_overflowed && self.names.len() + new.len() > MAX_NAMES {
            self.has_overflowed = true;
            tracing::info!(%site, %provider, "provider has over {MAX_NAMES} metric names: gateways get its signals, and no further names");
        }
        for (priority, name) in new {
            if priority == Priority::Signal && self.names.len() == MAX_NAMES {
                self.evict(accepted);
            }
            let is_wanted = priority < Priority::Other || !self.has_overflowed;
            if is_wanted && self.names.len() < MAX_NAMES {
                self.names.insert(name.clone());
            }
        }
    }

    /// Makes room for a signal. A running gateway then counts one name too many, but no gateway would get the signal
    /// otherwise.
    fn evict(&mut self, accepted: &Accepted) {
        let names = self.names.iter();
        let last = names.map(|name| (Priority::of(name, accepted), name.clone()));
        if let Some((priority, name)) = last.max()
            && priority != Priority::Signal
        {
            self.names.remove(&name);
        }
    }
}

/// The rows that a response may have.
#[derive(Debug, Default)]
pub(super) struct Selection<'a> {
    pub rows: Vec<&'a Row>,
    /// The rows beyond their provider's limit. Omitted names are not listed, because most exporters have too many.
    pub excess: Vec<&'a Row>,
}

/// The choice of names for all providers.
#[derive(Debug, Default)]
pub(super) struct GatewayFilter {
    providers: BTreeMap<Placement, ServedNames>,
}

impl GatewayFilter {
    /// Takes the series of every metric, most important first, and keeps that order.
    pub fn select<'a>(
        &mut self,
        metrics: &[&'a [Row]],
        accepted: &Accepted,
        now: EpochMs,
    ) -> Selection<'a> {
        self.update(metrics, accepted);
        let is_recent = |row: &&Row| now.since(row.stamp) <= MAX_AGE_MS - AGE_MARGIN_MS;
        let mut selection = Selection::default();
        let mut counts: BTreeMap<Placement, usize> = BTreeMap::new();
        for &series in metrics {
            let Some(first) = series.first().filter(|row| self.serves(row)) else {
                continue;
            };
            let count = counts.entry(placement(first)).or_default();
            for row in series.iter().filter(is_recent) {
                *count += 1;
                if *count <= MAX_ROWS {
                    selection.rows.push(row)
                } else {
                    selection.excess.push(row)
                }
            }
        }
        selection
    }

    /// Admits new names, and forgets the providers that have no rows.
    fn update(&mut self, metrics: &[&[Row]], accepted: &Accepted) {
        let mut exported: BTreeMap<Placement, BTreeSet<&MetricName>> = BTreeMap::new();
        for row in metrics.iter().filter_map(|series| series.first()) {
            exported
                .entry(placement(row))
                .or_default()
                .insert(&row.name);
        }
        self.providers.retain(|key, _| exported.contains_key(key));
        for (key, names) in &exported {
            let served = self.providers.entry(key.clone()).or_default();
            served.admit(key, names, accepted);
        }
    }

    fn serves(&self, row: &Row) -> bool {
        let served = self.providers.get(&placement(row));
        served.is_some_and(|served| served.names.contains(&row.name))
    }
}

fn placement(row: &Row) -> Placement {
    (row.site.clone(), row.provider.clone())
}
