//! `drain` with `disable` and `enable`. `haproxy_draining` has the tests with a real balancer.

use std::process::Stdio;
use std::time::{Duration, Instant};

use serde_json::json;

use super::rollouts::{document, push};
use crate::support::Bench;
use crate::support::requirements::exhaustive;

/// Every command logs its run. The build "bad" fails its check, and `apply` waits while the file `pause` exists.
const MESH: &str = r#"
[mesh]
name = "shop"

[defaults]
courier = "local"

[nodes]
edge = { root = "machines/edge" }
web1 = { root = "machines/web1" }
web2 = { root = "machines/web2" }

[services.db]
node = "edge"
provides = { kind = "custom", port = 1, template = "accounts.j2", load = ["sh", "-c", "cat > DIR/accounts"], check = ["cmp", "-", "DIR/accounts"] }

[services.proxy]
node = "edge"
files = [{ path = "admin.sh", content = "! test -e DIR/broken-$1 && echo $1 $2 >> DIR/log" }]

[services.shipper]
nodes = ["web1", "web2"]
files = [{ path = "conf", content = "first" }]

[services.app]
nodes = ["web1", "web2"]
consumes = ["db"]
files = [{ path = "build", source = "build" }, { path = "node", template = "node.j2" }]
apply = ["sh", "-c", "echo apply $(cat node build) >> DIR/log; while test -e DIR/pause; do sleep 0.05; done"]
check = ["sh", "-c", "! grep -q bad build && ! test -e DIR/down-$(cat node)"]
remove = ["sh", "-c", "echo remove $(cat node) >> DIR/log"]
limits = { check = "3s" }
drain = { via = "proxy", disable = ["sh", "admin.sh", "disable", "{node}"], enable = ["sh", "{release}/admin.sh", "enable", "{node}"] }
rollout = { waves = [1] }
"#;

fn declared() -> Bench {
    let bench = Bench::new("");
    let directory = bench.mesh.to_str().unwrap();
    bench.file("mesh.toml", &MESH.replace("DIR", directory));
    bench.file(
        "accounts.j2",
        "{% for a in accounts %}{{ a.password }}\n{% endfor %}",
    );
    bench.file("node.j2", "{{ node.name }}{{ ' ' }}");
    bench.file("build", "v1");
    bench
}

fn deployed() -> Bench {
    let bench = declared();
    push(&bench).exits(0);
    assert_eq!(log(&bench), "apply web1 v1, apply web2 v1");
    bench
}

/// Takes the lines of the log.
pub fn log(bench: &Bench) -> String {
    let text = bench.read("log");
    bench.file("log", "");
    text.lines().collect::<Vec<_>>().join(", ")
}

pub fn wait_until(condition: impl Fn() -> bool) {
    let deadline = Instant::now() + Duration::from_secs(120);
    while !condition() {
        assert!(Instant::now() < deadline, "timed out");
        std::thread::sleep(Duration::from_millis(20));
    }
}

/// Kills a push during its first `apply`, which then finishes.
pub fn kill_during_apply(bench: &Bench) {
    bench.file("pause", "");
    let mut command = bench.command(&["push", "--behind"]);
    command.stdout(Stdio::null()).stderr(Stdio::null());
    let mut child = command.spawn().unwrap();
    wait_until(|| bench.read("log").contains("apply"));
    child.kill().unwrap();
    child.wait().unwrap();
    delete(bench, "pause");
}

fn delete(bench: &Bench, path: &str) {
    std::fs::remove_file(bench.path(path)).unwrap();
}

fn drained(node: &str, build: &str) -> String {
    format!("disable {node}, apply {node} {build}, enable {node}")
}

fn both_drained(build: &str) -> String {
    format!("{}, {}", drained("web1", build), drained("web2", build))
}

