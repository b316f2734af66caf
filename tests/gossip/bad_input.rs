//! Invalid datagrams, wrong clocks and oversized state.

use grid::testing::gossip::{DropReason, Keyring, MAX_DATAGRAM_BYTES};

use super::network::{Datagram, Network, PROBE};
use crate::support::counts::CountOf as _;

const YEAR: i64 = 365 * 24 * 3_600_000;

/// Three sites with cleared counters, and the datagrams that site 1 recently sent to site 0.
fn recorded() -> (Network, Vec<Datagram>) {
    let mut network = Network::converged(3, 0);
    network.run(PROBE);
    network.captured = Some(Vec::new());
    network.publish(1, 1, 7.0);
    network.run(2 * PROBE);
    let mut captured = network.captured.take().unwrap();
    captured.retain(|datagram| (datagram.from, datagram.to) == (1, 0));
    assert!(captured.len() > 5);
    for node in &mut network.nodes {
        node.take_dropped();
    }
    (network, captured)
}

#[test]
fn a_site_with_the_wrong_key_is_counted_and_never_joins() {
    let mut network = Network::new(3, 0.0, 0);
    network.nodes[2].set_keys(Keyring::from_entries(&[9; 32], &[], &[]).unwrap());
    network.run(3 * PROBE);
    for (node, members) in network.nodes.iter_mut().zip([1, 1, 0]) {
        assert_eq!(node.members().count(), members);
        assert!(node.take_dropped().of(DropReason::Authentication) > 0);
    }
}

#[test]
fn every_truncated_or_altered_datagram_is_counted_and_gets_no_reply() {
    let (mut network, captured) = recorded();
    let bytes = &captured[0].bytes;
    for length in 0..bytes.len() {
        network.inject(1, 0, &bytes[..length]);
        let mut altered = bytes.clone();
        altered[length] ^= 1;
        network.inject(1, 0, &altered);
    }
    network.inject(1, 0, &[0; MAX_DATAGRAM_BYTES + 1]);
    assert_eq!(
        network.nodes[0].take_dropped().iter().collect::<Vec<_>>(),
        [
            (DropReason::Truncated, 37),
            (DropReason::TooLarge, 1),
            (DropReason::Protocol, 5),
            (DropReason::Authentication, 2 * bytes.len() as u64 - 42),
        ]
    );
    assert!(network.nodes[0].take_datagrams().is_empty());
}

#[test]
fn a_replay_is_counted_at_its_recipient_at_another_site_and_after_a_restart() {
    let (mut network, captured) = recorded();
    let replay = |network: &mut Network, to: usize, reason| {
        for datagram in &captured {
            network.inject(1, to, &datagram.bytes);
        }
        assert_eq!(
            network.nodes[to].take_dropped().of(reason),
            captured.len() as u64
        );
    };
    replay(&mut network, 0, DropReason::Replayed);
    replay(&mut network, 2, DropReason::Replayed);
    // Also once the datagrams are older than the replay window.
    network.run(40 * PROBE);
    replay(&mut network, 0, DropReason::Replayed);
    network.restart(0);
    replay(&mut network, 0, DropReason::StaleEpoch);
    assert_eq!(
        (
            network.nodes[0].members().count(),
            network.nodes[0].record_count()
        ),
        (0, 0)
    );
}

#[test]
fn a_join_flood_is_counted_and_adds_no_state() {
    let (mut network, _) = recorded();
    // Undeclared sites that have the key, then ever new runs of a declared site.
    for site in (3..1003).chain([1; 1000]) {
        let mut joiner = network.new_node(site);
        joiner.tick(network.clock(site).steady);
        network.inject(site, 0, &joiner.take_datagrams()[0].1);
    }
    let node = &mut network.nodes[0];
    assert_eq!(
        node.take_dropped().iter().collect::<Vec<_>>(),
        [
            (DropReason::UnknownSite, 1000),
            (DropReason::RateLimited, 999)
        ]
    );
    assert_eq!(node.take_datagrams().len(), 1);
    assert_eq!((node.members().count(), node.record_count()), (2, 3));
    network.spread(1, 2.0, PROBE);
}

#[test]
fn clock_skew_changes_no_gossiped_age() {
    let mut network = Network::new(3, 0.0, 0);
    network.skew = vec![0, 10 * YEAR, -60 * YEAR];
    network.sites().for_each(|site| network.restart(site));
    network.spread(1, 1.0, 3 * PROBE);
    network.skew[0] = -YEAR;
    for is_fresh in [true, false] {
        network.run(14 * PROBE);
        for (at, of) in network.pairs() {
            let (observed, now) = (network.view(at, of).remove(0), network.clock(at).wall);
            let depth = observed.signals.queue_depth.unwrap();
            assert!(depth.stamp.age_at(now).abs_diff(network.now) <= 200);
            assert_eq!(depth.fresh(now).is_some(), is_fresh);
            assert_eq!(
                observed.scored.unwrap().at(now).get(),
                if is_fresh { 0.75 } else { 0.5 }
            );
        }
    }
}

#[test]
fn a_restarted_site_wins_although_its_revision_starts_lower() {
    let mut network = Network::converged(8, 0);
    // A clock before 1970 starts the revision near zero.
    for (skew, depth) in [(YEAR, 2.0), (0, 3.0), (-60 * YEAR, 4.0), (-60 * YEAR, 5.0)] {
        network.skew[0] = skew;
        network.restart(0);
        network.spread(1, depth, 3 * PROBE);
        assert!(!network.nodes[0].has_duplicate());
    }
}

#[test]
fn state_larger_than_a_datagram_is_split_and_the_excess_is_counted() {
    let mut network = Network::converged(6, 0);
    network.loss = 0.2;
    for (providers, excess) in [(256, 0), (2, 0), (300, 1), (0, 0)] {
        let depth = f64::from(providers);
        let longest_names = (0..providers).map(|n| format!("{n:063}.{n:063}.{n:063}.{n:061}"));
        network.publish_named(0, longest_names, depth);
        let expected: Vec<f64> = (0..providers.min(256)).map(|_| depth).collect();
        network.until(4 * PROBE, |network| {
            (1..6).all(|at| network.depths(at, 0) == expected)
        });
        assert_eq!(
            network.nodes[0].take_dropped().of(DropReason::TooLarge),
            excess
        );
    }
}
