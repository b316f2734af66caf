//! Controller performance on meshes of 1,000 and 10,000 machines with five accounts each.
//!
//! `cargo bench --bench scale`; needs 3 GiB in /dev/shm for the machines. `GRID_BASELINE=PROGRAM` compares with another
//! build of grid. `-- --small` stops after 1,000 machines.
//!
//! `cargo bench --bench scale -- --etcd [MACHINES...]` instead compares sled with an etcd on its default limits.
//! `-- --status` measures the layouts of `grid status`.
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
#[path = "scale/status.rs"]
mod status;

use std::fmt::Write as _;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bed::{Operator, Used, conditions, measure, middle};
use camino::Utf8PathBuf;
use grid::testing::cli::sources::FsSources;
use grid::testing::delivery::Gate;
use grid::testing::push::{
    DeployOptions, DryRunDispatch, Named, Ports, PushOptions, Verdict, push_with,
};
use grid::testing::store::{Holder, Identity, MeshStore, SystemRandom};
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
    if std::env::args().any(|argument| argument == "--status") {
        return status::compare();
    }
    compare(1_000, &["push", "--behind", "--quiet"]);
    if !std::env::args().any(|argument| argument == "--small") {
        compare(10_000, &["status", "--exit-code", "--quiet"]);
    }
}

/// Pushes to `count` local machines, then measures a command that finds all of them current.
fn compare(count: usize, arguments: &[&str]) {
    let operator = Operator::new();
    let roots = tempfile::tempdir_in("/dev/shm").unwrap();
    operator.write(
        "mesh.toml",
        on_local_machines(&declaration(count), roots.path()),
    );
    let push = ["push", "--behind", "--quiet"];
    show(
        &format!("first push, {count} machines"),
        operator.grid(&push),
    );
    let label = format!("{}, all current", arguments.join(" "));
    let Some(program) = bed::baseline() else {
        return show(&label, several(&operator, arguments, 9));
    };
    // Another build may compose other provider scripts, so it brings its own copy of the store up to date.
    assert_eq!(
        measure(&operator, "cp".as_ref(), &["-a", ".", "../baseline"]).code,
        0
    );
    let baseline = |arguments: &[&str]| {
        let used = measure(
            &operator,
            &program,
            &[&["--mesh", "../baseline"], arguments].concat(),
        );
        assert_eq!(used.code, 0, "{}", operator.printed());
        used
    };
    baseline(&[&push[..], &["--older"]].concat());
    let (ours, theirs) = (0..9)
        .map(|_| (operator.grid(arguments), baseline(arguments)))
        .unzip();
    let [ours, theirs] = [ours, theirs].map(|runs| middle(runs, |used| used.wall));
    show(&label, ours);
    show("the baseline", theirs);
    println!("{:.2} × the baseline's wall time", ours.wall / theirs.wall);
}

/// Gives each machine a directory in `roots`. `via` replaces the brokers' scripts, since no broker is running.
fn on_local_machines(declaration: &str, roots: &Path) -> String {
    let mut mesh: toml::Table = declaration
        .replace("port =", "via = ['true'], port =")
        .parse()
        .unwrap();
    mesh.remove("defaults");
    for (name, node) in mesh.get_mut("nodes").unwrap().as_table_mut().unwrap() {
        let node = node.as_table_mut().unwrap();
        node.insert("courier".into(), "local".into());
        node.insert("root".into(), roots.join(name).to_str().unwrap().into());
    }
    mesh.to_string()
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

/// A store on etcd, filled by pushing to `count` simulated machines.
fn pushed(count: usize, url: &str) -> Operator {
    let operator = Operator::new();
    let (identity, holder) = credentials(&operator);
    let location = grid::testing::store::StoreLocation::shared(&url.parse().unwrap()).unwrap();
    let lock = location.lock(holder, Duration::ZERO).unwrap();
    let mut store = MeshStore::under(lock, identity, &[])
        .created_if_missing(Timestamp::now())
        .unwrap();
    simulate_push(&operator, count, &mut store);
    operator
}

fn credentials(operator: &Operator) -> (Identity, Holder) {
    let identity = Identity::read(
        &grid::testing::store::default_path(None, Some(operator.home.as_os_str())).unwrap(),
    )
    .unwrap();
    (identity, Holder::here("bench", "push 1", Timestamp::now()))
}

fn simulate_push(operator: &Operator, count: usize, store: &mut MeshStore) {
    operator.write("mesh.toml", declaration(count));
    let folder = Utf8PathBuf::from_path_buf(operator.mesh.clone()).unwrap();
    let loaded = grid::testing::mesh::load(&folder).unwrap();
    let orders = PushOptions {
        named: Named::Behind,
        max_rounds: None,
        max_failures: None,
        take_over: false,
        sender: "bench".to_owned(),
        today: jiff::civil::date(2026, 1, 1),
    };
    let ports = Ports {
        store,
        couriers: &mut DryRunDispatch,
        sources: Arc::new(FsSources::for_declaration(
            folder,
            &loaded,
            Box::new(|| Err(grid::testing::store::IdentityError::NoHome)),
        )),
        chance: &mut SystemRandom,
        gate: Gate::default(),
        hear: &mut |_| {},
    };
    let mut deploy = DeployOptions::default();
    deploy.keeps_all_versions = true;
    let report = push_with(&loaded.mesh, &orders, deploy, ports).unwrap();
    assert_eq!(report.verdict(), Verdict::Done);
    assert_eq!(report.minted, (count - providers(count)) * ACCOUNTS);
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
                "[services.app-{n}]\nnode = \"m{n}\"\nconsumes = [{}]\napply = [\"true\"]\n\
                 files = [{{ path = \"app.toml\", content = \"listen = {n}\" }}]",
                of.join(", ")
            );
        }
    }
    text
}
