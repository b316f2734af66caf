//! Output of pushes to machines that are local directories.

use crate::support::{all_current, events, three_machines, told, with_billing};

#[test]
fn push_flushes_provider_and_second_push_transfers_nothing() {
    let bench = three_machines();
    bench.grid(&["push", "--all"]).exits(0);
    let assigned = bench.grid(&["assign", "billing", "borealis"]).exits(0);
    let first = bench.grid(&["push", "borealis"]).exits(0);
    assert_eq!(bench.read("machines/atlas/accounts").lines().count(), 1);
    let second = bench.grid(&["push", "borealis"]).exits(0);
    insta::assert_snapshot!(assigned.all() + &first.all() + &second.all(), @"
    $ grid assign billing borealis
    assigned billing to borealis
    minted accounts/billing, generation 1
    behind now: atlas; billing will then start on borealis
    ! next: deploy the change with `grid push --behind`
    $ grid push borealis
    try  push 2  maria@lap3
    round 0  borealis  named    billing waits for accounts on atlas
    round 1  atlas     flushed  grants of accounts: +billing          sent [TIME] s, loaded accounts
    round 2  borealis  named    billing added, 8 files                sent [TIME] s, check ok
    done: 2 machines sent, 0 failed, 1 already current
    $ grid push borealis
    try  push 3  maria@lap3
    contact  borealis  named    verified, nothing to repair
    done: 0 machines sent, 0 failed, 3 already current
    ");
}

#[test]
fn consumer_waits_for_held_provider_and_hint_names_hold() {
    let bench = three_machines();
    bench.grid(&["push", "--all"]).exits(0);
    let held = bench
        .grid(&["hold", "atlas", "in the rack on Monday"])
        .exits(0);
    bench.grid(&["assign", "billing", "borealis"]).exits(0);
    let pushed = bench.grid(&["push", "borealis"]).exits(4);
    let status = bench.grid(&["status", "--exit-code"]).exits(6);
    assert_eq!(bench.read("machines/atlas/accounts"), "");
    insta::assert_snapshot!(held.all() + &pushed.all() + &status.all(), @"
    $ grid hold atlas in the rack on Monday
    atlas is on hold: in the rack on Monday
    ! next: pushes skip atlas until `grid unhold atlas`; commit the declaration to share the hold
    $ grid push borealis
    try  push 2  maria@lap3
    round 0  borealis  named    billing waits for accounts on atlas
    contact  borealis  named    verified, nothing to repair
    incomplete: 0 machines sent, 0 failed, 1 already current, 1 waits, 1 on hold: atlas (in the rack on Monday)
    waits       borealis  billing waits for accounts on atlas: atlas is on hold (in the rack on Monday)
    on hold     atlas     grant list of accounts is out of date
    ! exit 4: a machine failed or is waiting for another
    ! next: run `grid unhold atlas`, then `grid push --behind`; if atlas is permanently gone, remove it from mesh.toml and run `grid forget atlas`
    [exit 4]
    $ grid status --exit-code
    try  last push 2
    NODE      STATE    DETAILS
    atlas     on hold  in the rack on Monday; grant list of accounts is out of date; grants of accounts: +billing
    borealis  waits    billing waits for accounts on atlas: atlas is on hold (in the rack on Monday)
    cygnus    current
    3 machines: 1 current, 1 waits, 1 on hold
    ! next: `grid unhold atlas` ends its hold
    [exit 6]
    ");
    bench.grid(&["unhold", "atlas"]).exits(0);
    bench.grid(&["push", "--behind"]).exits(0);
    bench.grid(&["status", "--exit-code"]).exits(0);
}

#[test]
fn push_of_held_machine_exits_4_and_tag_skips_it() {
    let bench = three_machines();
    bench.edit(
        "[nodes.cygnus]",
        "[nodes.cygnus]\ntags = [\"eu\"]\nhold = \"disk\"",
    );
    bench.edit("[nodes.atlas]", "[nodes.atlas]\ntags = [\"eu\"]");
    let named = bench.grid(&["push", "cygnus", "atlas"]).exits(4);
    let tagged = bench.grid(&["push", "@eu"]).exits(0);
    insta::assert_snapshot!(named.all() + &tagged.all(), @"
    $ grid push cygnus atlas
    try  push 1  maria@lap3
    round 0  atlas     named    never sent                            sent [TIME] s, loaded accounts
    round 1  borealis  flushed  never sent                            sent [TIME] s
    incomplete: 2 machines sent, 0 failed, 0 already current, 1 on hold: cygnus (disk)
    on hold     cygnus  named, but skipped; notice will not run anywhere until this machine is updated
    ! exit 4: a machine failed or is waiting for another
    ! next: run `grid unhold cygnus`, then `grid push --behind`; if cygnus is permanently gone, remove it from mesh.toml and run `grid forget cygnus`
    [exit 4]
    $ grid push @eu
    try  push 2  maria@lap3
    contact  atlas     named    verified, nothing to repair
    done: 0 machines sent, 0 failed, 2 already current, 1 on hold: cygnus (disk)
    on hold     cygnus  notice will not run anywhere until this machine is updated
    ");
}

#[test]
fn failed_push_reports_failure_rollback_and_waiting_services() {
    let mut bench = three_machines();
    bench.grid(&["push", "--all"]).exits(0);
    bench.grid(&["assign", "billing", "borealis"]).exits(0);
    bench.add_program("mktemp", "echo disk full >&2; exit 1");
    let failed = bench.grid(&["push", "borealis"]).exits(4);
    let status = bench.grid(&["status"]).exits(0);
    insta::assert_snapshot!(failed.all() + &status.all(), @"
    $ grid push borealis
    try  push 2  maria@lap3
    round 0  borealis  named    billing waits for accounts on atlas
    round 1  atlas     flushed  grants of accounts: +billing          failed at load of accounts: command exited with 1; and the rollback failed: accounts: command exited with 1
             accounts | disk full
             accounts | [rollback output:]
             accounts | disk full
             rolled back to the previous release
    contact  borealis  named    verified, nothing to repair
    error: accounts on atlas is down: the rollback failed to restore it
    incomplete: 0 machines sent, 1 failed, 1 already current, 1 waits
    failed      atlas     see above
    waits       borealis  billing waits for accounts on atlas: atlas failed
    accounts on atlas is down, with the version of push 1: its change did not arrive, because it failed
    ! error: accounts on atlas is down: the rollback failed to restore it
    ! exit 4: a machine failed or is waiting for another
    ! next: fix `load` of accounts (it receives the grant list on stdin) or the error it reported on atlas, then run `grid push --behind`
    [exit 4]
    $ grid status
    try  last push 2
    NODE      STATE        DETAILS
    atlas     rolled back  push 2: failed at load of accounts: command exited with 1; and the rollback failed: accounts: command exited with 1; grants of accounts: +billing
    borealis  waits        billing waits for accounts on atlas: atlas failed
    cygnus    current
    3 machines: 1 current, 1 waits, 1 rolled back
    ! next: `grid history 2` shows why atlas was rolled back
    ! next: fix the cause, then retry with `grid push --behind`
    ");
    std::fs::remove_file(bench.path("programs/mktemp")).unwrap();
    bench.grid(&["push", "--behind"]).exits(0);
    assert_eq!(bench.read("machines/atlas/accounts").lines().count(), 1);
}

#[test]
fn push_behind_recovers_rolled_back_machine_after_fix() {
    let bench = three_machines();
    // The read-back is retried for as long as the load may take.
    bench.edit(
        "[services.accounts]\n",
        "[services.accounts]\nlimits = { load = \"5s\" }\n",
    );
    bench.grid(&["push", "--all"]).exits(0);
    bench.grid(&["assign", "billing", "borealis"]).exits(0);
    // The provider is down: nothing that is composed changes when it comes back.
    std::fs::remove_file(bench.path("machines/atlas/accounts")).unwrap();
    std::fs::create_dir(bench.path("machines/atlas/accounts")).unwrap();
    bench.grid(&["push", "borealis"]).exits(4);
    std::fs::remove_dir_all(bench.path("machines/atlas/accounts")).unwrap();
    bench.grid(&["push", "--behind"]).exits(0);
    assert_eq!(bench.read("machines/atlas/accounts").lines().count(), 1);
}

#[test]
fn only_a_successful_load_that_has_verified_itself_skips_its_read_back() {
    let provider = |load: &str, port: u16| {
        format!(
            "limits.load = '3s'\nprovides = {{ kind = 'custom', port = {port}, template = 'list.j2', \
             load = ['sh', '-c', '{load}'], check = ['false'] }}\n"
        )
    };
    let verified = provider("echo grid-verified", 1);
    let second = format!(
        "{verified}[services.second]\nnode = 'm'\n{}",
        provider("true", 2)
    );
    for (keys, code, text) in [
        (verified, 0, "loaded app"),
        (provider("echo grid-verified; exit 1", 1), 4, "load of app"),
        (second, 4, "verification failed"),
    ] {
        let bench = crate::support::one_service(&keys);
        bench.file("list.j2", "");
        let pushed = bench.grid(&["push", "--behind"]).exits(code).prints(text);
        assert!(!pushed.all().contains("grid-verified"), "{}", pushed.all());
    }
}

#[test]
fn failed_apply_rolls_back_and_shows_prefixed_output() {
    let bench = three_machines();
    bench.grid(&["push", "--all"]).exits(0);
    bench.edit(
        "[services.notice]\n",
        "[services.notice]\napply = [\"sh\", \"-c\", \"echo no such printer; exit 3\"]\n",
    );
    bench.file("notice.txt", "changed\n");
    let failed = bench.grid(&["push", "cygnus"]).exits(4);
    insta::assert_snapshot!(failed.all(), @"
    $ grid push cygnus
    try  push 2  maria@lap3
    round 0  cygnus    named    1 file of notice changed; command of notice changed: apply  failed at apply of notice: command exited with 3
             notice | no such printer
             rolled back to the previous release
    incomplete: 0 machines sent, 1 failed, 2 already current
    failed      cygnus  see above
    notice on cygnus runs the version of push 1: its change did not arrive, because it failed
    ! exit 4: a machine failed or is waiting for another
    ! next: fix `apply` of notice or the error it reported on cygnus, then run `grid push --behind`
    ! next: to withdraw the failed version of notice and end its retries, run `grid rollback notice --to 1`
    [exit 4]
    ");
}

#[test]
fn machine_deployed_by_another_store_is_fenced_until_take_over() {
    let bench = three_machines();
    bench.grid(&["push", "--all"]).exits(0);
    std::fs::rename(bench.path(".grid"), bench.path("lost")).unwrap();
    let fenced = bench.grid(&["push", "cygnus"]).exits(8);
    insta::assert_snapshot!(fenced.all(), @"
    $ grid push cygnus
    try  push 1  maria@lap3
    round 0  cygnus    named    never sent                            fenced: the machine has a release from another store
             machine log | [WHEN] maria@lap3 grid 0.3.0 push --all: [SHORT] applied
             the machine is unchanged
    round 1  atlas     flushed  never sent                            fenced: the machine has a release from another store
             machine log | [WHEN] maria@lap3 grid 0.3.0 push --all: [SHORT] applied
             the machine is unchanged
    round 1  borealis  flushed  never sent                            fenced: the machine has a release from another store
             machine log | [WHEN] maria@lap3 grid 0.3.0 push --all: [SHORT] applied
             the machine is unchanged
    fenced: 0 machines sent, 3 failed, 0 already current
    failed      atlas     see above
    failed      borealis  see above
    failed      cygnus    see above
    ! exit 8: a machine does not have the release that this store last sent
    ! next: atlas, borealis, cygnus have a release from push 1 of store [STORE]: push from that store (set $GRID_STORE; a fresh clone has no store), or run `grid push atlas borealis cygnus --take-over` to replace the release and fence that store. If this mesh's `.grid` was lost, restore its backup or run `grid push --all --take-over`. If another project has the name try too, take over nothing, and give this mesh another `name`
    [exit 8]
    ");
    bench.grid(&["push", "--all", "--take-over"]).exits(0);
    bench.grid(&["push", "--all"]).exits(0);
}

#[test]
fn exhausted_rounds_exit_5_and_next_push_continues() {
    let bench = three_machines();
    bench.grid(&["push", "--all"]).exits(0);
    bench.grid(&["assign", "billing", "borealis"]).exits(0);
    let first = bench
        .grid(&["push", "borealis", "--max-rounds", "1"])
        .exits(5);
    let second = bench.grid(&["push", "--behind"]).exits(0);
    insta::assert_snapshot!(first.all() + &second.all(), @"
    $ grid push borealis --max-rounds 1
    try  push 2  maria@lap3
    round 0  borealis  named    billing waits for accounts on atlas
    round 1  atlas     flushed  grants of accounts: +billing          sent [TIME] s, loaded accounts
    out of rounds: 1 machine sent, 0 failed, 1 already current, 1 behind
    behind      borealis  billing added, 8 files
    ! exit 5: round limit reached
    ! next: run `grid push --behind` to continue; --max-rounds raises the limit
    [exit 5]
    $ grid push --behind
    try  push 3  maria@lap3
    round 0  borealis  flushed  billing added, 8 files                sent [TIME] s, check ok
    done: 1 machine sent, 0 failed, 2 already current
    ");
}

#[test]
fn dry_run_reports_mints_and_sends_without_doing_them() {
    let bench = with_billing();
    let before = bench.grid(&["push", "--all", "--dry-run"]).exits(0);
    assert!(!bench.path(".grid").exists() && !bench.path("machines").exists());
    bench.grid(&["push", "--all"]).exits(0);
    bench.file("notice.txt", "changed\n");
    let status = bench.grid(&["status", "--json"]).exits(0);
    let after = bench.grid(&["push", "--behind", "--dry-run"]).exits(0);
    assert_eq!(bench.grid(&["status", "--json"]).raw(), status.raw());
    insta::assert_snapshot!(before.all() + &after.all(), @"
    $ grid push --all --dry-run
    try  dry run of push 1  maria@lap3
    to mint  accounts/billing, generation 1
    round 0  atlas     named    never sent                            would be sent 5 files, 1.4 KiB
    round 0  borealis  named    billing waits for accounts on atlas
    round 0  cygnus    named    never sent                            would be sent 1 file, 27 bytes
    round 1  borealis  named    never sent                            would be sent 8 files, 660 bytes
    dry run: 3 machines to send, 0 failed, 0 already current
    ! nothing was minted, sent or written, and no machine was contacted
    $ grid push --behind --dry-run
    try  dry run of push 2  maria@lap3
    round 0  cygnus    flushed  1 file of notice changed              would be sent 1 file, 8 bytes
    dry run: 1 machine to send, 0 failed, 2 already current
    ! nothing was minted, sent or written, and no machine was contacted
    ");
}

#[test]
fn json_prints_one_event_per_line_ending_with_exit_code() {
    let bench = with_billing();
    let pushed = bench.grid(&["push", "--all", "--json"]).exits(0);
    let events = events(&pushed);
    let names: Vec<&str> = events
        .iter()
        .map(|e| e["event"].as_str().unwrap())
        .collect();
    assert_eq!(names.first(), Some(&"began"));
    assert_eq!(names.iter().filter(|name| **name == "sent").count(), 3);
    assert!(names.contains(&"waits") && names.contains(&"minted"));
    let last = events.last().unwrap();
    assert_eq!(
        (&last["event"], &last["exit"]),
        (&"ended".into(), &0.into())
    );
}

#[test]
fn quiet_still_lists_sent_and_non_current_machines() {
    let bench = three_machines();
    bench.edit("[nodes.cygnus]", "[nodes.cygnus]\nhold = \"disk\"");
    let pushed = bench.grid(&["push", "--all", "--quiet"]).exits(0);
    insta::assert_snapshot!(pushed.all(), @"
    $ grid push --all --quiet
    round 0  atlas     named    never sent                            sent [TIME] s, loaded accounts
    round 0  borealis  named    never sent                            sent [TIME] s
    done: 2 machines sent, 0 failed, 0 already current, 1 on hold: cygnus (disk)
    on hold     cygnus  notice will not run anywhere until this machine is updated
    ");
}

#[test]
fn plaintext_secret_appears_only_in_consumer_binding() {
    let bench = with_billing();
    let mut printed = bench.grid(&["push", "--all", "-v"]).exits(0).bytes();
    let shown = bench
        .grid(&["provisions", "--show-secrets", "--json"])
        .exits(0);
    let view: serde_json::Value = serde_json::from_slice(shown.raw()).unwrap();
    let secret = view["provisions"][0]["generations"][0]["secret"]
        .as_str()
        .unwrap();
    for arguments in [
        &["status", "--json"][..],
        &["provisions", "--json"],
        &["compose", "borealis", "--json"],
        &["compose", "borealis", "--out", "out"],
        &["history", "--json"],
        &["push", "borealis", "-v", "--json"],
        &["rotate", "accounts/billing"],
    ] {
        printed.extend(bench.grid(arguments).exits(0).bytes());
    }
    let holds = |bytes: &[u8]| {
        bytes
            .windows(secret.len())
            .any(|part| part == secret.as_bytes())
    };
    assert!(holds(shown.raw()), "the search finds what is there");
    assert!(!holds(&printed));
    let files: Vec<String> = bench
        .everything()
        .into_iter()
        .filter(|(_, bytes)| holds(bytes))
        .map(|(path, _)| path.to_str().unwrap().to_owned())
        .collect();
    assert!(!files.is_empty(), "the search finds what is there");
    for file in files {
        assert!(
            file.contains("machines/borealis/") && file.ends_with("bindings/accounts/password"),
            "{file} holds the secret"
        );
    }
}

#[test]
fn output_distinguishes_provider_load_from_apply() {
    slow!();
    let bench = all_current();
    bench.edit(
        "[services.accounts.provides]",
        "apply = [\"true\"]\n\n[services.accounts.provides]",
    );
    let script = bench.read("accounts.sh");
    let applied = bench.grid(&["push", "--behind"]).exits(0);
    bench.grid(&["rotate", "accounts/billing"]).exits(0);
    let loaded = bench.grid(&["push", "--behind"]).exits(0);
    bench.file("accounts.sh", &format!("{script}# edited\n"));
    let again = bench.grid(&["push", "--behind", "--json"]).exits(0);
    let sent = events(&again)
        .into_iter()
        .find(|event| event["event"] == "sent");
    let applied_view = &sent.unwrap()["applied"];
    assert_eq!(applied_view["loaded"], serde_json::json!(["accounts"]));
    assert_eq!(applied_view["applied"], serde_json::json!(["accounts"]));
    insta::assert_snapshot!(told(&[applied, loaded]), @"
    $ grid push --behind
    try  push 2  maria@lap3
    round 0  atlas     flushed  command of accounts changed: apply    sent [TIME] s, loaded accounts, applied accounts
    done: 1 machine sent, 0 failed, 2 already current
    $ grid push --behind
    try  push 3  maria@lap3
    round 0  atlas     flushed  grants of accounts: +billing (generation 2)  sent [TIME] s, loaded accounts
    round 1  borealis  flushed  billing gets generation 2 of accounts  sent [TIME] s, check ok
    round 2  atlas     flushed  grants of accounts: -billing (generation 1)  sent [TIME] s, loaded accounts
    done: 2 machines sent, 0 failed, 1 already current
    ");
}

#[test]
fn named_machine_has_grant_list_verified_after_unrelated_send() {
    slow!();
    let bench = all_current();
    bench.edit(
        "node = \"atlas\"\n",
        "node = \"atlas\"\nlimits = { test = \"10s\" }\n",
    );
    let edited_by_hand = |n: u32| {
        bench.file("machines/atlas/accounts", "");
        bench.edit(
            &format!("test = \"{}s\"", 9 + n),
            &format!("test = \"{}s\"", 10 + n),
        );
    };
    edited_by_hand(1);
    let flushed = bench.grid(&["push", "cygnus"]).exits(0);
    assert_eq!(bench.read("machines/atlas/accounts"), "");
    edited_by_hand(2);
    let dry = bench.grid(&["push", "atlas", "--dry-run"]).exits(0);
    let named = bench.grid(&["push", "atlas"]).exits(0);
    assert_eq!(bench.read("machines/atlas/accounts").lines().count(), 1);
    let history = bench.grid(&["history", "3"]).exits(0);
    let again = bench.grid(&["push", "atlas"]).exits(0);
    insta::assert_snapshot!(told(&[flushed, dry, named, history, again]), @"
    $ grid push cygnus
    try  push 2  maria@lap3
    round 1  atlas     flushed  settings of accounts changed: time limits  sent [TIME] s
    contact  cygnus    named    verified, nothing to repair
    done: 1 machine sent, 0 failed, 2 already current
    $ grid push atlas --dry-run
    try  dry run of push 3  maria@lap3
    round 0  atlas     named    settings of accounts changed: time limits  would be sent, no new files
    contact  atlas     named    would be verified and checked
    dry run: 1 machine to send, 0 failed, 2 already current
    ! nothing was minted, sent or written, and no machine was contacted
    $ grid push atlas
    try  push 3  maria@lap3
    round 0  atlas     named    settings of accounts changed: time limits  sent [TIME] s
    contact  atlas     named    repaired, loaded accounts
             accounts: its accounts differed from its grant list
    done: 1 machine sent, 0 failed, 2 already current
    $ grid history 3
    STARTED               RESULT  PUSH    USER      COMMAND
    [WHEN]  ok      push 3  maria@lap3  grid push atlas
          identity [KEY]
          sent: atlas
    $ grid push atlas
    try  push 4  maria@lap3
    contact  atlas     named    verified, nothing to repair
    done: 0 machines sent, 0 failed, 3 already current
    ");
}

#[test]
fn named_providers_are_verified_before_consumers() {
    let bench = all_current();
    bench.file("machines/atlas/accounts", "");
    let pushed = bench.grid(&["push", "borealis", "atlas"]).exits(0);
    insta::assert_snapshot!(pushed.all(), @"
    $ grid push borealis atlas
    try  push 2  maria@lap3
    contact  atlas     named    repaired, loaded accounts
             accounts: its accounts differed from its grant list
    contact  borealis  named    verified, nothing to repair
    done: 0 machines sent, 0 failed, 2 already current, 1 repaired
    ");
}

#[test]
fn failed_verification_reports_attempted_repair() {
    let bench = all_current();
    bench.edit(
        "[services.notice]\n",
        "[services.notice]\napply = [\"true\"]\ncheck = [\"test\", \"-e\", \"../../../../../well\"]\nlimits = { check = \"1s\" }\n",
    );
    bench.file("machines/cygnus/well", "");
    bench.grid(&["push", "cygnus"]).exits(0);
    std::fs::remove_file(bench.path("machines/cygnus/well")).unwrap();
    let unwell = bench.grid(&["push", "cygnus"]).exits(4);
    let history = bench.grid(&["history", "3"]).exits(0);
    let json = bench.grid(&["push", "cygnus", "--json"]).exits(4);
    let failed = events(&json)
        .into_iter()
        .find(|event| event["event"] == "failed");
    assert_eq!(failed.unwrap()["problem"]["how"], "unwell");
    insta::assert_snapshot!(told(&[unwell, history]), @"
    $ grid push cygnus
    try  push 3  maria@lap3
    contact  cygnus    named    failed at check of notice: still failing after 1 s; command exited with 1
             repair stopped; the release is unchanged
    incomplete: 0 machines sent, 1 failed, 2 already current
    failed      cygnus  see above
    ! exit 4: a machine failed or is waiting for another
    ! next: cygnus: `check` of [services.notice] printed nothing: make it print the cause of the failure
    ! next: fix the error on cygnus, then run `grid push cygnus`
    [exit 4]
    $ grid history 3
    STARTED               RESULT  PUSH    USER      COMMAND
    [WHEN]  exit 4  push 3  maria@lap3  grid push cygnus
          identity [KEY]
          verified: cygnus (failed at check of notice: still failing after 1 s; command exited with 1)
    ");
}

#[test]
fn status_exits_6_when_held_machine_has_pending_grant() {
    let bench = all_current();
    bench.grid(&["hold", "atlas", "in the rack"]).exits(0);
    bench.grid(&["status", "--exit-code"]).exits(0);
    bench.grid(&["rotate", "accounts/billing"]).exits(0);
    bench.grid(&["push", "--behind"]).exits(4);
    let status = bench.grid(&["status", "--exit-code"]).exits(6);
    let other = bench.grid(&["status", "cygnus", "--exit-code"]).exits(0);
    let json = bench.grid(&["status", "atlas", "--json"]).exits(0);
    let view: serde_json::Value = serde_json::from_slice(json.raw()).unwrap();
    assert_eq!(view["machines"][0]["owes"], serde_json::json!(["accounts"]));
    insta::assert_snapshot!(told(&[status, other]), @"
    $ grid status --exit-code
    try  last push 2
    NODE      STATE    DETAILS
    atlas     on hold  in the rack; grant list of accounts is out of date; grants of accounts: +billing (generation 2)
    borealis  current  billing keeps its previous account until accounts grants the new one
    cygnus    current
    3 machines: 2 current, 1 on hold
    ! next: `grid unhold atlas` ends its hold
    [exit 6]
    $ grid status cygnus --exit-code
    try  last push 2
    NODE    STATE    DETAILS
    cygnus  current
    1 machine: 1 current
    ");
}
