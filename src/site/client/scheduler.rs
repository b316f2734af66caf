//! Schedules polls, with a timer per peer and a limit on concurrency.
//!
//! An unresponsive peer occupies a slot for seconds, and most peers may be unresponsive. Healthy peers therefore have
//! priority, and a quarter of the slots is reserved for them. Healthy and new peers are first probed with a short
//! timeout, then requeued for a full poll if the probe times out, so a mass outage does not delay the remaining peers.
//! Among peers in the same state, the most overdue goes first.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use crate::site::membership::Member;
use crate::types::NodeName;

/// A peer's state, in order of priority.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum PeerState {
    /// The last poll succeeded.
    Healthy,
    /// The peer was healthy, but its latest probe timed out.
    Suspect,
    /// Not polled yet.
    Unknown,
    /// The last poll failed.
    Failing,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PollOutcome {
    Succeeded,
    Failed,
    /// The short probe timed out, so a full poll is due.
    ProbeTimedOut,
}

#[derive(Debug)]
struct Peer {
    member: Member,
    state: PeerState,
    /// The time of the next poll, or the start of the one in progress.
    due: Instant,
    in_flight: bool,
    /// Whether the peer was removed during a poll.
    is_removed: bool,
}

/// Waiting peers, ordered by due time.
type Queue = BTreeSet<(Instant, NodeName)>;

#[derive(Debug)]
pub struct PollScheduler {
    interval: Duration,
    max: usize,
    /// Maximum concurrent polls of peers that are not healthy.
    max_unhealthy: usize,
    peers: BTreeMap<NodeName, Peer>,
    queues: BTreeMap<PeerState, Queue>,
    polls: usize,
    unhealthy_polls: usize,
}

impl PollScheduler {
    /// Creates an empty scheduler that polls each peer once per `interval`.
    pub fn new(interval: Duration, max: usize) -> Self {
        let max = max.max(1);
        let reserved = if max == 1 { 0 } else { (max / 4).max(1) };
        Self {
            interval,
            max,
            max_unhealthy: max.saturating_sub(reserved),
            peers: BTreeMap::new(),
            queues: BTreeMap::new(),
            polls: 0,
            unhealthy_polls: 0,
        }
    }

    /// Updates the set of peers. New peers are due immediately.
    pub fn set_members(&mut self, alive: Vec<Member>, now: Instant) {
        let names: BTreeSet<&NodeName> = alive.iter().map(|member| &member.name).collect();
        let gone: Vec<NodeName> = self
            .peers
            .keys()
            .filter(|name| !names.contains(*name))
            .cloned()
            .collect();
        for name in gone {
            match self.peers.get_mut(&name) {
                Some(peer) if peer.in_flight => peer.is_removed = true,
                Some(_) => {
                    self.dequeue(&name);
                    self.peers.remove(&name);
                }
                None => {}
            }
        }
        for member in alive {
            if let Some(peer) = self.peers.get_mut(&member.name) {
                peer.is_removed = false;
                peer.member = member;
                continue;
            }
            let name = member.name.clone();
            let peer = Peer {
                member,
                state: PeerState::Unknown,
                due: now,
                in_flight: false,
                is_removed: false,
            };
            self.peers.insert(name.clone(), peer);
            self.queue(&name);
        }
    }

    /// Starts the next poll. `None` if no peer is due or no slot is free.
    pub fn next(&mut self, now: Instant) -> Option<(Member, PeerState)> {
        if self.polls >= self.max {
            return None;
        }
        let name = {
            let mut firsts = self.eligible().filter_map(|queue| queue.first());
            let (_, name) = firsts.find(|(due, _)| *due <= now)?;
            name.clone()
        };
        self.dequeue(&name);
        let peer = self.peers.get_mut(&name)?;
        (peer.in_flight, peer.due) = (true, now);
        self.polls = self.polls.saturating_add(1);
        if peer.state != PeerState::Healthy {
            self.unhealthy_polls = self.unhealthy_polls.saturating_add(1);
        }
        Some((peer.member.clone(), peer.state))
    }

