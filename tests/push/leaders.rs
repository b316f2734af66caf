//! Services that are held by another one's version: through a shared source, or through `follows`.

use serde_json::json;

use super::rollouts::{assert_prints, document, push, rounds};
use crate::support::Bench;

/// `web` and `worker` deliver the same `build`. `log` gets a line for each migration and each `apply`.
const MESH: &str = r#"
[mesh]
name = "shop"

[defaults]
courier = "local"

[secrets.key]
generate = 16

[nodes.jobs]
root = "machines/jobs"
[nodes.web1]
root = "machines/web1"
[nodes.web2]
root = "machines/web2"

[services.web]
nodes = ["web1", "web2"]
files = [{ path = "build", source = "build" }, { path = "setting", content = "a" }]
migrate = ["sh", "-c", "! test -e DIR/no-migration && echo migrate $(cat build) >> DIR/log"]
apply = ["sh", "-c", "! test -e DIR/broken-$(cat build)-$(pwd | grep -o 'web[0-9]') && echo web $(cat build) >> DIR/log"]
rollout = { waves = [1] }

[services.worker]
nodes = ["jobs", "web2"]
files = [{ path = "build", source = "build" }, { path = "key", template = "key.j2" }]
apply = ["sh", "-c", "echo worker $(cat build) >> DIR/log"]
"#;
const FOLLOWS: &str = "follows = \"web\"\n";

fn declared(worker: &str) -> Bench {
    let bench = Bench::new("");
    bench.file(
        "mesh.toml",
        &(MESH.replace("DIR", bench.mesh.to_str().unwrap()) + worker),
    );
    bench.file("key.j2", "{{ secrets.key }}");
    bench.file("build", "1");
    bench
}

fn deployed(worker: &str) -> Bench {
    let bench = declared(worker);
    push(&bench).exits(0);
    bench.file("log", "");
    bench
}

/// A follower with a source of its own, so that only `follows` can hold it.
fn deployed_follower() -> Bench {
    let bench = declared(FOLLOWS);
    bench.edit(
        "\"build\" }, { path = \"key",
        "\"worker-build\" }, { path = \"key",
    );
    build(&bench, 1);
    push(&bench).exits(0);
    bench.file("log", "");
    bench
}

fn build(bench: &Bench, number: u32) {
    bench.file("build", &number.to_string());
    bench.file("worker-build", &number.to_string());
}

fn file(bench: &Bench, node: &str, path: &str) -> String {
    bench.read(&format!("machines/{node}/current/services/{path}"))
}

/// The builds of web and of worker, like "22 11".
fn builds(bench: &Bench) -> String {
    let web = ["web1", "web2"].map(|node| file(bench, node, "web/build"));
    let worker = ["jobs", "web2"].map(|node| file(bench, node, "worker/build"));
    format!("{} {}", web.concat(), worker.concat())
}

fn remove(bench: &Bench, path: &str) {
    std::fs::remove_file(bench.path(path)).unwrap();
}

#[test]
fn the_source_of_a_failed_migration_reaches_no_other_service() {
    let bench = deployed("");
    build(&bench, 2);
    bench.file("no-migration", "");
    let held = "worker is held: it shares the changed source build with web";
    for command in [
        &["push", "--all"][..],
        &["push", "--behind"],
        &["push", "jobs"],
    ] {
        assert_prints(bench.grid(command), 4, held);
    }
    assert_prints(bench.grid(&["status"]), 0, held);
    assert_prints(
        bench.grid(&["diff", "jobs"]),
        0,
        "the new version of worker is not shown",
    );
    assert_prints(bench.grid(&["rollback", "web"]), 0, held);
    assert_prints(push(&bench), 0, held);
    assert_eq!(
        (builds(&bench).as_str(), bench.read("log").as_str()),
        ("11 11", "")
    );
    assert_eq!(
        document(&bench, &["status"])["rollouts"]["worker"]["held"],
        json!({ "leader": "web", "state": "rolled-back", "shared_source": "build", "nodes": ["jobs", "web2"] })
    );

    // The source stays unmigrated when another edit ends the rollback.
    bench.edit("content = \"a\"", "content = \"b\"");
    assert_prints(push(&bench), 4, held);
    remove(&bench, "no-migration");
    bench.grid(&["push", "--resume"]).exits(0);
    assert_eq!(
        bench.read("log"),
        "migrate 2\nweb 2\nweb 2\nworker 2\nworker 2\n"
    );
    assert_eq!(document(&bench, &["status"])["rollouts"], json!(null));
    bench.grid(&["rollback", "worker"]).exits(0);
    assert_eq!(builds(&bench), "22 11");
}

