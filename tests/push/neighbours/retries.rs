//! The order of the sends beside a version that has failed before.

use super::{Host, push_after};

#[test]
fn a_rollback_precedes_the_retry_and_companions_restart_with_it() {
    let host = Host::deployed();
    host.release("audit", "2");
    host.push().exits(0);
    host.release("billing", "3");
    host.release("shop", "bad");
    host.push().exits(4);
    host.0.file("starts", "");
    let plan = host.grid("rollback audit --dry-run").exits(0).stdout();
    assert_eq!(plan.matches("would be sent").count(), 2, "{plan}");
    host.grid("rollback audit").exits(4);
    assert_eq!(host.starts(), "audit billing shop billing shop");
    assert_eq!(host.versions(["audit", "billing", "shop"]), [1, 1, 1]);
    host.grid("status").prints("failed at apply of shop");
}

#[test]
fn the_retry_follows_the_last_round_of_a_rotation() {
    let host = Host::deployed();
    host.release("shop", "bad");
    host.push().exits(4);
    let output = push_after(&host, "rotate queue/billing").exits(4).stdout();
    assert_eq!(host.starts(), "billing shop shop");
    assert!(!host.is_open("prod.billing.1"));
    // The summary refers to a failure only if no send has followed it.
    assert!(output.contains("see above"), "{output}");
}

#[test]
fn a_neighbour_that_needs_the_failed_version_arrives_with_it() {
    let host =
        Host::declared("rollout = { waves = [1] }\ntest = ['cmp', 'version', '../audit/version']");
    host.0.edit(
        "[services.audit]",
        &host.expand("[services.audit]\ntest = ['test', '!', '-e', 'DIR/outage']"),
    );
    host.push().exits(0);
    host.0.file("outage", "");
    host.release("audit", "2");
    host.push().exits(4);
    host.remove("outage");
    host.release("billing", "2");
    let seen = host
        .grid("push --behind --json --max-failures 1")
        .exits(0)
        .prints("billing failed at test");
    assert!(
        crate::support::events(&seen)
            .iter()
            .all(|it| it["event"] != "failed")
    );
    assert_eq!(
        ["audit", "billing"].map(|it| host.running(it)),
        ["2", "2 prod.billing.1"]
    );
    host.grid("status --exit-code").exits(0);
}

#[test]
fn a_corrected_secret_arrives_with_the_failed_version_in_one_send() {
    let mut host = Host::declared("test = ['sh', '-c', 'grep -q 1 version || grep -q second key']");
    host.give_key(&["billing"]);
    host.push().exits(0);
    host.release("billing", "2");
    host.push().exits(4);
    host.0.variables.insert("KEY".into(), "second-key".into());
    host.release("shop", "2");
    host.push().exits(0);
    assert_eq!(host.starts(), "billing shop");
}

#[test]
fn no_reader_gets_a_secret_ahead_of_a_frozen_one() {
    let mut host = Host::declared("");
    host.give_key(&["audit", "billing"]);
    host.push().exits(0);
    host.0.edit(
        "[services.billing]",
        "[services.billing]\npersist = ['data/']",
    );
    host.release("billing", "bad");
    host.push().exits(4);
    host.0.variables.insert("KEY".into(), "second-key".into());
    host.push().exits(4);
    assert_eq!(host.0.read("m/current/services/audit/key"), "first-key");
}

#[test]
fn a_failed_migration_before_the_retry_runs_once() {
    let host = Host::declared(
        "migrate = ['sh', '-c', 'echo migration >>DIR/starts; grep -v bad version']",
    );
    host.push().exits(0);
    host.release("shop", "bad");
    host.push().exits(4);
    host.release("billing", "bad");
    host.push().exits(4).prints("rollout of billing halted");
    assert_eq!(host.starts(), "migration shop shop");
}

#[test]
fn a_migration_that_needs_the_failed_version_runs_with_it() {
    let host = Host::declared("migrate = ['cmp', 'version', '../notes/version']");
    host.add("notes", "test = ['test', '!', '-e', 'DIR/outage']");
    host.push().exits(0);
    host.0.file("outage", "");
    host.release("notes", "2");
    host.push().exits(4);
    host.remove("outage");
    host.release("billing", "2");
    host.push().exits(0);
    assert_eq!(host.running("billing"), "2 prod.billing.1");
}

