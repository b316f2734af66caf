//! Backups, restores and moves of `persist` paths. tests/beds/backups/backups.sh covers databases.

#[macro_use]
mod locations;

mod buckets;
mod contents;
mod inputs;
mod interruptions;
mod layouts;
mod listings;
mod mesh;
mod moment;
mod own_migrations;
mod retention;
mod scheduled;
mod secrets;
mod slow_buckets;
mod snapshots;
mod uploads;
mod versions;
mod volumes;

use crate::support::{Bench, Seen, one_service, schema};

const SECOND_MACHINE: &str = "[nodes.n]\ncourier = 'local'\nroot = 'n'";

fn with_data(keys: &str) -> Bench {
    let bench = one_service(&format!(
        "persist = ['media/', 'var/my db']\napply = ['true']\n{keys}\n{SECOND_MACHINE}"
    ));
    bench.grid(&["push", "--all"]).exits(0);
    write(&bench, "m", "first");
    bench
}

fn write(bench: &Bench, root: &str, text: &str) {
    bench.file(&format!("{root}/current/services/app/media/a'b"), text);
    bench.file(&format!("{root}/current/services/app/var/my db"), text);
}

#[track_caller]
fn assert_data(bench: &Bench, root: &str, text: &str) {
    for path in ["media/a'b", "var/my db"] {
        assert_eq!(
            bench.read(&format!("{root}/current/services/app/{path}")),
            text,
            "{path}"
        );
    }
}

fn set_aside(bench: &Bench, root: &str) -> Vec<String> {
    let directory = bench.path(&format!("{root}/set-aside/app"));
    let files = bench
        .everything()
        .into_iter()
        .filter(|(path, _)| path.starts_with(&directory));
    files
        .map(|(_, bytes)| String::from_utf8(bytes).unwrap())
        .collect()
}

/// The output of a command with `--json`, which must match its schema.
fn json(name: &str, seen: Seen) -> serde_json::Value {
    let document = serde_json::from_slice(seen.raw()).unwrap();
    schema::hold(name, std::slice::from_ref(&document));
    document
}

fn on_two_machines() -> Bench {
    let bench = with_data("");
    bench.grid(&["assign", "app", "m", "n"]).exits(0);
    bench.grid(&["push", "--behind"]).exits(0);
    write(&bench, "n", "other");
    bench
}

/// Puts a script in the place of `program` for the machines. It reaches the real one as `$real`.
pub(super) fn wrap(bench: &mut Bench, program: &str, script: &str) {
    use std::os::unix::fs::PermissionsExt as _;
    let (path, file) = (std::env::var("PATH").unwrap(), format!("bin/{program}"));
    bench.file(
        &file,
        &format!("#!/bin/sh\nreal=$(PATH='{path}'; command -v {program})\n{script}\n"),
    );
    std::fs::set_permissions(bench.path(&file), std::fs::Permissions::from_mode(0o755)).unwrap();
    let path = format!("{}:{path}", bench.path("bin").display());
    bench.variables.insert("PATH".into(), path);
}

#[test]
fn json_describes_a_backup_and_a_restore() {
    let bench = with_data("");
    bench
        .grid(&["backup", "app", "--json"])
        .exits(2)
        .prints("name a regular file");
    let saved = json(
        "backup",
        bench.grid(&["backup", "app", "app.age", "--json"]).exits(0),
    );
    assert_eq!(saved["archives"][0]["file"], "app.age");
    assert_eq!(saved["archives"][0]["entries"][1]["name"], "var/my db");
    let restored = json(
        "restore",
        bench
            .grid(&["restore", "app", "app.age", "--yes", "--json"])
            .exits(0),
    );
    assert_eq!(
        restored["archives"][0]["time"],
        saved["archives"][0]["time"]
    );
    assert_eq!(restored["archives"][0]["entries"][0]["node"], "m");
}

#[test]
fn an_unpushed_edit_hides_no_path() {
    for dropped in [", 'var/my db'", "persist = ['media/', 'var/my db']"] {
        let bench = with_data("");
        bench.edit(dropped, "");
        bench.grid(&["backup", "app", "app.age"]).exits(0);
        write(&bench, "m", "second");
        bench.grid(&["restore", "app", "app.age", "--yes"]).exits(0);
        assert_data(&bench, "m", "first");
    }
}

