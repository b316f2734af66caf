//! Provokes each failure whose `next:` line has a command, and follows every alternative that the line offers.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

use crate::support::{
    Bench, a_push_that_applies, all_current, go_on, kill_a_push_of_cygnus, one_service,
    with_billing,
};

/// The files whose suggested commands must each be run by a case.
const HINT_SOURCES: [&str; 3] = [
    "src/cli/hints",
    "src/cli/commands/status/hints.rs",
    "src/cli/output/rollouts.rs",
];
/// Commands that need a server, and are run by its tests: etcd's quota and an SSH host key.
const NEED_A_SERVER: [&str; 2] = ["store", "trust"];

struct Case {
    name: &'static str,
    /// Prepares the failure.
    arrange: fn() -> Bench,
    /// The commands that report it. The hints of each are followed from the state that it leaves.
    reported_by: &'static [&'static str],
    /// Does the manual part of the alternative whose text it gets.
    repair: fn(&Bench, &str),
}

const PUSH_AND_STATUS: &[&str] = &["push --all", "status"];

fn run(bench: &Bench, line: &str) -> crate::support::Seen {
    bench.grid(&line.split(' ').collect::<Vec<_>>())
}

fn after(bench: Bench, lines: &[&str]) -> Bench {
    for line in lines {
        run(&bench, line).exits(0);
    }
    bench
}

/// Two machines with a service whose `command` fails while the file `broken` exists and its version is 2.
fn failing(command: &str, more: &str, is_deployed: bool) -> Bench {
    let bench = one_service(&format!(
        "{more}\nfiles = [{{ path = 'v', content = '1' }}]\nCOMMAND\n[nodes.n]\ncourier = 'local'\nroot = 'n'"
    ));
    bench.edit("node = \"m\"", "nodes = ['m', 'n']");
    let script = format!(
        "! test -e {} || grep -q 1 {{release}}/v",
        bench.path("broken").display()
    );
    bench.edit("COMMAND", &format!("{command} = ['sh', '-c', '{script}']"));
    let bench = after(bench, if is_deployed { &["push --all"] } else { &[] });
    bench.edit("content = '1'", "content = '2'");
    bench.file("broken", "");
    bench
}

fn mend(bench: &Bench, alternative: &str) {
    if !alternative.contains("grid rollback") {
        std::fs::remove_file(bench.path("broken")).unwrap();
    }
}

fn nothing(_: &Bench, _: &str) {}

fn edited(old: &str, new: &str) -> Bench {
    let bench = all_current();
    bench.edit(old, new);
    bench
}

fn without(path: &str) -> Bench {
    let bench = all_current();
    std::fs::remove_dir_all(bench.path(path)).unwrap();
    bench
}

/// Takes a held machine out of the declaration where the alternative is to forget it.
fn retire_borealis(bench: &Bench, alternative: &str) {
    if alternative.contains("remove it from mesh.toml") {
        let text = bench.read("mesh.toml");
        let (before, rest) = text.split_once("[nodes.borealis]").unwrap();
        let rest = &rest[rest.find("[nodes.cygnus]").unwrap()..];
        bench.file(
            "mesh.toml",
            &format!("{before}{rest}").replace("node = \"borealis\"\n", ""),
        );
    }
}

const WAVES: &str = "rollout = { waves = [1] }";
const CYGNUS: &str = "[nodes.cygnus]\nroot = \"machines/cygnus/grid\"\n";

