//! Connects a [`GossipNode`] to the socket, the clock and the rest of the daemon.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::time::{MissedTickBehavior, interval};

use super::SwimTask;
use super::addresses::AddressBook;
use super::health::HealthMonitor;
use super::socket::Socket;
use crate::gossip::{DropReason, GossipNode, MAX_DATAGRAM_BYTES, SwimConfig, SwimFile};
use crate::signals::conditions::flags_in;
use crate::signals::observation::observe;
use crate::signals::{Moment, Row};
use crate::site::clock::now;
use crate::site::config::LoadedConfig;
use crate::site::metrics::Counter;
use crate::types::{NodeName, Seed, SignalMode, is_special};

/// Names are resolved again every six probe intervals.
const ROUNDS_PER_LOOKUP: u32 = 60;
/// Minimum time between two warnings of one kind.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);

/// SWIM with one port and timing.
pub(super) struct Session<'a> {
    task: &'a SwimTask,
    loaded: Arc<LoadedConfig>,
    file: SwimFile,
    node: GossipNode,
    socket: Socket,
    addresses: AddressBook,
    /// The scraped rows that were last published.
    published: Vec<Arc<[Row]>>,
    members: BTreeSet<NodeName>,
    monitor: HealthMonitor,
    warned: BTreeMap<&'static str, Instant>,
}

impl<'a> Session<'a> {
    pub fn new(
        task: &'a SwimTask,
        loaded: &Arc<LoadedConfig>,
        config: &SwimConfig,
        socket: Socket,
    ) -> Self {
        let (site, settings) = (&loaded.site, config.file.settings);
        tracing::info!(port = settings.port, "SWIM started");
        Self {
            task,
            loaded: Arc::clone(loaded),
            file: config.file.clone(),
            node: GossipNode::new(
                &site.site,
                site.mode,
                settings,
                config.keys.clone(),
                rand::random(),
                now(),
            ),
            socket,
            addresses: AddressBook::default(),
            published: Vec::new(),
            members: BTreeSet::new(),
            monitor: HealthMonitor::new(settings),
            warned: BTreeMap::new(),
        }
    }

    /// Returns `Continue` if new settings need a new session, and `Break` if the daemon is stopping.
    pub async fn run(mut self) -> ControlFlow<()> {
        let mut config = self.task.loaded.clone();
        let mut leave = self.task.handle.leave.subscribe();
        let mut rounds = interval(self.node.round_interval());
        let mut lookups = interval(self.node.round_interval() * ROUNDS_PER_LOOKUP);
        rounds.set_missed_tick_behavior(MissedTickBehavior::Delay);
        lookups.set_missed_tick_behavior(MissedTickBehavior::Delay);
        // The extra byte detects an oversized datagram.
        let mut buffer = [0; MAX_DATAGRAM_BYTES + 1];
        self.update_addresses();
        loop {
            let mut source = None;
            tokio::select! {
                // Datagrams come last, so that a flood delays neither new keys nor probes.
                biased;
                _ = leave.changed() => {
                    self.node.leave();
                    self.flush(None);
                    return ControlFlow::Break(());
                }
                changed = config.changed() => {
                    if changed.is_err() {
                        return ControlFlow::Break(());
                    }
                    let loaded = Arc::clone(&config.borrow_and_update());
                    if !self.reload(loaded) {
                        return ControlFlow::Continue(());
                    }
                }
                _ = lookups.tick() => self.start_lookups(),
                _ = rounds.tick() => {
                    self.round();
                    self.update_health();
                }
                received = self.socket.receive(&mut buffer) => match received {
                    Ok((length, from)) => {
                        self.task.shared.metrics.add(Counter::SwimBytes, ["received"], length as u64);
                        self.node.receive(from, buffer.get(..length).unwrap_or_default(), now().steady);
                        source = Some(from);
                    }
                    Err(_) => self.task.shared.metrics.count(Counter::SwimFailures, ["receive"]),
                },
            }
            self.flush(source);
        }
    }

    /// Applies a configuration. Returns false if it needs a new session.
    fn reload(&mut self, loaded: Arc<LoadedConfig>) -> bool {
        let config = loaded.swim.as_ref();
        let Some(config) = config.filter(|config| config.file.settings == self.file.settings)
        else {
            return false;
        };
        self.node.set_keys(config.keys.clone());
        self.file = config.file.clone();
        self.loaded = loaded;
        self.start_lookups();
        self.update_addresses();
        self.update_members();
        true
    }

    fn own_endpoint(&self) -> Option<(String, u16)> {
        match &self.file.advertise {
            Some(endpoint) => Some((endpoint.host(), endpoint.port())),
            None => Some((
                self.loaded.own_host.as_ref()?.to_string(),
                self.file.settings.port,
            )),
        }
    }

    fn start_lookups(&mut self) {
        let peers = self
            .loaded
            .peers
            .peers
            .iter()
            .map(|peer| peer.host.to_string());
        let seeds = self.file.seeds.iter().map(Seed::host);
        let own = self.own_endpoint().map(|(host, _)| host);
        self.addresses
            .refresh(peers.chain(seeds).chain(own).collect());
    }