#[test]
fn an_archive_restores_after_persist_was_narrowed() {
    slow!();
    let bench = with_data("");
    let photo = "m/current/services/app/media/photos/2026/a";
    bench.file(photo, "first");
    bench.grid(&["backup", "--all", "backups"]).exits(0);
    bench.grid(&["backup", "app", "app.age"]).exits(0);
    bench.edit("'media/'", "'media/photos/', 'media/new/', \"media/a'b\"");
    bench.grid(&["push", "--all"]).exits(0);
    bench.file(photo, "second");
    write(&bench, "m", "second");
    for source in [["app", "app.age"], ["--all", "backups"]] {
        bench
            .grid(&[&["restore", "--yes"], &source[..]].concat())
            .exits(0)
            .prints("the archive has no media/new");
        assert_data(&bench, "m", "first");
        assert_eq!(bench.read(photo), "first");
        std::fs::remove_dir_all(bench.path("m")).unwrap();
    }
}

#[test]
fn a_restore_leaves_out_a_path_or_machine_only_on_request() {
    let bench = on_two_machines();
    bench.grid(&["assign", "app", "m"]).exits(0);
    bench
        .grid(&["backup", "app", "app.age"])
        .exits(0)
        .prints("media/ on n");
    write(&bench, "m", "second");
    let restore =
        |options: &[&str]| bench.grid(&[&["restore", "app", "app.age", "--yes"], options].concat());
    bench.edit(", 'var/my db'", "");
    bench
        .grid(&["push", "--all", "--accept-data", "app"])
        .exits(0);
    restore(&["--only", "media"])
        .exits(1)
        .prints("has files from n");
    restore(&["--node", "m"])
        .exits(1)
        .prints("does not persist that path; add it to `persist` and push");
    restore(&["--node", "m", "--only", "medium"])
        .exits(1)
        .prints("has no medium");
    assert_eq!(bench.read("m/data/app/media/a'b"), "second");
    restore(&["--node", "m", "--only", "media"]).exits(0);
    assert_eq!(bench.read("m/data/app/media/a'b"), "first");
}

#[test]
fn status_shows_the_last_complete_backup_and_the_replaced_copies() {
    slow!();
    let bench = on_two_machines();
    bench
        .grid(&["backup", "app", "m.age", "--node", "m"])
        .exits(0);
    bench
        .grid(&["status", "--exit-code"])
        .exits(0)
        .prints("last backup: app none");
    let saved = json(
        "backup",
        bench.grid(&["backup", "app", "app.age", "--json"]).exits(0),
    );
    bench.grid(&["restore", "app", "app.age", "--yes"]).exits(0);
    bench.grid(&["push", "--all"]).exits(0);
    bench
        .grid(&["status", "--probe"])
        .prints(" ago")
        .prints("replaced copy of app on n");
    let status = json(
        "status",
        bench.grid(&["status", "--probe", "--json"]).exits(0),
    );
    assert_eq!(status["last_backups"]["app"], saved["archives"][0]["time"]);
    assert!(status["replaced"][0]["bytes"].as_u64().unwrap() > 0);
}

#[test]
fn a_locked_store_costs_a_backup_only_its_record() {
    let bench = with_data("");
    let lock = std::fs::File::create(bench.path(".grid/lock")).unwrap();
    lock.lock().unwrap();
    bench
        .grid(&["backup", "--all", "safe"])
        .exits(0)
        .prints("will not show this backup");
    lock.unlock().unwrap();
    bench.grid(&["status"]).prints("last backup: app none");
    mesh::lose(&bench, &["m", "n", ".grid"]);
    bench.grid(&["restore", "--all", "safe", "--yes"]).exits(0);
    assert_data(&bench, "m", "first");
}

#[test]
fn a_defect_of_a_dump_keeps_the_archive_and_exits_4() {
    let mut bench = with_data("");
    wrap(
        &mut bench,
        "tar",
        r#"case $PWD:$1 in */app/media:-c*) mv "$PWD" "$PWD.old"; mkdir "$PWD" ;; esac; exec "$real" "$@""#,
    );
    bench
        .grid(&["backup", "app", "app.age"])
        .exits(4)
        .prints("media/ on m will not restore as it is: the directory media was replaced");
    bench.grid(&["status"]).prints("last backup: app none");
    bench.grid(&["restore", "app", "app.age", "--yes"]).exits(0);
    assert_data(&bench, "m", "first");
}

#[test]
fn verify_reports_an_archive_that_does_not_load() {
    let mut bench = with_data("");
    bench
        .grid(&["backup", "app", "good.age", "--verify"])
        .exits(0)
        .prints("backed up and verified");
    wrap(
        &mut bench,
        "tar",
        r#"case " $*" in *" -x"*) echo no room >&2; exit 2 ;; esac; exec "$real" "$@""#,
    );
    bench
        .grid(&["backup", "app", "bad.age", "--verify"])
        .exits(4)
        .prints("no room");
    assert!(bench.path("bad.age").exists());
    assert_data(&bench, "m", "first");
    assert!(set_aside(&bench, "m").is_empty());
}

