//! The declaration of `[backup]`, and the commands that take the path above a backup. The bed `nightly` covers the job.

use super::{assert_data, json, on_two_machines, with_data, write};
use crate::support::{Bench, one_service};

const TO: &str = "to = 's3://bucket/backups'";

fn add(bench: &Bench, lines: &str) {
    let mesh = bench.read("mesh.toml");
    bench.file("mesh.toml", &format!("{mesh}\n{lines}\n"));
}

#[test]
fn invalid_settings_are_reported_without_the_key() {
    let key = "key = 'ID:T0K3N'";
    for (lines, message) in [
        (TO.to_owned(), "key"),
        (format!("{TO}\nkey = 'T0K3N'"), "expected ID:SECRET"),
        (format!("{TO}\nkey = '{{{{ secrets.buckt }}}}'"), "buckt"),
        (format!("{key}\nto = '/var/backups'"), "s3://BUCKET/PATH"),
        (format!("{key}\nto = 's3://ID:T0K3N@b/c'"), "invalid `to`"),
        (format!("{key}\n{TO}\nendpoint = 'minio:9000'"), "https://"),
        (format!("{key}\n{TO}\nregion = 'eu west'"), "eu-west-1"),
        (format!("{key}\n{TO}\nschedule = '0 3 * * *'"), "03:00"),
        (
            format!("{key}\n{TO}\n[services.grid-backup]"),
            "declared too",
        ),
        (
            format!("{key}\n{TO}\n[secrets.grid-backup]\ngenerate = 32"),
            "rename that secret",
        ),
    ] {
        let bench = one_service(&format!("persist = ['media/']\n[backup]\n{lines}"));
        let output = bench.grid(&["check"]).exits(3).prints(message).all();
        assert!(!output.contains("T0K3N"), "{output}");
    }
}

#[test]
fn a_refused_backup_holds_no_service_and_no_emergency() {
    let bench = with_data("env.VERSION = '1'");
    add(
        &bench,
        &format!("[secrets.key]\nenv = 'KEY'\n[backup]\n{TO}\nkey = '{{{{ secrets.key }}}}'"),
    );
    bench.edit("VERSION = '1'", "VERSION = '2'");
    let with_key = |arguments: &[&str]| bench.grid_with(("KEY", "ID:T0K3N"), arguments);
    let version = || bench.read("m/current/services/app/app.env");
    with_key(&["plan"]).prints("`grid store migrate s3://BUCKET/PATH`");
    for push in [with_key(&["push", "--all"]), bench.grid(&["push", "--all"])] {
        push.exits(4).prints("[backup] is not delivered");
        assert!(version().contains('2'), "{}", version());
    }
    bench.grid(&["rollback", "app"]).exits(0);
    assert!(version().contains('1'), "{}", version());
    bench.grid(&["backup", "--all", "backups"]).exits(0);
    std::fs::remove_dir_all(bench.path("m")).unwrap();
    with_key(&["restore", "--all", "backups", "--yes"]).prints("restored media/ on m");
    assert_data(&bench, "m", "first");
    assert!(!bench.path("m/current/commands/grid-backup").exists());
}

#[test]
fn no_preview_shows_the_key_or_a_webhook() {
    let bench = with_data("");
    let webhook = "[notify]\nwebhook = 'http://127.0.0.1:1/T0K3N'";
    add(
        &bench,
        &format!("[backup]\n{TO}\nkey = 'ID:T0K3N'\n{webhook}"),
    );
    let diff = bench
        .grid(&["diff"])
        .prints("commands/grid-backup/key")
        .all();
    assert!(!diff.contains("T0K3N"), "{diff}");
    bench.grid(&["compose", "m", "--out", "out"]).exits(0);
    for file in ["grid-backup/key", "grid-watch/webhook"] {
        assert!(
            !bench
                .read(&format!("out/commands/{file}"))
                .contains("T0K3N")
        );
    }
}

#[test]
fn a_restore_takes_the_newest_complete_backup_below_a_path() {
    let bench = on_two_machines();
    let restore = |path: &str| bench.grid(&["restore", "app", path, "--yes"]);
    bench.file("backups/notes", "");
    restore("backups")
        .exits(1)
        .prints("has no complete backup of shop");
    bench.grid(&["backup", "--all", "backups"]).exits(0);
    write(&bench, "m", "second");
    bench.grid(&["backup", "--all", "backups"]).exits(0);
    write(&bench, "m", "third");
    bench.file("backups/shop-2999-01-01T000000Z.incomplete/app.age", "");
    restore("backups/")
        .exits(0)
        .prints("the backup of app is ")
        .prints("but incomplete");
    assert_data(&bench, "m", "second");
    assert_data(&bench, "n", "other");

    let listed = json(
        "backup",
        bench
            .grid(&["backup", "--list", "backups", "--json"])
            .exits(0),
    );
    let [older, newer] = listed["backups"].as_array().unwrap().as_slice() else {
        panic!("{listed}");
    };
    assert!(
        older["bytes"].as_u64() > Some(10_000) && newer["complete"] == true,
        "{listed}"
    );
    restore(older["path"].as_str().unwrap()).exits(0);
    assert_data(&bench, "m", "first");
    bench
        .grid(&["backup", "--list", "backups"])
        .exits(0)
        .prints("manual");
}

#[test]
fn a_machine_without_a_backup_does_not_get_the_files_of_another() {
    let bench = with_data("");
    bench.grid(&["backup", "--all", "backups"]).exits(0);
    bench.grid(&["assign", "app", "m", "n"]).exits(0);
    bench.grid(&["push", "--behind"]).exits(0);
    write(&bench, "m", "second");
    write(&bench, "n", "other");
    let restore =
        |flags: &[&str]| bench.grid(&[&["restore", "app", "backups", "--yes"], flags].concat());
    restore(&[]).exits(1).prints("`--node m`");
    restore(&["--node", "n"]).exits(1).prints("`--from m`");
    restore(&["--node", "m"]).exits(0);
    assert_data(&bench, "m", "first");
    assert_data(&bench, "n", "other");
    restore(&["--from", "m"]).exits(0);
    assert_data(&bench, "n", "first");
}