    /// Records the outcome of a poll and reschedules the peer.
    pub fn finished(&mut self, name: &NodeName, outcome: PollOutcome, now: Instant) {
        let Some(peer) = self.peers.get_mut(name).filter(|peer| peer.in_flight) else {
            return;
        };
        self.polls = self.polls.saturating_sub(1);
        if peer.state != PeerState::Healthy {
            self.unhealthy_polls = self.unhealthy_polls.saturating_sub(1);
        }
        peer.in_flight = false;
        if peer.is_removed {
            self.peers.remove(name);
            return;
        }
        peer.state = match (outcome, peer.state) {
            (PollOutcome::Succeeded, _) => PeerState::Healthy,
            (PollOutcome::ProbeTimedOut, PeerState::Healthy) => PeerState::Suspect,
            (PollOutcome::Failed | PollOutcome::ProbeTimedOut, _) => PeerState::Failing,
        };
        // The interval counts from the start of the poll. Missed polls are skipped.
        peer.due = match outcome {
            PollOutcome::ProbeTimedOut => now,
            PollOutcome::Succeeded | PollOutcome::Failed => now.max(peer.due + self.interval),
        };
        self.queue(name);
    }

    /// The next time a poll can start. `None` if none can start until a poll finishes or a peer is added.
    pub fn next_due(&self) -> Option<Instant> {
        if self.polls >= self.max {
            return None;
        }
        let firsts = self.eligible().filter_map(|queue| queue.first());
        firsts.map(|(due, _)| *due).min()
    }

    /// The queues that may use a free slot, in order of priority.
    fn eligible(&self) -> impl Iterator<Item = &Queue> {
        let is_open = self.unhealthy_polls < self.max_unhealthy;
        let queues = self.queues.iter();
        queues.filter_map(move |(state, queue)| {
            (is_open || *state == PeerState::Healthy).then_some(queue)
        })
    }

    fn queue(&mut self, name: &NodeName) {
        if let Some(peer) = self.peers.get(name) {
            let (due, queue) = (peer.due, self.queues.entry(peer.state).or_default());
            queue.insert((due, name.clone()));
        }
    }

