//! Controller performance on large meshes: a no-op `push --behind` at 1,000 machines, `status` at 5,000 and 10,000
//! machines with five accounts each, and `--version`.
//!
//! `cargo bench --bench scale`. The store is filled by pushing to simulated machines that accept every send.
//!
//! `cargo bench --bench scale -- --etcd [MACHINES...]` instead compares sled with an etcd on its default limits.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::print_stdout,
    clippy::cast_precision_loss,
    reason = "benchmarks may panic, print and use lossy casts"
)]

mod bed;
#[path = "scale/etcd.rs"]
mod etcd;

use std::fmt::Write as _;
use std::sync::Arc;
use std::time::Duration;

use bed::{Operator, Used, conditions, middle};
use camino::Utf8PathBuf;
use grid::cli::sources::FsSources;
use grid::delivery::Gate;
use grid::push::{DryRunDispatch, Named, Ports, PushOptions, Verdict, push};
use grid::store::{Holder, Identity, MeshLock, MeshStore, StoreDir, SystemRandom};
use jiff::Timestamp;

/// Accounts per machine.
const ACCOUNTS: usize = 5;
/// Machines per group of providers, which sets the length of the grant lists.
const GROUP: usize = 200;

fn main() {
    if bed::measured() {
        return;
    }
    conditions();
    println!(
        "{:<44} {:>9} {:>9} {:>9}",
        "", "wall ms", "CPU ms", "peak MiB"
    );
    if std::env::args().any(|argument| argument == "--etcd") {
        return etcd::compare();
    }
    let behind = of_machines(1_000);
    show(
        "push --behind, nothing behind, 1,000 machines",
        several(&behind, &["push", "--behind", "--quiet"], 9),
    );
    show("--version", several(&behind, &["--version"], 21));
    let half = several(&of_machines(5_000), &["status", "--quiet"], 3);
    show("status, 5,000 machines, 25,000 accounts", half);
    let whole = several(&of_machines(10_000), &["status", "--quiet"], 3);
    show("status, 10,000 machines, 50,000 accounts", whole);
    println!(
        "twice the machines: {:.2} × CPU time, {:.2} × wall time, {:.2} × memory",
        whole.cpu / half.cpu,
        whole.wall / half.wall,
        whole.peak / half.peak
    );
}

fn several(operator: &Operator, arguments: &[&str], times: usize) -> Used {
    let runs: Vec<Used> = (0..times).map(|_| operator.grid(arguments)).collect();
    middle(runs, |used| used.wall)
}

fn show(what: &str, used: Used) {
    println!(
        "{what:<44} {:>9.1} {:>9.1} {:>9.1}",
        used.wall, used.cpu, used.peak
    );
}

/// A fully pushed mesh of `count` machines, in which each consumer uses five providers.
fn of_machines(count: usize) -> Operator {
    pushed(count, None)
}

/// Like [`of_machines`], with the store on etcd if there is a URL.
fn pushed(count: usize, url: Option<&str>) -> Operator {
    let operator = Operator::new();
    operator.write("mesh.toml", declaration(count));
    let folder = Utf8PathBuf::from_path_buf(operator.mesh.clone()).unwrap();
    let mesh = grid::mesh::load(&folder).unwrap().mesh;
    let identity = Identity::find(None, None, Some(operator.home.as_os_str())).unwrap();
    let now = Timestamp::now();
    let holder = Holder::here("bench", "push 1", now);
    let mut store = match url {
        Some(url) => {
            MeshStore::open_or_create_etcd(url, identity, holder, &[], Duration::ZERO).unwrap()
        }
        None => {
            let lock =
                MeshLock::take(&StoreDir::beside(&operator.mesh), holder, Duration::ZERO).unwrap();
            MeshStore::open_or_create(lock, identity, &[], now).unwrap()
        }
    };
    let orders = PushOptions {
        named: Named::Behind,
        max_rounds: None,
        max_failures: None,
        take_over: false,
        sender: "bench".to_owned(),
        today: jiff::civil::date(2026, 1, 1),
    };
    let ports = Ports {
        store: &mut store,
        couriers: &mut DryRunDispatch,
        sources: Arc::new(FsSources::new(
            folder,
            mesh.secrets.clone(),
            Box::new(|| Err(grid::store::IdentityError::NoHome)),
        )),
        chance: &mut SystemRandom,
        gate: Gate::default(),
        hear: &mut |_| {},
    };
    let report = push(&mesh, &orders, ports).unwrap();
    assert_eq!(report.verdict(), Verdict::Done);
    assert_eq!(report.minted, (count - providers(count)) * ACCOUNTS);
    operator
}

/// The number of provider machines. Each runs five providers.
fn providers(count: usize) -> usize {
    count / GROUP
}

fn declaration(count: usize) -> String {
    let providers = providers(count);
    let mut text = "[mesh]\nname = \"bench\"\n[defaults]\nuser = \"grid\"\n".to_owned();
    for n in 0..count {
        let _ = writeln!(
            text,
            "[nodes.m{n}]\naddress = \"10.{}.{}.{}\"",
            n >> 16,
            (n >> 8) & 255,
            n & 255
        );
        if n < providers {
            for broker in 0..ACCOUNTS {
                let _ = writeln!(
                    text,
                    "[services.broker-{n}-{broker}]\nnode = \"m{n}\"\nprovides = {{ kind = \"rabbitmq\", port = {} }}",
                    5672 + broker
                );
            }
        } else {
            let of: Vec<String> = (0..ACCOUNTS)
                .map(|broker| format!("\"broker-{}-{broker}\"", n % providers))
                .collect();
            let _ = writeln!(
                text,
                "[services.app-{n}]\nnode = \"m{n}\"\nconsumes = [{}]\napply = [\"systemctl\", \"reload\", \"app\"]\n\
                 files = [{{ path = \"app.toml\", content = \"listen = {n}\" }}]",
                of.join(", ")
            );
        }
    }
    text
}
