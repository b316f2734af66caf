//! Messages about machines on hold.

use super::next;
use crate::support::{all_current, three_machines, told};

#[test]
fn hold_reason_must_be_one_line_and_redundant_unhold_is_reported() {
    let bench = three_machines();
    let before = bench.read("mesh.toml");
    let seen = [
        bench.grid(&["hold", "atlas", ""]).exits(2),
        bench.grid(&["hold", "atlas", " \t"]).exits(2),
        bench.grid(&["hold", "atlas", "two\nlines"]).exits(2),
        bench.grid(&["unhold", "atlas"]).exits(0),
    ];
    assert_eq!(bench.read("mesh.toml"), before);
    insta::assert_snapshot!(told(&seen), @r#"
    $ grid hold atlas 
    ! error: invalid reason "": the text must not be empty
    [exit 2]
    $ grid hold atlas  	
    ! error: invalid reason " \t": the text must not be empty
    [exit 2]
    $ grid hold atlas two
    lines
    ! error: invalid reason "two\nlines": the text must be one line without control characters
    [exit 2]
    $ grid unhold atlas
    atlas was not on hold
    nothing was changed; behind as before: atlas, borealis, cygnus
    ! next: `grid push --behind` sends to every machine that is behind
    "#);
}

#[test]
fn hold_inherited_from_defaults_gets_specific_hint() {
    let bench = three_machines();
    bench.edit("[defaults]\n", "[defaults]\nhold = \"holidays\"\n");
    let seen = [
        bench.grid(&["push", "atlas"]).exits(4),
        bench.grid(&["unhold", "atlas"]).exits(1),
    ];
    insta::assert_snapshot!(told(&seen), @"
    $ grid push atlas
    try  push 1  maria@lap3
    incomplete: 0 machines sent, 0 failed, 0 already current, 3 on hold: atlas (holidays), borealis (holidays), cygnus (holidays)
    on hold     atlas   named, but skipped; accounts will not run anywhere until this machine is updated
    on hold     cygnus  notice will not run anywhere until this machine is updated
    ! exit 4: a machine failed or is waiting for another
    ! next: atlas inherits its hold from `[defaults]`: remove `hold` there or move it to individual nodes, then run `grid push --behind`
    [exit 4]
    $ grid unhold atlas
    ! error: atlas inherits its hold from `[defaults]`; removing `hold` there affects every machine without its own `hold`
    [exit 1]
    ");
}

#[test]
fn hold_with_until_date_reports_expiry() {
    let bench = all_current();
    let seen = [bench
        .grid(&["hold", "atlas", "holidays", "--until", "2999-12-24"])
        .exits(0)];
    insta::assert_snapshot!(next(&seen), @"
    $ grid hold atlas holidays --until 2999-12-24
    ! next: pushes skip atlas until 2999-12-24 or `grid unhold atlas`; commit the declaration to share the hold
    ");
}

#[test]
fn held_machine_and_revoked_consumer_get_recovery_hints() {
    let bench = all_current();
    let seen = [
        bench.grid(&["hold", "atlas", "in the rack"]).exits(0),
        bench.grid(&["rotate", "accounts/billing"]).exits(0),
        bench.grid(&["unhold", "atlas"]).exits(0),
        bench.grid(&["revoke", "accounts/billing"]).exits(0),
        bench.grid(&["push", "--behind"]).exits(0),
        bench.grid(&["status"]).exits(0),
    ];
    insta::assert_snapshot!(told(&seen), @"
    $ grid hold atlas in the rack
    atlas is on hold: in the rack
    ! next: pushes skip atlas until `grid unhold atlas`; commit the declaration to share the hold
    $ grid rotate accounts/billing
    minted accounts/billing, generation 2; the old generation is closed once it is unused
    ! next: pushes skip atlas until `grid unhold atlas`; commit the declaration to share the hold
    $ grid unhold atlas
    atlas is no longer on hold
    behind now: atlas
    ! next: deploy the change with `grid push --behind`
    $ grid revoke accounts/billing
    revoked accounts/billing, but the account still works: the next push closes it and removes billing from its machine, until `grid issue accounts/billing` gives it a new one
    behind now: atlas, borealis
    ! next: deploy the change with `grid push --keep-versions`
    $ grid push --behind
    try  push 2  maria@lap3
    round 0  atlas     flushed  grants of accounts: -billing          sent [TIME] s, loaded accounts
    round 0  borealis  flushed  billing removed; billing is revoked   sent [TIME] s, removed billing
    done: 2 machines sent, 0 failed, 1 already current
    revoked     borealis  billing revoked, so not started
    ! next: run `grid issue accounts/billing` to give billing a new account
    $ grid status
    try  last push 2
    NODE      STATE    DETAILS
    atlas     current
    borealis  current  billing is revoked
    cygnus    current
    3 machines: 3 current
    ! next: run `grid issue accounts/billing` to give billing a new account
    ");
}

#[test]
fn a_service_stays_while_its_new_machine_is_on_hold() {
    let bench = all_current();
    bench.grid(&["hold", "borealis", "in the rack"]).exits(0);
    bench.grid(&["assign", "notice", "borealis"]).exits(0);
    bench
        .grid(&["push", "--all"])
        .exits(0)
        .prints("cygnus  keeps notice until its move completes");
    bench.grid(&["status", "--exit-code"]).exits(0);
    bench.grid(&["unassign", "notice"]).exits(0);
    bench.grid(&["push", "--behind"]).exits(0);
    bench.grid(&["assign", "notice", "borealis"]).exits(0);
    let pushed = bench.grid(&["push", "--all"]).exits(0).all();
    let told = "on hold     borealis  notice will not run anywhere until this machine is updated";
    assert!(pushed.contains(told), "{pushed}");
}
