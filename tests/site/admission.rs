//! The provider to which a gateway sends a new request: the first admitted candidate of the model.

use serde_json::json;

use super::routing::{configure, expect_candidates};
use super::routing_overlay::accepted_candidates;
use super::steering::{exporter, weight};
use crate::support::schema::hold;
use crate::support::site::{Authority, Provider, Site, until};

const MODES: [&str; 2] = ["gossip", "poll"];
const CAPACITY: &str =
    "[[watch]]\nprovider = 'llm'\nscore = { by = 'queue-depth', capacity = 100 }\n";

fn queue(depth: u32) -> String {
    format!("vllm:num_requests_waiting {depth}\n")
}

/// The sites a, b and so on, which are not started yet. Each scrapes `llm` at its URL.
fn mesh(mode: &'static str, watch: &'static str, urls: &[&String]) -> Vec<Site> {
    let authority = Authority::new();
    let mut sites: Vec<Site> = Vec::new();
    for (name, url) in ('a'..).zip(urls) {
        let mut site = Site::new(&name.to_string(), &authority);
        (site.mode, site.more) = (mode, watch);
        site.scrapes.push(("llm", (*url).clone()));
        site.enable_swim();
        configure(
            &site,
            &format!("routing.agent = '{}:19093'\n", site.address),
        );
        for peer in &mut sites {
            peer.knows(&site);
            site.knows(peer);
        }
        sites.push(site);
    }
    sites
}

fn started(mut sites: Vec<Site>) -> Vec<Site> {
    sites.iter_mut().for_each(Site::start);
    sites
}

/// Waits for the sites of the candidates, in order. `?` marks one without readings, and `-` one that is not admitted.
fn expect(sites: &[Site], order: &str) {
    for site in sites {
        until(
            &format!("{} has {order} in {} mode", site.name, site.mode),
            || {
                let words = accepted_candidates(site).into_iter().map(|candidate| {
                    let unknown = if candidate["fresh"] == true { "" } else { "?" };
                    let closed = if candidate["admission_state"] == "new_and_existing" {
                        ""
                    } else {
                        "-"
                    };
                    format!("{}{unknown}{closed}", candidate["site"].as_str().unwrap())
                });
                (words.collect::<Vec<_>>().join(" ") == order).then_some(())
            },
        );
    }
}

#[test]
fn a_refusing_provider_follows_a_saturated_one_and_a_failed_scrape_stays_neutral() {
    for mode in MODES {
        let ((url, server), busy) = (exporter(), Provider::new(&queue(86)));
        let mut sites = started(mesh(mode, CAPACITY, &[&url, &busy.url]));
        expect(&sites, "a b-");
        drop(server);
        expect(&sites, "b a?");
        assert!(weight(&sites[1], "a/llm") >= weight(&sites[1], "b/llm"));
        let neutral = (mode == "gossip").then_some(0.5);
        let overlay = until("the overlay has the neutral score", || {
            let overlay = sites[1].json("overlay.json")?;
            (overlay["rows"][0]["score"].as_f64() == neutral).then_some(overlay)
        });
        hold("overlay", &[overlay]);

        let (url, server) = exporter();
        server
            .send("HTTP/1.1 404 Not Found\r\nContent-Length: 0\r\n\r\n")
            .unwrap();
        sites[0].scrapes[0].1 = url;
        sites[0].write();
        expect(&sites, "a? b-");
    }
}

#[test]
fn a_departed_site_is_last_until_it_returns() {
    for mode in MODES {
        let (busy, idle) = (Provider::new(&queue(86)), Provider::new(&queue(0)));
        let mut sites = started(mesh(mode, CAPACITY, &[&busy.url, &idle.url]));
        expect(&sites, "b a-");
        until("both sites are members", || {
            sites
                .iter()
                .all(|site| site.counter("grid_swim_members") == 1)
                .then_some(())
        });
        sites[1].terminate();
        assert!(sites[1].ended().success());
        expect(&sites[..1], "a b?");
        assert!(weight(&sites[0], "b/llm") >= weight(&sites[0], "a/llm"));

        until("the departure is stored", || {
            sites[0].json("overlay.json")?.get("departed").cloned()
        });
        sites[0].kill();
        sites[0].start();
        until("the new daemon has scraped", || {
            sites[0].metrics().find("grid_provider_queue_depth{")
        });
        expect(&sites[..1], "a b?");

        if mode == "poll" {
            std::fs::remove_file(sites[1].folder().join("swim.key")).unwrap();
        }
        sites[1].start();
        expect(&sites, "b a-");
    }
}

