//! Runs random declarations, histories and faults through the real rules, push and in-memory store. Only machines and
//! couriers are simulated.
//!
//! `GRID_SIM_HISTORIES=n` runs n histories starting at `GRID_SIM_FIRST`. `GRID_SIM_SEED=n` replays one and prints every
//! step. A failing history is shrunk before it is printed; `GRID_SIM_SHRINK=n` limits that effort.

mod courier;
mod coverage;
mod deaths;
pub mod declared;
mod emergencies;
mod eye;
mod failed_sends;
mod floor;
mod history;
mod holds;
mod invariants;
mod lasting_faults;
mod leaders;
mod machine;
pub mod plan;
mod progress;
mod reports;
mod restarts;
mod rollouts;
mod waiting;
mod waves;

use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Instant;

use proptest::strategy::{BoxedStrategy, Strategy, ValueTree};
use proptest::test_runner::{Config, RngAlgorithm, TestRng, TestRunner};

use crate::support::requirements::by_tier;
use coverage::Coverage;
use history::History;
use plan::Plan;

/// The number of histories that reaches every case that `Coverage` requires.
const HISTORIES: u64 = 1_000;

fn number(name: &str) -> Option<u64> {
    std::env::var(name).ok().and_then(|text| text.parse().ok())
}

type Plans = fn() -> BoxedStrategy<Plan>;

fn tree_of(plans: Plans, seed: u64) -> impl ValueTree<Value = Plan> {
    let mut bytes = [0; 32];
    bytes[..8].copy_from_slice(&seed.to_le_bytes());
    let rng = TestRng::from_seed(RngAlgorithm::ChaCha, &bytes);
    let mut runner = TestRunner::new_with_rng(Config::default(), rng);
    plans().new_tree(&mut runner).unwrap()
}

/// The smallest history found that fails too.
fn shrink(plans: Plans, seed: u64) -> (Plan, String) {
    let mut tree = tree_of(plans, seed);
    let mut smallest = (
        tree.current(),
        History::run(&tree.current(), false).expect_err("it failed before"),
    );
    let mut fails = true;
    for _ in 0..number("GRID_SIM_SHRINK").unwrap_or(4_000) {
        let moved = if fails {
            tree.simplify()
        } else {
            tree.complicate()
        };
        if !moved {
            break;
        }
        let plan = tree.current();
        match History::run(&plan, false) {
            Err(why) => {
                fails = true;
                smallest = (plan, why);
            }
            Ok(_) => fails = false,
        }
    }
    smallest
}

fn tell(seed: u64, plan: &Plan, why: &str) -> String {
    let mut text = format!("history {seed} breaks an invariant: {why}\n");
    text += &format!("  {} machines\n", plan.machines);
    for (nth, service) in plan.services.iter().enumerate() {
        text += &format!("  s{nth} {service:?}\n");
    }
    for (nth, op) in plan.ops.iter().enumerate() {
        text += &format!("  {nth} {op:?}\n");
    }
    text + &format!("GRID_SIM_SEED={seed} replays it as it was before it was shrunk")
}

#[test]
fn one_push_leaves_the_mesh_consistent_in_every_history() {
    simulate(
        || plan::plan().boxed(),
        by_tier(100, 150, 3 * HISTORIES),
        (HISTORIES, coverage::TO_SEE),
    );
}

#[test]
fn the_invariants_hold_with_rollouts_and_rollbacks() {
    simulate(
        || plan::plan_with_leaders().boxed(),
        by_tier(
            20,
            50,
            if cfg!(debug_assertions) {
                1_000
            } else {
                20_000
            },
        ),
        (100, rollouts::TO_SEE),
    );
}

#[test]
fn the_neighbours_of_a_lasting_fault_make_progress() {
    simulate(
        || lasting_faults::plan().boxed(),
        by_tier(20, 50, 2 * HISTORIES),
        (50, lasting_faults::TO_SEE),
    );
}

#[test]
fn emergencies_work_from_what_is_deployed() {
    simulate(
        || emergencies::plan().boxed(),
        by_tier(20, 60, 2 * HISTORIES),
        (60, emergencies::TO_SEE),
    );
}

#[test]
fn a_routine_push_undoes_no_rollback_and_no_hotfix() {
    simulate(
        || holds::plan().boxed(),
        by_tier(20, 60, 2 * HISTORIES),
        (60, holds::TO_SEE),
    );
}

#[test]
fn a_dead_service_stays_unhealthy_if_its_retry_is_interrupted() {
    let plan = tree_of(|| lasting_faults::plan().boxed(), 1736).current();
    assert_eq!(History::run(&plan, false).err(), None);
}

/// Runs the histories. With `enough` of them, each `required` situation must occur.
fn simulate(plans: Plans, histories: u64, (enough, required): (u64, &[&'static str])) {
    if let Some(seed) = number("GRID_SIM_SEED") {
        let plan = tree_of(plans, seed).current();
        let result = History::run(&plan, true);
        if let Err(why) = result {
            let (plan, smaller) = shrink(plans, seed);
            println!("--- the smallest that fails too ---");
            let _ = History::run(&plan, true);
            panic!("{why}\n{}", tell(seed, &plan, &smaller));
        }
        return;
    }
    let histories = number("GRID_SIM_HISTORIES").unwrap_or(histories);
    let first = number("GRID_SIM_FIRST").unwrap_or(0);
    let next = AtomicU64::new(first);
    let failed: Mutex<Option<u64>> = Mutex::new(None);
    let stop = AtomicBool::new(false);
    let total = Mutex::new(Coverage::default());
    let began = Instant::now();
    let threads = std::thread::available_parallelism().map_or(2, usize::from);
    std::thread::scope(|scope| {
        for _ in 0..threads {
            scope.spawn(|| {
                let mut seen = Coverage::default();
                while !stop.load(Ordering::Relaxed) {
                    let seed = next.fetch_add(1, Ordering::Relaxed);
                    if seed >= first + histories {
                        break;
                    }
                    match History::run(&tree_of(plans, seed).current(), false) {
                        Ok(coverage) => seen.add(&coverage),
                        Err(_) => {
                            stop.store(true, Ordering::Relaxed);
                            let mut failed = failed.lock().unwrap();
                            *failed = Some(failed.map_or(seed, |other| other.min(seed)));
                        }
                    }
                }
                total.lock().unwrap().add(&seen);
            });
        }
    });
    if let Some(seed) = *failed.lock().unwrap() {
        let (plan, why) = shrink(plans, seed);
        panic!(
            "after {} histories: {}",
            seed - first,
            tell(seed, &plan, &why)
        );
    }
    let total = total.lock().unwrap();
    total.print();
    println!(
        "{histories} histories in {:.1} s",
        began.elapsed().as_secs_f64()
    );
    if histories >= enough {
        let missed = total.missed(required);
        assert!(missed.is_empty(), "no history covered {missed:?}");
    }
}

/// Halts that end through a move, and a take-over that dies after its queries.
#[test]
fn the_invariants_hold_in_rare_histories() {
    for seed in [1416, 7971, 8866, 12121] {
        let result = History::run(
            &tree_of(|| plan::plan_with_rollouts().boxed(), seed).current(),
            false,
        );
        assert_eq!(result.err(), None, "history {seed}");
    }
}
