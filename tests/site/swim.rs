//! SWIM and gossip between real daemons on loopback.

use std::net::UdpSocket;
use std::thread::sleep;
use std::time::Duration;

use serde_json::Value;

use crate::support::clock;
use crate::support::schema::hold;
use crate::support::site::{Authority, Provider, Site, address, until};

const PORT: u16 = 17_946;

fn put(site: &Site, file: &str, text: &str) {
    let staged = site.folder().join("staged");
    std::fs::write(&staged, text).unwrap();
    std::fs::rename(staged, site.folder().join(file)).unwrap();
}

fn key(letter: &str) -> String {
    letter.repeat(42) + "A=\n"
}

/// The suspicion time outlasts a test, so only leaving removes a member.
fn configure(site: &Site, more: &str) {
    put(
        site,
        "swim.toml",
        &format!(
            "{more}\n[settings]\nport = {PORT}\nprobe_interval_ms = 500\nsuspicion_ms = 600000\n"
        ),
    );
    put(site, "swim.key", &key("A"));
}

/// Two sites that are not started yet. The second has a provider with a queue depth of 3.
fn pair(mode: &'static str) -> (Site, Site, Provider) {
    let authority = Authority::new();
    let [mut atlas, mut borealis] = ["atlas", "borealis"].map(|name| {
        let mut site = Site::new(name, &authority);
        site.mode = mode;
        configure(&site, "");
        site
    });
    atlas.knows(&borealis);
    borealis.knows(&atlas);
    let provider = Provider::new("llm_d_epp_average_queue_size 3\n");
    borealis.scrapes.push(("pool", provider.url.clone()));
    (atlas, borealis, provider)
}

fn wait_for_depth(site: &Site, depth: Option<f64>) -> Value {
    until(&format!("the queue depth is {depth:?}"), || {
        let overlay = site.json("overlay.json")?;
        (overlay["rows"][0]["signals"]["queue_depth"]["value"].as_f64() == depth).then_some(overlay)
    })
}

fn wait_for_metric(site: &Site, series: &str) {
    until(series, || (site.counter(series) > 0).then_some(()));
}

fn wait_for_problem(site: &Site, text: &str) -> Value {
    until(text, || {
        site.json("status.json")
            .filter(|status| status["waits_for"].to_string().contains(text))
    })
}

fn wait_until_crossing(site: &Site) {
    until("signals cross", || {
        site.json("status.json")
            .filter(|status| status["crosses"] == true)
    });
}

#[test]
fn load_and_score_reach_a_peer_until_the_site_leaves_on_sigterm() {
    let (mut atlas, mut borealis, provider) = pair("gossip");
    borealis.more =
        "[[watch]]\nprovider = \"pool\"\nscore = { by = \"queue-depth\", capacity = 10 }\n";
    atlas.start();
    borealis.start();
    let overlay = wait_for_depth(&atlas, Some(3.0));
    assert_eq!(overlay["rows"][0]["site"], "borealis");
    assert_eq!(overlay["rows"][0]["score"], 0.7);
    assert_eq!(
        overlay["rows"][0]["signals"]["kv_cache_pressure"]["state"],
        "missing"
    );
    hold("overlay", &[overlay]);
    wait_until_crossing(&atlas);
    provider.shows("llm_d_epp_average_queue_size 8\n");
    wait_for_depth(&atlas, Some(8.0));
    borealis.terminate();
    assert!(borealis.ended().success());
    wait_for_depth(&atlas, None);
    assert_eq!(atlas.counter("grid_swim_members"), 0);
}

#[test]
fn gossip_is_accepted_after_restart_with_clock_a_year_back() {
    require!("faketime");
    let (mut atlas, mut borealis, provider) = pair("gossip");
    atlas.start();
    borealis.start();
    wait_for_depth(&atlas, Some(3.0));
    borealis.kill();
    provider.shows("llm_d_epp_average_queue_size 8\n");
    borealis.variables.extend(clock::off_by("-365d"));
    borealis
        .variables
        .push(("FAKETIME_DONT_FAKE_MONOTONIC", "1".to_owned()));
    borealis.start();
    wait_for_depth(&atlas, Some(8.0));
}

