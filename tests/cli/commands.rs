//! Output of the commands other than `push`.

use crate::support::{
    Bench, a_push_that_applies, all_current, go_on, kill_a_push_of_cygnus, three_machines, told,
};
use grid::testing::store::{Holder, MeshLock, StoreDir};

#[test]
fn try_runs_demo_and_keeps_mesh() {
    let bench = Bench::bare();
    let tried = bench.grid(&["try"]).exits(0);
    let folder = tried
        .stdout()
        .lines()
        .find_map(|line| line.trim().strip_prefix("export GRID_MESH="))
        .map(|line| line.split(' ').next().unwrap().to_owned())
        .unwrap();
    assert!(folder.starts_with("[DIR]/tmp/grid-try-"), "{folder}");
    let status = bench.grid(&["try", "again"]).exits(0);
    assert!(status.stdout().contains("flushed"));
    bench.grid(&["try", "again"]).exits(2);
}

#[test]
fn notes_for_clusters_are_printed_by_render_but_not_by_the_signals_demo() {
    let bench = Bench::bare();
    let demo = bench.grid(&["try", "--signals", "demo"]).exits(0).all();
    let render = ["--mesh", "demo", "signals", "render"];
    let notes = bench
        .grid_with(("GRID_IDENTITY", "demo/identity.txt"), &render)
        .exits(0)
        .stderr();
    for note in [
        "Kubernetes resources cannot hold",
        "the flat layout omits",
        "the definitions of the praxis-proxy/grid operator",
        "does not route to a site without `gateway`",
    ] {
        assert!(notes.contains(note), "{notes}");
        assert!(!demo.contains(note), "{demo}");
    }
}

#[test]
fn commands_printed_by_try_can_be_pasted_from_narrow_terminal() {
    slow!();
    let bench = Bench::bare();
    for folder in ["plain", "with a space"] {
        let folder = bench.path(folder);
        let shown = bench.on_a_terminal(40, "maria", &["try", folder.to_str().unwrap()]);
        let (_, left) = shown.split_once("experiment with:").expect(&shown);
        let commands = left.lines().filter(|line| {
            let rest = line.strip_prefix("  ");
            rest.is_some_and(|rest| !rest.starts_with(' '))
        });
        let commands: Vec<&str> = commands.collect();
        assert!(commands.len() > 5, "{shown}");
        let home = bench.path("..").canonicalize().unwrap();
        let typed = commands
            .join("\n")
            .replace("/home/maria/ops", home.to_str().unwrap());
        let typed = format!("set -eu\n{typed}\necho \"${{GRID_MESH-ended}}\"");
        assert!(folder.is_dir());
        let grid = std::path::Path::new(env!("CARGO_BIN_EXE_grid"));
        let path = std::env::var("PATH").unwrap();
        let path = format!("{}:{path}", grid.parent().unwrap().display());
        let mut shell = bench.around("sh");
        let pasted = shell.args(["-c", &typed]).env("PATH", path).output();
        let pasted = bench.seen(pasted.unwrap(), &["pasted"]).exits(0);
        assert!(pasted.stdout().ends_with("ended\n"), "{}", pasted.all());
        assert!(
            pasted.stdout().contains("accounts/billing"),
            "{}",
            pasted.all()
        );
        assert!(!folder.exists());
    }
}

