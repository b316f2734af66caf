//! Connection limits for the signals listener. Accounting only: no sockets, and the time is an argument.
//!
//! With the default settings:
//! - There are 256 slots. Peers and remote handshakes may use 248, which reserves 8 for local callers.
//! - A remote source (an IPv4 address or an IPv6 /64) may have 8 handshakes in progress. The machine's own addresses
//!   are exempt, because all gateways share them.
//! - When no slot is free, a connection from an own address evicts the oldest handshake that has stalled for 500 ms.
//!   Otherwise it waits in the listener.
//! - Handshakes from own addresses may use half of the slots, because any local user can start one without a
//!   certificate. Beyond that, a new one evicts a stalled one of the same kind or, after waiting 500 ms, the oldest.
//!   Local users therefore cannot lock out peers or gateways.
//! - Each peer may have 8 connections. An extra one counts as a handshake, and towards the 248, until it gets its 503.
//! - Authenticated local callers have no separate quota.

use std::collections::{BTreeMap, HashMap};
use std::net::IpAddr;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use tokio::sync::{Notify, oneshot};

use super::tls::trust::Caller;
use crate::types::NodeName;
use crate::types::sync::MutexExt as _;

/// The age at which a handshake counts as stalled and may be evicted.
pub const STALL_AGE: Duration = Duration::from_millis(500);

/// Connection limits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limits {
    /// Total slots.
    pub all: u32,
    /// Slots reserved for local callers.
    pub local: u32,
    /// Connections per peer.
    pub site: u32,
    /// Handshakes per remote source.
    pub source: u32,
}

impl Limits {
    /// The limit on handshakes from the machine's own addresses.
    fn own(self) -> u32 {
        (self.all / 2).max(1)
    }

    #[cfg(test)]
    /// The default limits.
    pub const CONTRACT: Self = Self {
        all: 256,
        local: 8,
        site: 8,
        source: 8,
    };
}

/// The origin of a connection, for the per-source limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Source {
    /// An IPv4 or IPv4-mapped address.
    V4(std::net::Ipv4Addr),
    /// The /64 prefix of an IPv6 address.
    V6(u64),
}

impl Source {
    pub fn of(address: IpAddr) -> Self {
        match address.to_canonical() {
            IpAddr::V4(address) => Self::V4(address),
            IpAddr::V6(address) => {
                let [a, b, c, d, e, f, g, h, ..] = address.octets();
                Self::V6(u64::from_be_bytes([a, b, c, d, e, f, g, h]))
            }
        }
    }
}

/// The limit that rejected a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum LimitExceeded {
    /// The total limit, or the limit on handshakes from own addresses.
    Full,
    /// The combined limit for peers and remote handshakes.
    PeersFull,
    /// The per-source handshake limit.
    Source,
    /// The per-peer limit. The peer gets one 503 response.
    Share,
}

impl LimitExceeded {
    pub const ALL: [Self; 4] = [Self::Full, Self::PeersFull, Self::Source, Self::Share];

    /// The value used in metric labels.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Full => "full",
            Self::PeersFull => "peers_full",
            Self::Source => "source",
            Self::Share => "share",
        }
    }
}

/// The category in which a connection is counted.
#[derive(Debug, Clone, PartialEq, Eq)]
enum SlotKind {
    /// A handshake from a remote address.
    Foreign(Source),
    /// A handshake from one of the machine's own addresses.
    Own,
    /// A peer on an own address that is over its limit and awaits its 503. Counts both as `Own` and as a peer.
    OverShare,
    /// An authenticated peer.
    Peer(NodeName),
    /// A caller authenticated with the site's own certificate.
    Local,
}

/// Open connections by category.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct ConnectionCounts {
    /// Handshakes from remote addresses.
    pub foreign: u32,
    /// Handshakes from the site's own addresses.
    pub own: u32,
    /// Authenticated peers.
    pub peers: u32,
    /// Authenticated local callers.
    pub local: u32,
}

impl ConnectionCounts {
    /// The total.
    pub fn all(self) -> u32 {
        self.foreign + self.own + self.peers + self.local
    }
}

#[derive(Debug)]
struct SlotTable {
    limits: Limits,
    held: ConnectionCounts,
    over_share: u32,
    sources: HashMap<Source, u32>,
    sites: HashMap<NodeName, u32>,
    /// Handshakes in progress, oldest first.
    pending: BTreeMap<u64, PendingHandshake>,
    next: u64,
}

