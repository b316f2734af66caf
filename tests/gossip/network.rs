//! A seeded network with delay, reordering, loss and partitions, shared with the benchmark. Times are milliseconds.
#![allow(dead_code, reason = "the tests and the benchmark use different parts")]

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

use grid::testing::gossip::{GossipNode, Keyring, MAX_DATAGRAM_BYTES};
use grid::testing::signals::clock::MonotonicMs;
use grid::testing::signals::measure::{Load, Measured, Signals};
use grid::testing::signals::observation::Observation;
use grid::testing::signals::{EpochMs, Moment};
use grid::testing::types::{NodeName, ProviderName, SignalMode, Strategy, SwimSettings};
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};

pub const PROBE: u64 = 5_000;
pub const ROUND: u64 = PROBE / 10;
/// The IPv4 and UDP headers.
const HEADER_BYTES: usize = 28;

pub fn keys() -> Keyring {
    Keyring::from_entries(&[1; 32], &[], &[]).unwrap()
}

pub fn name(site: usize) -> NodeName {
    NodeName::new(&format!("site-{site}")).unwrap()
}

pub fn address(site: usize) -> SocketAddr {
    SocketAddr::from(([192, 0, 2, 1], u16::try_from(site).unwrap()))
}

#[derive(Clone)]
pub struct Datagram {
    pub from: usize,
    pub to: usize,
    pub bytes: Vec<u8>,
}

enum Event {
    Tick(usize),
    Deliver(Datagram),
}

pub struct Network {
    pub nodes: Vec<GossipNode>,
    pub now: u64,
    pub loss: f64,
    /// These sites reach only each other.
    pub partition: BTreeSet<usize>,
    /// Pairs of sites, the lower one first, that have no direct route.
    pub blocked: BTreeSet<(usize, usize)>,
    pub stopped: BTreeSet<usize>,
    /// The error of each site's wall clock.
    pub skew: Vec<i64>,
    pub bytes_sent: usize,
    /// Collects the delivered datagrams while it is `Some`.
    pub captured: Option<Vec<Datagram>>,
    events: BTreeMap<u64, Vec<Event>>,
    random: StdRng,
}

impl Network {
    /// Starts sites that all declare each other.
    pub fn new(sites: usize, loss: f64, seed: u64) -> Self {
        let mut network = Self {
            nodes: Vec::new(),
            now: 0,
            loss,
            partition: BTreeSet::new(),
            blocked: BTreeSet::new(),
            stopped: BTreeSet::new(),
            skew: vec![0; sites],
            bytes_sent: 0,
            captured: None,
            events: BTreeMap::new(),
            random: StdRng::seed_from_u64(seed),
        };
        for site in 0..sites {
            let node = network.new_node(site);
            network.nodes.push(node);
            let phase = network.random.random_range(0..ROUND);
            network.schedule(phase, Event::Tick(site));
        }
        network
    }

    /// A network without loss in which every site knows that all have a queue depth of 1.
    pub fn converged(sites: usize, seed: u64) -> Self {
        let mut network = Self::new(sites, 0.0, seed);
        network.spread(1, 1.0, 6 * PROBE);
        network
    }

    /// A fresh daemon that declares the network's sites, but is not connected.
    pub fn new_node(&mut self, site: usize) -> GossipNode {
        let (seed, now) = (self.random.random(), self.clock(site));
        let mut node = GossipNode::new(
            &name(site),
            SignalMode::Gossip,
            SwimSettings::default(),
            keys(),
            seed,
            now,
        );
        node.set_peers(self.sites().map(|peer| (name(peer), vec![address(peer)])));
        node.advertise(Some(address(site)));
        node
    }

    pub fn restart(&mut self, site: usize) {
        self.nodes[site] = self.new_node(site);
        self.stopped.remove(&site);
    }

    pub fn sites(&self) -> std::ops::Range<usize> {
        0..self.skew.len()
    }

    pub fn clock(&self, site: usize) -> Moment {
        let skew = self.skew.get(site).unwrap_or(&0);
        Moment {
            wall: EpochMs::new(1_800_000_000_000 + self.now.cast_signed() + skew),
            steady: MonotonicMs::new(self.now + 1_000_000 * site as u64),
        }
    }

