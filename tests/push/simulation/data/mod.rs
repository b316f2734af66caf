//! Random histories with databases, `persist`, images and `web`, under moves, restores, reinstalls and faults.
//!
//! The crate includes this module as a unit test, because the simulated machines implement its private traits.
//! [`world`] has the machines' disks and the invariants, and never reads the store.

mod addresses;
mod commands;
mod edits;
mod handovers;
mod history;
mod layouts;
mod logins;
mod machines;
mod scenarios;
mod site;
mod tunnels;
mod world;

use std::collections::BTreeSet;

/// Histories that have found faults, such as a reinstall, a new consumer or a lost answer during a move.
const RARE_HISTORIES: &[u64] = &[
    98, 128, 250, 286, 360, 454, 521, 687, 741, 933, 1002, 1968, 3758, 5213,
];
const EXPECTED_EVENTS: [&str; 10] = [
    "a database moves",
    "a plan shows a wait",
    "a push equals its plan",
    "a restore succeeds",
    "a transfer is undone",
    "an answer is lost",
    "an image is loaded",
    "files move",
    "lost data is accepted",
    "the controller crashes",
];

/// Prints the course of a history that is replayed.
#[allow(clippy::print_stderr)]
fn trace(line: std::fmt::Arguments<'_>) {
    if std::env::var_os("GRID_SIM_SEED").is_some() {
        eprintln!("{line}");
    }
}

/// Runs random histories and the `rare` ones. Together they must show every event of `expected`.
fn run_histories(
    simulate: fn(u64) -> BTreeSet<&'static str>,
    default_count: u64,
    rare: &[u64],
    expected: &[&'static str],
) {
    let number = |name| {
        std::env::var(name)
            .ok()
            .map(|text| text.parse::<u64>().unwrap())
    };
    let is_long = std::env::var("GRID_TEST_TIER").is_ok_and(|tier| tier == "all");
    let count = number("GRID_SIM_HISTORIES").unwrap_or(if is_long { 2_000 } else { default_count });
    let seeds = match number("GRID_SIM_SEED") {
        Some(seed) => vec![seed],
        None => (0..count).chain(rare.iter().copied()).collect(),
    };
    let threads = std::thread::available_parallelism().map_or(1, usize::from);
    let run = |seed| std::panic::catch_unwind(|| simulate(seed)).map_err(|_| seed);
    let results = crate::types::parallel::map(seeds, threads, run);
    let failed: BTreeSet<_> = results
        .iter()
        .filter_map(|result| result.as_ref().err())
        .collect();
    assert!(
        failed.is_empty(),
        "the histories {failed:?} break an invariant: GRID_SIM_SEED=N replays one"
    );
    if results.len() > 1 {
        let seen: BTreeSet<_> = results.into_iter().flatten().flatten().collect();
        assert_eq!(
            expected
                .iter()
                .filter(|event| !seen.contains(*event))
                .collect::<Vec<_>>(),
            [&""; 0]
        );
    }
}

#[test]
fn no_history_loses_a_write() {
    run_histories(history::simulate, 20, RARE_HISTORIES, &EXPECTED_EVENTS);
}

#[test]
fn no_edit_takes_a_service_away_from_its_data() {
    run_histories(edits::simulate, 8, &[], &edits::EXPECTED_EVENTS);
}

#[test]
fn no_history_with_tunnels_loses_a_write() {
    run_histories(|seed| history::simulate_with(seed, true), 4, &[], &[]);
}

#[test]
fn no_machine_requires_a_tunnel_that_its_peer_lacks() {
    run_histories(
        tunnels::simulate,
        16,
        &[24, 28, 106, 127, 140, 144],
        &["an answer is lost", "the controller crashes"],
    );
}

#[test]
fn no_change_of_layout_takes_the_site_down() {
    run_histories(
        layouts::simulate,
        20,
        layouts::RARE_HISTORIES,
        &layouts::EXPECTED_EVENTS,
    );
}
