//! The cache of rows scraped from the site's providers and polled from its peers.
//!
//! Readers always see a consistent snapshot. A peer's rows are stored under the name that TLS verified. Rows expire
//! after 120 s of monotonic time; when the wall clock is stepped, their timestamps shift with it so ages stay correct.
//!
//! One large exporter can fill a size-limited response, so the metrics that peers accept are written first.

mod conditions;
mod gateway;
mod gossiped;
mod restricted;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, OnceLock, PoisonError, RwLock};

use hyper::body::Bytes;

use self::gateway::{GatewayFilter, Selection};
use super::tls::trust::Caller;
use crate::signals::catalog::MAX_UNSUMMARIZED_SERIES;
use crate::signals::clock::MonotonicMs;
use crate::signals::contract::Accepted;
use crate::signals::exposition::Limits;
use crate::signals::observation::{Watch, observe};
use crate::signals::overlay::Overlay;
use crate::signals::query::Query;
use crate::signals::reading::TTL_MS;
use crate::signals::response::respond;
use crate::signals::{EpochMs, Moment, Row, local};
use crate::types::sync::MutexExt as _;
use crate::types::{MeshName, NodeName, ProviderName, SignalMode};

/// A larger change in the offset between the wall clock and the monotonic clock is treated as a step, not as slewing.
const MAX_SLEW_MS: u64 = 1_000;

/// Gateways drop a response over 1 MiB.
const TO_GATEWAY: Limits = Limits {
    body: 1024 * 1024,
    ..Limits::CONTRACT
};

/// Settings for building a response.
#[derive(Debug, Clone, Copy)]
pub struct PageOptions<'a> {
    /// The metrics that peers accept. All sites of a mesh have the same list.
    pub accepted: &'a Accepted,
    /// Maximum size of a response to a peer, which would reject a larger one entirely.
    pub to_peer: usize,
}

/// A successful response.
#[derive(Debug, Clone)]
pub struct Page {
    /// The rows in Prometheus text format.
    pub body: Bytes,
    /// Age of the oldest row in whole seconds.
    pub age: Option<u64>,
    /// The time at which `age` was computed.
    pub date: String,
    /// Number of rows that did not fit.
    pub left_out: u64,
}

/// The rows of one provider or peer, with the time they arrived.
#[derive(Debug, Clone)]
struct Entry {
    at: MonotonicMs,
    rows: Arc<[Row]>,
}

impl Entry {
    fn is_fresh(&self, now: Moment) -> bool {
        self.at.age_at(now.steady) < TTL_MS
    }

    /// Shifts the timestamps by a wall-clock step, in milliseconds.
    fn shift(&mut self, step: i64) {
        let moved = self.rows.iter().map(|row| Row {
            stamp: row.stamp.before(step.saturating_neg()),
            ..row.clone()
        });
        self.rows = moved.collect();
    }
}

#[derive(Debug, Default)]
struct State {
    own: BTreeMap<ProviderName, Entry>,
    peers: BTreeMap<NodeName, Entry>,
    /// The peers that have announced their departure, with its time.
    departed: BTreeMap<NodeName, MonotonicMs>,
    /// The peers that SWIM has declared down. Their rows stay, since only UDP may be blocked.
    failed: BTreeSet<NodeName>,
    /// The last clock reading. Row timestamps are consistent with its wall-clock time.
    last_clock: Option<Moment>,
}

/// The wall-clock step between two readings, or `None` if the clock was only slewed.
fn clock_step(last_clock: Option<Moment>, now: Moment) -> Option<i64> {
    let step = now.set_since(last_clock?);
    (step.unsigned_abs() > MAX_SLEW_MS).then_some(step)
}

impl State {
    /// Shifts all timestamps if the wall clock was stepped, and returns whether it was.
    fn sync_clock(&mut self, now: Moment) -> bool {
        let step = clock_step(self.last_clock.replace(now), now);
        if let Some(step) = step {
            let all = self.own.values_mut().chain(self.peers.values_mut());
            all.for_each(|entry| entry.shift(step));
        }
        step.is_some()
    }
}

