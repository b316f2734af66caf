//! Messages about dry runs, running pushes and incomplete pushes.

use super::next;
use crate::support::{all_current, events, kill_a_push_of_cygnus, three_machines};

#[test]
fn dry_run_with_uncertain_machine_reports_no_completed_actions() {
    let bench = all_current();
    kill_a_push_of_cygnus(&bench);
    let dry = bench.grid(&["push", "atlas", "--dry-run"]).exits(0);
    for wrong in ["settled", "verified,", "sent 0", "minted acc"] {
        assert!(!dry.all().contains(wrong), "{}", dry.all());
    }
    let json = bench
        .grid(&["push", "atlas", "--dry-run", "--json"])
        .exits(0);
    let names: Vec<String> = events(&json)
        .iter()
        .map(|event| event["event"].as_str().unwrap().to_owned())
        .collect();
    assert_eq!(
        names,
        [
            "began",
            "would-ask",
            "would-send",
            "would-transfer",
            "would-contact",
            "ended"
        ]
    );
    assert_eq!(events(&json).last().unwrap()["dry_run"], true);
    insta::assert_snapshot!(dry.all(), @"
    $ grid push atlas --dry-run
    try  dry run of push 3  maria@lap3
    to query cygnus    state unknown; a real push queries the machine first and may do less than shown
    round 1  cygnus    flushed  state unknown; command of notice changed: apply  would be sent 1 file, 102 bytes
    contact  atlas     named    would be verified and checked
    dry run: 1 machine to send, 0 failed, 2 already current
    ! nothing was minted, sent or written, and no machine was contacted
    ");
}

#[test]
fn dry_run_file_and_byte_counts_match_real_push() {
    let bench = all_current();
    bench.file("notice.txt", "changed\n");
    let dry = events(
        &bench
            .grid(&["push", "cygnus", "--dry-run", "--json"])
            .exits(0),
    );
    let real = events(&bench.grid(&["push", "cygnus", "--json"]).exits(0));
    let of = |events: &[serde_json::Value], name: &str| {
        let event = events.iter().find(|event| event["event"] == name).unwrap();
        let at = event.get("applied").unwrap_or(event);
        (at["files"].clone(), at["bytes"].clone())
    };
    assert_eq!(of(&dry, "would-transfer"), of(&real, "sent"));
    assert_eq!(of(&real, "sent"), (1.into(), 8.into()));
}

#[test]
fn status_gives_specific_reason_when_no_file_changed() {
    let bench = all_current();
    bench.edit(
        "[services.notice]\n",
        "[services.notice]\nlimits = { apply = \"2m\" }\n",
    );
    bench.edit("node = \"atlas\"\n", "");
    let status = bench.grid(&["status"]).exits(0);
    insta::assert_snapshot!(status.all(), @"
    $ grid status
    try  last push 1
    NODE      STATE    DETAILS
    atlas     current  keeps accounts, which billing uses
    borealis  waits    billing waits for accounts, which is unassigned
    cygnus    behind   settings of notice changed: time limits
    3 machines: 1 current, 1 waits, 1 behind
    ! next: accounts stays on atlas while billing uses it: to move it, run `grid assign accounts NODE`; to remove it, run `grid unassign billing` or delete accounts from `consumes`
    ! next: `grid push --behind` sends to every machine that is behind, and then to those that wait
    ");
    let fresh = three_machines();
    fresh.edit("node = \"atlas\"\n", "");
    fresh.edit(
        "[services.billing]\n",
        "[services.billing]\nnode = \"borealis\"\n",
    );
    let waits = fresh.grid(&["status", "borealis"]).exits(0);
    assert_eq!(
        waits.stdout().matches("unassigned").count(),
        1,
        "{}",
        waits.all()
    );
}

#[test]
fn machine_side_failure_hint_names_declaration_key() {
    let bench = three_machines();
    bench.file("machines/taken", "");
    bench.edit(
        "root = \"machines/cygnus/grid\"",
        "root = \"machines/taken/grid\"",
    );
    bench.edit(
        "[services.billing]\n",
        "[services.billing]\nnode = \"borealis\"\napply = [\"no-such-command\"]\n",
    );
    // A probe says it before anything is sent.
    let at_root =
        "! next: cygnus: part of the path is not a directory: move it away, or set another `root`";
    let probed = bench.grid(&["status", "--probe"]).exits(0).all();
    assert!(probed.contains(at_root), "{probed}");
    let told = bench.grid(&["push", "--all"]).exits(4).all();
    for hint in [
        at_root,
        "! next: borealis: 127: `no-such-command` was not found",
    ] {
        assert!(told.contains(hint), "{told}");
    }
}

#[test]
fn failed_verification_of_current_machine_suggests_pushing_it_by_name() {
    let bench = all_current();
    bench.edit("courier = \"local\"\n", "");
    bench.edit("[nodes.atlas]", "[nodes.atlas]\ncourier = \"local\"");
    bench.edit("[nodes.borealis]", "[nodes.borealis]\ncourier = \"local\"");
    let root = bench.path("machines/cygnus/grid");
    bench.edit(
        "[nodes.cygnus]\nroot = \"machines/cygnus/grid\"",
        &format!("[nodes.cygnus]\nport = 1\nroot = \"{}\"", root.display()),
    );
    let seen = bench.grid(&["push", "cygnus"]).exits(4).all();
    assert!(seen.contains("then run `grid push cygnus`"), "{seen}");
    assert!(seen.contains("1 failed, 2 already current"), "{seen}");
}

#[test]
fn status_suggests_waiting_for_running_push() {
    let bench = three_machines();
    let mut push = crate::support::a_push_that_applies(&bench);
    let status = bench.grid(&["status"]).exits(0);
    crate::support::go_on(&bench);
    push.wait().unwrap();
    let next = next(&[status]);
    assert!(
        next.contains(
            "a push is running: check again afterwards, or queue another with `grid push --behind --wait`"
        ),
        "{next}"
    );
}

#[test]
fn timed_out_send_suggests_refresh_rather_than_fix() {
    let bench = all_current();
    bench.edit(
        "[services.notice]\n",
        "[services.notice]\napply = [\"sleep\", \"3\"]\n",
    );
    let seen = [bench.grid(&["push", "cygnus", "--timeout", "1"]).exits(4)];
    insta::assert_snapshot!(next(&seen), @"
    $ grid push cygnus --timeout 1
    ! next: run `grid push --behind` to refresh the state of cygnus and continue
    ");
}