#[rustfmt::skip]
const CASES: &[Case] = &[
    Case { name: "first rollout fails its test", arrange: || failing("test", WAVES, false), reported_by: &["push --all", "status", "push --behind", "status"], repair: mend },
    Case { name: "first rollout fails its check", arrange: || failing("check", WAVES, false), reported_by: PUSH_AND_STATUS, repair: mend },
    Case { name: "later rollout fails its check", arrange: || failing("check", WAVES, true), reported_by: &["push --all", "status", "push --behind"], repair: mend },
    Case { name: "first migration fails", arrange: || failing("migrate", "", false), reported_by: PUSH_AND_STATUS, repair: mend },
    Case { name: "later migration fails", arrange: || failing("migrate", "", true), reported_by: PUSH_AND_STATUS, repair: mend },
    Case { name: "test fails", arrange: || failing("test", "", false), reported_by: &["push --all --json", "status"], repair: mend },
    Case { name: "apply fails", arrange: || failing("apply", "", true), reported_by: &["push --all", "status", "push n"], repair: mend },
    Case {
        name: "check fails on a current machine",
        arrange: || {
            let bench = failing("check", "", false);
            mend(&bench, "");
            let bench = after(bench, &["push --all"]);
            bench.file("broken", "");
            bench
        },
        reported_by: PUSH_AND_STATUS,
        repair: mend,
    },
    Case {
        name: "a template fails",
        arrange: || {
            let bench = edited("source = \"notice.txt\"", "template = \"notice.txt\"");
            bench.file("notice.txt", "{{ typo }}");
            bench
        },
        reported_by: PUSH_AND_STATUS,
        repair: |bench, _| bench.file("notice.txt", "fixed"),
    },
    Case { name: "rounds run out", arrange: with_billing, reported_by: &["push borealis --max-rounds 0", "status"], repair: nothing },
    Case {
        name: "a push was killed",
        arrange: || {
            let bench = all_current();
            kill_a_push_of_cygnus(&bench);
            bench
        },
        reported_by: &["status"],
        repair: nothing,
    },
    Case { name: "a provider is unassigned", arrange: || after(with_billing(), &["unassign accounts"]), reported_by: &["push --all"], repair: nothing },
    Case { name: "an unassigned provider is in use", arrange: || after(all_current(), &["unassign accounts --yes"]), reported_by: &["status"], repair: nothing },
    Case { name: "an account is revoked", arrange: || after(all_current(), &["revoke accounts/billing --yes"]), reported_by: PUSH_AND_STATUS, repair: nothing },
    Case { name: "a hold keeps an old secret", arrange: || after(all_current(), &["hold borealis repair", "rotate --all"]), reported_by: &["push borealis", "status"], repair: retire_borealis },
    Case { name: "a hold blocks a move", arrange: || after(all_current(), &["hold cygnus repair", "unassign notice", "assign notice atlas"]), reported_by: &["push --behind"], repair: nothing },
    Case { name: "the store is lost", arrange: || without(".grid"), reported_by: &["push cygnus", "status"], repair: nothing },
    Case { name: "a machine is emptied", arrange: || without("machines/cygnus"), reported_by: &["status --probe"], repair: nothing },
    Case {
        name: "the store is an old copy",
        arrange: || {
            let bench = all_current();
            bench.copy(".grid", "old");
            bench.file("notice.txt", "newer");
            let bench = after(bench, &["push cygnus"]);
            bench.copy("old", ".grid");
            bench
        },
        reported_by: &["push cygnus", "status"],
        repair: nothing,
    },
    Case {
        name: "a file has drifted",
        arrange: || {
            let bench = all_current();
            bench.file("machines/cygnus/grid/current/services/notice/notice.txt", "edited");
            bench
        },
        reported_by: &["status --probe"],
        repair: nothing,
    },
    Case {
        name: "a file was set aside",
        arrange: || {
            let bench = all_current();
            bench.file("machines/cygnus/grid/current/services/notice/upload", "data");
            bench.file("notice.txt", "newer");
            after(bench, &["push cygnus"])
        },
        reported_by: &["status --probe"],
        repair: nothing,
    },
    Case {
        name: "a machine is renamed",
        arrange: || {
            let bench = edited("[nodes.cygnus]", "[nodes.draco]");
            bench.edit("node = \"cygnus\"", "node = \"draco\"");
            bench
        },
        reported_by: &["status", "push draco"],
        repair: nothing,
    },
    Case {
        name: "a machine is undeclared",
        arrange: || {
            let bench = edited(CYGNUS, "");
            bench.edit("node = \"cygnus\"\n", "");
            bench
        },
        reported_by: PUSH_AND_STATUS,
        repair: nothing,
    },
    Case { name: "a root has moved", arrange: || edited("machines/cygnus/grid", "machines/other/grid"), reported_by: &["status", "push cygnus", "status"], repair: nothing },
    Case { name: "a history entry is missing", arrange: all_current, reported_by: &["history 99"], repair: nothing },
    Case {
        name: "the identity is missing",
        arrange: || {
            let bench = with_billing();
            std::fs::remove_dir_all(bench.path("../config/grid")).unwrap();
            bench
        },
        reported_by: &["push --all"],
        repair: nothing,
    },
];

/// The `grid` commands in backticks, without the program's name.
fn commands(text: &str) -> impl Iterator<Item = &str> {
    text.split("`grid ")
        .skip(1)
        .filter_map(|rest| Some(rest.split_once('`')?.0))
}

/// A command's name and flags.
fn shape(command: &str) -> String {
    let words = command.split_whitespace().enumerate();
    let words = words.filter(|(at, word)| *at == 0 || word.starts_with("--"));
    words.map(|(_, word)| word).collect::<Vec<_>>().join(" ")
}

