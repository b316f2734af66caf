//! The outputs for gateways: `routing-overlay.json`, agent checks and load metrics.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;

use serde_json::{Value, json};

use crate::support::site::{Authority, Provider, Site, until};

const AGENT_PORT: u16 = 19_093;

pub(super) fn configure(site: &Site, text: &str) {
    let next = site.folder().join("next");
    std::fs::write(&next, format!("format = 1\n{text}")).unwrap();
    std::fs::rename(next, site.folder().join("providers.toml")).unwrap();
}

fn agent_config(site: &Site) -> String {
    format!("routing.agent = '{}:{AGENT_PORT}'\n", site.address)
}

fn agent(site: &Site, request: &[u8]) -> String {
    let mut stream = TcpStream::connect((site.address, AGENT_PORT)).unwrap();
    stream.write_all(request).unwrap();
    let mut reply = String::new();
    // An oversized request ends in a reset.
    let _ = stream.read_to_string(&mut reply);
    reply
}

/// Waits until the candidates have these values for `field`, and returns the document.
pub(super) fn expect_candidates(site: &Site, field: &str, expected: &Value) -> Value {
    until(&format!("the candidates have {field} {expected}"), || {
        let document = site.json("routing-overlay.json")?;
        let candidates = document["overlay"]["candidates"].as_array()?;
        let found: Value = candidates
            .iter()
            .map(|candidate| candidate[field].clone())
            .collect();
        (found == *expected).then_some(document)
    })
}

/// Two sites with the provider `llm`, whose queue holds 100 requests.
fn pair(local: &Provider, remote: &Provider) -> (Site, Site) {
    let authority = Authority::new();
    let (mut site, mut peer) = (
        Site::new("atlas", &authority),
        Site::new("borealis", &authority),
    );
    site.knows(&peer);
    peer.knows(&site);
    site.scrapes.push(("llm", local.url.clone()));
    peer.scrapes.push(("llm", remote.url.clone()));
    site.more = "[[watch]]\nprovider = 'llm'\nscore = { by = 'queue-depth', capacity = 100 }\n";
    site.start();
    peer.start();
    (site, peer)
}

#[test]
fn candidates_follow_policy_saturation_and_readiness() {
    let local = Provider::new("tgi_queue_size 85\n");
    let (site, _peer) = pair(&local, &Provider::new("tgi_queue_size 10\n"));
    expect_candidates(&site, "fresh", &json!([true, true]));
    expect_candidates(&site, "cluster", &json!(["llm-atlas", "llm-borealis"]));
    configure(&site, "routing.policy = 'score-first'\n");
    expect_candidates(&site, "site", &json!(["borealis", "atlas"]));
    configure(&site, "");
    expect_candidates(&site, "site", &json!(["atlas", "borealis"]));
    for saturated in ["tgi_queue_size 86\n", "sglang:token_usage 0.91\n"] {
        local.shows(saturated);
        expect_candidates(
            &site,
            "admission_state",
            &json!(["new_and_existing", "existing_only"]),
        );
        local.shows("llm_d_epp_ready_endpoints 0\n");
        expect_candidates(&site, "site", &json!(["borealis"]));
    }
}

#[test]
fn a_silent_peer_stays_a_candidate_until_it_is_removed() {
    let remote = Provider::new("tgi_queue_size 0\n");
    let (mut site, _peer) = pair(&Provider::new("tgi_queue_size 0\n"), &remote);
    expect_candidates(&site, "fresh", &json!([true, true]));
    remote.shows("");
    expect_candidates(&site, "fresh", &json!([true, false]));
    site.peers.clear();
    site.write();
    expect_candidates(&site, "site", &json!(["atlas"]));
}

#[test]
fn a_restart_keeps_remote_candidates_and_known_outages() {
    let local = Provider::new("llm_d_epp_ready_endpoints 0\n");
    let (mut site, mut peer) = pair(&local, &Provider::new("tgi_queue_size 0\n"));
    expect_candidates(&site, "site", &json!(["borealis"]));
    until("the outage is recorded", || {
        (site.json("overlay.json")?["rows"][0]["signals"]["ready"]["value"] == 0.0).then_some(())
    });
    site.kill();
    peer.kill();

    // Nothing listens there, so only the previous run's files show that the provider is down.
    site.scrapes[0].1 = format!("http://{}:{AGENT_PORT}/metrics", site.address);
    site.start();
    let document = expect_candidates(&site, "fresh", &json!([false]));
    assert_eq!(document["overlay"]["candidates"][0]["site"], "borealis");

    local.shows("tgi_queue_size 0\n");
    site.scrapes[0].1.clone_from(&local.url);
    site.write();
    expect_candidates(&site, "site", &json!(["atlas", "borealis"]));

    site.kill();
    for file in ["overlay.json", "routing-overlay.json"] {
        std::fs::write(site.state(file), "{").unwrap();
    }
    site.start();
    expect_candidates(&site, "site", &json!(["atlas"]));
}