#[test]
fn upgrades_rotations_rollbacks_and_restarts_are_drained_and_planned() {
    let bench = deployed();
    bench.file("build", "v2");
    assert_eq!(
        document(&bench, &["plan"])["rounds"][0]["sends"][0]["drains"],
        json!({ "app": { "via": "proxy", "balancers": ["edge"], "last": false } })
    );
    bench.grid(&["plan"]).prints("drain app from proxy on edge");
    assert_eq!(log(&bench), "");
    push(&bench).exits(0);
    assert_eq!(log(&bench), both_drained("v2"));
    bench.grid(&["rotate", "db/app"]).exits(0);
    push(&bench).exits(0);
    assert_eq!(log(&bench), both_drained("v2"));
    bench.grid(&["rollback", "app"]).exits(0);
    assert_eq!(log(&bench), both_drained("v1"));
    bench.grid(&["restart", "app"]).exits(0);
    assert_eq!(log(&bench), both_drained("v1"));
    bench.grid(&["status", "--exit-code"]).exits(0);
}

#[test]
fn a_bad_build_stays_drained_until_it_is_rolled_back() {
    let bench = deployed();
    bench.file("build", "bad");
    push(&bench).exits(4).prints("rollout of app halted");
    assert_eq!(
        log(&bench),
        "disable web1, apply web1 bad, apply web1 v1, enable web1"
    );
}

#[test]
fn a_service_without_a_rollout_keeps_one_machine_serving() {
    slow!();
    let bench = deployed();
    bench.edit("rollout = { waves = [1] }", "");
    bench.file("build", "v2");
    push(&bench).exits(0);
    assert_eq!(log(&bench), both_drained("v2"));
}

#[test]
fn a_neighbours_change_drains_only_for_drift_and_so_does_a_repair() {
    slow!();
    let bench = deployed();
    bench.file("machines/web2/current/services/app/build", "edited");
    bench.edit("first", "second");
    push(&bench).exits(0);
    assert_eq!(log(&bench), drained("web2", "v1"));
    bench.file("machines/web1/current/services/app/build", "edited");
    bench.grid(&["push", "--all"]).exits(0);
    assert_eq!(log(&bench), drained("web1", "v1"));
}

#[test]
fn a_machine_whose_repair_failed_stays_drained_until_its_check_passes() {
    if !exhaustive() {
        return;
    }
    let bench = deployed();
    bench.file("down-web1", "");
    let failed = bench.grid(&["push", "web1"]).exits(4);
    failed.prints("app stays drained: its check failed");
    assert_eq!(log(&bench), "disable web1, apply web1 v1");
    let restart = bench.grid(&["restart", "app", "web2"]).exits(4);
    restart.prints("app was not drained: no other machine serves it");
    assert_eq!(log(&bench), "apply web2 v1");
    delete(&bench, "down-web1");
    push(&bench).exits(0).prints("web1: returned app to proxy");
    assert_eq!(log(&bench), "enable web1");
}

#[test]
fn a_failing_balancer_halts_the_rollout_but_not_a_cut_or_a_revocation() {
    let bench = deployed();
    bench.file("broken-disable", "");
    bench.file("build", "v2");
    (push(&bench).exits(4))
        .prints("failed to drain app from proxy on edge: `disable` exited with 1")
        .prints("rollout of app halted");
    assert_eq!(log(&bench), "enable web1");
    let sorted_log = || {
        let mut lines: Vec<_> = log(&bench).split(", ").map(str::to_owned).collect();
        lines.sort();
        lines
    };
    bench.file("build", "v1");
    bench.grid(&["rotate", "db/app", "--cut"]).exits(0);
    push(&bench).exits(0);
    assert_eq!(sorted_log(), ["apply web1 v1", "apply web2 v1"]);
    bench.grid(&["revoke", "db/app"]).exits(0);
    push(&bench).exits(0);
    assert_eq!(sorted_log(), ["remove web1", "remove web2"]);
}

#[test]
fn an_unreachable_balancer_halts_the_rollout_until_it_is_put_on_hold() {
    if !exhaustive() {
        return;
    }
    let bench = deployed();
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    let root = bench.path("machines/spare");
    let spare = format!("spare = {{ address = \"127.0.0.1\", root = {root:?} }}\nweb1 =");
    bench.edit("web1 =", &spare);
    bench.edit(
        "[services.proxy]\nnode = \"edge\"",
        "[services.proxy]\nnodes = [\"edge\", \"spare\"]",
    );
    push(&bench).exits(0);
    std::thread::spawn(move || listener.incoming().for_each(drop));
    let unreachable = format!("spare = {{ courier = \"ssh\", port = {port},");
    bench.edit("spare = {", &unreachable);
    bench.file("build", "v2");
    let advice = "next: restore or hold spare, then run `grid push --resume`";
    (push(&bench).exits(4))
        .prints("failed to drain app from proxy on spare")
        .prints("rollout of app halted")
        .prints("`grid hold spare \"why\"` skips the machine")
        .prints(advice);
    bench.grid(&["status"]).prints(advice);
    assert_eq!(log(&bench), "disable web1, enable web1");
    bench.grid(&["hold", "spare", "why"]).exits(0);
    bench.grid(&["push", "--resume"]).exits(0);
    assert_eq!(log(&bench), both_drained("v2"));
}

