//! Moving a provider with a declared host keeps its accounts open, and no consumer is pointed at a host that lacks its
//! account.

use crate::support::{Bench, all_current, with_billing};

/// One database, `db`, whose accounts are loaded from whatever machine the provider is on.
fn one_database() -> Bench {
    let bench = with_billing();
    let own = "machine=$(cd -P \"$GRID_RELEASE/../../../../..\" && pwd)\n";
    let shared =
        "machine=$(cd -P \"$GRID_RELEASE/../../../../../..\" && pwd)/db\nmkdir -p \"$machine\"\n";
    let script = bench.read("accounts.sh");
    assert!(script.contains(own));
    bench.file("accounts.sh", &script.replace(own, shared));
    bench.edit("port = 7000\n", "port = 7000\nhost = \"db\"\n");
    bench.grid(&["push", "--all"]).exits(0);
    assert_eq!(admitted(&bench), 1);
    bench
}

/// How many accounts of this mesh the database has.
fn admitted(bench: &Bench) -> usize {
    bench.read("machines/db/accounts").lines().count()
}

fn put_on(bench: &Bench, from: &str, to: &str) {
    let line = |nodes: &str| format!("[services.accounts]\n{nodes}\n");
    bench.edit(&line(from), &line(to));
}

#[test]
fn provider_move_with_same_host_closes_no_account() {
    let bench = one_database();
    put_on(&bench, "node = \"atlas\"", "node = \"cygnus\"");
    let pushed = bench.grid(&["push", "--behind"]).exits(0);
    assert_eq!(admitted(&bench), 1, "{}", pushed.all());
    insta::assert_snapshot!(pushed.all(), @"
    $ grid push --behind
    try  push 2  maria@lap3
    round 0  cygnus    flushed  accounts added, 5 files               sent [TIME] s, loaded accounts
    round 1  borealis  flushed  binding of billing to accounts changed  sent [TIME] s
    round 2  atlas     flushed  accounts removed                      sent [TIME] s, removed accounts
             accounts is still provided at the same host: its accounts stay open
    warning: any data of accounts stays behind on atlas; grid does not copy it to cygnus
    done: 3 machines sent, 0 failed, 0 already current
    ! warning: any data of accounts stays behind on atlas; grid does not copy it to cygnus
    ");
    bench.grid(&["status", "--exit-code"]).exits(0);
    bench.grid(&["push", "--all"]).exits(0);
    // Off all machines, its accounts are closed: nobody uses them.
    bench.grid(&["unassign", "billing"]).exits(0);
    put_on(&bench, "node = \"cygnus\"", "nodes = []");
    bench.grid(&["push", "--behind"]).exits(0);
    assert_eq!(admitted(&bench), 0);
}

#[test]
fn provider_move_with_old_address_as_host_closes_no_account() {
    // Consumers reach it at the address of atlas, which is its name.
    let bench = one_database();
    let at = bench.path("machines/atlas/accounts");
    std::os::unix::fs::symlink("../db/accounts", at).unwrap();
    bench.edit("host = \"db\"\n", "");
    bench.grid(&["push", "--behind"]).exits(0);
    put_on(&bench, "node = \"atlas\"", "node = \"cygnus\"");
    bench.edit("port = 7000\n", "port = 7000\nhost = \"atlas\"\n");
    let pushed = bench.grid(&["push", "--behind"]).exits(0).all();
    let told = "accounts is still provided at the same host: its accounts stay open";
    assert!(pushed.contains(told), "{pushed}");
    assert_eq!(admitted(&bench), 1, "{pushed}");
    // And the reverse: its host is the address of the machine that it moves to, which needs no host then.
    bench.edit("host = \"atlas\"\n", "");
    put_on(&bench, "node = \"cygnus\"", "node = \"atlas\"");
    let pushed = bench.grid(&["push", "--behind"]).exits(0).all();
    assert!(pushed.contains(told), "{pushed}");
    assert_eq!(admitted(&bench), 1, "{pushed}");
    bench.grid(&["status", "--exit-code"]).exits(0);
}

#[test]
fn provider_leaving_one_of_several_machines_closes_no_account() {
    let bench = one_database();
    put_on(
        &bench,
        "node = \"atlas\"",
        "nodes = [\"atlas\", \"cygnus\"]",
    );
    bench.grid(&["push", "--behind"]).exits(0);
    put_on(
        &bench,
        "nodes = [\"atlas\", \"cygnus\"]",
        "node = \"cygnus\"",
    );
    bench.grid(&["push", "--behind"]).exits(0);
    assert_eq!(admitted(&bench), 1);
    bench.grid(&["push", "borealis"]).exits(0);
}

/// The database is loaded from two machines, and admits somebody outside of the mesh and nobody else.
fn on_two_machines() -> Bench {
    let bench = one_database();
    put_on(
        &bench,
        "node = \"atlas\"",
        "nodes = [\"atlas\", \"cygnus\"]",
    );
    bench.grid(&["push", "--behind"]).exits(0);
    bench.grid(&["unassign", "billing"]).exits(0);
    bench.grid(&["push", "--behind"]).exits(0);
    let hand = ["issue", "accounts/report", "--outside"];
    bench.grid(&hand).exits(0);
    bench.grid(&["push", "--behind"]).exits(0);
    bench
}

#[test]
fn a_provider_that_leaves_all_its_machines_at_once_closes_its_accounts() {
    let bench = on_two_machines();
    assert_eq!(admitted(&bench), 1);
    put_on(&bench, "nodes = [\"atlas\", \"cygnus\"]", "nodes = []");
    // Nobody goes on there, so neither leaves them open for the other.
    let pushed = bench.grid(&["push", "--behind"]).exits(0).all();
    assert!(!pushed.contains("is still provided"), "{pushed}");
    assert_eq!(admitted(&bench), 0, "{pushed}");
}

#[test]
fn provider_returning_to_held_machine_reopens_closed_accounts() {
    let bench = on_two_machines();
    bench.grid(&["hold", "cygnus", "in the rack"]).exits(0);
    put_on(&bench, "nodes = [\"atlas\", \"cygnus\"]", "nodes = []");
    // The machine on hold owes somebody, so that it is not done.
    let is_on = |machine: &str| {
        let service = format!("machines/{machine}/grid/current/services/accounts");
        bench.path(&service).exists()
    };
    assert!(is_on("atlas") && is_on("cygnus"));
    bench.grid(&["push", "--behind"]).exits(0);
    assert!(!is_on("atlas") && is_on("cygnus"));
    assert_eq!(admitted(&bench), 0);
    // It comes back where it never left: what is admitted is what everybody believes.
    put_on(&bench, "nodes = []", "nodes = [\"cygnus\"]");
    bench.grid(&["unhold", "cygnus"]).exits(0);
    bench.grid(&["push", "--behind"]).exits(0);
    assert_eq!(admitted(&bench), 1);
    put_on(&bench, "nodes = [\"cygnus\"]", "nodes = []");
    bench.grid(&["push", "--behind"]).exits(0);
    assert_eq!(admitted(&bench), 0);
}

#[test]
fn shared_accounts_are_reloaded_after_old_host_closes_them() {
    slow!();
    let bench = one_database();
    bench.edit("host = \"db\"\n", "host = \"db2\"\n");
    bench.edit(
        "check = [\"sh\", \"{release}/login.sh\"]",
        "check = [\"true\"]",
    );
    put_on(&bench, "node = \"atlas\"", "node = \"cygnus\"");
    let pushed = bench.grid(&["push", "--behind"]).exits(0).all();
    assert!(!pushed.contains("is still provided"), "{pushed}");
    // What both load here is one file, and the machine that is left came last but one.
    assert_eq!(admitted(&bench), 1, "{pushed}");
}

#[test]
fn rollback_of_provider_move_closes_no_account() {
    let bench = one_database();
    put_on(&bench, "node = \"atlas\"", "node = \"cygnus\"");
    // Another service fails there, once the list was loaded.
    bench.edit(
        "[services.notice]\n",
        "[services.notice]\nconsumes = [\"accounts\"]\ncheck = [\"false\"]\nlimits = { check = \"1s\" }\n",
    );
    bench.grid(&["push", "--behind"]).exits(4);
    let accounts = bench.read("machines/db/accounts");
    assert!(accounts.contains("billing"), "{accounts}");
}

/// Where billing is told that its accounts are.
fn told(bench: &Bench) -> String {
    bench.read("machines/borealis/grid/current/services/billing/bindings/accounts/host")
}

#[test]
fn consumers_switch_to_new_host_only_after_it_grants_them() {
    let bench = all_current();
    put_on(
        &bench,
        "node = \"atlas\"",
        "nodes = [\"atlas\", \"cygnus\"]",
    );
    bench.edit("port = 7000\n", "port = 7000\nhost = \"cygnus\"\n");
    bench.grid(&["hold", "cygnus", "in the rack"]).exits(0);
    let pushed = bench.grid(&["push", "--behind"]).exits(4).all();
    assert!(pushed.contains("billing waits for accounts"), "{pushed}");
    assert_eq!(told(&bench), "atlas");
    bench.grid(&["push", "borealis"]);
    assert_eq!(told(&bench), "atlas");
    bench.grid(&["unhold", "cygnus"]).exits(0);
    bench.grid(&["push", "--behind"]).exits(0);
    assert_eq!(told(&bench), "cygnus");
}

/// Each machine has accounts of its own; the provider is on two, and consumers are told the first.
fn two_with_their_own() -> Bench {
    let bench = all_current();
    put_on(
        &bench,
        "node = \"atlas\"",
        "nodes = [\"atlas\", \"cygnus\"]",
    );
    bench.edit("port = 7000\n", "port = 7000\nhost = \"atlas\"\n");
    bench.grid(&["push", "--behind"]).exits(0);
    assert_eq!(admitted_on(&bench), [1, 0, 1]);
    bench
}

/// How many accounts each machine admits.
fn admitted_on(bench: &Bench) -> [usize; 3] {
    ["atlas", "borealis", "cygnus"].map(|machine| {
        let accounts = bench.read(&format!("machines/{machine}/accounts"));
        accounts.lines().count()
    })
}

#[test]
fn provider_leaving_host_closes_accounts_on_every_old_machine() {
    slow!();
    let bench = two_with_their_own();
    bench.edit("host = \"atlas\"\n", "");
    put_on(
        &bench,
        "nodes = [\"atlas\", \"cygnus\"]",
        "node = \"borealis\"",
    );
    let pushed = bench.grid(&["push", "--behind"]).exits(0).all();
    assert_eq!(admitted_on(&bench), [0, 1, 0], "{pushed}");
    bench.grid(&["status", "--exit-code"]).exits(0);
}

#[test]
fn non_host_machine_closes_its_accounts_when_provider_leaves() {
    slow!();
    let bench = two_with_their_own();
    put_on(
        &bench,
        "nodes = [\"atlas\", \"cygnus\"]",
        "node = \"atlas\"",
    );
    let pushed = bench.grid(&["push", "--behind"]).exits(0).all();
    assert_eq!(admitted_on(&bench), [1, 0, 0], "{pushed}");
}

#[test]
fn removing_cluster_member_locks_out_no_consumer() {
    // A cluster: whoever loads a list loads it for both.
    let bench = one_database();
    for machine in ["atlas", "cygnus"] {
        let at = bench.path(&format!("machines/{machine}/accounts"));
        std::os::unix::fs::symlink("../db/accounts", at).unwrap();
    }
    put_on(
        &bench,
        "node = \"atlas\"",
        "nodes = [\"atlas\", \"cygnus\"]",
    );
    bench.edit("host = \"db\"\n", "host = \"atlas\"\n");
    bench.grid(&["push", "--behind"]).exits(0);
    bench.edit("host = \"atlas\"\n", "");
    put_on(
        &bench,
        "nodes = [\"atlas\", \"cygnus\"]",
        "node = \"cygnus\"",
    );
    let pushed = bench.grid(&["push", "--behind"]).exits(0);
    insta::assert_snapshot!(pushed.all(), @"
    $ grid push --behind
    try  push 3  maria@lap3
    round 0  borealis  flushed  binding of billing to accounts changed  sent [TIME] s, check ok
    round 0  cygnus    flushed  settings of accounts changed: host      sent [TIME] s
    round 1  atlas     flushed  accounts removed                      sent [TIME] s, removed accounts
    round 2  cygnus    flushed  accounts left another machine, so its grant list needs reloading  sent [TIME] s, loaded accounts
    warning: any data of accounts stays behind on atlas
    done: 3 machines sent, 0 failed, 0 already current
    ! warning: any data of accounts stays behind on atlas
    ");
    assert_eq!(admitted(&bench), 1);
    bench.grid(&["push", "--all"]).exits(0);
}

#[test]
fn provider_move_hints_at_new_address_for_outside_accounts() {
    slow!();
    let bench = all_current();
    bench
        .grid(&["issue", "accounts/report", "--outside"])
        .exits(0);
    bench.grid(&["push", "--behind"]).exits(0);
    put_on(&bench, "node = \"atlas\"", "node = \"cygnus\"");
    let pushed = bench.grid(&["push", "--behind"]).exits(0).all();
    let typed = "`grid provisions accounts/report --show-secrets`";
    assert_eq!(pushed.matches(typed).count(), 1, "{pushed}");
}
