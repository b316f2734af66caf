//! A move or restore that is interrupted or fails ends with the service running, or says that it is down.

use std::process::{Child, Stdio};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};

use super::{SECOND_MACHINE, assert_data, on_two_machines, with_data, wrap, write};
use crate::support::findings::assert_data_warning;
use crate::support::{Bench, Seen, events, one_service, schema};

const MOVE: [&str; 4] = ["move", "app", "n", "--yes"];

/// Starts a command, and returns once it waits at the progress line that starts with `phase`.
fn stop_at(bench: &Bench, arguments: &[&str], phase: &str) -> Child {
    let mut command = bench.command(arguments);
    command
        .env("GRID_STOP_AT", phase)
        .env("GRID_STOP_FILE", bench.path("stopped"))
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let mut controller = command.spawn().unwrap();
    while !bench.path("stopped").exists() {
        assert!(controller.try_wait().unwrap().is_none());
        std::thread::sleep(Duration::from_millis(20));
    }
    controller
}

pub(super) fn kill_at(bench: &Bench, arguments: &[&str], phase: &str) {
    let mut controller = stop_at(bench, arguments, phase);
    controller.kill().unwrap();
    controller.wait().unwrap();
    std::fs::remove_file(bench.path("stopped")).unwrap();
}

fn interrupt_at(bench: &Bench, arguments: &[&str], phase: &str) -> Seen {
    let controller = stop_at(bench, arguments, phase);
    kill_process(Pid::from_child(&controller), Signal::INT).unwrap();
    std::fs::remove_file(bench.path("stopped")).unwrap();
    bench.seen(controller.wait_with_output().unwrap(), arguments)
}

#[track_caller]
fn assert_runs_on(bench: &Bench, root: &str, text: &str) {
    assert!(!bench.path(&format!("{root}/paused/app")).exists());
    assert_data(bench, root, text);
}

#[test]
fn an_interrupt_before_the_commit_undoes_a_move() {
    let bench = with_data("");
    let seen = interrupt_at(&bench, &MOVE, "verifying")
        .exits(130)
        .prints("interrupted; the data is as it was");
    let printed = seen
        .prints("the data has not moved: run `grid move app`")
        .all();
    for misleading in [
        "the move paused",
        "grid restore",
        "--accept-data",
        "grid push",
    ] {
        assert!(!printed.contains(misleading), "{printed}");
    }
    assert_runs_on(&bench, "m", "first");
    bench.grid(&["move", "--yes"]).exits(0);
    assert_runs_on(&bench, "n", "first");
}

#[test]
fn an_interrupt_after_the_commit_finishes_a_move() {
    let bench = with_data("");
    interrupt_at(&bench, &MOVE, "switching")
        .exits(130)
        .prints("the move paused app");
    assert_runs_on(&bench, "n", "first");
    bench.grid(&["status", "--probe", "--exit-code"]).exits(0);
}

#[test]
fn an_interrupted_restore_is_undone_or_finished() {
    let bench = with_data("");
    bench.grid(&["backup", "app", "app.age"]).exits(0);
    write(&bench, "m", "second");
    let restore = ["restore", "app", "app.age", "--yes"];
    interrupt_at(&bench, &restore, "copying var/my db").prints("the data is as it was");
    assert_runs_on(&bench, "m", "second");
    interrupt_at(&bench, &restore, "switching").exits(0);
    assert_runs_on(&bench, "m", "first");
}

