//! Rollouts, rollbacks and shared stores survive an upgrade from 9ff5d30. `fixtures/upgrade/generate-deployments.sh`
//! describes the fixture: `shop` is rolled back from version 3 to 2, and the rollout of version 2 of `api` has halted.

use semver::Version;
use serde_json::{Value, json};

use super::Fixture;
use crate::store::etcd::server::Etcd;

const WEB: [&str; 3] = ["web1", "web2", "web3"];

fn unpack() -> Fixture {
    Fixture::unpack_at("9ff5d30", "/tmp/grid-upgrade-deployments")
}

impl Fixture {
    /// The trimmed content of a file below `services/` on each web machine.
    fn on_web(&self, path: &str) -> [String; 3] {
        WEB.map(|node| {
            let path = format!("machines/{node}/grid/current/services/{path}");
            self.bench.read(&path).trim().to_owned()
        })
    }

    /// The commands that ran on the machines since the last call.
    fn take_log(&self) -> String {
        let log = self.bench.read("log");
        self.bench.file("log", "");
        log
    }

    #[track_caller]
    fn assert_accounts_unchanged(&self) {
        let accounts = self.json(&["provisions", "--show-secrets"]);
        assert_eq!(accounts, self.json_file("expected/provisions.json"));
    }

    /// A push to every machine keeps the halt and the rollback, changes no file and runs no command.
    #[track_caller]
    fn assert_push_changes_nothing(&self) {
        let files = self.service_files();
        assert!(files.len() > 100, "{:?}", files.keys());
        self.run(&["push", "--all"])
            .exits(4)
            .prints("rollout of api halted at web2 in push 5")
            .prints("shop is rolled back to the version of push 2");
        assert_eq!(self.take_log(), "");
        assert_eq!(self.service_files(), files);
        self.assert_accounts_unchanged();
    }

    /// A version that only the store has returns whole, in waves, with the current secrets.
    #[track_caller]
    fn assert_shop_rolls_back(&self) {
        let settings = self.on_web("shop/shop.conf");
        self.run(&["rollback", "shop"]);
        assert_eq!(self.on_web("shop/app/version"), ["1"; 3]);
        let large = "0".repeat(69_999) + "1";
        assert!(
            self.on_web("shop/app/large")
                .iter()
                .all(|text| *text == large)
        );
        assert_eq!(self.on_web("shop/app/start"), ["#!/bin/sh"; 3]);
        assert_eq!(self.on_web("shop/shop.conf"), settings);
        let mut applied: Vec<String> = self.take_log().lines().map(str::to_owned).collect();
        applied.sort();
        assert_eq!(applied, WEB.map(|node| format!("apply shop {node}")));
    }
}

#[test]
fn push_restarts_nothing_and_the_halted_rollout_resumes() {
    require!("faketime");
    let fixture = unpack();
    let history = fixture.json_file("expected/history.json");
    assert_eq!(fixture.json(&["history"]), history);
    fixture.grid(&["store", "check"]);
    fixture.assert_push_changes_nothing();
    assert_eq!(fixture.on_web("api/version"), ["2", "1", "1"]);

    // The migration has already run.
    fixture.grid(&["push", "--resume"]);
    assert_eq!(fixture.take_log(), "apply api web2\napply api web3\n");
    assert_eq!(fixture.on_web("api/version"), ["2"; 3]);
    assert_eq!(fixture.on_web("shop/app/version"), ["2"; 3]);
    fixture.grid(&["status", "--probe", "--exit-code"]);
}

#[test]
fn services_roll_back_to_versions_that_the_release_kept() {
    require!("faketime");
    let fixture = unpack();
    fixture.grid(&["rollback", "api"]);
    assert_eq!(fixture.on_web("api/version"), ["1"; 3]);
    assert_eq!(fixture.take_log(), "apply api web1\n");
    fixture.assert_shop_rolls_back();
    fixture.grid(&["rollback", "notes"]);
    let notes = "machines/data/grid/current/services/notes/version";
    assert_eq!(fixture.bench.read(notes), "2\n");
    fixture.assert_accounts_unchanged();
}

#[test]
fn an_export_restores_a_lost_store() {
    require!("faketime");
    let fixture = unpack();
    std::fs::remove_dir_all(fixture.bench.path(".grid")).unwrap();
    fixture.grid(&["store", "import", "backup.grid"]);
    fixture.assert_push_changes_nothing();
    fixture.assert_shop_rolls_back();
}

