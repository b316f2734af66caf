//! Restarts and repairs of a service with `rollout` that no new version causes.

use serde_json::json;

use super::rollouts::{assert_prints, document, push, rounds};
use crate::support::Bench;

/// `apply` logs its start and its end. It fails for the token "bad", and on a machine with a `broken-` file.
const MESH: &str = r#"
[mesh]
name = "shop"

[defaults]
courier = "local"

[secrets.token]
command = ["cat", "DIR/token"]

[nodes.data]
root = "machines/data"
vars = { zone = "a" }
[nodes.web1]
root = "machines/web1"
[nodes.web2]
root = "machines/web2"
[nodes.web3]
root = "machines/web3"

[services.db]
node = "data"
provides = { kind = "custom", port = 1, template = "accounts.j2", load = ["sh", "-c", "cat > DIR/accounts"], check = ["cmp", "-", "DIR/accounts"] }

[services.app]
nodes = ["web1", "web2", "web3"]
consumes = ["db"]
files = [
  { path = "apply.sh", source = "apply.sh" },
  { path = "node", template = "node.j2" },
  { path = "conf", template = "conf.j2" },
]
apply = ["sh", "apply.sh", "DIR"]
check = ["sh", "-c", "! test -e DIR/stopped-$(cat node)"]
limits = { check = "1s" }
rollout = { waves = [1] }
"#;
const APPLY: &str = r#"node=$(cat node)
echo "start $node" >> "$1/log"
! grep -q '^bad ' conf && ! test -e "$1/broken-$node" || exit 1
! test -e "$1/stopped-$node" || sleep 0.5
rm -f "$1/stopped-$node"
echo "end $node" >> "$1/log"
"#;
const WEB: [&str; 3] = ["web1", "web2", "web3"];

fn deployed() -> Bench {
    let bench = Bench::new("");
    bench.file(
        "mesh.toml",
        &MESH.replace("DIR", bench.mesh.to_str().unwrap()),
    );
    bench.file(
        "accounts.j2",
        "{% for a in accounts %}{{ a.password }}\n{% endfor %}",
    );
    bench.file("apply.sh", APPLY);
    bench.file("node.j2", "{{ node.name }}");
    bench.file(
        "conf.j2",
        "{{ secrets.token }} {{ mesh.nodes.data.vars.zone }} {{ bindings.db.password }}",
    );
    bench.file("token", "first");
    push(&bench).exits(0);
    bench.file("log", "");
    bench
}

/// The token on each web machine.
fn tokens(bench: &Bench) -> [String; 3] {
    WEB.map(|node| {
        let conf = bench.read(&format!("machines/{node}/current/services/app/conf"));
        conf.split(' ').next().unwrap().to_owned()
    })
}

fn pushed_rounds(bench: &Bench, code: i32) -> Vec<String> {
    rounds(&bench.grid(&["push", "--behind", "--json"]).exits(code))
}

#[test]
fn a_secret_a_rotation_and_a_variable_of_another_machine_restart_in_waves() {
    let bench = deployed();
    bench.file("token", "second");
    assert_eq!(
        document(&bench, &["plan"])["rounds"]
            .as_array()
            .unwrap()
            .len(),
        3
    );
    assert_eq!(
        rounds(
            &bench
                .grid(&["push", "web2", "--max-rounds", "0", "--json"])
                .exits(0)
        ),
        ["web2", "web1", "web3"]
    );
    bench.edit("zone = \"a\"", "zone = \"b\"");
    assert_eq!(pushed_rounds(&bench, 0), WEB);
    bench.edit("waves = [1]", "waves = [1, \"100%\"]");
    bench.grid(&["rotate", "db/app"]).exits(0);
    assert_eq!(
        pushed_rounds(&bench, 0),
        ["data", "web1", "web2 web3", "data"]
    );
    assert_eq!(bench.read("accounts").lines().count(), 1);
}

