//! Messages about machine names and about removed, moved or renamed machines.

use super::next;
use crate::support::{Bench, all_current, told, with_billing};

#[test]
fn tags_are_accepted_wherever_machines_are() {
    let bench = all_current();
    bench.edit("[nodes.cygnus]", "[nodes.cygnus]\ntags = [\"eu\"]");
    bench.edit("[nodes.borealis]", "[nodes.borealis]\ntags = [\"eu\"]");
    let before = bench.read("mesh.toml");
    let mut all = told(&[
        bench.grid(&["hold", "@eu", "moving house"]).exits(0),
        bench.grid(&["status"]).exits(0),
        bench.grid(&["unhold", "@eu"]).exits(0),
        bench.grid(&["unhold", "@eu"]).exits(0),
        bench.grid(&["unhold", "@us"]).exits(2),
    ]);
    assert_eq!(bench.read("mesh.toml"), before);
    bench.grid(&["compose", "@eu", "--out", "out"]).exits(0);
    for node in ["borealis", "cygnus"] {
        assert!(bench.path(&format!("out/{node}/manifest.json")).exists());
    }
    all.push_str(&told(&[
        bench
            .grid(&[
                "trust",
                "@eu",
                "SHA256:8ca2+Wap+5kV5tTAnBkyoCtb9zAVQ2qpdBZ4L2L8fyQ",
            ])
            .exits(2),
        bench.grid(&["forget", "@eu", "--yes"]).exits(0),
    ]));
    insta::assert_snapshot!(all, @"
    $ grid hold @eu moving house
    borealis is on hold: moving house
    cygnus is on hold: moving house
    ! next: pushes skip borealis, cygnus until `grid unhold NODE`; commit the declaration to share the hold
    $ grid status
    try  last push 1
    NODE      STATE    DETAILS
    atlas     current
    borealis  on hold  moving house
    cygnus    on hold  moving house
    3 machines: 1 current, 2 on hold
    ! next: `grid unhold NODE` ends a hold
    $ grid unhold @eu
    borealis is no longer on hold
    cygnus is no longer on hold
    $ grid unhold @eu
    borealis was not on hold
    cygnus was not on hold
    $ grid unhold @us
    ! error: no machine has the tag @us
    ! next: declared tags: eu
    [exit 2]
    $ grid trust @eu SHA256:8ca2+Wap+5kV5tTAnBkyoCtb9zAVQ2qpdBZ4L2L8fyQ
    ! error: @eu matches several machines (borealis, cygnus): specify one
    [exit 2]
    $ grid forget @eu --yes
    forgot borealis: no longer tracking billing, which may still be running there
    forgot cygnus: no longer tracking notice, which may still be running there
    behind now: borealis, cygnus
    ! next: the next push treats borealis, cygnus as new; a machine that still has its release is fenced (exit 8) until `grid push borealis cygnus --take-over`
    ");
}

#[test]
fn renamed_machine_is_distinguished_from_foreign_store() {
    let bench = all_current();
    bench.edit("[nodes.cygnus]", "[nodes.dorado]");
    bench.edit("node = \"cygnus\"\n", "");
    let renamed = bench.grid(&["push", "dorado"]).exits(8);
    let forgotten = bench.grid(&["forget", "cygnus", "--yes"]).exits(0);
    let fenced = bench.grid(&["push", "dorado"]).exits(8);
    bench.grid(&["push", "dorado", "--take-over"]).exits(0);
    let status = bench.grid(&["status", "--exit-code"]).exits(0);
    insta::assert_snapshot!(told(&[renamed, forgotten, fenced, status]), @"
    $ grid push dorado
    try  push 2  maria@lap3
    round 0  dorado    named    never sent                            fenced: the machine has a release that this store sent to cygnus
             machine log | [WHEN] maria@lap3 grid 0.3.0 push --all: [SHORT] applied
             the machine is unchanged
    fenced: 0 machines sent, 1 failed, 2 already current, 1 undeclared
    failed      dorado  see above
    undeclared  cygnus  no longer in mesh.toml, last reached at cygnus:[DIR]/mesh/machines/cygnus/grid; may still run notice
    ! exit 8: a machine does not have the release that this store last sent
    ! next: dorado was previously named cygnus: run `grid forget cygnus`, then `grid push dorado --take-over`; or rename it back to cygnus
    [exit 8]
    $ grid forget cygnus --yes
    forgot cygnus: no longer tracking notice, which may still be running there
    behind now: dorado
    ! next: deploy the change with `grid push --behind`
    ! next: `grid status dorado` shows the last failure on dorado, which may need fixing first
    $ grid push dorado
    try  push 3  maria@lap3
    round 0  dorado    fenced: the machine has a release from an earlier push (1) by this store or a copy of it
             machine log | [WHEN] maria@lap3 grid 0.3.0 push --all: [SHORT] applied
             the machine is unchanged
    fenced: 0 machines sent, 1 failed, 2 already current
    failed      dorado  see above
    ! exit 8: a machine does not have the release that this store last sent
    ! next: dorado has an earlier push than this store expects: check that this is the newest and only copy of the store in use, then run `grid push dorado --take-over`
    [exit 8]
    $ grid status --exit-code
    try  last push 4
    NODE      STATE    DETAILS
    atlas     current
    borealis  current
    dorado    current
    3 machines: 3 current
    ");
}

#[test]
fn fence_distinguishes_store_copy_from_restored_machine() {
    let bench = all_current();
    bench.copy(".grid", "copy");
    bench.copy("machines/cygnus", "backup");
    bench.file("notice.txt", "changed\n");
    bench.grid(&["push", "cygnus"]).exits(0);
    bench.file("notice.txt", "changed again\n");
    let store = bench.path("copy");
    let store = ("GRID_STORE", store.to_str().unwrap());
    let older = bench.grid_with(store, &["push", "cygnus"]).exits(8);
    bench.copy("backup", "machines/cygnus");
    let put_back = bench.grid(&["push", "cygnus"]).exits(8);
    insta::assert_snapshot!(told(&[older, put_back]), @"
    $ grid push cygnus
    try  push 2  maria@lap3
    round 0  cygnus    named    1 file of notice changed              fenced: the machine has a release from a later push (2) by another copy of this store
             machine log | [WHEN] maria@lap3 grid 0.3.0 push --all: [SHORT] applied
             machine log | [WHEN] maria@lap3 grid 0.3.0 push cygnus: [SHORT] applied
             the machine is unchanged
    fenced: 0 machines sent, 1 failed, 2 already current
    failed      cygnus  see above
    ! exit 8: a machine does not have the release that this store last sent
    ! next: cygnus has a release from push 2, which this copy of the store has no record of: push from the newest copy. Or run `grid push cygnus --take-over`, which fences the other copy and replaces the secrets that it minted
    [exit 8]
    $ grid push cygnus
    try  push 3  maria@lap3
    round 0  cygnus    named    1 file of notice changed              fenced: the machine has a release from an earlier push (1) by this store or a copy of it
             machine log | [WHEN] maria@lap3 grid 0.3.0 push --all: [SHORT] applied
             the machine is unchanged
    fenced: 0 machines sent, 1 failed, 2 already current
    failed      cygnus  see above
    ! exit 8: a machine does not have the release that this store last sent
    ! next: cygnus has an earlier push than this store expects: check that this is the newest and only copy of the store in use, then run `grid push cygnus --take-over`
    [exit 8]
    ");
}

#[test]
fn renamed_machine_with_waiting_service_is_taken_over_under_new_name() {
    let bench = with_billing();
    bench.grid(&["push", "--all"]).exits(0);
    bench.edit("[nodes.borealis]", "[nodes.bor]\naddress = \"borealis\"");
    bench.edit("node = \"borealis\"", "node = \"bor\"");
    let waits = bench.grid(&["push", "bor"]).exits(4);
    let status = bench.grid(&["status"]).exits(0);
    bench.grid(&["forget", "borealis", "--yes"]).exits(0);
    bench.grid(&["push", "bor", "--take-over"]).exits(0);
    let after = bench.grid(&["status", "--exit-code"]).exits(0);
    insta::assert_snapshot!(told(&[waits, status, after]), @"
    $ grid push bor
    try  push 2  maria@lap3
    round 0  bor     named    billing waits until it is removed from borealis
    incomplete: 0 machines sent, 0 failed, 2 already current, 1 waits, 1 undeclared
    waits       bor       billing waits until it is removed from borealis
    undeclared  borealis  no longer in mesh.toml, last reached at borealis:[DIR]/mesh/machines/borealis/grid; may still run billing
    ! exit 4: a machine failed or is waiting for another
    ! next: bor is declared where borealis was last reached: if you renamed it, run `grid forget borealis`, then `grid push bor --take-over` (its services keep running); or rename it back to borealis
    [exit 4]
    $ grid status
    try  last push 2
    NODE      STATE       DETAILS
    atlas     current
    bor       waits       billing waits until it is removed from borealis
    borealis  undeclared  may hold billing; last reached at borealis:[DIR]/mesh/machines/borealis/grid
    cygnus    current
    4 machines: 2 current, 1 waits, 1 undeclared
    ! next: bor is declared where borealis was last reached: if you renamed it, run `grid forget borealis`, then `grid push bor --take-over` (its services keep running); or rename it back to borealis
    $ grid status --exit-code
    try  last push 3
    NODE    STATE    DETAILS
    atlas   current
    bor     current
    cygnus  current
    3 machines: 3 current
    ");
}

#[test]
fn mesh_rename_is_rejected_while_accounts_are_open() {
    let bench = all_current();
    bench.edit("name = \"try\"", "name = \"prod\"");
    let seen = [
        bench.grid(&["push", "--all"]).exits(3),
        bench.grid(&["status", "atlas"]).exits(0),
        bench.grid(&["rotate", "accounts/billing"]).exits(0),
    ];
    bench.grid(&["push", "--all", "--dry-run"]).exits(3);
    insta::assert_snapshot!(told(&seen), @r#"
    $ grid push --all
    ! error: cannot push: the mesh was renamed from try to prod after it was sent to atlas, borealis, cygnus; account names include the mesh name, so the accounts of try would stay open on their providers
    ! next: restore `name = "try"` in mesh.toml to continue as before
    ! next: to rename the mesh, run `grid unassign SERVICE` for each service and `grid push --behind` as try to close the accounts, then change the name and assign the services again
    [exit 3]
    $ grid status atlas
    prod  last push 1
    NODE   STATE   DETAILS
    atlas  behind  mesh renamed from try; grant list of accounts changed
    1 machine: 1 behind
    ! note: cannot push: the mesh was renamed from try to prod after it was sent to atlas, borealis, cygnus; account names include the mesh name, so the accounts of try would stay open on their providers
    ! next: restore `name = "try"` in mesh.toml to continue as before
    ! next: to rename the mesh, run `grid unassign SERVICE` for each service and `grid push --behind` as try to close the accounts, then change the name and assign the services again
    $ grid rotate accounts/billing
    minted accounts/billing, generation 2; the old generation is closed once it is unused
    behind now: atlas, borealis, cygnus
    ! note: cannot push: the mesh was renamed from try to prod after it was sent to atlas, borealis, cygnus; account names include the mesh name, so the accounts of try would stay open on their providers
    ! next: restore `name = "try"` in mesh.toml to continue as before
    ! next: to rename the mesh, run `grid unassign SERVICE` for each service and `grid push --behind` as try to close the accounts, then change the name and assign the services again
    "#);
    // The root that nobody declares has the mesh's name in it: that the machines are declared elsewhere is no news then.
    let declared = bench.read("mesh.toml");
    bench.file("mesh.toml", &declared.replace("/grid\"", "/prod\""));
    let seen = bench.grid(&["status", "atlas"]).exits(0);
    assert!(!seen.all().contains("grid forget"), "{}", seen.all());
    assert!(
        seen.all().contains("to continue as before"),
        "{}",
        seen.all()
    );
    bench.file("mesh.toml", &declared);
    // As it says.
    bench.edit("name = \"prod\"", "name = \"try\"");
    for service in ["billing", "accounts", "notice"] {
        bench.grid(&["unassign", service]).exits(0);
    }
    bench.grid(&["push", "--behind"]).exits(0);
    assert_eq!(bench.read("machines/atlas/accounts"), "");
    bench.edit("name = \"try\"", "name = \"prod\"");
    bench.grid(&["assign", "accounts", "atlas"]).exits(0);
    bench.grid(&["assign", "billing", "borealis"]).exits(0);
    bench.grid(&["push", "--all"]).exits(0);
    assert!(bench.read("machines/atlas/accounts").contains("prod"));
}

#[test]
fn removed_machine_is_distinguished_from_unknown_machine() {
    let bench = all_current();
    bench.edit("[nodes.cygnus]\nroot = \"machines/cygnus/grid\"\n", "");
    bench.edit("node = \"cygnus\"\n", "");
    let seen = [
        bench.grid(&["push", "cygnus"]).exits(2),
        bench.grid(&["hold", "cygnus", "gone"]).exits(2),
        bench.grid(&["status", "cygnus"]).exits(0),
        bench.grid(&["push", "zeus"]).exits(2),
    ];
    insta::assert_snapshot!(told(&seen), @"
    $ grid push cygnus
    ! error: cygnus is no longer declared, but may still have a release installed; it was last reached at cygnus:[DIR]/mesh/machines/cygnus/grid
    ! next: run `grid forget cygnus` once the machine is decommissioned, or declare it again to push to it
    [exit 2]
    $ grid hold cygnus gone
    ! error: cygnus is no longer declared, but may still have a release installed; it was last reached at cygnus:[DIR]/mesh/machines/cygnus/grid
    ! next: run `grid forget cygnus` once the machine is decommissioned, or declare it again to push to it
    [exit 2]
    $ grid status cygnus
    try  last push 1
    NODE    STATE       DETAILS
    cygnus  undeclared  may hold notice; last reached at cygnus:[DIR]/mesh/machines/cygnus/grid
    1 machine: 1 undeclared
    ! next: cygnus may still run notice: to remove its services and close their accounts, declare cygnus again with no services and push; once it is gone, run `grid forget cygnus`
    $ grid push zeus
    ! error: unknown machine zeus
    ! next: declared machines: atlas, borealis; to declare a new one, add `[nodes.zeus]` to mesh.toml
    [exit 2]
    ");
}

#[test]
fn forgetting_live_machine_warns_and_next_push_is_fenced() {
    let bench = all_current();
    let seen = [
        bench.grid(&["forget", "cygnus", "--yes"]).exits(0),
        bench.grid(&["push", "--behind"]).exits(8),
        bench.grid(&["push", "cygnus", "--take-over"]).exits(0),
    ];
    insta::assert_snapshot!(next(&seen), @"
    $ grid forget cygnus --yes
    ! next: the next push treats cygnus as new; a machine that still has its release is fenced (exit 8) until `grid push cygnus --take-over`
    $ grid push --behind
    ! next: cygnus has an earlier push than this store expects after `grid forget`: check that this is the newest and only copy of the store in use, then run `grid push cygnus --take-over`
    $ grid push cygnus --take-over
    ");
}

#[test]
fn unreachable_relocated_machine_gets_changed_address_hint() {
    let bench = all_current();
    bench.edit(
        "root = \"machines/cygnus/grid\"",
        "courier = \"ssh\"\naddress = \"127.0.0.1\"\nport = 1\nroot = \"/nowhere\"",
    );
    let pushed = next(&[bench.grid(&["push", "cygnus"]).exits(4)]);
    for told in [
        "! next: the `address` or `root` of cygnus changed: push to use the new location, or correct mesh.toml; if the machine at ",
        " is gone, run `grid forget cygnus`",
    ] {
        assert!(pushed.contains(told), "{pushed}");
    }
}

#[test]
fn invalid_machine_selector_gets_syntax_hint() {
    let bench = with_billing();
    let refused = [
        &["push", "atlas,borealis", "--dry-run"][..],
        &["push", "atlas,"],
        &["push", ","],
        &["push", "@eu,north"],
        &["push", "*"],
        &["push", "all"],
        &["status", "at*"],
        &["assign", "billing", "atlas,borealis"],
        &["hold", "atlas,borealis", "moving"],
        &["hold", "*", "moving"],
        &["forget", "atlas,borealis"],
        &["push", "mesh.toml"],
        &["push", "Zeus"],
    ];
    let seen = refused.map(|arguments| bench.grid(arguments).exits(2));
    let told = told(&seen);
    assert!(!told.contains("to declare a new one"), "{told}");
    insta::assert_snapshot!(told, @r#"
    $ grid push atlas,borealis --dry-run
    ! error: unknown machine atlas,borealis
    ! next: separate names with spaces, not commas: `grid push atlas borealis --dry-run`
    [exit 2]
    $ grid push atlas,
    ! error: unknown machine atlas,; did you mean atlas?
    ! next: separate names with spaces, not commas: `grid push atlas`
    [exit 2]
    $ grid push ,
    ! error: unknown machine ,
    ! next: declared machines: atlas, borealis, cygnus
    [exit 2]
    $ grid push @eu,north
    ! error: no machine has the tag @eu,north
    ! next: separate names with spaces, not commas: `grid push @eu @north`
    [exit 2]
    $ grid push *
    ! error: unknown machine *
    ! next: use `grid push --all` for all machines; patterns are not supported, so use full names or @TAG
    [exit 2]
    $ grid push all
    ! error: unknown machine all
    ! next: use `grid push --all` for all machines; patterns are not supported, so use full names or @TAG
    [exit 2]
    $ grid status at*
    ! error: unknown machine at*
    ! next: omit the name to select all machines; patterns are not supported, so use full names or @TAG
    [exit 2]
    $ grid assign billing atlas,borealis
    ! error: unknown machine atlas,borealis
    ! next: separate names with spaces, not commas: `grid assign billing atlas borealis`
    [exit 2]
    $ grid hold atlas,borealis moving
    ! error: unknown machine atlas,borealis
    ! next: this command takes one name at a time: atlas, then borealis; @TAG selects all machines with a tag
    [exit 2]
    $ grid hold * moving
    ! error: unknown machine *
    ! next: patterns are not supported, so use full names or @TAG
    [exit 2]
    $ grid forget atlas,borealis
    ! error: invalid name "atlas,borealis": a name may contain only lowercase letters, digits and hyphens, not ','
    ! next: pass a machine name from `grid status`, or @TAG
    [exit 2]
    $ grid push mesh.toml
    ! error: unknown machine mesh.toml
    ! next: a name may contain only lowercase letters, digits and hyphens, not '.'; declared machines: atlas, borealis, cygnus
    [exit 2]
    $ grid push Zeus
    ! error: unknown machine Zeus
    ! next: a name may contain only lowercase letters, digits and hyphens, not 'Z'; declared machines: atlas, borealis, cygnus
    [exit 2]
    "#);
}

#[test]
fn empty_mesh_gets_hint_to_add_machine() {
    let bench = Bench::new("[mesh]\nname = \"prod\"\n");
    for arguments in [
        &["check"][..],
        &["push", "--all"],
        &["push", "--behind"],
        &["status"],
    ] {
        let seen = bench.grid(arguments).exits(0).all();
        assert!(
            seen.contains("! next: this mesh has no machine yet: add [nodes.NAME] to mesh.toml"),
            "{seen}"
        );
    }
}