    /// Publishes all three signals and a score for each provider.
    pub fn publish_named(
        &mut self,
        site: usize,
        providers: impl Iterator<Item = String>,
        depth: f64,
    ) {
        let now = self.clock(site);
        let measured = |value| {
            Some(Measured {
                value: Load::new(value).unwrap(),
                stamp: now.wall,
            })
        };
        let signals = Signals {
            queue_depth: measured(depth),
            kv_cache_pressure: measured(0.25),
            ready: measured(1.0),
        };
        let observations = providers.map(|provider| Observation {
            site: name(site),
            provider: ProviderName::new(&provider).unwrap(),
            signals,
            scored: Strategy::KvCachePressure.score(&signals, now.wall),
        });
        self.nodes[site].publish(observations.collect(), now);
    }

    pub fn publish(&mut self, site: usize, providers: usize, depth: f64) {
        self.publish_named(
            site,
            (0..providers).map(|n| format!("inference-pool-{n}")),
            depth,
        );
    }

    pub fn view(&self, at: usize, of: usize) -> Vec<Observation> {
        self.nodes[at].observations(&name(of), self.clock(at))
    }

    pub fn depths(&self, at: usize, of: usize) -> Vec<f64> {
        let view = self.view(at, of).into_iter();
        view.map(|observed| observed.signals.queue_depth.unwrap().value.get())
            .collect()
    }

    /// Every ordered pair of different sites.
    pub fn pairs(&self) -> impl Iterator<Item = (usize, usize)> + use<> {
        let sites = self.nodes.len();
        (0..sites).flat_map(move |at| {
            (0..sites)
                .filter(move |of| *of != at)
                .map(move |of| (at, of))
        })
    }

    /// Publishes `depth` at every site, and runs until every site has all of it.
    #[track_caller]
    pub fn spread(&mut self, providers: usize, depth: f64, limit: u64) {
        for site in self.sites() {
            self.publish(site, providers, depth);
        }
        let expected = vec![depth; providers];
        self.until(limit, |network| {
            network
                .pairs()
                .all(|(at, of)| network.depths(at, of) == expected)
        });
    }

    #[track_caller]
    pub fn until(&mut self, limit: u64, is_done: impl Fn(&Self) -> bool) {
        let end = self.now + limit;
        while !is_done(self) {
            assert!(self.now < end, "not done after {limit} ms");
            self.run(ROUND);
        }
    }

    pub fn run(&mut self, duration: u64) {
        let end = self.now + duration;
        while let Some(due) = self.events.first_entry().filter(|due| *due.key() <= end) {
            self.now = *due.key();
            for event in due.remove() {
                self.handle(event);
            }
        }
        self.now = end;
    }

    fn handle(&mut self, event: Event) {
        match event {
            Event::Tick(site) => {
                self.schedule(ROUND, Event::Tick(site));
                if !self.stopped.contains(&site) {
                    let now = self.clock(site).steady;
                    self.nodes[site].tick(now);
                    self.transmit(site);
                }
            }
            Event::Deliver(datagram) if self.stopped.contains(&datagram.to) => {}
            Event::Deliver(datagram) => {
                self.inject(datagram.from, datagram.to, &datagram.bytes);
                self.transmit(datagram.to);
                if let Some(captured) = &mut self.captured {
                    captured.push(datagram);
                }
            }
        }
    }

    pub fn inject(&mut self, from: usize, to: usize, bytes: &[u8]) {
        let now = self.clock(to).steady;
        self.nodes[to].receive(address(from), bytes, now);
    }

    /// Sends a site's pending datagrams.
    pub fn transmit(&mut self, from: usize) {
        for (to, bytes) in self.nodes[from].take_datagrams() {
            assert!(bytes.len() <= MAX_DATAGRAM_BYTES);
            self.bytes_sent += bytes.len() + HEADER_BYTES;
            let to = usize::from(to.port());
            let is_connected = to < self.nodes.len()
                && !self.blocked.contains(&(from.min(to), from.max(to)))
                && self.partition.contains(&from) == self.partition.contains(&to);
            if is_connected && !self.random.random_bool(self.loss) {
                let delay = self.random.random_range(10..100);
                self.schedule(delay, Event::Deliver(Datagram { from, to, bytes }));
            }
        }
    }

    fn schedule(&mut self, delay: u64, event: Event) {
        self.events.entry(self.now + delay).or_default().push(event);
    }
}