#[test]
fn a_held_service_gets_new_secrets_and_machines_in_its_old_version() {
    slow!();
    let bench = deployed("");
    build(&bench, 2);
    bench.file("broken-2-web2", "");
    push(&bench).exits(4);
    let key = file(&bench, "jobs", "worker/key");
    bench.grid(&["rotate", "--secret", "key"]).exits(0);
    bench.edit("[\"jobs\", \"web2\"]", "[\"jobs\", \"web1\", \"web2\"]");
    push(&bench).exits(4);
    assert_eq!(builds(&bench), "21 11");
    assert_eq!(file(&bench, "web1", "worker/build"), "1");
    assert_ne!(file(&bench, "jobs", "worker/key"), key);
}

#[test]
fn a_rolled_back_source_stays_on_services_that_have_it_already() {
    slow!();
    let bench = deployed("");
    build(&bench, 2);
    push(&bench).exits(0);
    let rolled_back = bench.grid(&["rollback", "web"]).exits(0).all();
    assert!(!rolled_back.contains("held"), "{rolled_back}");
    bench.file("key.j2", "edited");
    push(&bench).exits(0);
    assert_eq!(builds(&bench), "11 22");
    assert_eq!(file(&bench, "jobs", "worker/key"), "edited");
}

#[test]
fn two_rollouts_of_one_source_run_in_turn_with_the_migration_first() {
    let bench = declared("rollout = { waves = [1] }\n");
    bench.edit("[services.worker]", "[services.batch]");
    push(&bench).exits(0);
    assert_eq!(
        bench.read("log"),
        "migrate 1\nweb 1\nweb 1\nworker 1\nworker 1\n"
    );
}

#[test]
fn a_provider_that_shares_a_source_starts_before_its_consumer_and_upgrades_after_it() {
    slow!();
    let provides = "provides = { kind = \"custom\", port = 1, host = \"jobs\", template = \"accounts.j2\", load = [\"true\"], check = [\"true\"] }\n";
    let bench = declared(provides);
    bench.file(
        "accounts.j2",
        "{% for a in accounts %}{{ a.password }}{% endfor %}",
    );
    bench.edit("rollout =", "consumes = [\"worker\"]\nrollout =");
    push(&bench).exits(0);
    build(&bench, 2);
    bench.file("no-migration", "");
    push(&bench).exits(4);
    assert_eq!(builds(&bench), "11 11");

    assert!(!bench.grid(&["check"]).exits(0).all().contains("follows"));
    bench.file("mesh.toml", &(bench.read("mesh.toml") + FOLLOWS));
    assert_prints(
        bench.grid(&["check"]),
        3,
        "`follows` and `consumes` form a cycle: web -> worker -> web",
    );
}

#[test]
fn check_suggests_follows_and_adding_it_restarts_nothing() {
    let bench = deployed("");
    assert_prints(
        bench.grid(&["check"]),
        0,
        "add `follows = \"web\"` to worker",
    );
    bench.file("mesh.toml", &(bench.read("mesh.toml") + FOLLOWS));
    assert!(!bench.grid(&["check"]).exits(0).all().contains("follows"));
    push(&bench).exits(0);
    assert_eq!(bench.read("log"), "");
}

#[test]
fn a_worker_on_another_machine_changes_only_after_the_migration() {
    for bench in [deployed(""), deployed_follower()] {
        build(&bench, 2);
        let pushed = bench
            .grid(&["push", "jobs", "--max-rounds", "1", "--json"])
            .exits(0);
        assert_eq!(rounds(&pushed), ["web1", "web2", "jobs web2"]);
        assert_eq!(
            bench.read("log"),
            "migrate 2\nweb 2\nweb 2\nworker 2\nworker 2\n"
        );
    }
}

#[test]
fn a_follower_halts_and_resumes_with_its_leader() {
    let bench = deployed_follower();
    build(&bench, 2);
    bench.file("broken-2-web2", "");
    for _ in 0..2 {
        assert_prints(
            push(&bench),
            4,
            "worker is held: it follows web, whose rollout is halted",
        );
        assert_eq!(builds(&bench), "21 11");
    }
    remove(&bench, "broken-2-web2");
    bench.grid(&["push", "--resume"]).exits(0);
    assert_eq!(builds(&bench), "22 22");

    bench.file("worker-build", "3");
    push(&bench).exits(0);
    assert_eq!(builds(&bench), "22 33");
}

#[test]
fn a_follower_returns_to_its_version_at_the_target_push_until_the_rollback_ends() {
    slow!();
    let bench = deployed_follower();
    build(&bench, 2);
    push(&bench).exits(0);
    build(&bench, 3);
    push(&bench).exits(0);
    bench.file("worker-build", "4");
    push(&bench).exits(0);
    assert_prints(
        bench.grid(&["rollback", "web"]),
        0,
        "worker is rolled back to the version of push 2",
    );
    assert_eq!(builds(&bench), "22 22");
    bench.grid(&["rollback", "web", "--to", "1"]).exits(0);
    push(&bench).exits(0);
    assert_eq!(builds(&bench), "11 11");

    bench.edit("content = \"a\"", "content = \"b\"");
    assert_prints(push(&bench), 4, "grid rollback web --end");
    assert_eq!(builds(&bench), "11 11");
    bench.grid(&["rollback", "web", "--end"]).exits(0);
    push(&bench).exits(0);
    assert_eq!(builds(&bench), "33 44");
}