#[derive(Debug)]
struct PendingHandshake {
    kind: SlotKind,
    started: Instant,
    /// Notifies the connection that it was evicted.
    evict: oneshot::Sender<()>,
}

impl SlotTable {
    /// Evicts the oldest eligible handshake that is at least `min_age` old. Returns whether there was one.
    fn evict(&mut self, now: Instant, min_age: Duration) -> bool {
        let only_own = self.is_full_of_own();
        let oldest = self
            .pending
            .iter()
            .take_while(|(_, pending)| now.saturating_duration_since(pending.started) >= min_age)
            .find(|(_, pending)| {
                !only_own || matches!(pending.kind, SlotKind::Own | SlotKind::OverShare)
            })
            .map(|(id, _)| *id);
        let Some(oldest) = oldest.and_then(|id| self.pending.remove(&id)) else {
            return false;
        };
        self.release(&oldest.kind);
        let _ = oldest.evict.send(());
        true
    }

    fn count_mut(&mut self, kind: &SlotKind) -> &mut u32 {
        match kind {
            SlotKind::Foreign(_) => &mut self.held.foreign,
            SlotKind::Own | SlotKind::OverShare => &mut self.held.own,
            SlotKind::Peer(_) => &mut self.held.peers,
            SlotKind::Local => &mut self.held.local,
        }
    }

    fn add(&mut self, kind: &SlotKind) {
        *self.count_mut(kind) += 1;
        match kind {
            SlotKind::Foreign(source) => *self.sources.entry(*source).or_default() += 1,
            SlotKind::Peer(site) => *self.sites.entry(site.clone()).or_default() += 1,
            SlotKind::OverShare => self.over_share += 1,
            SlotKind::Own | SlotKind::Local => {}
        }
    }

    fn release(&mut self, kind: &SlotKind) {
        let count = self.count_mut(kind);
        *count = count.saturating_sub(1);
        match kind {
            SlotKind::Foreign(source) => decrement(&mut self.sources, source),
            SlotKind::Peer(site) => decrement(&mut self.sites, site),
            SlotKind::OverShare => self.over_share = self.over_share.saturating_sub(1),
            SlotKind::Own | SlotKind::Local => {}
        }
    }

    fn has_room_for_peers(&self) -> bool {
        self.held.foreign + self.held.peers + self.over_share
            < self.limits.all.saturating_sub(self.limits.local)
    }

    fn is_full_of_own(&self) -> bool {
        self.held.own >= self.limits.own()
    }

    fn check_new(&self, kind: &SlotKind) -> Result<(), LimitExceeded> {
        if self.held.all() >= self.limits.all || (*kind == SlotKind::Own && self.is_full_of_own()) {
            return Err(LimitExceeded::Full);
        }
        if let SlotKind::Foreign(source) = kind {
            if !self.has_room_for_peers() {
                return Err(LimitExceeded::PeersFull);
            }
            if self.sources.get(source).copied().unwrap_or(0) >= self.limits.source {
                return Err(LimitExceeded::Source);
            }
        }
        Ok(())
    }

    fn check_identified(&self, from: &SlotKind, to: &SlotKind) -> Result<(), LimitExceeded> {
        if let SlotKind::Peer(site) = to {
            // A remote handshake already counts towards this limit.
            if *from == SlotKind::Own && !self.has_room_for_peers() {
                return Err(LimitExceeded::PeersFull);
            }
            if self.sites.get(site).copied().unwrap_or(0) >= self.limits.site {
                return Err(LimitExceeded::Share);
            }
        }
        Ok(())
    }
}

/// Removes the entry at zero, so that the map does not grow with every source ever seen.
fn decrement<K: std::hash::Hash + Eq>(counts: &mut HashMap<K, u32>, key: &K) {
    if let Some(count) = counts.get_mut(key) {
        *count = count.saturating_sub(1);
        if *count == 0 {
            counts.remove(key);
        }
    }
}

/// A shared handle to the connection accounting.
#[derive(Debug, Clone)]
pub struct Admission {
    table: Arc<Mutex<SlotTable>>,
    /// Notified whenever a slot may have become available.
    pub freed: Arc<Notify>,
}

