//! Stopping a push with Ctrl-C, `--timeout` or `--max-failures`, using the local courier.

use std::io::{BufRead as _, BufReader, Read as _};
use std::os::unix::process::{CommandExt as _, ExitStatusExt as _};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::time::{Duration, Instant};

use crate::support::Bench;

/// Two machines, one service on each; its apply says that it began, and waits until it may go on.
fn two_machines() -> Bench {
    let bench = Bench::new(
        r#"
[mesh]
name = "try"

[defaults]
courier = "local"

[nodes.atlas]
root = "machines/atlas"

[nodes.borealis]
root = "machines/borealis"

[services.slow]
node = "atlas"
apply = ["sh", "-c", "exec 3<>\"$GATE/began\"; echo >&3; read line <\"$GATE/go\""]

[services.quick]
node = "borealis"
"#,
    );
    let gate = bench.path("gate");
    std::fs::create_dir(&gate).unwrap();
    for pipe in ["began", "go"] {
        let made = Command::new("mkfifo")
            .arg(gate.join(pipe))
            .status()
            .unwrap();
        assert!(made.success());
    }
    bench.edit("$GATE/began", gate.join("began").to_str().unwrap());
    bench.edit("$GATE/go", gate.join("go").to_str().unwrap());
    bench
}

fn pushing(bench: &Bench, arguments: &[&str]) -> Child {
    let mut command = bench.command(arguments);
    command.stdout(Stdio::piped()).stderr(Stdio::piped());
    // As from a terminal: a signal is for grid alone here.
    command.process_group(0).spawn().unwrap()
}

fn signal(child: &Child, name: &str) {
    let sent = Command::new("kill")
        .args([format!("-{name}"), child.id().to_string()])
        .status()
        .unwrap();
    assert!(sent.success());
}

/// Blocks until the apply has begun.
fn began(bench: &Bench) {
    let pipe = std::fs::File::open(bench.path("gate/began")).unwrap();
    BufReader::new(pipe).read_line(&mut String::new()).unwrap();
}

fn let_go(bench: &Bench) {
    std::fs::write(bench.path("gate/go"), "\n").unwrap();
}

/// Waits for a line on standard error, and then for the end. What was read is part of the output.
fn end_after(mut child: Child, line: &str, then: impl FnOnce()) -> Output {
    let mut err = BufReader::new(child.stderr.take().unwrap());
    let mut text = String::new();
    while !text.contains(line) {
        assert!(err.read_line(&mut text).unwrap() > 0, "{text}");
    }
    then();
    err.read_to_string(&mut text).unwrap();
    let mut output = child.wait_with_output().unwrap();
    output.stderr = text.into_bytes();
    output
}

