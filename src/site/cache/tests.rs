use super::*;
use crate::signals::contract::scrape;

const NOW: EpochMs = EpochMs::new(1_700_000_000_000);

fn rows(site: &str, provider: &str, body: &str) -> (ProviderName, Vec<Row>) {
    let site = NodeName::new(site).unwrap();
    let provider = ProviderName::new(provider).unwrap();
    let scrape = scrape(&site, &provider, body.as_bytes(), NOW, Limits::CONTRACT).unwrap();
    (provider, scrape.rows)
}

/// The clock reading after some milliseconds have elapsed and the wall clock was stepped.
fn stepped_later(step: i64, elapsed: u64) -> Moment {
    Moment {
        wall: EpochMs::new(NOW.get() + step + i64::try_from(elapsed).unwrap()),
        steady: MonotonicMs::new(1_000_000 + elapsed),
    }
}

fn later(elapsed: u64) -> Moment {
    stepped_later(0, elapsed)
}

/// A response with the default size limit.
fn get_page(cache: &SignalCache, caller: &Caller, query: Option<&Query>, now: Moment) -> Page {
    get_page_within(cache, caller, query, Limits::CONTRACT.body, now)
}

fn get_page_within(
    cache: &SignalCache,
    caller: &Caller,
    query: Option<&Query>,
    to_peer: usize,
    now: Moment,
) -> Page {
    let accepted = &Accepted::with([]);
    cache.page(caller, query, PageOptions { accepted, to_peer }, now)
}

