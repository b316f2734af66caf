//! Joining, spreading, failure and healing. `GRID_SIM_SEED=N` selects another seed.

use grid::testing::gossip::{DropReason, Keyring};

use super::network::{Network, PROBE, ROUND, address, name};
use crate::support::counts::CountOf as _;
use crate::support::requirements::by_tier;

pub fn seed() -> u64 {
    std::env::var("GRID_SIM_SEED").map_or(0, |seed| seed.parse().unwrap())
}

fn converges(sites: usize, providers: usize, probes: u64) {
    for loss in [0.0, 0.1, 0.3] {
        let mut network = Network::new(sites, loss, seed());
        network.spread(providers, 1.0, 2 * probes * PROBE);
        let joined = network.now;
        network.spread(providers, 2.0, probes * PROBE);
        println!(
            "{sites} sites, loss {loss}: joined in {joined} ms, updated in {} ms",
            network.now - joined
        );
        for node in &mut network.nodes {
            assert_eq!(node.members().count(), sites - 1);
            let dropped = node.take_dropped();
            assert_eq!(
                dropped.total(),
                dropped.of(DropReason::RateLimited),
                "{dropped:?}"
            );
        }
    }
}

#[test]
fn sixty_four_sites_converge_with_up_to_30_percent_loss() {
    converges(64, 4, 4);
}

#[test]
fn a_large_mesh_converges_with_up_to_30_percent_loss() {
    slow!();
    // 1,000 sites take over ten minutes in a debug build, so the benchmark checks that size.
    converges(by_tier(70, 100, 300), 1, 6);
}

#[test]
fn packet_loss_removes_no_member() {
    let mut network = Network::converged(16, seed());
    network.loss = 0.3;
    for _ in 0..by_tier(200, 600, 7200) {
        network.run(ROUND);
        assert!(
            network
                .nodes
                .iter()
                .all(|node| node.members().count() == 15)
        );
    }
}

#[test]
fn each_side_of_a_partition_loses_the_other_and_both_heal() {
    for minority in [1, 2, 4] {
        let mut network = Network::converged(8, seed());
        network.partition = (0..minority).collect();
        network.until(22 * PROBE, |network| {
            network.pairs().all(|(at, of)| {
                network.depths(at, of).is_empty() == ((at < minority) != (of < minority))
            })
        });
        if minority == 4 {
            network.run(26 * PROBE);
            assert!(network.nodes.iter().all(|node| node.record_count() == 4));
        }
        network.partition.clear();
        network.spread(1, 2.0, 6 * PROBE);
    }
}

#[test]
fn a_site_that_leaves_is_removed_without_waiting_for_suspicion() {
    let mut network = Network::converged(16, seed());
    network.nodes[0].leave();
    network.transmit(0);
    network.stopped.insert(0);
    network.until(PROBE, |network| {
        (1..16).all(|at| network.depths(at, 0).is_empty())
    });
    network.restart(0);
    network.spread(1, 2.0, 3 * PROBE);
}

#[test]
fn sites_without_declared_addresses_meet_through_a_seed_and_outlive_it() {
    let mut network = Network::new(8, 0.0, seed());
    for node in &mut network.nodes {
        node.set_peers((0..8).map(|site| (name(site), Vec::new())));
        node.set_seeds(vec![address(0)]);
    }
    network.spread(1, 1.0, 3 * PROBE);
    network.stopped.insert(0);
    network.publish(1, 1, 2.0);
    network.until(3 * PROBE, |network| {
        (2..8).all(|at| network.depths(at, 1) == [2.0])
    });
}

#[test]
fn a_site_is_forgotten_while_it_is_not_declared() {
    let mut network = Network::converged(3, seed());
    let declare = |sites| (0..sites).map(|site| (name(site), vec![address(site)]));
    network.nodes[0].set_peers(declare(2));
    network.run(2 * PROBE);
    assert_eq!(
        (
            network.nodes[0].members().count(),
            network.nodes[0].record_count()
        ),
        (1, 2)
    );
    assert!(network.nodes[0].take_dropped().of(DropReason::UnknownSite) > 0);
    network.nodes[0].set_peers(declare(3));
    network.spread(1, 2.0, 3 * PROBE);
    assert_eq!(network.nodes[2].take_dropped().of(DropReason::Replayed), 0);
}

#[test]
fn a_key_rotation_in_three_steps_drops_no_datagram() {
    let mut network = Network::converged(4, seed());
    let (old, new, none): (&[u8], &[u8], &[u8]) = (&[1; 32], &[2; 32], &[]);
    for (key, next, previous) in [(old, new, none), (new, none, old), (new, none, none)] {
        for site in network.sites() {
            network.nodes[site].set_keys(Keyring::from_entries(key, next, previous).unwrap());
            network.run(PROBE);
        }
    }
    network.spread(1, 2.0, PROBE);
    for node in &mut network.nodes {
        assert_eq!(node.take_dropped().of(DropReason::Authentication), 0);
    }
}