#[test]
fn files_travel_compressed_if_the_machine_can_do_that() {
    slow!();
    let mut bench = with_data("");
    let (large, wire) = (
        "x".repeat(600_000),
        bench.path("wire").display().to_string(),
    );
    let round_trip = |bench: &Bench| {
        write(bench, "m", &large);
        bench.grid(&["backup", "app", "app.age", "--yes"]).exits(0);
        write(bench, "m", "second");
        bench.grid(&["restore", "app", "app.age", "--yes"]).exits(0);
        assert_data(bench, "m", &large);
    };
    round_trip(&bench);
    wrap(&mut bench, "zstd", "exit 127");
    let record = format!(
        r#"if [ "$1" = -dc ]; then tee -a {wire}.in | "$real" "$@"; else "$real" "$@" | tee -a {wire}.out; fi"#
    );
    wrap(&mut bench, "gzip", &record);
    round_trip(&bench);
    for direction in ["wire.in", "wire.out"] {
        let bytes = bench.path(direction).metadata().unwrap().len();
        assert!((1_000..100_000).contains(&bytes), "{direction}: {bytes}");
    }
    wrap(
        &mut bench,
        "gzip",
        r#""$real" "$@" | { head -c 500; cat >/dev/null; }"#,
    );
    bench.grid(&["backup", "app", "cut.age"]).exits(1);
    assert!(!bench.path("cut.age").exists());
    wrap(&mut bench, "gzip", "exit 127");
    round_trip(&bench);
}

#[test]
fn restore_asks_and_keeps_what_it_replaces() {
    let bench = with_data("");
    bench
        .grid(&["backup", "app", "app.age"])
        .exits(0)
        .prints("--stop");
    write(&bench, "m", "second");
    // The application renames a new file over its link.
    bench.file("new", "second");
    std::fs::rename(
        bench.path("new"),
        bench.path("m/current/services/app/var/my db"),
    )
    .unwrap();
    bench
        .grid(&["restore", "app", "app.age"])
        .exits(2)
        .prints("this replaces media/ on m, var/my db on m");
    assert_data(&bench, "m", "second");
    bench
        .grid(&["restore", "app", "app.age", "--yes"])
        .exits(0)
        .prints("kept in");
    assert_data(&bench, "m", "first");
    assert_eq!(set_aside(&bench, "m"), ["second"; 3]);
    bench.grid(&["set-aside"]).exits(0).prints("my db");
    bench.grid(&["status", "--probe", "--exit-code"]).exits(0);
    bench
        .grid(&["backup", "app", "app.age"])
        .exits(2)
        .prints("may be the only copy");
}

#[test]
fn damaged_archives_change_nothing() {
    let bench = with_data("");
    bench.file("m/current/services/app/media/large", &"x".repeat(3 << 20));
    let archive = bench.grid(&["backup", "app"]).exits(0).raw().to_vec();
    write(&bench, "m", "second");
    let mut flipped = archive.clone();
    flipped[2 << 20] ^= 1;
    let longer = [&archive[..], b"x"].concat();
    for damaged in [
        &archive[..0],
        &archive[..100],
        &archive[..archive.len() - 1],
        &flipped,
        &longer,
    ] {
        std::fs::write(bench.path("bad.age"), damaged).unwrap();
        bench
            .grid(&["restore", "app", "bad.age", "--yes"])
            .exits(1)
            .prints("truncated, corrupt or no backup");
        assert_data(&bench, "m", "second");
    }
    assert!(set_aside(&bench, "m").is_empty());
}

#[test]
fn each_machine_gets_its_own_files_back() {
    let bench = on_two_machines();
    bench
        .grid(&["backup", "app", "app.age", "--stop", "--yes"])
        .exits(0);
    for root in ["m", "n"] {
        write(&bench, root, "later");
    }
    bench.grid(&["restore", "app", "app.age", "--yes"]).exits(0);
    assert_data(&bench, "m", "first");
    assert_data(&bench, "n", "other");
    bench
        .grid(&[
            "restore", "app", "app.age", "--yes", "--node", "m", "--from", "n",
        ])
        .exits(0);
    assert_data(&bench, "m", "other");
}

#[test]
fn another_environment_restores_only_its_own_machines() {
    let bench = with_data("");
    bench.grid(&["backup", "app", "app.age"]).exits(0);
    write(&bench, "m", "second");
    let restore = ["--env", "staging", "restore", "app", "app.age", "--yes"];
    bench.file("env/staging.toml", "[mesh]\nname = 'staging'\n");
    bench
        .grid(&restore)
        .exits(1)
        .prints("has a release from another store");
    assert_data(&bench, "m", "second");
    bench.file(
        "env/staging.toml",
        "mesh.name = 'staging'\nnodes.m.root = 's'\nnodes.n = false\n",
    );
    bench.grid(&["--env", "staging", "push", "--all"]).exits(0);
    bench.grid(&restore).exits(0);
    assert_data(&bench, "s", "first");
}

