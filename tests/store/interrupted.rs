//! A push that is held in its first send while its store or lock fails.

use std::process::{Child, Stdio};
use std::time::{Duration, Instant};

use super::contract::{Fixture, PASSWORD};
use crate::support::Seen;

pub fn wait_until(condition: impl Fn() -> bool) {
    let deadline = Instant::now() + Duration::from_secs(60);
    while !condition() {
        assert!(Instant::now() < deadline, "timed out");
        std::thread::sleep(Duration::from_millis(100));
    }
}

/// Starts a push that has minted an account and blocks on the first of its machines.
pub fn blocked_push(f: &Fixture, variables: &[(&str, &str)]) -> Child {
    let script = format!(
        "cd {}; touch applying; while [ -e applying ] && [ ! -e go ]; do sleep 0.05; done",
        f.bench.mesh.display()
    );
    f.bench.edit(
        "[services.accounts]\n",
        &format!("[services.accounts]\napply = ['sh', '-c', '{script}']\n"),
    );
    let mut push = f.bench.command(&["push", "--all", "--parallel", "1"]);
    let push = push
        .envs(variables.iter().copied())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn();
    wait_until(|| f.bench.path("applying").exists());
    push.unwrap()
}

pub fn finish(f: &Fixture, push: Child) -> Seen {
    f.bench.file("go", "");
    f.bench.seen(push.wait_with_output().unwrap(), &["push"])
}

/// No further machine was sent to, and the next push delivers the secret that the provider already has.
pub fn assert_resumes(f: &Fixture) {
    for node in ["borealis", "cygnus"] {
        assert!(
            !f.bench
                .path(&format!("machines/{node}/grid/token"))
                .exists(),
            "{node}"
        );
    }
    assert_delivers_the_granted_secret(f);
}

pub fn assert_delivers_the_granted_secret(f: &Fixture) {
    let granted = f.bench.read("machines/atlas/accounts");
    f.grid("push --behind --wait").exits(0);
    assert!(granted.contains(
        &grid::testing::types::Digest::of(f.bench.read(PASSWORD).as_bytes()).to_string()
    ));
}
