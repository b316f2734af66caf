//! What is told of machines: how they are named, and which of them left, moved or were renamed.

use super::next;
use crate::support::{Bench, all_current, told, with_billing};

#[test]
fn machines_are_named_by_tag_wherever_they_are_named() {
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
    ! next: nothing goes to borealis, cygnus until `grid unhold NODE`; the hold stands in the declaration: commit it, so that others heed it
    $ grid status
    try  last push 1
    atlas     current
    borealis  on hold      moving house
    cygnus    on hold      moving house
    3 machines: 1 current, 2 on hold
    ! next: `grid unhold NODE` ends a hold
    $ grid unhold @eu
    borealis is not on hold any more
    cygnus is not on hold any more
    $ grid unhold @eu
    borealis was not on hold
    cygnus was not on hold
    $ grid unhold @us
    ! error: no machine carries the tag @us
    ! next: the tags of this mesh: eu
    [exit 2]
    $ grid trust @eu SHA256:8ca2+Wap+5kV5tTAnBkyoCtb9zAVQ2qpdBZ4L2L8fyQ
    ! error: a key is one machine's, and @eu are borealis, cygnus: name one
    [exit 2]
    $ grid forget @eu --yes
    forgot borealis: billing is taken as gone with it, and runs on if borealis lives
    forgot cygnus: notice is taken as gone with it, and runs on if cygnus lives
    behind now: borealis, cygnus
    ! next: the next push carries it: `grid push --behind`
    ! next: to forget is for a machine that is gone, and the next push takes borealis, cygnus for new. One that lives and holds what it was sent is fenced (exit 8), until `grid push borealis cygnus --take-over` replaces that
    ");
}

#[test]
fn a_machine_that_was_renamed_is_told_apart_from_another_store() {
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
    round 0  dorado    named    never sent                            fenced: it holds what this store sent to it as cygnus
             its log | [WHEN] maria@lap3 grid 0.1.0 push --all: [SHORT] applied
             nothing was changed there
    fenced: 0 machines sent, 1 failed, 2 already current, 1 undeclared
    failed      dorado  fenced: it holds what this store sent to it as cygnus
    undeclared  cygnus  it left the declaration, was last reached at cygnus:[DIR]/mesh/machines/cygnus/grid, and may hold notice
    ! exit 8: a machine does not hold what this store sent to it last
    ! next: dorado is the machine that was cygnus: `grid forget cygnus`, then `grid push dorado --take-over`, take it under its new name; or call it cygnus again
    [exit 8]
    $ grid forget cygnus --yes
    forgot cygnus: notice is taken as gone with it, and runs on if cygnus lives
    behind now: dorado
    ! next: the next push carries it: `grid push --behind`
    ! next: `grid status dorado` says what the last push found on dorado, which may have to be mended first
    $ grid push dorado
    try  push 3  maria@lap3
    round 0  dorado    fenced: it holds what an earlier push (1) of this store, or of a copy of it, sent
             its log | [WHEN] maria@lap3 grid 0.1.0 push --all: [SHORT] applied
             nothing was changed there
    fenced: 0 machines sent, 1 failed, 2 already current
    failed      dorado  fenced: it holds what an earlier push (1) of this store, or of a copy of it, sent
    ! exit 8: a machine does not hold what this store sent to it last
    ! next: dorado holds an earlier push than this store expects (its log is above): check that this is the newest and only copy of the store in use, then `grid push dorado --take-over` replaces the release
    [exit 8]
    $ grid status --exit-code
    try  last push 4
    atlas     current
    borealis  current
    dorado    current
    3 machines: 3 current
    ");
}

#[test]
fn a_copy_of_the_store_is_told_apart_and_so_is_a_machine_that_was_put_back() {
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
    round 0  cygnus    named    1 file of notice changed              fenced: it holds what a later push (2) of another copy of this store sent
             its log | [WHEN] maria@lap3 grid 0.1.0 push --all: [SHORT] applied
             its log | [WHEN] maria@lap3 grid 0.1.0 push cygnus: [SHORT] applied
             nothing was changed there
    fenced: 0 machines sent, 1 failed, 2 already current
    failed      cygnus  fenced: it holds what a later push (2) of another copy of this store sent
    ! exit 8: a machine does not hold what this store sent to it last
    ! next: cygnus holds what push 2 of this store sent, which this copy of the store does not know: it is an older one, or two are in use. Put the newest copy back in its place and push from that; or `grid push cygnus --take-over` replaces it, also with accounts that were cut or revoked since, and the other copy is then fenced in its turn
    [exit 8]
    $ grid push cygnus
    try  push 3  maria@lap3
    round 0  cygnus    named    1 file of notice changed              fenced: it holds what an earlier push (1) of this store, or of a copy of it, sent
             its log | [WHEN] maria@lap3 grid 0.1.0 push --all: [SHORT] applied
             nothing was changed there
    fenced: 0 machines sent, 1 failed, 2 already current
    failed      cygnus  fenced: it holds what an earlier push (1) of this store, or of a copy of it, sent
    ! exit 8: a machine does not hold what this store sent to it last
    ! next: cygnus holds an earlier push than this store expects (its log is above): check that this is the newest and only copy of the store in use, then `grid push cygnus --take-over` replaces the release
    [exit 8]
    ");
}