#[test]
fn a_service_waits_for_its_data_until_it_is_moved() {
    let bench = with_data("");
    bench.grid(&["assign", "app", "n"]).exits(0);
    bench
        .grid(&["push", "--behind"])
        .exits(4)
        .prints("app waits for its data")
        .prints("is empty on n");
    assert_data(&bench, "m", "first");
    bench
        .grid(&["move", "app"])
        .exits(2)
        .prints("must be stopped first");
    bench.grid(&["move", "app", "--yes"]).exits(0);
    assert_data(&bench, "n", "first");
    assert_eq!(bench.read("m/data/app/media/a'b"), "first");
    write(&bench, "n", "second");
    bench.grid(&["assign", "app", "m"]).exits(0);
    bench
        .grid(&["push", "--behind"])
        .exits(4)
        .prints("is an outdated copy on m");
    bench.grid(&["move", "app", "--yes"]).exits(0);
    assert_data(&bench, "m", "second");
    bench.grid(&["status", "--probe", "--exit-code"]).exits(0);
}

#[test]
fn a_copy_that_the_operator_made_passes() {
    let bench = with_data("");
    std::fs::create_dir_all(bench.path("n")).unwrap();
    bench.copy("m/data", "n/data");
    bench.grid(&["assign", "app", "n"]).exits(0);
    bench.grid(&["push", "--behind"]).exits(0);
    assert_data(&bench, "n", "first");
}

#[test]
fn no_hint_forgets_a_former_location_before_its_data_has_moved() {
    let bench = with_data("");
    bench.edit("root = \"m\"", "root = \"elsewhere\"");
    for seen in [
        bench.grid(&["push", "--all"]).exits(4),
        bench.grid(&["status"]),
    ] {
        assert!(!seen.all().contains("--left-behind"), "{}", seen.all());
    }
    bench.grid(&["move", "--yes"]).exits(0);
    bench.grid(&["status"]).prints("--left-behind");
}

#[test]
fn a_reinstall_a_new_root_and_forget_wait_for_the_flag() {
    let cases: [fn(&Bench); 3] = [
        |bench| std::fs::remove_dir_all(bench.path("m")).unwrap(),
        |bench| bench.edit("root = \"m\"", "root = \"elsewhere\""),
        |bench| {
            bench.grid(&["forget", "m", "--yes"]).exits(0);
            std::fs::remove_dir_all(bench.path("m")).unwrap();
        },
    ];
    for lose in cases {
        let bench =
            with_data("[services.other]\nnode = 'm'\nfiles = [{ path = 'a', content = '1' }]");
        lose(&bench);
        bench
            .grid(&["push", "--all"])
            .exits(4)
            .prints("app waits for its data");
        let status = bench
            .grid(&["status", "--json", "--exit-code"])
            .exits(6)
            .stdout();
        assert!(status.contains("\"data\""), "{status}");
        bench
            .grid(&["push", "--behind", "--accept-data", "app"])
            .exits(0);
        bench.grid(&["push", "--all"]).exits(0);
    }
}

#[test]
fn no_repair_restarts_a_service_that_a_killed_move_stopped() {
    let bench = with_data("");
    interruptions::kill_at(&bench, &["move", "app", "n", "--yes"], "verifying");
    bench
        .grid(&["status"])
        .prints("writers of app are shut out on n");
    bench
        .grid(&["backup", "app", "app.age"])
        .exits(1)
        .prints("its move is unfinished");
    assert!(bench.path("m/paused/app").exists());
    bench
        .grid(&["push", "--all"])
        .exits(4)
        .prints("reopening app on m");
    assert!(!bench.path("m/paused/app").exists() && !bench.path("n/data/.incoming.app").exists());
}

#[test]
fn a_skipped_migration_is_named_and_the_flag_runs_it() {
    let bench = one_service(
        "migrate = ['touch', 'SCHEMA']\ncheck = ['test', '-f', 'SCHEMA']\nlimits.check = '1s'",
    );
    let schema = bench.path("m/schema").display().to_string();
    bench.file(
        "mesh.toml",
        &bench.read("mesh.toml").replace("SCHEMA", &schema),
    );
    bench.grid(&["push", "--all"]).exits(0);
    std::fs::remove_dir_all(bench.path("m")).unwrap();
    bench
        .grid(&["push", "--all"])
        .exits(4)
        .prints("without its migration")
        .prints("`--migrate app`");
    for _ in 0..2 {
        bench
            .grid(&["push", "--behind", "--migrate", "app"])
            .exits(0)
            .prints("ran the migration");
    }
    assert!(
        !bench
            .grid(&["push", "--all"])
            .exits(0)
            .all()
            .contains("migration")
    );
}