/// An immutable copy of the state for readers.
#[derive(Debug, Default)]
struct Snapshot {
    own: Vec<Arc<[Row]>>,
    peers: Vec<Arc<[Row]>>,
    last_clock: Option<Moment>,
    /// The unfiltered responses with their oldest rows' times, rendered once per snapshot.
    to_peer: OnceLock<(Page, Option<EpochMs>)>,
    to_local: OnceLock<(Page, Option<EpochMs>)>,
}

impl Snapshot {
    fn entries(&self, caller: &Caller) -> impl Iterator<Item = &Arc<[Row]>> {
        let peers = match caller {
            Caller::Local => self.peers.as_slice(),
            Caller::Peer(_) => &[],
        };
        self.own.iter().chain(peers)
    }

    /// The series of each metric by priority: accepted metrics with few series, other accepted metrics, then the rest.
    fn in_order(&self, caller: &Caller, accepted: &Accepted) -> Vec<&[Row]> {
        let is_same_metric = |a: &Row, b: &Row| a.name == b.name && a.provider == b.provider;
        let metrics = self
            .entries(caller)
            .flat_map(|rows| rows.chunk_by(is_same_metric));
        let mut metrics: Vec<&[Row]> = metrics.collect();
        metrics.sort_by_cached_key(|series| {
            match series
                .first()
                .and_then(|row| accepted.scale(row.name.as_str()))
            {
                Some(_) if series.len() <= MAX_UNSUMMARIZED_SERIES => 0,
                Some(_) => 1,
                None => 2,
            }
        });
        metrics
    }

    fn page(
        &self,
        caller: &Caller,
        query: Option<&Query>,
        options: PageOptions<'_>,
        filter: &Mutex<GatewayFilter>,
        now: EpochMs,
    ) -> Page {
        let to_peer = Limits {
            body: options.to_peer,
            ..Limits::CONTRACT
        };
        let (limits, full) = match caller {
            Caller::Local if query.is_some_and(Query::is_full) => (local::LIMITS, &self.to_local),
            Caller::Local => (TO_GATEWAY, &self.to_local),
            Caller::Peer(_) => (to_peer, &self.to_peer),
        };
        let render = |query: &Query| {
            let metrics = self.in_order(caller, options.accepted);
            let Selection { rows, excess } = match caller {
                Caller::Local if query.is_plain() => {
                    filter.locked().select(&metrics, options.accepted, now)
                }
                Caller::Local | Caller::Peer(_) => Selection {
                    rows: metrics.into_iter().flatten().collect(),
                    excess: Vec::new(),
                },
            };
            // Includes the rows beyond the size limit, so the age may be overstated but never understated.
            let oldest = rows.iter().map(|row| row.stamp).min();
            let excess = excess.iter().filter(|row| query.picks(row)).count();
            let response = respond(rows, query, now, limits);
            let page = Page {
                body: response.body.into(),
                age: response.age,
                date: response.date,
                left_out: response.left_out.saturating_add(excess as u64),
            };
            (page, oldest)
        };
        if let Some(query) = query {
            let (page, _) = render(query);
            return page;
        }
        let (page, oldest) = full.get_or_init(|| render(&Query::default()));
        Page {
            body: page.body.clone(),
            age: oldest.map(|stamp| stamp.age_at(now) / 1000),
            date: now.http_date(),
            left_out: page.left_out,
        }
    }
}

/// The current rows of all providers and peers.
#[derive(Debug, Default)]
pub struct SignalCache {
    pub gossiped: gossiped::Gossiped,
    state: Mutex<State>,
    snapshot: RwLock<Arc<Snapshot>>,
    filter: Mutex<GatewayFilter>,
}

