//! Warnings about account problems whose cause is on another machine.

use crate::support::schema::hold;
use crate::support::{Bench, all_current, three_machines, told};

/// The accounts that the host of atlas admits, without their hashes.
fn admitted(bench: &Bench) -> Vec<String> {
    let text = bench.read("machines/atlas/accounts");
    let names = text.lines().map(|line| line.split(' ').nth(1).unwrap());
    names.map(str::to_owned).collect()
}

#[test]
fn failed_consumer_check_suggests_pushing_provider_to_repair_account() {
    slow!();
    let bench = all_current();
    bench.edit(
        "[services.billing]\n",
        "[services.billing]\nlimits = { check = \"1s\" }\n",
    );
    bench.grid(&["push", "--all"]).exits(0);
    // Somebody takes billing's account away, on atlas.
    bench.file("machines/atlas/accounts", "");
    let seen = bench.grid(&["push", "borealis"]).exits(4);
    // How often a check is tried within its second depends on the machine.
    let tried = vec![(r"  \(\d+ times\)", "")];
    insta::with_settings!({filters => tried}, {
    insta::assert_snapshot!(seen.all(), @"
    $ grid push borealis
    try  push 3  maria@lap3
    contact  borealis  named    failed at check of billing: still failing after 1 s; command exited with 1
             billing | atlas refused try.billing.1
             repair stopped; the release is unchanged
    incomplete: 0 machines sent, 1 failed, 2 already current
    failed      borealis  see above
    ! exit 4: a machine failed or is waiting for another
    ! next: this push did not verify the accounts of billing: `grid push atlas` verifies and repairs them
    ! next: fix `check` of billing or the error it reported on borealis, then run `grid push borealis`
    [exit 4]
    ");
    });
    let seen = bench.grid(&["push", "atlas"]).exits(0);
    insta::assert_snapshot!(seen.all(), @"
    $ grid push atlas
    try  push 4  maria@lap3
    contact  atlas     named    repaired, loaded accounts
             accounts: its accounts differed from its grant list
    done: 0 machines sent, 0 failed, 2 already current, 1 repaired
    ");
    bench.grid(&["push", "borealis"]).exits(0);
    // The same where a send fails, which is rolled back.
    bench.file("machines/atlas/accounts", "");
    bench.file("login.sh", &format!("{}# edited\n", bench.read("login.sh")));
    let seen = bench.grid(&["push", "borealis"]).exits(4);
    let hint = "`grid push atlas` verifies and repairs them";
    assert!(seen.all().contains(hint), "{}", seen.all());
    bench.grid(&["push", "atlas"]).exits(4);
    bench.grid(&["push", "--behind"]).exits(0);
    // Who has looked there in this push has nothing to look for.
    bench.file("login.sh", "exit 1\n");
    let seen = bench.grid(&["push", "atlas", "borealis"]).exits(4);
    assert!(
        !seen.all().contains("verifies and repairs"),
        "{}",
        seen.all()
    );
}

#[test]
fn pending_grant_on_held_provider_suggests_unhold() {
    slow!();
    let bench = all_current();
    bench.grid(&["hold", "atlas", "its disk is full"]).exits(0);
    bench.grid(&["rotate", "accounts/billing"]).exits(0);
    let seen = bench.grid(&["provisions"]).exits(0);
    insta::assert_snapshot!(seen.all(), @"
    $ grid provisions
    ACCOUNT           GENERATION  STATE  GRANTED ON  USED ON
    accounts/billing  1           live   atlas       borealis
                      2           live   -           -
    ! next: `grid unhold atlas`, then `grid push --behind` deploys the newest generation
    ");
}

#[test]
fn old_secret_kept_open_by_held_machine_is_reported() {
    slow!();
    let bench = all_current();
    bench
        .grid(&["hold", "borealis", "in the rack on Monday"])
        .exits(0);
    bench.grid(&["rotate", "accounts/billing"]).exits(0);
    let seen = bench.grid(&["push", "--behind"]).exits(0);
    insta::assert_snapshot!(seen.all(), @"
    $ grid push --behind
    try  push 2  maria@lap3
    round 0  atlas     flushed  grants of accounts: +billing (generation 2)  sent [TIME] s, loaded accounts
    done: 1 machine sent, 0 failed, 1 already current, 1 on hold: borealis (in the rack on Monday)
    on hold     borealis  uses the old secret of accounts/billing, which stays valid until this machine is updated
    ! next: to retire the old secret of accounts/billing, run `grid unhold borealis`, then `grid push --behind`; to do so during the hold and lock borealis out, run `grid rotate accounts/billing --cut`, then `grid push --behind`
    ");
    assert_eq!(admitted(&bench), ["try.billing.1", "try.billing.2"]);
    let seen = bench.grid(&["status"]).exits(0);
    insta::assert_snapshot!(seen.all(), @"
    $ grid status
    try  last push 2
    NODE      STATE    DETAILS
    atlas     current
    borealis  on hold  in the rack on Monday; uses the old secret of accounts/billing, which stays valid until this machine is updated; billing gets generation 2 of accounts
    cygnus    current
    3 machines: 2 current, 1 on hold
    ! next: to retire the old secret of accounts/billing, run `grid unhold borealis`, then `grid push --behind`; to do so during the hold and lock borealis out, run `grid rotate accounts/billing --cut`, then `grid push --behind`
    ! next: `grid unhold borealis` ends its hold
    ");
    let seen = bench.grid(&["provisions"]).exits(0);
    insta::assert_snapshot!(seen.all(), @"
    $ grid provisions
    ACCOUNT           GENERATION  STATE  GRANTED ON  USED ON
    accounts/billing  1           live   atlas       borealis (still granted: borealis on hold)
                      2           live   atlas       -
    ! next: to retire the old secret of accounts/billing, run `grid unhold borealis`, then `grid push --behind`; to do so during the hold and lock borealis out, run `grid rotate accounts/billing --cut`, then `grid push --behind`
    ");
    for (schema, arguments) in [
        ("status", &["status", "--json"][..]),
        ("provisions", &["provisions", "--json"]),
        ("push", &["push", "--behind", "--json"]),
    ] {
        let seen = bench.grid(arguments).exits(0);
        let values = serde_json::Deserializer::from_slice(seen.raw()).into_iter();
        hold(schema, &values.map(Result::unwrap).collect::<Vec<_>>());
    }
    // One way to end it: the machine has the new one.
    bench.grid(&["unhold", "borealis"]).exits(0);
    let seen = bench.grid(&["push", "--behind"]).exits(0);
    assert!(!seen.all().contains("old secret"), "{}", seen.all());
    assert_eq!(admitted(&bench), ["try.billing.2"]);
    // The other one: the old secret is closed at once.
    bench.grid(&["hold", "borealis", "stolen"]).exits(0);
    bench.grid(&["rotate", "accounts/billing"]).exits(0);
    bench.grid(&["push", "--behind"]).exits(0);
    bench
        .grid(&["rotate", "accounts/billing", "--cut"])
        .exits(0);
    let seen = bench.grid(&["push", "--behind"]).exits(0);
    assert!(!seen.all().contains("old secret"), "{}", seen.all());
    assert_eq!(admitted(&bench), ["try.billing.4"]);
    for arguments in [&["status"][..], &["provisions"]] {
        let seen = bench.grid(arguments).exits(0).all();
        assert!(!seen.contains("old secret"), "{seen}");
    }
}

/// Declares `accounts` as a RabbitMQ.
fn as_rabbitmq(bench: &Bench) {
    let declared = bench.read("mesh.toml");
    let (begin, rest) = declared.split_once("[services.accounts.provides]").unwrap();
    let (_, rest) = rest.split_once("[[services.accounts.files]]").unwrap();
    bench.file(
        "mesh.toml",
        &format!(
            "{begin}[services.accounts.provides]\nkind = \"rabbitmq\"\nhost = \"127.0.0.1\"\n\n[[services.accounts.files]]{rest}"
        ),
    );
}

#[test]
fn changing_provider_kind_explains_how_to_migrate_consumers() {
    slow!();
    let bench = all_current();
    let declared = bench.read("mesh.toml");
    as_rabbitmq(&bench);
    let seen = [
        bench.grid(&["status"]).exits(0),
        bench.grid(&["push", "--behind"]).exits(4),
    ];
    insta::assert_snapshot!(crate::support::told(&seen), @r#"
    $ grid status
    try  last push 1
    NODE      STATE    DETAILS
    atlas     behind   cannot be composed: accounts changed kind from custom to rabbitmq but still has the account of billing: accounts cannot migrate between kinds
    borealis  behind   cannot be composed: accounts changed kind from custom to rabbitmq but still has the account of billing: accounts cannot migrate between kinds
    cygnus    current
    3 machines: 1 current, 2 behind
    ! next: restore `kind = "custom"` for accounts, declare the rabbitmq provider under a new name, and remove accounts after a push has switched billing to the new one, then run `grid push --behind`
    $ grid push --behind
    try  push 2  maria@lap3
    round 0  atlas     cannot be composed: accounts changed kind from custom to rabbitmq but still has the account of billing: accounts cannot migrate between kinds
    round 0  borealis  cannot be composed: accounts changed kind from custom to rabbitmq but still has the account of billing: accounts cannot migrate between kinds
    warning: billing on borealis cannot reach accounts on another machine at 127.0.0.1: remove `host` from `provides` of accounts
    incomplete: 0 machines sent, 2 failed, 1 already current
    failed      atlas     see above
    failed      borealis  see above
    ! warning: billing on borealis cannot reach accounts on another machine at 127.0.0.1: remove `host` from `provides` of accounts
    ! note: billing on borealis: has an untested login to accounts: its binding has no `type`
    ! exit 4: a machine failed or is waiting for another
    ! next: restore `kind = "custom"` for accounts, declare the rabbitmq provider under a new name, and remove accounts after a push has switched billing to the new one, then run `grid push --behind`
    [exit 4]
    "#);
    // And so it is done: a provider with another name, beside the first.
    let other = declared
        .split_once("[services.accounts]\n")
        .and_then(|(_, rest)| rest.split_once("# A consumer"))
        .unwrap()
        .0
        .replace("services.accounts", "services.logins")
        .replace("accounts.list.j2", "logins.list.j2");
    let list = bench.read("accounts.list.j2");
    bench.file("logins.list.j2", &list);
    let login = bench
        .read("login.sh")
        .replace("bindings/accounts", "bindings/logins");
    bench.file("login.sh", &login);
    let moved = declared.replace(
        "[services.billing]\n",
        &format!("[services.logins]\n{other}\n[services.billing]\n"),
    );
    bench.file(
        "mesh.toml",
        &moved.replace("consumes = [\"accounts\"]", "consumes = [\"logins\"]"),
    );
    bench.grid(&["push", "--behind"]).exits(0);
    assert_eq!(admitted(&bench), ["try.billing.1"]);
    bench.grid(&["unassign", "accounts"]).exits(0);
    bench.grid(&["push", "--behind"]).exits(0);
    bench.grid(&["status", "--exit-code"]).exits(0);
}

#[test]
fn unused_account_is_closed_before_provider_kind_changes() {
    let bench = all_current();
    let declared = bench.read("mesh.toml");
    bench.grid(&["unassign", "billing"]).exits(0);
    as_rabbitmq(&bench);
    // While it is in use, then not any more.
    bench.grid(&["push", "--behind"]).exits(4);
    let seen = [
        bench.grid(&["push", "--behind"]).exits(4),
        bench.grid(&["status"]).exits(0),
    ];
    assert_eq!(admitted(&bench), ["try.billing.1"]);
    insta::assert_snapshot!(crate::support::told(&seen), @r#"
    $ grid push --behind
    try  push 3  maria@lap3
    round 0  atlas     cannot be composed: accounts changed kind from custom to rabbitmq but still has the account of billing: that account would never be closed
    incomplete: 0 machines sent, 1 failed, 2 already current
    failed      atlas  see above
    ! note: accounts/billing (generation 1) may still be open on atlas
    ! exit 4: a machine failed or is waiting for another
    ! next: restore `kind = "custom"` for accounts until a push has closed the account of billing, or, if the custom provider no longer exists, run `grid forget atlas --service accounts`, then run `grid push --behind`
    [exit 4]
    $ grid status
    try  last push 3
    NODE      STATE    DETAILS
    atlas     behind   cannot be composed: accounts changed kind from custom to rabbitmq but still has the account of billing: that account would never be closed
    borealis  current
    cygnus    current
    3 machines: 2 current, 1 behind
    ! next: restore `kind = "custom"` for accounts until a push has closed the account of billing, or, if the custom provider no longer exists, run `grid forget atlas --service accounts`, then run `grid push --behind`
    "#);
    // As it says: with its kind, a push closes it.
    let other = bench.read("mesh.toml");
    bench.file("mesh.toml", &declared);
    bench.grid(&["unassign", "billing"]).exits(0);
    bench.grid(&["push", "--behind"]).exits(0);
    assert!(admitted(&bench).is_empty());
    bench.file("mesh.toml", &other);
    let composed = bench.grid(&["compose", "atlas"]).exits(0).all();
    assert!(composed.contains("\"kind\": \"rabbitmq\""), "{composed}");
}

#[test]
fn forgetting_provider_unblocks_kind_change() {
    slow!();
    let bench = all_current();
    bench.grid(&["unassign", "billing"]).exits(0);
    as_rabbitmq(&bench);
    bench.grid(&["push", "--behind"]).exits(4);
    bench.grid(&["compose", "atlas"]).exits(3);
    bench
        .grid(&["forget", "atlas", "--service", "accounts", "--yes"])
        .exits(0);
    bench.grid(&["compose", "atlas"]).exits(0);
}

#[test]
fn status_shows_failed_verification_until_push_passes() {
    let bench = crate::support::all_current();
    bench.file("machines/borealis/broken", "");
    bench.edit(
        "check = [\"sh\", \"{release}/login.sh\"]",
        "check = [\"sh\", \"-c\", \"test ! -e ../../../../../broken\"]\nlimits = { check = \"1s\" }",
    );
    std::fs::remove_file(bench.path("machines/borealis/broken")).unwrap();
    bench.grid(&["push", "borealis"]).exits(0);
    bench.file("machines/borealis/broken", "");
    bench.grid(&["push", "borealis"]).exits(4);
    let status = bench.grid(&["status", "--exit-code"]).exits(6);
    // A push of another machine does not look there.
    bench.grid(&["push", "cygnus"]).exits(0);
    bench.grid(&["status", "--exit-code"]).exits(6);
    std::fs::remove_file(bench.path("machines/borealis/broken")).unwrap();
    bench
        .grid(&["push", "borealis", "--keep-versions"])
        .exits(0);
    bench.grid(&["status", "--exit-code"]).exits(0);
    insta::assert_snapshot!(status.all(), @"
    $ grid status --exit-code
    try  last push 3
    NODE      STATE    DETAILS
    atlas     current
    borealis  current  but billing failed verification in push 3
    cygnus    current
    3 machines: 3 current
    ! next: `grid history 3` shows the failure on borealis; fix it, then run `grid push borealis --keep-versions` to check again
    [exit 6]
    ");
}

#[test]
fn failed_verification_clears_when_later_release_checks_service() {
    let bench = crate::support::all_current();
    bench.edit(
        "check = [\"sh\", \"{release}/login.sh\"]",
        "check = [\"sh\", \"-c\", \"test ! -e ../../../../../broken # 1\"]\nlimits = { check = \"1s\" }",
    );
    // Beside it a service that no later send looks at.
    bench.edit(
        "[services.notice]\nnode = \"cygnus\"\n",
        "[services.notice]\nnodes = [\"borealis\", \"cygnus\"]\ncheck = [\"true\"]\n",
    );
    bench.grid(&["push", "--behind"]).exits(0);
    bench.file("machines/borealis/broken", "");
    bench.grid(&["push", "borealis"]).exits(4);
    std::fs::remove_file(bench.path("machines/borealis/broken")).unwrap();
    let json = bench
        .grid(&["status", "--json", "--exit-code", "borealis"])
        .exits(6);
    let view: serde_json::Value = serde_json::from_slice(json.raw()).unwrap();
    assert_eq!(view["machines"][0]["unwell"], 3);
    let services = &view["machines"][0]["unwell_services"];
    assert_eq!(*services, serde_json::json!({ "billing": 3 }));
    bench.edit("broken # 1", "broken # 2");
    bench.grid(&["push", "--behind"]).exits(0);
    bench.grid(&["status", "--exit-code"]).exits(0);
}

#[test]
fn held_machine_with_closed_account_is_reported_as_locked_out() {
    let bench = crate::support::all_current();
    bench.grid(&["hold", "borealis", "in the rack"]).exits(0);
    let rotated = bench
        .grid(&["rotate", "accounts/billing", "--cut"])
        .exits(0);
    let before = bench.grid(&["status", "borealis"]).exits(0);
    let cut = bench.grid(&["push", "--behind"]).exits(0);
    bench.grid(&["revoke", "accounts/billing"]).exits(0);
    let revoked = bench.grid(&["push", "--behind"]).exits(0);
    let status = bench.grid(&["status", "--exit-code"]).exits(0);
    insta::assert_snapshot!(crate::support::told(&[rotated, before, cut, revoked, status]), @"
    $ grid rotate accounts/billing --cut
    minted accounts/billing, generation 2; the next push closes older generations immediately
    behind now: atlas
    ! next: deploy the change with `grid push --keep-versions`
    ! next: borealis is on hold: the next push invalidates the deployed secret and locks billing out of accounts. `grid unhold borealis` lets the next push deliver the new secret
    $ grid status borealis
    try  last push 1
    NODE      STATE    DETAILS
    borealis  on hold  in the rack; the next push invalidates the deployed secret and locks billing out of accounts; billing waits for accounts on atlas: atlas has not granted the account yet
    1 machine: 1 on hold
    ! next: `grid unhold borealis` ends its hold
    $ grid push --behind
    try  push 2  maria@lap3
    round 0  atlas     flushed  grants of accounts: +billing (generation 2) -billing (generation 1)  sent [TIME] s, loaded accounts
    done: 1 machine sent, 0 failed, 1 already current, 1 on hold: borealis (in the rack)
    on hold     borealis  billing is locked out of accounts: the deployed secret is no longer valid
    ! next: run `grid unhold borealis`, then `grid push --behind`; if borealis is permanently gone, remove it from mesh.toml and run `grid forget borealis`
    $ grid push --behind
    try  push 3  maria@lap3
    round 0  atlas     flushed  grants of accounts: -billing (generation 2)  sent [TIME] s, loaded accounts
    done: 1 machine sent, 0 failed, 1 already current, 1 on hold: borealis (in the rack)
    revoked     borealis  billing revoked, but not stopped while the machine is on hold
    on hold     borealis  billing is locked out of accounts: the deployed secret is no longer valid
    ! next: run `grid unhold borealis`, then `grid push --behind`; if borealis is permanently gone, remove it from mesh.toml and run `grid forget borealis`
    ! next: run `grid issue accounts/billing` to give billing a new account
    $ grid status --exit-code
    try  last push 3
    NODE      STATE    DETAILS
    atlas     current
    borealis  on hold  in the rack; billing is locked out of accounts: the deployed secret is no longer valid; billing removed; billing is revoked
    cygnus    current
    3 machines: 2 current, 1 on hold
    ! next: `grid unhold borealis` ends its hold
    ! next: run `grid issue accounts/billing` to give billing a new account
    ");
}

#[test]
fn unused_account_is_shown_closed_and_secret_is_removed_from_machine() {
    slow!();
    let bench = crate::support::all_current();
    bench.grid(&["unassign", "billing"]).exits(0);
    bench.grid(&["push", "--behind"]).exits(0);
    let provisions = bench.grid(&["provisions"]).exits(0);
    let releases = std::fs::read_dir(bench.path("machines/borealis/grid/releases")).unwrap();
    assert_eq!(releases.count(), 1);
    let no_consumer = bench.grid(&["revoke", "accounts/notice"]).exits(2);
    let no_number = bench.grid(&["history", "foo"]).exits(2);
    let what = "expected a push number from `grid history`";
    assert!(no_number.all().contains(what), "{}", no_number.all());
    bench.grid(&["assign", "billing", "borealis"]).exits(0);
    bench.grid(&["push", "--behind"]).exits(0);
    bench.grid(&["status", "--exit-code"]).exits(0);
    insta::assert_snapshot!(crate::support::told(&[provisions, no_consumer]), @"
    $ grid provisions
    ACCOUNT           GENERATION  STATE   GRANTED ON  USED ON
    accounts/billing  1           closed  -           -
    $ grid revoke accounts/notice
    ! error: notice does not consume accounts and has no account on it
    ! next: `grid provisions` lists the existing accounts
    [exit 2]
    ");
}

#[test]
fn outside_account_shows_connection_details_and_working_hints() {
    let bench = three_machines();
    bench.edit(
        "[services.notice]",
        "[services.broker]\nnode = \"cygnus\"\nprovides = { kind = \"rabbitmq\", host = \"10.0.0.3\" }\n\n[services.notice]",
    );
    let seen = [
        bench
            .grid(&["issue", "broker/ext", "accounts/ext", "--outside"])
            .exits(0),
        bench
            .grid(&["provisions", "*/ext", "--show-secrets"])
            .exits(0),
        bench
            .grid(&["provisions", "broker/*", "accounts/ext"])
            .exits(0),
        bench.grid(&["provisions", "pg/*"]).exits(2),
        bench.grid(&["provisions", "broker/billing"]).exits(2),
        bench.grid(&["revoke", "broker/ext"]).exits(0),
        bench.grid(&["revoke", "broker/ext"]).exits(0),
        bench.grid(&["rotate", "broker/ext"]).exits(2),
        bench.grid(&["rotate", "broker/ext", "broker/ex*"]).exits(2),
        bench.grid(&["issue", "broker/ext", "--outside"]).exits(0),
        bench.grid(&["unhold", "cygnus"]).exits(0),
    ];
    let secrets = vec![
        (r"password( +)\S+", "password$1[SECRET]"),
        (r"ext\.1:[^@]+@", "ext.1:[SECRET]@"),
    ];
    insta::with_settings!({filters => secrets}, {
        insta::assert_snapshot!(told(&seen), @r#"
        $ grid issue broker/ext accounts/ext --outside
        minted accounts/ext, generation 1; the next push grants access, and `grid provisions accounts/ext --show-secrets` prints the credentials
        minted broker/ext, generation 1; the next push grants access, and `grid provisions broker/ext --show-secrets` prints the credentials
        behind now: atlas, borealis, cygnus
        ! next: deploy the change with `grid push --behind`
        $ grid provisions */ext --show-secrets
        ACCOUNT       GENERATION  STATE  GRANTED ON  USED ON
        accounts/ext  1           live   -           - (issued manually)
            host          atlas
            port          7000
            username      try.ext.1
            password      [SECRET]
            provider      custom
            type          custom
        broker/ext    1           live   -           - (issued manually)
            host          10.0.0.3
            port          5672
            username      try.ext.1
            password      [SECRET]
            provider      rabbitmq
            type          rabbitmq
            virtual-host  ext
            uri           amqp://try.ext.1:[SECRET]@10.0.0.3:5672/ext
        $ grid provisions broker/* accounts/ext
        ACCOUNT       GENERATION  STATE  GRANTED ON  USED ON
        accounts/ext  1           live   -           - (issued manually)
        broker/ext    1           live   -           - (issued manually)
        $ grid provisions pg/*
        ! error: "pg/*" matches no account
        ! next: `grid provisions` lists the existing accounts
        [exit 2]
        $ grid provisions broker/billing
        ! error: billing does not consume broker and has no account on it
        ! next: `grid provisions` lists the existing accounts
        [exit 2]
        $ grid revoke broker/ext
        revoked broker/ext, but the account still works: the next push closes it; `grid issue broker/ext --outside` gives ext a new one
        behind now: atlas, borealis, cygnus
        ! next: deploy the change with `grid push --keep-versions`
        $ grid revoke broker/ext
        broker/ext is already revoked; `grid issue broker/ext --outside` gives ext a new account
        nothing was changed; behind as before: atlas, borealis, cygnus
        ! next: deploy the change with `grid push --keep-versions`
        $ grid rotate broker/ext
        ! error: broker/ext is revoked
        ! next: `grid issue broker/ext --outside` gives it a new generation
        [exit 2]
        $ grid rotate broker/ext broker/ex*
        ! error: broker/ext is revoked
        ! next: `grid issue broker/ext --outside` gives it a new generation
        [exit 2]
        $ grid issue broker/ext --outside
        minted broker/ext, generation 2; the next push grants access, and `grid provisions broker/ext --show-secrets` prints the credentials
        behind now: atlas, borealis, cygnus
        ! next: deploy the change with `grid push --behind`
        $ grid unhold cygnus
        cygnus was not on hold
        nothing was changed; behind as before: atlas, borealis, cygnus
        ! next: `grid push --behind` sends to every machine that is behind
        "#);
    });
}

#[test]
fn step_timeout_hint_names_limit_and_not_accounts() {
    let bench = all_current();
    bench.edit(
        "[services.billing]\n",
        "[services.billing]\nlimits = { test = \"1s\", apply = \"1s\" }\napply = [\"sleep\", \"60\"]\n",
    );
    let apply = bench.grid(&["push", "borealis"]).exits(4);
    bench.edit("apply = [", "test = [");
    let test = bench.grid(&["push", "borealis"]).exits(4);
    insta::assert_snapshot!(told(&[apply, test]), @r#"
    $ grid push borealis
    try  push 2  maria@lap3
    round 0  borealis  named    command of billing changed: apply; settings of billing changed: time limits  failed at apply of billing: timed out after 1 s
             rolled back to the previous release
    incomplete: 0 machines sent, 1 failed, 2 already current
    failed      borealis  see above
    billing on borealis runs the version of push 1: its change did not arrive, because it failed
    ! exit 4: a machine failed or is waiting for another
    ! next: borealis: to allow more time, set `limits = { apply = "…" }` in [services.billing]; `apply` must exit, so start a daemon in the background, for example with `["sh", "-c", "… &"]`
    ! next: fix the error on borealis, then run `grid push --behind`
    ! next: to withdraw the failed version of billing and end its retries, run `grid rollback billing --to 1`
    [exit 4]
    $ grid push borealis
    try  push 3  maria@lap3
    round 0  borealis  named    command of billing changed: test; settings of billing changed: time limits  failed at test of billing: timed out after 1 s
             the machine is unchanged
    incomplete: 0 machines sent, 1 failed, 2 already current
    failed      borealis  see above
    billing on borealis runs the version of push 1: its change did not arrive, because it failed
    ! exit 4: a machine failed or is waiting for another
    ! next: borealis: to allow more time, set `limits = { test = "…" }` in [services.billing]
    ! next: fix the error on borealis, then run `grid push --behind`
    ! next: to withdraw the failed version of billing and end its retries, run `grid rollback billing --to 1`
    [exit 4]
    "#);
}

#[test]
fn status_reports_consumer_that_keeps_previous_account() {
    slow!();
    let mut bench = all_current();
    // The provider cannot load what is asked of it.
    bench.grid(&["rotate", "accounts/billing"]).exits(0);
    bench.add_program("mktemp", "exit 1");
    bench.grid(&["push", "--behind"]).exits(4);
    let status = bench.grid(&["status", "borealis"]).exits(0);
    let json = bench.grid(&["status", "borealis", "--json"]).exits(0);
    let view: serde_json::Value = serde_json::from_slice(json.raw()).unwrap();
    assert_eq!(
        view["machines"][0]["outdated"],
        serde_json::json!({"billing": ["accounts"]})
    );
    std::fs::remove_file(bench.path("programs/mktemp")).unwrap();
    bench.grid(&["push", "--behind"]).exits(0);
    let after = bench.grid(&["status", "borealis"]).exits(0);
    insta::assert_snapshot!(told(&[status, after]), @"
    $ grid status borealis
    try  last push 2
    NODE      STATE    DETAILS
    borealis  current  billing keeps its previous account until accounts grants the new one
    1 machine: 1 current
    $ grid status borealis
    try  last push 3
    NODE      STATE    DETAILS
    borealis  current
    1 machine: 1 current
    ");
}