#[test]
fn a_failed_return_halts_the_rollout_and_is_repeated() {
    if !exhaustive() {
        return;
    }
    let bench = deployed();
    bench.file("broken-enable", "");
    bench.file("build", "v2");
    (push(&bench).exits(4))
        .prints("app is still drained on web1: failed to return it to proxy on edge")
        .prints("rollout of app halted");
    assert_eq!(log(&bench), "disable web1, apply web1 v2");
    delete(&bench, "broken-enable");
    bench.grid(&["push", "--resume"]).exits(0);
    assert_eq!(
        log(&bench),
        format!("enable web1, {}", drained("web2", "v2"))
    );
}

#[test]
fn a_removal_is_drained_and_the_last_machine_restarts_undrained() {
    slow!();
    let bench = deployed();
    bench.grid(&["assign", "app", "web1"]).exits(0);
    push(&bench).exits(0);
    assert_eq!(log(&bench), "disable web2, remove web2");
    bench.file("broken-disable", "");
    bench.file("build", "v2");
    bench.grid(&["plan"]).prints("do not drain app");
    (push(&bench).exits(0)).prints("app was not drained: no other machine serves it");
    assert_eq!(log(&bench), "apply web1 v2");
    bench.grid(&["assign", "app", "web1", "web2"]).exits(0);
    push(&bench).exits(0);
    assert_eq!(log(&bench), "apply web2 v2, enable web2");
}

#[test]
fn a_leaving_machine_serves_while_the_remaining_one_is_upgraded() {
    slow!();
    let bench = declared();
    let list = "{ path = \"servers\", template = \"servers.j2\" }, { path = \"admin.sh\"";
    bench.edit("{ path = \"admin.sh\"", list);
    let apply = "apply = [\"sh\", \"-c\", \"echo list $(cat servers) >> DIR/log\"]";
    let apply = apply.replace("DIR", bench.mesh.to_str().unwrap());
    bench.edit("[services.proxy]", &format!("[services.proxy]\n{apply}"));
    bench.file("servers.j2", "{{ mesh.services.app.serving | join(' ') }}");
    push(&bench).exits(0);
    log(&bench);
    bench.grid(&["assign", "app", "web2"]).exits(0);
    bench.file("build", "v2");
    push(&bench).exits(0);
    let upgrade = drained("web2", "v2");
    assert_eq!(
        log(&bench),
        format!("{upgrade}, list web2, disable web1, remove web1")
    );
}

#[test]
fn the_drain_of_a_killed_controller_shows_in_status_and_ends_with_the_next_push() {
    let bench = deployed();
    bench.file("build", "v2");
    kill_during_apply(&bench);
    assert_eq!(log(&bench), "disable web1, apply web1 v2");
    let status = bench.grid(&["status", "--exit-code"]).exits(6);
    status.prints("app may be drained on edge");
    assert_eq!(
        document(&bench, &["status"])["drained"],
        json!({ "web1": { "app": ["edge"] } })
    );
    // The stored settings end the drain.
    bench.edit("drain =", "# drain =");
    push(&bench).exits(0);
    assert_eq!(log(&bench), "enable web1, apply web2 v2");
    bench.grid(&["status", "--exit-code"]).exits(0);
}