fn alternatives(stderr: &str) -> Vec<String> {
    let hints = stderr
        .lines()
        .filter_map(|line| line.strip_prefix("next: "));
    let parts = hints
        .flat_map(|hint| hint.split("; "))
        .flat_map(|part| part.split(". "));
    parts
        .filter(|part| part.contains("`grid "))
        .map(str::to_owned)
        .collect()
}

fn copy(from: &Path, to: &Path) {
    let _ = std::fs::remove_dir_all(to);
    assert!(
        Command::new("cp")
            .arg("-a")
            .args([from, to])
            .status()
            .unwrap()
            .success()
    );
}

/// Follows every alternative from the same state. Returns the shapes of the commands that ran, and the failures.
fn follow(case: &Case) -> (Vec<String>, Vec<String>) {
    let bench = (case.arrange)();
    let saved = bench.mesh.with_file_name("saved");
    let (mut shapes, mut failures) = (Vec::new(), Vec::new());
    let mut followed_here = BTreeSet::new();
    for reporter in case.reported_by {
        let report = run(&bench, reporter);
        let alternatives = alternatives(&report.stderr());
        if alternatives.is_empty() {
            failures.push(format!(
                "{}: no command is suggested\n{}",
                case.name,
                report.all()
            ));
        }
        // `status` changes nothing, so commands that it repeats were already followed from this state.
        if !reporter.starts_with("status") {
            followed_here.clear();
        }
        let is_new =
            |text: &String| followed_here.insert(commands(text).collect::<Vec<_>>().join(";"));
        copy(&bench.mesh, &saved);
        for alternative in alternatives.into_iter().filter(is_new) {
            (case.repair)(&bench, &alternative);
            for command in commands(&alternative) {
                shapes.push(shape(command));
                let followed = run(
                    &bench,
                    &format!("{} --yes", command.replace("NODE", "atlas")),
                );
                // A push exits with 0 only if nothing is left behind, failed or halted.
                if followed.code() != 0 {
                    failures.push(format!(
                        "{}:\n{}{}",
                        case.name,
                        report.all(),
                        followed.all()
                    ));
                }
            }
            copy(&saved, &bench.mesh);
        }
    }
    (shapes, failures)
}

/// A lock cannot be copied, so its hints are followed here.
fn follow_while_locked() -> Vec<String> {
    let bench = all_current();
    let mut push = a_push_that_applies(&bench);
    let hints = run(&bench, "push --all").exits(7).stderr() + &run(&bench, "status").stderr();
    go_on(&bench);
    push.wait().unwrap();
    let hints = alternatives(&hints).join("; ");
    let follow = |command| {
        run(&bench, command).exits(0);
        shape(command)
    };
    commands(&hints).map(follow).collect()
}

fn suggested_shapes(path: &Path) -> BTreeSet<String> {
    if path.is_dir() {
        let entries = std::fs::read_dir(path).unwrap();
        return entries
            .flat_map(|entry| suggested_shapes(&entry.unwrap().path()))
            .collect();
    }
    let text = std::fs::read_to_string(path).unwrap();
    let code = text.split("#[cfg(test)]").next().unwrap().lines();
    let code: Vec<&str> = code
        .filter(|line| !line.trim_start().starts_with("//"))
        .collect();
    // Usage errors quote the command that was mistyped.
    match path.ends_with("usage.rs") {
        true => BTreeSet::new(),
        false => commands(&code.join(" ")).map(shape).collect(),
    }
}

#[test]
fn every_suggested_command_is_accepted_and_makes_progress() {
    let (shapes, failures): (Vec<_>, Vec<_>) = std::thread::scope(|scope| {
        let chunks = CASES.chunks(CASES.len().div_ceil(4));
        let threads: Vec<_> = chunks
            .map(|cases| scope.spawn(|| cases.iter().map(follow).collect::<Vec<_>>()))
            .collect();
        threads
            .into_iter()
            .flat_map(|thread| thread.join().unwrap())
            .unzip()
    });
    let failures = failures.concat();
    assert!(failures.is_empty(), "{}", failures.join("\n"));
    let followed = [shapes.concat(), follow_while_locked()].concat();
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let suggested = HINT_SOURCES
        .iter()
        .flat_map(|path| suggested_shapes(&root.join(path)));
    let untried: BTreeSet<String> = suggested
        .filter(|it| !followed.contains(it) && !NEED_A_SERVER.contains(&it.as_str()))
        .collect();
    assert!(untried.is_empty(), "add a case for {untried:?}");
}
