//! Outages of every length up to twice the suspicion time. `GRID_SIM_SEED=N` selects another seed.

use std::collections::BTreeSet;

use super::convergence::seed;
use super::network::{Network, PROBE, ROUND, name};
use crate::support::requirements::by_tier;

const SUSPICION: u64 = 30_000;

/// Each site with each peer that it does not list as a member.
fn missing(network: &Network) -> BTreeSet<(usize, usize)> {
    let sites = network.sites();
    let incomplete =
        sites.filter(|at| network.nodes[*at].members().count() + 1 < network.nodes.len());
    let pairs = incomplete.flat_map(|at| network.sites().map(move |of| (at, of)));
    pairs
        .filter(|(at, of)| at != of)
        .filter(|(at, of)| {
            network.nodes[*at]
                .members()
                .all(|(peer, _)| *peer != name(*of))
        })
        .collect()
}

/// Runs for `duration`, and returns the members that were removed meanwhile, even briefly.
fn removals(network: &mut Network, duration: u64) -> BTreeSet<(usize, usize)> {
    let (mut before, mut removed) = (missing(network), BTreeSet::new());
    for _ in 0..duration / 50 {
        network.run(50);
        let after = missing(network);
        removed.extend(after.difference(&before));
        before = after;
    }
    removed
}

fn check_outage(sites: usize, cut_off: usize, loss: f64, length: u64, seed: u64) {
    let case = format!("{cut_off} of {sites} sites, {length} ms, loss {loss}, seed {seed}");
    let mut network = Network::converged(sites, seed);
    network.loss = loss;
    network.run(seed * 137 % PROBE);
    network.partition = (0..cut_off).collect();
    let mut removed = removals(&mut network, length);
    network.partition.clear();
    // A timer may expire before the first exchange, which packet loss delays.
    removed.extend(removals(
        &mut network,
        if loss == 0.0 { ROUND } else { PROBE },
    ));
    if length < SUSPICION {
        assert_eq!(removed, [].into(), "{case}");
    }
    removed.retain(|(at, of)| (*at < cut_off) == (*of < cut_off));
    assert_eq!(removed, [].into(), "reachable sites were removed: {case}");
    let later = removals(&mut network, SUSPICION + 2 * PROBE);
    assert_eq!(later, [].into(), "removed after the outage: {case}");
    assert_eq!(missing(&network), [].into(), "not healed: {case}");
}

#[test]
fn an_outage_removes_no_reachable_site_and_a_short_one_removes_none() {
    slow!();
    let shapes = [(2, 1), (3, 1), (5, 1), (5, 2), (8, 1)];
    let shapes = shapes
        .into_iter()
        .flat_map(|shape| [(shape, 0.0), (shape, 0.1)]);
    // Each length takes the next shapes in turn.
    let mut cases = shapes.cycle().zip(seed() * 100_000..);
    for length in (0..=2 * SUSPICION).step_by(1000) {
        for (((sites, cut_off), loss), seed) in cases.by_ref().take(by_tier(1, 2, 40)) {
            check_outage(sites, cut_off, loss, length, seed);
        }
    }
}

#[test]
fn repeated_short_outages_remove_no_site() {
    let mut network = Network::converged(6, seed());
    for _ in 0..6 {
        network.partition = [0].into();
        assert_eq!(removals(&mut network, SUSPICION - 2 * PROBE), [].into());
        network.partition.clear();
        assert_eq!(removals(&mut network, PROBE), [].into());
    }
}

#[test]
fn a_failed_site_is_removed_everywhere_and_stays_removed() {
    let mut network = Network::converged(16, seed());
    network.stopped.insert(0);
    let expected: BTreeSet<_> = (1..16).map(|at| (at, 0)).collect();
    network.until(SUSPICION + 8 * PROBE, |network| {
        missing(network) == expected
    });
    for _ in 0..2 * SUSPICION / ROUND {
        network.run(ROUND);
        assert_eq!(missing(&network), expected);
    }
}

#[test]
fn sites_without_a_direct_route_meet_again_after_an_outage() {
    let mut network = Network::converged(5, seed());
    network.blocked.insert((0, 1));
    for length in [SUSPICION + PROBE, SUSPICION + 2 * PROBE, 4 * SUSPICION] {
        network.partition = [0].into();
        network.run(length);
        network.partition.clear();
        network.run(SUSPICION);
        network.spread(1, f64::from(u32::try_from(length).unwrap()), 3 * PROBE);
    }
}

#[test]
fn two_daemons_with_one_name_both_notice_until_one_stops() {
    let mut network = Network::converged(4, seed());
    network.nodes[3] = network.new_node(0);
    network.until(6 * PROBE, |network| {
        network.nodes[0].has_duplicate() && network.nodes[3].has_duplicate()
    });
    assert!(!network.nodes[1].has_duplicate());
    network.stopped.insert(3);
    network.until(16 * PROBE, |network| !network.nodes[0].has_duplicate());
}
