//! etcd's quota, compaction and defragmentation.

use std::net::TcpListener;

use grid::testing::store::Store as _;
use grid::testing::types::crypto::generate_age_key;
use rustix::process::Signal;

use super::server::Etcd;
use crate::store::contract::{Fixture, contents, says};
use crate::support::one_service;

/// Commits reach the database file at once, so that its size does not depend on timing.
const SMALL: [&str; 2] = ["--quota-backend-bytes=16777216", "--backend-batch-limit=1"];
const LOGIN: [(&str, &str); 2] = [("GRID_ETCD_USER", "ci"), ("GRID_ETCD_PASSWORD", "hunter2")];
const WRITE: &str = "issue accounts/billing";

fn is_compacted(etcd: &Etcd, login: &[&str]) -> bool {
    let output = etcd.run(&[login, &["get", "/grid/@root", "--rev=1"]].concat());
    String::from_utf8_lossy(&output.stderr).contains("has been compacted")
}

#[test]
fn history_is_discarded_at_half_of_the_configured_quota() {
    require!("etcd", "etcdctl");
    let etcd = Etcd::with(1, &SMALL);
    let f = Fixture::new(Some(etcd.url()));
    etcd.fill(["overwritten"; 3]);
    let output = f.grid(WRITE).exits(0).all();
    assert!(
        !is_compacted(&etcd, &[]) && !output.contains("quota"),
        "{output}"
    );
    etcd.fill(["overwritten"; 6]);
    f.grid("rotate --all").exits(0);
    assert!(is_compacted(&etcd, &[]));
}

#[test]
fn live_data_near_the_quota_causes_a_warning() {
    slow!();
    require!("etcd", "etcdctl");
    let etcd = Etcd::with(1, &SMALL);
    let f = Fixture::new(Some(etcd.url()));
    etcd.fill(0..13);
    f.grid(WRITE)
        .exits(0)
        .prints("of its quota of 16 MiB")
        .prints("--quota-backend-bytes");
}

/// etcd 3.4 lets any user compact. Current versions allow it, and even the status, only to root.
#[test]
fn a_limited_user_compacts_or_is_warned_with_the_setting() {
    slow!();
    require!("etcd", "etcdctl");
    let etcd = Etcd::with(1, &SMALL);
    let f = Fixture::new(Some(etcd.url()));
    let key = generate_age_key().to_public();
    let listed = format!("[mesh]\nrecipients = [{{ name = 'otto', key = '{key}' }}]\n");
    f.bench.edit("[mesh]\n", &listed);
    f.grid(WRITE).exits(0);
    etcd.fill(["overwritten"; 9]);
    etcd.enable_auth();
    let root = ["--user", "root:root"];
    let output = f.with(&LOGIN, "rotate --all").exits(0).all();
    let is_denied = !is_compacted(&etcd, &root);
    let warning = "--auto-compaction-retention=1h";
    assert_eq!(output.contains(warning), is_denied, "{output}");

    f.bench.edit(&listed, "[mesh]\n");
    let output = f.with(&LOGIN, "rotate --all").exits(0).all();
    let warning = "can still decrypt etcd's old revisions";
    assert_eq!(output.contains(warning), is_denied, "{output}");

    says(f.with(&LOGIN, "store compact"), 1, "the root role");
    let as_root = [("GRID_ETCD_USER", "root"), ("GRID_ETCD_PASSWORD", "root")];
    f.with(&as_root, "store compact").exits(0);
    let output = f.with(&LOGIN, "rotate --all").exits(0).all();
    assert!(!output.contains("etcd"), "{output}");
}

#[test]
fn compact_goes_on_after_a_dead_member_and_names_it() {
    slow!();
    require!("etcd", "etcdctl");
    let etcd = Etcd::with(1, &["--quota-backend-bytes=1500000", SMALL[1]]);
    let f = Fixture::new(Some(etcd.url()));
    f.grid(WRITE).exits(0);
    etcd.fill(["deleted"]);
    etcd.ctl(&["del", "--prefix", "deleted"]);
    // The writer's own compaction frees pages, but does not shrink the file.
    assert!(f.writer().commit(&contents(10).1).is_err());
    // Accepts connections and never answers.
    let dead = TcpListener::bind("127.0.0.1:0").unwrap();
    let dead = dead.local_addr().unwrap();
    let url = etcd.url().replace("://", &format!("://{dead},"));
    let variables = [("GRID_STORE", url.as_str()), ("GRID_ETCD_TIMEOUT", "5")];
    let error = format!("not every member was defragmented ({dead}: ");
    says(f.with(&variables, "store compact"), 1, &error);
    f.grid("push --all").exits(0);
}

#[test]
fn a_learner_is_passed_over() {
    slow!();
    require!("etcd", "etcdctl");
    let mut etcd = Etcd::start();
    let (voter, learner) = (etcd.url(), etcd.add_learner());
    let f = Fixture::new(Some(voter.replace("://", &format!("://{learner},"))));
    f.grid("push --all").exits(0);
    f.grid("store compact").exits(0);
    let alone = format!("etcd://{learner}/grid");
    says(
        f.with(&[("GRID_STORE", &alone)], "status"),
        1,
        "for learner",
    );
    etcd.signal(1, Signal::KILL);
    f.grid("status --exit-code").exits(0);
}

/// The bed `large-versions` rolls such a service back.
#[test]
fn only_etcd_cannot_keep_the_large_binary_of_a_process() {
    require!("etcd", "etcdctl");
    let etcd = Etcd::with(1, &SMALL);
    for (store, is_kept) in [("store".to_owned(), true), (etcd.url(), false)] {
        let mut bench = one_service("files = []");
        bench.variables.insert("GRID_STORE".into(), store);
        bench.grid(&["push", "--all"]).exits(0);
        bench.file("app", &"x".repeat(9 << 20));
        bench.edit(
            "[]",
            "[{ path = 'app', source = 'app' }]\nrun.web = ['./app']",
        );
        let plan = bench.grid(&["plan"]).exits(0).all();
        assert_ne!(plan.contains("cannot keep this version"), is_kept, "{plan}");
    }
}
