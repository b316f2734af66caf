//! Health tests between waves, soaks, and sends that a cancelled controller must not complete.

use std::process::{Child, Stdio};

use super::draining::{log, wait_until};
use super::rollouts::push;
use crate::support::Bench;

/// Version "late" passes one check on each machine.
const MESH: &str = r#"
[mesh]
name = "shop"
[defaults]
courier = "local"
[secrets]
key = { command = ["cat", "DIR/key"] }
[nodes]
a = { root = "machines/a" }
b = { root = "machines/b" }
c = { root = "machines/c" }
[services.db]
node = "b"
provides = { kind = "custom", port = 1, template = "accounts.j2", load = ["sh", "-c", "cat > DIR/accounts"], check = ["cmp", "-", "DIR/accounts"] }
[services.other]
node = "c"
consumes = ["db"]
[services.app]
nodes = ["a", "b", "c"]
files = [{ path = "build", source = "build" }, { path = "node", template = "node.j2" }, { path = "key", template = "key.j2" }]
apply = [["rm", "-f", "checked"], ["sh", "-c", "echo $(cat node build) >> DIR/log"]]
check = ["sh", "DIR/check.sh", "DIR"]
caches = ["checked"]
limits = { check = "1s" }
rollout = { waves = [1] }
"#;
const CHECK: &str = r#"test ! -e "$1/down-$(tr -d ' ' <node)" || { echo "down, with $(cat key)"; exit 1; }
if grep -q late build key; then test ! -e checked && touch checked; fi
"#;

fn deployed() -> Bench {
    let bench = Bench::new("");
    bench.file(
        "mesh.toml",
        &MESH.replace("DIR", bench.mesh.to_str().unwrap()),
    );
    bench.file(
        "accounts.j2",
        "{% for a in accounts %}{{ a.username }}\n{% endfor %}",
    );
    bench.file("node.j2", "{{ node.name }}{{ ' ' }}");
    bench.file("key.j2", "{{ secrets.key }}");
    bench.file("key", "the-first-secret");
    bench.file("check.sh", CHECK);
    bench.file("build", "v1");
    push(&bench).exits(0);
    assert_eq!(log(&bench), "a v1, b v1, c v1");
    bench
}

fn soak(bench: &Bench, time: &str) {
    bench.edit("waves = [1]", &format!("waves = [1], soak = '{time}'"));
}

/// Starts a push whose standard error goes to the file `stderr`.
fn start(bench: &Bench) -> Child {
    let stderr = std::fs::File::create(bench.path("stderr")).unwrap();
    bench
        .command(&["push", "--behind"])
        .stdout(Stdio::null())
        .stderr(stderr)
        .spawn()
        .unwrap()
}

fn kill(mut child: Child) {
    child.kill().unwrap();
    child.wait().unwrap();
}

#[test]
fn a_version_that_fails_after_its_check_reaches_one_wave_and_is_reverted() {
    let bench = deployed();
    bench.file("build", "late");
    push(&bench)
        .exits(4)
        .prints("rollout of app halted at a")
        .prints("its machines have the last completed version");
    assert_eq!(log(&bench), "a late, a v1");
    push(&bench).exits(4);
    assert_eq!(log(&bench), "");
    bench.file("build", "v3");
    push(&bench).exits(0);
    assert_eq!(log(&bench), "a v3, b v3, c v3");
}

#[test]
fn a_failure_in_the_last_soak_reverts_every_machine_until_the_rollout_is_resumed() {
    let bench = deployed();
    soak(&bench, "1s");
    bench.file("check.sh", "! grep -q v2 $1/machines/c/current/services/app/build || test ! -e $1/fault -o $(cat node) = c -o $(cat build) = v1");
    bench.file("fault", "");
    bench.file("build", "v2");
    bench.grid(&["plan"]).exits(0).prints("soak app for 1 s");
    push(&bench).exits(4).prints("rollout of app halted");
    assert_eq!(log(&bench), "a v2, b v2, c v2, a v1, b v1, c v1");
    std::fs::remove_file(bench.path("fault")).unwrap();
    bench.grid(&["push", "--resume"]).exits(0);
    assert_eq!(log(&bench), "a v2, b v2, c v2");
    bench.grid(&["status", "--probe", "--exit-code"]).exits(0);
}

#[test]
fn a_cancelled_soak_is_repeated_and_delays_neither_a_revocation_nor_a_rollback() {
    let bench = deployed();
    soak(&bench, "1h");
    bench.file("build", "v2");
    for revokes in [false, true] {
        if revokes {
            bench.grid(&["revoke", "db/other", "--yes"]).exits(0);
        }
        let pushing = start(&bench);
        wait_until(|| bench.read("stderr").contains("soaking app on a for 3600 s"));
        kill(pushing);
        bench
            .grid(&["status", "--exit-code"])
            .exits(6)
            .prints("not soaked: a");
    }
    assert_eq!(
        (log(&bench), bench.read("accounts")),
        ("a v2".into(), String::new())
    );
    bench.grid(&["rollback", "app"]).exits(0);
    assert_eq!(log(&bench), "a v1");
}

