//! Measures gossip with default settings and four providers per site.
//!
//! Spread time and bandwidth come from the real state machine on a simulated network with 10 to 100 ms of delay.
//! Memory comes from real daemons on loopback, for meshes of up to 64 sites.
//!
//! `cargo bench --bench gossip -- SITES...` selects the sizes. Default: 64 and 1000.
#![allow(
    clippy::unwrap_used,
    clippy::indexing_slicing,
    clippy::print_stdout,
    clippy::cast_precision_loss,
    reason = "benchmarks may panic, print and use lossy casts"
)]

#[path = "../tests/gossip/network.rs"]
mod network;
#[path = "../tests/support/site/mod.rs"]
mod site_bed;

use std::time::Duration;

use network::{Network, PROBE, ROUND};
use site_bed::{Authority, Provider, Site, until};

const PROVIDERS: [&str; 4] = ["pool-a", "pool-b", "pool-c", "pool-d"];
/// The size to which the targets apply.
const TARGET_SITES: usize = 64;

fn main() {
    let mut sizes: Vec<usize> = std::env::args()
        .filter_map(|size| size.parse().ok())
        .collect();
    if sizes.is_empty() {
        sizes = vec![TARGET_SITES, 1000];
    }
    println!(
        "targets at {TARGET_SITES} sites: p99 within 3 probe intervals, 20 kB/s and 40 MiB per site"
    );
    for sites in sizes {
        // Fails unless every site learns the load of every other, starting cold at the highest loss.
        let mut network = Network::new(sites, 0.3, 0);
        network.spread(PROVIDERS.len(), 0.0, 12 * PROBE);
        println!(
            "{sites} sites, 30% loss: converged from a cold start in {:.1} probe intervals",
            network.now as f64 / PROBE as f64
        );
        for loss in [0.0, 0.1, 0.3] {
            network.loss = loss;
            measure_spread(&mut network);
        }
        if sites <= TARGET_SITES {
            measure_daemons(sites);
        }
    }
}

/// Every site publishes the time once per probe interval. Measures how long the first value of up to 64 sites, or a
/// later one, takes to reach each other site.
fn measure_spread(network: &mut Network) {
    let (start, bytes) = (network.now, network.bytes_sent);
    let phase = |site: usize| site as u64 * ROUND % PROBE;
    let mut pending: Vec<_> = network
        .pairs()
        .filter(|(_, of)| *of < TARGET_SITES)
        .collect();
    let mut times = Vec::new();
    while !pending.is_empty() || network.now - start < 4 * PROBE {
        let elapsed = network.now - start;
        assert!(elapsed < 20 * PROBE, "the mesh did not converge");
        for site in network
            .sites()
            .filter(|site| phase(*site) == elapsed % PROBE)
        {
            network.publish(site, PROVIDERS.len(), network.now as f64);
        }
        network.run(ROUND);
        let arrived = pending.extract_if(.., |(at, of)| {
            network.depths(*at, *of).first() >= Some(&(start as f64))
        });
        times.extend(arrived.map(|(_, of)| elapsed + ROUND - phase(of)));
    }
    times.sort_unstable();
    let percentile =
        |percent: usize| times[(times.len() - 1) * percent / 100] as f64 / PROBE as f64;
    let sites = network.nodes.len();
    println!(
        "{sites} sites, {:2.0}% loss: spread p50 {:.1}, p99 {:.1}, max {:.1} probe intervals; {:.1} kB/s sent per site",
        network.loss * 100.0,
        percentile(50),
        percentile(99),
        percentile(100),
        (network.bytes_sent - bytes) as f64 / (network.now - start) as f64 / sites as f64,
    );
}

fn measure_daemons(count: usize) {
    const SECONDS: u64 = 15;
    let authority = Authority::new();
    let provider = Provider::new(
        "llm_d_epp_average_queue_size 3\nllm_d_epp_average_kv_cache_utilization 0.5\ngrid_provider_ready 1\n",
    );
    let mut sites: Vec<Site> = (0..count)
        .map(|n| Site::new(&format!("site-{n}"), &authority))
        .collect();
    let peers: Vec<_> = sites
        .iter()
        .map(|site| (site.name.clone(), site.address, Vec::new()))
        .collect();
    for site in &mut sites {
        site.mode = "gossip";
        site.settings = vec![("special_addresses", "true".to_owned())];
        site.scrapes = PROVIDERS.map(|name| (name, provider.url.clone())).to_vec();
        site.peers.clone_from(&peers);
        std::fs::write(site.folder().join("swim.key"), "A".repeat(43) + "=").unwrap();
        site.start();
    }
    for site in &sites {
        until("the overlay has all providers", || {
            (site.json("overlay.json")?["rows"].as_array()?.len() == count * PROVIDERS.len())
                .then_some(())
        });
    }
    let sent = || -> u64 {
        sites
            .iter()
            .map(|site| site.counter("grid_swim_bytes_total{direction=\"sent\"}"))
            .sum()
    };
    let before = sent();
    std::thread::sleep(Duration::from_secs(SECONDS));
    let rate = (sent() - before) as f64 / 1000.0 / SECONDS as f64 / count as f64;
    let peak_kib = |site: &Site| -> Option<u64> {
        let status = std::fs::read_to_string(format!("/proc/{}/status", site.pid())).ok()?;
        status
            .split_once("VmHWM:")?
            .1
            .split_whitespace()
            .next()?
            .parse()
            .ok()
    };
    let peak = sites.iter().filter_map(peak_kib).max().unwrap() as f64 / 1024.0;
    println!(
        "{count} daemons: highest peak RSS {peak:.1} MiB; {rate:.1} kB/s of UDP payload sent per site"
    );
}
