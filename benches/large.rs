//! Measures `grid status` and the push of a small change, beside a large source that is unchanged.
//!
//! `cargo bench --bench large`; needs root, openssh-server, rsync, and twice the source's size in the temporary
//! directory. `MIB` sets that size, and `GRID_BASELINE` adds another build.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::print_stdout,
    reason = "benchmarks may panic and print"
)]

mod bed;

use std::fs::{self, File};
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use bed::{Operator, Sshd, Used, addresses, conditions, measure, middle};
use rustix::process::{WaitOptions, getpid, set_child_subreaper, wait};

const STEPS: [&str; 3] = ["first delivery", "status", "small change"];
const RUNS: usize = 3;
/// The controller does not cache the digest of a newer file.
const SOURCE_AGE: Duration = Duration::from_secs(3);

/// One tool's operator and machine.
struct Fixture<'a> {
    operator: Operator,
    sshd: Sshd,
    address: String,
    root: PathBuf,
    source: &'a Path,
}

fn main() {
    if bed::measured() {
        return;
    }
    conditions();
    // The receiver outlives its session, and its CPU time would go to init.
    set_child_subreaper(Some(getpid())).unwrap();
    let size = std::env::var("MIB").map_or(4096, |size| size.parse().unwrap());
    let source = tempfile::tempdir().unwrap();
    write_large(&source.path().join("large"), size);
    std::thread::sleep(SOURCE_AGE);
    println!("{size} MiB; CPU time is of both sides, and memory of the controller");

    let fixture = || Fixture::new(source.path());
    let grid = fixture().grid(bed::grid());
    print("grid", &grid, &grid);
    if let Some(baseline) = bed::baseline() {
        print("baseline", &fixture().grid(&baseline), &grid);
    }
    print("rsync", &fixture().rsync(), &grid);
}

/// Like a model, the content neither compresses nor repeats.
fn write_large(path: &Path, mib: usize) {
    let (mut file, mut block) = (File::create(path).unwrap(), vec![0; 1 << 20]);
    for _ in 0..mib {
        openssl::rand::rand_bytes(&mut block).unwrap();
        file.write_all(&block).unwrap();
    }
    file.sync_all().unwrap();
}

fn print(tool: &str, results: &[Used; 3], grid: &[Used; 3]) {
    for ((step, used), grid) in STEPS.iter().zip(results).zip(grid) {
        println!(
            "{tool:<9} {step:<15} {:>7.0} ms {:>7.0} ms CPU {:>6.1} MiB; grid takes {:.4}×, {:.4}× and {:.2}×",
            used.wall,
            used.cpu,
            used.peak,
            grid.wall / used.wall,
            grid.cpu / used.cpu,
            grid.peak / used.peak,
        );
    }
}

fn median(run: impl FnMut(usize) -> Used) -> Used {
    middle((1..=RUNS).map(run).collect(), |used| used.wall)
}

/// The CPU time of the children that `process` has reaped, in ms.
fn children_cpu(process: &str) -> f64 {
    let stat = fs::read_to_string(format!("/proc/{process}/stat")).unwrap();
    let ticks = stat.split(' ').skip(15).take(2);
    ticks
        .map(|count| count.parse::<f64>().unwrap() * 10.0)
        .sum()
}

/// Lets the sessions end, and returns the CPU time of their orphans.
fn reap_orphans() -> f64 {
    std::thread::sleep(Duration::from_millis(500));
    let before = children_cpu("self");
    while let Ok(Some(_)) = wait(WaitOptions::NOHANG) {}
    children_cpu("self") - before
}

impl<'a> Fixture<'a> {
    fn new(source: &'a Path) -> Self {
        let (operator, addresses) = (Operator::new(), addresses(1));
        Self {
            sshd: Sshd::start(&operator, &addresses),
            address: addresses.concat(),
            root: operator.dir.path().join("machine"),
            operator,
            source,
        }
    }

    fn grid(&self, build: &Path) -> [Used; 3] {
        // Most of the memory is the mapped program, whose share depends on how its file was written.
        let program = &self.operator.dir.path().join("grid");
        fs::copy(build, program).unwrap();
        let declaration = format!(
            "[mesh]\nname = 'bench'\n[nodes.m]\naddress = '{}'\nuser = 'root'\nport = {}\nidentity = {:?}\nroot = {:?}\n\
             [services.app]\nnode = 'm'\napply = ['true']\n\
             files = [{{ path = 'large', source = 'files/large' }}, {{ path = 'small', source = 'files/small' }}]\n",
            self.address,
            self.sshd.port,
            self.operator.home.join(".ssh/id_ed25519"),
            self.root,
        );
        self.operator.write("mesh.toml", declaration);
        std::os::unix::fs::symlink(self.source, self.operator.mesh.join("files")).unwrap();
        self.run_steps(
            || self.run(program, &["status", "--exit-code"]),
            |_| {
                let used = self.run(program, &["push", "--behind"]);
                (used, self.root.join("current/services/app"))
            },
        )
    }

    /// Each version gets a new directory with hard links. A dry run stands for the status.
    fn rsync(&self) -> [Used; 3] {
        fs::create_dir(&self.root).unwrap();
        let (port, keys) = (self.sshd.port, self.operator.home.join(".ssh"));
        let keys = keys.display();
        let ssh = format!(
            "ssh -F none -p {port} -i {keys}/id_ed25519 -o UserKnownHostsFile={keys}/known_hosts"
        );
        let rsync = |flags: &str, version: usize| {
            let directory = self.root.join(version.to_string());
            let from = format!("{}/", self.source.display());
            let to = format!("root@{}:{}", self.address, directory.display());
            let arguments = [flags, "--fsync", "--link-dest=../0", "-e", &ssh, &from, &to];
            (self.run(Path::new("rsync"), &arguments), directory)
        };
        self.run_steps(|| rsync("-an", 0).0, |version| rsync("-a", version))
    }

    /// `deliver` takes the number of a version, and also returns its directory on the machine.
    fn run_steps(
        &self,
        status: impl Fn() -> Used,
        deliver: impl Fn(usize) -> (Used, PathBuf),
    ) -> [Used; 3] {
        let change = |version: usize| {
            fs::write(self.source.join("small"), "+".repeat(version)).unwrap();
            let (used, directory) = deliver(version);
            let mut diff = Command::new("diff");
            diff.arg("-rq").arg(self.source).arg(directory);
            assert!(diff.status().unwrap().success());
            used
        };
        [change(0), median(|_| status()), median(change)]
    }

    fn run(&self, program: &Path, arguments: &[&str]) -> Used {
        let sshd = fs::read_to_string(self.sshd.dir.path().join("pid")).unwrap();
        reap_orphans();
        let before = children_cpu(sshd.trim());
        let mut used = measure(&self.operator, program, arguments);
        assert_eq!(used.code, 0, "{arguments:?}: {}", self.operator.printed());
        used.cpu += reap_orphans() + children_cpu(sshd.trim()) - before;
        used
    }
}