    fn update_addresses(&mut self) {
        let (book, port) = (&self.addresses, self.file.settings.port);
        let peers = self.loaded.peers.peers.iter();
        self.node.set_peers(
            peers.map(|peer| (peer.name.clone(), book.get(&peer.host.to_string(), port))),
        );
        let seeds = self.file.seeds.iter();
        self.node.set_seeds(
            seeds
                .flat_map(|seed| book.get(&seed.host(), seed.port()))
                .collect(),
        );
        // Many systems resolve their own name to a loopback address.
        let mut own = self
            .own_endpoint()
            .into_iter()
            .flat_map(|(host, port)| book.get(&host, port));
        let own = own.find(|address| self.is_allowed(*address));
        self.node.advertise(own);
    }

    fn is_allowed(&self, address: SocketAddr) -> bool {
        self.loaded.site.settings.special_addresses || !is_special(address.ip())
    }

    fn round(&mut self) {
        if self.addresses.collect(&self.task.shared.metrics) {
            self.update_addresses();
        }
        let now = now();
        let shares_load = self.loaded.site.mode == SignalMode::Gossip;
        if shares_load {
            self.publish(now);
        }
        self.node.tick(now.steady);
        let changed = self.node.take_changed();
        if changed.is_empty() {
            return;
        }
        self.update_members();
        if shares_load {
            for site in changed {
                let observations = self.node.observations(&site, now);
                let flags = self.node.flags(&site);
                self.task
                    .shared
                    .cache
                    .gossiped
                    .set(site, observations, flags, now);
            }
        }
        self.task.shared.changed.notify_one();
    }

    /// Scores and publishes the site's providers if there was a scrape since the last round.
    fn publish(&mut self, now: Moment) {
        let rows = self.task.shared.cache.own_rows(now);
        if rows
            .iter()
            .map(Arc::as_ptr)
            .eq(self.published.iter().map(Arc::as_ptr))
        {
            return;
        }
        let visible = self.loaded.providers.file.restrictions.visible(&rows, None);
        let observations = visible
            .iter()
            .flat_map(|rows| observe(rows, &self.loaded.watches, SignalMode::Gossip, now.wall));
        self.node.publish(observations.collect(), now);
        self.node
            .set_flags(visible.iter().flat_map(|rows| flags_in(rows)).collect());
        self.published = rows;
    }

    fn update_members(&mut self) {
        let members: BTreeSet<NodeName> =
            self.node.members().map(|(name, _)| name.clone()).collect();
        for peer in members.difference(&self.members) {
            tracing::info!(%peer, "SWIM member joined");
            self.task.shared.cache.record_join(peer);
        }
        for peer in self.members.difference(&members) {
            tracing::info!(%peer, "SWIM member left or failed");
            if self.node.has_left(peer) {
                self.task.shared.cache.record_departure(peer, now());
            } else {
                self.task.shared.cache.record_failure(peer);
            }
        }
        self.task.shared.metrics.set_swim_members(members.len());
        self.members = members;
        self.task
            .shared
            .members
            .set_advertised(self.node.members().filter_map(|(name, address)| {
                let address = address.filter(|address| self.is_allowed(*address))?;
                Some((name.clone(), address.ip()))
            }));
    }

    fn update_health(&mut self) {
        let declared = self.loaded.peers.peers.iter().map(|peer| &peer.name);
        let missing = declared.filter(|name| !self.members.contains(*name));
        let has_duplicate = self.node.has_duplicate();
        let health = &self.task.handle.health;
        health.send_modify(|health| {
            self.monitor.update(health, missing, has_duplicate);
            health.members.clone_from(&self.members);
        });
    }

    /// Sends the node's datagrams and counts its drops. `source` is the sender of the datagram just handled.
    fn flush(&mut self, source: Option<SocketAddr>) {
        let metrics = &self.task.shared.metrics;
        for (to, datagram) in self.node.take_datagrams() {
            if !self.is_allowed(to) {
                metrics.add(Counter::SwimDropped, ["special_address"], 1);
                if self.should_warn("special_address") {
                    tracing::warn!(%to, "SWIM does not send to this address unless `special_addresses` is set");
                }
                continue;
            }
            match self.socket.send(&datagram, to) {
                Ok(length) => metrics.add(Counter::SwimBytes, ["sent"], length as u64),
                Err(error) => {
                    metrics.count(Counter::SwimFailures, ["send"]);
                    if self.should_warn("send") {
                        tracing::warn!(%to, %error, "failed to send a SWIM datagram");
                    }
                }
            }
        }
        for (reason, times) in self.node.take_dropped().iter() {
            metrics.add(Counter::SwimDropped, [reason.as_str()], times);
            let follows_restart =
                matches!(reason, DropReason::StaleEpoch | DropReason::RateLimited);
            if !follows_restart && self.should_warn(reason.as_str()) {
                let source = source.map(tracing::field::display);
                tracing::warn!(reason = reason.as_str(), source, "dropped a SWIM message");
            }
        }
    }

    fn should_warn(&mut self, kind: &'static str) -> bool {
        let is_due = self
            .warned
            .get(kind)
            .is_none_or(|at| at.elapsed() >= WARNING_INTERVAL);
        if is_due {
            self.warned.insert(kind, Instant::now());
        }
        is_due
    }
}