impl Admission {
    pub fn new(limits: Limits) -> Self {
        let table = SlotTable {
            limits,
            held: ConnectionCounts::default(),
            over_share: 0,
            sources: HashMap::new(),
            sites: HashMap::new(),
            pending: BTreeMap::new(),
            next: 0,
        };
        Self {
            table: Arc::new(Mutex::new(table)),
            freed: Arc::default(),
        }
    }

    /// The current connection counts.
    pub fn held(&self) -> ConnectionCounts {
        self.table.locked().held
    }

    /// Takes a slot for a new connection. `is_own` means that it comes from one of the machine's own addresses. The
    /// returned receiver fires if the handshake is evicted.
    pub fn acquire(
        &self,
        address: IpAddr,
        is_own: bool,
        now: Instant,
    ) -> Result<(Slot, oneshot::Receiver<()>), LimitExceeded> {
        self.acquire_evicting(address, is_own, now, STALL_AGE)
    }

    /// Takes a slot for a connection from an own address that can wait no longer, by evicting the oldest own-address
    /// handshake regardless of age (real handshakes finish within milliseconds). Fails unless those are at their limit.
    pub fn force_acquire(
        &self,
        address: IpAddr,
        now: Instant,
    ) -> Result<(Slot, oneshot::Receiver<()>), LimitExceeded> {
        if !self.table.locked().is_full_of_own() {
            return Err(LimitExceeded::Full);
        }
        self.acquire_evicting(address, true, now, Duration::ZERO)
    }

    /// Evicts the oldest stalled handshake. Returns whether there was one.
    pub fn evict_stalled(&self, now: Instant) -> bool {
        self.table.locked().evict(now, STALL_AGE)
    }

    fn acquire_evicting(
        &self,
        address: IpAddr,
        is_own: bool,
        now: Instant,
        min_age: Duration,
    ) -> Result<(Slot, oneshot::Receiver<()>), LimitExceeded> {
        let kind = if is_own {
            SlotKind::Own
        } else {
            SlotKind::Foreign(Source::of(address))
        };
        let mut table = self.table.locked();
        match table.check_new(&kind) {
            Err(LimitExceeded::Full) if is_own && table.evict(now, min_age) => {}
            checked => checked?,
        }
        table.add(&kind);
        let (evict, evicted) = oneshot::channel();
        let id = table.next;
        table.next = id.wrapping_add(1);
        let pending = PendingHandshake {
            kind: kind.clone(),
            started: now,
            evict,
        };
        table.pending.insert(id, pending);
        drop(table);
        let slot = Slot {
            admission: self.clone(),
            kind,
            id: Some(id),
        };
        Ok((slot, evicted))
    }
}

/// A connection's slot, released on drop.
#[derive(Debug)]
pub struct Slot {
    admission: Admission,
    kind: SlotKind,
    /// Set until the caller is identified.
    id: Option<u64>,
}

impl Slot {
    /// Recounts the connection as `caller` after the handshake. On error it counts as a handshake until dropped.
    pub fn identify(&mut self, caller: &Caller) -> Result<(), LimitExceeded> {
        let to = match caller {
            Caller::Local => SlotKind::Local,
            Caller::Peer(site) => SlotKind::Peer(site.clone()),
        };
        let mut table = self.admission.table.locked();
        let Some(id) = self.id.filter(|id| table.pending.contains_key(id)) else {
            return Err(LimitExceeded::Full); // already evicted
        };
        let admitted = table.check_identified(&self.kind, &to);
        if admitted == Err(LimitExceeded::Share) && self.kind == SlotKind::Own {
            table.release(&self.kind);
            self.kind = SlotKind::OverShare;
            table.add(&self.kind);
            if let Some(handshake) = table.pending.get_mut(&id) {
                handshake.kind = SlotKind::OverShare;
            }
        }
        admitted?;
        table.pending.remove(&id);
        table.release(&self.kind);
        table.add(&to);
        drop(table);
        self.id = None;
        self.kind = to;
        self.admission.freed.notify_one();
        Ok(())
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        let mut table = self.admission.table.locked();
        let is_held = match self.id {
            Some(id) => table.pending.remove(&id).is_some(),
            None => true,
        };
        if is_held {
            table.release(&self.kind);
        }
        drop(table);
        self.admission.freed.notify_one();
    }
}

#[cfg(test)]
mod tests;
