//! The state machine of one site, and its interface to a driver.

mod join;
mod sync;

use std::collections::{BTreeMap, BTreeSet};
use std::mem::take;
use std::net::SocketAddr;
use std::time::Duration;

use foca::{Member, OwnedNotification};
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};

use self::join::EpochConflicts;
use super::ROUNDS_PER_PROBE;
use super::detector::Detector;
use super::keyring::Keyring;
use super::message::{Body, DropReason, Instance, MemberId, Message, SiteId, site_id};
use super::peer::Peer;
use super::replica::Replica;
use crate::signals::clock::MonotonicMs;
use crate::signals::conditions::SiteFlags;
use crate::signals::observation::Observation;
use crate::signals::{Counts, EpochMs, Moment};
use crate::types::{NodeName, SignalMode, SwimSettings};

/// One site's membership and its replica of all sites' load.
pub struct GossipNode {
    mode: SignalMode,
    settings: SwimSettings,
    detector: Detector,
    replica: Replica,
    peers: BTreeMap<SiteId, Peer>,
    /// The live peers, for random selection.
    alive: Vec<SiteId>,
    seeds: Vec<SocketAddr>,
    keys: Keyring,
    random: StdRng,
    /// Monotonic milliseconds.
    now: u64,
    round: u64,
    own: Publication,
    conflicts: EpochConflicts,
    outbox: Vec<(SocketAddr, Vec<u8>)>,
    changed: BTreeSet<SiteId>,
    dropped: Counts<DropReason>,
}

/// The site's own observations.
struct Publication {
    observations: Vec<Observation>,
    flags: SiteFlags,
    /// The time at which peers forget the last flag. Until then, revisions withdraw that flag.
    flags_expire: u64,
    /// The clock reading that the timestamps of the observations refer to.
    at: Moment,
    revision: u64,
    /// The time at which to write the next revision.
    due: u64,
}

fn milliseconds(time: MonotonicMs) -> u64 {
    MonotonicMs::new(0).age_at(time)
}

impl GossipNode {
    /// Creates a node without peers. Outside tests, `seed` must come from a secure random source.
    pub fn new(
        site: &NodeName,
        mode: SignalMode,
        settings: SwimSettings,
        keys: Keyring,
        seed: [u8; 32],
        now: Moment,
    ) -> Self {
        let mut random = StdRng::from_seed(seed);
        // The clock is only a first guess: peers that know a higher epoch or revision correct it.
        let epoch = EpochMs::new(0).age_at(now.wall) << 12 | random.random_range(0..1_u64 << 12);
        let identity = MemberId {
            instance: Instance {
                site: site_id(site),
                epoch,
            },
            renewal: 0,
            advertised: None,
        };
        Self {
            mode,
            settings,
            detector: Detector::new(identity, settings, StdRng::from_seed(random.random())),
            replica: Replica::default(),
            peers: BTreeMap::new(),
            alive: Vec::new(),
            seeds: Vec::new(),
            keys,
            random,
            now: milliseconds(now.steady),
            round: 0,
            own: Publication {
                observations: Vec::new(),
                flags: SiteFlags::new(),
                flags_expire: 0,
                at: now,
                revision: epoch,
                due: 0,
            },
            conflicts: EpochConflicts::default(),
            outbox: Vec::new(),
            changed: BTreeSet::new(),
            dropped: Counts::default(),
        }
    }

    /// The interval at which to call [`Self::tick`].
    pub fn round_interval(&self) -> Duration {
        Duration::from_millis(u64::from(self.settings.probe_interval_ms) / ROUNDS_PER_PROBE)
    }

    /// Replaces the keys.
    pub fn set_keys(&mut self, keys: Keyring) {
        self.keys = keys;
    }

