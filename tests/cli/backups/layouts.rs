//! Moves, merges and renames of a service with `persist`, through the real scripts.

use super::{SECOND_MACHINE, assert_data, on_two_machines, set_aside, with_data, write};
use crate::support::{Bench, one_service};

/// Logs each build in the machine's root, and fails if that has the file `broken`.
const BUILD: &str = r#"build = ['sh', '-c', 'echo built | tee output >>"$GRID_CACHE/../../builds"; test ! -e "$GRID_CACHE/../../broken"']"#;

fn holds(bench: &Bench, root: &str, service: &str) -> bool {
    bench
        .path(&format!("{root}/current/services/{service}"))
        .exists()
}

/// The service went from m to m and n, and is now declared on n only.
fn after_growing_and_shrinking() -> Bench {
    let bench = with_data("");
    bench.grid(&["assign", "app", "m", "n"]).exits(0);
    bench
        .grid(&["push", "--behind"])
        .exits(0)
        .prints("only one of the machines of app will have the present files");
    bench.file("n/current/services/app/media/new dir/c\nd", "later");
    bench.grid(&["assign", "app", "n"]).exits(0);
    bench
}

#[test]
fn a_move_builds_once_before_the_pause() {
    let bench = with_data(&format!(
        "{BUILD}\nfiles = [{{ path = 'media/.keep', content = '' }}]"
    ));
    bench.file("n/broken", "");
    let output = bench.grid(&["move", "app", "n", "--yes"]).exits(4).all();
    assert!(!output.contains("shutting"), "{output}");
    // The delivered file must not pass for a copy of the data.
    assert!(!bench.path("n/data").exists());
    std::fs::remove_file(bench.path("n/broken")).unwrap();
    bench.file("n/builds", "");
    let output = bench
        .grid(&["move", "--yes"])
        .exits(0)
        .prints("the move paused app for")
        .all();
    assert!(output.find("preparing app on n").unwrap() < output.find("shutting").unwrap());
    assert_eq!(bench.read("n/builds"), "built\n");
    assert_eq!(bench.read("n/current/services/app/output"), "built\n");
    assert_data(&bench, "n", "first");
    bench.grid(&["push", "--all"]).exits(0);
    bench.grid(&["status", "--probe", "--exit-code"]).exits(0);
    write(&bench, "n", "second");
    assert_eq!(bench.read("n/data/app/media/a'b"), "second");
    assert!(set_aside(&bench, "n").is_empty());
}

#[test]
fn a_move_waits_while_a_typo_drops_its_paths() {
    let bench = with_data("files = [{ path = 'media/.keep', content = '' }]");
    let (correct, mistyped) = ("['media/', 'var/my db']", "['meida/']");
    bench.edit(correct, mistyped);
    bench.grid(&["assign", "app", "n"]).exits(0);
    bench.grid(&["push", "--behind"]).exits(4);
    bench
        .grid(&["move", "--yes"])
        .exits(4)
        .prints("would lose the files in media/");
    assert_data(&bench, "m", "first");
    bench.edit(mistyped, correct);
    bench.grid(&["move", "--yes"]).exits(0);
    assert_data(&bench, "n", "first");
    bench.grid(&["status", "--probe", "--exit-code"]).exits(0);
}

#[test]
fn accepting_a_dropped_path_does_not_give_up_the_paths_that_move() {
    let bench = with_data("");
    bench.edit("'media/', ", "");
    bench.grid(&["assign", "app", "n"]).exits(0);
    bench.grid(&["push", "--behind"]).exits(4);
    bench
        .grid(&["push", "--behind", "--accept-data", "app"])
        .exits(4)
        .prints("grid move app");
    bench.grid(&["move", "--yes"]).exits(0);
    assert_eq!(bench.read("n/current/services/app/var/my db"), "first");
}

#[test]
fn a_stop_first_service_stays_until_its_new_machine_has_built_it() {
    let bench = one_service(&format!("apply = ['true']\n{BUILD}\n{SECOND_MACHINE}"));
    bench.grid(&["push", "--all"]).exits(0);
    bench.grid(&["assign", "app", "n"]).exits(0);
    bench
        .grid(&["plan"])
        .exits(0)
        .prints("without starting, app on n");
    bench.file("n/broken", "");
    bench.grid(&["push", "--all"]).exits(4);
    assert!(holds(&bench, "m", "app"));
    std::fs::remove_file(bench.path("n/broken")).unwrap();
    bench.grid(&["push", "--all"]).exits(0);
    assert!(!holds(&bench, "m", "app") && holds(&bench, "n", "app"));
    assert_eq!(bench.read("n/builds"), "built\nbuilt\n");
}

