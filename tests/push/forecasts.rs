//! A plan that forecasts its middle waves has the rounds of the push.

use serde_json::Value;

use super::rollouts::{document, push, rounds};
use crate::support::Bench;

const ALL: &str = "['m1', 'm2', 'm3', 'm4', 'm5', 'm6', 'm7', 'm8']";

fn service(name: &str, nodes: &str, waves: &str) -> String {
    format!(
        "[services.{name}]\nnodes = {nodes}\nrollout.waves = {waves}\napply = ['true']\ncheck = ['true']\n\
         files = [{{ path = 'version', source = 'version-{name}' }}, {{ path = 'token', template = 'token.j2' }}]\n"
    )
}

fn declared(services: &str) -> Bench {
    let bench = Bench::new("");
    let mut mesh = "mesh.name = 'shop'\nsecrets.token.command = ['echo', 'first']\n".to_owned();
    for number in 0..=8 {
        mesh += &format!("[nodes.m{number}]\ncourier = 'local'\nroot = 'machines/{number}'\n");
    }
    bench.file("mesh.toml", &(mesh + services));
    bench.file("token.j2", "{{ secrets.token }}");
    bench.file("servers.j2", "{{ mesh.services.app.serving | join(' ') }}");
    bench.file("version-app", "1");
    bench.file("version-worker", "1");
    bench
}

/// Returns the machines of each round.
#[track_caller]
fn push_as_planned(bench: &Bench, target: &str) -> Vec<String> {
    let names = |round: &Value| {
        let sends = round["sends"].as_array().unwrap().iter();
        let names: Vec<_> = sends.map(|send| send["node"].as_str().unwrap()).collect();
        names.join(" ")
    };
    let plan = document(bench, &["plan", target]);
    let planned: Vec<_> = plan["rounds"]
        .as_array()
        .unwrap()
        .iter()
        .map(names)
        .collect();
    let pushed = rounds(&bench.grid(&["push", target, "--json"]).exits(0));
    assert_eq!(planned, pushed);
    pushed
}

#[test]
fn two_rollouts_on_other_machines_and_of_other_lengths() {
    let app = service("app", "['m0', 'm1', 'm2', 'm3']", "[1]");
    let bench = declared(&(app + &service("worker", "['m4', 'm5', 'm6', 'm7', 'm8']", "[1]")));
    push(&bench).exits(0);
    bench.file("version-app", "2");
    bench.file("version-worker", "2");
    assert_eq!(
        push_as_planned(&bench, "--behind"),
        ["m0 m4", "m5 m1", "m6 m2", "m7 m3", "m8"]
    );
}

#[test]
fn two_rollouts_that_reach_a_machine_in_different_rounds() {
    let bench = declared(&(service("app", ALL, "[1]") + &service("worker", ALL, "[1, 2]")));
    push(&bench).exits(0);
    bench.file("version-app", "2");
    bench.file("version-worker", "2");
    assert_eq!(
        push_as_planned(&bench, "--behind")[..4],
        ["m1", "m3 m2", "m4 m5 m3", "m6 m7 m4"]
    );
}

#[test]
fn restarts_of_two_services_begin_with_the_named_machine() {
    let bench = declared(&(service("app", ALL, "[1, 2]") + &service("worker", ALL, "[1, 2]")));
    push(&bench).exits(0);
    bench.edit("'first'", "'second'");
    assert_eq!(
        push_as_planned(&bench, "m5"),
        ["m5", "m1 m2", "m3 m4", "m6 m7", "m8"]
    );
}

#[test]
fn a_balancer_lists_each_wave_of_new_machines_before_the_next() {
    let proxy =
        "[services.proxy]\nnode = 'm0'\nfiles = [{ path = 'servers', template = 'servers.j2' }]\n";
    let bench = declared(&(service("app", ALL, "[1, 2]") + proxy));
    assert_eq!(
        push_as_planned(&bench, "--behind"),
        ["m1", "m0 m2 m3", "m0 m4 m5", "m0 m6 m7", "m0 m8", "m0"]
    );
}
