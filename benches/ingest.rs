//! Measures gateway reports per second into `GridNetwork.status`, on the API server that `tests/setup` installs. Its
//! etcd runs without fsync.
//!
//! `cargo bench --bench ingest -- [--reporters 32] [--seconds 15]`
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::indexing_slicing,
    clippy::print_stdout,
    clippy::cast_precision_loss,
    reason = "benchmarks may panic, print and use lossy casts"
)]

#[path = "../tests/support/site/mod.rs"]
mod site_bed;

use std::io::{BufRead as _, BufReader};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use site_bed::Certified;
use site_bed::client::{Caller, post};

/// Reports per second, with 32 reporters.
const TARGET: f64 = 100.0;

fn main() {
    let mut cluster = Command::new(concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/benches/bed/kubernetes.sh"
    ))
    .env("GRID", env!("CARGO_BIN_EXE_grid"))
    .stdin(Stdio::piped())
    .stdout(Stdio::piped())
    .spawn()
    .unwrap();
    let mut lines = BufReader::new(cluster.stdout.take().unwrap()).lines();
    let mut line = || lines.next().expect("the cluster script failed").unwrap();
    let address = line().parse().unwrap();
    let identity = identity(&line());

    let start = Instant::now();
    let end = start + Duration::from_secs(option("--seconds", 15));
    let threads: Vec<_> = (0..option("--reporters", 32))
        .map(|epoch| {
            let caller = Caller::connect(address, Some(&identity)).unwrap();
            std::thread::spawn(move || report_until(caller, epoch, end))
        })
        .collect();
    let reporters: Vec<_> = threads.into_iter().map(|t| t.join().unwrap()).collect();
    let elapsed = start.elapsed().as_secs_f64();

    assert!(cluster.wait().unwrap().success());
    let acknowledged: Vec<_> = reporters.iter().map(|r| r.len().to_string()).collect();
    assert_eq!(line(), acknowledged.join(" "), "stored sequences");

    let mut latencies = reporters.concat();
    latencies.sort_unstable();
    let rate = latencies.len() as f64 / elapsed;
    println!(
        "{} reporters: {rate:.0} reports/s, {:.2} × the target of {TARGET}; median {:.1?}, p99 {:.1?}",
        reporters.len(),
        rate / TARGET,
        latencies[latencies.len() / 2],
        latencies[latencies.len() * 99 / 100],
    );
}

fn option(name: &str, default: u64) -> u64 {
    let value = std::env::args().skip_while(|word| word != name).nth(1);
    value.map_or(default, |value| value.parse().expect("a number"))
}

fn identity(directory: &str) -> Certified {
    let read = |name| std::fs::read_to_string(format!("{directory}/{name}")).unwrap();
    let (pem, key) = (read("identity.pem"), read("identity.key"));
    Certified {
        der: pem::parse(&pem).unwrap().into_contents(),
        key_der: pem::parse(&key).unwrap().into_contents(),
        pem,
        key,
    }
}

/// Sends reports back to back and returns their latencies.
fn report_until(mut caller: Caller, epoch: u64, end: Instant) -> Vec<Duration> {
    let mut latencies = Vec::new();
    while Instant::now() < end {
        let request = post(&format!(
            "x-grid-ingest-version: 1\r\nx-grid-ingest-replica: gw-{epoch}\r\nx-grid-ingest-epoch: {epoch:032x}\r\n\
             x-grid-ingest-sequence: {}\r\nx-grid-ingest-skew: 0\r\nx-grid-ingest-rejected: false\r\n",
            latencies.len() + 1
        ));
        let sent = Instant::now();
        let answer = caller.ask(&request).unwrap();
        assert_eq!(answer.status, 204, "{answer:?}");
        latencies.push(sent.elapsed());
    }
    latencies
}