impl SignalCache {
    /// Replaces the rows of a local provider.
    pub fn set_provider_rows(&self, provider: &ProviderName, rows: Vec<Row>, at: Moment) {
        let entry = Entry {
            at: at.steady,
            rows: rows.into(),
        };
        let mut state = self.state.locked();
        state.sync_clock(at);
        state.own.insert(provider.clone(), entry);
        self.publish(&state);
    }

    /// The rows of each local provider.
    pub fn own_rows(&self, now: Moment) -> Vec<Arc<[Row]>> {
        self.snapshot(now).own.clone()
    }

    /// Replaces the rows of a peer.
    pub fn set_peer_rows(&self, peer: &NodeName, rows: Vec<Row>, at: Moment) {
        let entry = Entry {
            at: at.steady,
            rows: rows.into(),
        };
        let mut state = self.state.locked();
        state.sync_clock(at);
        state.record_response(peer, at);
        state.peers.insert(peer.clone(), entry);
        self.publish(&state);
    }

    /// Drops expired rows and those of removed providers and peers.
    pub fn prune(
        &self,
        now: Moment,
        providers: &BTreeSet<ProviderName>,
        peers: &BTreeSet<NodeName>,
    ) {
        self.gossiped.prune(now, peers);
        let mut state = self.state.locked();
        let stepped = state.sync_clock(now);
        state.departed.retain(|peer, _| peers.contains(peer));
        state.failed.retain(|peer| peers.contains(peer));
        let before = (state.own.len(), state.peers.len());
        state
            .own
            .retain(|provider, entry| providers.contains(provider) && entry.is_fresh(now));
        state
            .peers
            .retain(|peer, entry| peers.contains(peer) && entry.is_fresh(now));
        if stepped || (state.own.len(), state.peers.len()) != before {
            self.publish(&state);
        }
    }

    /// Builds the response for `caller`.
    pub fn page(
        &self,
        caller: &Caller,
        query: Option<&Query>,
        options: PageOptions<'_>,
        now: Moment,
    ) -> Page {
        self.snapshot(now)
            .page(caller, query, options, &self.filter, now.wall)
    }

    /// Builds the routing overlay.
    pub fn overlay(
        &self,
        (mesh, site): (Option<&MeshName>, &NodeName),
        mode: SignalMode,
        watches: &BTreeMap<ProviderName, Watch>,
        now: Moment,
    ) -> Overlay {
        let snapshot = self.snapshot(now);
        let gossiped = self.gossiped.observations(now);
        let now = now.wall;
        let groups = snapshot.own.iter().chain(&snapshot.peers);
        let observations = groups.flat_map(|rows| observe(rows, watches, mode, now));
        Overlay::new(
            mesh.cloned(),
            site.clone(),
            mode,
            now,
            observations.chain(gossiped),
        )
    }

    /// The current snapshot, rebuilt first if the wall clock was stepped.
    fn snapshot(&self, now: Moment) -> Arc<Snapshot> {
        let snapshot = Arc::clone(&self.snapshot.read().unwrap_or_else(PoisonError::into_inner));
        if clock_step(snapshot.last_clock, now).is_none() {
            return snapshot;
        }
        let mut state = self.state.locked();
        state.sync_clock(now);
        self.publish(&state);
        Arc::clone(&self.snapshot.read().unwrap_or_else(PoisonError::into_inner))
    }

    fn publish(&self, state: &State) {
        let rows = |entry: &Entry| Arc::clone(&entry.rows);
        let present = state
            .peers
            .iter()
            .filter(|(peer, _)| !state.departed.contains_key(*peer));
        let snapshot = Snapshot {
            own: state.own.values().map(rows).collect(),
            peers: present.map(|(_, entry)| rows(entry)).collect(),
            last_clock: state.last_clock,
            ..Snapshot::default()
        };
        *self
            .snapshot
            .write()
            .unwrap_or_else(PoisonError::into_inner) = Arc::new(snapshot);
    }
}

#[cfg(test)]
mod tests;
