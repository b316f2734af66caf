//! Mutation fuzzing of the datagram decoder and the state machine behind it.
//!
//! `GRID_FUZZ_SECONDS` sets the duration and `GRID_SIM_SEED` the first seed. Most datagrams are decrypted, mutated and
//! encrypted again while in flight, so they pass authentication and replay protection.

use std::time::{Duration, Instant};

use grid::testing::gossip::DropReason;
use grid::testing::signals::Counts;
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};

use super::network::{Network, ROUND, keys};
use crate::support::counts::CountOf as _;

const SITES: usize = 4;
const MAX_RECORDS_PER_SITE: usize = 86;
/// The approximate length of a message header.
const HEADER_BYTES: usize = 34;

fn mutate(bytes: &mut Vec<u8>, random: &mut StdRng) {
    // A damaged header hides the body from the decoder, so mostly spare it.
    let start = if random.random_bool(0.9) {
        HEADER_BYTES
    } else {
        0
    };
    for _ in 0..random.random_range(1..4) {
        if bytes.len() <= start {
            bytes.push(random.random());
            continue;
        }
        let at = random.random_range(start..bytes.len());
        let end = bytes.len().min(at + random.random_range(1..12));
        match random.random_range(0..9) {
            0 => bytes.truncate(at),
            1 => bytes.insert(at, random.random()),
            2 => drop(bytes.drain(at..end)),
            3 => bytes[at..end].fill(0xff),
            4 => bytes[at] = random.random_range(0..12),
            5 => {
                let largest_varint = [0xff; 9].into_iter().chain([1]);
                bytes.splice(at..end, largest_varint);
            }
            6 => {
                let from = random.random_range(0..=at);
                bytes.copy_within(from..from + end - at, at);
            }
            _ => bytes[at] ^= 1 << random.random_range(0..8),
        }
    }
}

/// Runs one mesh for 100 simulated seconds, and counts the outcome of each mutated datagram. `None` means accepted.
fn fuzz(seed: u64, outcomes: &mut Counts<Option<DropReason>>) {
    let mut random = StdRng::seed_from_u64(seed);
    let mut network = Network::new(SITES, 0.0, seed);
    let keys = keys();
    for round in 0..200 {
        network.now += ROUND;
        let site = random.random_range(0..SITES);
        network.publish(site, random.random_range(0..16), f64::from(round));
        if random.random_bool(0.03) {
            network.restart(site);
        }
        for from in network.sites() {
            let now = network.clock(from).steady;
            network.nodes[from].tick(now);
            for (to, mut datagram) in network.nodes[from].take_datagrams() {
                let to = usize::from(to.port()) % SITES;
                let choice = random.random_range(0..20);
                if choice == 0 {
                    mutate(&mut datagram, &mut random);
                } else if choice < 12 {
                    let mut message = keys.open(&datagram).unwrap();
                    mutate(&mut message, &mut random);
                    datagram = keys.seal(message, random.random()).unwrap_or_default();
                }
                network.inject(from, to, &datagram);
                let dropped = network.nodes[to].take_dropped();
                if choice < 12 {
                    outcomes.add(dropped.iter().next().map(|(reason, _)| reason));
                }
            }
            assert!(network.nodes[from].members().count() < SITES);
            assert!(network.nodes[from].record_count() <= SITES * MAX_RECORDS_PER_SITE);
            for signals in network
                .view(from, site)
                .iter()
                .map(|observed| observed.signals)
            {
                for (signal, limit) in [
                    (signals.queue_depth, f64::MAX),
                    (signals.kv_cache_pressure, 1.0),
                    (signals.ready, 1.0),
                ] {
                    assert!(
                        signal.is_none_or(|signal| (0.0..=limit).contains(&signal.value.get()))
                    );
                }
            }
        }
    }
}

#[test]
fn mutated_datagrams_cause_no_panic_and_no_invalid_state() {
    let variable = |name| std::env::var(name).map_or(0, |value| value.parse().unwrap());
    let end = Instant::now() + Duration::from_secs(variable("GRID_FUZZ_SECONDS"));
    let first = variable("GRID_SIM_SEED");
    let mut outcomes = Counts::default();
    for seed in (first..).take_while(|seed| *seed < first + 4 || Instant::now() < end) {
        println!("GRID_SIM_SEED={seed}");
        fuzz(seed, &mut outcomes);
    }
    println!("{} mutated datagrams: {outcomes:?}", outcomes.total());
    for outcome in [
        None,
        Some(DropReason::Authentication),
        Some(DropReason::Malformed),
        Some(DropReason::UnknownSite),
    ] {
        assert!(outcomes.of(outcome) > 0, "{outcome:?} never occurred");
    }
}