#[test]
fn a_renamed_machine_whose_service_waits_for_its_removal_is_taken_under_its_new_name() {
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
    undeclared  borealis  it left the declaration, was last reached at borealis:[DIR]/mesh/machines/borealis/grid, and may hold billing
    ! exit 4: some machine could not be sent to, applied or checked, or waits for one
    ! next: bor is declared where borealis was last reached. If that is the same machine under a new name: `grid forget borealis`, then `grid push bor --take-over` takes it under its new name, and what runs there runs on; or call it borealis again
    [exit 4]
    $ grid status
    try  last push 2
    atlas     current
    bor       waits        billing waits until it is removed from borealis
    borealis  undeclared   may hold billing; last reached at borealis:[DIR]/mesh/machines/borealis/grid
    cygnus    current
    4 machines: 2 current, 1 waits, 1 undeclared
    ! next: bor is declared where borealis was last reached. If that is the same machine under a new name: `grid forget borealis`, then `grid push bor --take-over` takes it under its new name, and what runs there runs on; or call it borealis again
    $ grid status --exit-code
    try  last push 3
    atlas   current
    bor     current
    cygnus  current
    3 machines: 3 current
    ");
}

#[test]
fn a_mesh_that_was_renamed_is_refused_before_an_account_is_left_open() {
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
    ! error: this mesh was called try when it was last sent to atlas, borealis, cygnus, and is called prod now: accounts carry the mesh's name, and those of try would stay open on their providers
    ! next: `name = "try"` in mesh.toml goes on as before
    ! next: to rename it, first take everything away as try: `grid unassign` each service, then `grid push --behind`, which closes the accounts; with the new name, assign them again
    [exit 3]
    $ grid status atlas
    prod  last push 1
    atlas  behind       it was sent to as part of the mesh try; the list of accounts is written otherwise
    1 machine: 1 behind
    ! note: this mesh was called try when it was last sent to atlas, borealis, cygnus, and is called prod now: a push refuses, since accounts carry the mesh's name, and those of try would stay open on their providers
    ! next: `name = "try"` in mesh.toml goes on as before
    ! next: to rename it, first take everything away as try: `grid unassign` each service, then `grid push --behind`, which closes the accounts; with the new name, assign them again
    $ grid rotate accounts/billing
    minted accounts/billing, generation 2; the older one goes once nobody uses it
    behind now: atlas, borealis, cygnus
    ! note: this mesh was called try when it was last sent to atlas, borealis, cygnus, and is called prod now: a push refuses, since accounts carry the mesh's name, and those of try would stay open on their providers
    ! next: `name = "try"` in mesh.toml goes on as before
    ! next: to rename it, first take everything away as try: `grid unassign` each service, then `grid push --behind`, which closes the accounts; with the new name, assign them again
    "#);
    // The root that nobody declares has the mesh's name in it: that the machines are declared elsewhere is no news then.
    let declared = bench.read("mesh.toml");
    bench.file("mesh.toml", &declared.replace("/grid\"", "/prod\""));
    let seen = bench.grid(&["status", "atlas"]).exits(0);
    assert!(!seen.all().contains("grid forget"), "{}", seen.all());
    assert!(seen.all().contains("goes on as before"), "{}", seen.all());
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
fn a_machine_that_left_the_declaration_is_told_from_one_that_never_was() {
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
    ! error: cygnus left the declaration, and may still hold what it was sent; it was last reached at cygnus:[DIR]/mesh/machines/cygnus/grid
    ! next: `grid forget cygnus` takes it as gone, once it is; to send to it again, declare it again
    [exit 2]
    $ grid hold cygnus gone
    ! error: cygnus left the declaration, and may still hold what it was sent; it was last reached at cygnus:[DIR]/mesh/machines/cygnus/grid
    ! next: `grid forget cygnus` takes it as gone, once it is; to send to it again, declare it again
    [exit 2]
    $ grid status cygnus
    try  last push 1
    cygnus  undeclared   may hold notice; last reached at cygnus:[DIR]/mesh/machines/cygnus/grid
    1 machine: 1 undeclared
    ! next: cygnus may hold notice: if it lives, declare cygnus again, give notice another `node` or none, and push: that closes the accounts there and takes all of it away; once cygnus is gone, `grid forget cygnus` has it named no more
    $ grid push zeus
    ! error: there is no machine zeus in this mesh
    ! next: the machines of this mesh: atlas, borealis; `[nodes.zeus]` in mesh.toml declares another
    [exit 2]
    ");
}

#[test]
fn a_machine_that_is_forgotten_and_lives_is_told_before_and_at_the_fence() {
    let bench = all_current();
    let seen = [
        bench.grid(&["forget", "cygnus", "--yes"]).exits(0),
        bench.grid(&["push", "--behind"]).exits(8),
        bench.grid(&["push", "cygnus", "--take-over"]).exits(0),
    ];
    insta::assert_snapshot!(next(&seen), @r#"
    $ grid forget cygnus --yes
    ! next: the next push carries it: `grid push --behind`
    ! next: to forget is for a machine that is gone, and the next push takes cygnus for new. One that lives and holds what it was sent is fenced (exit 8), until `grid push cygnus --take-over` replaces that
    $ grid push --behind
    ! next: cygnus holds an earlier push than this store expects after `grid forget` (its log is above): check that this is the newest and only copy of the store in use, then `grid push cygnus --take-over` replaces the release
    $ grid push cygnus --take-over
    "#);
}

#[test]
fn a_machine_that_is_declared_elsewhere_is_not_said_to_be_gone() {
    let bench = all_current();
    bench.edit(
        "root = \"machines/cygnus/grid\"",
        "courier = \"ssh\"\naddress = \"127.0.0.1\"\nport = 1\nroot = \"/nowhere\"",
    );
    let pushed = next(&[bench.grid(&["push", "cygnus"]).exits(4)]);
    for told in [
        "! next: cygnus is declared elsewhere than it was last reached: if that is right, the next push asks there, and goes on; if it is wrong, put its `address` or `root` right; if the machine at ",
        " is gone, `grid forget cygnus` takes it as gone",
    ] {
        assert!(pushed.contains(told), "{pushed}");
    }
}

#[test]
fn what_can_be_no_machines_name_has_a_hint_of_how_several_are_named() {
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
    assert!(!told.contains("declares another"), "{told}");
    insta::assert_snapshot!(told, @r#"
    $ grid push atlas,borealis --dry-run
    ! error: there is no machine atlas,borealis in this mesh
    ! next: spaces stand between names, and no commas: `grid push atlas borealis --dry-run`
    [exit 2]
    $ grid push atlas,
    ! error: there is no machine atlas, in this mesh; did you mean atlas?
    ! next: spaces stand between names, and no commas: `grid push atlas`
    [exit 2]
    $ grid push ,
    ! error: there is no machine , in this mesh
    ! next: the machines of this mesh: atlas, borealis, cygnus
    [exit 2]
    $ grid push @eu,north
    ! error: no machine carries the tag @eu,north
    ! next: spaces stand between names, and no commas: `grid push @eu @north`
    [exit 2]
    $ grid push *
    ! error: there is no machine * in this mesh
    ! next: `grid push --all` names every machine, @TAG names all that carry a tag, and else each is named in full
    [exit 2]
    $ grid push all
    ! error: there is no machine all in this mesh
    ! next: `grid push --all` names every machine, @TAG names all that carry a tag, and else each is named in full
    [exit 2]
    $ grid status at*
    ! error: there is no machine at* in this mesh
    ! next: without a name it is all machines, @TAG names all that carry a tag, and else each is named in full
    [exit 2]
    $ grid assign billing atlas,borealis
    ! error: there is no machine atlas,borealis in this mesh
    ! next: spaces stand between names, and no commas: `grid assign billing atlas borealis`
    [exit 2]
    $ grid hold atlas,borealis moving
    ! error: there is no machine atlas,borealis in this mesh
    ! next: this command takes one name at a time: atlas, then borealis; @TAG names all machines that carry a tag
    [exit 2]
    $ grid hold * moving
    ! error: there is no machine * in this mesh
    ! next: @TAG names all that carry a tag, and else each is named in full
    [exit 2]
    $ grid forget atlas,borealis
    ! error: "atlas,borealis" is no name: a name has only lowercase letters, digits and hyphens, not ','
    ! next: name one machine, as `grid status` does, or all that carry a tag by @TAG
    [exit 2]
    $ grid push mesh.toml
    ! error: there is no machine mesh.toml in this mesh
    ! next: a name has only lowercase letters, digits and hyphens, not '.'; the machines of this mesh: atlas, borealis, cygnus
    [exit 2]
    $ grid push Zeus
    ! error: there is no machine Zeus in this mesh
    ! next: a name has only lowercase letters, digits and hyphens, not 'Z'; the machines of this mesh: atlas, borealis, cygnus
    [exit 2]
    "#);
}

#[test]
fn a_mesh_without_a_machine_is_told_to_declare_one() {
    let bench = Bench::new("[mesh]\nname = \"prod\"\n");
    for arguments in [
        &["check"][..],
        &["push", "--all"],
        &["push", "--behind"],
        &["status"],
    ] {
        let seen = bench.grid(arguments).exits(0).all();
        assert!(
            seen.contains(
                "! next: this mesh has no machine yet: write [nodes.NAME] into mesh.toml"
            ),
            "{seen}"
        );
    }
}
