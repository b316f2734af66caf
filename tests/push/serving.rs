//! `mesh.services.NAME.serving`.

use super::draining::log;
use super::rollouts::{push, rounds};
use crate::support::Bench;
use crate::support::requirements::exhaustive;

/// The application fails on a machine with a `broken-` file.
const MESH: &str = r#"
[mesh]
name = "shop"

[defaults]
courier = "local"

[nodes]
edge = { root = "machines/edge" }
web1 = { root = "machines/web1" }
web2 = { root = "machines/web2" }

[services.proxy]
node = "edge"
files = [{ path = "servers", template = "servers.j2" }]
apply = ["sh", "-c", "echo list $(cat servers) >> DIR/log"]

[services.app]
nodes = ["web1"]
files = [{ path = "node", template = "node.j2" }]
check = ["sh", "-c", "! test -e DIR/broken-$(cat node) && { test $GRID_READ_ONLY || echo check $(cat node) >> DIR/log; }"]
remove = ["sh", "-c", "test -e DIR/broken-$(cat node) || echo remove $(cat node) >> DIR/log"]
limits = { check = "3s" }
"#;

fn declared() -> Bench {
    let bench = Bench::new("");
    let directory = bench.mesh.to_str().unwrap();
    bench.file("mesh.toml", &MESH.replace("DIR", directory));
    bench.file("servers.j2", "{{ mesh.services.app.serving | join(' ') }}");
    bench.file("node.j2", "{{ node.name }}");
    bench
}

fn deployed() -> Bench {
    let bench = declared();
    push(&bench).exits(0);
    assert_eq!(log(&bench), "check web1, list web1");
    bench
}

#[test]
fn a_machine_enters_after_its_check_and_leaves_a_round_before_its_removal() {
    let bench = deployed();
    bench.file("broken-web2", "");
    bench.grid(&["assign", "app", "web1", "web2"]).exits(0);
    push(&bench).exits(4);
    assert_eq!(log(&bench), "");
    std::fs::remove_file(bench.path("broken-web2")).unwrap();
    push(&bench).exits(0);
    assert_eq!(log(&bench), "check web2, list web1 web2");
    bench.grid(&["assign", "app", "web2"]).exits(0);
    let pushed = bench.grid(&["push", "web1", "--json"]).exits(0);
    assert_eq!(rounds(&pushed), ["edge", "web1"]);
    assert_eq!(log(&bench), "list web2, remove web1");
    bench.grid(&["status", "--exit-code"]).exits(0);
}

#[test]
fn a_service_stays_while_a_proxy_on_hold_lists_it() {
    slow!();
    let bench = deployed();
    bench.grid(&["hold", "edge", "down"]).exits(0);
    bench.grid(&["unassign", "app"]).exits(0);
    push(&bench).prints("keeps app, which proxy uses");
    assert_eq!(log(&bench), "");
    bench.grid(&["unhold", "edge"]).exits(0);
    push(&bench).exits(0);
    assert_eq!(log(&bench), "list, remove web1");
}

#[test]
fn one_push_completes_a_move_in_either_order() {
    slow!();
    let bench = deployed();
    bench.edit("[\"web1\"]", "[\"web2\"]");
    bench.grid(&["push", "web2"]).exits(0);
    assert_eq!(log(&bench), "list, remove web1, check web2, list web2");
    bench.edit("[\"web2\"]", "[\"web1\"]\nmove = \"start-first\"");
    push(&bench).exits(0);
    assert_eq!(log(&bench), "check web1, list web1, remove web2");
}

#[test]
fn a_new_proxy_waits_for_a_serving_machine_even_on_its_own() {
    slow!();
    let bench = declared();
    bench.edit("node = \"edge\"", "node = \"web1\"");
    bench.file("servers.j2", "{{ mesh.services.app.serving[0] }}");
    bench.grid(&["check"]).exits(0);
    bench.file("broken-web1", "");
    push(&bench).exits(4);
    let status = bench.grid(&["status", "web1"]).exits(0);
    status.prints("proxy waits for app on web1");
    std::fs::remove_file(bench.path("broken-web1")).unwrap();
    push(&bench).exits(0);
    assert_eq!(log(&bench), "check web1, list web1");
}

#[test]
fn a_service_can_list_its_own_machines() {
    if !exhaustive() {
        return;
    }
    let bench = declared();
    let files = "template = \"node.j2\" }";
    let peers = format!("{files}, {{ path = \"peers\", template = \"servers.j2\" }}");
    bench.edit(files, &peers);
    bench.grid(&["assign", "app", "web1", "web2"]).exits(0);
    push(&bench).exits(0);
    let peers = || bench.read("machines/web1/current/services/app/peers");
    assert_eq!(peers(), "web1 web2");
    bench.grid(&["assign", "app", "web1"]).exits(0);
    push(&bench).exits(0);
    assert_eq!(peers(), "web1");
    assert!(log(&bench).ends_with("remove web2"));
}

#[test]
fn a_take_over_of_only_the_proxy_keeps_its_servers() {
    slow!();
    let bench = deployed();
    std::fs::remove_dir_all(bench.path(".grid")).unwrap();
    bench.grid(&["push", "edge", "--take-over"]).exits(8);
    let servers = bench.read("machines/edge/current/services/proxy/servers");
    assert_eq!(servers, "web1");
}

#[test]
fn printing_a_whole_service_omits_serving() {
    let bench = declared();
    bench.file(
        "servers.j2",
        "{{ mesh.services.app | tojson }} {{ mesh.services | list | join }}",
    );
    push(&bench).exits(0);
    let printed = bench.read("machines/edge/current/services/proxy/servers");
    assert_eq!(
        printed.replace(' ', ""),
        r#"{"name":"app","nodes":["web1"]}appproxy"#
    );
}
