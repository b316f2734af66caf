//! Hints after usage errors and after commands with delayed effects.

use crate::support::{all_current, told};

/// Invalid command lines for a mesh of three current machines.
const WRONG: &[&str] = &[
    "push",
    "push nowhere",
    "push atlass",
    "push @none",
    "push billing/atlas",
    "push --behind atlas",
    "push --wait=x atlas",
    "push atlas --wait 10m",
    "push --behind --wait 10m",
    "issue accounts/billing --outside",
    "push --timeout 0 atlas",
    "push --max-failures 0 atlas",
    "push atlas --max-rounds x",
    "push atlas --take-over=1",
    "push --json --quiet",
    "status nowhere",
    "status @none --probe",
    "compose",
    "compose nowhere",
    "compose atlas --out .",
    "check extra",
    "check --json=1",
    "try .",
    "history x",
    "history 0",
    "history 99",
    "history --last 0",
    "assign",
    "assign billing",
    "assign billing nowhere",
    "assign nope atlas",
    "assign atlas billing",
    "assign billing @none",
    "unassign",
    "unassign nope",
    "unassign billing nowhere",
    "issue",
    "issue accounts",
    "issue accounts/",
    "issue /billing",
    "issue accounts/nope",
    "issue accounts/notice",
    "issue broker/billing",
    "revoke accounts/nope",
    "revoke nope/billing",
    "rotate",
    "rotate accounts/nope",
    "rotate */nope",
    "rotate --site nowhere",
    "rotate --site atlas",
    "rotate --ca",
    "provisions accounts/nope",
    "provisions nope",
    "hold atlas",
    "hold nowhere why",
    "unhold nowhere",
    "forget nowhere",
    "forget atlas notice",
    "forget atlas",
    "forget cygnus --service nope",
    "forget cygnus --left-behind",
    "trust atlas",
    "trust nowhere SHA256:x",
    "signals get atlas",
    "signals get nowhere",
    "evidence",
    "evidence atlas",
    "evidence nowhere",
    "evidence clear atlas",
    "evidence report",
    "identities show",
    "site run",
    "completions",
    "completions tcsh",
    "bogus",
    "--mesh /nope status",
    "--mesh mesh.toml status",
];

#[test]
fn every_rejected_command_line_gets_hint() {
    let bench = all_current();
    let mut untold = Vec::new();
    for line in WRONG {
        let arguments: Vec<&str> = line.split(' ').collect();
        let seen = bench.grid(&arguments).all();
        assert!(seen.contains("[exit "), "{line} succeeded: {seen}");
        let told = ["next: ", "did you mean ", "`grid "];
        if !told.iter().any(|told| seen.contains(told)) {
            untold.push(seen);
        }
    }
    assert!(untold.is_empty(), "{}", untold.join("\n"));
}

