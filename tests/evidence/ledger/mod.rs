//! Model-based test of the ledger. Random interleavings of reports, operator commands and clock changes run through
//! `Ledger` and `model.rs`. Verdicts, records and the condition must match after every step.
//!
//! `GRID_CASES` sets the number of interleavings and `GRID_SEED` the random seed. Failures are shrunk.

mod coverage;
mod interleaving;
pub mod model;
mod plan;

use std::cell::RefCell;
use std::time::Instant;

use proptest::test_runner::{Config, RngAlgorithm, TestRng, TestRunner};

use coverage::{Seen, TO_SEE};
use interleaving::Interleaving;

/// How many interleavings a run goes through where nothing else is said.
const CASES: u32 = 2_000;

/// They are drawn in so many streams, however many cores there are, so that a run can be repeated elsewhere.
const STREAMS: u32 = 4;

fn number(name: &str) -> Option<u64> {
    std::env::var(name).ok().and_then(|text| text.parse().ok())
}

/// One stream of interleavings, and what it came to.
fn stream(seed: u64, cases: u32) -> Result<Seen, String> {
    let config = Config {
        cases,
        failure_persistence: None,
        max_shrink_iters: 20_000,
        ..Config::default()
    };
    let mut bytes = [0; 32];
    bytes[..8].copy_from_slice(&seed.to_le_bytes());
    let rng = TestRng::from_seed(RngAlgorithm::ChaCha, &bytes);
    let seen = RefCell::new(Seen::new());
    let failed = TestRunner::new_with_rng(config, rng).run(&plan::plan(), |steps| {
        let mut interleaving = Interleaving::new();
        for step in &steps {
            interleaving.goes_on(step)?;
        }
        let mut seen = seen.borrow_mut();
        for (what, count) in interleaving.seen {
            *seen.entry(what).or_default() += count;
        }
        Ok(())
    });
    match failed {
        Ok(()) => Ok(seen.into_inner()),
        Err(why) => Err(format!("in the stream of seed {seed}: {why}")),
    }
}

#[test]
fn ledger_matches_model_in_random_interleavings() {
    let cases = number("GRID_CASES").map_or(CASES, |cases| u32::try_from(cases).unwrap());
    let first = number("GRID_SEED").unwrap_or(0) * u64::from(STREAMS);
    let began = Instant::now();
    let streams: Vec<Result<Seen, String>> = std::thread::scope(|scope| {
        let started: Vec<_> = (0..STREAMS)
            .map(|nth| scope.spawn(move || stream(first + u64::from(nth), cases / STREAMS)))
            .collect();
        started.into_iter().map(|s| s.join().unwrap()).collect()
    });
    let mut seen = Seen::new();
    for stream in streams {
        for (what, count) in stream.unwrap_or_else(|why| panic!("{why}")) {
            *seen.entry(what).or_default() += count;
        }
    }
    for (what, count) in &seen {
        println!("{count:10} {what}");
    }
    let seconds = began.elapsed().as_secs_f64();
    println!("{cases} interleavings in {seconds:.1} s");
    if cases >= CASES {
        let often = |what: &str| seen.get(what).copied().unwrap_or_default();
        let missed: Vec<_> = TO_SEE
            .iter()
            .filter(|(what, least)| often(what) < least * u64::from(cases) / 1_000)
            .map(|(what, least)| format!("{what}: {} (at least {least} in 1,000)", often(what)))
            .collect();
        assert!(missed.is_empty(), "too seldom seen: {missed:#?}");
        let unknown: Vec<_> = seen
            .keys()
            .filter(|what| TO_SEE.iter().all(|(known, _)| known != *what))
            .collect();
        assert!(unknown.is_empty(), "not in the list: {unknown:?}");
    }
}
