//! Provokes each failure whose `next:` line has a command, and follows every alternative that the line offers.
//!
//! `GRID_TEST_CASE=TEXT` runs only the cases with TEXT in their name.

mod commands;
mod pushes;
mod restores;
mod servers;

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

use crate::support::{Bench, Seen, a_push_that_applies, all_current, go_on};

/// The files whose suggested commands must each be run by a case.
const HINT_SOURCES: [&str; 3] = [
    "src/cli",
    "src/delivery/error.rs",
    "src/delivery/protocol/hints",
];
/// The commands that `servers` or a bed runs.
const NEED_A_SERVER: [&str; 11] = [
    "backup --all",
    "hold",
    "hold --drain",
    "logs",
    "logs --process",
    "secret",
    "signals crd",
    "store compact",
    "store export",
    "store import",
    "trust",
];
/// Commands that notes or the help mention, or that a hint only asks to repeat or to run for its output.
const NOT_SUGGESTED: [&str; 9] = [
    "evidence report",
    "restart",
    "revoke",
    "rotate",
    "rotate --all",
    "rotate --ca",
    "signals --help",
    "store readmit",
    "try --signals",
];
/// Commands that report on an absent cluster or daemon here. They must be accepted, and then fail.
const REPORT_A_FAILURE: [&str; 3] = [
    "evidence --context",
    "site check --config",
    "signals get --certificate --key",
];
const PLACEHOLDERS: [(&str, &str); 7] = [
    ("NODE", "atlas"),
    ("SITE", "atlas"),
    ("SERVICE", "notice"),
    ("NAME", "shop"),
    ("DIR", "shop"),
    ("FILE", "file"),
    ("UNIT", "shop"),
];

struct Case {
    name: &'static str,
    /// Prepares the failure.
    arrange: fn() -> Bench,
    /// The commands that report it. The hints of each are followed from the state that it leaves.
    reported_by: &'static [&'static str],
    /// Does the manual part of the alternative whose text it gets.
    repair: fn(&Bench, &str),
}

/// Runs `line` with its placeholders filled in, and the file `input`, if there is one, as stdin.
fn run(bench: &Bench, line: &str) -> Seen {
    let fill = |word| {
        let found = PLACEHOLDERS.iter().find(|(name, _)| *name == word);
        found.map_or(word, |(_, value)| *value)
    };
    let words: Vec<&str> = line.split(' ').map(fill).collect();
    let mut command = bench.command(&words);
    if let Ok(input) = std::fs::File::open(bench.path("input")) {
        command.stdin(input);
    }
    bench.seen(command.output().unwrap(), &words)
}

fn after(bench: Bench, lines: &[&str]) -> Bench {
    for line in lines {
        run(&bench, line).exits(0);
    }
    bench
}

fn nothing(_: &Bench, _: &str) {}

fn edited(old: &str, new: &str) -> Bench {
    let bench = all_current();
    bench.edit(old, new);
    bench
}

/// The `grid` commands in backticks, without the program's name.
fn commands(text: &str) -> impl Iterator<Item = &str> {
    text.split("`grid ")
        .skip(1)
        .filter_map(|rest| Some(rest.split_once('`')?.0))
}

/// A command's name and flags.
fn shape(command: &str) -> String {
    let has_subcommand = [
        "evidence clear",
        "evidence report",
        "signals ",
        "site ",
        "store ",
    ];
    let names = 1 + usize::from(
        has_subcommand
            .iter()
            .any(|parent| command.starts_with(parent)),
    );
    let words = command.split_whitespace().enumerate();
    // `--file` stands where a hint's source has a variable.
    let is_flag = |word: &str| word.starts_with("--") && (names == 1 || word != "--file");
    let words = words.filter(|(at, word)| *at < names || is_flag(word));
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
    follow_on(&(case.arrange)(), case)
}

fn follow_on(bench: &Bench, case: &Case) -> (Vec<String>, Vec<String>) {
    let saved = bench.mesh.with_file_name("saved");
    let (mut shapes, mut failures) = (Vec::new(), Vec::new());
    let mut followed_here = BTreeSet::new();
    for reporter in case.reported_by {
        let report = run(bench, reporter);
        let alternatives = alternatives(&String::from_utf8_lossy(&report.bytes()));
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
            (case.repair)(bench, &alternative);
            for command in commands(&alternative) {
                shapes.push(shape(command));
                let followed = run(bench, &format!("--yes {command}"));
                let may_fail = REPORT_A_FAILURE.contains(&shape(command).as_str());
                // A push exits with 0 only if nothing is left behind, failed or halted.
                if followed.code() != 0 && (!may_fail || followed.code() == 2) {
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
    let code = code.join(" ");
    // Help texts are parsed by the tests of the documentation.
    let parts = code.split("#[command(").enumerate();
    let parts = parts.map(|(at, part)| match at {
        0 => part,
        _ => part.split_once(")]").unwrap().1,
    });
    // A command that starts with a variable repeats the one that was typed.
    let commands = parts
        .flat_map(commands)
        .filter(|command| !command.starts_with('{'));
    commands.map(shape).collect()
}

#[test]
fn every_suggested_command_is_accepted_and_makes_progress() {
    slow!();
    require!("journalctl");
    let only = &std::env::var("GRID_TEST_CASE").ok();
    let (shapes, failures): (Vec<_>, Vec<_>) = std::thread::scope(|scope| {
        let is_chosen =
            move |case: &&Case| only.as_ref().is_none_or(|name| case.name.contains(name));
        let cases = move || {
            pushes::CASES
                .iter()
                .chain(commands::CASES)
                .chain(restores::CASES)
                .filter(is_chosen)
        };
        let share = move |first| {
            cases()
                .skip(first)
                .step_by(4)
                .map(follow)
                .collect::<Vec<_>>()
        };
        let threads: Vec<_> = (0..4)
            .map(|first| scope.spawn(move || share(first)))
            .collect();
        threads
            .into_iter()
            .flat_map(|thread| thread.join().unwrap())
            .unzip()
    });
    let followed = [shapes.concat(), follow_while_locked()].concat();
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let suggested = HINT_SOURCES
        .iter()
        .flat_map(|path| suggested_shapes(&root.join(path)));
    let untried: BTreeSet<String> = suggested
        .filter(|shape| {
            !followed.contains(shape)
                && !NEED_A_SERVER
                    .iter()
                    .chain(&NOT_SUGGESTED)
                    .any(|other| other == shape)
        })
        .collect();
    let failures = failures.concat().join("\n");
    assert!(
        failures.is_empty() && (untried.is_empty() || only.is_some()),
        "{failures}\ncommands without a case: {untried:?}"
    );
}