#[test]
fn a_bad_secret_halts_the_restarts_until_it_is_corrected() {
    let bench = deployed();
    bench.file("token", "bad");
    let halted = "restart of app halted at web1 in push 2";
    assert_prints(bench.grid(&["push", "--all"]), 4, halted);
    assert_prints(push(&bench), 4, halted);
    assert_eq!(bench.read("log"), "start web1\nstart web1\nend web1\n");
    assert_eq!(tokens(&bench), ["first"; 3]);
    let status = bench.grid(&["status", "--exit-code"]).exits(6).all();
    assert!(
        status.contains(halted) && !status.contains("--behind"),
        "{status}"
    );
    assert_eq!(
        document(&bench, &["status"])["rollouts"]["app"]["pending_restarts"],
        json!(WEB)
    );
    assert_prints(bench.grid(&["diff", "web2"]), 0, "its restart is halted");

    bench.file("token", "first");
    bench.grid(&["status", "--exit-code"]).exits(0);
    bench.file("token", "second");
    assert_eq!(pushed_rounds(&bench, 0), WEB);
    assert_eq!(tokens(&bench), ["second"; 3]);
}

#[test]
fn a_halted_rotation_keeps_the_old_account_until_it_is_resumed() {
    slow!();
    let bench = deployed();
    bench.file(
        "apply.sh",
        &APPLY.replace("! test -e \"$1/broken-$node\"", "! rm \"$1/broken-$node\""),
    );
    push(&bench).exits(0);
    bench.grid(&["rotate", "db/app"]).exits(0);
    bench.file("broken-web2", "");
    assert_eq!(pushed_rounds(&bench, 4), ["data", "web1", "web2"]);
    assert_eq!(pushed_rounds(&bench, 4), [""; 0]);
    assert_eq!(bench.read("accounts").lines().count(), 2);
    assert_eq!(
        rounds(&bench.grid(&["push", "--resume", "--json"]).exits(0)),
        ["web2", "web3", "data"]
    );
}

#[test]
fn a_cut_and_a_revocation_wait_for_no_wave_or_halt() {
    let bench = deployed();
    bench.file("token", "bad");
    push(&bench).exits(4);
    bench.file("token", "first");
    bench.grid(&["rotate", "db/app", "--cut"]).exits(0);
    assert_eq!(pushed_rounds(&bench, 0), ["data", "web1 web2 web3"]);
    bench.file("token", "bad");
    push(&bench).exits(4);
    bench.grid(&["revoke", "db/app"]).exits(0);
    assert_eq!(pushed_rounds(&bench, 0), ["data web1 web2 web3"]);
}

#[test]
fn a_take_over_waits_for_no_wave() {
    let bench = deployed();
    std::fs::remove_dir_all(bench.path(".grid")).unwrap();
    let pushed = bench
        .grid(&["push", "--all", "--take-over", "--json"])
        .exits(0);
    assert_eq!(rounds(&pushed).last().unwrap(), "web1 web2 web3");
    let conf = bench.read("machines/web3/current/services/app/conf");
    assert!(conf.ends_with(bench.read("accounts").trim()), "{conf}");
}

#[test]
fn repairs_go_in_waves_and_stop_at_a_failure() {
    let bench = deployed();
    let stop_all = || {
        WEB.iter()
            .for_each(|node| bench.file(&format!("stopped-{node}"), ""))
    };
    stop_all();
    assert_prints(bench.grid(&["push", "--all"]), 0, "3 repaired");
    assert_eq!(
        bench.read("log"),
        WEB.map(|node| format!("start {node}\nend {node}\n"))
            .concat()
    );

    stop_all();
    bench.file("log", "");
    bench.file("broken-web1", "");
    assert_prints(
        bench.grid(&["push", "--all"]),
        4,
        "skipped because another machine failed its verification",
    );
    assert_eq!(bench.read("log"), "start web1\n");
}
