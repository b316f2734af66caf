//! `grid backup --all` and `grid restore --all`.

use super::locations::Location;
use super::{assert_data, json, on_two_machines, with_data, wrap, write};
use crate::support::{Bench, one_service};

pub(super) const RECOVER: [&str; 4] = ["restore", "--all", "safe", "--yes"];

/// Returns the new directory.
#[track_caller]
pub(super) fn save(bench: &Bench, exit: i32) -> String {
    let seen = bench
        .grid(&["backup", "--all", "safe", "--keep", "2", "--json"])
        .exits(exit);
    let directory = json("backup", seen)["directory"]
        .as_str()
        .unwrap()
        .to_owned();
    assert_eq!(directory.ends_with(".incomplete"), exit != 0);
    directory
}

pub(super) fn lose(bench: &Bench, directories: &[&str]) {
    for directory in directories {
        std::fs::remove_dir_all(bench.path(directory)).unwrap();
    }
}

#[test]
fn a_recovery_restores_only_the_missing_data_and_can_be_repeated() {
    let bench = on_two_machines();
    save(&bench, 0);
    bench.grid(&RECOVER).exits(4).prints("no data is missing");
    lose(&bench, &["m", "n", ".grid"]);
    bench.grid(&RECOVER[..3]).exits(2).prints("--yes");
    let recovered = json(
        "restore",
        bench.grid(&[&RECOVER[..], &["--json"]].concat()).exits(0),
    );
    assert_eq!(
        recovered["archives"][0]["entries"]
            .as_array()
            .unwrap()
            .len(),
        4
    );
    assert_data(&bench, "m", "first");
    assert_data(&bench, "n", "other");

    write(&bench, "m", "later");
    bench.grid(&RECOVER).exits(0);
    lose(&bench, &["n"]);
    bench
        .grid(&RECOVER)
        .exits(0)
        .prints("app keeps the live data");
    assert_data(&bench, "m", "later");
    assert_data(&bench, "n", "other");
    bench.grid(&["status", "--probe", "--exit-code"]).exits(0);
}

#[test]
fn a_recovery_does_not_repeat_that_the_restored_data_is_missing() {
    let bench = with_data("");
    save(&bench, 0);
    lose(&bench, &["m"]);
    let recovery = bench.grid(&RECOVER).exits(0);
    let output = recovery.all();
    assert_eq!(output.matches("is empty on").count(), 1, "{output}");
    assert_data(&bench, "m", "first");

    lose(&bench, &["m"]);
    let recovery = bench.grid(&[&RECOVER[..], &["--json"]].concat()).exits(0);
    assert!(!recovery.stdout().contains("is empty on"));
}

#[test]
fn the_recovery_of_a_machine_without_data_succeeds() {
    let bench = with_data("");
    save(&bench, 0);
    lose(&bench, &["n"]);
    bench
        .grid(&RECOVER)
        .exits(0)
        .prints("app keeps the live data");
    assert_data(&bench, "m", "first");
    bench.grid(&["status", "--probe", "--exit-code"]).exits(0);
}

#[test]
fn the_repeated_recovery_of_a_machine_without_data_succeeds_once() {
    slow!();
    let bench = with_data(
        r#"check = ['sh', '-c', 'test ! -e media/broken']
limits.check = '1s'"#,
    );
    save(&bench, 0);
    lose(&bench, &["n"]);
    bench.file("m/data/app/media/broken", "");
    bench.grid(&RECOVER).exits(4);
    std::fs::remove_file(bench.path("m/data/app/media/broken")).unwrap();
    bench.grid(&RECOVER).exits(0);
    bench.grid(&RECOVER).exits(4).prints("no data is missing");
}

#[test]
fn only_a_new_location_counts_as_a_recovered_machine() {
    let bench =
        with_data("[services.other]\nnode = 'n'\nfiles = [{ path = 'a', content = 'one' }]");
    save(&bench, 0);
    bench.edit("root = 'n'", "root = 'elsewhere'");
    bench.grid(&RECOVER).exits(0);
    bench.edit("'one'", "'two'");
    bench.grid(&RECOVER).exits(4).prints("no data is missing");
}

#[test]
fn a_failed_recovery_suggests_its_repetition() {
    slow!();
    let mut bench = with_data("");
    save(&bench, 0);
    lose(&bench, &["m"]);
    wrap(&mut bench, "tar", "exit 2");
    bench
        .grid(&RECOVER)
        .exits(4)
        .prints("again to finish the recovery");
    wrap(&mut bench, "tar", r#"exec "$real" "$@""#);
    bench.grid(&RECOVER).exits(0);
    assert_data(&bench, "m", "first");
}

#[test]
fn a_recovery_does_not_replace_another_store() {
    let bench = with_data("");
    save(&bench, 0);
    lose(&bench, &["m", "n", ".grid"]);
    bench.grid(&["push", "--all"]).exits(0);
    bench.grid(&RECOVER).exits(1).prints("grid store import");
}

#[test]
fn a_part_that_fails_leaves_a_backup_of_the_rest() {
    let bench = on_two_machines();
    lose(&bench, &["m"]);
    let directory = save(&bench, 4);
    lose(&bench, &["n", ".grid"]);
    bench.grid(&RECOVER).exits(1).prints("no complete backup");
    bench
        .grid(&["restore", "--all", &directory, "--yes"])
        .exits(4)
        .prints("is empty on m");
    assert_data(&bench, "n", "other");
}

#[test]
fn a_dump_that_fails_leaves_the_other_entries() {
    let mut bench = on_two_machines();
    wrap(
        &mut bench,
        "tar",
        r#"case $GRID_RELEASE in */m/current) exit 2 ;; esac; exec "$real" "$@""#,
    );
    bench
        .grid(&["backup", "--all", "safe"])
        .exits(4)
        .prints("media/ on m is left out")
        .prints("backed up media/ on n, var/my db on n");
    bench.grid(&["status"]).prints("last backup: app none");
}

on_both_locations!(retention_counts_only_complete_backups);

fn retention_counts_only_complete_backups(location: Location) {
    let bench = location.of(with_data(""));
    let exists = |directory: &String| bench.has(directory);
    let complete = [bench.save(0), bench.save(0)];
    bench.copy_backup(&complete[0], &format!("{}/before-upgrade", bench.parent));
    std::fs::rename(bench.path("m"), bench.path("away")).unwrap();
    let incomplete = [bench.save(4), bench.save(4)];
    assert!(complete.iter().all(exists));
    std::fs::rename(bench.path("away"), bench.path("m")).unwrap();
    bench.save(0);
    assert_eq!(complete.each_ref().map(exists), [false, true]);
    bench.save(0);
    assert!(!complete.iter().chain(&incomplete).any(exists));
    assert_eq!(bench.count(), 3);
}

#[test]
fn an_unsupported_kind_is_named_and_leaves_the_backup_complete() {
    let bench = one_service(
        "provides = { kind = 'custom', port = 1, template = 'list', load = ['true'], check = ['true'] }",
    );
    bench.file("list", "");
    bench.grid(&["push", "--all"]).exits(0);
    bench
        .grid(&["backup", "--all", "safe"])
        .exits(0)
        .prints("grid does not back up the data of app, a custom provider");
}

#[test]
fn a_backup_in_the_project_is_no_part_of_the_next_version() {
    let bench = super::with_data("");
    bench.file("main.py", "");
    bench.edit("apply =", "files = [{ path = '.', source = '.' }]\napply =");
    bench.grid(&["push", "--all"]).exits(0);
    bench.grid(&["backup", "--all", "backups"]).exits(0);
    bench.grid(&["status", "--exit-code"]).exits(0);
}
