//! Messages about accounts and grant lists.

use crate::support::{Bench, all_current, told};

/// Takes the provider and its template away, while billing, on a machine on hold, still uses it.
fn take_the_provider_away(bench: &Bench) {
    bench.grid(&["hold", "borealis", "in the rack"]).exits(0);
    let text = bench.read("mesh.toml");
    let begin = text.find("[services.accounts]").unwrap();
    let end = text.find("# A consumer").unwrap();
    bench.file("mesh.toml", &(text[..begin].to_owned() + &text[end..]));
    bench.edit(
        "consumes = [\"accounts\"]\ncheck = [\"sh\", \"{release}/login.sh\"]\n",
        "",
    );
    std::fs::remove_file(bench.path("accounts.list.j2")).unwrap();
}

#[test]
fn last_account_is_closed_after_list_template_is_deleted() {
    let bench = all_current();
    bench.grid(&["revoke", "accounts/billing"]).exits(0);
    take_the_provider_away(&bench);
    let pushed = bench.grid(&["push", "--behind"]).exits(0);
    assert_eq!(bench.read("machines/atlas/accounts"), "");
    insta::assert_snapshot!(pushed.all(), @"
    $ grid push --behind
    try  push 2  maria@lap3
    round 0  atlas     flushed  grants of accounts: -billing          sent [TIME] s, loaded accounts
    done: 1 machine sent, 0 failed, 1 already current, 1 on hold: borealis (in the rack)
    stays       atlas     keeps accounts, which billing uses
    on hold     borealis  billing is locked out of accounts: the deployed secret is no longer valid
    ! next: run `grid unhold borealis`, then `grid push --behind`; if borealis is permanently gone, remove it from mesh.toml and run `grid forget borealis`
    ");
    bench.grid(&["unhold", "borealis"]).exits(0);
    bench.grid(&["push", "--behind"]).exits(0);
    bench.grid(&["status", "--exit-code"]).exits(0);
}

#[test]
fn missing_list_template_gets_hint_to_restore_it() {
    let bench = all_current();
    let template = bench.read("accounts.list.j2");
    bench
        .grid(&["issue", "accounts/report", "--outside"])
        .exits(0);
    bench.grid(&["push", "--behind"]).exits(0);
    bench.grid(&["revoke", "accounts/report"]).exits(0);
    take_the_provider_away(&bench);
    let pushed = bench.grid(&["push", "--behind"]).exits(4);
    insta::assert_snapshot!(pushed.all(), @"
    $ grid push --behind
    try  push 3  maria@lap3
    round 0  atlas     cannot be composed: failed to render the grant list of accounts, which is still deployed: accounts.list.j2: No such file or directory; restore its template until accounts has been removed
    incomplete: 0 machines sent, 1 failed, 1 already current, 1 on hold: borealis (in the rack)
    failed      atlas  see above
    stays       atlas  keeps accounts, which billing uses
    ! note: accounts/report (generation 1) may still be open on atlas
    ! exit 4: a machine failed or is waiting for another
    ! next: fix [services.accounts], then run `grid push --behind`
    [exit 4]
    ");
    bench.file("accounts.list.j2", &template);
    bench.grid(&["push", "--behind"]).exits(0);
    assert_eq!(bench.read("machines/atlas/accounts").lines().count(), 1);
}

#[test]
fn duplicate_broker_for_one_consumer_is_rejected_with_hint() {
    let bench = Bench::new(
        r#"
[mesh]
name = "prod"

[nodes.atlas]

[services.invoices]
node = "atlas"
provides = { kind = "rabbitmq" }

[services.orders]
node = "atlas"
provides = { kind = "rabbitmq" }

[services.billing]
consumes = ["invoices", "orders"]

[services.audit]
consumes = ["orders"]
"#,
    );
    let wrong = bench.grid(&["check"]).exits(3);
    insta::assert_snapshot!(wrong.all(), @r#"
    $ grid check
    ! error: mesh.toml:16:25: invoices and orders are the same broker (atlas port 5672), so billing would get two accounts with the same name
    !   16 | consumes = ["invoices", "orders"]
    !      |                         ^^^^^^^^
    !      = declare the broker once (invoices is at mesh.toml:7) and merge the two entries in billing's `consumes`; if they are different brokers, give each its own `host` or `port`
    [exit 3]
    "#);
    bench.edit("rabbitmq\" }", "rabbitmq\", port = 5673 }");
    bench.grid(&["check"]).exits(0);
}

#[test]
fn misspelt_account_is_reported_as_unknown() {
    let bench = all_current();
    let seen = [
        bench.grid(&["rotate", "acounts/billing"]).exits(2),
        bench.grid(&["rotate", "accounts/biling"]).exits(2),
        bench.grid(&["revoke", "acounts/billing"]).exits(2),
        bench.grid(&["provisions", "acounts/billing"]).exits(2),
        bench.grid(&["rotate"]).exits(2),
        bench.grid(&["issue", "accounts/billing"]).exits(0),
    ];
    insta::assert_snapshot!(told(&seen), @"
    $ grid rotate acounts/billing
    ! error: unknown provider acounts; did you mean accounts?
    [exit 2]
    $ grid rotate accounts/biling
    ! error: unknown service biling; did you mean billing?
    ! next: `grid provisions` lists the existing accounts
    [exit 2]
    $ grid revoke acounts/billing
    ! error: unknown provider acounts; did you mean accounts?
    [exit 2]
    $ grid provisions acounts/billing
    ! error: unknown provider acounts; did you mean accounts?
    [exit 2]
    $ grid rotate
    ! error: the following required arguments were not provided:
    !   <PROVIDER/CONSUMER>...
    ! 
    ! Usage: grid rotate [OPTIONS] <PROVIDER/CONSUMER>...
    !        grid rotate [OPTIONS] --all
    !        grid rotate [OPTIONS] --older-than <AGE> [PROVIDER/CONSUMER]...
    !        grid rotate [OPTIONS] --secret <NAME>
    !        grid rotate [OPTIONS] --site <NODE>
    !        grid rotate [OPTIONS] --ca
    !        grid rotate [OPTIONS] --swim
    ! next: an account is PROVIDER/CONSUMER, like broker/billing; `grid provisions` lists them
    [exit 2]
    $ grid issue accounts/billing
    accounts/billing already exists, generation 1; `grid rotate accounts/billing` mints a new generation
    ");
}

#[test]
fn revoked_outside_account_can_be_reissued_as_hinted() {
    let bench = all_current();
    bench
        .grid(&["issue", "accounts/other", "--outside"])
        .exits(0);
    let revoked = bench.grid(&["revoke", "accounts/other"]).exits(0);
    let again = bench
        .grid(&["issue", "accounts/other", "--outside"])
        .exits(0);
    bench.grid(&["push", "--behind"]).exits(0);
    let rotated = bench.grid(&["rotate", "accounts/other"]).exits(0);
    insta::assert_snapshot!(told(&[revoked, again, rotated]), @"
    $ grid revoke accounts/other
    revoked accounts/other, but the account still works: the next push closes it; `grid issue accounts/other --outside` gives other a new one
    $ grid issue accounts/other --outside
    minted accounts/other, generation 2; the next push grants access, and `grid provisions accounts/other --show-secrets` prints the credentials
    behind now: atlas
    ! next: deploy the change with `grid push --keep-versions`
    $ grid rotate accounts/other
    minted accounts/other, generation 3; no machine uses this account, so the next push closes the old generation: hand over the new secret first (`grid provisions accounts/other --show-secrets`)
    behind now: atlas
    ! next: deploy the change with `grid push --keep-versions`
    ");
}

fn with_database() -> Bench {
    crate::support::one_service(
        "consumes = ['db']\n\
         [services.db]\nnode = 'm'\nprovides = { kind = 'postgresql', host = '127.0.0.1' }\n\
         [services.cache]\nnode = 'm'\nprovides = { kind = 'redis', host = '127.0.0.1' }\n\
         [services.idle]\nconsumes = ['db']\n",
    )
}

fn run(bench: &Bench, line: &str) -> crate::support::Seen {
    bench.grid(&line.split(' ').collect::<Vec<_>>())
}

#[test]
fn invalid_database_options_issue_nothing() {
    let bench = with_database();
    for (arguments, message) in [
        ("db/ann --outside --database app", "--access"),
        ("db/app --database app --access read", "--outside"),
        ("db/ann --outside --access read", "needs --database"),
        (
            "db/ann --outside --database app --access all",
            "read, write, backup",
        ),
        (
            "db/ann --outside --database ap --access read",
            "in use: app",
        ),
        (
            "db/ann --outside --database a'b --access read",
            "no service uses",
        ),
        (
            "db/ann --outside --database idle --access read",
            "no service uses",
        ),
        (
            "db/ann db/* --outside --database app --access read",
            "app is a service",
        ),
        (
            "cache/ann --outside --database app --access read",
            "not a PostgreSQL or MySQL",
        ),
    ] {
        let error = run(&bench, &format!("issue {arguments}")).exits(2).stderr();
        assert!(error.contains(message), "{arguments}: {error}");
    }
    run(&bench, "provisions").prints("no accounts yet");
}

#[test]
fn an_outside_account_keeps_its_database_until_other_options_are_given() {
    let bench = with_database();
    bench.edit("[services.idle]", "[services.idle]\nnode = 'm'");
    for (command, database, access) in [
        (
            "issue db/ann --outside --database app --access read",
            "app",
            "read",
        ),
        ("issue db/ann --outside", "app", "read"),
        ("rotate db/ann", "app", "read"),
        ("revoke db/ann", "app", "read"),
        ("issue db/ann --outside", "app", "read"),
        ("issue db/ann --outside --access backup", "app", "backup"),
        (
            "issue db/ann --outside --database idle --access write",
            "idle",
            "write",
        ),
    ] {
        run(&bench, command).exits(0);
        let shown = run(&bench, "provisions db/ann --json").exits(0);
        let shown: serde_json::Value = serde_json::from_slice(shown.raw()).unwrap();
        let account = &shown["provisions"][0];
        assert_eq!(
            [&account["database"], &account["access"]],
            [database, access],
            "{command}"
        );
    }
    run(&bench, "provisions").prints("write access to database idle");
}

#[test]
fn an_outside_account_can_return_to_its_own_database() {
    let bench = with_database();
    let share = "issue db/ann --outside --database app --access read";
    let undo = "issue db/ann --outside --database ann --access write";
    run(&bench, undo).exits(2);
    run(&bench, "issue db/ann --outside").exits(0);
    run(&bench, share).exits(0).prints(undo);
    assert!(!run(&bench, share).exits(0).all().contains("loses access"));
    run(&bench, &undo.replace("write", "read")).exits(2);
    run(&bench, undo).exits(0);
    run(&bench, "provisions db/ann --show-secrets").prints(":5432/ann");
}

#[test]
fn an_outside_account_is_granted_only_beside_an_owner_of_its_database() {
    let bench = with_database();
    run(
        &bench,
        "issue db/ann --outside --database app --access write",
    )
    .exits(0);
    run(&bench, "plan").prints("ann");
    bench.edit("[services.idle]\nconsumes = ['db']", "");
    bench.edit("consumes = ['db']", "consumes.db.database = 'other'");
    assert!(!run(&bench, "plan").exits(0).all().contains("ann"));
    run(&bench, "provisions").prints("open only while a service uses database app");
}

#[test]
fn issuing_for_an_unassigned_service_advises_no_push() {
    let bench = with_database();
    for _ in ["new", "existing"] {
        let issued = run(&bench, "issue db/idle").exits(0);
        let text = issued.prints("db/idle opens once idle is assigned").all();
        assert!(!text.contains("grid push"), "{text}");
    }
    let text = run(&bench, "issue db/*").prints("db/idle opens once").all();
    assert!(
        text.contains("grid push") && !text.contains("db/app opens"),
        "{text}"
    );
}

/// The outside account `db/reports`, issued with `options`, and then a service of that name with `wants`.
fn with_reused_name(kind: &str, options: &str, wants: &str) -> Bench {
    let bench = with_database();
    bench.edit("postgresql", kind);
    run(
        &bench,
        format!("issue db/reports --outside {options}").trim_end(),
    )
    .exits(0);
    let service = format!("[services.reports]\nnode = 'm'\nconsumes.db = {{ {wants} }}\n");
    bench.file("mesh.toml", &(bench.read("mesh.toml") + &service));
    bench
}

const WAY_OUT: &str = "run `grid revoke db/reports` and then `grid issue db/reports`";

#[test]
fn a_service_that_would_widen_an_outside_account_is_refused_before_any_send() {
    let bench = with_reused_name(
        "postgresql",
        "--database app --access read",
        "database = 'app'",
    );
    for command in ["push --all", "push m --dry-run", "plan"] {
        run(&bench, command)
            .exits(3)
            .prints("db/reports is an outside account with read access to database app")
            .prints("write access to database app")
            .prints(WAY_OUT);
    }
    assert!(!bench.path("m").exists());
    run(&bench, "status").prints(WAY_OUT);
    // The person may get a rotated password too.
    run(&bench, "rotate db/reports").exits(0);
    run(&bench, "plan").exits(3);

    bench.edit("[services.reports]", "[services.reporter]");
    assert!(!run(&bench, "plan").exits(0).all().contains(WAY_OUT));
    bench.edit("[services.reporter]", "[services.reports]");
    run(&bench, "revoke db/reports").exits(0);
    run(&bench, "issue db/reports").exits(0);
    assert!(!run(&bench, "plan").exits(0).all().contains(WAY_OUT));
}

#[test]
fn a_reused_outside_account_is_refused_only_if_it_would_exceed_its_options() {
    for (kind, issued, wants, code) in [
        ("postgresql", "write", "", 3),
        ("postgresql", "backup", "database = 'app'", 3),
        (
            "postgresql",
            "read",
            "database = 'other', access = 'read'",
            3,
        ),
        ("mysql", "read", "database = 'app', access = 'backup'", 3),
        ("mysql", "write", "database = 'app', access = 'backup'", 3),
        (
            "postgresql",
            "read",
            "database = 'app', access = 'backup'",
            0,
        ),
        ("postgresql", "write", "database = 'app'", 0),
        ("mysql", "backup", "database = 'app', access = 'read'", 0),
    ] {
        let bench = with_reused_name(kind, &format!("--database app --access {issued}"), wants);
        run(&bench, "plan").exits(code).prints(WAY_OUT);
    }
}

#[test]
fn an_outside_account_with_its_own_database_gets_a_warning_for_another_one() {
    let bench = with_reused_name("postgresql", "", "database = 'app'");
    run(&bench, "plan")
        .exits(0)
        .prints("whose password therefore gets write access to database app")
        .prints(WAY_OUT);
    bench.edit("database = 'app'", "");
    assert!(!run(&bench, "plan").exits(0).all().contains(WAY_OUT));
}

#[test]
fn an_outside_account_that_a_service_has_already_keeps_working_with_a_warning() {
    const CONSUMES: &str = "consumes.db = { database = 'app', wait = false }";
    let bench = crate::support::one_service(&format!(
        "consumes.db.wait = false\n[services.reports]\nnode = 'm'\n{CONSUMES}\n\
         [nodes.data]\ncourier = 'local'\nroot = 'data'\nhold = 'repair'\n\
         [services.db]\nnode = 'data'\nprovides = {{ kind = 'postgresql', host = 'db.invalid', tls = false }}\n"
    ));
    // The server is on hold, so each push sends to the consumers and ends incomplete.
    run(&bench, "push m").exits(4);
    // Leaves the records of a release that did not refuse the take-over.
    bench.edit(CONSUMES, "# none");
    run(
        &bench,
        "issue db/reports --outside --database app --access read",
    )
    .exits(0);
    bench.edit("# none", CONSUMES);
    bench.edit(
        "[services.reports]",
        "[services.reports]\nenv.NEW = 'value'",
    );
    for (command, code) in [("push m", 4), ("status", 0)] {
        run(&bench, command)
            .exits(code)
            .prints("shares the outside account db/reports")
            .prints(WAY_OUT);
    }
    let variables = bench.read("m/current/services/reports/reports.env");
    assert!(variables.contains("NEW=value"));
    run(&bench, "rotate db/reports --cut").exits(0);
    run(&bench, "push m")
        .exits(4)
        .prints("shares the outside account db/reports");
}
