//! Joining, rejoining and the admission of messages.
//!
//! A site keeps sending hellos to seeds and to declared peers that are not members, which also heals partitions. The
//! welcome gives it the identity to announce itself to.

use std::net::SocketAddr;

use rand::RngExt as _;
use rand::seq::IndexedRandom as _;

use super::GossipNode;
use crate::gossip::ROUNDS_PER_PROBE;
use crate::gossip::message::{Body, DropReason, Instance, MemberId, Message};
use crate::gossip::peer::Peer;

/// The number of peers, and of seeds, that one attempt to join contacts.
const JOIN_FANOUT: usize = 3;

/// This many conflicts, each within [`CONFLICT_ROUNDS`] of the last, show a second daemon.
const DUPLICATE_CONFLICTS: u32 = 4;
const CONFLICT_ROUNDS: u64 = 12 * ROUNDS_PER_PROBE;

/// Counts how often peers knew a higher epoch of this site. A clock that was set back causes that at startup only,
/// whereas two daemons with one name keep superseding each other.
#[derive(Default)]
pub(super) struct EpochConflicts {
    count: u32,
    last_round: u64,
}

impl EpochConflicts {
    fn recent(&self, round: u64) -> u32 {
        if round - self.last_round < CONFLICT_ROUNDS {
            self.count
        } else {
            0
        }
    }

    fn record(&mut self, round: u64) {
        self.count = self.recent(round).saturating_add(1);
        self.last_round = round;
    }
}

impl GossipNode {
    /// Whether another daemon is running under this site's name.
    pub fn has_duplicate(&self) -> bool {
        self.conflicts.recent(self.round) >= DUPLICATE_CONFLICTS
    }

    pub(super) fn send_hellos(&mut self) {
        if self.alive.len() == self.peers.len() {
            return;
        }
        let missing: Vec<&Peer> = self.peers.values().filter(|peer| !peer.is_alive).collect();
        let chosen = missing.sample(&mut self.random, JOIN_FANOUT);
        let mut addresses: Vec<SocketAddr> = chosen.flat_map(|peer| peer.addresses()).collect();
        addresses.extend(self.seeds.sample(&mut self.random, JOIN_FANOUT));
        addresses.sort_unstable();
        addresses.dedup();
        let hello = Message {
            from: self.instance(),
            to: None,
            sequence: 0,
            body: Body::Hello,
        };
        for address in addresses {
            self.seal(address, &hello);
        }
    }

    /// Welcomes a declared site, at most once per round.
    pub(super) fn on_hello(
        &mut self,
        source: SocketAddr,
        from: Instance,
    ) -> Result<(), DropReason> {
        // A site may be one of its own seeds.
        if from == self.instance() {
            return Ok(());
        }
        let peer = self
            .peers
            .get_mut(&from.site)
            .ok_or(DropReason::UnknownSite)?;
        if peer.welcomed.replace(self.round) == Some(self.round) {
            return Err(DropReason::RateLimited);
        }
        let welcome = Body::Welcome {
            identity: self.detector.identity(),
            known_epoch: peer.known_epoch(),
        };
        self.send(from, Some(source), welcome);
        Ok(())
    }

    pub(super) fn on_welcome(
        &mut self,
        from: Instance,
        identity: MemberId,
        known_epoch: u64,
    ) -> Result<(), DropReason> {
        if identity.instance != from {
            return Err(DropReason::Malformed);
        }
        self.supersede(known_epoch);
        self.detector.add(identity);
        self.detector.announce(identity);
        Ok(())
    }

    /// Takes an epoch above that of an earlier run, if the clock was set back since then.
    pub(super) fn supersede(&mut self, known_epoch: u64) {
        let mut identity = self.detector.identity();
        if known_epoch > identity.instance.epoch {
            identity.instance.epoch =
                known_epoch.saturating_add(self.random.random_range(1..1 << 12));
            self.set_identity(identity);
            self.conflicts.record(self.round);
        }
    }

    /// Checks that a message is new, comes from a declared site and is addressed to this run of the daemon.
    pub(super) fn admit(
        &mut self,
        source: SocketAddr,
        message: &Message<'_>,
    ) -> Result<(), DropReason> {
        let (own, from) = (self.instance(), message.from);
        let to = message.to.ok_or(DropReason::Malformed)?;
        if to.site != own.site {
            return Err(DropReason::Replayed);
        }
        let peer = self
            .peers
            .get_mut(&from.site)
            .ok_or(DropReason::UnknownSite)?;
        if to != own || from.epoch < peer.known_epoch() {
            // Tell the sender both epochs, in case the message is not a replay.
            let _ = self.on_hello(source, from);
            return Err(DropReason::StaleEpoch);
        }
        if !peer.received.accept(from.epoch, message.sequence) {
            return Err(DropReason::Replayed);
        }
        peer.source = Some((source, self.now));
        Ok(())
    }
}
