//! Failures that need an SSH server, etcd or a Kubernetes API.

use super::{Case, follow_on, nothing, run};
use crate::store::etcd::server::Etcd;
use crate::support::delivery::sshd::Sshd;
use crate::support::{Bench, with_billing};

/// Follows the hints of `reported_by`, which must suggest `command`.
fn assert_followed(bench: &Bench, reported_by: &'static [&'static str], command: &str) {
    let case = Case {
        name: "a server",
        arrange: Bench::bare,
        reported_by,
        repair: nothing,
    };
    let (shapes, failures) = follow_on(bench, &case);
    assert!(failures.is_empty(), "{}", failures.join("\n"));
    assert!(shapes.iter().any(|shape| shape == command), "{shapes:?}");
}

#[test]
fn ssh_failures_suggest_commands_that_are_accepted() {
    slow!();
    require!("root", "sshd");
    let sshd = Sshd::start();
    let bench = Bench::new(&format!(
        "[mesh]\nname = 'try'\n[nodes.atlas]\naddress = '127.0.0.1'\nport = {}\nuser = 'root'\nidentity = {:?}\n\
         root = {:?}\n[services.app]\nnode = 'atlas'\n",
        sshd.port,
        sshd.home().join(".ssh/id_ed25519"),
        sshd.dir.path().join("machine"),
    ));
    const WRONG_KEY: &str = "trust atlas SHA256:AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA";
    assert_followed(&bench, &[WRONG_KEY], "trust");
    // The hints of a push build on each other.
    let follow_all = || {
        let report = run(&bench, "push atlas").exits(4);
        let stderr = String::from_utf8(report.bytes()).unwrap();
        let hints = super::alternatives(&stderr).join("; ");
        assert!(hints.contains("`grid trust atlas SHA256:"), "{stderr}");
        for command in super::commands(&hints) {
            run(&bench, command).exits(0);
        }
        run(&bench, "status --exit-code").exits(0);
    };
    follow_all();
    sshd.set_up_anew();
    follow_all();
    drop(sshd);
    let report = run(&bench, "push atlas").exits(4).stderr();
    let hints = super::alternatives(&report).remove(0);
    assert_eq!(super::commands(&hints).count(), 2, "{report}");
    for command in super::commands(&hints) {
        run(&bench, command).exits(0);
    }
}

#[test]
fn a_full_etcd_suggests_commands_that_are_accepted() {
    slow!();
    require!("etcd", "etcdctl");
    let etcd = Etcd::with(
        1,
        &["--quota-backend-bytes=1500000", "--backend-batch-limit=1"],
    );
    let bench = with_billing();
    bench.edit("[mesh]\n", &format!("[mesh]\nstore = '{}'\n", etcd.url()));
    run(&bench, "issue accounts/billing").exits(0);
    // Old revisions of one key fill the quota.
    let mut put = std::process::Command::new("etcdctl");
    put.arg(format!("--endpoints=127.0.0.1:{}", etcd.ports[0]));
    put.args(["put", "other", &"x".repeat(100_000)]);
    assert!((0..100).any(|_| !put.output().unwrap().status.success()));
    assert_followed(&bench, &["push --all"], "store compact");
}

#[test]
fn a_missing_shared_store_suggests_commands_that_are_accepted() {
    require!("etcd", "etcdctl");
    let bench = super::after(with_billing(), &["push --all", "store export file"]);
    for command in ["store import", "push --all --take-over"] {
        let etcd = Etcd::start();
        let local = bench.read("mesh.toml");
        bench.edit("[mesh]\n", &format!("[mesh]\nstore = '{}'\n", etcd.url()));
        let report = run(&bench, "push --all").exits(8).stderr();
        let mut suggested = super::commands(&report);
        let found = suggested.find(|suggestion| super::shape(suggestion) == command);
        run(&bench, &format!("--yes {}", found.expect(&report))).exits(0);
        run(&bench, "push --all").exits(0);
        bench.file("mesh.toml", &local);
    }
}

#[test]
fn a_cluster_without_definitions_suggests_a_command_that_is_accepted() {
    slow!();
    let (port, _requests) = crate::cli::applications::http_server(
        "HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n{\"groups\": []}",
    );
    let bench = Bench::bare();
    let config = serde_json::json!({
        "clusters": [{ "name": "shop", "cluster": { "server": format!("http://127.0.0.1:{port}") } }],
        "users": [{ "name": "shop", "user": {} }],
        "contexts": [{ "name": "shop", "context": { "cluster": "shop", "user": "shop" } }],
    });
    bench.file("../home/.kube/config", &config.to_string());
    assert_followed(&bench, &["evidence --context shop"], "signals crd");
}
