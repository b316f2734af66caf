//! Reports of failed pushes, and recovery from failures that cannot be fixed on the machine.

use crate::support::{all_current, kill_a_push_of_cygnus, three_machines, told};

const NOTICE: &str = "[services.notice]\n";

#[test]
fn history_keeps_failure_output_and_status_notes_changed_declaration() {
    let bench = all_current();
    bench.edit(
        NOTICE,
        "[services.notice]\ncheck = [\"sh\", \"-c\", \"echo the reason is here; exit 3\"]\nlimits = { check = \"1s\" }\n",
    );
    bench.grid(&["push", "cygnus"]).exits(4);
    let history = bench.grid(&["history", "2"]).exits(0).all();
    assert!(
        history.contains("\n        cygnus | the reason is here"),
        "{history}"
    );
    let status = bench.grid(&["status", "cygnus"]).exits(0).all();
    assert!(
        status.contains("push 2: failed at check of notice: "),
        "{status}"
    );
    assert!(!status.contains("changed since"), "{status}");
    bench.edit("exit 3", "exit 0");
    let status = bench.grid(&["status", "cygnus"]).exits(0).all();
    assert!(
        status.contains("command exited with 3 (the declaration has changed since)"),
        "{status}"
    );
    bench.grid(&["push", "cygnus"]).exits(0);
    let status = bench.grid(&["status", "cygnus"]).exits(0).all();
    assert!(!status.contains("push 2"), "{status}");
}

