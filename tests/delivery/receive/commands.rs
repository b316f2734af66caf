//! Service commands: timeouts, output limits and background processes.

use std::fs;
use std::path::Path;

use grid::testing::delivery::{Outcome, Progress, StepKind};

use crate::support::delivery::{Bed, Shell, failure, name, service};
use crate::under_every_shell;

under_every_shell!(
    hanging_command_is_killed_at_timeout,
    output_is_limited_and_sanitized,
    failure_reason_survives_output_flood_in_every_step,
    long_output_keeps_first_and_last_lines,
    long_line_is_truncated_and_next_line_is_kept,
    long_line_does_not_suppress_output_of_other_commands,
    failure_output_is_shown_after_noisy_commands,
    retried_check_shows_output_of_last_attempt,
    partial_writes_are_joined_into_lines,
    background_daemon_does_not_block_send,
    receiver_leaves_no_process_running,
    check_is_retried_until_it_passes,
    exit_codes_124_137_and_143_are_not_reported_as_timeout,
);

fn hanging_command_is_killed_at_timeout(shell: Shell) {
    let mut bed = Bed::new(shell);
    let hangs = service("app")
        .command("test", "echo waiting; exec sleep 600")
        .limit(1);
    let failure = bed.refused(&[hangs]);
    assert_eq!(failure.step.kind, StepKind::Test);
    assert_eq!(failure.cause, "timed out after 1 s");
    assert!(failure.is_out_of_time());
    assert_eq!(failure.output, ["waiting"]);
    // Each step ends alike, and what is there comes back.
    for (step, expected) in [
        ("load", StepKind::Load),
        ("verify", StepKind::Check),
        ("apply", StepKind::Apply),
        ("check", StepKind::Check),
    ] {
        let hangs = service("broker")
            .grants(&["app"], &bed)
            .without(step)
            .command(step, "echo waiting; exec sleep 600")
            .limit(1);
        let (failure, _) = bed.rolled_back(&[hangs]);
        assert_eq!(failure.step.kind, expected, "{step}");
        assert!(failure.cause.contains("after 1 s"), "{step}: {failure:?}");
        assert_eq!(
            failure.output.last().map(String::as_str),
            Some("waiting"),
            "{step}"
        );
        assert!(!bed.current().exists(), "{step}");
    }
}

fn output_is_limited_and_sanitized(shell: Shell) {
    let mut bed = Bed::new(shell);
    let noisy = service("app")
        .command(
            "apply",
            "printf 'a\\033[31mred\\377\\n'; echo 'end applied'; yes 'a long line of output' | head -c 5000000; yes | tr -d '\\n' | head -c 5000000",
        );
    bed.applied(&[noisy]);
    let lines: Vec<&String> = bed
        .progress
        .iter()
        .filter_map(|p| match p {
            Progress::Output { line, .. } => Some(line),
            _ => None,
        })
        .collect();
    assert!(lines[0].starts_with("a\u{fffd}[31mred"), "{:?}", lines[0]);
    assert_eq!(lines[1], "end applied");
    assert!(lines.iter().all(|line| !line.contains('\u{1b}')));
    assert!(lines.iter().map(|line| line.len()).sum::<usize>() < 70_000);
    assert!(lines.last().unwrap().contains("output truncated"));
}

fn failure_reason_survives_output_flood_in_every_step(shell: Shell) {
    slow!();
    let mut bed = Bed::new(shell);
    let floods = "printf 'a\\033[31mred\\377\\n'; yes 'a long line of output' | head -c 500000; \
        echo; printf 'the \\033]0;reason\\377\\n'; exit 3";
    // Two of them are tried again until their time is up, which may end the last try before its reason.
    for (step, expected, limit) in [
        ("test", StepKind::Test, 60),
        ("load", StepKind::Load, 60),
        ("verify", StepKind::Check, 5),
        ("apply", StepKind::Apply, 60),
        ("check", StepKind::Check, 5),
    ] {
        let broker = service("broker")
            .grants(&["app"], &bed)
            .without(step)
            .command(step, floods)
            .limit(limit);
        let outcome = bed.send(&[broker]);
        let (failed, _, cause) = failure(&outcome);
        assert_eq!(failed, expected, "{step}: {cause}");
        let (Outcome::Refused(failure) | Outcome::RolledBack { failure, .. }) = outcome else {
            panic!("{step}: {outcome:?}");
        };
        let shown: Vec<&String> = bed
            .progress
            .iter()
            .filter_map(|p| match p {
                Progress::Output { line, .. } => Some(line),
                _ => None,
            })
            .collect();
        let reason = "the \u{fffd}]0;reason\u{fffd}";
        match expected {
            StepKind::Check => assert!(shown.iter().any(|line| *line == reason), "{step}"),
            _ => assert_eq!(failure.output.last().unwrap(), reason, "{step}"),
        }
        assert!(shown.iter().all(|line| !line.contains('\u{1b}')), "{step}");
        let bytes: usize = shown.iter().map(|line| line.len()).sum();
        assert!(bytes < 200_000, "{step}: {bytes}");
    }
}

