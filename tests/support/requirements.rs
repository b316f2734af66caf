//! Skips tests that this machine cannot run or that belong to a longer tier, and records the reason for `tests/run`.

use std::io::Write as _;
use std::path::Path;
use std::process::Command;

/// The one reason that `tests/run` accepts with `CI=true`.
const LONGER_TIER: &str = "in a longer tier";

/// Returns from the test, except in `tests/run all` and a plain `cargo test`.
macro_rules! slow {
    () => {
        if $crate::support::requirements::skip_slow_test() {
            return;
        }
    };
}

/// Returns from the test unless every requirement is met. A requirement is `"root"` or the name of a program.
macro_rules! require {
    ($($requirement:expr),+ $(,)?) => {
        if !$crate::support::requirements::are_met(&[$($requirement),+]) {
            return;
        }
    };
}

/// Whether this is `tests/run all`, which covers every crash point and runs the long simulations.
pub fn exhaustive() -> bool {
    tier_is("all")
}

/// Chooses the size of a test for `tests/run quick`, CI and `tests/run all`.
pub fn by_tier<T>(quick: T, default: T, all: T) -> T {
    if exhaustive() {
        all
    } else if tier_is("quick") {
        quick
    } else {
        default
    }
}

/// The path of a program that `tests/setup` installs among the tools.
pub fn tool_program(name: &str) -> String {
    let default = concat!(env!("CARGO_MANIFEST_DIR"), "/target/tools");
    let tools = std::env::var("GRID_TEST_TOOLS").unwrap_or(default.to_owned());
    format!("{tools}/{name}/bin/{name}")
}

fn tier_is(tier: &str) -> bool {
    std::env::var("GRID_TEST_TIER").is_ok_and(|value| value == tier)
}

/// Records a skip, and returns `true`, if this tier omits the slow tests.
pub fn skip_slow_test() -> bool {
    let is_omitted = tier_is("quick") || tier_is("default");
    if is_omitted {
        record_skip(LONGER_TIER);
    }
    is_omitted
}

/// Records a skip if a requirement is not met. With `CI=true`, a skip fails the test.
pub fn are_met(requirements: &[&str]) -> bool {
    if tier_is("quick") && requirements.contains(&"root") {
        record_skip(LONGER_TIER);
        return false;
    }
    let Some(reason) = requirements.iter().find_map(|name| unmet(name)) else {
        return true;
    };
    let in_ci = std::env::var("CI").is_ok_and(|value| value == "true");
    assert!(!in_ci, "CI=true does not allow a skip: {reason}");
    record_skip(&reason);
    false
}

fn unmet(requirement: &str) -> Option<String> {
    if requirement == "root" {
        // Root in an unprivileged container can create neither mounts nor namespaces.
        let probe = Command::new("unshare")
            .args(["--mount", "--net", "true"])
            .output();
        let privileged = probe.is_ok_and(|output| output.status.success());
        return (!privileged).then(|| "needs root".to_owned());
    }
    let path = std::env::var_os("PATH").unwrap_or_default();
    let installed = std::env::split_paths(&path)
        .chain([Path::new("/usr/sbin").to_owned()])
        .any(|directory| directory.join(requirement).exists());
    (!installed).then(|| format!("{requirement} is not installed"))
}

fn record_skip(reason: &str) {
    let thread = std::thread::current();
    let line = format!("{reason}\t{}\n", thread.name().unwrap_or("unknown test"));
    eprint!("skipped: {line}");
    if let Some(path) = std::env::var_os("GRID_TEST_SKIPS") {
        let file = std::fs::File::options()
            .create(true)
            .append(true)
            .open(path);
        file.unwrap().write_all(line.as_bytes()).unwrap();
    }
}
