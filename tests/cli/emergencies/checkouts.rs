//! Checkouts that differ from what is deployed in ways that the table lacks.

use crate::support::team::{FULL, OUTDATED, Team, assert_no_failure, assert_same_files, delivered};

type Edit = fn(&Team);

fn deployed() -> Team {
    let team = Team::new();
    team.deploy();
    team
}

#[test]
fn logs_know_the_service_whose_new_name_waits() {
    require!("git", "root");
    let mut team = Team::new().mock("app/*");
    team.bench
        .add_program("journalctl", "echo \"journal of $*\"");
    team.add_to_app("units = ['shop']");
    team.deploy();
    team.edit("[services.app]", "[services.store]");
    team.edit("units = ['shop']", "units = ['store']");
    team.push().exits(4);
    team.grid(FULL, "logs app").exits(0).prints("shop.service");
}

/// Each edit makes the service wait, under the name that follows it.
const WAITING_EDITS: [(&str, &str, &str); 3] = [
    ("[\"uploads/\"]", "['media/']", "app"),
    ("[services.app]", "[services.store]", "store"),
    ("nodes = [\"a\"]", "nodes = ['b']", "app"),
];

/// `leave` and `come_back` get the service's name and machine. A plain push follows each.
fn assert_waits_again(leave: fn(&str, &str) -> String, come_back: fn(&str, &str) -> String) {
    let team = deployed();
    team.save();
    let mut failures = Vec::new();
    for (old, new, name) in WAITING_EDITS {
        let machine = if new.contains("nodes") { "b" } else { "a" };
        failures.extend(team.attempt(new, || {
            team.edit(old, new);
            team.push().exits(4);
            team.grid(FULL, &leave(name, machine)).exits(0);
            let code = team.push().code();
            assert!([0, 4].contains(&code), "exit {code}");
            team.grid(FULL, &come_back(name, machine)).exits(0);
            team.push().exits(4);
            for service in ["app", "store"] {
                for machine in team.machines_of(service) {
                    let photo = team.read(&machine, &format!("{service}/uploads/photo"));
                    assert_eq!(photo, "uploaded", "{service} on {machine}");
                }
            }
        }));
        team.return_to_saved();
    }
    assert_no_failure(&failures);
}

#[test]
fn a_service_waits_for_its_data_again_after_it_was_unassigned() {
    require!("git");
    assert_waits_again(
        |name, _| format!("unassign {name}"),
        |name, machine| format!("assign {name} {machine}"),
    );
}

#[test]
fn a_service_waits_for_its_data_again_after_plain_pushes_have_revoked_and_issued_it() {
    require!("git");
    assert_waits_again(
        |_, _| "revoke db/app --yes".to_owned(),
        |_, _| "issue db/app".to_owned(),
    );
}

#[test]
fn a_restart_from_a_checkout_with_a_former_root_reaches_only_the_live_copy() {
    require!("git");
    let team = Team::new();
    team.edit("cat name >>", "echo $GRID_RELEASE >>");
    team.deploy();
    team.edit("BENCH/machines/a", "BENCH/new/a");
    team.commit();
    team.grid(FULL, "move --yes").exits(0);
    team.bench
        .file("new/a/current/services/app/uploads/later", "uploaded");
    let live = || delivered(&team.bench.path("new"));
    let (before, retired) = (live(), team.delivered());
    team.take_applied();

    team.grid(OUTDATED, "restart app").exits(0);
    let applied = team.take_applied();
    assert!(
        matches!(&applied[..], [directory] if directory.contains("/new/a/")),
        "{applied:?}"
    );
    assert_same_files(&team.delivered(), &retired);
    team.push().exits(0);
    assert_eq!(team.take_applied(), [""; 0]);
    assert_same_files(&live(), &before);
}

