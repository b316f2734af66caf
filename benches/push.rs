//! Compares `grid push` with a shell loop, pyinfra and Ansible. One sshd serves all machines, the tools alternate, and
//! every delivery is verified.
//!
//! `cargo bench --bench push [-- --loop-only]`; needs root, openssh-server and python3-venv. `GRID_BASELINE=PROGRAM` adds
//! another build of grid. `ROW=N` selects one row, counted from 1, and `RUNS=N` sets the least number of runs.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::indexing_slicing,
    clippy::print_stdout,
    clippy::cast_precision_loss,
    reason = "benchmarks may panic, print and use lossy casts"
)]

mod bed;
#[path = "push/latency.rs"]
mod latency;
#[path = "push/tools.rs"]
mod tools;

use std::fs;
use std::process::Command;
use std::time::{Duration, Instant};

use bed::{Operator, Sshd, Used, addresses, conditions, measure, middle, until};
use rand::Rng as _;
use tools::{Fleet, Tool};

const FILE_BYTES: usize = 64 * 1024 / 20;

/// The work for each machine in one run.
#[derive(Debug, Clone, Copy)]
struct Work {
    /// Starts of processes and threads on the whole computer, which also runs the controller.
    starts: f64,
    /// The CPU time of the sessions that have ended.
    cpu_seconds: f64,
}

impl Work {
    fn so_far(sshd: &Sshd, machines: usize) -> Self {
        let system = fs::read_to_string("/proc/stat").unwrap();
        let starts = system
            .lines()
            .find_map(|line| line.strip_prefix("processes "));
        let pid = fs::read_to_string(sshd.dir.path().join("pid")).unwrap();
        let process = fs::read_to_string(format!("/proc/{}/stat", pid.trim())).unwrap();
        // The fields cutime and cstime, in hundredths of a second.
        let ticks = process.split(' ').skip(15).take(2);
        let ticks: f64 = ticks.map(|field| field.parse::<f64>().unwrap()).sum();
        Self {
            starts: starts.unwrap().parse::<f64>().unwrap() / machines as f64,
            cpu_seconds: ticks / 100.0 / machines as f64,
        }
    }
}

fn main() {
    if bed::measured() {
        return;
    }
    conditions();
    let rows = [(64, 20, 0), (64, 20, 50), (1, 2_000, 0), (1, 20, 0)];
    for (row, (machines, files, round_trip)) in (1..).zip(rows) {
        if setting("ROW").is_some_and(|selected| selected != row) {
            continue;
        }
        println!("\nmachines: {machines}, files: {files}, round trip: {round_trip} ms");
        compare(machines, files, Duration::from_millis(round_trip));
    }
}

fn setting(name: &str) -> Option<usize> {
    Some(std::env::var(name).ok()?.parse().unwrap())
}

fn compare(machines: usize, files: usize, round_trip: Duration) {
    let operator = Operator::new();
    let addresses = addresses(machines);
    let sshd = Sshd::start(&operator, &addresses);
    let mut port = sshd.port;
    if !round_trip.is_zero() {
        port = latency::proxy(&addresses, sshd.port, round_trip);
        sshd.introduce(&operator, &addresses, port);
    }
    let fleet = Fleet {
        operator: &operator,
        addresses,
        port,
        files,
    };
    let mut tools = vec![fleet.shell_loop(), fleet.grid("grid", bed::grid())];
    tools.extend(bed::baseline().map(|program| fleet.grid("baseline", &program)));
    if !std::env::args().any(|argument| argument == "--loop-only") {
        tools.extend([fleet.pyinfra(), fleet.ansible()]);
    }
    let mut runs = vec![Vec::new(); tools.len()];
    let mut totals = vec![(0.0, 0.0); tools.len()];
    let (least, deadline) = (setting("RUNS").unwrap_or(5), until(30));
    for run in (0..=15).take_while(|run| *run <= least || Instant::now() < deadline) {
        for file in 0..files {
            let mut bytes = [0; FILE_BYTES];
            rand::rng().fill_bytes(&mut bytes);
            operator.write(&format!("files/f{file}"), bytes);
        }
        for ((tool, runs), (starts, cpu_seconds)) in tools.iter().zip(&mut runs).zip(&mut totals) {
            let before = Work::so_far(&sshd, machines);
            let used = deliver(&fleet, tool);
            let after = Work::so_far(&sshd, machines);
            // The first run creates the store and the machines' directories.
            if run > 0 {
                runs.push(used);
                *starts += after.starts - before.starts;
                *cpu_seconds += after.cpu_seconds - before.cpu_seconds;
            }
        }
    }
    let count = runs[0].len();
    println!(
        "{:<10} {:>9} {:>9} {:>9} {:>7} {:>15} {:>14}  (medians, then means, of {count})",
        "", "wall ms", "CPU ms", "peak MiB", "× loop", "starts/machine", "CPU s/machine"
    );
    let medians: Vec<Used> = runs
        .into_iter()
        .map(|runs| middle(runs, |used| used.wall))
        .collect();
    for ((tool, used), (starts, cpu_seconds)) in tools.iter().zip(&medians).zip(totals) {
        let Used {
            wall, cpu, peak, ..
        } = used;
        println!(
            "{:<10} {wall:>9.1} {cpu:>9.1} {peak:>9.1} {:>7.2} {:>15.0} {:>14.3}",
            tool.name,
            wall / medians[0].wall,
            starts / count as f64,
            cpu_seconds / count as f64
        );
    }
}

fn deliver(fleet: &Fleet<'_>, tool: &Tool) -> Used {
    let operator = fleet.operator;
    if let Some(declaration) = &tool.declaration {
        operator.write("mesh.toml", declaration);
    }
    // Otherwise grid's sync would write the previous tool's files.
    assert!(Command::new("sync").status().unwrap().success());
    let used = measure(operator, "sh".as_ref(), &["-c", &tool.command]);
    assert_eq!(used.code, 0, "{}: {}", tool.name, operator.printed());
    fleet.close_connections();
    for address in &fleet.addresses {
        let delivered = fleet.root(tool.name, address).join(tool.files);
        assert_eq!(fs::read_dir(&delivered).unwrap().count(), fleet.files);
        for source in fs::read_dir(operator.mesh.join("files")).unwrap().flatten() {
            let copy = delivered.join(source.file_name());
            assert!(
                fs::read(&copy).unwrap() == fs::read(source.path()).unwrap(),
                "{} differs",
                copy.display()
            );
        }
    }
    used
}