#[test]
fn the_first_machine_stays_until_its_files_are_merged() {
    let bench = after_growing_and_shrinking();
    bench
        .grid(&["push", "--all"])
        .exits(4)
        .prints("such as media/a'b")
        .prints("grid move app");
    bench.grid(&["status", "--exit-code"]).exits(6);
    assert!(holds(&bench, "m", "app"));
    bench.grid(&["move", "--yes"]).exits(0);
    assert_data(&bench, "n", "first");
    assert_eq!(
        bench.read("n/current/services/app/media/new dir/c\nd"),
        "later"
    );
    assert!(!holds(&bench, "m", "app"));
}

#[test]
fn a_conflict_stops_a_merge_before_any_change() {
    let bench = after_growing_and_shrinking();
    write(&bench, "n", "other");
    let output = bench
        .grid(&["move", "--yes"])
        .exits(4)
        .prints("media/a'b has different contents")
        .all();
    assert!(!output.contains("shutting"), "{output}");
    bench
        .grid(&["push", "--behind", "--accept-data", "app"])
        .exits(0);
    assert_data(&bench, "n", "other");
    assert!(!holds(&bench, "m", "app"));

    // The files that stayed behind are outdated, so a move replaces them.
    bench.grid(&["assign", "app", "m"]).exits(0);
    bench.grid(&["push", "--behind"]).exits(4);
    bench.grid(&["move", "--yes"]).exits(0);
    assert_data(&bench, "m", "other");
    assert_eq!(set_aside(&bench, "m"), ["first", "first"]);
}

#[test]
fn a_later_machine_stays_after_a_conflict_until_its_files_are_merged() {
    slow!();
    let bench = on_two_machines();
    bench.file("n/data/app/media/upload", "only on n");
    bench
        .grid(&["move", "app", "m", "--yes"])
        .exits(4)
        .prints("media/a'b has different contents");
    assert!(holds(&bench, "n", "app"));
    write(&bench, "n", "first");
    bench.grid(&["move", "--yes"]).exits(0);
    assert_eq!(
        bench.read("m/current/services/app/media/upload"),
        "only on n"
    );
    assert!(!holds(&bench, "n", "app"));
}

#[test]
fn a_machine_without_unique_files_leaves_with_a_push() {
    let bench = after_growing_and_shrinking();
    write(&bench, "n", "first");
    bench.grid(&["push", "--behind"]).exits(0);
    assert!(!holds(&bench, "m", "app"));
}

#[test]
fn a_push_fails_if_the_first_machine_leaves_the_declaration() {
    let bench = after_growing_and_shrinking();
    bench.edit("[nodes.m]", "[nodes.o]");
    bench.edit("root = \"m\"", "root = \"o\"");
    bench
        .grid(&["push", "--all"])
        .exits(4)
        .prints("m is no longer declared");
}

#[test]
fn a_renamed_machine_loses_a_moving_service_only_on_request() {
    let bench = with_data("");
    bench.grid(&["assign", "app", "n"]).exits(0);
    bench.edit("[nodes.m]", "[nodes.o]\naddress = 'm'");
    bench
        .grid(&["forget", "m", "--yes"])
        .exits(1)
        .prints("app is leaving m");
    bench
        .grid(&["forget", "m", "--service", "app", "--yes"])
        .exits(0);
    bench.grid(&["forget", "m", "--yes"]).exits(0);
    bench
        .grid(&["push", "o", "--take-over"])
        .exits(4)
        .prints("grid move app");
    bench.grid(&["move", "--yes"]).exits(0);
    assert_data(&bench, "n", "first");
}

#[test]
fn a_renamed_service_keeps_its_files_and_backups() {
    let bench = with_data("");
    bench.grid(&["backup", "--all", "backups"]).exits(0);
    write(&bench, "m", "second");
    bench.edit("[services.app]", "[services.shop]\nrenamed_from = 'app'");
    bench
        .grid(&["push", "--all"])
        .exits(4)
        .prints("grid move shop");
    assert!(holds(&bench, "m", "app") && !holds(&bench, "m", "shop"));
    bench.grid(&["move", "--yes"]).exits(0);
    assert!(!holds(&bench, "m", "app"));
    assert_eq!(bench.read("m/current/services/shop/media/a'b"), "second");
    for lost in ["m", ".grid"] {
        std::fs::remove_dir_all(bench.path(lost)).unwrap();
    }
    bench
        .grid(&["restore", "--all", "backups", "--yes"])
        .exits(0);
    // The store of the backup predates the rename.
    assert_eq!(bench.read("m/current/services/app/media/a'b"), "first");
    bench.grid(&["move", "--yes"]).exits(0);
    assert_eq!(bench.read("m/current/services/shop/media/a'b"), "first");
}

#[test]
fn renamed_from_names_one_service_that_has_left() {
    for (keys, message) in [
        ("renamed_from = 'app'", "which is still declared"),
        (
            "renamed_from = 'old'\n[services.b]\nrenamed_from = ['old']",
            "app is renamed from old too",
        ),
        (
            "renamed_from = 'old'\nprovides.kind = 'postgresql'",
            "cannot carry the databases of a provider",
        ),
    ] {
        one_service(keys).grid(&["check"]).exits(3).prints(message);
    }
}
