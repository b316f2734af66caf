//! A version that has failed before is sent together with the other changes of its machine.

use super::Host;
use crate::support::events;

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
    let seen = host.grid("push --behind --json --max-failures 1").exits(0);
    for event in events(&seen) {
        assert!(event["event"] != "failed" && event["event"] != "kept-back");
    }
    assert_eq!(
        ["audit", "billing"].map(|name| host.running(name)),
        ["2", "2 prod.billing.1"]
    );
    host.grid("status --exit-code").exits(0);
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

/// `worker` and `client` run on both machines, and a new `worker` has failed on those with an outage.
fn failed_on(outages: &[&str], client: &str) -> Host {
    let host = Host::declared("");
    host.0.file("node.j2", "{{ node.name }}");
    for (name, keys) in [("client", client), ("worker", "")] {
        host.append(&format!(
            "[services.{name}]\nnodes = ['m', 'n']\n{keys}\n\
             apply = ['sh', '-c', 'n={name}.$(cat node); cat version >>DIR/$n; ! cmp -s version DIR/$n.outage && ! rm DIR/$n.crash']\n\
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
fn a_neighbour_that_crashes_once_in_its_first_wave_halts() {
    let host = failed_on(&["m", "n"], "rollout.waves = [1]");
    host.0.file("client.m.crash", "");
    host.release("client", "2");
    host.push()
        .exits(4)
        .prints("failed at apply of client")
        .prints("rollout of client halted");
    assert_eq!(host.0.read("client.n"), "1\n");
}

#[test]
fn a_neighbour_that_needs_the_failed_version_during_its_soak_arrives_with_it() {
    // The check passes once, as it does for a process that fails after its start.
    let check = "check = ['sh', '-c', 'n=$(cat node); rm DIR/starting.$n || tail -n 1 DIR/worker.$n | cmp - version']";
    let host = failed_on(&["m", "n"], "check = ['true']");
    host.0.edit(
        "check = ['true']\napply",
        &host.expand(&format!(
            "{check}\nrollout = {{ waves = [1], soak = '1s' }}\napply"
        )),
    );
    for node in ["m", "n"] {
        host.remove(&format!("worker.{node}.outage"));
        host.0.file(&format!("starting.{node}"), "");
    }
    host.release("client", "2");
    host.push().exits(0);
    host.grid("status --exit-code").exits(0);
}

#[test]
fn a_secret_that_needs_the_failed_version_arrives_on_both_machines() {
    let mut host = Host::declared("");
    host.add("api", "test = ['test', '!', '-e', 'DIR/outage']");
    let check =
        "check = ['sh', '-c', 'grep first key || grep 2 DIR/api.running']\nlimits.check = '8s'";
    host.append(&super::service("client", check).replace("node = 'm'", "nodes = ['m', 'n']"));
    host.release("client", "1");
    host.give_key(&["client"]);
    host.push().exits(0);
    host.0.file("outage", "");
    host.release("api", "2");
    host.push().exits(4);
    host.remove("outage");
    host.0.variables.insert("KEY".into(), "second-key".into());
    host.release("shop", "2");
    host.push().exits(0);
    assert_eq!(host.0.read("n/current/services/client/key"), "second-key");
}

#[test]
fn a_waiting_removal_precedes_a_later_successor() {
    let host = Host::declared("");
    let daemon = |name: &str| {
        format!(
            "[services.{name}]\nnode = 'm'\napply = ['touch', 'DIR/daemon']\nremove = ['rm', 'DIR/daemon']\n"
        )
    };
    host.add("notes", "test = ['test', '!', '-e', 'DIR/outage']");
    host.append(&daemon("old"));
    host.push().exits(0);
    host.0.file("outage", "");
    host.release("notes", "2");
    host.0.edit(&host.expand(&daemon("old")), "");
    host.push().exits(4);
    assert!(host.0.path("m/current/services/old").exists());
    host.remove("outage");
    host.append(&daemon("new"));
    host.push().exits(0);
    assert!(host.0.path("daemon").exists());
}

#[test]
fn a_plan_lists_each_machine_once_in_a_round() {
    let host = failed_on(&["m", "n"], "");
    host.release("client", "2");
    let plan: serde_json::Value =
        serde_json::from_slice(host.grid("plan --json").exits(0).raw()).unwrap();
    let rounds = plan["rounds"].as_array().unwrap();
    let sends = rounds
        .iter()
        .flat_map(|round| round["sends"].as_array().unwrap());
    assert_eq!(
        sends.map(|send| &send["node"]).collect::<Vec<_>>(),
        ["m", "n"]
    );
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
fn a_rotation_beside_a_retry_closes_the_old_account() {
    let host = Host::deployed();
    host.release("shop", "bad");
    host.push().exits(4);
    super::push_after(&host, "rotate queue/billing").exits(4);
    assert!(!host.is_open("prod.billing.1"));
}

#[test]
fn a_failed_migration_beside_a_retry_runs_once() {
    let host = Host::declared(
        "migrate = ['sh', '-c', 'echo migration >>DIR/starts; grep -v bad version']",
    );
    host.push().exits(0);
    host.release("shop", "bad");
    host.push().exits(4);
    host.release("billing", "bad");
    host.push().exits(4).prints("rollout of billing halted");
    assert_eq!(host.starts().matches("migration").count(), 1);
}
