//! Random histories with databases, `persist`, images and `web`, under moves, restores, reinstalls and faults.
//!
//! The crate includes this module as a unit test, because the simulated machines implement its private traits.
//! [`world`] has the machines' disks and the invariants, and never reads the store.

mod commands;
mod history;
mod machines;
mod scenarios;
mod world;

use std::collections::BTreeSet;

/// Histories that have found faults, such as a reinstall, a new consumer or a lost answer during a move.
const RARE_HISTORIES: &[u64] = &[98, 128, 250, 286, 687, 741, 933, 1002, 1968, 3758, 5213];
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

#[test]
fn no_history_loses_a_write() {
    let number = |name| {
        std::env::var(name)
            .ok()
            .map(|text| text.parse::<u64>().unwrap())
    };
    let is_long = std::env::var("GRID_TEST_TIER").is_ok_and(|tier| tier == "all");
    let count = number("GRID_SIM_HISTORIES").unwrap_or(if is_long { 2_000 } else { 60 });
    let seeds = match number("GRID_SIM_SEED") {
        Some(seed) => vec![seed],
        None => (0..count).chain(RARE_HISTORIES.iter().copied()).collect(),
    };
    let threads = std::thread::available_parallelism().map_or(1, usize::from);
    let run = |seed| std::panic::catch_unwind(|| history::simulate(seed)).map_err(|_| seed);
    let results = crate::types::parallel::map(seeds, threads, run);
    let failed = BTreeSet::from_iter(results.iter().filter_map(|result| result.as_ref().err()));
    assert!(
        failed.is_empty(),
        "the histories {failed:?} break an invariant: GRID_SIM_SEED=N replays one"
    );
    if results.len() >= 60 {
        assert_eq!(
            BTreeSet::from_iter(results.into_iter().flatten().flatten()),
            EXPECTED_EVENTS.into()
        );
    }
}