fn long_output_keeps_first_and_last_lines(shell: Shell) {
    let mut bed = Bed::new(shell);
    let fails = service("app").command(
        "apply",
        "n=0; while [ $n -lt 12000 ]; do n=$((n + 1)); echo \"line $n of many\"; done; echo the reason; exit 3",
    );
    let (failure, _) = bed.rolled_back(&[fails]);
    assert_eq!(failure.cause, "command exited with 3");
    assert_eq!(failure.output.last().unwrap(), "the reason");
    let shown: Vec<&str> = bed
        .progress
        .iter()
        .filter_map(|p| match p {
            Progress::Output { line, .. } => Some(line.as_str()),
            _ => None,
        })
        .collect();
    assert_eq!(shown[0], "line 1 of many");
    // What is left out is left out in one place, and said.
    let gap = shown.iter().position(|line| line.contains("lines omitted"));
    let (first, last) = shown.split_at(gap.unwrap());
    assert_eq!(last.len(), 301);
    let lines = |from: usize, n: usize| (from..from + n).map(|n| format!("line {n} of many"));
    assert!(lines(1, first.len()).eq(first.iter().copied()));
    assert!(lines(11702, 299).eq(last[1..300].iter().copied()));
}

/// A line of so many bytes, as a command prints it.
fn line_of(bytes: usize) -> String {
    format!("yes | tr -d '\\n' | head -c {bytes}; echo")
}

fn long_line_is_truncated_and_next_line_is_kept(shell: Shell) {
    let mut bed = Bed::new(shell);
    let fails = service("app").command(
        "apply",
        format!(
            "echo first; {}; echo the reason; exit 3",
            line_of(2_000_000)
        ),
    );
    let (failure, _) = bed.rolled_back(&[fails]);
    assert_eq!(failure.cause, "command exited with 3");
    assert_eq!(
        failure.output,
        ["first", &"y".repeat(500), "the reason"].map(String::from)
    );
}

fn long_line_does_not_suppress_output_of_other_commands(shell: Shell) {
    slow!();
    let mut bed = Bed::new(shell);
    let noisy = service("app").command("apply", line_of(800_000));
    let fails = service("web").command("apply", "echo more; echo the reason; exit 3");
    let (failure, _) = bed.rolled_back(&[noisy, fails]);
    assert_eq!(failure.service, Some(name("web")));
    assert_eq!(failure.output, ["more", "the reason"]);
}

fn failure_output_is_shown_after_noisy_commands(shell: Shell) {
    slow!();
    let mut bed = Bed::new(shell);
    let names = ["a", "b", "c", "d", "e", "f", "g", "h", "i", "j", "k", "l"];
    let noise = "yes \"$(printf %0480d 0)\" | head -n 150";
    let mut all: Vec<_> = names
        .iter()
        .map(|&name| service(name).command("apply", noise))
        .collect();
    all.push(service("web").command("apply", format!("{noise}; echo the reason; exit 3")));
    let (failure, _) = bed.rolled_back(&all);
    assert_eq!(failure.service, Some(name("web")));
    assert_eq!(failure.output.last().unwrap(), "the reason");
    let shown: usize = bed
        .progress
        .iter()
        .map(|p| match p {
            Progress::Output { line, .. } => line.len(),
            _ => 0,
        })
        .sum();
    assert!(shown > 500_000 && shown < 1_000_000, "{shown}");
}

