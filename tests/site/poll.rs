//! Polling between two sites: valid samples scraped by one reach the other's overlay, and invalid ones do not.

use crate::support::site::client::get;
use crate::support::site::{Authority, Provider, Site, until};
use serde_json::Value;

const SIGNALS: &str = "/v1/site/signals";

/// The row of a provider at a site, in a site's overlay.
fn row(of: &Site, site: &str, provider: &str) -> Option<Value> {
    let overlay = of.json("overlay.json")?;
    let rows = overlay["rows"].as_array()?.clone();
    rows.into_iter()
        .find(|row| row["site"] == site && row["provider"] == provider)
}

fn depth(of: &Site, site: &str, provider: &str) -> Option<f64> {
    row(of, site, provider)?["signals"]["queue_depth"]["value"].as_f64()
}

fn two(trust: &'static str) -> (Authority, Site, Site, Provider) {
    let authority = Authority::new();
    let provider = Provider::new("llm_d_epp_average_queue_size 3\nunknown_to_peers 1\n");
    let (mut atlas, mut borealis) = (
        Site::new("atlas", &authority),
        Site::new("borealis", &authority),
    );
    for site in [&mut atlas, &mut borealis] {
        site.trust = trust;
    }
    atlas.scrapes.push(("pool", provider.url.clone()));
    atlas.knows(&borealis);
    borealis.knows(&atlas);
    atlas.start();
    borealis.start();
    (authority, atlas, borealis, provider)
}

#[test]
fn the_spread_and_saturation_of_an_llm_d_pool_reach_a_peer() {
    let (_authority, _atlas, borealis, provider) = two("pin");
    let samples = [
        ("llm_d_epp_std_dev_kv_cache_utilization", 0.25),
        ("llm_d_epp_flow_control_pool_saturation", 1.5),
    ];
    provider.shows(
        &samples
            .map(|(name, value)| format!("{name} {value}\n"))
            .concat(),
    );
    for (name, value) in samples {
        let line = format!("{name}{{grid_provider=\"pool\",grid_site=\"atlas\"}} {value} ");
        until("the peer serves the sample", || {
            let seen = get(borealis.socket(), &borealis.identity, SIGNALS).ok()?;
            seen.body.contains(&line).then_some(())
        });
    }
}

#[test]
fn scraped_load_reaches_both_overlays_under_both_trust_modes() {
    for trust in ["pin", "spiffe"] {
        let (_authority, atlas, borealis, provider) = two(trust);
        for site in [&atlas, &borealis] {
            until("the load is in the overlay", || {
                (depth(site, "atlas", "pool") == Some(3.0)).then_some(())
            });
            let row = row(site, "atlas", "pool").unwrap();
            assert!(row.get("score").is_none(), "nothing is scored under poll");
            assert_eq!(row["signals"]["ready"]["state"], "missing");
        }
        // Local sees the peer's rows, under the peer's name; what is not accepted is left out, and is no fault of the peer's.
        let seen = get(borealis.socket(), &borealis.identity, SIGNALS)
            .unwrap()
            .body;
        assert!(
            seen.contains(
                "llm_d_epp_average_queue_size{grid_provider=\"pool\",grid_site=\"atlas\"} 3 "
            ),
            "{seen}"
        );
        assert!(!seen.contains("unknown_to_peers"));
        assert!(borealis.counter("grid_peer_poll_total{peer=\"atlas\",outcome=\"success\"}") >= 1);
        let metrics = borealis.metrics();
        assert!(
            !metrics.contains("grid_peer_signals_refused_total{"),
            "{metrics}"
        );
        // A peer is not shown what was pulled from others.
        let shown = get(borealis.socket(), &atlas.identity, SIGNALS)
            .unwrap()
            .body;
        assert_eq!(shown, "");
        provider.shows("llm_d_epp_average_queue_size 8\n");
        until("the new load crossed", || {
            (depth(&borealis, "atlas", "pool") == Some(8.0)).then_some(())
        });
    }
}

