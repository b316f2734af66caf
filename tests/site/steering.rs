//! Failed scrapes leave a provider in use, and a dead provider loses its rank.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::sync::mpsc::{Sender, TryRecvError, channel};

use serde_json::{Value, json};

use crate::support::site::{Authority, Provider, Site, address, until};

const AGENT_PORT: u16 = 19_093;
pub(super) const IDLE: &str = "HTTP/1.1 200 OK\r\nConnection: close\r\n\r\ntgi_queue_size 0\n";

/// Serves the last raw response that was sent to it, and stops listening once the sender is dropped.
pub(super) fn exporter() -> (String, Sender<&'static str>) {
    let listener = TcpListener::bind((address(), 0)).unwrap();
    let url = format!("http://{}/metrics", listener.local_addr().unwrap());
    let (sender, responses) = channel();
    std::thread::spawn(move || {
        let mut response = IDLE;
        for mut stream in listener.incoming().flatten() {
            match responses.try_recv() {
                Ok(next) => response = next,
                Err(TryRecvError::Empty) => {}
                Err(TryRecvError::Disconnected) => return,
            }
            let lines = BufReader::new(&stream).lines().map_while(Result::ok);
            lines.take_while(|line| !line.is_empty()).for_each(drop);
            let _ = stream.write_all(response.as_bytes());
        }
    });
    (url, sender)
}

/// atlas scrapes `llm` at `url`. Both sites also have a working provider, so that neither falls silent.
fn pair(mode: &'static str, url: String) -> [Site; 2] {
    let authority = Authority::new();
    let [mut atlas, mut borealis] = ["atlas", "borealis"].map(|name| Site::new(name, &authority));
    atlas.knows(&borealis);
    borealis.knows(&atlas);
    let busy = Provider::new("tgi_queue_size 1\n").url;
    atlas.scrapes = vec![("llm", url), ("other", busy.clone())];
    borealis.scrapes = vec![("llm", busy)];
    [atlas, borealis].map(|mut site| {
        site.mode = mode;
        let agent = format!("{}:{AGENT_PORT}", site.address);
        super::routing::configure(
            &site,
            &format!("[routing]\npolicy = 'score-first'\nagent = '{agent}'\n"),
        );
        site.enable_swim();
        site.start();
        site
    })
}

pub(super) fn weight(site: &Site, name: &str) -> u8 {
    let mut stream = TcpStream::connect((site.address, AGENT_PORT)).unwrap();
    stream.write_all(format!("{name}\n").as_bytes()).unwrap();
    let mut reply = String::new();
    stream.read_to_string(&mut reply).unwrap();
    reply.strip_suffix("%\n").unwrap().parse().unwrap()
}

/// Waits until both sites list `llm` at atlas with this rank and freshness, among all three candidates.
fn expect_candidate(sites: &[Site; 2], rank: usize, is_fresh: bool) {
    for site in sites {
        until(&format!("{} has rank {rank}", site.name), || {
            let document = site.json("routing-overlay.json")?;
            let candidates: &Vec<Value> = document["overlay"]["candidates"].as_array()?;
            let found = candidates.get(rank).filter(|_| candidates.len() == 3)?;
            (json!([found["cluster"], found["fresh"]]) == json!(["llm-atlas", is_fresh]))
                .then_some(())
        });
    }
}

#[test]
fn failed_scrapes_make_a_provider_neutral_at_every_site() {
    for mode in ["poll", "gossip"] {
        let (url, exporter) = exporter();
        let sites = pair(mode, url);
        for failure in [
            "HTTP/1.1 401 Unauthorized\r\nContent-Length: 0\r\n\r\n",
            "not HTTP\r\n\r\n",
        ] {
            expect_candidate(&sites, 0, true);
            exporter.send(failure).unwrap();
            expect_candidate(&sites, 2, false);
            for site in &sites {
                assert!(weight(site, "atlas/llm") >= 35);
            }
            exporter.send(IDLE).unwrap();
        }
    }
}

#[test]
fn a_killed_provider_ranks_last_after_its_first_failed_connection() {
    let (url, exporter) = exporter();
    let sites = pair("gossip", url);
    expect_candidate(&sites, 0, true);
    drop(exporter);
    let failures = "grid_provider_scrape_total{provider=\"llm\",outcome=\"connect\"}";
    until("a connection fails", || {
        (sites[0].counter(failures) > 0).then_some(())
    });
    expect_candidate(&sites, 2, false);
}

#[test]
fn agent_weights_and_their_metric_settle_at_the_relative_congestion() {
    let mut site = Site::new("atlas", &Authority::new());
    let (small, large) = (
        Provider::new("tgi_queue_size 1\n"),
        Provider::new("tgi_queue_size 0\n"),
    );
    site.scrapes = vec![("small", small.url.clone()), ("large", large.url.clone())];
    let config = format!(
        "format = 1\nrouting.agent = '{}:{AGENT_PORT}'\n",
        site.address
    );
    std::fs::write(site.folder().join("providers.toml"), config).unwrap();
    site.start();
    let series = "grid_provider_weight{grid_provider=\"small\",grid_site=\"atlas\"}";
    let expect = |range: std::ops::RangeInclusive<u8>| {
        until(&format!("the weight is in {range:?}"), || {
            let metric = u8::try_from(site.counter(series)).unwrap();
            (range.contains(&weight(&site, "atlas/small")) && range.contains(&metric)).then_some(())
        });
        assert_eq!(weight(&site, "atlas/large"), 100);
    };
    expect(35..=50);
    small.shows("tgi_queue_size 99999\n");
    expect(10..=10);
    assert_eq!(weight(&site, "mistyped/small"), 55);
    small.shows("grid_provider_ready 0\n");
    expect(0..=0);
}

#[test]
fn weights_within_a_service_ignore_other_services() {
    let authority = Authority::new();
    let [mut atlas, mut borealis] = ["atlas", "borealis"].map(|name| Site::new(name, &authority));
    atlas.knows(&borealis);
    borealis.knows(&atlas);
    let queue = |depth: u32| Provider::new(&format!("tgi_queue_size {depth}\n")).url;
    atlas.scrapes = vec![("llm", queue(50)), ("idle", queue(0))];
    borealis.scrapes = vec![("llm", queue(90_000))];
    let agent = format!("routing.agent = '{}:{AGENT_PORT}'\n", atlas.address);
    super::routing::configure(&atlas, &agent);
    borealis.start();
    atlas.start();
    until("only the weights within the service differ", || {
        let overall = ["atlas/llm", "borealis/llm"].map(|name| weight(&atlas, name));
        (overall == [10, 10] && weight(&atlas, "borealis/llm\nservice") < 30).then_some(())
    });
    assert_eq!(weight(&atlas, "atlas/llm\nservice"), 100);
    assert_eq!(weight(&atlas, "atlas/llm\nanything else"), 10);
    assert_eq!(weight(&atlas, "mistyped/idle\nservice"), 100);
    assert_eq!(weight(&atlas, "atlas/mistyped\nservice"), 100);
}