#[test]
fn an_invalid_drain_is_refused() {
    let bench = declared();
    let valid = bench.read("mesh.toml");
    let line = valid.lines().find(|line| line.starts_with("drain"));
    for (table, error) in [
        (r#"via = "proxy""#, "requires either `haproxy`"),
        (r#"via = "proxy", disable = ["x"]"#, "requires either"),
        (
            r#"via = "proxy", haproxy = "a", enable = ["x"]"#,
            "requires either",
        ),
        (r#"via = "proxy", haproxy = "a; b""#, "invalid HAProxy"),
        (r#"via = "proxi", haproxy = "a""#, "did you mean \"proxy\""),
        (r#"via = "app", haproxy = "a""#, "via itself"),
        (r#"haproxy = "a""#, "via"),
    ] {
        let text = valid.replace(line.unwrap(), &format!("drain = {{ {table} }}"));
        bench.file("mesh.toml", &text);
        bench.grid(&["check"]).exits(3).prints(error);
    }
}

#[test]
fn the_plan_shows_that_drained_machines_go_one_after_the_other() {
    slow!();
    let bench = declared();
    bench.edit("rollout = { waves = [1] }", "");
    push(&bench).exits(0);
    log(&bench);
    bench.file("build", "v2");
    bench
        .grid(&["plan"])
        .prints("web2 (after the others, so that app keeps serving)");
    let plan = document(&bench, &["plan"]);
    let sends = plan["rounds"][0]["sends"].as_array().unwrap().iter();
    let batches: Vec<_> = sends
        .map(|send| (send["node"].clone(), send["batch"].clone()))
        .collect();
    assert_eq!(json!(batches), json!([["web1", 0], ["web2", 1]]));
    push(&bench).exits(0);
    assert_eq!(
        log(&bench),
        "disable web1, apply web1 v2, enable web1, disable web2, apply web2 v2, enable web2"
    );
}

#[test]
fn the_plan_shows_no_drain_while_the_other_machine_has_failed_and_is_on_hold() {
    slow!();
    let bench = deployed();
    bench.file("down-web1", "");
    bench.grid(&["push", "web1"]).exits(4);
    bench.grid(&["hold", "web1", "broken"]).exits(0);
    log(&bench);
    bench.file("build", "v2");
    bench
        .grid(&["plan"])
        .prints("do not drain app: no other machine serves it");
    push(&bench).exits(0);
    assert_eq!(log(&bench), "apply web2 v2");
}

#[test]
fn the_plan_shows_setup_and_build() {
    slow!();
    let bench = deployed();
    bench.edit("rollout =", "setup = ['true']\nrollout =");
    let plan = bench
        .grid(&["plan"])
        .prints("setup app (skipped if the machine has run it before)");
    assert!(!plan.all().contains("no file changes") && !plan.all().contains("restart"));
    bench.edit("rollout =", "build = ['true']\nrollout =");
    push(&bench).exits(0);
    bench.file("build", "v2");
    let plan = bench
        .grid(&["plan"])
        .prints("build app (skipped if the machine still has this build)");
    assert!(!plan.all().contains("setup"));
}

#[test]
fn a_proxy_and_its_application_are_unassigned_together() {
    slow!();
    let bench = deployed();
    bench.grid(&["unassign", "app"]).exits(0);
    bench.grid(&["unassign", "proxy"]).exits(0);
    push(&bench).exits(0);
    assert_eq!(log(&bench).matches("remove").count(), 2);
    bench.grid(&["status", "--exit-code"]).exits(0);
}

#[test]
fn a_machine_returns_before_the_rest_of_its_batch() {
    slow!();
    let bench = declared();
    bench.edit(
        "[services.db]",
        "web3 = { root = 'machines/web3' }\n[services.db]",
    );
    bench.edit("\"web2\"]\nconsumes", "\"web2\", \"web3\"]\nconsumes");
    bench.edit("waves = [1]", "waves = [2]");
    bench.edit("\"3s\"", "\"100s\"");
    push(&bench).exits(0);
    log(&bench);
    bench.file("build", "v2");
    bench.file("down-web2", "");
    let mut command = bench.command(&["push", "--behind"]);
    let mut child = command.stdout(Stdio::null()).spawn().unwrap();
    wait_until(|| {
        ["enable web1", "apply web2"]
            .iter()
            .all(|line| bench.read("log").contains(line))
    });
    assert!(!bench.read("log").contains("enable web2"));
    delete(&bench, "down-web2");
    assert!(child.wait().unwrap().success());
}
