//! `grid signals top` against a real daemon.

use std::process::Stdio;

use serde_json::Value;

use crate::support::Bench;
use crate::support::schema::hold;
use crate::support::site::{Authority, Provider, Site, until};

fn setup() -> (Bench, Site, Provider) {
    let mut site = Site::new("atlas", &Authority::new());
    let provider = Provider::new("vllm:num_requests_waiting 20\nvllm:kv_cache_usage_perc 0.25\n");
    site.scrapes.push(("llm", provider.url.clone()));
    let bench = Bench::new("[mesh]\nname = \"prod\"\n");
    let declaration = format!(
        "[mesh]\nname = 'prod'\n[signals]\nstate = {:?}\n[defaults]\ncourier = 'local'\n\
         [nodes.atlas]\nroot = {:?}\n[nodes.borealis]\nroot = {:?}\n\
         [services.llm]\nnodes = ['atlas', 'borealis']\nmetrics = {:?}\n\
         signals.score = {{ by = 'queue-depth', capacity = 100 }}\n",
        site.folder().join("state"),
        bench.path("atlas"),
        bench.path("borealis"),
        provider.url
    );
    bench.file("mesh.toml", &declaration);
    bench.grid(&["signals", "top"]).exits(4);
    site.start();
    until("the provider is scraped", || {
        site.json("overlay.json")?["rows"].get(0).cloned()
    });
    (bench, site, provider)
}

#[test]
fn lists_measured_and_silent_providers() {
    let (bench, _site, _provider) = setup();
    let output = bench.grid(&["signals", "top", "--json"]).exits(0);
    let view: Value = serde_json::from_slice(output.raw()).unwrap();
    assert_eq!(view["providers"][0]["weight"], 80);
    assert_eq!(view["providers"][1].get("queue_depth"), None);
    hold("signals-top", &[view]);
    let table = bench.grid(&["signals", "top", "atlas"]).exits(0).stdout();
    let words = table.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(words.contains("1 atlas llm 20 25% 80%"), "{table}");
    assert!(
        words.ends_with("2 borealis llm - - 50% - unknown (no readings from the site)"),
        "{table}"
    );
    bench.grid(&["signals", "top", "altas"]).exits(2);
    bench.grid(&["signals", "top", "--interval", "0"]).exits(2);
}

#[test]
fn refreshes_on_a_terminal_and_survives_an_outage() {
    require!("script");
    let (bench, mut site, provider) = setup();
    let command =
        "stty cols 200 rows 24; exec timeout --foreground 120 \"$GRID\" signals top --interval 1s";
    let mut terminal = bench
        .around("script")
        .args(["-qfec", command, "/dev/null"])
        .envs([
            ("GRID", env!("CARGO_BIN_EXE_grid")),
            ("TERM", "xterm"),
            ("SHELL", "/bin/sh"),
        ])
        .stdin(Stdio::piped())
        .stdout(std::fs::File::create(bench.path("screen")).unwrap())
        .spawn()
        .unwrap();
    let expect = |text| {
        until(text, || {
            bench.read("screen").rsplit_once("\x1b[J")?.1.find(text)
        })
    };
    expect("80%");
    site.kill();
    std::fs::remove_file(site.state("overlay.json")).unwrap();
    expect("failed to read");
    provider.shows("vllm:num_requests_waiting 95\n");
    site.start();
    expect("saturated");
    std::io::Write::write_all(terminal.stdin.as_mut().unwrap(), b"\x03").unwrap();
    assert_eq!(terminal.wait().unwrap().code(), Some(130));
}
