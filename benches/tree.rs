//! Pushes one changed file of a directory source over SSH, and compares the time with `rsync` over the same sshd.
//!
//! `cargo bench --bench tree [-- FILES]`; needs root, openssh-server and rsync.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::print_stdout,
    reason = "benchmarks may panic and print"
)]

mod bed;

use std::path::Path;

use bed::{Operator, Sshd, Used, addresses, conditions, measure, middle};

const FILE_BYTES: usize = 4096;
const REPETITIONS: usize = 7;

fn main() {
    if bed::measured() {
        return;
    }
    conditions();
    let files = std::env::args()
        .find_map(|word| word.parse().ok())
        .unwrap_or(5000);
    let operator = Operator::new();
    let sshd = Sshd::start(&operator, &addresses(1));
    let (address, port) = (addresses(1).concat(), sshd.port);
    let (home, directory) = (operator.home.display(), operator.dir.path().display());
    operator.write(
        "mesh.toml",
        format!(
            "[mesh]\nname = 'bench'\n[nodes.m]\naddress = '{address}'\nuser = 'root'\nport = {port}\n\
             identity = '{home}/.ssh/id_ed25519'\nroot = '{directory}/machine'\n\
             [services.app]\nnode = 'm'\nfiles = [{{ path = 'app', source = 'app/' }}]\n"
        ),
    );
    for index in 0..files {
        operator.write(&path(index), rand::random::<[u8; FILE_BYTES]>());
    }
    let ssh = format!(
        "ssh -F none -o KexAlgorithms=curve25519-sha256 -p {port} \
         -i {home}/.ssh/id_ed25519 -o UserKnownHostsFile={home}/.ssh/known_hosts"
    );
    let target = format!("root@{address}:{directory}/copy");
    let rsync = || {
        let used = measure(
            &operator,
            Path::new("rsync"),
            &["-a", "--delete", "-e", &ssh, "app", &target],
        );
        assert_eq!(used.code, 0, "{}", operator.printed());
        used
    };
    let grid = || operator.grid(&["push", "m"]);
    println!("{files} files of {FILE_BYTES} bytes");
    print("all files", grid(), rsync());
    let change = |round: usize| {
        // A new size, because rsync misses an edit within the same second otherwise.
        let content = "changed\n".repeat(round);
        operator.write(&path(0), &content);
        let used = (grid(), rsync());
        for root in ["machine/current/services/app", "copy"] {
            let copy = operator.dir.path().join(root).join(path(0));
            assert_eq!(std::fs::read_to_string(copy).unwrap(), content);
        }
        used
    };
    let (grid, rsync) = (1..=REPETITIONS).map(change).unzip();
    let median = |all| middle(all, |used| used.wall);
    print("one changed file", median(grid), median(rsync));
    println!("targets for one changed file: 2 × rsync, 100 MiB");
}

fn path(index: usize) -> String {
    format!(
        "app/package{}/module{}/file{index}.py",
        index / 500,
        index / 20
    )
}

fn print(case: &str, grid: Used, rsync: Used) {
    println!(
        "{case:<17} grid {:>6.0} ms, {:>5.0} ms CPU, {:>5.1} MiB peak; rsync {:>6.0} ms; {:.2} × rsync",
        grid.wall,
        grid.cpu,
        grid.peak,
        rsync.wall,
        grid.wall / rsync.wall
    );
}
