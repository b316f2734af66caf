use super::*;
use crate::signals::EpochMs;
use crate::signals::observation::{Watch, observe};
use crate::signals::overlay::{Overlay, OverlayFile};
use crate::signals::providers::ProvidersFile;
use crate::signals::ranking::rank;
use crate::signals::sample::row;
use crate::types::{Capacity, NodeName, SignalMode};

const QUEUE: &str = "tgi_queue_size";
const CACHE: &str = "sglang:token_usage";
const READY: &str = "grid_provider_ready";
const SITES: [&str; 3] = ["a", "b", "c"];

/// A site, a metric and its value.
type Reading = (&'static str, &'static str, f64);

/// The service `llm` at three sites, scraped every 5 s.
#[derive(Default)]
struct Pool {
    history: LoadHistory,
    strategy: Strategy,
    now_ms: u32,
}

impl Pool {
    /// The weights 5 s later, given `readings` of the age `age_ms`.
    fn step(&mut self, readings: &[Reading], age_ms: i64) -> [u8; 3] {
        self.now_ms += 5000;
        let now = EpochMs::new(self.now_ms.into());
        let stamp = now.before(age_ms).get();
        let rows: Vec<_> = readings
            .iter()
            .map(|(site, name, value)| row(site, "llm", name, *value, stamp))
            .collect();
        let provider = ProviderName::new("llm").unwrap();
        let watch = Watch {
            strategy: self.strategy,
            ..Watch::default()
        };
        let watches = BTreeMap::from([(provider.clone(), watch)]);
        let observations = observe(&rows, &watches, SignalMode::Poll, now);
        let local = NodeName::new("a").unwrap();
        let overlay = Overlay::new(None, local, SignalMode::Poll, now, observations);
        let expected = SITES.map(|site| (NodeName::new(site).unwrap(), provider.clone()));
        let config = ProvidersFile::default();
        let file = OverlayFile {
            overlay,
            conditions: Default::default(),
        };
        let mut ranking = rank(&file, &watches, &config, expected.into_iter());
        self.history.weigh(
            &mut ranking,
            Duration::from_secs(5),
            MonotonicMs::new(self.now_ms.into()),
        );
        SITES.map(|site| {
            let found = ranking.iter().find(|ranked| ranked.site.as_str() == site);
            found.unwrap().agent_weight
        })
    }

    fn settle(&mut self, readings: &[Reading]) -> [u8; 3] {
        (0..300).map(|_| self.step(readings, 0)).last().unwrap()
    }
}

fn queues([a, b, c]: [f64; 3]) -> [Reading; 3] {
    [("a", QUEUE, a), ("b", QUEUE, b), ("c", QUEUE, c)]
}

#[test]
fn weights_are_relative_to_the_least_congested_provider() {
    for (depths, expected) in [
        ([0.0, 0.0, 0.0], [100, 100, 100]),
        ([500.0, 500.0, 500.0], [100, 100, 100]),
        ([3.0, 1.0, 0.0], [18, 35, 100]),
        ([f64::MAX, 9.0, 1.0], [10, 26, 100]),
    ] {
        assert_eq!(Pool::default().settle(&queues(depths)), expected);
    }
}

#[test]
fn a_queue_that_moves_between_providers_does_not_swing_the_weights() {
    let mut pool = Pool::default();
    pool.settle(&queues([0.0; 3]));
    for _ in 0..50 {
        for depths in [[9.0, 0.0, 0.0], [0.0, 9.0, 0.0], [0.0, 0.0, 9.0]] {
            let weights = pool.step(&queues(depths), 0);
            assert!(weights.iter().all(|weight| *weight >= 75), "{weights:?}");
        }
    }
}

#[test]
fn a_sample_counts_once_while_it_ages() {
    let (mut pool, readings) = (Pool::default(), queues([9.0, 0.0, 0.0]));
    assert_eq!(pool.step(&readings, 0), [47, 100, 100]);
    for age_ms in [5000, 9000, 15_500] {
        assert_eq!(pool.step(&readings, age_ms), [47, 100, 100]);
    }
    assert_eq!(pool.step(&readings, 0), [32, 100, 100]);
}

#[test]
fn a_provider_without_readings_drifts_to_the_mean_of_the_others() {
    let others = [("b", QUEUE, 1.0), ("c", QUEUE, 0.0)];
    assert_eq!(Pool::default().settle(&others), [55, 35, 100]);

    let mut pool = Pool::default();
    pool.settle(&queues([3.0, 1.0, 0.0]));
    assert_eq!(pool.step(&others, 0), [18, 35, 100]);
    assert_eq!(pool.settle(&others), [55, 35, 100]);
    assert_eq!(pool.settle(&[]), [100, 100, 100]);
}

#[test]
fn readiness_applies_at_once_and_only_zero_removes_a_provider() {
    let mut pool = Pool::default();
    let readings = [("a", READY, 0.0), ("b", READY, 1e-9), ("c", READY, 0.5)];
    assert_eq!(pool.step(&readings, 0), [0, 10, 50]);
    pool.settle(&[("a", READY, 0.0), ("a", QUEUE, 500.0)]);
    assert_eq!(pool.step(&queues([0.0; 3]), 0), [100, 100, 100]);
}

#[test]
fn the_strategy_selects_and_scales_the_signal() {
    let by_queue = |capacity| Strategy::QueueDepth {
        capacity: Capacity::new(capacity).unwrap(),
    };
    let readings = [
        ("a", QUEUE, 1.0),
        ("a", CACHE, 0.5),
        ("b", CACHE, 1.0),
        ("c", QUEUE, 0.0),
        ("c", CACHE, 0.0),
    ];
    for (strategy, expected) in [
        (Strategy::None, [35, 25, 100]),
        (Strategy::KvCachePressure, [64, 25, 100]),
        (by_queue(8.0), [35, 55, 100]),
        (by_queue(10_000.0), [98, 99, 100]),
    ] {
        let mut pool = Pool {
            strategy,
            ..Pool::default()
        };
        assert_eq!(pool.settle(&readings), expected, "{strategy:?}");
    }
}

#[test]
fn an_unlisted_name_gets_the_mean_of_the_positive_weights() {
    assert_eq!(neutral_weight([0, 20, 100].into_iter()), 60);
    assert_eq!(neutral_weight([0].into_iter()), 100);
}
