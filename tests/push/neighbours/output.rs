//! The output after a failure names the running versions, and its hints work.

use serde_json::json;

use super::Host;
use crate::support::{events, schema};

const MIGRATE: &str = "migrate = ['grep', '-v', 'bad', 'version']";

#[test]
fn a_push_names_each_due_service_and_a_migration_without_its_version() {
    let host = Host::declared(MIGRATE);
    host.push().exits(0);
    host.release("billing", "2");
    host.release("shop", "bad");
    let migration =
        "the migration of billing has run for the version of push 2, which is not running";
    host.push().exits(4).prints(migration);
    host.release("audit", "3");
    let seen = host.push().exits(4);
    let summary = "\
incomplete: 0 machines sent, 1 failed (changes arrived on m), 1 already current
failed      m  failed at apply of shop: command exited with 1
audit on m runs the version of push 3: its change arrived
billing on m runs the version of push 1: its change did not arrive, because it changed together with shop
shop on m runs the version of push 1: its change did not arrive, because it failed
";
    assert!(
        !seen
            .prints(summary)
            .all()
            .contains("keeps its previous version")
    );

    let all = events(&host.grid("push --behind --json").exits(4));
    schema::hold("push", &all);
    let last = all.last().unwrap();
    assert_eq!(
        last["services"][1],
        json!({"node": "m", "service": "shop", "state": "running", "push": 1, "arrived": "none", "cause": "it failed"})
    );
    assert!(last["findings"].to_string().contains(
        "billing on m keeps its previous version, because it changed together with shop"
    ));

    host.grid("status")
        .prints(migration)
        .prints("`grid rollback shop --to 1`");
    host.grid("rollback shop --to 1").exits(0);
    assert_eq!(host.running("billing"), "2 prod.billing.1");
    assert!(!host.grid("status").all().contains("migration"));
}

#[test]
fn an_edit_that_fails_after_a_rollback_is_not_called_delivered() {
    let host = Host::deployed();
    host.release("shop", "2");
    host.push().exits(0);
    assert!(
        !host
            .grid("rollback shop")
            .exits(0)
            .all()
            .contains("Secrets")
    );
    host.grid("rollback shop --end").exits(0);
    host.release("shop", "bad");
    let seen = host
        .push()
        .exits(4)
        .prints("shop on m runs the version of push 1");
    assert!(!seen.all().contains("is delivered"));
}

#[test]
fn the_suggested_rollback_keeps_the_later_version_of_a_follower() {
    let host = Host::declared("follows = 'audit'");
    host.push().exits(0);
    host.release("billing", "2");
    host.push().exits(0);
    host.release("audit", "bad");
    host.push().exits(4).prints("`grid rollback audit --to 2`");
    host.grid("rollback audit --to 2").exits(0);
    host.push().exits(0);
    assert_eq!(host.versions(["audit", "billing"]), [1, 2]);
}

#[test]
fn no_rollback_is_suggested_after_a_failed_setup_or_secret() {
    for policy in ["", MIGRATE] {
        let mut host = Host::declared(&format!("setup = ['true']\n{policy}"));
        host.give_key(&["billing"]);
        host.push().exits(0);
        host.release("billing", "2");
        host.0.edit("['true']", "['false']");
        let mut output = host.push().exits(4).all() + &host.grid("status").all();
        host.0.edit("['false']", "['true']");
        host.release("billing", "3");
        host.0.file("billing.key", "first-key");
        host.0.variables.insert("KEY".into(), "second-key".into());
        output += &(host.push().exits(4).all() + &host.grid("status").all());
        assert!(!output.contains("grid rollback"), "{output}");
    }
}

#[test]
fn the_companion_of_a_halted_migration_is_announced_for_the_next_push() {
    let host = Host::declared(MIGRATE);
    host.push().exits(0);
    host.release("billing", "bad");
    host.release("shop", "2");
    let seen = host
        .push()
        .exits(4)
        .prints("the next push delivers shop")
        .prints("grid push --resume");
    assert!(!seen.all().contains("has run"));
    assert_eq!(host.running("shop"), "1 prod.shop.1");
    host.push().exits(4);
    assert_eq!(host.starts(), "shop");
}

#[test]
fn a_rollback_after_a_new_secret_names_the_version_that_it_withdraws() {
    let mut host = Host::declared("env.TOKEN = '{{ secrets.key }}'");
    host.give_key(&[]);
    host.push().exits(0);
    host.release("billing", "2");
    host.push().exits(0);
    host.0.variables.insert("KEY".into(), "second-key".into());
    host.push().exits(0);
    for command in ["rollback billing --dry-run", "rollback billing"] {
        host.grid(command).exits(0).prints(
            "withdraws the version of push 2, and returns to that of push 1. Secrets stay current",
        );
    }
}

#[test]
fn a_service_whose_rollback_fails_is_not_called_rolled_back() {
    let host = Host::declared("test = ['test', '!', '-e', 'DIR/outage']");
    host.push().exits(0);
    host.release("billing", "2");
    host.push().exits(0);
    host.0.file("outage", "");
    let seen = host
        .grid("rollback billing")
        .exits(4)
        .prints("billing on m runs the version of push 2")
        .prints("the rollback of billing to push 1 stays due");
    assert!(!seen.all().contains("is rolled back"));
}

#[test]
fn a_migrated_version_is_not_called_stopped_after_a_send_with_an_unknown_result() {
    let check = "check = ['sh', '-c', 'while [ -e DIR/pause ]; do sleep 0.1; done']";
    let host = Host::declared(&format!("{MIGRATE}\n{check}"));
    host.push().exits(0);
    host.release("billing", "2");
    host.0.file("pause", "");
    let pushed = host.grid("push --behind --timeout 10s").exits(4);
    assert_eq!(host.running("billing"), "2 prod.billing.1");
    host.remove("pause");
    let output = pushed.all() + &host.grid("status").prints("uncertain").all();
    assert!(!output.contains("is not running"), "{output}");
    host.grid("push --resume").exits(0);
}

#[test]
fn a_halted_version_with_new_settings_can_be_rolled_back() {
    for (old, new) in [
        (
            "[services.billing]",
            "[services.billing]\npersist = ['data/']",
        ),
        ("port = 1", "port = 2"),
    ] {
        let name = if new.contains("persist") {
            "billing"
        } else {
            "queue"
        };
        let host = Host::declared("");
        let table = format!("[services.{name}]");
        host.0
            .edit(&table, &format!("{table}\nrollout.waves = [1]"));
        host.push().exits(0);
        host.0.edit(old, new);
        host.release(name, "bad");
        let hint = format!("or run `grid rollback {name}`");
        host.push().exits(4).prints(&hint);
        host.grid("status").prints(&hint);
        host.grid(&format!("rollback {name}")).exits(0);
        assert!(host.running(name).starts_with('1'));
    }
}
