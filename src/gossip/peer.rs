//! The state kept for each declared peer: its addresses and the replay protection.

use std::net::SocketAddr;

use super::message::MemberId;
use crate::types::NodeName;

/// Time for which replies go to the source of a peer's last datagram. NAT devices keep a mapping at least this long.
const SOURCE_TTL_MS: u64 = 20_000;

#[derive(Debug)]
pub(super) struct Peer {
    pub name: NodeName,
    pub declared: Vec<SocketAddr>,
    /// The newest known identity.
    pub identity: Option<MemberId>,
    pub is_alive: bool,
    /// The source and arrival time of the last accepted datagram.
    pub source: Option<(SocketAddr, u64)>,
    /// The sequence number of the last message sent.
    pub sent: u64,
    pub received: ReplayWindow,
    /// The last round in which the peer was sent a welcome.
    pub welcomed: Option<u64>,
}

impl Peer {
    pub fn new(name: NodeName) -> Self {
        Self {
            name,
            declared: Vec::new(),
            identity: None,
            is_alive: false,
            source: None,
            sent: 0,
            received: ReplayWindow::default(),
            welcomed: None,
        }
    }

    pub fn known_epoch(&self) -> u64 {
        let gossiped = self.identity.map_or(0, |identity| identity.instance.epoch);
        gossiped.max(self.received.epoch)
    }

    /// Every address at which the peer may be reachable.
    pub fn addresses(&self) -> Vec<SocketAddr> {
        let mut addresses = self.declared.clone();
        addresses.extend(self.identity.and_then(|identity| identity.advertised));
        addresses.extend(self.source.map(|(address, _)| address));
        addresses.sort_unstable();
        addresses.dedup();
        addresses
    }

    /// The address for the next message. Until the peer responds, its addresses are tried in turn.
    pub fn route(&self, now: u64) -> Option<SocketAddr> {
        if let Some((address, at)) = self.source
            && now.saturating_sub(at) < SOURCE_TTL_MS
        {
            return Some(address);
        }
        let addresses = self.addresses();
        let turn = usize::try_from(self.sent)
            .unwrap_or(0)
            .checked_rem(addresses.len())?;
        addresses.get(turn).copied()
    }
}

/// Accepts each sequence number of an epoch once, and tolerates reordering by up to 127 messages.
#[derive(Debug, Default)]
pub(super) struct ReplayWindow {
    epoch: u64,
    highest: u64,
    /// Bit `n` is set if `highest - n` was accepted.
    seen: u128,
}

impl ReplayWindow {
    /// The caller rejects epochs that are older than the window's.
    pub fn accept(&mut self, epoch: u64, sequence: u64) -> bool {
        if epoch > self.epoch {
            *self = Self {
                epoch,
                ..Self::default()
            };
        }
        let distance = u32::try_from(sequence.abs_diff(self.highest)).unwrap_or(u32::MAX);
        if sequence > self.highest {
            self.seen = self.seen.unbounded_shl(distance) | 1;
            self.highest = sequence;
            return true;
        }
        let before = self.seen;
        self.seen |= 1_u128.unbounded_shl(distance);
        self.seen != before
    }
}