#[test]
fn init_creates_files_and_never_overwrites() {
    let bench = Bench::bare();
    let first = bench.grid(&["init", "--name", "prod"]).exits(0);
    let identity = std::fs::metadata(bench.path("../config/grid/identity.txt")).unwrap();
    let mode = std::os::unix::fs::PermissionsExt::mode(&identity.permissions());
    assert_eq!(mode & 0o777, 0o600);
    bench.file("mesh.toml", "[mesh]\nname = \"mine\"\n");
    let second = bench.grid(&["init", "--name", "prod"]).exits(0);
    let check = bench.grid(&["check"]).exits(0);
    assert_eq!(bench.read("mesh.toml"), "[mesh]\nname = \"mine\"\n");
    insta::assert_snapshot!(first.all() + &second.all() + &check.all(), @"
    $ grid init --name prod
    wrote  mesh.toml
    wrote  .gitignore
    wrote  schemas/mesh.schema.json
    wrote  [DIR]/config/grid/identity.txt, your identity, [KEY]: it decrypts the store, so back it up
    ! next: add your machines to mesh.toml, then validate it with `grid check`
    ! next: `grid status --probe` tests the connection to each machine; `grid push --all` deploys to all of them
    $ grid init --name prod
    kept   mesh.toml (already exists)
    kept   .gitignore (already exists)
    kept   schemas/mesh.schema.json (already exists)
    kept   your identity, [KEY]
    ! next: add your machines to mesh.toml, then validate it with `grid check`
    ! next: `grid status --probe` tests the connection to each machine; `grid push --all` deploys to all of them
    $ grid check
    mine: 0 machines and 0 services in 1 file, no errors
    ! next: this mesh has no machine yet: add [nodes.NAME] to mesh.toml
    ");
}

#[test]
fn all_errors_of_a_declaration_are_shown_at_once() {
    let bench = Bench::new(
        "[mesh]\nname = \"prod\"\n\n[nodes.atlas]\nadress = \"10.0.0.1\"\n\n[services.billing]\nnode = \"atals\"\nconsumes = [\"broker\"]\n",
    );
    let check = bench.grid(&["check"]).exits(3);
    let push = bench.grid(&["push", "--all"]).exits(3);
    assert_eq!(check.stderr(), push.stderr());
    assert!(!bench.path(".grid").exists());
    let json = bench.grid(&["check", "--json"]).exits(3);
    let view: serde_json::Value = serde_json::from_slice(json.raw()).unwrap();
    assert_eq!(view["result"], "wrong");
    insta::assert_snapshot!(check.all(), @r#"
    $ grid check
    ! error: mesh.toml:5:1: unknown key `adress`
    !   5 | adress = "10.0.0.1"
    !     | ^^^^^^
    !     = did you mean `address`?
    ! 
    ! mesh.toml:8:8: unknown machine atals
    !   8 | node = "atals"
    !     |        ^^^^^^^
    !     = did you mean "atlas"? If atals was removed, also remove it from `node` of billing
    ! 
    ! mesh.toml:9:13: unknown service broker
    !   9 | consumes = ["broker"]
    !     |             ^^^^^^^^
    !     = declare `[services.broker]`, or remove it from billing's `consumes`
    [exit 3]
    "#);
}

#[test]
fn a_declaration_for_another_version_of_grid_is_exit_3() {
    let bench = Bench::new("[mesh]\nname = \"prod\"\ngrid = \">=99\"\n");
    insta::assert_snapshot!(bench.grid(&["status"]).exits(3).all(), @r#"
    $ grid status
    ! error: mesh.toml:3:8: the declaration requires grid >=99, but this is grid 0.3.0
    !   3 | grid = ">=99"
    !     |        ^^^^^^
    !     = install a matching version, or change `grid` in `[mesh]` to allow this one
    [exit 3]
    "#);
}

#[test]
fn usage_errors_exit_2_with_suggestion() {
    let bench = three_machines();
    let mut all = String::new();
    for arguments in [
        &["push"][..],
        &["push", "borealsi"],
        &["push", "@eu"],
        &["push", "borealis", "--behind"],
        &["pusk"],
        &["status", "atals"],
        &["assign", "biling", "borealis"],
        &["assign", "billing", "boralis"],
        &["issue", "acounts/billing"],
        &["issue", "accounts/bill"],
        &["issue", "billing"],
        &["revoke", "accounts/billing"],
        &["rotate", "'*/x*'"],
        &["hold", "atlas", "x", "--until", "2001-01-01"],
        &["forget", "atlas", "--yes"],
        &["compose", "atlsa"],
        &["history", "7"],
    ] {
        all.push_str(&bench.grid(arguments).exits(2).all());
    }
    insta::assert_snapshot!(all, @r#"
    $ grid push
    ! error: no machines specified: use `grid push NODE…` (names or @TAG), `grid push --behind` or `grid push --all`
    [exit 2]
    $ grid push borealsi
    ! error: unknown machine borealsi; did you mean borealis?
    [exit 2]
    $ grid push @eu
    ! error: no machine has the tag @eu
    ! next: no tags are declared; add `tags = ["eu"]` to a machine
    [exit 2]
    $ grid push borealis --behind
    ! error: the argument '[NODE]...' cannot be used with '--behind'
    ! 
    ! Usage: grid push [OPTIONS] <NODE>...
    !        grid push [OPTIONS] --behind
    !        grid push [OPTIONS] --all
    ! next: see `grid push --help`
    [exit 2]
    $ grid pusk
    ! error: unrecognized subcommand 'pusk'
    ! 
    !   tip: a similar subcommand exists: 'push'
    ! 
    ! Usage: grid [OPTIONS] <COMMAND>
    ! next: see `grid --help`
    [exit 2]
    $ grid status atals
    ! error: unknown machine atals; did you mean atlas?
    [exit 2]
    $ grid assign biling borealis
    ! error: unknown service biling; did you mean billing?
    [exit 2]
    $ grid assign billing boralis
    ! error: unknown machine boralis; did you mean borealis?
    [exit 2]
    $ grid issue acounts/billing
    ! error: unknown provider acounts; did you mean accounts?
    [exit 2]
    $ grid issue accounts/bill
    ! error: unknown service bill
    ! next: `grid issue accounts/bill --outside` issues an account for a consumer outside the mesh
    [exit 2]
    $ grid issue billing
    ! error: invalid account "billing": expected PROVIDER/CONSUMER or a pattern like 'broker/*'
    ! next: `'*/billing'` matches accounts/billing
    [exit 2]
    $ grid revoke accounts/billing
    ! error: accounts/billing has no account yet
    ! next: `grid issue accounts/billing` or the next push creates the account
    [exit 2]
    $ grid rotate '*/x*'
    ! error: "'*/x*'" matches no account
    ! next: `grid provisions` lists the existing accounts
    [exit 2]
    $ grid hold atlas x --until 2001-01-01
    ! error: a hold until 2001-01-01 would have ended already
    ! next: pass a future date, or omit `--until` to hold until `grid unhold`
    [exit 2]
    $ grid forget atlas --yes
    ! error: nothing was ever sent to atlas: there is nothing to forget
    [exit 2]
    $ grid compose atlsa
    ! error: unknown machine atlsa; did you mean atlas?
    [exit 2]
    $ grid history 7
    ! error: the journal has no push 7; there are no pushes yet
    ! next: `grid history` lists recent entries
    [exit 2]
    "#);
}

#[test]
fn provider_name_given_as_account_suggests_pattern() {
    let bench = three_machines();
    bench.grid(&["issue", "accounts/billing"]).exits(0);
    bench
        .grid(&["issue", "accounts/report", "--outside"])
        .exits(0);
    let mut all = String::new();
    for arguments in [
        &["rotate", "accounts"][..],
        &["revoke", "accounts"],
        &["issue", "accounts"],
        &["provisions", "accounts"],
        &["rotate", "report", "--cut"],
        &["rotate", "notice"],
    ] {
        all.push_str(&bench.grid(arguments).exits(2).all());
    }
    bench.grid(&["rotate", "accounts/*"]).exits(0);
    insta::assert_snapshot!(all, @r#"
    $ grid rotate accounts
    ! error: invalid account "accounts": expected PROVIDER/CONSUMER or a pattern like 'broker/*'
    ! next: `'accounts/*'` matches accounts/billing, accounts/report
    [exit 2]
    $ grid revoke accounts
    ! error: invalid account "accounts": expected PROVIDER/CONSUMER or a pattern like 'broker/*'
    ! next: `'accounts/*'` matches accounts/billing, accounts/report
    [exit 2]
    $ grid issue accounts
    ! error: invalid account "accounts": expected PROVIDER/CONSUMER or a pattern like 'broker/*'
    ! next: `'accounts/*'` matches accounts/billing, accounts/report
    [exit 2]
    $ grid provisions accounts
    ! error: invalid account "accounts": expected PROVIDER/CONSUMER or a pattern like 'broker/*'
    ! next: `'accounts/*'` matches accounts/billing, accounts/report
    [exit 2]
    $ grid rotate report --cut
    ! error: invalid account "report": expected PROVIDER/CONSUMER or a pattern like 'broker/*'
    ! next: `'*/report'` matches accounts/report
    [exit 2]
    $ grid rotate notice
    ! error: invalid account "notice": expected PROVIDER/CONSUMER or a pattern like 'broker/*'
    ! next: `grid provisions` lists the existing accounts
    [exit 2]
    "#);
}

#[test]
fn misused_command_suggests_intended_command() {
    let bench = three_machines();
    bench.edit(
        "[services.notice]\nnode = \"cygnus\"",
        "[services.notice]\nnodes = [\"atlas\", \"cygnus\"]",
    );
    bench.grid(&["push", "cygnus"]).exits(0);
    let mut all = String::new();
    for arguments in [
        &["push", "accounts/billing"][..],
        &["unassign", "notice", "cygnus"],
        &["unassign", "notice", "atlas", "cygnus"],
        &["unassign", "notice", "borealis"],
        &["unassign", "notice", "billing"],
        &["unassign", "nope"],
        &["assign", "nope", "atlas"],
        &["issue", "accounts/notice"],
        &["issue", "nope/billing"],
        &["rotate", "nope/billing"],
        &["forget", "h9"],
        &["forget", "notice"],
        &["forget", "billing"],
        &["forget", "cygnus/notice"],
        &["forget", "cygnus", "notice"],
    ] {
        all.push_str(&bench.grid(arguments).exits(2).all());
    }
    insta::assert_snapshot!(all, @r#"
    $ grid push accounts/billing
    ! error: unknown machine accounts/billing
    ! next: machine names cannot contain "/"; to list PROVIDER/CONSUMER accounts, run `grid provisions`
    [exit 2]
    $ grid unassign notice cygnus
    ! error: `grid unassign` takes no machine names: it removes a service from all machines
    ! next: `grid assign notice atlas` keeps it only on those machines
    [exit 2]
    $ grid unassign notice atlas cygnus
    ! error: `grid unassign` takes no machine names: it removes a service from all machines
    ! next: run `grid unassign notice`
    [exit 2]
    $ grid unassign notice borealis
    ! error: notice is not on borealis
    ! next: notice is on atlas, cygnus: `grid unassign notice` removes it
    [exit 2]
    $ grid unassign notice billing
    ! error: `grid unassign` takes one service
    ! next: `grid unassign notice`, `grid unassign billing`, one after the other
    [exit 2]
    $ grid unassign nope
    ! error: unknown service nope
    ! next: the services of this mesh: accounts, billing, notice; `[services.nope]` in mesh.toml declares another
    [exit 2]
    $ grid assign nope atlas
    ! error: unknown service nope
    ! next: the services of this mesh: accounts, billing, notice; `[services.nope]` in mesh.toml declares another
    [exit 2]
    $ grid issue accounts/notice
    ! error: notice does not consume accounts and has no account on it
    ! next: add accounts to `consumes` of notice, or run `grid issue accounts/notice --outside` and deliver the secret yourself
    [exit 2]
    $ grid issue nope/billing
    ! error: unknown provider nope
    ! next: the providers of this mesh: accounts
    [exit 2]
    $ grid rotate nope/billing
    ! error: unknown provider nope
    ! next: the providers of this mesh: accounts
    [exit 2]
    $ grid forget h9
    ! error: machine h9 not found in the store
    ! next: machines in the store: atlas, borealis, cygnus
    [exit 2]
    $ grid forget notice
    ! error: notice is a service, not a machine
    ! next: notice is on atlas, cygnus: run `grid unassign notice` and push to remove it
    [exit 2]
    $ grid forget billing
    ! error: billing is a service, not a machine
    ! next: billing is unassigned: the next push removes it from all machines
    [exit 2]
    $ grid forget cygnus/notice
    ! error: `grid forget` takes one machine, or one @TAG
    ! next: use `grid forget cygnus --service notice` for a service, or one command per machine
    [exit 2]
    $ grid forget cygnus notice
    ! error: `grid forget` takes one machine, or one @TAG
    ! next: use `grid forget cygnus --service notice` for a service, or one command per machine
    [exit 2]
    "#);
    let by_hand = ["issue", "accounts/notice", "--outside"];
    bench.grid(&by_hand).exits(0);
    // Who had one may be given it again.
    bench.grid(&["issue", "accounts/notice"]).exits(0);
}

#[test]
fn assign_reports_machines_service_was_unassigned_from() {
    let bench = three_machines();
    let seen = [
        bench
            .grid(&["assign", "notice", "atlas", "borealis"])
            .exits(0),
        bench
            .grid(&["assign", "notice", "atlas", "borealis"])
            .exits(0),
        bench.grid(&["assign", "notice", "borealis"]).exits(0),
        bench
            .grid(&["assign", "notice", "borealis", "cygnus"])
            .exits(0),
    ];
    insta::assert_snapshot!(told(&seen), @"
    $ grid assign notice atlas borealis
    assigned notice to atlas, borealis; unassigned from cygnus
    behind now: atlas, borealis, cygnus
    ! next: deploy the change with `grid push --behind`
    $ grid assign notice atlas borealis
    notice is already assigned to atlas, borealis
    nothing was changed; behind as before: atlas, borealis, cygnus
    ! next: `grid push --behind` sends to every machine that is behind
    $ grid assign notice borealis
    assigned notice to borealis; unassigned from atlas
    behind now: atlas, borealis, cygnus
    ! next: deploy the change with `grid push --behind`
    $ grid assign notice borealis cygnus
    assigned notice to borealis, cygnus
    behind now: atlas, borealis, cygnus
    ! next: deploy the change with `grid push --behind`
    ");
    let json = bench
        .grid(&["assign", "notice", "borealis", "--json"])
        .exits(0);
    let again = bench
        .grid(&["assign", "notice", "borealis", "--json"])
        .exits(0);
    let json = [json, again].map(|seen| serde_json::from_slice(seen.raw()).unwrap());
    crate::support::schema::hold("change", &json);
    assert_eq!(json[0]["changed"][0]["taken_from"][0], "cygnus");
    assert_eq!(json[1]["changed"][0]["what"], "already-assigned");
}

#[test]
fn issue_rotate_and_revoke_are_deployed_by_next_push() {
    let bench = three_machines();
    bench.grid(&["push", "--all"]).exits(0);
    let mut all = bench.grid(&["issue", "accounts/billing"]).exits(0).all();
    all.push_str(
        &bench
            .grid(&["issue", "accounts/report", "--outside"])
            .exits(0)
            .all(),
    );
    bench.grid(&["assign", "billing", "borealis"]).exits(0);
    bench.grid(&["push", "borealis"]).exits(0);
    assert_eq!(bench.read("machines/atlas/accounts").lines().count(), 2);
    for arguments in [
        &["provisions"][..],
        &["rotate", "accounts/*"],
        &["push", "--behind"],
        &["rotate", "accounts/billing", "--cut"],
        &["push", "--behind"],
        &["revoke", "*/billing"],
        &["provisions"],
        &["push", "--behind"],
        &["issue", "accounts/billing"],
        &["push", "--behind"],
    ] {
        let seen = bench.grid(arguments);
        all.push_str(&seen.all());
    }
    assert_eq!(bench.read("machines/atlas/accounts").lines().count(), 2);
    insta::assert_snapshot!(all, @"
    $ grid issue accounts/billing
    minted accounts/billing, generation 1
    ! next: accounts/billing opens once billing is assigned to a machine: `grid assign billing NODE`
    $ grid issue accounts/report --outside
    minted accounts/report, generation 1; the next push grants access, and `grid provisions accounts/report --show-secrets` prints the credentials
    behind now: atlas
    ! next: deploy the change with `grid push --keep-versions`
    $ grid provisions
    ACCOUNT           GENERATION  STATE  GRANTED ON  USED ON
    accounts/billing  1           live   atlas       borealis
    accounts/report   1           live   atlas       - (issued manually)
    $ grid rotate accounts/*
    minted accounts/billing, generation 2; the old generation is closed once it is unused
    minted accounts/report, generation 2; no machine uses this account, so the next push closes the old generation: hand over the new secret first (`grid provisions accounts/report --show-secrets`)
    behind now: atlas
    ! next: deploy the change with `grid push --keep-versions`
    $ grid push --behind
    try  push 3  maria@lap3
    round 0  atlas     flushed  grants of accounts: +billing (generation 2) +report (generation 2) -report (generation 1)  sent [TIME] s, loaded accounts
    round 1  borealis  flushed  billing gets generation 2 of accounts  sent [TIME] s, check ok
    round 2  atlas     flushed  grants of accounts: -billing (generation 1)  sent [TIME] s, loaded accounts
    done: 2 machines sent, 0 failed, 1 already current
    $ grid rotate accounts/billing --cut
    minted accounts/billing, generation 3; the next push closes older generations immediately
    behind now: atlas
    ! next: deploy the change with `grid push --keep-versions`
    $ grid push --behind
    try  push 4  maria@lap3
    round 0  atlas     flushed  grants of accounts: +billing (generation 3) -billing (generation 2)  sent [TIME] s, loaded accounts
    round 1  borealis  flushed  billing gets generation 3 of accounts  sent [TIME] s, check ok
    done: 2 machines sent, 0 failed, 1 already current
    $ grid revoke */billing
    revoked accounts/billing, but the account still works: the next push closes it and removes billing from its machine, until `grid issue accounts/billing` gives it a new one
    behind now: atlas, borealis
    ! next: deploy the change with `grid push --keep-versions`
    $ grid provisions
    ACCOUNT           GENERATION  STATE    GRANTED ON  USED ON
    accounts/billing  3           revoked  atlas       borealis
    accounts/report   2           live     atlas       - (issued manually)
    $ grid push --behind
    try  push 5  maria@lap3
    round 0  atlas     flushed  grants of accounts: -billing (generation 3)  sent [TIME] s, loaded accounts
    round 0  borealis  flushed  billing removed; billing is revoked          sent [TIME] s, removed billing
    done: 2 machines sent, 0 failed, 1 already current
    revoked     borealis  billing revoked, so not started
    ! next: run `grid issue accounts/billing` to give billing a new account
    $ grid issue accounts/billing
    minted accounts/billing, generation 4
    behind now: atlas
    ! next: deploy the change with `grid push --keep-versions`
    $ grid push --behind
    try  push 6  maria@lap3
    round 0  atlas     flushed  grants of accounts: +billing (generation 4)  sent [TIME] s, loaded accounts
    round 1  borealis  flushed  billing added, 8 files                sent [TIME] s, check ok
    done: 2 machines sent, 0 failed, 1 already current
    ");
}

#[test]
fn issuing_declared_account_does_not_make_it_manual() {
    slow!();
    let bench = all_current();
    bench.grid(&["revoke", "accounts/billing"]).exits(0);
    bench.grid(&["push", "--behind"]).exits(0);
    bench.grid(&["issue", "accounts/billing"]).exits(0);
    bench.grid(&["push", "--behind"]).exits(0);
    let already = bench.grid(&["issue", "accounts/billing"]).exits(0);
    let provisions = bench.grid(&["provisions"]).exits(0);
    bench.grid(&["unassign", "billing"]).exits(0);
    bench.grid(&["push", "--behind"]).exits(0);
    assert_eq!(bench.read("machines/atlas/accounts"), "");
    let outside = ["issue", "accounts/report", "--outside"];
    bench.grid(&outside).exits(0);
    let by_hand = bench.grid(&outside).exits(0);
    insta::assert_snapshot!(told(&[already, provisions, by_hand]), @"
    $ grid issue accounts/billing
    accounts/billing already exists, generation 2; `grid rotate accounts/billing` mints a new generation
    $ grid provisions
    ACCOUNT           GENERATION  STATE  GRANTED ON  USED ON
    accounts/billing  2           live   atlas       borealis
    $ grid issue accounts/report --outside
    accounts/report already exists, generation 1; it is now kept until `grid revoke accounts/report`, even if no service uses it
    behind now: atlas
    ! next: deploy the change with `grid push --behind`
    ");
}

#[test]
fn unassign_removes_service_and_forget_removes_machine() {
    let bench = all_current();
    let mut all = bench.grid(&["unassign", "billing"]).exits(0).all();
    all.push_str(&bench.grid(&["push", "--behind"]).exits(0).all());
    assert_eq!(bench.read("machines/atlas/accounts"), "");
    bench.edit("[nodes.cygnus]\nroot = \"machines/cygnus/grid\"\n", "");
    bench.edit(
        "[services.notice]\nnode = \"cygnus\"\n",
        "[services.notice]\n",
    );
    for arguments in [
        &["status"][..],
        &["push", "--behind"],
        &["forget", "cygnus"],
        &["forget", "cygnus", "--service", "notize", "--yes"],
        &["forget", "cygnus", "--service", "notice", "--yes"],
        &["forget", "cygnus"],
        &["forget", "cygnus", "--yes"],
        &["status"],
        &["history"],
    ] {
        all.push_str(&bench.grid(arguments).all());
    }
    insta::assert_snapshot!(all, @"
    $ grid unassign billing
    unassigned billing from borealis
    behind now: borealis
    ! next: deploy the change with `grid push --behind`
    $ grid push --behind
    try  push 2  maria@lap3
    round 0  borealis  flushed  billing removed                       sent [TIME] s, removed billing
    round 1  atlas     flushed  grants of accounts: -billing          sent [TIME] s, loaded accounts
    done: 2 machines sent, 0 failed, 1 already current
    $ grid status
    try  last push 2
    NODE      STATE       DETAILS
    atlas     current
    borealis  current
    cygnus    undeclared  may hold notice; last reached at cygnus:[DIR]/mesh/machines/cygnus/grid
    3 machines: 2 current, 1 undeclared
    ! next: cygnus may still run notice: to remove its services and close their accounts, declare cygnus again with no services and push; once it is gone, run `grid forget cygnus`
    $ grid push --behind
    try  push 3  maria@lap3
    done: 0 machines sent, 0 failed, 2 already current, 1 undeclared
    undeclared  cygnus  no longer in mesh.toml, last reached at cygnus:[DIR]/mesh/machines/cygnus/grid; may still run notice
    ! next: cygnus may still run notice: to remove its services and close their accounts, declare cygnus again with no services and push; once it is gone, run `grid forget cygnus`
    $ grid forget cygnus
    ! error: this cannot be undone; pass --yes to confirm without a terminal
    ! next: forget only machines that are gone or renamed: a live one then needs `grid push NODE --take-over`. To decommission it, run `grid unassign SERVICE` for its services, push, then remove it from mesh.toml
    [exit 2]
    $ grid forget cygnus --service notize --yes
    ! error: service notize not found on cygnus; did you mean notice?
    [exit 2]
    $ grid forget cygnus --service notice --yes
    forgot notice on cygnus: it is no longer tracked there
    $ grid forget cygnus
    ! error: this cannot be undone; pass --yes to confirm without a terminal
    ! next: no services are recorded there; --yes removes the machine from the store
    [exit 2]
    $ grid forget cygnus --yes
    forgot cygnus: its deployment is no longer tracked
    $ grid status
    try  last push 3
    NODE      STATE    DETAILS
    atlas     current
    borealis  current
    2 machines: 2 current
    $ grid history
    STARTED               RESULT  PUSH    USER      COMMAND
    [WHEN]  ok      push 1  maria@lap3  grid push --all
    [WHEN]  ok              maria@lap3  grid unassign billing
    [WHEN]  ok      push 2  maria@lap3  grid push --behind
    [WHEN]  ok      push 3  maria@lap3  grid push --behind
    [WHEN]  ok              maria@lap3  grid forget cygnus --service notice --yes
    [WHEN]  ok              maria@lap3  grid forget cygnus --yes
    ");
}

#[test]
fn compose_prints_manifest_and_writes_files_with_secrets_redacted() {
    let bench = all_current();
    bench
        .grid(&["compose", "borealis", "--out", "plain"])
        .exits(0);
    let password = "services/billing/bindings/accounts/password";
    assert_eq!(bench.read(&format!("plain/{password}")), "[redacted]\n");
    assert_eq!(
        bench.read("plain/services/billing/bindings/accounts/host"),
        "atlas"
    );
    bench
        .grid(&["compose", "borealis", "--out", "open", "--show-secrets"])
        .exits(0);
    assert_eq!(bench.read(&format!("open/{password}")).len(), 43);
    bench
        .grid(&["compose", "borealis", "--out", "open"])
        .exits(2);
    let history = bench.grid(&["history", "--last", "1"]).exits(0);
    assert!(
        history.stdout().contains("--show-secrets"),
        "{}",
        history.all()
    );
    let manifest: serde_json::Value =
        serde_json::from_slice(bench.grid(&["compose", "borealis"]).exits(0).raw()).unwrap();
    assert_eq!(manifest["node"], "borealis");
}

#[test]
fn compose_redacts_private_files_of_any_size() {
    let text = "[mesh]\nname = \"try\"\n[defaults]\ncourier = \"local\"\n[nodes.atlas]\nroot = \"machines/atlas\"\n[services.app]\nnode = \"atlas\"\n";
    let files = [
        ("small", 50_000, "0600"),
        ("large", 70_000, "0600"),
        ("open", 70_000, "0644"),
    ];
    let declared = files.map(|(name, _, mode)| {
        format!(
            "[[services.app.files]]\npath = \"{name}\"\nsource = \"{name}\"\nmode = \"{mode}\"\n"
        )
    });
    let bench = Bench::new(&format!("{text}{}", declared.concat()));
    for (name, long, _) in files {
        bench.file(name, &"s".repeat(long));
    }
    bench.grid(&["compose", "atlas", "--out", "out"]).exits(0);
    let read = |name: &str| bench.read(&format!("out/services/app/{name}"));
    assert_eq!(read("small"), "[redacted]\n");
    assert!(read("large") == "[redacted]\n", "it stands there in plain");
    assert!(read("open") == bench.read("open"));
    let shown = ["compose", "atlas", "--out", "shown", "--show-secrets"];
    bench.grid(&shown).exits(0);
    assert!(bench.read("shown/services/app/large") == bench.read("large"));
}

#[test]
fn truncated_history_hints_at_last_flag() {
    slow!();
    let bench = all_current(); // by one push
    let more = "`grid history --last 100` lists older ones too";
    for commands in 2..=21 {
        bench.grid(&["rotate", "accounts/billing"]).exits(0);
        let history = bench.grid(&["history"]).exits(0).all();
        assert_eq!(history.contains(more), commands > 20, "{history}");
    }
    // Who says how many wants no more than that.
    let chosen = bench.grid(&["history", "--last", "2"]).exits(0).all();
    assert!(!chosen.contains("next:"), "{chosen}");
}

#[test]
fn a_held_lock_is_exit_7_and_names_its_holder() {
    let bench = three_machines();
    bench.grid(&["push", "--all"]).exits(0);
    let mut push = a_push_that_applies(&bench);
    let refused = bench.grid(&["assign", "billing", "borealis"]).exits(7);
    let unlock = bench.grid(&["unlock"]).exits(7);
    // Reading waits for no push, and tells that one runs.
    let status = bench.grid(&["status", "atlas", "cygnus"]).exits(0);
    let history = bench.grid(&["history", "--last", "1"]).exits(0);
    let json = bench.grid(&["status", "--json"]).exits(0);
    let view: serde_json::Value = serde_json::from_slice(json.raw()).unwrap();
    assert_eq!(view["running"]["pid"], push.id());
    assert_eq!(view["machines"][2]["sending"], true, "{view:#}");
    let late = bench.grid(&["push", "--behind", "--wait=1s"]).exits(7);
    let waits = "note: waiting up to 1 s for maria@";
    assert!(late.stderr().contains(waits), "{}", late.all());
    go_on(&bench);
    let waited = bench.grid(&["push", "--behind", "--wait=60s"]).exits(0);
    assert!(push.wait().unwrap().success());
    let free = bench.grid(&["unlock"]).exits(0);
    assert!(waited.stdout().contains("done"));
    let after = bench.grid(&["status", "atlas"]).exits(0);
    assert!(!after.stdout().contains("running"), "{}", after.all());
    let seen = [refused, unlock, status, history, free].map(|seen| seen.all());
    insta::assert_snapshot!(seen.concat(), @"
    $ grid assign billing borealis
    ! error: maria@lap3 (push, process [PID], since [WHEN]) holds the mesh lock
    ! next: retry when that process finishes; if it no longer exists, run `grid unlock`
    [exit 7]
    $ grid unlock
    ! error: maria@lap3 (push, process [PID], since [WHEN]) holds the lock, and its process is running on this host
    ! next: wait for that process, or run `kill [PID]` to stop it after the sends in progress
    [exit 7]
    $ grid status atlas cygnus
    try  last push 2
    a push is running: maria@lap3, process [PID], since [WHEN]
    NODE    STATE       DETAILS
    atlas   current
    cygnus  being sent  command of notice changed: apply
    2 machines: 1 current, 1 being sent
    ! next: a push is running: check again afterwards, or queue another with `grid push --behind --wait`
    $ grid history --last 1
    STARTED               RESULT   PUSH    USER      COMMAND
    [WHEN]  running  push 2  maria@lap3  grid push cygnus
    $ grid unlock
    the mesh was not locked
    ");
}

#[test]
fn unlock_works_with_invalid_declaration_and_is_journaled() {
    let bench = all_current();
    let mut elsewhere = Holder::here("ci", Holder::PUSH, jiff::Timestamp::UNIX_EPOCH);
    elsewhere.host = "runner-7".to_owned();
    let place = StoreDir::beside(&bench.mesh);
    let lock = MeshLock::take(&place, elsewhere, std::time::Duration::ZERO).unwrap();
    let declared = bench.read("mesh.toml");
    bench.file("mesh.toml", &format!("{declared}\nhalf writ"));
    let unlocked = bench.grid(&["unlock"]).exits(0).all();
    assert!(
        unlocked.contains("forcibly released the lock of ci@"),
        "{unlocked}"
    );
    assert!(!lock.is_held());
    bench.file("mesh.toml", &declared);
    let history = bench.grid(&["history", "--last", "1"]).exits(0).all();
    assert!(history.contains("grid unlock"), "{history}");
    // One who could not write that down takes nothing away.
    let lock = MeshLock::take(&place, lock.holder.clone(), std::time::Duration::ZERO).unwrap();
    bench
        .grid_with(("GRID_IDENTITY", "/nowhere"), &["unlock"])
        .exits(1);
    assert!(lock.is_held());
}

/// Development builds alone can be stopped there.
#[cfg(debug_assertions)]
#[test]
fn status_does_not_attribute_killed_send_to_newly_started_push() {
    slow!();
    let bench = three_machines();
    bench.grid(&["push", "--all"]).exits(0);
    kill_a_push_of_cygnus(&bench);
    let stopped = bench.path("stopped");
    let mut push = bench
        .command(&["push", "--behind"])
        .env("GRID_STOP_AFTER", "1")
        .env("GRID_STOP_FILE", &stopped)
        .stdout(std::process::Stdio::null())
        .spawn()
        .unwrap();
    while !stopped.exists() {
        std::thread::sleep(std::time::Duration::from_millis(20));
        assert!(push.try_wait().unwrap().is_none(), "the push ended early");
    }
    let status = bench.grid(&["status", "cygnus"]);
    let json = bench.grid(&["status", "--json"]);
    push.kill().unwrap();
    push.wait().unwrap();
    let view: serde_json::Value = serde_json::from_slice(json.exits(0).raw()).unwrap();
    assert_eq!(view["running"]["pid"], push.id());
    assert_ne!(view["machines"][2]["sending"], true, "{view:#}");
    insta::assert_snapshot!(status.exits(0).all(), @"
    $ grid status cygnus
    try  last push 2
    a push is running: maria@lap3, process [PID], since [WHEN]
    NODE    STATE      DETAILS
    cygnus  uncertain  command of notice changed: apply
    1 machine: 1 uncertain
    ! next: a push is running: check again afterwards, or queue another with `grid push --behind --wait`
    ");
}

#[test]
fn history_shows_killed_push_as_killed_or_lost() {
    slow!();
    let bench = three_machines();
    bench.grid(&["push", "--all"]).exits(0);
    kill_a_push_of_cygnus(&bench);
    let mut all = bench.grid(&["history"]).exits(0).all();
    all.push_str(&bench.grid(&["history", "2"]).exits(0).all());
    bench.grid(&["push", "--behind"]).exits(0);
    all.push_str(&bench.grid(&["history", "--last", "2"]).exits(0).all());
    let json = bench.grid(&["history", "--json"]).exits(0);
    let view: serde_json::Value = serde_json::from_slice(json.raw()).unwrap();
    let entries = view["entries"].as_array().unwrap().iter();
    let fates: Vec<_> = entries.map(|entry| entry["unended"].as_str()).collect();
    assert_eq!(fates, [None, Some("killed-or-lost"), None]);
    insta::assert_snapshot!(all, @"
    $ grid history
    STARTED               RESULT          PUSH    USER      COMMAND
    [WHEN]  ok              push 1  maria@lap3  grid push --all
    [WHEN]  killed or lost  push 2  maria@lap3  grid push cygnus
    $ grid history 2
    STARTED               RESULT          PUSH    USER      COMMAND
    [WHEN]  killed or lost  push 2  maria@lap3  grid push cygnus
          identity [KEY]
    ! next: the outcome of its sends is uncertain: `grid status` lists the machines, and `grid push --behind` resumes
    $ grid history --last 2
    STARTED               RESULT          PUSH    USER      COMMAND
    [WHEN]  killed or lost  push 2  maria@lap3  grid push cygnus
    [WHEN]  ok              push 3  maria@lap3  grid push --behind
    ");
}

#[test]
fn damaged_store_or_wrong_identity_exits_8() {
    let bench = three_machines();
    bench.grid(&["push", "--all"]).exits(0);
    let other = Bench::new("[mesh]\nname = \"other\"\n");
    let identity = other.path("../config/grid/identity.txt");
    let sealed = bench
        .grid_with(("GRID_IDENTITY", identity.to_str().unwrap()), &["status"])
        .exits(8);
    std::fs::write(bench.path(".grid/witness"), "nonsense").unwrap();
    std::fs::remove_dir_all(bench.path(".grid/db")).unwrap();
    let damaged = bench.grid(&["status"]).exits(8);
    assert!(damaged.stderr().contains("damaged"), "{}", damaged.all());
    insta::assert_snapshot!(sealed.all(), @"
    $ grid status
    ! error: the store at ./.grid is encrypted for other recipients (maria@lap3 [KEY]); your identity is [KEY]
    ! next: change or unset $GRID_IDENTITY to use a listed identity, or ask a listed operator to add your key to `recipients` in mesh.toml and push
    [exit 8]
    ");
}

#[test]
fn init_creates_identity_at_configured_path() {
    let bench = Bench::bare();
    let named = bench.path("keys/mine.txt");
    let variable = ("GRID_IDENTITY", named.to_str().unwrap());
    bench.grid_with(variable, &["init", "."]).exits(0);
    let mode = std::fs::metadata(&named).unwrap().permissions();
    assert_eq!(
        std::os::unix::fs::PermissionsExt::mode(&mode) & 0o777,
        0o600
    );
    let again = bench.grid_with(variable, &["init", "."]).exits(0).all();
    assert!(again.contains("kept   your identity"), "{again}");
}

#[test]
fn missing_identity_suggests_init() {
    let bench = Bench::bare();
    bench.file("mesh.toml", "[mesh]\nname = \"prod\"\n");
    insta::assert_snapshot!(bench.grid(&["push", "--all"]).exits(1).all(), @"
    $ grid push --all
    ! error: identity file not found: [DIR]/config/grid/identity.txt
    ! next: run `grid init` to create an identity, or set $GRID_IDENTITY
    [exit 1]
    ");
}

#[test]
fn closed_stdout_pipe_is_not_an_error() {
    let bench = three_machines();
    let mut command = bench.command(&["completions", "bash"]);
    let mut child = command
        .stdout(std::process::Stdio::piped())
        .stderr(std::process::Stdio::piped())
        .spawn()
        .unwrap();
    drop(child.stdout.take());
    let output = child.wait_with_output().unwrap();
    assert_eq!(output.status.code(), Some(0));
    assert_eq!(String::from_utf8(output.stderr).unwrap(), "");
}

#[test]
fn status_shows_never_sent_before_other_reasons() {
    let bench = crate::support::with_billing();
    let seen = bench.grid(&["status"]).exits(0);
    insta::assert_snapshot!(seen.all(), @"
    $ grid status
    try  never pushed
    NODE      STATE       DETAILS
    atlas     never sent
    borealis  never sent  to be minted: accounts/billing; billing waits for accounts on atlas: atlas has not granted the account yet
    cygnus    never sent
    3 machines: 3 never sent
    ! next: `grid push --behind` sends to every machine that is behind
    ");
}

#[test]
fn forget_of_declared_machine_warns_about_take_over() {
    let bench = all_current();
    bench.grid(&["unassign", "notice"]).exits(0);
    bench.grid(&["push", "--behind"]).exits(0);
    let seen = bench.grid(&["forget", "cygnus"]).exits(2);
    insta::assert_snapshot!(seen.all(), @"
    $ grid forget cygnus
    ! error: this cannot be undone; pass --yes to confirm without a terminal
    ! next: forget only machines that are gone or renamed: a live one then needs `grid push NODE --take-over`. To decommission it, run `grid unassign SERVICE` for its services, push, then remove it from mesh.toml
    [exit 2]
    ");
}

#[test]
fn forget_of_never_reached_machine_is_usage_error() {
    let bench = three_machines();
    bench.edit("machines/cygnus/grid", "/proc/grid");
    bench.grid(&["push", "--all"]).exits(4);
    let seen = bench.grid(&["forget", "cygnus", "--yes"]).exits(2).all();
    assert!(
        seen.contains("nothing was ever sent to cygnus: there is nothing to forget"),
        "{seen}"
    );
    // Nor once it is declared no more; and it is not what somebody else's name was meant to be.
    bench.grid(&["unassign", "notice"]).exits(0);
    bench.edit("[nodes.cygnus]\nroot = \"/proc/grid\"\n", "");
    let seen = bench.grid(&["forget", "cygnus", "--yes"]).exits(2).all();
    assert!(
        seen.contains("machine cygnus not found in the store"),
        "{seen}"
    );
    assert!(!seen.contains("mean cygnus"), "{seen}");
}
