//! Messages of `grid forget` for machines and services.

use std::io::{Read as _, Write as _};
use std::process::{Child, Stdio};

use crate::support::{Bench, all_current, told};

/// `grid forget cygnus` at a terminal, once it has asked.
fn asked(bench: &Bench) -> Child {
    let typed = format!("exec '{}' forget cygnus", env!("CARGO_BIN_EXE_grid"));
    let mut terminal = bench.around("script");
    terminal
        .args(["-qec", &typed, "/dev/null"])
        .env("SHELL", "/bin/sh")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped());
    let mut child = terminal.spawn().expect("`script` of util-linux");
    let mut seen = Vec::new();
    while !seen.ends_with(b"[y/N] ") {
        let mut byte = [0];
        let shown = child.stdout.as_mut().unwrap().read(&mut byte).unwrap();
        assert_eq!(shown, 1, "{}", String::from_utf8_lossy(&seen));
        seen.extend(byte);
    }
    child
}

/// What is seen, and the exit code, once somebody says yes.
fn yes(mut child: Child) -> (String, i32) {
    child.stdin.as_mut().unwrap().write_all(b"y\n").unwrap();
    let mut seen = String::new();
    let mut shown = child.stdout.take().unwrap();
    shown.read_to_string(&mut seen).unwrap();
    (seen, child.wait().unwrap().code().unwrap())
}

#[test]
fn forget_prompt_holds_no_lock_and_aborts_if_machine_changed() {
    let bench = all_current();
    let question = asked(&bench);
    bench.file("notice.txt", "it lives");
    bench.grid(&["push", "cygnus"]).exits(0);
    let (seen, code) = yes(question);
    let changed = "nothing was forgotten: the state of cygnus changed before you confirmed";
    assert!(code == 1 && seen.contains(changed), "{code}: {seen}");
    let (seen, code) = yes(asked(&bench));
    assert!(
        code == 0 && seen.contains("forgot cygnus"),
        "{code}: {seen}"
    );
}

#[test]
fn forget_service_works_after_machine_root_changed() {
    let bench = all_current();
    // Nothing can be delivered where it is declared now, so what lies at the other place counts as there.
    bench.edit(
        "root = \"machines/borealis/grid\"",
        "root = \"machines/borealis/elsewhere\"",
    );
    bench.edit(
        "[services.billing]\nnode = \"borealis\"\n",
        "[services.broken]\nnode = \"borealis\"\napply = [\"false\"]\n\n[services.billing]\nnode = \"cygnus\"\n",
    );
    bench.grid(&["push", "--behind"]).exits(4);
    let before = bench.grid(&["status", "cygnus"]).exits(0);
    let forget = ["forget", "borealis", "--service", "billing", "--yes"];
    let forgotten = bench.grid(&forget).exits(0);
    let again = bench.grid(&forget).exits(2);
    bench.grid(&["push", "cygnus"]);
    let after = bench.grid(&["status", "cygnus"]).exits(0);
    insta::assert_snapshot!(told(&[before, forgotten, again, after]), @"
    $ grid status cygnus
    try  last push 2
    NODE    STATE  DETAILS
    cygnus  waits  billing waits until it is removed from borealis
    1 machine: 1 waits
    $ grid forget borealis --service billing --yes
    forgot billing on borealis: it is no longer tracked there
    behind now: borealis, cygnus
    ! next: deploy the change with `grid push --behind`
    ! next: `grid status borealis` shows the last failure on borealis, which may need fixing first
    $ grid forget borealis --service billing --yes
    ! error: service billing not found on borealis
    ! next: no services are recorded on borealis
    [exit 2]
    $ grid status cygnus
    try  last push 3
    NODE    STATE    DETAILS
    cygnus  current
    1 machine: 1 current
    ");
}

#[test]
fn forget_by_tag_selects_only_applicable_machines() {
    let bench = all_current();
    for node in ["borealis", "cygnus"] {
        let table = format!("[nodes.{node}]\n");
        bench.edit(&table, &format!("{table}tags = [\"attic\"]\n"));
    }
    let forget = |more: &[&str]| bench.grid(&[&["forget", "@attic", "--yes"], more].concat());
    let mut seen = vec![
        forget(&["--service", "notice"]).exits(0),
        forget(&["--service", "notice"]).exits(2),
        forget(&["--service", "notize"]).exits(2),
        forget(&["--left-behind"]).exits(2),
    ];
    bench.edit(
        "root = \"machines/cygnus/grid\"",
        "root = \"machines/cygnus/elsewhere\"",
    );
    bench.grid(&["push", "--behind"]).exits(0);
    seen.push(forget(&["--left-behind"]).exits(0));
    insta::assert_snapshot!(told(&seen), @"
    $ grid forget @attic --yes --service notice
    forgot notice on cygnus: it is no longer tracked there
    behind now: cygnus
    ! next: deploy the change with `grid push --behind`
    $ grid forget @attic --yes --service notice
    ! error: service notice not found on borealis, cygnus
    ! next: services on borealis, cygnus: billing
    [exit 2]
    $ grid forget @attic --yes --service notize
    ! error: service notize not found on borealis, cygnus
    ! next: services on borealis, cygnus: billing
    [exit 2]
    $ grid forget @attic --yes --left-behind
    ! error: no files are recorded as left behind by borealis, cygnus
    ! next: `grid status` lists former locations that still have files
    [exit 2]
    $ grid forget @attic --yes --left-behind
    forgot the deployments that cygnus left behind
    ");
}
