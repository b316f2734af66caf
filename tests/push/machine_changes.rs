//! Machines that differ from their recorded state: wiped, moved, or taken over by another store.

use crate::support::{Bench, three_machines, told};

/// All three are current, and billing has its account.
fn all_current() -> Bench {
    let bench = three_machines();
    bench.edit(
        "check = [\"sh\", \"{release}/login.sh\"]",
        "check = [\"true\"]",
    );
    bench.grid(&["push", "--all"]).exits(0);
    bench.grid(&["assign", "billing", "borealis"]).exits(0);
    bench.grid(&["push", "borealis"]).exits(0);
    bench
}

fn holds_a_release(bench: &Bench, root: &str) -> bool {
    bench.path(&format!("{root}/current/.applied")).exists()
}

#[test]
fn unassigned_provider_in_use_is_reported_as_kept_with_hint() {
    slow!();
    let bench = all_current();
    let unassigned = bench.grid(&["unassign", "accounts"]).exits(0);
    let pushed = bench.grid(&["push", "--behind"]).exits(4);
    let status = bench.grid(&["status"]).exits(0);
    let json = bench.grid(&["status", "atlas", "--json"]).exits(0);
    let view: serde_json::Value = serde_json::from_slice(json.raw()).unwrap();
    assert_eq!(
        view["machines"][0]["keeps"],
        serde_json::json!({"accounts": ["billing"]})
    );
    assert!(
        bench
            .path("machines/atlas/grid/current/services/accounts")
            .exists()
    );
    // It is held where it was before, too.
    bench.grid(&["assign", "accounts", "cygnus"]).exits(0);
    let again = bench.grid(&["unassign", "accounts"]).exits(0);
    assert!(
        again.all().contains("accounts stays on atlas"),
        "{}",
        again.all()
    );
    let taken = bench.grid(&["unassign", "billing"]).exits(0);
    // Nothing is left to be said: the next push takes both away.
    let due = bench.grid(&["status"]).exits(0);
    assert!(!due.all().contains("stays on"), "{}", due.all());
    bench.grid(&["push", "--behind"]).exits(0);
    let emptied = bench.grid(&["status"]).exits(0);
    assert!(
        !bench
            .path("machines/atlas/grid/current/services/accounts")
            .exists()
    );
    insta::assert_snapshot!(told(&[unassigned, pushed, status, taken, emptied]), @"
    $ grid unassign accounts
    unassigned accounts from atlas
    ! note: any data of accounts stays behind on atlas
    ! next: accounts stays on atlas while billing uses it: to move it, run `grid assign accounts NODE`; to remove it, run `grid unassign billing` or delete accounts from `consumes`
    $ grid push --behind
    try  push 3  maria@lap3
    warning: any data of accounts stays behind on atlas
    incomplete: 0 machines sent, 0 failed, 2 already current, 1 waits
    waits       borealis  billing waits for accounts, which is unassigned
    stays       atlas     keeps accounts, which billing uses
    ! warning: any data of accounts stays behind on atlas
    ! exit 4: a machine failed or is waiting for another
    ! next: run `grid assign accounts NODE`, then `grid push --behind`
    [exit 4]
    $ grid status
    try  last push 3
    NODE      STATE    DETAILS
    atlas     current  keeps accounts, which billing uses
    borealis  waits    billing waits for accounts, which is unassigned
    cygnus    current
    3 machines: 2 current, 1 waits
    ! next: accounts stays on atlas while billing uses it: to move it, run `grid assign accounts NODE`; to remove it, run `grid unassign billing` or delete accounts from `consumes`
    $ grid unassign billing
    unassigned billing from borealis
    behind now: borealis
    ! next: deploy the change with `grid push --behind`
    $ grid status
    try  last push 4
    NODE      STATE    DETAILS
    atlas     current
    borealis  current
    cygnus    current
    3 machines: 3 current
    ");
}

#[test]
fn wiped_named_machine_gets_full_resend_in_same_push() {
    let bench = all_current();
    std::fs::remove_dir_all(bench.path("machines/cygnus")).unwrap();
    let pushed = bench.grid(&["push", "cygnus"]).exits(0).all();
    assert!(pushed.contains("named    emptied: full resend"), "{pushed}");
    assert!(!pushed.contains("never sent"), "{pushed}");
    assert!(holds_a_release(&bench, "machines/cygnus/grid"));
    bench.grid(&["status", "--exit-code"]).exits(0);
}

#[test]
fn readdressed_provider_gets_grants_before_consumers_switch() {
    slow!();
    let bench = all_current();
    bench.edit(
        "root = \"machines/atlas/grid\"",
        "root = \"machines/anew/grid\"\naddress = \"10.0.0.77\"",
    );
    bench.grid(&["status", "--exit-code"]).exits(6);
    let pushed = bench.grid(&["push", "borealis"]).exits(0);
    assert!(holds_a_release(&bench, "machines/anew/grid"));
    let all = pushed.all();
    let provider = all.find("round 1  atlas").or(all.find("round 0  atlas"));
    let consumer = all.rfind("borealis  named    binding of billing to accounts changed");
    assert!(provider.is_some() && provider < consumer, "{all}");
    assert_eq!(
        bench.read("machines/borealis/grid/current/services/billing/bindings/accounts/host"),
        "10.0.0.77"
    );
    bench.grid(&["status", "--exit-code"]).exits(0);
}

#[test]
fn readdressed_machine_is_queried_and_keeps_its_release() {
    let bench = all_current();
    bench.edit("[nodes.cygnus]", "[nodes.cygnus]\naddress = \"10.9.9.9\"");
    bench.grid(&["status", "--exit-code"]).exits(6);
    bench.grid(&["push", "--behind"]).exits(0);
    bench.grid(&["status", "--exit-code"]).exits(0);
}

#[test]
fn root_change_makes_machine_uncertain_and_resends_everything() {
    let bench = all_current();
    bench.edit(
        "root = \"machines/cygnus/grid\"",
        "root = \"machines/cygnus/elsewhere\"",
    );
    let status = bench.grid(&["status", "--exit-code", "cygnus"]).exits(6);
    insta::assert_snapshot!(status.all(), @"
    $ grid status --exit-code cygnus
    try  last push 2
    NODE    STATE      DETAILS
    cygnus  uncertain  last reached at cygnus:[DIR]/mesh/machines/cygnus/grid
    1 machine: 1 uncertain
    ! next: the `address` or `root` of cygnus changed: push to use the new location, or correct mesh.toml; if the machine at cygnus:[DIR]/mesh/machines/cygnus/grid is gone, run `grid forget cygnus`
    ! next: `grid push --behind` sends to every machine that is behind
    [exit 6]
    ");
    // What is told of a place that nobody has asked is the most that could be sent.
    let dry = bench.grid(&["push", "cygnus", "--dry-run"]).exits(0).all();
    assert!(dry.contains("would be sent 1 file"), "{dry}");
    let pushed = bench.grid(&["push", "--behind"]).exits(0);
    assert!(holds_a_release(&bench, "machines/cygnus/elsewhere"));
    // What lies at the other place is named until somebody says that it is gone.
    let status = bench.grid(&["status", "--exit-code", "cygnus"]).exits(0);
    let forgotten = bench
        .grid(&["forget", "cygnus", "--left-behind", "--yes"])
        .exits(0);
    let again = bench
        .grid(&["forget", "cygnus", "--left-behind", "--yes"])
        .exits(2);
    insta::assert_snapshot!(told(&[pushed, status, forgotten, again]), @"
    $ grid push --behind
    try  push 3  maria@lap3
    settled  cygnus    no release found at the machine's new location
    round 0  cygnus    flushed  not yet deployed at its new location  sent [TIME] s
    done: 1 machine sent, 0 failed, 2 already current
    moved       cygnus  old files, including any secrets, remain at cygnus:[DIR]/mesh/machines/cygnus/grid
    ! next: cygnus:[DIR]/mesh/machines/cygnus/grid may have the only copy of files that services wrote: copy any that you need, then run `grid forget cygnus --left-behind` to clear this warning
    $ grid status --exit-code cygnus
    try  last push 3
    NODE    STATE    DETAILS
    cygnus  current  old files, including any secrets, remain at cygnus:[DIR]/mesh/machines/cygnus/grid
    1 machine: 1 current
    ! next: cygnus:[DIR]/mesh/machines/cygnus/grid may have the only copy of files that services wrote: copy any that you need, then run `grid forget cygnus --left-behind` to clear this warning
    $ grid forget cygnus --left-behind --yes
    forgot the deployments that cygnus left behind
    $ grid forget cygnus --left-behind --yes
    ! error: no files are recorded as left behind by cygnus
    ! next: `grid status` lists former locations that still have files
    [exit 2]
    ");
    bench.grid(&["push", "cygnus"]).exits(0);
}

#[test]
fn original_of_installed_file_is_restored_after_root_change() {
    let bench = three_machines();
    let motd = bench.path("motd");
    bench.file("motd", "of the distribution");
    let declared = bench.read("mesh.toml");
    let greets = format!(
        "{declared}\n[services.greets]\nnode = \"cygnus\"\n[[services.greets.files]]\npath = \"{}\"\ncontent = \"of grid\"\n",
        motd.display()
    );
    bench.file("mesh.toml", &greets);
    bench.grid(&["push", "cygnus"]).exits(0);
    bench.edit(
        "root = \"machines/cygnus/grid\"",
        "root = \"machines/cygnus/elsewhere\"",
    );
    bench.grid(&["push", "cygnus"]).exits(0);
    assert_eq!(bench.read("motd"), "of grid");
    std::fs::remove_dir_all(bench.path("machines/cygnus/grid")).unwrap();
    bench.grid(&["unassign", "greets"]).exits(0);
    bench.grid(&["push", "cygnus"]).exits(0);
    assert_eq!(bench.read("motd"), "of the distribution");
}

#[test]
fn service_removed_during_root_change_is_reported_as_possibly_running() {
    let bench = all_current();
    bench.edit(
        "root = \"machines/cygnus/grid\"",
        "root = \"machines/cygnus/elsewhere\"",
    );
    bench.grid(&["unassign", "notice"]).exits(0);
    let pushed = bench.grid(&["push", "--behind"]).exits(0).all();
    assert!(pushed.contains("; notice may still run there"), "{pushed}");
    let status = bench.grid(&["status"]).exits(0).all();
    assert!(status.contains("; notice may still run there"), "{status}");
}

#[test]
fn corrected_root_typo_needs_no_take_over() {
    slow!();
    let bench = all_current();
    let there = "root = \"machines/borealis/grid\"";
    bench.edit(there, "root = \"/proc/grid\"");
    let refused = bench.grid(&["push", "--behind"]).exits(4);
    let status = bench.grid(&["status", "--exit-code", "borealis"]).exits(6);
    // Its account is rotated meanwhile, and the secret that it has where it lies stays admitted.
    bench.grid(&["rotate", "accounts/billing"]).exits(0);
    bench.grid(&["push", "atlas"]).exits(4);
    assert_eq!(bench.read("machines/atlas/accounts").lines().count(), 2);
    bench.edit("root = \"/proc/grid\"", there);
    let back = bench.grid(&["status", "--exit-code", "borealis"]).exits(6);
    let probed = bench.grid(&["status", "--probe", "borealis"]).exits(0);
    let pushed = bench.grid(&["push", "--behind"]).exits(0);
    assert_eq!(bench.read("machines/atlas/accounts").lines().count(), 1);
    insta::assert_snapshot!(told(&[refused, status, back, probed, pushed]), @"
    $ grid push --behind
    try  push 3  maria@lap3
    settled  borealis  no release found at the machine's new location
    round 0  borealis  flushed  not yet deployed at its new location  failed at starting the remote script: /proc/grid cannot be used: mkdir: cannot create directory ‘/proc/grid’: No such file or directory
             the machine is unchanged
    incomplete: 0 machines sent, 1 failed, 2 already current, 1 moved
    failed      borealis  see above
    moved       borealis  a release may remain at its previous location, borealis:[DIR]/mesh/machines/borealis/grid
    ! exit 4: a machine failed or is waiting for another
    ! next: borealis: the file system is read-only: remount it writable, or set another `root` for the machine
    ! next: the `address` or `root` of borealis changed: push to use the new location, or correct mesh.toml; if the machine at borealis:[DIR]/mesh/machines/borealis/grid is gone, run `grid forget borealis`
    ! next: fix the error on borealis, then run `grid push --behind`
    [exit 4]
    $ grid status --exit-code borealis
    try  last push 3
    NODE      STATE      DETAILS
    borealis  uncertain  push 3: failed at starting the remote script: /proc/grid cannot be used: mkdir: cannot create directory ‘/proc/grid’: No such file or directory; not yet deployed at its new location; last reached at borealis:[DIR]/mesh/machines/borealis/grid
    1 machine: 1 uncertain
    ! next: borealis: the file system is read-only: remount it writable, or set another `root` for the machine
    ! next: the `address` or `root` of borealis changed: push to use the new location, or correct mesh.toml; if the machine at borealis:[DIR]/mesh/machines/borealis/grid is gone, run `grid forget borealis`
    ! next: `grid push --behind` sends to every machine that is behind
    [exit 6]
    $ grid status --exit-code borealis
    try  last push 4
    NODE      STATE      DETAILS
    borealis  uncertain  push 4: failed at starting the remote script: /proc/grid cannot be used: mkdir: cannot create directory ‘/proc/grid’: No such file or directory (the declaration has changed since)
    1 machine: 1 uncertain
    ! next: `grid push --behind` sends to every machine that is behind
    [exit 6]
    $ grid status --probe borealis
    try  last push 4
    NODE      STATE      DETAILS
    borealis  uncertain  push 4: failed at starting the remote script: /proc/grid cannot be used: mkdir: cannot create directory ‘/proc/grid’: No such file or directory (the declaration has changed since); reachable
    1 machine: 1 uncertain
    ! next: `grid push --behind` sends to every machine that is behind
    $ grid push --behind
    try  push 5  maria@lap3
    settled  borealis  state refreshed from the machine
    round 0  borealis  flushed  billing gets generation 2 of accounts  sent [TIME] s, check ok
    round 1  atlas     flushed  grants of accounts: -billing (generation 1)  sent [TIME] s, loaded accounts
    done: 2 machines sent, 0 failed, 1 already current
    ");
    bench.grid(&["status", "--exit-code"]).exits(0);
}

#[test]
fn take_over_takes_the_named_machine_only_and_the_fence_is_remembered() {
    let bench = all_current();
    let other = bench.path("other-store");
    let other = ("GRID_STORE", other.to_str().unwrap());
    let taken = bench.grid_with(other, &["push", "atlas", "--take-over"]);
    let taken = taken.exits(8).all();
    assert!(taken.contains("atlas"), "{taken}");
    let token = |node: &str| bench.read(&format!("machines/{node}/grid/token"));
    let store = |node: &str| token(node).split('-').next().unwrap_or_default().to_owned();
    assert_ne!(store("atlas"), store("cygnus"), "{taken}");
    assert_eq!(store("borealis"), store("cygnus"));
    // The first store learns of it, and does not forget.
    bench.grid(&["push", "atlas"]).exits(8);
    bench.grid(&["status", "--exit-code"]).exits(6);
    bench.grid(&["push", "--behind"]).exits(8);
    bench.grid(&["push", "atlas", "--take-over"]).exits(0);
    bench.grid(&["status", "--exit-code"]).exits(0);
}

#[test]
fn a_command_of_a_local_machine_inherits_no_variable_that_may_hold_a_secret() {
    let bench = all_current();
    bench.edit(
        "[services.notice]",
        "[services.notice]\napply = [\"sh\", \"-c\", \"env >$GRID_RELEASE/../../../../../env\"]",
    );
    let planted = ("DATABASE_PASSWORD", "hunter2-in-a-variable");
    bench.grid_with(planted, &["push", "cygnus"]).exits(0);
    let seen = bench.read("machines/cygnus/env");
    assert!(seen.contains("GRID_RELEASE="), "{seen}");
    assert!(!seen.contains("hunter2"), "{seen}");
}

#[test]
fn large_source_is_found_from_any_working_directory() {
    slow!();
    let bench = all_current();
    bench.file("notice.txt", &"x".repeat(70_000));
    let mesh = bench.path("");
    let arguments = ["--mesh", mesh.to_str().unwrap(), "push", "cygnus"];
    let mut command = bench.command(&arguments);
    let output = command.current_dir("/").output().unwrap();
    bench.seen(output, &arguments).exits(0);
}

#[test]
fn inaccessible_store_is_not_treated_as_missing() {
    let bench = all_current();
    let seen = bench.grid_with(("GRID_STORE", "/dev/null"), &["status"]);
    assert_ne!(seen.code(), 0, "{}", seen.all());
}

#[test]
fn former_provider_closes_accounts_first() {
    let bench = all_current();
    assert!(
        bench
            .read("machines/atlas/accounts")
            .contains("try.billing.1")
    );
    bench
        .grid(&["issue", "accounts/report", "--outside"])
        .exits(0);
    bench.grid(&["push", "--behind"]).exits(0);
    assert!(
        bench
            .read("machines/atlas/accounts")
            .contains("try.report.1")
    );
    let declaration = bench.read("mesh.toml");
    let (before, rest) = declaration
        .split_once("[services.accounts.provides]\n")
        .unwrap();
    let (_, after) = rest.split_once("[[services.accounts.files]]").unwrap();
    let without = format!("{before}[[services.accounts.files]]{after}");
    bench.file(
        "mesh.toml",
        &without.replace("consumes = [\"accounts\"]\n", ""),
    );
    bench.grid(&["push", "--behind"]).exits(0);
    let accounts = bench.read("machines/atlas/accounts");
    assert!(!accounts.contains("try."), "{accounts}");
    let current = "machines/atlas/grid/current";
    assert!(
        !bench
            .path(&format!("{current}/commands/accounts/load"))
            .exists()
    );
    assert!(
        bench
            .path(&format!("{current}/services/accounts/accounts.sh"))
            .exists()
    );
    bench.grid(&["status", "--exit-code"]).exits(0);
}

#[test]
fn kept_service_does_not_overwrite_file_installed_by_declared_service() {
    let bench = all_current();
    let path = bench.path("etc/list.conf");
    let file = |service: &str, content: &str| {
        let path = path.display();
        format!("[[services.{service}.files]]\npath = \"{path}\"\ncontent = \"{content}\"\n\n")
    };
    std::fs::create_dir(bench.path("etc")).unwrap();
    let own = "[[services.accounts.files]]\n";
    bench.edit(own, &(file("accounts", "old") + own));
    bench.grid(&["push", "--behind"]).exits(0);
    assert_eq!(bench.read("etc/list.conf"), "old");
    // It stays, since billing uses it, while another service takes its file over.
    bench.grid(&["unassign", "accounts"]).exits(0);
    bench.edit("node = \"cygnus\"\n", "node = \"atlas\"\n");
    let own = "[[services.notice.files]]\n";
    bench.edit(own, &(file("notice", "new") + own));
    bench.grid(&["push", "--behind"]).exits(4);
    assert_eq!(bench.read("etc/list.conf"), "new");
    let again = bench.grid(&["push", "atlas"]).all();
    assert!(again.contains("verified, nothing to repair"), "{again}");
    assert_eq!(bench.read("etc/list.conf"), "new");
}