#[test]
fn peer_sees_own_site_rows_and_local_caller_sees_all() {
    let cache = SignalCache::default();
    let borealis = NodeName::new("borealis").unwrap();
    let (broker, own) = rows("atlas", "broker", "queue 1\n");
    let (_, peer_rows) = rows("borealis", "pool", "queue 2\n");
    cache.set_provider_rows(&broker, own, later(0));
    cache.set_peer_rows(&borealis, peer_rows, later(0));
    let text = |caller| {
        let page = get_page(&cache, &caller, None, later(2_500));
        assert_eq!(page.age, Some(2));
        let picked = get_page(&cache, &caller, Some(&Query::default()), later(2_500));
        assert_eq!(picked.body, page.body);
        String::from_utf8(page.body.to_vec()).unwrap()
    };
    insta::assert_snapshot!(text(Caller::Peer(borealis.clone())), @r#"queue{grid_provider="broker",grid_site="atlas"} 1 1700000000000"#);
    insta::assert_snapshot!(text(Caller::Local), @r#"
    queue{grid_provider="broker",grid_site="atlas"} 1 1700000000000
    queue{grid_provider="pool",grid_site="borealis"} 2 1700000000000
    "#);
    // A removed peer is dropped immediately; all rows expire after two minutes.
    let providers = BTreeSet::from([broker]);
    cache.prune(later(1_000), &providers, &BTreeSet::new());
    assert_eq!(text(Caller::Local).lines().count(), 1);
    cache.prune(later(120_000), &providers, &BTreeSet::from([borealis]));
    assert!(
        get_page(&cache, &Caller::Local, None, later(120_000))
            .body
            .is_empty()
    );
}

#[test]
fn the_overlay_has_scores_under_gossip_and_none_under_poll() {
    let cache = SignalCache::default();
    let body = "llm_d_epp_average_kv_cache_utilization 0.25\n";
    let (pool, own) = rows("atlas", "pool", body);
    cache.set_provider_rows(&pool, own, later(0));
    let names = (
        MeshName::new("prod").unwrap(),
        NodeName::new("atlas").unwrap(),
    );
    let watch = Watch {
        strategy: crate::types::Strategy::KvCachePressure,
        ..Watch::default()
    };
    let watches = BTreeMap::from([(pool, watch)]);
    let scores = |mode| {
        let overlay = cache.overlay((Some(&names.0), &names.1), mode, &watches, later(0));
        let scores = overlay.rows.iter().map(|row| row.score.map(|s| s.get()));
        scores.collect::<Vec<_>>()
    };
    assert_eq!(scores(SignalMode::Gossip), [Some(0.75)]);
    assert_eq!(scores(SignalMode::Poll), [None]);
}

/// The overlay ages, in milliseconds, of a local row and a peer's row cached before a clock step.
fn ages(step: i64, elapsed: u64) -> Vec<u64> {
    let cache = SignalCache::default();
    let borealis = NodeName::new("borealis").unwrap();
    let (broker, own) = rows("atlas", "broker", "llm_d_epp_average_queue_size 1\n");
    let (_, peer_rows) = rows("borealis", "pool", "llm_d_epp_average_queue_size 2\n");
    cache.set_provider_rows(&broker, own, later(0));
    cache.set_peer_rows(&borealis, peer_rows, later(0));
    let now = stepped_later(step, elapsed);
    cache.prune(now, &BTreeSet::from([broker]), &BTreeSet::from([borealis]));
    let mesh = MeshName::new("prod").unwrap();
    let site = NodeName::new("atlas").unwrap();
    let overlay = cache.overlay(
        (Some(&mesh), &site),
        SignalMode::Poll,
        &BTreeMap::new(),
        now,
    );
    let page = get_page(&cache, &Caller::Local, None, now);
    let ages: Vec<u64> = overlay
        .rows
        .iter()
        .map(|row| match row.signals.queue_depth {
            crate::signals::overlay::SignalState::Fresh { age_ms, .. } => age_ms,
            other => panic!("{other:?}"),
        })
        .collect();
    assert_eq!(page.age, ages.first().map(|age| age / 1_000));
    ages
}

#[test]
fn rows_expire_after_two_minutes_regardless_of_clock_steps() {
    let (hour, decade) = (3_600_000, 315_360_000_000);
    for step in [0, hour, -hour, decade, -decade, 2_000, -2_000] {
        assert_eq!(ages(step, 0), [0, 0], "{step}");
        assert_eq!(ages(step, 60_000), [60_000, 60_000], "{step}");
        assert_eq!(ages(step, 119_999), [119_999, 119_999], "{step}");
        assert!(ages(step, 120_000).is_empty(), "{step}");
    }
}

#[test]
fn rows_before_and_after_clock_step_keep_correct_ages() {
    let cache = SignalCache::default();
    let (broker, own) = rows("atlas", "broker", "queue 1\n");
    cache.set_provider_rows(&broker, own, later(0));
    // Less than a second is slewing, not a step.
    cache.prune(
        stepped_later(900, 5_000),
        &BTreeSet::from([broker.clone()]),
        &BTreeSet::new(),
    );
    let other = NodeName::new("borealis").unwrap();
    let (_, peer_rows) = rows("borealis", "pool", "queue 2\n");
    cache.set_peer_rows(&other, peer_rows, stepped_later(-3_600_000, 10_000));
    let page = get_page(
        &cache,
        &Caller::Local,
        None,
        stepped_later(-3_600_000, 10_000),
    );
    let text = String::from_utf8(page.body.to_vec()).unwrap();
    let stamps: Vec<i64> = text
        .lines()
        .map(|line| line.rsplit(' ').next().unwrap().parse().unwrap())
        .map(|stamp: i64| stamp - NOW.get())
        .collect();
    assert_eq!(stamps, [-3_600_900, 0]);
    // A reader detects the step even if no prune has run since.
    let page = get_page(
        &cache,
        &Caller::Local,
        None,
        stepped_later(86_400_000, 12_000),
    );
    assert_eq!(page.age, Some(12));
}

#[test]
fn large_exporter_does_not_crowd_out_signals_for_peers() {
    let many: String = (0..30_000)
        .map(|n| format!("queue_depth{{queue=\"{n}\"}} {n}\n"))
        .collect();
    let taken = "llm_d_epp_average_queue_size 3\n";
    let peer = Caller::Peer(NodeName::new("borealis").unwrap());
    for to_peer in [Limits::CONTRACT.body, 256 * 1024, 1024] {
        let cache = SignalCache::default();
        for (name, body) in [
            ("broker", format!("{many}{taken}")),
            ("pool", taken.to_owned()),
        ] {
            let (provider, rows) = rows("atlas", name, &body);
            cache.set_provider_rows(&provider, rows, later(0));
        }
        for query in [Some(&Query::default()), None] {
            let page = get_page_within(&cache, &peer, query, to_peer, later(1));
            let text = std::str::from_utf8(&page.body).unwrap();
            assert!(text.len() <= to_peer, "{}", text.len());
            assert_eq!(text.matches("llm_d_epp_average_queue_size").count(), 2);
            assert_eq!(text.lines().count() as u64 + page.left_out, 30_002);
        }
        let full = Query::parse("full=true").unwrap();
        assert_eq!(
            get_page(&cache, &Caller::Local, Some(&full), later(1)).left_out,
            0
        );
        assert!(get_page(&cache, &peer, Some(&full), later(1)).left_out > 0);
    }
}
