//! Summaries, notes and hints agree with the outcome that they describe.

use std::os::unix::process::CommandExt as _;

use super::status::{push_build, shop};
use crate::support::{one_service, schema};

#[test]
fn a_failed_change_without_rollout_suggests_one() {
    let bench = shop(3, "");
    bench.file("build", "bad for web2");
    bench.grid(&["push", "web2"]).exits(4).prints(
        "the change of app failed on web2, and was also sent to web1, web3; `rollout = { waves = [1] }` in \
         `[services.app]` would have stopped it",
    );
    let retried = push_build(&bench, "bad for web2", 4).all();
    assert!(!retried.contains("would have stopped"), "{retried}");

    let summary = bench
        .grid(&["push", "web1"])
        .exits(4)
        .prints("0 failed")
        .stdout();
    assert!(
        summary.contains("1 rolled back before\nrolled back  web2  an earlier push"),
        "{summary}"
    );
}

#[test]
fn a_successful_repair_reports_no_failure() {
    let bench = one_service(
        "persist = ['run/']\napply = ['touch', 'run/up']\ncheck = ['ls', 'run/up']\nlimits.check = '2s'",
    );
    bench.grid(&["push", "m"]).exits(0);
    std::fs::remove_file(bench.path("m/current/services/app/run/up")).unwrap();
    let repaired = bench
        .grid(&["push", "m"])
        .exits(0)
        .prints("now passes its check")
        .all();
    assert!(
        !repaired.replace("0 failed", "").contains("fail"),
        "{repaired}"
    );
}

#[test]
fn the_hint_for_files_of_root_in_the_store_restores_access() {
    require!("root");
    const NOBODY: u32 = 65534;
    let bench = one_service("apply = ['true']");
    let shell = |script: &str| {
        assert!(
            bench
                .around("sh")
                .args(["-c", script])
                .status()
                .unwrap()
                .success(),
            "{script}"
        )
    };
    // The build directory may be private.
    std::fs::copy(env!("CARGO_BIN_EXE_grid"), bench.path("../grid")).unwrap();
    let status = || {
        let mut command = bench.around(bench.path("../grid").to_str().unwrap());
        bench.seen(
            command
                .arg("status")
                .uid(NOBODY)
                .gid(NOBODY)
                .output()
                .unwrap(),
            &["status"],
        )
    };
    shell(&format!("chown -R {NOBODY} .."));
    // The first push creates the store, and the second replaces some of its files.
    for files in ["root owns .grid:", ".grid/witness"] {
        bench.grid(&["push", "m"]).exits(0);
        let printed = String::from_utf8(status().exits(1).prints(files).bytes()).unwrap();
        let (_, hint) = printed.split_once("`sudo ").unwrap();
        shell(hint.split_once('`').unwrap().0);
        status().exits(0);
    }
    shell("chown -R 1 .grid");
    status()
        .exits(1)
        .prints("run grid as the user who owns the store");
}

#[test]
fn a_failed_restore_or_backup_prints_one_json_document() {
    let bench = one_service("persist = ['data/']\napply = ['true']");
    bench.file("damaged.age", "damaged");
    for (command, exit, cause) in [
        ("restore app damaged.age", 1, "damaged.age"),
        ("restore --all nowhere", 1, "nowhere"),
        ("restore other damaged.age", 2, "other"),
        ("backup app app.age", 1, "failed to back up app"),
    ] {
        let arguments: Vec<_> = command.split(' ').chain(["--json", "--yes"]).collect();
        let seen = bench.grid(&arguments).exits(exit).prints("error:");
        let document: serde_json::Value = serde_json::from_slice(seen.raw()).unwrap();
        assert!(
            document["problems"][0].as_str().unwrap().contains(cause),
            "{document}"
        );
        schema::hold(arguments[0], &[document]);
    }
}

#[test]
fn a_rollback_ends_the_retries_that_keep_a_neighbour_back_under_max_failures() {
    let bench = crate::support::one_service(
        "apply = ['true']\n[services.notes]\nnode = 'm'\nfiles = [{ path = 'text', content = 'first' }]",
    );
    let notes = || bench.read("m/current/services/notes/text");
    let push = || bench.grid(&["push", "m", "--max-failures", "1"]);
    push().exits(0);
    bench.edit("['true']", "['false']");
    push().exits(4);
    bench.edit("'first'", "'second'");
    push().exits(4).prints("grid rollback app --to 1");
    assert_eq!(notes(), "first");
    bench.grid(&["rollback", "app", "--to", "1"]).exits(0);
    push().exits(0);
    assert_eq!(notes(), "second");
}