#[test]
fn peer_with_unexpected_identity_is_not_read() {
    for trust in ["pin", "spiffe"] {
        let (authority, atlas, mut borealis, _provider) = two(trust);
        // Cygnus is declared at the address of atlas.
        let cygnus = authority.site("cygnus");
        borealis.peers = vec![("cygnus".to_owned(), atlas.address, vec![cygnus.pin()])];
        borealis.write();
        let refused = "grid_peer_poll_total{peer=\"cygnus\",outcome=\"identity\"}";
        until("it is refused", || {
            (borealis.counter(refused) >= 2).then_some(())
        });
        assert!(row(&borealis, "cygnus", "pool").is_none());
        assert!(
            row(&borealis, "atlas", "pool").is_none(),
            "a peer that left is forgotten"
        );
    }
}

#[test]
fn a_peer_without_pins_is_refused_both_ways() {
    let authority = Authority::new();
    let (mut atlas, mut borealis) = (
        Site::new("atlas", &authority),
        Site::new("borealis", &authority),
    );
    atlas.knows(&borealis);
    borealis.knows(&atlas);
    borealis.peers[0].2.clear();
    atlas.start();
    borealis.start();
    let polled = "grid_peer_poll_total{peer=\"atlas\",outcome=\"identity\"}";
    until("it is not read", || {
        (borealis.counter(polled) >= 1).then_some(())
    });
    assert!(get(borealis.socket(), &atlas.identity, SIGNALS).is_err());
    let log = borealis.log();
    assert!(
        log.contains("error=certificate does not match any peer's pin"),
        "{log}"
    );
}

#[test]
fn special_address_is_not_dialled() {
    let authority = Authority::new();
    let (mut atlas, borealis) = (
        Site::new("atlas", &authority),
        Site::new("borealis", &authority),
    );
    atlas.settings[0].1 = "false".to_owned();
    atlas.knows(&borealis);
    atlas.start();
    let refused = "grid_peer_poll_total{peer=\"borealis\",outcome=\"address\"}";
    until("it is refused", || {
        (atlas.counter(refused) >= 1).then_some(())
    });
}

#[test]
fn mapped_metric_reaches_peer_as_queue_depth() {
    let authority = Authority::new();
    let provider = Provider::new(
        "# TYPE rabbitmq_queue_messages gauge\nrabbitmq_queue_messages{queue=\"a\"} 4\nrabbitmq_queue_messages{queue=\"b\"} 5\n",
    );
    let (mut atlas, mut borealis) = (
        Site::new("atlas", &authority),
        Site::new("borealis", &authority),
    );
    atlas.scrapes.push(("broker", provider.url.clone()));
    for site in [&mut atlas, &mut borealis] {
        site.more = "[[watch]]\nprovider = \"broker\"\n[[watch.map]]\nsignal = \"queue-depth\"\nmetric = \"rabbitmq_queue_messages\"\n";
    }
    atlas.knows(&borealis);
    borealis.knows(&atlas);
    atlas.start();
    borealis.start();
    until("the queues crossed", || {
        (depth(&borealis, "atlas", "broker") == Some(9.0)).then_some(())
    });
}

#[test]
fn large_exporter_does_not_crowd_out_load_under_small_body_limit() {
    let authority = Authority::new();
    let many: String = (0..3_000)
        .map(|n| format!("queue_messages{{queue=\"{n}\"}} {n}\n"))
        .collect();
    let (broker, pool) = (
        Provider::new(&many),
        Provider::new("llm_d_epp_average_queue_size 3\n"),
    );
    let (mut atlas, mut borealis) = (
        Site::new("atlas", &authority),
        Site::new("borealis", &authority),
    );
    // The broker comes first by its name, and alone shows more than is read of a peer.
    atlas.scrapes.push(("broker", broker.url.clone()));
    atlas.scrapes.push(("pool", pool.url.clone()));
    for site in [&mut atlas, &mut borealis] {
        site.settings.push(("poll_bytes", "65536".to_owned()));
    }
    atlas.knows(&borealis);
    borealis.knows(&atlas);
    atlas.start();
    borealis.start();
    until("the load crossed", || {
        (depth(&borealis, "atlas", "pool") == Some(3.0)).then_some(())
    });
    let polls = "grid_peer_poll_total{peer=\"atlas\",outcome=\"success\"}";
    until("it was polled often", || {
        (borealis.counter(polls) >= 5).then_some(())
    });
    assert!(atlas.counter("grid_signals_rows_left_out_total") > 0);
    let said = atlas.log().matches("signals response truncated").count();
    assert_eq!(said, 1, "{}", atlas.log());
}