#[test]
fn nearer_sites_come_first() {
    let mut site = Site::new("atlas", &Authority::new());
    configure(
        &site,
        "[[backend]]\nprovider = 'llm'\nsites = ['b', 'c', 'd', 'e']\n[location]\n\
         atlas = { region = 'eu', zone = '1' }\nc = { region = 'us', zone = '1' }\n\
         d = { region = 'eu' }\ne = { region = 'eu', zone = '1' }\n",
    );
    site.start();
    expect_candidates(&site, "site", &json!(["e", "d", "c", "b"]));
    expect_candidates(
        &site,
        "selection_tier",
        &json!(["same_zone", "same_region", "cross_region", "unknown"]),
    );
}

#[test]
fn the_digest_covers_the_canonical_form() {
    let mut site = Site::new("atlas", &Authority::new());
    configure(
        &site,
        "routing.gateway = 'edge'\n[[backend]]\nprovider = 'llm'\nsites = ['b']\nmodels = ['org/\"é\"']\ncluster = 'to-{site}'\n",
    );
    site.start();
    let document = expect_candidates(&site, "site", &json!(["b"]));
    let canonical = concat!(
        r#"{"candidates":[{"admission_state":"new_and_existing","cluster":"to-b","fresh":false,"#,
        r#""kind":"inference_model","name":"org/\"é\"","rank":0,"selection_tier":"unknown","site":"b","#,
        r#""stable_id":"0119e558"}],"local_site":"atlas","network":"prod"}"#
    );
    let digest = hex::encode(ring::digest::digest(
        &ring::digest::SHA256,
        canonical.as_bytes(),
    ));
    assert_eq!(document["overlay"], canonical.parse::<Value>().unwrap());
    assert_eq!(document["revision"]["value"], digest);
    assert_eq!(
        document["content_digest"],
        json!({ "algorithm": "sha256", "value": digest })
    );
    assert_eq!(
        document["scope"],
        json!({ "network": "prod", "gateway": "edge", "namespace": "grid-system", "local_site": "atlas" })
    );

    let first = until("the overlay exists", || site.json("overlay.json"));
    until("the overlay is rewritten", || {
        site.json("overlay.json").filter(|next| *next != first)
    });
    assert_eq!(site.json("routing-overlay.json"), Some(document));
    std::fs::remove_file(site.state("routing-overlay.json")).unwrap();
    expect_candidates(&site, "site", &json!(["b"]));
}

#[test]
fn a_lone_provider_keeps_its_weight_and_invalid_agent_checks_are_counted() {
    let mut site = Site::new("atlas", &Authority::new());
    let provider = Provider::new("");
    site.scrapes.push(("llm", provider.url.clone()));
    configure(&site, &agent_config(&site));
    site.start();
    for (page, weight, queue) in [
        ("tgi_queue_size 0\n", "100%\n", Some("0")),
        ("tgi_queue_size 30\n", "100%\n", Some("30")),
        ("tgi_queue_size 99999\n", "100%\n", Some("99999")),
        ("tgi_queue_size NaN\n", "100%\n", None),
        ("grid_provider_ready 0.3\n", "30%\n", None),
        ("llm_d_epp_ready_endpoints 0\n", "0%\n", None),
    ] {
        provider.shows(page);
        until(&format!("the weight is {weight}"), || {
            let metrics = site.metrics();
            let series = "grid_provider_queue_depth{grid_provider=\"llm\",grid_site=\"atlas\"} ";
            let found = metrics.lines().find_map(|line| line.strip_prefix(series));
            (agent(&site, b"atlas/llm\n") == weight && found == queue).then_some(())
        });
    }
    assert_eq!(agent(&site, b"atlas/llm\r\n"), "0%\n");
    assert_eq!(agent(&site, b"elsewhere/llm\n"), "100%\n");
    for invalid in [&b"llm\n"[..], b"\xff/\xff\n", &[b'a'; 4096], b""] {
        assert_eq!(agent(&site, invalid), "");
    }
    assert_eq!(
        site.counter("grid_agent_checks_total{outcome=\"invalid\"}"),
        4
    );
}

#[test]
fn enabling_the_agent_restarts_the_daemon_and_a_busy_port_is_an_error() {
    let mut site = Site::new("atlas", &Authority::new());
    let _busy = std::net::TcpListener::bind((site.address, AGENT_PORT)).unwrap();
    site.start();
    configure(&site, &agent_config(&site));
    assert_eq!(site.ended().code(), Some(75));
    site.spawn();
    assert!(!site.ended().success());
    assert!(site.log().contains("for agent checks"));
}