#[test]
fn invalid_datagrams_are_counted_and_a_corrected_key_loads_live() {
    let (mut atlas, mut borealis, _provider) = pair("gossip");
    put(&borealis, "swim.key", &key("B"));
    atlas.start();
    borealis.start();
    let dropped = |reason: &str| format!("grid_swim_dropped_total{{reason=\"{reason}\"}}");
    wait_for_metric(&atlas, &dropped("authentication"));
    let socket = UdpSocket::bind((address(), 0)).unwrap();
    for (length, reason) in [(0, "truncated"), (100, "protocol"), (60_000, "too_large")] {
        socket
            .send_to(&vec![0; length], (atlas.address, PORT))
            .unwrap();
        wait_for_metric(&atlas, &dropped(reason));
    }
    assert_eq!(atlas.counter("grid_swim_members"), 0);
    assert!(atlas.log().contains("dropped a SWIM message"));
    put(&borealis, "swim.key", "AAAA");
    wait_for_problem(&borealis, "expected 32 bytes, found 3");
    put(&borealis, "swim.key", &key("A"));
    wait_for_depth(&atlas, Some(3.0));
}

#[test]
fn polling_works_while_the_udp_port_is_taken_and_swim_starts_once_it_is_free() {
    let (mut atlas, mut borealis, _provider) = pair("poll");
    let taken = UdpSocket::bind((atlas.address, PORT)).unwrap();
    atlas.start();
    borealis.start();
    wait_for_depth(&atlas, Some(3.0));
    wait_for_problem(&atlas, "failed to bind UDP port 17946");
    wait_until_crossing(&atlas);
    grid::testing::site::checked_status(&atlas.config()).unwrap();
    drop(taken);
    wait_for_metric(&atlas, "grid_swim_members");
}

#[test]
fn a_peer_is_polled_at_its_advertised_host() {
    let (mut atlas, mut borealis, _provider) = pair("poll");
    atlas.peers[0].1 = address();
    configure(
        &borealis,
        &format!("advertise = \"{}:{PORT}\"", borealis.address),
    );
    atlas.start();
    borealis.start();
    wait_for_depth(&atlas, Some(3.0));
}

#[test]
fn polling_falls_back_to_the_declared_host() {
    let (mut atlas, mut borealis, provider) = pair("poll");
    configure(&borealis, &format!("advertise = \"{}:{PORT}\"", address()));
    atlas.settings.push(("poll_attempts", "1".to_owned()));
    borealis.start();
    atlas.start();
    wait_for_metric(
        &atlas,
        "grid_peer_poll_total{peer=\"borealis\",outcome=\"refused\"}",
    );
    provider.shows("llm_d_epp_average_queue_size 8\n");
    wait_for_depth(&atlas, Some(8.0));
    assert_eq!(atlas.counter("grid_swim_members"), 1);
}

#[test]
fn swim_sends_to_no_special_address_by_default() {
    let (mut atlas, borealis, _provider) = pair("gossip");
    let peer = UdpSocket::bind((borealis.address, PORT)).unwrap();
    peer.set_nonblocking(true).unwrap();
    atlas
        .settings
        .retain(|(key, _)| *key != "special_addresses");
    atlas.start();
    wait_for_metric(
        &atlas,
        "grid_swim_dropped_total{reason=\"special_address\"}",
    );
    assert!(peer.recv(&mut [0; 1]).is_err());
}