    fn dequeue(&mut self, name: &NodeName) {
        if let Some(peer) = self.peers.get(name) {
            let (due, queue) = (peer.due, self.queues.entry(peer.state).or_default());
            queue.remove(&(due, name.clone()));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::PeerHost;

    const INTERVAL: Duration = Duration::from_secs(30);

    fn member(name: &str) -> Member {
        Member {
            name: NodeName::new(name).unwrap(),
            host: PeerHost::new("10.0.0.1").unwrap(),
        }
    }

    /// Simulates polling and returns each peer's poll times and the peak concurrency. Peers whose names start with `a`
    /// stop responding at second `silent_from`; the others respond in 100 ms.
    fn polls(
        names: &[String],
        silent_from: u64,
        seconds: u64,
    ) -> (BTreeMap<String, Vec<Duration>>, usize) {
        let silent_from = Duration::from_secs(silent_from);
        let begin = Instant::now();
        let mut scheduler = PollScheduler::new(INTERVAL, 8);
        scheduler.set_members(names.iter().map(|name| member(name)).collect(), begin);
        let mut running: Vec<(Instant, NodeName, PollOutcome)> = Vec::new();
        let mut polls: BTreeMap<String, Vec<Duration>> = BTreeMap::new();
        let (mut now, mut at_once) = (begin, 0);
        while now < begin + Duration::from_secs(seconds) {
            while let Some((member, state)) = scheduler.next(now) {
                let name = member.name.as_str().to_owned();
                let is_silent = name.starts_with('a') && now - begin >= silent_from;
                let (takes, outcome) = match (is_silent, state) {
                    (true, PeerState::Unknown) => (1_000, PollOutcome::ProbeTimedOut),
                    (true, PeerState::Healthy) => (2_000, PollOutcome::ProbeTimedOut),
                    (true, PeerState::Failing) => (5_000, PollOutcome::Failed),
                    (true, PeerState::Suspect) => (10_000, PollOutcome::Failed),
                    (false, _) => (100, PollOutcome::Succeeded),
                };
                running.push((now + Duration::from_millis(takes), member.name, outcome));
                at_once = at_once.max(running.len());
                polls.entry(name).or_default().push(now - begin);
            }
            let ends = running.iter().map(|(end, ..)| *end).min();
            now = ends.into_iter().chain(scheduler.next_due()).min().unwrap();
            running.retain(|(end, name, outcome)| {
                if *end <= now {
                    scheduler.finished(name, *outcome, now);
                }
                *end > now
            });
        }
        (polls, at_once)
    }

    #[test]
    fn healthy_peers_are_polled_on_time_among_110_unresponsive_peers() {
        let mut names: Vec<String> = (0..110).map(|n| format!("a{n:03}")).collect();
        names.extend(["y".to_owned(), "z".to_owned()]);
        let (polls, at_once) = polls(&names, 0, 600);
        assert_eq!(at_once, 8);
        for live in ["y", "z"] {
            let times = &polls[live];
            assert!(times[0] < Duration::from_secs(20), "{:?}", times[0]);
            for pair in times.windows(2) {
                assert_eq!(pair[1] - pair[0], INTERVAL);
            }
        }
        // Failing peers are polled round-robin.
        let counts = polls.iter().filter(|(name, _)| name.starts_with('a'));
        let counts: Vec<usize> = counts.map(|(_, times)| times.len()).collect();
        let (min, max) = (counts.iter().min(), counts.iter().max());
        assert!(
            *min.unwrap() >= 5 && max.unwrap() - min.unwrap() <= 1,
            "{counts:?}"
        );
    }

    #[test]
    fn healthy_peers_are_polled_on_time_when_110_peers_fail_at_once() {
        let mut names: Vec<String> = (0..110).map(|n| format!("a{n:03}")).collect();
        names.extend(["y".to_owned(), "z".to_owned()]);
        let (polls, _) = polls(&names, 100, 600);
        for live in ["y", "z"] {
            for pair in polls[live].windows(2) {
                assert!(pair[1] - pair[0] < Duration::from_secs(60), "{pair:?}");
            }
        }
    }

    #[test]
    fn one_silent_peer_delays_no_other() {
        let names = ["a", "b", "c"].map(str::to_owned);
        let (polls, _) = polls(&names, 0, 301);
        let each = |n: u32| INTERVAL * n;
        assert_eq!(polls["b"], (0..=10).map(each).collect::<Vec<_>>());
        assert_eq!(polls["c"], polls["b"]);
        // The timed-out probe is followed by a full poll, and then by one every 30 s.
        let failing: Vec<_> = (0..=9).map(|n| Duration::from_secs(1) + each(n)).collect();
        assert_eq!(polls["a"][0], Duration::ZERO);
        assert_eq!(polls["a"][1..], failing);
    }

    #[test]
    fn removed_peer_is_dropped_and_new_peer_is_polled_immediately() {
        let now = Instant::now();
        let mut scheduler = PollScheduler::new(INTERVAL, 1);
        scheduler.set_members(vec![member("a"), member("b")], now);
        let (first, state) = scheduler.next(now).unwrap();
        assert_eq!((first.name.as_str(), state), ("a", PeerState::Unknown));
        assert_eq!((scheduler.next(now), scheduler.next_due()), (None, None));
        scheduler.set_members(vec![member("c")], now);
        scheduler.finished(&first.name, PollOutcome::Succeeded, now);
        let (second, _) = scheduler.next(now).unwrap();
        assert_eq!(second.name.as_str(), "c");
        scheduler.finished(&second.name, PollOutcome::Succeeded, now);
        assert_eq!(
            (scheduler.next(now), scheduler.next_due()),
            (None, Some(now + INTERVAL))
        );
        let again = scheduler.next(now + INTERVAL).unwrap();
        assert_eq!((again.0, again.1), (second, PeerState::Healthy));
    }
}