#[test]
fn a_crashed_site_is_last_once_it_is_declared_down() {
    let (busy, idle) = (Provider::new(&queue(90)), Provider::new(&queue(5)));
    let sites = mesh("gossip", CAPACITY, &[&busy.url, &idle.url]);
    let settings = "[settings]\nport = 17946\nprobe_interval_ms = 500\nsuspicion_ms = 3000\n";
    std::fs::write(sites[0].folder().join("swim.toml"), settings).unwrap();
    let mut sites = started(sites);
    expect(&sites, "b a-");
    sites[1].kill();
    expect(&sites[..1], "a b?");
}

#[test]
fn saturated_providers_are_admitted_while_their_model_has_nothing_better() {
    for mode in MODES {
        let (first, second) = (Provider::new(&queue(900)), Provider::new(&queue(150)));
        let mut sites = started(mesh(mode, CAPACITY, &[&first.url, &second.url]));
        expect(&sites, "b a");
        sites[0]
            .scrapes
            .push(("other-model", Provider::new(&queue(0)).url));
        sites[0].write();
        expect(&sites, "a b a");
        second.shows(&queue(85));
        expect(&sites[..1], "a b a-");
    }
}

#[test]
fn a_long_queue_without_a_capacity_yields_to_an_idle_peer() {
    let by_cache = "[[watch]]\nprovider = 'llm'\nscore = { by = 'kv-cache-pressure' }\n";
    for (mode, watch) in [("gossip", ""), ("poll", ""), ("poll", by_cache)] {
        let (local, idle) = (Provider::new(&queue(5000)), Provider::new(&queue(0)));
        let sites = started(mesh(mode, watch, &[&local.url, &idle.url]));
        expect(&sites, "b a-");
        local.shows(&queue(56));
        expect(&sites[..1], "a b");
        local.shows(&queue(57));
        expect(&sites, "b a-");
    }
}

#[test]
fn a_drain_and_its_end_reach_peers() {
    for mode in MODES {
        let (idle, busy) = (Provider::new(&queue(0)), Provider::new(&queue(99)));
        let sites = started(mesh(mode, CAPACITY, &[&idle.url, &busy.url]));
        let agent = format!("routing.agent = '{}:19093'\n", sites[0].address);
        configure(&sites[0], &format!("{agent}draining.llm = ['a']\n"));
        expect(&sites, "b a-");
        assert_eq!(
            ["a/llm", "b/llm"].map(|name| weight(&sites[1], name)),
            [0, 100]
        );
        configure(&sites[0], &agent);
        expect(&sites, "a b-");
    }
}

#[test]
fn a_refusal_is_relayed_to_sites_that_its_origin_does_not_contact() {
    let ((url, server), busy) = (exporter(), Provider::new(&queue(90)));
    let mut sites = mesh("gossip", CAPACITY, &[&url, &busy.url, &busy.url]);
    sites[0].peers.pop();
    let sites = started(sites);
    expect(&sites[2..], "a c- b-");
    drop(server);
    expect(&sites[2..], "c b a?");
}

/// With `GRID_BASELINE`, b runs that older program.
#[test]
fn load_crosses_in_both_directions_beside_a_refusal() {
    slow!();
    for mode in MODES {
        let providers = [1, 2].map(|depth| Provider::new(&queue(depth)));
        let mut sites = mesh(mode, "", &[&providers[0].url, &providers[1].url]);
        sites[0].scrapes.push(("stopped", exporter().0));
        if let Some(program) = std::env::var_os("GRID_BASELINE") {
            sites[1].program = program.into();
        }
        let sites = started(sites);
        for depth in [7, 8, 9] {
            providers
                .iter()
                .for_each(|provider| provider.shows(&queue(depth)));
            for (site, peer) in sites.iter().zip(["b", "a"]) {
                expect_candidates(site, "name", &json!(["llm", "llm", "stopped"]));
                let series = format!(
                    "grid_provider_queue_depth{{grid_provider=\"llm\",grid_site=\"{peer}\"}}"
                );
                until(&series, || {
                    (site.counter(&series) == u64::from(depth)).then_some(())
                });
            }
        }
    }
}
