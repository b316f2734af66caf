//! Benchmark fixtures: child process measurement, an sshd on 127.0.0.0/8 and an isolated operator environment.
//!
//! Benchmarks print measurements and ratios, and never assert on timing.
#![allow(
    dead_code,
    unreachable_pub,
    missing_docs,
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::indexing_slicing,
    clippy::print_stdout,
    clippy::cast_precision_loss,
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "benchmarks may panic, print and use lossy casts; no benchmark uses all of this"
)]

use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use nix::sys::resource::{UsageWho, getrusage};

/// Resource usage of a program and its children.
#[derive(Debug, Clone, Copy)]
pub struct Used {
    /// Wall time in ms.
    pub wall: f64,
    /// CPU time in ms.
    pub cpu: f64,
    /// Peak resident memory of the largest process, in MiB.
    pub peak: f64,
    /// Exit code.
    pub code: i32,
}

/// The first argument that makes a benchmark binary run and measure another program. This needs a separate process
/// because `getrusage` covers all children.
const MEASURE: &str = "--measure";

/// Handles `--measure` and returns true if it was given. Call this first in `main`.
pub fn measured() -> bool {
    let arguments: Vec<OsString> = std::env::args_os().collect();
    if arguments.get(1).is_none_or(|first| first != MEASURE) {
        return false;
    }
    let began = Instant::now();
    let status = Command::new(&arguments[3])
        .args(&arguments[4..])
        .status()
        .unwrap();
    let wall = began.elapsed().as_secs_f64() * 1e3;
    let used = getrusage(UsageWho::RUSAGE_CHILDREN).unwrap();
    let ms =
        |time: nix::sys::time::TimeVal| time.tv_sec() as f64 * 1e3 + time.tv_usec() as f64 / 1e3;
    let cpu = ms(used.user_time()) + ms(used.system_time());
    let peak = used.max_rss() as f64 / 1024.0;
    let code = status.code().unwrap_or(-1);
    fs::write(&arguments[2], format!("{wall} {cpu} {peak} {code}")).unwrap();
    true
}

/// Runs `program` in the operator's environment and returns its resource usage.
pub fn measure(operator: &Operator, program: &Path, arguments: &[&str]) -> Used {
    let out = operator.dir.path().join("used");
    let log = fs::File::create(operator.dir.path().join("out")).unwrap();
    let status = operator
        .command(&std::env::current_exe().unwrap())
        .arg(MEASURE)
        .arg(&out)
        .arg(program)
        .args(arguments)
        .stdin(Stdio::null())
        .stdout(log.try_clone().unwrap())
        .stderr(log)
        .status()
        .unwrap();
    assert!(status.success());
    let text = fs::read_to_string(out).unwrap();
    let n: Vec<f64> = text.split(' ').map(|n| n.parse().unwrap()).collect();
    Used {
        wall: n[0],
        cpu: n[1],
        peak: n[2],
        code: n[3] as i32,
    }
}

/// The median by the key `of`.
pub fn middle(mut all: Vec<Used>, of: fn(&Used) -> f64) -> Used {
    all.sort_by(|a, b| of(a).total_cmp(&of(b)));
    all[all.len() / 2]
}

/// The binary that is measured. `GRID` selects another build, such as the packaged one.
pub fn grid() -> &'static Path {
    static PROGRAM: std::sync::OnceLock<PathBuf> = std::sync::OnceLock::new();
    PROGRAM.get_or_init(|| {
        let selected =
            std::env::var_os("GRID").unwrap_or_else(|| env!("CARGO_BIN_EXE_grid").into());
        std::fs::canonicalize(selected).unwrap()
    })
}

/// Another build of grid to compare with.
pub fn baseline() -> Option<PathBuf> {
    Some(fs::canonicalize(std::env::var_os("GRID_BASELINE")?).unwrap())
}

/// A temporary home directory, identity and mesh, isolated from the user running the benchmark.
pub struct Operator {
    pub dir: tempfile::TempDir,
    pub home: PathBuf,
    pub mesh: PathBuf,
}