#[test]
fn push_warns_of_a_script_that_cannot_work() {
    let bench = all_current();
    bench.edit(
        NOTICE,
        "[services.notice]\napply = [\"sh\", \"{release}/look.sh\"]\n",
    );
    bench.edit(
        "[[services.notice.files]]\n",
        "[[services.notice.files]]\npath = \"look.sh\"\nsource = \"look.sh\"\n\n[[services.notice.files]]\n",
    );
    bench.file(
        "look.sh",
        "case $1 in\r\nnone) exit 1 ;;\r\nesac\r\ncat {release}/notice.txt\r\n",
    );
    insta::assert_snapshot!(told(&[bench.grid(&["push", "cygnus"]).exits(4)]), @r#"
    $ grid push cygnus
    try  push 2  maria@lap3
    round 0  cygnus    named    1 file of notice changed; command of notice changed: apply  failed at apply of notice: command exited with 2
             notice | [DIR]/mesh/machines/cygnus/grid/current/services/notice/look.sh: 1: Syntax error: word unexpected (expecting "in")
             rolled back to the previous release
    warning: look.sh has Windows line endings (CRLF), which break shell scripts: convert them with `sed -i 's/\r$//' look.sh`
    warning: look.sh contains {release}, which is only substituted in declared commands: use `$GRID_RELEASE` in scripts
    incomplete: 0 machines sent, 1 failed, 2 already current
    failed      cygnus  see above
    notice on cygnus runs the version of push 1: its change did not arrive, because it failed
    ! warning: look.sh has Windows line endings (CRLF), which break shell scripts: convert them with `sed -i 's/\r$//' look.sh`
    ! warning: look.sh contains {release}, which is only substituted in declared commands: use `$GRID_RELEASE` in scripts
    ! exit 4: a machine failed or is waiting for another
    ! next: fix `apply` of notice or the error it reported on cygnus, then run `grid push --behind`
    ! next: to withdraw the failed version of notice and end its retries, run `grid rollback notice --to 1`
    [exit 4]
    "#);
    bench.file("look.sh", "true # {release}\n");
    let said = bench.grid(&["push", "cygnus"]).exits(0).all();
    assert!(!said.contains("note:") && !said.contains("CRLF"), "{said}");
}

#[test]
fn status_points_to_history_after_failed_rollback() {
    slow!();
    let bench = all_current();
    let broken = bench.path("broken");
    bench.edit(
        NOTICE,
        &format!(
            "[services.notice]\napply = [\"sh\", \"-c\", \"! [ -e {} ] || {{ echo no disk; exit 1; }}\"]\n",
            broken.display()
        ),
    );
    bench.grid(&["push", "cygnus"]).exits(0);
    std::fs::write(&broken, "").unwrap();
    bench.file("notice.txt", "changed\n");
    bench.grid(&["push", "cygnus"]).exits(4);
    let status = bench.grid(&["status", "cygnus"]).exits(0).all();
    insta::assert_snapshot!(status, @"
    $ grid status cygnus
    try  last push 3
    NODE    STATE        DETAILS
    cygnus  rolled back  push 3: failed at apply of notice: command exited with 1; and the rollback failed: notice: command exited with 1; 1 file of notice changed
    1 machine: 1 rolled back
    ! next: `grid history 3` shows why cygnus was rolled back
    ! next: fix the cause, then retry with `grid push --behind`
    ");
    std::fs::remove_file(&broken).unwrap();
    bench.grid(&["push", "--behind"]).exits(0);
}

#[test]
fn status_omits_older_failure_after_killed_push() {
    slow!();
    let bench = all_current();
    bench.edit(
        NOTICE,
        "[services.notice]\ncheck = [\"false\"]\nlimits = { check = \"1s\" }\n",
    );
    bench.grid(&["push", "cygnus"]).exits(4);
    bench.edit("check = [\"false\"]", "check = [\"true\"]");
    kill_a_push_of_cygnus(&bench);
    let status = bench.grid(&["status", "cygnus"]).exits(0).all();
    insta::assert_snapshot!(status, @"
    $ grid status cygnus
    try  last push 3
    NODE    STATE      DETAILS
    cygnus  uncertain  commands of notice changed: apply, check; settings of notice changed: time limits
    1 machine: 1 uncertain
    ! next: `grid push --behind` sends to every machine that is behind
    ");
}

#[test]
fn failed_remove_is_attributed_to_earlier_push_and_forget_unblocks() {
    slow!();
    let bench = three_machines();
    bench.edit(NOTICE, "[services.notice]\nremove = [\"false\"]\n");
    bench.grid(&["push", "--all"]).exits(0);
    let held = bench.path("machines/cygnus/grid/current/services/notice");
    assert!(held.exists());
    bench.grid(&["assign", "notice", "borealis"]).exits(0);
    // What would be right by now is not what was sent.
    bench.edit("remove = [\"false\"]", "remove = [\"true\"]");
    let pushed = bench.grid(&["push", "--behind"]).exits(4).all();
    assert!(pushed.contains("failed at remove of notice"), "{pushed}");
    assert!(
        pushed.contains("! next: cygnus: this `remove` is from an earlier push: assign notice to the machine again with a working `remove`"),
        "{pushed}"
    );
    assert!(held.exists());
    bench
        .grid(&["forget", "cygnus", "--service", "notice", "--yes"])
        .exits(0);
    // What became of the push to the machine is told as before: it was not forgotten.
    let status = bench.grid(&["status", "cygnus"]).exits(0).all();
    assert!(
        status.contains("push 2: failed at remove of notice"),
        "{status}"
    );
    let pushed = bench.grid(&["push", "--behind"]).exits(0).all();
    assert!(
        pushed
            .contains("removed forgotten service notice, although its remove command failed (command exited with 1)"),
        "{pushed}"
    );
    assert!(!held.exists());
    bench.grid(&["status", "--exit-code"]).exits(0);
}

#[test]
fn redeclared_root_is_not_reported_as_left_behind() {
    slow!();
    let bench = all_current();
    let root = |from: &str, to: &str| {
        bench.edit(
            &format!("root = \"machines/cygnus/{from}\""),
            &format!("root = \"machines/cygnus/{to}\""),
        );
    };
    root("grid", "other");
    bench.grid(&["push", "--behind"]).exits(0);
    let status = bench.grid(&["status", "cygnus"]).exits(0).all();
    assert!(status.contains("remain at"), "{status}");
    root("other", "grid");
    let status = bench.grid(&["status", "cygnus"]).exits(0).all();
    assert!(!status.contains("remain at"), "{status}");
    bench.grid(&["push", "--behind"]).exits(0);
    let status = bench.grid(&["status", "cygnus"]).exits(0).all();
    assert!(status.contains("machines/cygnus/other"), "{status}");
}

#[test]
fn move_blocked_by_held_machine_gets_hint() {
    slow!();
    let bench = all_current();
    bench.grid(&["assign", "billing", "cygnus"]).exits(0);
    bench.grid(&["hold", "borealis", "down"]).exits(0);
    let seen = bench.grid(&["push", "--behind"]).exits(4);
    insta::assert_snapshot!(seen.all(), @"
    $ grid push --behind
    try  push 2  maria@lap3
    incomplete: 0 machines sent, 0 failed, 1 already current, 1 waits, 1 on hold: borealis (down)
    waits       cygnus  billing waits until it is removed from borealis
    ! note: preparing billing on cygnus
    ! exit 4: a machine failed or is waiting for another
    ! next: billing waits for borealis, which is on hold: run `grid unhold borealis`, then `grid push --behind`; if billing is already gone from borealis, run `grid forget borealis --service billing`
    [exit 4]
    ");
    let forget = ["forget", "borealis", "--service", "billing", "--yes"];
    bench.grid(&forget).exits(0);
    bench.grid(&["push", "--behind"]).exits(0);
    assert!(
        bench
            .path("machines/cygnus/grid/current/services/billing")
            .exists()
    );
}

#[test]
fn provider_that_cannot_close_accounts_gets_forget_hint() {
    slow!();
    let bench = all_current();
    let (script, gone) = (bench.read("accounts.sh"), bench.path("gone"));
    bench.file(
        "accounts.sh",
        &format!(
            "if [ -e {} ]; then echo nobody answers; exit 7; fi\n{script}",
            gone.display()
        ),
    );
    bench.grid(&["push", "--behind"]).exits(0);
    bench.file("gone", "");
    for service in ["billing", "accounts"] {
        bench.grid(&["unassign", service]).exits(0);
    }
    let seen = bench.grid(&["push", "--behind"]).exits(4).all();
    assert!(
        seen.contains("permanently gone, run `grid forget atlas --service accounts`"),
        "{seen}"
    );
    let asked = bench
        .grid(&["forget", "atlas", "--service", "accounts"])
        .exits(2)
        .all();
    assert!(!asked.contains("fenced"), "{asked}");
    bench
        .grid(&["forget", "atlas", "--service", "accounts", "--yes"])
        .exits(0);
    bench.grid(&["push", "--behind"]).exits(0);
}

#[test]
fn truncated_repeated_output_is_counted_after_a_marked_gap() {
    let bench = all_current();
    bench.edit(
        NOTICE,
        "[services.notice]\ntest = [\"sh\", \"-c\", \"for n in $(seq 30); do echo no; done; exit 1\"]\n",
    );
    let seen = bench.grid(&["push", "cygnus"]).exits(4).all();
    assert!(
        seen.contains("notice | [lines omitted]\n") && seen.contains("notice | no  (24 times)\n"),
        "{seen}"
    );
}

#[test]
fn the_error_of_a_migration_is_shown_and_stored_and_verbose_shows_its_whole_trace() {
    let bench = all_current();
    bench.edit(
        NOTICE,
        "[services.notice]\nmigrate = ['sh', '-c', 'echo KeyError: tax; yes \"  at frame\" | head -n 60; exit 1']\n",
    );
    let pushed = bench.grid(&["push", "cygnus"]).exits(4).all();
    for seen in [pushed, bench.grid(&["history", "2"]).exits(0).all()] {
        assert!(seen.contains("| KeyError: tax\n"), "{seen}");
        assert!(seen.contains("| [lines omitted]\n"), "{seen}");
    }
    let seen = bench.grid(&["push", "--resume", "-v"]).exits(4).all();
    assert_eq!(seen.matches("  at frame\n").count(), 60, "{seen}");
}
