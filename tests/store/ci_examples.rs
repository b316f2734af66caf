//! Runs the scripts of the CI examples. `tests/run` also checks the workflow with actionlint.

use serde_yaml_ng::Value;

use super::contract::{Fixture, PASSWORD};
use super::etcd::server::Etcd;

#[test]
fn the_examples_plan_and_push_from_an_empty_home() {
    require!("etcd", "etcdctl");
    let github: Value =
        serde_yaml_ng::from_str(include_str!("../../examples/ci/github-actions.yml")).unwrap();
    let gitlab: Value =
        serde_yaml_ng::from_str(include_str!("../../examples/ci/gitlab-ci.yml")).unwrap();
    let steps = github["jobs"]["grid"]["steps"].as_sequence().unwrap();
    let step = |name: &str| {
        steps.iter().find(|step| step["name"] == name).unwrap()["run"]
            .as_str()
            .unwrap()
            .to_owned()
    };
    let job = |name: &str| {
        serde_yaml_ng::from_value::<Vec<String>>(gitlab[name]["script"].clone())
            .unwrap()
            .join("\n")
    };
    let etcd = Etcd::start();
    for (system, plan, push) in [
        ("github", step("Plan"), step("Push")),
        ("gitlab", job("plan"), job("push")),
    ] {
        let f = Fixture::new(Some(format!("{}/{system}", etcd.url())));
        for (script, deploys) in [(plan, false), (push, true)] {
            let home = tempfile::tempdir().unwrap();
            let output = std::process::Command::new("sh")
                .args([
                    "-ec",
                    &format!("grid() {{ \"$0\" \"$@\"; }}\n{script}"),
                    env!("CARGO_BIN_EXE_grid"),
                ])
                .current_dir(&f.bench.mesh)
                .env_clear()
                .env("PATH", std::env::var_os("PATH").unwrap())
                .env("HOME", home.path())
                .env("GRID_IDENTITY", f.bench.read("../config/grid/identity.txt"))
                .envs([("SSH_PRIVATE_KEY", "unused"), ("SSH_KNOWN_HOSTS", "unused")])
                .output();
            f.bench.seen(output.unwrap(), &[]).exits(0);
            assert_eq!(f.bench.path(PASSWORD).exists(), deploys, "{system}");
        }
    }
}