#[test]
fn a_secret_that_fails_after_its_check_halts_the_restarts_until_it_changes() {
    let bench = deployed();
    bench.file("key", "a-late-secret");
    for _ in 0..2 {
        push(&bench).exits(4).prints("restart of app halted at a");
    }
    assert_eq!(log(&bench), "a v1");
    bench.file("key", "the-next-secret");
    push(&bench).exits(0);
}

#[test]
fn the_last_test_covers_earlier_machines_and_a_retry_does_not_pass_by_itself() {
    let bench = deployed();
    bench.edit("waves = [1]", "waves = [2]");
    bench.file("check.sh", "! grep -q v2 $1/machines/c/current/services/app/build || test ! -e $1/fault -o $(cat node) != a");
    bench.file("fault", "");
    bench.file("build", "v2");
    for _ in 0..2 {
        push(&bench).exits(4).prints("app is unhealthy");
    }
    // Bad health elsewhere fails no other change.
    bench.edit(
        "consumes = [\"db\"]",
        "apply = ['true']\nconsumes = [\"db\"]",
    );
    push(&bench).exits(0);
    std::fs::remove_file(bench.path("fault")).unwrap();
    push(&bench).exits(0);
    bench.grid(&["status", "--exit-code"]).exits(0);
}

#[test]
fn a_failed_health_test_shows_the_error_before_its_trace() {
    let bench = deployed();
    let fails_later = "test ! -e checked && exec touch checked; echo \"IOError: $(cat key)\"; seq -f '  at %g' 60; exit 1";
    bench.file("check.sh", fails_later);
    bench.file("build", "v2");
    push(&bench)
        .exits(4)
        .prints("app is unhealthy")
        .prints("app | IOError: [redacted]");
}

#[test]
fn the_probe_runs_checks_and_reads_accounts_back_except_on_hold() {
    let bench = deployed();
    let probe = || bench.grid(&["status", "--probe", "--exit-code"]);
    probe().exits(0);
    bench.file("down-a", "");
    probe()
        .exits(6)
        .prints("app is unhealthy: down, with [redacted]");
    bench.grid(&["hold", "a", "maintenance"]).exits(0);
    assert!(!probe().all().contains("unhealthy"));
    bench.file("accounts", "");
    probe().exits(6).prints("db is unhealthy");
}

#[test]
fn a_send_whose_controller_was_cancelled_during_the_build_is_abandoned() {
    for migrate in ["", "migrate = ['touch', 'DIR/migrated']"] {
        let bench = deployed();
        let keys = format!(
            "{migrate}\nbuild = ['sh', '-c', 'echo compiling; while test -e DIR/pause; do sleep 0.05; done']\nrollout ="
        );
        bench.edit(
            "rollout =",
            &keys.replace("DIR", bench.mesh.to_str().unwrap()),
        );
        bench.file("pause", "");
        let pushing = start(&bench);
        wait_until(|| bench.read("stderr").contains("app | compiling"));
        kill(pushing);
        bench.edit(
            &keys.replace("DIR", bench.mesh.to_str().unwrap()),
            "rollout =",
        );
        let mut next = start(&bench);
        wait_until(|| {
            bench
                .read("stderr")
                .contains("a: waiting for an earlier send to end")
        });
        std::fs::remove_file(bench.path("pause")).unwrap();
        assert!(next.wait().unwrap().success());
        assert_eq!(log(&bench), "");
        assert!(!bench.path("migrated").exists());
    }
}

#[test]
fn check_names_the_keys_for_daemons_and_backends_that_nothing_tests() {
    let bench = deployed();
    let site = "[services.site]\nnode = 'a'\npackages = ['nginx', 'php8.2-fpm', 'haproxy']\napply = ['systemctl', 'reload', 'nginx']\n\
        files = [{ path = 'haproxy.cfg', template = 'haproxy.j2' }]\n[services.other]";
    bench.file("haproxy.j2", "{{ mesh.services.app.serving | join }}");
    bench.edit("[services.other]", site);
    let check = bench
        .grid(&["check"])
        .prints("add `units = [\"php8.2-fpm\"]`")
        .prints("add `drain = { via = \"site\"");
    assert!(!check.all().contains("[\"nginx\"]"));
    bench
        .grid(&["plan"])
        .prints("add `units = [\"php8.2-fpm\"]`");
    bench.edit(
        "apply = ['systemctl', 'reload', 'nginx']",
        "units = ['nginx', 'php8.2-fpm', 'haproxy']",
    );
    assert!(!bench.grid(&["check"]).all().contains("units"));
    bench.edit("'haproxy']\nfiles", "'haproxy; reboot']\nfiles");
    bench.grid(&["check"]).exits(3).prints("invalid unit name");
}