    /// Replaces the declared sites and their addresses, and forgets all other sites.
    pub fn set_peers(&mut self, peers: impl IntoIterator<Item = (NodeName, Vec<SocketAddr>)>) {
        let mut removed = take(&mut self.peers);
        for (name, declared) in peers {
            let site = site_id(&name);
            let peer = removed.remove(&site).unwrap_or_else(|| Peer {
                // A site that is declared again may remember earlier sequence numbers.
                sent: self.round << 16,
                ..Peer::new(name)
            });
            self.peers.insert(site, Peer { declared, ..peer });
        }
        self.peers.remove(&self.instance().site);
        self.alive.retain(|site| !removed.contains_key(site));
        for site in removed.into_keys() {
            self.detector.remove(site);
            self.replica.remove(site);
        }
        self.detector.resize(self.peers.len());
        self.flush_detector();
    }

    /// Replaces the additional addresses through which to join.
    pub fn set_seeds(&mut self, seeds: Vec<SocketAddr>) {
        self.seeds = seeds;
    }

    /// Sets the address at which other sites reach this one.
    pub fn advertise(&mut self, advertised: Option<SocketAddr>) {
        let identity = self.detector.identity();
        if identity.advertised != advertised {
            let renewal = identity.renewal.saturating_add(1);
            self.set_identity(MemberId {
                renewal,
                advertised,
                ..identity
            });
            self.flush_detector();
        }
    }

    /// Runs one round of probing, joining and anti-entropy.
    pub fn tick(&mut self, now: MonotonicMs) {
        self.now = milliseconds(now);
        self.detector.tick(self.now);
        self.flush_detector();
        if self.own.due <= self.now {
            self.write_revision();
        }
        let is_probe_round = self.round.is_multiple_of(ROUNDS_PER_PROBE);
        if is_probe_round {
            self.changed.extend(self.replica.expire(self.now));
        }
        if is_probe_round || (self.alive.is_empty() && self.round < ROUNDS_PER_PROBE) {
            self.send_hellos();
        }
        // In poll mode, records carry only identities, which rarely change.
        if is_probe_round || self.mode == SignalMode::Gossip {
            self.send_digest();
        }
        self.round += 1;
    }

    /// Handles a datagram.
    pub fn receive(&mut self, source: SocketAddr, datagram: &[u8], now: MonotonicMs) {
        self.now = milliseconds(now);
        if let Err(reason) = self.dispatch(source, datagram) {
            self.dropped.add(reason);
        }
        self.flush_detector();
    }

    /// Announces that the site is stopping. The driver sends the remaining datagrams and drops the node.
    pub fn leave(&mut self) {
        self.detector.leave();
        self.flush_detector();
    }

    /// The datagrams to send.
    pub fn take_datagrams(&mut self) -> Vec<(SocketAddr, Vec<u8>)> {
        take(&mut self.outbox)
    }

    /// The drops since the last call.
    pub fn take_dropped(&mut self) -> Counts<DropReason> {
        take(&mut self.dropped)
    }

    /// The peers whose membership or load changed since the last call.
    pub fn take_changed(&mut self) -> Vec<NodeName> {
        let changed = take(&mut self.changed).into_iter();
        changed
            .filter_map(|site| Some(self.peers.get(&site)?.name.clone()))
            .collect()
    }

    /// The live peers and their advertised addresses.
    pub fn members(&self) -> impl Iterator<Item = (&NodeName, Option<SocketAddr>)> {
        let alive = self.peers.values().filter(|peer| peer.is_alive);
        alive.map(|peer| {
            (
                &peer.name,
                peer.identity.and_then(|identity| identity.advertised),
            )
        })
    }

    /// Whether a peer has announced its departure, as opposed to falling silent.
    pub(crate) fn has_left(&self, name: &NodeName) -> bool {
        let identity = self
            .peers
            .get(&site_id(name))
            .and_then(|peer| peer.identity);
        identity.is_some_and(|identity| self.detector.has_left(identity))
    }

    fn instance(&self) -> Instance {
        self.detector.identity().instance
    }