#[test]
fn an_unreached_peer_is_reported_until_it_responds() {
    let (mut atlas, mut borealis, _provider) = pair("gossip");
    let unreachable = "grid_site_peer_unreachable{peer=\"borealis\"}";
    atlas.start();
    let status = wait_for_problem(&atlas, "a SWIM response from borealis on UDP port 17946");
    assert_eq!(status["crosses"], false);
    assert_eq!(atlas.counter(unreachable), 1);
    assert_eq!(atlas.log().matches("no SWIM response").count(), 1);
    let check = std::process::Command::new(env!("CARGO_BIN_EXE_grid"))
        .args(["site", "check", "--config"])
        .arg(atlas.config())
        .output()
        .unwrap();
    let notes = String::from_utf8_lossy(&check.stderr);
    assert!(check.status.success(), "{notes}");
    assert!(notes.contains("a SWIM response from borealis"), "{notes}");
    borealis.start();
    until("the problem ends", || {
        let status = atlas.json("status.json")?;
        (status["crosses"] == true && status["waits_for"].is_null()).then_some(())
    });
    assert_eq!(atlas.counter(unreachable), 0);
}

#[test]
fn failed_polls_are_reported_in_the_status() {
    let (mut atlas, _borealis, _provider) = pair("poll");
    atlas.settings.push(("poll_attempts", "1".to_owned()));
    atlas.start();
    let status = wait_for_problem(&atlas, "a successful poll of borealis");
    assert_eq!(status["crosses"], false);
}

#[test]
fn two_daemons_with_one_name_are_reported() {
    let (mut atlas, mut borealis, _provider) = pair("gossip");
    let mut copy = Site::new("borealis", &Authority::new());
    copy.mode = "gossip";
    configure(&copy, "");
    copy.knows(&atlas);
    for site in [&mut atlas, &mut borealis, &mut copy] {
        site.start();
    }
    for site in [&borealis, &copy] {
        wait_for_problem(site, "another daemon is running as borealis");
        wait_for_metric(site, "grid_site_duplicate");
        assert!(site.log().contains("another daemon is running"));
    }
    assert_eq!(atlas.counter("grid_site_duplicate"), 0);
}

#[test]
fn an_outage_shorter_than_the_suspicion_time_removes_no_member() {
    let (mut atlas, mut borealis, _provider) = pair("gossip");
    let settings =
        format!("[settings]\nport = {PORT}\nprobe_interval_ms = 500\nsuspicion_ms = 15000\n");
    for site in [&mut atlas, &mut borealis] {
        put(site, "swim.toml", &settings);
        site.start();
    }
    wait_for_depth(&atlas, Some(3.0));
    // With different keys, no datagram arrives.
    put(&borealis, "swim.key", &key("B"));
    sleep(Duration::from_secs(3));
    put(&borealis, "swim.key", &key("A"));
    sleep(Duration::from_secs(15));
    for site in [&atlas, &borealis] {
        assert!(!site.log().contains("SWIM member left or failed"));
    }
}

#[test]
fn a_loading_or_silent_provider_ranks_behind_a_saturated_one() {
    use serde_json::json;
    for mode in ["gossip", "poll"] {
        let (mut atlas, mut borealis, remote) = pair(mode);
        let local = Provider::new("tgi_queue_size 99\n");
        atlas.scrapes.push(("pool", local.url.clone()));
        borealis
            .settings
            .push(("scrape_timeout_ms", "200".to_owned()));
        atlas.start();
        borealis.start();
        let expect = |field, values| super::routing::expect_candidates(&atlas, field, &values);
        for fault in ["status 503", "silent", "status 500"] {
            // A wrong path says nothing about the provider.
            remote.shows("status 404");
            expect("site", json!(["borealis", "atlas"]));
            remote.shows(fault);
            expect("site", json!(["atlas", "borealis"]));
            expect(
                "admission_state",
                json!(["new_and_existing", "new_and_existing"]),
            );
            let flags = until("the overlay has the flag", || {
                let flags = atlas.json("overlay.json")?["flags"]["borealis"]["pool"].take();
                (flags["unavailable"] == true).then_some(flags)
            });
            assert_eq!(
                (&flags["scrape_failed"], &flags["refused"]),
                (&json!(true), &json!(false))
            );
        }
    }
}