#[test]
fn the_owner_of_an_export_without_a_record_is_inferred() {
    require!("faketime");
    let fixture = unpack();
    let roots = WEB.map(|node| format!("nodes.{node}.root = 'staging/{node}'\n"));
    fixture.bench.file("env/staging.toml", &roots.concat());
    let import = ["store", "import", "backup.grid", "--force"];
    fixture
        .run(&[&["--env", "staging"], &import[..]].concat())
        .exits(8)
        .prints("the export belongs to the base declaration of mesh prod");
    fixture.bench.edit("name = \"prod\"", "name = 'other'");
    for command in [&import[..], &["store", "check"]] {
        fixture.run(command).exits(8).prints("of mesh prod, not to");
    }
    fixture.bench.edit("name = 'other'", "name = \"prod\"");
    fixture.grid(&import);
}

#[test]
fn a_store_on_etcd_opens_pushes_and_rolls_back() {
    require!("faketime", "etcd", "etcdctl", "curl");
    let (mut fixture, etcd) = (unpack(), Etcd::start());
    std::fs::remove_dir_all(fixture.bench.path(".grid")).unwrap();
    // The keys contain NUL, so they cannot be arguments of etcdctl. The HTTP gateway takes base64, like the dump.
    let dump = fixture.json_file("etcd.json");
    let url = format!("http://127.0.0.1:{}/v3/kv/txn", etcd.ports[0]);
    for rows in dump["kvs"].as_array().unwrap().chunks(100) {
        let put =
            |row: &Value| json!({ "requestPut": { "key": row["key"], "value": row["value"] } });
        let transaction = json!({ "success": rows.iter().map(put).collect::<Vec<_>>() });
        fixture.bench.file("transaction", &transaction.to_string());
        let mut curl = fixture.bench.around("curl");
        let output = curl
            .args(["-fsS", "-d@transaction", &url])
            .output()
            .unwrap();
        assert!(output.status.success(), "{output:?}");
    }
    fixture.store = etcd.url();
    fixture.grid(&["store", "check"]);
    fixture.assert_push_changes_nothing();
    fixture.assert_shop_rolls_back();
}

/// A release refuses to push if the journal's last push has a later version than its own.
#[test]
fn a_push_locks_out_both_releases() {
    require!("faketime");
    for unpack in [Fixture::unpack, unpack] {
        let fixture = unpack();
        let latest_version = || {
            let history = fixture.json(&["history"]);
            let entries = history["entries"].as_array().unwrap().iter();
            let pushes = entries.filter(|entry| entry["push"].is_u64());
            let last = pushes.max_by_key(|entry| entry["push"].as_u64()).unwrap();
            Version::parse(last["version"].as_str().unwrap()).unwrap()
        };
        let released = latest_version();
        fixture.run(&["push", "--behind"]);
        assert!(latest_version() > released);

        let Some(program) = std::env::var_os("GRID_BASELINE") else {
            continue;
        };
        let mut old = fixture.bench.around(program.to_str().unwrap());
        old.env("GRID_IDENTITY", fixture.bench.path("identity.txt"));
        let output = old.args(["push", "--all"]).output().unwrap();
        let refused = fixture.bench.seen(output, &[]).exits(7);
        refused.prints("and this is grid 0.1.0");
    }
}

/// The old record does not say whether the source was private.
#[test]
fn diff_withholds_content_sent_by_the_release_until_the_next_send() {
    let fixture = unpack();
    fixture.bench.file("notes-version", "4\n");
    let diff = fixture
        .run(&["diff", "data"])
        .exits(0)
        .prints("the next push records one")
        .all();
    assert!(!diff.lines().any(|line| line == "-3"), "{diff}");
    fixture.run(&["push", "data"]);
    fixture.bench.file("notes-version", "5\n");
    fixture.run(&["diff", "data"]).exits(0).prints("-4\n+5");
}

#[test]
fn diff_withholds_content_that_a_send_carried_over_from_the_release() {
    slow!();
    let fixture = unpack();
    // The halted api keeps its files while shop is sent.
    fixture.run(&["rollback", "shop"]);
    assert_eq!(fixture.on_web("shop/app/version"), ["1"; 3]);
    fixture.run(&["unassign", "api"]).exits(0);
    let diff = fixture.json(&["diff", "web3"]).to_string();
    assert!(diff.contains("services/api/version"), "{diff}");
    assert!(!diff.contains("\\n-1\\n"), "{diff}");
}