#[test]
fn a_json_push_prints_its_failure_summary_on_stderr() {
    let bench = all_current();
    assert_eq!(
        bench.grid(&["push", "--all", "--json"]).exits(0).stderr(),
        ""
    );
    bench.edit(
        "node = \"cygnus\"\n",
        "node = \"cygnus\"\napply = [\"sh\", \"-c\", \"echo no room; exit 3\"]\n",
    );
    let seen = bench.grid(&["push", "--behind", "--json"]).exits(4);
    insta::assert_snapshot!(seen.stderr(), @"
    incomplete: 0 machines sent, 1 failed, 2 already current
    failed      cygnus  failed at apply of notice: command exited with 3
    notice on cygnus runs the version of push 1: its change did not arrive, because it failed
    next: run `grid history 3` to see the output of the failed step
    exit 4: a machine failed or is waiting for another
    next: fix `apply` of notice or the error it reported on cygnus, then run `grid push --behind`
    next: to withdraw the failed version of notice and end its retries, run `grid rollback notice --to 1`
    ");
    assert!(seen.stdout().lines().all(|line| line.starts_with('{')));
}

#[test]
fn assign_warns_of_a_revoked_account() {
    let bench = all_current();
    bench.grid(&["revoke", "accounts/billing"]).exits(0);
    bench.grid(&["push", "--behind"]).exits(0);
    let seen = bench.grid(&["assign", "billing", "cygnus"]).exits(0);
    insta::assert_snapshot!(seen.all(), @"
    $ grid assign billing cygnus
    assigned billing to cygnus; unassigned from borealis
    ! next: billing will not start: accounts/billing was revoked; run `grid issue accounts/billing` to give billing a new account
    ");
}

#[test]
fn moving_a_provider_names_its_outside_accounts() {
    let bench = all_current();
    bench
        .grid(&["issue", "accounts/report", "--outside"])
        .exits(0);
    bench.grid(&["push", "--behind"]).exits(0);
    let seen = bench.grid(&["assign", "accounts", "cygnus"]).exits(0);
    insta::assert_snapshot!(seen.all(), @"
    $ grid assign accounts cygnus
    assigned accounts to cygnus; unassigned from atlas
    behind now: cygnus
    ! note: any data of accounts stays behind on atlas; grid does not copy it to cygnus
    ! next: deploy the change with `grid push --behind`
    ! next: accounts/report is used outside the mesh: `grid provisions accounts/report --show-secrets` shows its new address
    ");
}

#[test]
fn a_non_executable_script_and_a_missing_remove_are_reported() {
    let bench = all_current();
    bench.edit(
        "node = \"cygnus\"\n",
        "node = \"cygnus\"\napply = [\"./notice.txt\"]\n",
    );
    let failed = bench.grid(&["push", "cygnus"]).exits(4);
    assert!(failed.stderr().contains("126: "), "{}", failed.all());
    bench.edit("./notice.txt", "true");
    bench.grid(&["push", "cygnus"]).exits(0);
    bench.grid(&["unassign", "notice"]).exits(0);
    let left = bench.grid(&["push", "--behind"]).exits(0);
    insta::assert_snapshot!(told(&[left]), @"
    $ grid push --behind
    try  push 4  maria@lap3
    round 0  cygnus    flushed  notice removed                        sent [TIME] s, removed notice
             notice has no remove command: its processes may still be running
    done: 1 machine sent, 0 failed, 2 already current
    ");
}

#[test]
fn a_non_empty_directory_is_refused_as_a_store_and_a_new_store_is_reported() {
    let bench = all_current();
    let mode = |path: &str| {
        use std::os::unix::fs::PermissionsExt as _;
        let file = std::fs::metadata(bench.path(path)).unwrap();
        file.permissions().mode() & 0o777
    };
    let before = mode("accounts.sh");
    let mesh = bench.mesh.to_str().unwrap();
    let refused = bench
        .grid_with(("GRID_STORE", mesh), &["push", "--behind"])
        .exits(2);
    assert_eq!(mode("accounts.sh"), before);
    let elsewhere = format!("{mesh}/misspelt/grid");
    let made = bench
        .grid_with(("GRID_STORE", &elsewhere), &["push", "cygnus"])
        .exits(8);
    insta::assert_snapshot!(told(&[refused]), @"
    $ grid push --behind
    ! error: [DIR]/mesh is not a store and is not empty
    ! next: set $GRID_STORE to an existing store or a new directory, such as [DIR]/mesh/.grid
    [exit 2]
    ");
    let note = "note: created a new store at ";
    assert!(made.stderr().contains(note), "{}", made.all());
}

#[test]
fn history_shows_the_recipient_name_of_the_operator() {
    let bench = all_current();
    let init = bench.grid(&["init"]).exits(0);
    let key = String::from_utf8_lossy(init.raw());
    let key = key.split_whitespace().find(|word| word.starts_with("age1"));
    let entry = format!(
        "recipients = [{{ name = \"ann\", key = \"{}\" }}]\n",
        key.unwrap()
    );
    bench.edit("[defaults]\n", &format!("{entry}\n[defaults]\n"));
    bench.grid(&["push", "--behind"]).exits(0);
    let history = bench.grid(&["history", "--last", "1"]).exits(0);
    assert!(
        history.stdout().contains("  ann as maria@"),
        "{}",
        history.all()
    );
}

#[test]
fn a_missing_unit_on_first_push_gets_the_unit_hint_and_no_removal_hint() {
    let bench = all_current();
    bench.edit(
        "[services.notice]\n",
        "[services.report]\nnode = \"cygnus\"\n\
         apply = [\"sh\", \"-c\", \"echo Unit report.service not found.; exit 5\"]\n\
         remove = [\"sh\", \"-c\", \"echo Unit file report.service does not exist.; exit 1\"]\n\n\
         [services.notice]\n",
    );
    let seen = bench.grid(&["push", "cygnus"]).exits(4);
    insta::assert_snapshot!(seen.all(), @"
    $ grid push cygnus
    try  push 2  maria@lap3
    round 0  cygnus    named    report added, 2 files                 failed at apply of report: command exited with 5; and the rollback failed: report: command exited with 1
             report | Unit report.service not found.
             report | [rollback output:]
             report | Unit file report.service does not exist.
             rolled back to the previous release
    incomplete: 0 machines sent, 1 failed, 2 already current
    failed      cygnus  see above
    report on cygnus is not installed: its change did not arrive, because it failed
    ! exit 4: a machine failed or is waiting for another
    ! next: cygnus: systemd unit not found: install it, or add it to the service's `files` under /etc/systemd/system and run `systemctl daemon-reload` first in `apply`
    ! next: fix the error on cygnus, then run `grid push --behind`
    [exit 4]
    ");
}