impl Operator {
    pub fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let (home, mesh) = (dir.path().join("home"), dir.path().join("mesh"));
        fs::create_dir_all(&home).unwrap();
        let operator = Self { home, mesh, dir };
        let mesh = operator.mesh.to_str().unwrap();
        let made = operator
            .command(grid())
            .current_dir(operator.dir.path())
            .args(["init", mesh, "--name", "bench"])
            .output();
        let made = made.unwrap();
        assert!(
            made.status.success(),
            "{}",
            String::from_utf8_lossy(&made.stderr)
        );
        operator
    }

    /// A command that runs in the mesh directory with this operator's environment.
    pub fn command(&self, program: &Path) -> Command {
        let mut command = Command::new(program);
        command
            .env_clear()
            .env("PATH", std::env::var_os("PATH").unwrap_or_default())
            .env("HOME", &self.home)
            .env("USER", "root")
            .env("LC_ALL", "C.UTF-8")
            .env("GIT_CEILING_DIRECTORIES", self.dir.path());
        if self.mesh.exists() {
            command.current_dir(&self.mesh);
        }
        command
    }

    pub fn write(&self, path: &str, content: impl AsRef<[u8]>) {
        let path = self.mesh.join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, content).unwrap();
    }

    /// The output of the last measured program.
    pub fn printed(&self) -> String {
        fs::read_to_string(self.dir.path().join("out")).unwrap_or_default()
    }

    /// Measures a grid command, which must succeed.
    pub fn grid(&self, arguments: &[&str]) -> Used {
        let used = measure(self, grid(), arguments);
        assert_eq!(used.code, 0, "grid {arguments:?}: {}", self.printed());
        used
    }
}

/// An sshd that runs as root and serves all of 127.0.0.0/8. Stopped on drop.
pub struct Sshd {
    pub dir: tempfile::TempDir,
    pub port: u16,
}

impl Sshd {
    /// Starts sshd and gives `operator` a login key and `known_hosts` entries for `addresses`.
    pub fn start(operator: &Operator, addresses: &[String]) -> Self {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join("more"), "Subsystem sftp internal-sftp\n").unwrap();
        for _ in 0..5 {
            let socket = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
            let port = socket.local_addr().unwrap().port();
            drop(socket);
            if bed(&format!("sshd_start '{}' {port}", dir.path().display())) {
                let sshd = Self { dir, port };
                sshd.introduce(operator, addresses, port);
                return sshd;
            }
        }
        panic!("failed to start sshd: root, openssh-server and ssh-keygen are required");
    }

    /// Lets `operator` log in through `port`.
    pub fn introduce(&self, operator: &Operator, addresses: &[String], port: u16) {
        let ssh = operator.home.join(".ssh");
        fs::create_dir_all(&ssh).unwrap();
        let from = self.dir.path().join("home/.ssh");
        for file in ["id_ed25519", "id_ed25519.pub"] {
            fs::copy(from.join(file), ssh.join(file)).unwrap();
        }
        let key = fs::read_to_string(self.dir.path().join("host_key.pub")).unwrap();
        let key: Vec<&str> = key.split_whitespace().take(2).collect();
        let known: String = addresses
            .iter()
            .map(|address| format!("[{address}]:{port} {}\n", key.join(" ")))
            .collect();
        fs::write(ssh.join("known_hosts"), known).unwrap();
    }
}

impl Drop for Sshd {
    fn drop(&mut self) {
        bed(&format!("sshd_stop '{}'", self.dir.path().display()));
    }
}

fn bed(line: &str) -> bool {
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/beds/support/sshd.sh");
    let status = Command::new("sh")
        .args(["-c", &format!(". '{script}'; {line}")])
        .status();
    status.is_ok_and(|status| status.success())
}

/// Loopback addresses for `count` machines.
pub fn addresses(count: usize) -> Vec<String> {
    (0..count)
        .map(|n| format!("127.0.{}.{}", 1 + n / 200, 1 + n % 200))
        .collect()
}

/// The deadline for starting another repetition.
pub fn until(seconds: u64) -> Instant {
    Instant::now() + Duration::from_secs(seconds)
}

/// Prints the core count and load average, which affect the results.
pub fn conditions() {
    let load = fs::read_to_string("/proc/loadavg").unwrap_or_default();
    let load = load.split(' ').take(3).collect::<Vec<_>>().join(" ");
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    println!("{cores} cores, load {load}");
}