#[test]
fn no_emergency_sends_to_a_machine_that_a_current_checkout_has_dropped() {
    require!("git");
    let team = Team::new();
    team.add_machine("c");
    team.edit("nodes = [\"a\"]", "nodes = ['a', 'c']");
    team.deploy();
    team.edit("nodes = ['a', 'c']", "nodes = ['a']");
    team.edit("[nodes.c]\nroot = 'BENCH/machines/c'", "");
    let release = || std::fs::read_link(team.bench.path("machines/c/current")).unwrap();
    let before = release();
    team.take_applied();
    team.set_secret(FULL, "secret-2").exits(0);
    for line in ["push --keep-versions", "restart app", "rollback app"] {
        let seen = team.grid(FULL, line);
        let applied = team.take_applied();
        let has_applied = |instance: &str| applied.iter().any(|other| other == instance);
        assert!(has_applied("app@a"), "{}", seen.all());
        assert!(!has_applied("app@c"), "{}", seen.all());
        assert_eq!(release(), before, "{}", seen.all());
    }
    assert_eq!(team.read("c", "app/key"), "secret-1");
}

#[test]
fn a_restore_goes_to_the_live_copy_while_the_checkout_has_an_undeployed_move() {
    require!("git");
    let team = deployed();
    team.grid(FULL, "backup app BENCH/app.age").exits(0);
    let saved = team.delivered();
    team.bench
        .file("machines/a/current/services/app/uploads/photo", "damaged");
    team.edit("nodes = [\"a\"]", "nodes = ['b']");
    team.grid(FULL, "restore app BENCH/app.age --yes").exits(0);
    assert_same_files(&team.delivered(), &saved);
    assert!(!team.bench.path("machines/b/data/app").exists());
    team.grid(FULL, "move --yes").exits(0);
    assert_eq!(team.read("b", "app/uploads/photo"), "uploaded");
}

#[test]
fn a_mistake_in_another_service_stops_no_rollback() {
    require!("git");
    let team = deployed();
    let mut expected = team.delivered();
    expected.insert("a/app/code".to_owned(), "v1".to_owned());
    team.save();
    let mistakes: [(&str, Edit); 5] = [
        ("a template that omits the accounts", |team| {
            team.write("list.j2", "{{ mark }} unfinished\n");
        }),
        ("a template with a syntax error", |team| {
            team.write("list.j2", "{% for account in accounts %}");
        }),
        ("an unknown key", |team| team.append("aply = ['true']")),
        ("an unknown provider", |team| {
            team.append("consumes.bd = {}")
        }),
        ("an unknown machine", |team| {
            team.edit("node = \"b\"", "node = 'bb'");
        }),
    ];
    let mut failures = Vec::new();
    for (name, make) in mistakes {
        failures.extend(team.attempt(name, || {
            make(&team);
            team.grid(FULL, "rollback app").exits(0);
            assert_same_files(&team.delivered(), &expected);
            for service in ["app", "side"] {
                assert!(team.is_granted(&team.password("a", service)), "{service}");
            }
        }));
        team.return_to_saved();
    }
    assert_no_failure(&failures);
}

#[test]
fn a_recovery_leaves_out_a_forgotten_machine_that_is_still_declared() {
    require!("git");
    let team = deployed();
    team.grid(FULL, "backup --all BENCH/backups").exits(0);
    team.remove("machines/a");
    team.grid(FULL, "forget a --yes").exits(0);
    team.add_machine("c");
    team.edit("nodes = [\"a\"]", "nodes = ['c']");
    team.edit("node = \"a\"", "node = 'c'");
    team.commit();
    team.grid(FULL, "restore --all BENCH/backups --yes")
        .exits(0);
    assert_eq!(team.read("c", "app/uploads/photo"), "uploaded");
    assert_eq!(team.machines_of("app"), ["c"]);
    assert_eq!(team.machines_of("side"), ["c"]);
    team.push().exits(0);
}

#[test]
fn a_restore_asks_for_the_machine_while_a_push_awaits_the_data_elsewhere() {
    require!("git");
    let team = deployed();
    team.grid(FULL, "backup app BENCH/app.age").exits(0);
    team.edit("nodes = [\"a\"]", "nodes = ['b']");
    team.push().exits(4);
    let restore = "restore app BENCH/app.age --yes";
    let question = team.grid(FULL, restore).exits(2);
    question.prints("pass `--node a` or `--node b`");
    team.grid(FULL, &format!("{restore} --node b")).exits(0);
    team.push().exits(0);
    assert_eq!(team.machines_of("app"), ["b"]);
    assert_eq!(team.read("b", "app/uploads/photo"), "uploaded");
}