#[test]
fn an_edited_follower_is_held_while_its_leader_is_rolled_back() {
    slow!();
    let bench = deployed_follower();
    build(&bench, 2);
    bench.file("no-migration", "");
    push(&bench).exits(4);
    bench.grid(&["rollback", "web"]).exits(0);
    bench.file("worker-build", "3");
    assert_prints(
        push(&bench),
        0,
        "worker is held: it follows web, which is rolled back",
    );
    assert_eq!(
        (builds(&bench).as_str(), bench.read("log").as_str()),
        ("11 11", "")
    );
}

#[test]
fn a_follower_whose_version_is_no_longer_kept_must_be_named() {
    slow!();
    let bench = deployed_follower();
    for number in 2..=6 {
        bench.file("worker-build", &number.to_string());
        push(&bench).exits(0);
    }
    build(&bench, 7);
    push(&bench).exits(0);
    assert_prints(
        bench.grid(&["rollback", "web"]),
        2,
        "`grid rollback web worker` returns worker",
    );
    assert_eq!(builds(&bench), "77 77");
    bench.grid(&["rollback", "web", "worker"]).exits(0);
    assert_eq!(builds(&bench), "11 66");
}

#[test]
fn a_take_over_removes_no_held_service() {
    for keys in ["", FOLLOWS] {
        let bench = deployed(&format!("{keys}remove = [\"false\"]\n"));
        std::fs::remove_dir_all(bench.path(".grid")).unwrap();
        build(&bench, 2);
        bench.grid(&["push", "--all", "--take-over"]).exits(0);
        assert_eq!(builds(&bench), "22 22");
    }
}

#[test]
fn several_services_roll_back_together_or_not_at_all() {
    let bench = deployed("");
    bench.edit("content = \"a\"", "content = \"b\"");
    push(&bench).exits(0);
    assert_prints(
        bench.grid(&["rollback", "web", "worker"]),
        2,
        "cannot roll back worker: no earlier version",
    );
    assert_eq!(document(&bench, &["status"])["rollouts"], json!(null));
    build(&bench, 2);
    push(&bench).exits(0);
    bench.grid(&["rollback", "worker", "web", "web"]).exits(0);
    assert_eq!(builds(&bench), "11 11");
    assert_eq!(file(&bench, "web1", "web/setting"), "b");
}

/// `web`, and three workers with rollouts on a machine each. The one that has a file `broken-NAME` fails.
fn with_three_workers(keys_of_last: &str) -> Bench {
    let bench = declared("");
    let mut text = bench.read("mesh.toml");
    text.truncate(text.find("[services.worker]").unwrap());
    let directory = bench.mesh.display();
    for name in ["x", "y", "z"] {
        text += &format!(
            "[nodes.{name}]\nroot = 'machines/{name}'\n[services.{name}]\nnode = '{name}'\nrollout.waves = [1]\n\
             files = [{{ path = 'build', source = 'build' }}]\n\
             apply = ['sh', '-c', '! test -e {directory}/broken-{name} || grep -q 1 build']\n"
        );
    }
    bench.file("mesh.toml", &(text + keys_of_last));
    push(&bench).exits(0);
    build(&bench, 2);
    bench
}

#[test]
fn as_many_rollouts_go_together_as_have_succeeded_with_their_source() {
    for (keys_of_last, expected) in [
        ("", &["web1", "web2", "x", "y z"][..]),
        ("migrate = ['true']", &["web1", "web2", "z", "x y"]),
    ] {
        let bench = with_three_workers(keys_of_last);
        let seen = bench.grid(&["push", "--behind", "--json"]).exits(0);
        assert_eq!(rounds(&seen), expected);
    }
}

#[test]
fn one_success_sends_a_faulty_version_to_only_one_more_service() {
    let bench = with_three_workers("");
    for name in ["x", "y", "z"] {
        bench.file(&format!("broken-{name}"), "");
    }
    let seen = bench.grid(&["push", "--behind", "--json"]).exits(4);
    assert!(
        rounds(&seen)
            .iter()
            .all(|round| !round.contains(['y', 'z']))
    );
}

#[test]
fn the_first_rollout_of_a_source_goes_alone_also_without_a_migration() {
    let bench = with_three_workers("");
    bench.edit("source = \"build\"", "content = 'own'");
    bench.file("broken-x", "");
    push(&bench).exits(4);
    let builds = ["x", "y", "z"].map(|name| file(&bench, name, &format!("{name}/build")));
    assert_eq!(builds.concat(), "111");
}