#[test]
fn an_interrupt_at_a_prompt_exits_at_once() {
    require!("python3");
    let bench = with_data("");
    bench.grid(&["backup", "app", "app.age"]).exits(0);
    let arguments = ["restore", "app", "app.age"];
    let mut terminal = bench.around("python3");
    terminal
        .arg(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/terminal.py"))
        .args(["[y/N]", "\x03", "--", env!("CARGO_BIN_EXE_grid")])
        .args(arguments);
    bench
        .seen(terminal.output().unwrap(), &arguments)
        .prints("nothing was changed");
}

#[test]
fn a_push_brings_back_the_data_of_a_killed_move_that_was_reverted() {
    let bench = with_data("");
    kill_at(&bench, &MOVE, "retiring");
    bench.grid(&["assign", "app", "m"]).exits(0);
    bench
        .grid(&["push", "--behind", "--yes"])
        .exits(0)
        .prints("copying media/ of app to m");
    assert_runs_on(&bench, "m", "first");
    bench.grid(&["status", "--probe", "--exit-code"]).exits(0);
}

#[test]
fn a_transfer_that_ends_early_or_cannot_resume_is_a_warning_with_its_machine() {
    let mut bench = with_data("");
    let seen = interrupt_at(&bench, &[&MOVE[..], &["--json"]].concat(), "verifying").exits(130);
    assert_data_warning(events(&seen).last().unwrap(), "m", "interrupted");

    kill_at(&bench, &MOVE, "switching");
    wrap(&mut bench, "mv", "exit 1");
    let seen = bench.grid(&["push", "--behind", "--json"]).exits(4);
    assert_data_warning(events(&seen).last().unwrap(), "n", "failed to");
}

#[test]
fn the_previous_version_starts_if_the_new_one_fails_after_the_switch() {
    let bench = one_service(&format!(
        "persist = ['media/', 'var/my db']\nfiles = [{{ path = 'version', content = 'good' }}]\n\
         apply = ['true']\ncheck = ['grep', '-q', 'goo', 'version']\nlimits.check = '1s'\n{SECOND_MACHINE}"
    ));
    bench.grid(&["push", "--all"]).exits(0);
    write(&bench, "m", "first");
    bench.edit("'good'", "'good, but never sent'");
    interrupt_at(&bench, &MOVE, "verifying").exits(130);
    bench.edit("'good, but never sent'", "'bad'");
    bench
        .grid(&MOVE)
        .exits(4)
        .prints("its previous version starts on the moved data");
    assert_runs_on(&bench, "n", "first");
    assert_eq!(bench.read("n/current/services/app/version"), "good");
    bench.edit("'bad'", "'good again'");
    bench.grid(&["push", "--behind"]).exits(0);
    assert_eq!(bench.read("n/current/services/app/version"), "good again");
}

#[test]
fn a_service_that_cannot_start_after_the_switch_is_called_down() {
    slow!();
    let bench =
        with_data("check = ['sh', '-c', 'case $PWD in */n/*) exit 1; esac']\nlimits.check = '1s'");
    let seen = bench
        .grid(&MOVE)
        .exits(4)
        .prints("app has not resumed on n, and is down there until `grid push n` succeeds");
    for wrong in ["the move paused", "--accept-data", "previous version"] {
        assert!(!seen.all().contains(wrong), "{}", seen.all());
    }
}

#[test]
fn a_move_keeps_a_machine_whose_files_it_cannot_read() {
    let mut bench = one_service(&format!(
        "persist = ['media/', 'var/my db']\napply = ['true']\n{SECOND_MACHINE}"
    ));
    bench.grid(&["assign", "app", "m", "n"]).exits(0);
    bench.grid(&["push", "--all"]).exits(0);
    bench.file("n/current/services/app/media/only-here", "kept");
    let broken = bench.path("broken");
    let script = format!(
        "case $PWD in */n/data/*) [ ! -e {} ] || exit 1; esac; exec $real \"$@\"",
        broken.display()
    );
    wrap(&mut bench, "sha256sum", &script);
    bench.file("broken", "");
    let seen = bench
        .grid(&["move", "app", "m", "--yes", "--json"])
        .exits(4);
    let report = events(&seen).pop().unwrap();
    assert_data_warning(&report, "n", "failed to list");
    let problem = &report["problems"][0];
    assert!(
        problem["cause"]
            .as_str()
            .unwrap()
            .contains("failed to list"),
        "{problem}"
    );
    assert!(bench.path("n/current/services/app").exists());
    std::fs::remove_file(broken).unwrap();
    bench.grid(&["move", "--yes"]).exits(0);
    assert_eq!(bench.read("m/current/services/app/media/only-here"), "kept");
}

#[test]
fn progress_is_json_events_or_plain_lines_that_quiet_hides() {
    slow!();
    let bench = with_data("");
    let seen = bench.grid(&[&MOVE[..], &["--json"]].concat()).exits(0);
    let (transfers, others): (Vec<_>, Vec<_>) = events(&seen)
        .into_iter()
        .partition(|event| event["event"] == "transfer" || event["event"] == "resumed");
    schema::hold("transfer", &transfers);
    schema::hold("push", &others);
    let phases: Vec<_> = transfers
        .iter()
        .filter_map(|event| event["phase"].as_str())
        .collect();
    assert_eq!(
        phases,
        [
            "pause", "pause", "copy", "copy", "verify", "switch", "retire"
        ]
    );
    assert_eq!(transfers.last().unwrap()["services"][0], "app");

    let seen = bench.grid(&["move", "app", "m", "--yes"]).exits(0);
    assert!(seen.stderr().contains("\ncopying media/ of app to m"));
    let seen = bench.grid(&[&MOVE[..], &["--quiet"]].concat()).exits(0);
    assert!(!seen.all().contains("copying"), "{}", seen.all());
}

#[test]
fn a_restore_can_wait_for_the_lock() {
    slow!();
    let bench = on_two_machines();
    bench.grid(&["backup", "app", "app.age"]).exits(0);
    write(&bench, "m", "second");
    let mut backup = stop_at(
        &bench,
        &["backup", "app", "b.age", "--stop", "--yes", "--node=n"],
        "shutting",
    );
    let restore = ["restore", "app", "app.age", "--yes"];
    bench.grid(&restore).exits(7);
    let mut waiting = bench.command(&[&restore[..], &["--wait"]].concat());
    let waiting = waiting
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    std::fs::remove_file(bench.path("stopped")).unwrap();
    assert!(backup.wait().unwrap().success());
    bench
        .seen(waiting.wait_with_output().unwrap(), &restore)
        .exits(0);
    assert_data(&bench, "m", "first");
}