fn retried_check_shows_output_of_last_attempt(shell: Shell) {
    let mut bed = Bed::new(shell);
    let tries = bed.state().join("tries");
    // More each time than is shown of a command, and a long line first.
    let check = format!(
        "echo x >>'{0}'; n=$(wc -l <'{0}'); echo \"try $((n)) begins\"; [ $n -gt 1 ] || {{ {1}; }}; yes \"try $((n)) $(printf %0480d 0)\" | head -n 150; echo \"try $((n)) ends\"; exit 1",
        tries.display(),
        line_of(800_000),
    );
    let (failure, _) = bed.rolled_back(&[service("app").command("check", check).limit(4)]);
    let made = fs::read_to_string(tries).unwrap().lines().count();
    // The very last may have been ended by the time before it said anything.
    let last = failure.output.last().unwrap();
    let said = |n: usize| last.starts_with(&format!("try {n} "));
    assert!(said(made) || said(made - 1), "{made}: {failure:?}");
}

fn partial_writes_are_joined_into_lines(shell: Shell) {
    let mut bed = Bed::new(shell);
    let slow = service("app").command(
        "apply",
        "printf 'in '; sleep 0.1; printf 'two\\n\\n\\nends with a stop.'; sleep 0.1; printf '\\n\\0'; sleep 0.1; printf 'after\\n.\\n'; \
         sleep 0.1; printf 'no end'; exit 3",
    );
    let (failure, _) = bed.rolled_back(&[slow]);
    assert_eq!(
        failure.output,
        ["in two", "ends with a stop.", "?after", ".", "no end"]
    );
}

fn background_daemon_does_not_block_send(shell: Shell) {
    let mut bed = Bed::new(shell);
    let pid = bed.state().join("pid");
    let daemon = service("app").command(
        "apply",
        format!(
            "while :; do echo still here; sleep 0.1; done & echo $! >'{}'",
            pid.display()
        ),
    );
    bed.applied(&[daemon]);
    let pid = fs::read_to_string(pid).unwrap();
    let alive = || Path::new("/proc").join(pid.trim()).exists();
    assert!(alive());
    // Its output is drained, not broken: it would have died of it.
    let applied = bed.applied(&[service("other").file("a", "1")]);
    assert_eq!(applied.removed, [name("app")]);
    assert!(alive());
    let killed = std::process::Command::new("kill").arg(pid.trim()).status();
    assert!(killed.unwrap().success());
}

fn receiver_leaves_no_process_running(shell: Shell) {
    let mut bed = Bed::new(shell);
    bed.applied(&[
        service("broker").grants(&["app"], &bed).logged(&bed),
        service("app").command("apply", "yes | head -c 300000"),
    ]);
    bed.ask();
    let root = bed.dir.path().display().to_string();
    let ours = || {
        fs::read_dir("/proc")
            .unwrap()
            .filter_map(|entry| fs::read(entry.ok()?.path().join("cmdline")).ok())
            .any(|line| String::from_utf8_lossy(&line).contains(&root))
    };
    // They end by themselves, a moment after the receipt.
    let deadline = std::time::Instant::now() + std::time::Duration::from_secs(20);
    while ours() {
        assert!(std::time::Instant::now() < deadline, "a process stays");
        std::thread::yield_now();
    }
}

fn check_is_retried_until_it_passes(shell: Shell) {
    let mut bed = Bed::new(shell);
    let tries = bed.state().join("tries");
    let check = format!(
        "echo x >>'{0}'; [ \"$(wc -l <'{0}')\" -ge 3 ]",
        tries.display()
    );
    bed.applied(&[service("app").command("check", check)]);
    assert_eq!(fs::read_to_string(tries).unwrap().lines().count(), 3);
}

fn exit_codes_124_137_and_143_are_not_reported_as_timeout(shell: Shell) {
    for (command, code) in [
        ("exit 124", 124),
        ("kill -9 $$", 137),
        ("echo no memory; exit 137", 137),
        ("kill -15 $$", 143),
    ] {
        let mut bed = Bed::new(shell);
        let cause = format!("command exited with {code}");
        let refused = bed.refused(&[service("app").command("test", command)]);
        assert_eq!(refused.cause, cause, "{command}");
        let (failure, _) = bed.rolled_back(&[service("app").command("apply", command)]);
        assert_eq!(failure.cause, cause, "{command}");
        // Long enough that one try ends by itself also where the machine is busy.
        let checked = service("app").command("check", command).limit(4);
        let (failure, _) = bed.rolled_back(&[checked]);
        let told = format!("still failing after 4 s; {cause}");
        assert_eq!(failure.cause, told, "{command}");
    }
}