#[test]
fn a_migration_stays_behind_that_of_a_waiting_service() {
    let host = Host::declared("migrate = ['cmp', 'version', 'DIR/schema']");
    host.add("admin", "migrate = ['sh', '-c', 'cat version >DIR/schema']");
    host.add("notes", "test = ['test', '!', '-e', 'DIR/outage']");
    host.push().exits(0);
    host.0.file("outage", "");
    host.release("admin", "2");
    host.release("notes", "2");
    host.push().exits(4);
    assert_eq!(host.0.read("schema"), "1\n");
    host.remove("outage");
    host.release("billing", "2");
    host.push().exits(0);
}

#[test]
fn a_service_of_another_machine_arrives_with_the_failed_version() {
    let host = Host::declared("");
    host.add("notes", "test = ['test', '!', '-e', 'DIR/outage']");
    let client = super::service("client", "check = ['cmp', 'version', 'DIR/notes.running']");
    host.append(&client.replace("node = 'm'", "node = 'n'"));
    host.release("client", "1");
    host.push().exits(0);
    host.0.file("outage", "");
    host.release("notes", "2");
    host.push().exits(4);
    host.remove("outage");
    host.release("shop", "2");
    host.release("client", "2");
    host.push().exits(0);
    assert_eq!(host.running("client"), "2");
}

#[test]
fn a_neighbour_on_two_machines_precedes_the_retry_only_with_a_rollback() {
    let host = Host::declared("");
    host.add("api", "test = ['test', '!', '-e', 'DIR/outage']");
    let check = "check = ['sh', '-c', 'test $(cat version) -le $(cat DIR/api.running)']";
    host.append(&super::service("client", check).replace("node = 'm'", "nodes = ['m', 'n']"));
    host.release("client", "1");
    host.push().exits(0);
    host.0.file("outage", "");
    host.release("api", "2");
    host.push().exits(4);
    host.remove("outage");
    host.release("client", "2");
    host.push().exits(0);

    host.release("shop", "bad");
    host.push().exits(4);
    host.0.file("starts", "");
    host.grid("rollback client").exits(4);
    assert_eq!(host.starts(), "client client shop shop");
}

/// `worker` and `client` run on both machines, and a new `worker` has failed on those with an outage.
fn failed_on(outages: &[&str], client: &str) -> Host {
    let host = Host::declared("");
    host.0.file("node.j2", "{{ node.name }}");
    for (name, keys) in [("client", client), ("worker", "")] {
        host.append(&format!(
            "[services.{name}]\nnodes = ['m', 'n']\n{keys}\n\
             apply = ['sh', '-c', 'n={name}.$(cat node); cat version >>DIR/$n; ! cmp -s version DIR/$n.outage']\n\
             files = [{{ path = 'version', source = '{name}.version' }}, {{ path = 'node', template = 'node.j2' }}]\n"
        ));
        host.release(name, "1");
    }
    host.push().exits(0);
    for node in outages {
        host.0.file(&format!("worker.{node}.outage"), "2\n");
    }
    host.release("worker", "2");
    host.push().exits(4);
    host
}

#[test]
fn a_neighbour_that_needs_the_instance_of_another_machine_arrives_with_it() {
    let check = "check = ['sh', '-c', 'grep m node || tail -n 1 DIR/worker.m | cmp - version']\nlimits.check = '8s'";
    for outages in [&["m"][..], &["m", "n"]] {
        let host = failed_on(outages, check);
        for node in outages {
            host.remove(&format!("worker.{node}.outage"));
        }
        host.release("client", "2");
        host.push().exits(0);
        host.grid("status --exit-code").exits(0);
    }
}

#[test]
fn a_neighbour_restarts_once_if_all_its_machines_have_the_failed_version() {
    for (keys, command) in [
        ("", "push --behind"),
        ("", "push m"),
        ("rollout.waves = [1]", "push --behind"),
    ] {
        let host = failed_on(&["m", "n"], keys);
        host.release("client", "2");
        host.grid(command).exits(4);
        for log in ["client.m", "client.n"] {
            assert_eq!(host.0.read(log), "1\n2\n", "{log}: {keys} {command}");
        }
    }
}
