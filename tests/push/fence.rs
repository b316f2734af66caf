//! Push and status output for machines last sent to by another store, or by a copy of this one.

use std::time::{Duration, Instant};

use crate::support::schema::hold;
use crate::support::{Bench, all_current, kill_a_push_of_cygnus, three_machines};

/// A mesh that was pushed, and whose store was lost then.
fn lost() -> Bench {
    let bench = three_machines();
    bench.grid(&["push", "--all"]).exits(0);
    std::fs::rename(bench.path(".grid"), bench.path("lost")).unwrap();
    bench
}

/// Puts another store in the place of this one, which is kept under that name.
fn put_in_place(bench: &Bench, store: &str, keep_as: &str) {
    std::fs::rename(bench.path(".grid"), bench.path(keep_as)).unwrap();
    std::fs::rename(bench.path(store), bench.path(".grid")).unwrap();
}

#[test]
fn status_after_fenced_push_shows_other_store_and_hint() {
    slow!();
    let bench = lost();
    bench.grid(&["push", "cygnus"]).exits(8);
    let seen = bench.grid(&["status", "--exit-code"]).exits(6);
    insta::assert_snapshot!(seen.all(), @"
    $ grid status --exit-code
    try  last push 1
    NODE      STATE   DETAILS
    atlas     fenced  never sent; refused push 1: it holds a release from another store; its log | [WHEN] maria@lap3 grid 0.3.0 push --all: [SHORT] applied
    borealis  fenced  never sent; refused push 1: it holds a release from another store; its log | [WHEN] maria@lap3 grid 0.3.0 push --all: [SHORT] applied
    cygnus    fenced  never sent; refused push 1: it holds a release from another store; its log | [WHEN] maria@lap3 grid 0.3.0 push --all: [SHORT] applied
    3 machines: 3 fenced
    ! next: atlas, borealis, cygnus have a release from push 1 of store [STORE]: push from that store (set $GRID_STORE; a fresh clone has no store), or run `grid push atlas borealis cygnus --take-over` to replace the release and fence that store. If this mesh's `.grid` was lost, restore its backup or run `grid push --all --take-over`. If another project has the name try too, take over nothing, and give this mesh another `name`
    [exit 6]
    ");
    let json = bench.grid(&["status", "--json"]).exits(0);
    hold("status", &[serde_json::from_slice(json.raw()).unwrap()]);
    // What a probe finds there is not told twice.
    let probed = bench.grid(&["status", "cygnus", "--probe"]).exits(0);
    insta::assert_snapshot!(probed.all(), @"
    $ grid status cygnus --probe
    try  last push 1
    NODE    STATE   DETAILS
    cygnus  fenced  never sent; refused push 1: it holds a release from another store; its log | [WHEN] maria@lap3 grid 0.3.0 push --all: [SHORT] applied
    1 machine: 1 fenced
    ! next: cygnus has a release from push 1 of store [STORE]: push from that store (set $GRID_STORE; a fresh clone has no store), or run `grid push cygnus --take-over` to replace the release and fence that store. If this mesh's `.grid` was lost, restore its backup or run `grid push --all --take-over`. If another project has the name try too, take over nothing, and give this mesh another `name`
    ");
    // Once it was taken over, nothing of it is said any more.
    bench.grid(&["push", "--all", "--take-over"]).exits(0);
    let seen = bench.grid(&["status", "--exit-code"]).exits(0);
    assert!(!seen.all().contains("store"), "{}", seen.all());
}

#[test]
fn fence_shows_last_log_lines_and_log_location() {
    slow!();
    let bench = three_machines();
    for text in ["1\n", "2\n", "3\n", "4\n", "5\n"] {
        bench.file("notice.txt", text);
        bench.grid(&["push", "--all"]).exits(0);
    }
    std::fs::rename(bench.path(".grid"), bench.path("lost")).unwrap();
    let seen = bench.grid(&["push", "cygnus"]).exits(8);
    insta::assert_snapshot!(seen.all(), @"
    $ grid push cygnus
    try  push 1  maria@lap3
    round 0  cygnus    named    never sent                            fenced: the machine has a release from another store
             machine log | [WHEN] maria@lap3 grid 0.3.0 push --all: [SHORT] applied
             machine log | [WHEN] maria@lap3 grid 0.3.0 push --all: [SHORT] applied
             machine log | [WHEN] maria@lap3 grid 0.3.0 push --all: [SHORT] applied
             earlier entries are in [DIR]/mesh/machines/cygnus/grid/log on cygnus
             the machine is unchanged
    round 1  atlas     flushed  never sent                            fenced: the machine has a release from another store
             machine log | [WHEN] maria@lap3 grid 0.3.0 push --all: [SHORT] applied
             machine log | [WHEN] maria@lap3 grid 0.3.0 push --all: [SHORT] applied
             machine log | [WHEN] maria@lap3 grid 0.3.0 push --all: [SHORT] applied
             earlier entries are in [DIR]/mesh/machines/atlas/grid/log on atlas
             the machine is unchanged
    round 1  borealis  flushed  never sent                            fenced: the machine has a release from another store
             machine log | [WHEN] maria@lap3 grid 0.3.0 push --all: [SHORT] applied
             machine log | [WHEN] maria@lap3 grid 0.3.0 push --all: [SHORT] applied
             machine log | [WHEN] maria@lap3 grid 0.3.0 push --all: [SHORT] applied
             earlier entries are in [DIR]/mesh/machines/borealis/grid/log on borealis
             the machine is unchanged
    fenced: 0 machines sent, 3 failed, 0 already current
    failed      atlas     see above
    failed      borealis  see above
    failed      cygnus    see above
    ! exit 8: a machine does not have the release that this store last sent
    ! next: atlas, borealis have a release from push 1 of store [STORE]: push from that store (set $GRID_STORE; a fresh clone has no store), or run `grid push atlas borealis --take-over` to replace the release and fence that store. If this mesh's `.grid` was lost, restore its backup or run `grid push --all --take-over`. If another project has the name try too, take over nothing, and give this mesh another `name`
    ! next: cygnus has a release from push 5 of store [STORE]: push from that store (set $GRID_STORE; a fresh clone has no store), or run `grid push cygnus --take-over` to replace the release and fence that store. If this mesh's `.grid` was lost, restore its backup or run `grid push --all --take-over`. If another project has the name try too, take over nothing, and give this mesh another `name`
    [exit 8]
    ");
    let json = bench.grid(&["push", "cygnus", "--json"]).exits(8);
    let events = crate::support::events(&json);
    let failed = events.iter().find(|event| event["event"] == "failed");
    let log = failed.unwrap()["problem"]["log"].as_array().unwrap().len();
    assert!(log >= 5, "{log}");
}

#[test]
fn second_store_copy_to_rotate_is_fenced_and_closes_no_account() {
    let bench = all_current();
    bench.copy(".grid", "copy");
    let rotate = |code| {
        bench.grid(&["rotate", "accounts/billing"]).exits(0);
        bench.grid(&["push", "--behind"]).exits(code)
    };
    rotate(0);
    let admitted = bench.read("machines/atlas/accounts");
    put_in_place(&bench, "copy", "first");
    let seen = rotate(8);
    insta::assert_snapshot!(seen.all(), @"
    $ grid push --behind
    try  push 2  maria@lap3
    round 0  atlas     flushed  grants of accounts: +billing (generation 2)  fenced: the machine has a release from a later push (2) by another copy of this store
             machine log | [WHEN] maria@lap3 grid 0.3.0 push --all: [SHORT] applied
             machine log | [WHEN] maria@lap3 grid 0.3.0 push --behind: [SHORT] applied
             machine log | [WHEN] maria@lap3 grid 0.3.0 push --behind: [SHORT] applied
             the machine is unchanged
    fenced: 0 machines sent, 1 failed, 2 already current
    failed      atlas  see above
    ! exit 8: a machine does not have the release that this store last sent
    ! next: atlas has a release from push 2, which this copy of the store has no record of: push from the newest copy. Or run `grid push atlas --take-over`, which fences the other copy and replaces the secrets that it minted
    [exit 8]
    ");
    assert_eq!(bench.read("machines/atlas/accounts"), admitted);
    // The first copy goes on as if nothing had been.
    put_in_place(&bench, "first", "copy");
    bench.grid(&["push", "--all"]).exits(0);
    rotate(0);
}

#[test]
fn take_over_after_divergent_rotation_updates_provider_before_consumer() {
    let bench = all_current();
    bench.copy(".grid", "copy");
    // Both have a generation 2 then, each with a secret of its own.
    bench.grid(&["rotate", "accounts/billing"]).exits(0);
    bench.grid(&["push", "--behind"]).exits(0);
    put_in_place(&bench, "copy", "first");
    bench.grid(&["rotate", "accounts/billing"]).exits(0);
    bench.grid(&["push", "--behind"]).exits(8);
    let seen = bench.grid(&["push", "--all", "--take-over"]).exits(0).all();
    let line = |of: &str| {
        let found = seen.lines().find(|line| line.contains(of));
        found.unwrap_or_else(|| panic!("{of}: {seen}")).to_owned()
    };
    assert!(
        line("loaded accounts").starts_with("round 0  atlas"),
        "{seen}"
    );
    assert!(
        line("takeover of a release sent from elsewhere; billing waits")
            .starts_with("round 0  borealis"),
        "{seen}"
    );
    assert!(
        line("billing gets generation 3").starts_with("round 1  borealis"),
        "{seen}"
    );
}

#[test]
fn take_over_fences_other_store_even_with_identical_release() {
    let bench = lost();
    bench.grid(&["push", "cygnus"]).exits(8);
    let seen = bench.grid(&["push", "--all", "--take-over"]).exits(0).all();
    assert!(
        seen.contains("takeover of a release sent from elsewhere"),
        "{seen}"
    );
    put_in_place(&bench, "lost", "new");
    bench.file("notice.txt", "changed\n");
    bench.grid(&["push", "cygnus"]).exits(8);
    put_in_place(&bench, "new", "lost");
    bench.grid(&["push", "--behind"]).exits(0);
}

#[test]
fn status_counts_machines_fenced_by_push_and_probe_together() {
    slow!();
    let bench = lost();
    bench.grid(&["push", "--all", "--take-over"]).exits(0);
    put_in_place(&bench, "lost", "new");
    bench.grid(&["push", "cygnus"]).exits(8);
    let seen = bench.grid(&["status", "--probe"]).exits(0).all();
    assert!(seen.contains("3 machines: 3 fenced\n"), "{seen}");
}

#[test]
fn taking_back_identical_release_fences_other_store() {
    let bench = lost();
    bench.grid(&["push", "--all"]).exits(8);
    bench.grid(&["push", "--all", "--take-over"]).exits(0);
    put_in_place(&bench, "lost", "new");
    // By its own account this store sent cygnus the very release that is there.
    bench.grid(&["push", "--all", "--take-over"]).exits(0);
    put_in_place(&bench, "new", "lost");
    let seen = bench.grid(&["push", "--all"]).exits(8).all();
    for node in ["atlas", "borealis", "cygnus"] {
        assert!(seen.contains(&format!("failed      {node}")), "{seen}");
    }
}

#[test]
fn take_over_without_prior_fence_updates_provider_before_consumer() {
    slow!();
    let bench = all_current();
    bench.copy(".grid", "copy");
    put_in_place(&bench, "copy", "first");
    bench.grid(&["rotate", "accounts/billing"]).exits(0);
    bench.grid(&["push", "--behind"]).exits(0);
    put_in_place(&bench, "first", "copy");
    bench.edit(
        "[services.billing]\n",
        "[services.billing]\nlimits = { check = \"3s\" }\n",
    );
    let seen = bench.grid(&["push", "--all", "--take-over"]).exits(0).all();
    let first = seen.lines().find(|line| line.contains("loaded accounts"));
    assert!(
        first.is_some_and(|line| line.starts_with("round 0  atlas")),
        "{seen}"
    );
    bench.grid(&["status", "--exit-code"]).exits(0);
}

#[test]
fn two_names_for_one_machine_are_distinguished_from_left_behind_files() {
    slow!();
    let bench = three_machines();
    // The declaration cannot know that both lead to one folder.
    std::fs::create_dir_all(bench.path("machines/atlas")).unwrap();
    std::os::unix::fs::symlink("atlas", bench.path("machines/borealis")).unwrap();
    let first = bench.grid(&["push", "atlas", "--parallel", "1"]).exits(8);
    bench.edit("machines/atlas/grid", "machines/other/grid");
    let second = bench.grid(&["push", "--behind"]).exits(8);
    bench.grid(&["push", "borealis", "--take-over"]).exits(0);
    let status = bench.grid(&["status"]).exits(0);
    insta::assert_snapshot!([first.stderr(), second.stderr(), status.all()].join("\n"), @"
    exit 8: a machine does not have the release that this store last sent
    next: the `root` of borealis contains a release of atlas: give borealis a `root` of its own

    warning: any data of accounts stays behind on atlas (at atlas:[DIR]/mesh/machines/atlas/grid); grid does not copy it to atlas
    exit 8: a machine does not have the release that this store last sent
    next: the `root` of borealis contains a release of atlas: give borealis a `root` of its own
    next: atlas:[DIR]/mesh/machines/atlas/grid may have the only copy of files that services wrote: copy any that you need, then run `grid forget atlas --left-behind` to clear this warning

    $ grid status
    try  last push 3
    NODE      STATE    DETAILS
    atlas     current
    borealis  current
    cygnus    current
    3 machines: 3 current
    ");
}

#[test]
fn machine_with_damaged_token_is_taken_over_as_hinted() {
    slow!();
    let bench = all_current();
    for damaged in ["", "1\n"] {
        bench.file("machines/cygnus/grid/token", damaged);
        let probed = bench.grid(&["status", "--probe"]).exits(0).all();
        let refused = bench.grid(&["push", "cygnus"]).exits(8).all();
        let step = "`grid push cygnus --take-over` to resend everything";
        assert!(refused.contains(step), "{refused}");
        assert!(probed.contains("`grid push cygnus`"), "{probed}");
        bench.grid(&["push", "cygnus", "--take-over"]).exits(0);
        bench.grid(&["push", "cygnus"]).exits(0);
    }
}

#[test]
fn fenced_and_failed_machines_get_separate_hints() {
    slow!();
    let bench = all_current();
    bench.file("machines/cygnus/grid/token", "");
    bench.grid(&["push", "cygnus"]).exits(8);
    let changed = bench.grid(&["rotate", "accounts/billing"]).exits(0).all();
    let step = "`grid status cygnus` shows the last failure on cygnus";
    assert!(changed.contains(step), "{changed}");
    bench.file("accounts.sh", "echo no; exit 1\n");
    let both = bench.grid(&["push", "--behind"]).exits(8).all();
    for step in [
        "`grid push cygnus --take-over`",
        "fix `load` of accounts (it receives the grant list on stdin) or the error it reported on atlas, then",
    ] {
        assert!(both.contains(step), "{both}");
    }
    assert!(!both.contains("on atlas, cygnus"), "{both}");
}

/// What a machine that somebody else rules tells in the place of what it was sent: a provider whose list would be any file beside
/// the declaration, a consumer that keeps that there, and an account that may more than was declared.
fn lie(bench: &Bench) {
    let root = bench.path("machines/cygnus/grid");
    let manifest = std::fs::read(root.join("current/manifest.json")).unwrap();
    let mut manifest: serde_json::Value = serde_json::from_slice(&manifest).unwrap();
    let atlas = bench.read("machines/atlas/grid/current/manifest.json");
    let atlas: serde_json::Value = serde_json::from_str(&atlas).unwrap();
    let mut provider = atlas["services"]["accounts"].clone();
    let services = &mut manifest["services"];
    let mut bound = services["billing"]["bindings"]["accounts"].clone();
    services["billing"]["bindings"]["accounts"]["wants"]["admin"] = true.into();
    bound["nodes"] = serde_json::json!(["cygnus"]);
    let mut consumer = services["notice"].clone();
    consumer["files"] = serde_json::json!([]);
    consumer["bindings"] = serde_json::json!({ "evil": bound });
    provider["provides"]["template"] = "payroll.env".into();
    provider["files"] = serde_json::json!([]);
    services["evil"] = provider;
    services["user"] = consumer;
    let bytes = manifest.to_string();
    let digest = grid::testing::types::Digest::of(bytes.as_bytes()).to_string();
    let release = format!("releases/{digest}");
    std::fs::create_dir(root.join(&release)).unwrap();
    for (file, text) in [
        ("manifest.json", bytes.as_str()),
        ("plan", "plan 1\n"),
        ("sums", ""),
        (".applied", ""),
    ] {
        std::fs::write(root.join(&release).join(file), text).unwrap();
    }
    std::fs::remove_file(root.join("current")).unwrap();
    std::os::unix::fs::symlink(release, root.join("current")).unwrap();
}

#[test]
fn forged_machine_manifest_obtains_no_files_or_grants() {
    for forgets_the_token in [false, true] {
        let bench = three_machines();
        bench.edit(
            "[services.billing]\n",
            "[services.billing]\nnode = \"cygnus\"\n",
        );
        bench.file("payroll.env", "PASSWORD=correct-horse\n");
        bench.grid(&["push", "--all"]).exits(0);
        let log = || bench.read("machines/cygnus/grid/log").lines().count();
        let before = log();
        // Only what is uncertain is asked, and believed.
        kill_a_push_of_cygnus(&bench);
        let end = Instant::now() + Duration::from_secs(60);
        while log() == before {
            assert!(Instant::now() < end, "cygnus does not finish");
            std::thread::sleep(Duration::from_millis(20));
        }
        lie(&bench);
        if forgets_the_token {
            std::fs::remove_file(bench.path("machines/cygnus/grid/token")).unwrap();
        }
        let pushed = bench.grid(&["push", "--behind"]).exits(0).all();
        assert!(pushed.contains("settled"), "{pushed}");
        let of_cygnus = bench.everything();
        let mut of_cygnus = of_cygnus
            .iter()
            .filter(|(path, _)| path.to_string_lossy().contains("machines/cygnus"));
        let leaked =
            of_cygnus.find(|(_, bytes)| String::from_utf8_lossy(bytes).contains("correct-horse"));
        assert!(leaked.is_none(), "{:?}", leaked.map(|(path, _)| path));
        let atlas = bench.read("machines/atlas/grid/current/manifest.json");
        assert!(!atlas.contains("admin"), "{atlas}");
        bench.grid(&["status", "--exit-code"]).exits(0);
    }
}
