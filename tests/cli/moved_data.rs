//! The warning that persistent data stays behind when a service moves, and the question before the pause of a move.

use crate::support::{Bench, one_service};

const SECOND_MACHINE: &str = "[nodes.n]\ncourier = 'local'\nroot = 'n'";

fn deployed(keys: &str) -> Bench {
    let bench = one_service(&format!("apply = ['true']\n{keys}\n{SECOND_MACHINE}"));
    assert_no_warning(&bench, &["push", "--all"]);
    bench
}

fn assert_no_warning(bench: &Bench, arguments: &[&str]) {
    let output = bench.grid(arguments).exits(0).all();
    assert!(!output.contains("stays behind"), "{output}");
}

#[test]
fn moving_a_service_warns_until_it_has_moved() {
    let bench = deployed("persist = ['media/', 'db.sqlite3']");
    let warning = "the persistent data of app (db.sqlite3, media/) stays behind on m; `grid move app` carries the data to n\n";
    for arguments in [
        &["assign", "app", "n"][..],
        &["plan"],
        &["plan", "--json"],
        &["push", "--behind", "--dry-run"],
        &["push", "--behind", "--quiet"],
    ] {
        bench.grid(arguments).exits(0).prints(warning);
    }
    assert_no_warning(&bench, &["push", "--all"]);
    bench
        .grid(&["unassign", "app"])
        .exits(0)
        .prints("stays behind on n\n");
}

#[test]
fn adding_a_machine_or_moving_a_service_without_data_does_not_warn() {
    let bench = deployed("persist = ['media/']");
    assert_no_warning(&bench, &["assign", "app", "m", "n"]);
    assert_no_warning(&bench, &["push", "--behind"]);
    let bench = deployed("");
    assert_no_warning(&bench, &["assign", "app", "n"]);
    assert_no_warning(&bench, &["push", "--behind"]);
}

#[test]
fn changing_a_root_or_replacing_a_machine_warns() {
    let bench = deployed("persist = ['media/']");
    bench.edit("root = \"m\"", "root = \"elsewhere\"");
    bench
        .grid(&["plan"])
        .prints("stays behind on m (at ")
        .prints("/mesh/m); `grid move app` carries the data to m");
    bench.edit("[nodes.m]", "[nodes.fresh]");
    bench.edit("node = \"m\"", "node = \"fresh\"");
    bench
        .grid(&["plan"])
        .prints("/mesh/m); `grid move app` carries the data to fresh");
}

#[test]
fn a_new_address_of_the_same_host_leaves_nothing_behind() {
    let bench = deployed("persist = ['media/']");
    bench.file("m/current/services/app/media/a", "upload");
    bench.edit("root = \"m\"", "root = 'm'\naddress = '127.0.0.9'");
    assert_no_warning(&bench, &["plan"]);
    assert_no_warning(&bench, &["push", "--all"]);
    let status = bench.grid(&["status", "--exit-code"]).exits(0).all();
    assert!(!status.contains("behind"), "{status}");
    for code in [0, 2] {
        bench
            .grid(&["forget", "m", "--left-behind", "--yes"])
            .exits(code);
    }
}

#[test]
fn a_provider_that_grid_cannot_copy_names_what_stays_behind() {
    let bench = one_service(&format!(
        "provides = {{ kind = 'custom', port = 1, template = 'list', load = ['true'], check = ['true'] }}\n{SECOND_MACHINE}"
    ));
    bench.file("list", "");
    assert_no_warning(&bench, &["push", "--all"]);
    bench
        .grid(&["assign", "app", "n"])
        .exits(0)
        .prints("any data of app stays behind on m; grid does not copy it to n");
}

#[test]
fn the_plan_shows_the_wait_for_data_and_fails_only_once_a_push_has_confirmed_it() {
    let bench = deployed("persist = ['media/']");
    bench.file("m/current/services/app/media/a", "upload");
    bench.grid(&["assign", "app", "n"]).exits(0);
    for arguments in [&["plan"][..], &["push", "--behind", "--dry-run"]] {
        let output = bench
            .grid(arguments)
            .exits(0)
            .prints("assuming that the persistent data of app exists on m")
            .prints("app waits for its data")
            .all();
        assert!(output.contains("0 machines to send"), "{output}");
    }
    let problems = |arguments: &[&str], code| {
        let output = bench.grid(arguments).exits(code).stdout();
        let documents =
            serde_json::Deserializer::from_str(&output).into_iter::<serde_json::Value>();
        documents.last().unwrap().unwrap()["problems"].clone()
    };
    assert_eq!(problems(&["plan", "--json"], 0)[0]["assumed"], true);
    let pushed = problems(&["push", "--behind", "--json"], 4);
    assert_eq!(pushed[0]["kind"], "data");
    assert_eq!(problems(&["plan", "--json"], 4), pushed);
    assert_eq!(problems(&["status", "--json"], 0), pushed);
    assert_eq!(problems(&["status", "--json", "--exit-code"], 6), pushed);
}

#[test]
fn a_move_at_a_terminal_asks_to_stop_the_writers_after_the_build() {
    require!("python3");
    let bench = deployed("persist = ['media/']\nbuild = ['true']");
    bench.file("m/current/services/app/media/upload", "kept");
    bench
        .grid(&["move", "app", "n"])
        .exits(2)
        .prints("pass --yes");
    for (keys, is_moved) in [("n\n", false), ("\x03", false), ("y\n", true)] {
        let mut python = bench.around("python3");
        python
            .arg(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/terminal.py"))
            .args(["[y/N]", keys, "--", env!("CARGO_BIN_EXE_grid")])
            .args(["move", "app", "n"]);
        let output = python.output().unwrap();
        let shown = String::from_utf8_lossy(&output.stdout);
        let (before, after) = shown.split_once("[y/N]").expect(&shown);
        assert!(before.contains("preparing app on n"), "{shown}");
        assert_eq!(after.contains("shutting the writers"), is_moved, "{shown}");
        assert_eq!(after.contains("was not moved"), !is_moved, "{shown}");
        assert_eq!(output.status.success(), is_moved, "{shown}");
    }
    assert_eq!(bench.read("n/current/services/app/media/upload"), "kept");
}