    fn set_identity(&mut self, identity: MemberId) {
        self.detector.set_identity(identity);
        self.own.due = 0;
    }

    fn dispatch(&mut self, source: SocketAddr, datagram: &[u8]) -> Result<(), DropReason> {
        let plaintext = self.keys.open(datagram)?;
        let message: Message<'_> = postcard::from_bytes(&plaintext)?;
        let from = message.from;
        if !matches!(message.body, Body::Hello) {
            self.admit(source, &message)?;
        }
        match message.body {
            Body::Hello => self.on_hello(source, from),
            Body::Welcome {
                identity,
                known_epoch,
            } => self.on_welcome(from, identity, known_epoch),
            Body::Swim(packet) => self.on_swim(from, packet),
            Body::Digest(page) => self.on_digest(from, &page),
            Body::Records(records) => {
                for (record, age) in records {
                    if let Err(reason) = self.on_record(record, age) {
                        self.dropped.add(reason);
                    }
                }
                Ok(())
            }
            Body::Flags(records) => {
                self.on_flags(records);
                Ok(())
            }
        }
    }

    fn on_swim(&mut self, from: Instance, packet: &[u8]) -> Result<(), DropReason> {
        let own = self.detector.identity();
        self.detector.receive(from, packet, |member| {
            let site = member.id().instance.site;
            match self.peers.get(&site) {
                // foca scans all members for each update, so skip the most common duplicate.
                Some(peer) => peer.identity.map(Member::alive).as_ref() != Some(member),
                None if site == own.instance.site => *member.id() == own,
                None => {
                    self.dropped.add(DropReason::UnknownSite);
                    false
                }
            }
        })
    }

    fn flush_detector(&mut self) {
        self.detector.schedule(self.now);
        while let Some(notification) = self.detector.next_notification() {
            match notification {
                OwnedNotification::MemberUp(identity) => self.update_member(identity, Some(true)),
                OwnedNotification::MemberDown(identity) => {
                    self.update_member(identity, Some(false))
                }
                OwnedNotification::Rename(_, identity) => self.update_member(identity, None),
                OwnedNotification::Rejoin(_) => self.own.due = 0,
                _ => {}
            }
        }
        while let Some((to, packet)) = self.detector.next_packet() {
            self.send(to.instance, None, Body::Swim(&packet));
        }
    }

    fn update_member(&mut self, identity: MemberId, is_alive: Option<bool>) {
        let site = identity.instance.site;
        let Some(peer) = self.peers.get_mut(&site) else {
            return;
        };
        match (peer.is_alive, is_alive) {
            (false, Some(true)) => self.alive.push(site),
            (true, Some(false)) => self.alive.retain(|other| *other != site),
            _ => {}
        }
        peer.is_alive = is_alive.unwrap_or(peer.is_alive);
        peer.identity = Some(identity);
        self.changed.insert(site);
    }

    /// Sends to a peer, at `address` if one is given.
    fn send(&mut self, to: Instance, address: Option<SocketAddr>, body: Body<'_>) {
        let Some(peer) = self.peers.get_mut(&to.site) else {
            return self.dropped.add(DropReason::UnknownSite);
        };
        peer.sent += 1;
        let sequence = peer.sent;
        let Some(address) = address.or_else(|| peer.route(self.now)) else {
            return self.dropped.add(DropReason::NoAddress);
        };
        self.seal(
            address,
            &Message {
                from: self.instance(),
                to: Some(to),
                sequence,
                body,
            },
        );
    }

    fn seal(&mut self, address: SocketAddr, message: &Message<'_>) {
        let salt = self.random.random::<u128>().to_le_bytes();
        let plaintext = postcard::to_vec(message).ok();
        match plaintext.and_then(|plaintext| self.keys.seal(plaintext, salt)) {
            Some(datagram) => self.outbox.push((address, datagram)),
            None => self.dropped.add(DropReason::TooLarge),
        }
    }
}