#[test]
fn first_ctrl_c_finishes_running_sends_and_lists_machines_behind() {
    for name in ["INT", "TERM"] {
        let bench = two_machines();
        let arguments = ["push", "--all", "--parallel", "1"];
        let child = pushing(&bench, &arguments);
        began(&bench);
        signal(&child, name);
        let output = end_after(child, "interrupted", || let_go(&bench));
        let seen = bench.seen(output, &arguments).exits(130);
        insta::allow_duplicates! {
        insta::assert_snapshot!(seen.all(), @"
            $ grid push --all --parallel 1
            try  push 1  maria@lap3
            round 0  atlas     named    never sent                            sent [TIME] s, applied slow
            interrupted: 1 machine sent, 0 failed, 0 already current, 1 behind
            behind      borealis  never sent; skipped because the push was interrupted
            ! interrupted: finishing the sends in progress and starting no new ones; interrupt again to quit now, which leaves those machines uncertain until the next push
            ! exit 130: interrupted
            ! next: run `grid push --behind` to continue
            [exit 130]
            "); }
        assert!(Path::new(&bench.path("machines/atlas/current")).exists());
        assert!(!bench.path("machines/borealis").exists());
        bench.grid(&["push", "--behind"]).exits(0);
        bench.grid(&["status", "--exit-code"]).exits(0);
    }
}

#[test]
fn a_second_ctrl_c_quits_at_once_and_the_next_push_converges() {
    let bench = two_machines();
    let child = pushing(&bench, &["push", "--all", "--parallel", "1"]);
    began(&bench);
    signal(&child, "INT");
    let id = child.id();
    let output = end_after(child, "interrupted", || {
        let again = Command::new("kill")
            .args(["-INT", &id.to_string()])
            .status()
            .unwrap();
        assert!(again.success());
    });
    assert_eq!(output.status.signal(), Some(2), "{output:?}");
    let said = String::from_utf8(output.stderr).unwrap();
    insta::assert_snapshot!(said.lines().last().unwrap(), @"quit: sending was interrupted, so the state of atlas, borealis is unknown until the next push; run `grid push --behind` to resume");
    let status = bench.grid(&["status", "--exit-code"]).exits(6);
    assert!(status.stdout().contains("uncertain"), "{}", status.all());
    // The machine went on without its controller.
    let_go(&bench);
    let pushed = bench.grid(&["push", "--behind"]).exits(0);
    assert!(pushed.stdout().contains("settled"), "{}", pushed.all());
    // Nobody died: it was quit.
    assert_eq!(pushed.stderr(), "");
    bench.grid(&["status", "--exit-code"]).exits(0);
}

/// `grid push --all --parallel 1` on a terminal, with bars.
struct OnATerminal {
    script: Child,
    file: PathBuf,
}

impl OnATerminal {
    fn pushing(bench: &Bench) -> Self {
        let file = bench.path("seen");
        let typed = format!("{} push --all --parallel 1", env!("CARGO_BIN_EXE_grid"));
        let mut script = bench.around("script");
        script
            .args(["-qfec", &typed, file.to_str().unwrap()])
            .env("SHELL", "/bin/sh")
            .env("TERM", "xterm")
            .stdin(Stdio::null())
            .stdout(Stdio::null());
        let script = script.spawn().unwrap();
        Self { script, file }
    }

    fn seen(&self) -> String {
        String::from_utf8_lossy(&std::fs::read(&self.file).unwrap_or_default()).into_owned()
    }

    fn until(&self, what: &str) {
        let end = Instant::now() + Duration::from_secs(60);
        while !self.seen().contains(what) {
            assert!(Instant::now() < end, "{what} is not in {}", self.seen());
            std::thread::sleep(Duration::from_millis(20));
        }
    }
}

#[test]
fn progress_bar_shows_current_step_and_is_cleared_at_end() {
    let bench = two_machines();
    let mut terminal = OnATerminal::pushing(&bench);
    began(&bench);
    terminal.until("atlas  00:0");
    terminal.until("  apply of slow");
    let_go(&bench);
    assert!(terminal.script.wait().unwrap().success());
    let seen = terminal.seen();
    let (_, last) = seen.rsplit_once("apply of slow").unwrap();
    // The bar's line is emptied before anything else is written.
    let emptied = last.find("\u{1b}[2K").unwrap();
    assert!(emptied < last.find("round 0").unwrap(), "{last:?}");
    assert!(last.contains(": 2 machines sent"), "{last:?}");
}

#[test]
fn a_second_ctrl_c_leaves_no_progress_on_the_terminal() {
    slow!();
    let bench = two_machines();
    let mut terminal = OnATerminal::pushing(&bench);
    began(&bench);
    terminal.until("apply of slow");
    let lock = bench.read(".grid/lock");
    let lock: serde_json::Value = serde_json::from_str(&lock).unwrap();
    let interrupt = || {
        let pid = lock["pid"].to_string();
        let sent = Command::new("kill").args(["-INT", &pid]).status().unwrap();
        assert!(sent.success());
    };
    interrupt();
    terminal.until("interrupted: ");
    interrupt();
    terminal.script.wait().unwrap();
    let seen = terminal.seen();
    let (_, last) = seen.split_once("quit: ").unwrap();
    assert!(!last.contains("apply of slow"), "{last:?}");
    let_go(&bench);
}

#[test]
fn push_stops_sending_after_losing_lock() {
    let bench = two_machines();
    let child = pushing(&bench, &["push", "--all", "--parallel", "1"]);
    began(&bench);
    // As if it ran on another host: there nobody can ask whether it lives.
    let lock: serde_json::Value = serde_json::from_str(&bench.read(".grid/lock")).unwrap();
    let mut elsewhere = lock.clone();
    elsewhere["host"] = "elsewhere".into();
    bench.file(".grid/lock", &elsewhere.to_string());
    let unlocked = bench.grid(&["unlock"]).exits(0).stdout();
    assert!(
        unlocked.contains("forcibly released the lock"),
        "{unlocked}"
    );
    let_go(&bench);
    let output = child.wait_with_output().unwrap();
    let refused = bench.seen(output, &["push", "--all"]).exits(7);
    assert!(
        refused.stderr().contains("grid unlock"),
        "{}",
        refused.all()
    );
    assert!(!bench.path("machines/borealis").exists());
    bench.grid(&["push", "--behind"]).exits(0);
    bench.grid(&["status", "--exit-code"]).exits(0);
}

#[test]
fn inherited_ignored_sigint_stays_ignored() {
    slow!();
    let bench = two_machines();
    let grid = bench.command(&["push", "--all"]);
    let line = "trap '' INT; exec \"$0\" \"$@\"";
    let mut shell = Command::new("sh");
    shell.args(["-c", line]).arg(grid.get_program());
    shell.args(grid.get_args()).current_dir(&bench.mesh);
    shell.env_clear();
    for (name, value) in grid.get_envs() {
        shell.env(name, value.unwrap());
    }
    let child = shell
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    began(&bench);
    signal(&child, "INT");
    let_go(&bench);
    let output = child.wait_with_output().unwrap();
    bench.seen(output, &["push", "--all"]).exits(0);
}

#[test]
fn timed_out_send_is_uncertain_until_next_push_queries_machine() {
    let bench = two_machines();
    let begun = Instant::now();
    let too_long = "timed out after 1 s (--timeout)";
    let pushed = bench.grid(&["push", "--all", "--timeout", "1s"]).exits(4);
    assert!(pushed.stdout().contains(too_long), "{}", pushed.all());
    began(&bench);
    // It is at work still, and does not answer before that is done.
    let asked = bench
        .grid(&["push", "--behind", "--timeout", "1s"])
        .exits(4);
    assert!(asked.stdout().contains(too_long), "{}", asked.all());
    assert!(begun.elapsed() < Duration::from_secs(30));
    let_go(&bench);
    bench.grid(&["push", "--behind"]).exits(0);
    bench.grid(&["push", "--all", "--timeout", "0s"]).exits(2);
}

/// A provider on the last of five machines; a consumer, and three machines that fail.
fn failing() -> Bench {
    let mut text = String::from(
        r#"
[mesh]
name = "try"

[defaults]
courier = "local"

[nodes.omega]
root = "machines/omega"

[services.accounts]
node = "omega"
provides = { kind = "custom", host = "127.0.0.1", port = 1, template = "accounts.j2", load = ["sh", "-c", "cat >/dev/null"], check = ["true"] }

[services.billing]
node = "atlas"
consumes = ["accounts"]
"#,
    );
    for node in ["atlas", "borealis", "cygnus", "delphinus"] {
        text.push_str(&format!(
            "\n[nodes.{node}]\nroot = \"machines/{node}\"\n[services.fails-on-{node}]\nnode = \"{node}\"\ntest = [\"false\"]\n"
        ));
    }
    let bench = Bench::new(&text);
    bench.file("accounts.j2", "");
    bench
}

#[test]
fn max_failures_stops_sends_except_to_awaited_providers() {
    let bench = failing();
    let pushed = bench
        .grid(&["push", "--all", "--parallel", "1", "--max-failures", "2"])
        .exits(4);
    insta::assert_snapshot!(pushed.all(), @"
    $ grid push --all --parallel 1 --max-failures 2
    try  push 1  maria@lap3
    minted   accounts/billing, generation 1
    round 0  atlas      named    never sent                                       failed at test of fails-on-atlas: command exited with 1
             the machine is unchanged
    round 0  borealis   named    never sent                                       failed at test of fails-on-borealis: command exited with 1
             the machine is unchanged
    round 0  omega      named    never sent                                       sent [TIME] s, loaded accounts
    incomplete: 1 machine sent, 2 failed, 0 already current, 2 behind
    failed      atlas      failed at test of fails-on-atlas: command exited with 1
    failed      borealis   failed at test of fails-on-borealis: command exited with 1
    behind      cygnus     never sent; skipped because --max-failures was reached
    behind      delphinus  never sent; skipped because --max-failures was reached
    billing on atlas is not installed: its change did not arrive, because a failure ended the sends to this machine
    fails-on-atlas on atlas is not installed: its change did not arrive, because it failed
    fails-on-borealis on borealis is not installed: its change did not arrive, because it failed
    ! exit 4: a machine failed or is waiting for another
    ! next: atlas: `test` of [services.fails-on-atlas] printed nothing: make it print the cause of the failure
    ! next: borealis: `test` of [services.fails-on-borealis] printed nothing: make it print the cause of the failure
    ! next: fix the error on atlas, borealis, then run `grid push --behind`
    [exit 4]
    ");
    assert!(!bench.path("machines/delphinus").exists());
    assert!(bench.path("machines/omega/current").exists());
}

#[test]
fn machine_sent_despite_max_failures_is_not_reported_as_skipped() {
    slow!();
    let bench = crate::support::with_billing();
    bench.edit(
        "[nodes.atlas]",
        "[nodes.aquila]\nroot = \"machines/aquila\"\n\n[services.fails]\nnode = \"aquila\"\ntest = [\"false\"]\n\n[nodes.atlas]",
    );
    let pushed = [
        "push",
        "aquila",
        "atlas",
        "--parallel",
        "1",
        "--max-failures",
        "1",
    ];
    let pushed = bench.grid(&pushed).exits(4);
    insta::assert_snapshot!(pushed.stdout(), @"
    try  push 1  maria@lap3
    minted   accounts/billing, generation 1
    round 0  aquila    named    never sent                            failed at test of fails: command exited with 1
             the machine is unchanged
    round 1  atlas     named    never sent                            sent [TIME] s, loaded accounts
    incomplete: 1 machine sent, 1 failed, 0 already current, 2 behind
    failed      aquila    failed at test of fails: command exited with 1
    behind      borealis  never sent; skipped because --max-failures was reached
    behind      cygnus    never sent; skipped because --max-failures was reached
    fails on aquila is not installed: its change did not arrive, because it failed
    ");
}

#[test]
fn probe_distinguishes_current_empty_fenced_and_unreachable_machines() {
    let bench = crate::support::three_machines();
    bench.grid(&["push", "--all"]).exits(0);
    bench.grid(&["status", "--probe", "--exit-code"]).exits(0);
    std::fs::remove_dir_all(bench.path("machines/borealis")).unwrap();
    let (path, token) = bench
        .everything()
        .into_iter()
        .find(|(path, _)| path.ends_with("cygnus/grid/token"))
        .unwrap();
    let mut other = String::from_utf8(token).unwrap().trim().to_owned();
    other.replace_range(other.len() - 4.., "0000");
    std::fs::write(path, format!("{other}\n")).unwrap();
    bench.edit(
        "[nodes.atlas]",
        "[nodes.dorado]\naddress = \"127.0.0.1\"\nport = 1\ncourier = \"ssh\"\nroot = \"/nowhere\"\n\n[nodes.atlas]",
    );
    let before = bench.everything().len();
    let seen = bench.grid(&["status", "--probe", "--exit-code"]).exits(6);
    insta::assert_snapshot!(seen.all().replace(&other, "[TOKEN]"), @r#"
    $ grid status --probe --exit-code
    try  last push 1
    NODE      STATE       DETAILS
    atlas     current     reachable
    borealis  emptied     it holds no release or no `token` file, despite an earlier push
    cygnus    fenced      it holds a release from an earlier push by this store or a copy of it ([TOKEN])
    dorado    never sent  probe failed: connecting: 127.0.0.1:1: connection refused
    4 machines: 1 current, 1 never sent, 1 emptied, 1 fenced
    ! next: dorado: `grid hold dorado "why"` skips the machine until `grid unhold dorado`
    ! next: `grid push borealis --keep-versions` resends the whole release
    ! next: `grid push cygnus --keep-versions` shows the sender of that release and how to proceed, without changing the machine
    ! next: `grid push --behind` sends to every machine that is behind
    [exit 6]
    "#);
    assert_eq!(bench.everything().len(), before, "a probe changes nothing");
    let json = bench.grid(&["status", "--probe", "--json"]).exits(0);
    let view: serde_json::Value = serde_json::from_slice(json.raw()).unwrap();
    let answers: Vec<&str> = view["machines"]
        .as_array()
        .unwrap()
        .iter()
        .map(|machine| machine["probe"]["answer"].as_str().unwrap())
        .collect();
    assert_eq!(answers, ["known", "empty", "other-token", "unreached"]);
}
