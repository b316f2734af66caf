//! The lines that a failed step shows and stores. `tests/fixtures/failures` has the output of real programs.

use std::fs;
use std::path::Path;

use grid::testing::delivery::{MAX_OUTPUT_LINES, Progress};
use grid::testing::store::{Touch, Touched};

use crate::support::delivery::{Bed, Shell, service};

const GAP: &str = "[lines omitted]";

fn stored(lines: &[String]) -> Vec<String> {
    Touched::new(Touch::Applied).printed(lines).output
}

/// The names of the samples whose excerpt lacks the cause.
fn misses(half: &str) -> Vec<String> {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/failures");
    let files: Vec<_> = fs::read_dir(directory.join(half)).unwrap().collect();
    assert_eq!(files.len(), 20);
    let mut misses = Vec::new();
    for file in files {
        let file = file.unwrap();
        let text = fs::read_to_string(file.path()).unwrap().replace('\t', " ");
        let (cause, output) = text.split_once('\n').unwrap();
        let lines = output.lines().filter(|line| !line.is_empty());
        let lines: Vec<_> = lines.map(str::to_owned).collect();
        let shown = stored(&lines);
        assert!(shown.len() <= MAX_OUTPUT_LINES, "{shown:#?}");
        assert_eq!(shown.last(), lines.last());
        assert_eq!(shown.iter().any(|shown| shown == GAP), shown != lines);
        if !shown.iter().any(|line| line.contains(cause)) {
            misses.push(file.file_name().into_string().unwrap());
        }
    }
    misses
}

#[test]
fn every_development_sample_shows_its_cause() {
    assert_eq!(misses("development"), [""; 0]);
}

#[test]
fn at_least_18_held_out_samples_show_their_cause() {
    let misses = misses("held-out");
    println!("misses: {misses:?}");
    assert!(misses.len() <= 2, "{misses:?}");
}

/// The lines that a `test` shows after it has printed `output` and failed.
fn shown_by_test(output: &str) -> Vec<String> {
    let test = service("app")
        .file("output", output)
        .command("test", "cat output; exit 1");
    let shown = Bed::new(Shell::Dash).refused(&[test]).output;
    assert!(shown.len() <= MAX_OUTPUT_LINES, "{shown:#?}");
    assert_eq!(stored(&shown), shown);
    shown
}

/// The output is that of Jest 29, with a passing test that logs three errors.
#[test]
fn a_failed_test_keeps_its_last_20_lines() {
    let jest = include_str!("../fixtures/failures/jest.txt");
    let logged = ["Key", "Type", "Value", "Index"]
        .map(|kind| format!("{kind}Error: expected\n{}", "  frame\n".repeat(9)));
    let summary: String = (1..=20).map(|number| format!("value {number}\n")).collect();
    for output in [jest, &(logged.concat() + &summary)] {
        let lines = output.lines().filter(|line| !line.is_empty());
        let shown = shown_by_test(output);
        assert!(
            shown.iter().rev().take(20).eq(lines.rev().take(20)),
            "{shown:#?}"
        );
    }
    let shown = shown_by_test(jest).join("\n");
    for text in ["✕ totals include tax", "Expected: 119", "Received: 100"] {
        assert!(shown.contains(text), "{shown}");
    }
}

#[test]
fn a_failed_test_keeps_a_cause_before_its_last_lines() {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/failures");
    let mut lost = Vec::new();
    for half in ["development", "held-out"] {
        let known_misses = misses(half);
        for file in fs::read_dir(directory.join(half)).unwrap() {
            let file = file.unwrap();
            let name = file.file_name().into_string().unwrap();
            let text = fs::read_to_string(file.path()).unwrap().replace('\t', " ");
            let (cause, output) = text.split_once('\n').unwrap();
            if !known_misses.contains(&name)
                && !shown_by_test(output)
                    .iter()
                    .any(|line| line.contains(cause))
            {
                lost.push(name);
            }
        }
    }
    // Its cause is the third of four errors, and five lines have room for two.
    assert_eq!(lost, ["aggregate-js.txt"]);
}

/// The progress exceeds the part of the output that the receiver forwards as it comes.
#[test]
fn an_error_between_long_progress_and_a_long_trace_is_shown_and_stored() {
    let script = "seq -f 'applied migration %g' 3000; echo 'ERROR: column email exists'; \
                  seq -f '    at frame (file:%g)' 200; exit 1";
    let mut bed = Bed::new(Shell::Dash);
    let (failure, _) = bed.rolled_back(&[service("app").command("apply", script)]);
    let shown = &failure.output;
    assert!(shown.len() <= MAX_OUTPUT_LINES, "{shown:#?}");
    let error = shown
        .iter()
        .position(|shown| shown.starts_with("ERROR: column"));
    let (before, after) = shown.split_at(error.unwrap());
    assert_eq!(before, [GAP, "applied migration 3000"]);
    assert_eq!(after[1], "    at frame (file:1)");
    assert!(after.iter().any(|line| line == GAP), "{shown:#?}");
    assert_eq!(after.last().unwrap(), "    at frame (file:200)");
    assert_eq!(&stored(shown), shown);
    let is_frame = |progress: &&Progress| matches!(progress, Progress::Output { line, .. } if line.contains("frame"));
    assert_eq!(bed.progress.iter().filter(is_frame).count(), 200);
}

#[test]
fn a_failed_rollback_leaves_room_for_the_first_error() {
    let mut bed = Bed::new(Shell::Dash);
    let broken = bed.state().join("broken").display().to_string();
    let trace = "seq -f '  frame %g' 60; exit 1";
    let old = format!("[ -e '{broken}' ] || exit 0; echo 'IOError: old'; {trace}");
    bed.applied(&[service("app").command("apply", old)]);
    let new = format!(": >'{broken}'; echo 'KeyError: new'; {trace}");
    let (failure, _) = bed.rolled_back(&[service("app").command("apply", new)]);
    assert!(failure.output.len() <= MAX_OUTPUT_LINES, "{failure:#?}");
    let marks = failure.output.iter().filter(|line| line.contains(':'));
    assert!(
        marks.eq(["KeyError: new", "[rollback output:]", "IOError: old"]),
        "{failure:#?}"
    );
}

#[test]
fn noisy_commands_that_succeed_cost_no_note() {
    let mut bed = Bed::new(Shell::Dash);
    let (noise, note) = ("seq -f %0400g 300", "echo 'grid-note: warning: look'");
    let names = ["a", "b", "c", "d", "e", "f", "g", "h", "i", "j", "k", "l"];
    let mut all: Vec<_> = names
        .map(|name| service(name).command("apply", noise))
        .into_iter()
        .collect();
    all[9] = service("j").command("apply", format!("{note}; {noise}"));
    // The budget of the send has ended by then.
    all.push(service("z").command("apply", format!("{note}; echo done")));
    bed.applied(&all);
    let lines: Vec<_> = bed
        .progress
        .iter()
        .filter_map(|progress| match progress {
            Progress::Output { service, line } if !line.starts_with(['0', '[']) => {
                Some(format!("{service} {line}"))
            }
            _ => None,
        })
        .collect();
    let notes = ["j", "z"].map(|name| format!("{name} grid-note: warning: look"));
    assert_eq!(lines, notes);
}
