//! `grid restart` and the errors of `grid logs`. The bed `processes` runs both against systemd.

use crate::support::{Bench, one_service};

/// Three machines that log each `apply` of `app` and of its neighbour. `app` fails while the file `broken` exists.
fn deployed() -> Bench {
    let bench = Bench::new("");
    let directory = bench.mesh.display();
    let nodes = ["a", "b", "c"]
        .map(|name| format!("{name} = {{ courier = \"local\", root = \"{name}\" }}\n"));
    bench.file(
        "mesh.toml",
        &format!(
            "[mesh]\nname = \"shop\"\n[nodes]\n{}\
             [services.app]\nnodes = [\"a\", \"b\", \"c\"]\nrollout = {{ waves = [1] }}\n\
             files = [{{ path = \"name\", template = \"name.j2\" }}]\n\
             apply = [\"sh\", \"-c\", \"cat name >>{directory}/log; test ! -e {directory}/broken\"]\n\
             [services.other]\nnode = \"a\"\napply = [\"sh\", \"-c\", \"echo other >>{directory}/log\"]\n",
            nodes.concat()
        ),
    );
    bench.file("name.j2", "{{ node.name }}");
    bench.grid(&["push", "--all"]).exits(0);
    bench.file("log", "");
    bench
}

#[test]
fn a_restart_applies_only_its_service_wave_by_wave() {
    let bench = deployed();
    bench.grid(&["restart", "app", "--dry-run"]).exits(0);
    assert_eq!(bench.read("log"), "");
    bench.grid(&["restart", "app"]).exits(0);
    bench.grid(&["restart", "app", "b"]).exits(0);
    assert_eq!(bench.read("log"), "abcb");
    bench.grid(&["status", "--exit-code"]).exits(0);
}

#[test]
fn a_failed_restart_reaches_no_further_wave_and_can_be_repeated() {
    let bench = deployed();
    bench.file("broken", "");
    bench.grid(&["restart", "app"]).exits(4);
    assert_eq!(bench.read("log").trim_matches('a'), "");
    std::fs::remove_file(bench.path("broken")).unwrap();
    bench.grid(&["restart", "app"]).exits(0);
    assert!(bench.read("log").ends_with("bc"), "{}", bench.read("log"));
}

#[test]
fn a_restart_deploys_pending_changes_only_on_request() {
    let bench = deployed();
    bench.file("name.j2", "{{ node.name | upper }}");
    let restart = bench.grid(&["restart", "app"]).exits(0);
    restart.prints("left behind this checkout: a, b, c");
    assert_eq!(bench.read("log"), "abc");
    bench.grid(&["restart", "app", "--flush"]).exits(0);
    assert_eq!(bench.read("log"), "abcABC");
}

#[test]
fn a_restart_follows_the_deployed_machines_and_needs_no_source() {
    let bench = deployed();
    std::fs::remove_file(bench.path("name.j2")).unwrap();
    bench.edit("[\"a\", \"b\", \"c\"]", "[\"c\", \"d\"]");
    bench.edit("[nodes]", "[nodes]\nd = { courier = 'local', root = 'd' }");
    bench.grid(&["restart", "app", "--dry-run"]).exits(0);
    bench.grid(&["restart", "app"]).exits(0);
    assert_eq!(bench.read("log"), "abc");
    bench
        .grid(&["restart", "app", "d"])
        .exits(2)
        .prints("not deployed");
    assert!(!bench.path("d").exists());
}

#[test]
fn a_service_without_processes_has_nothing_to_restart_and_no_logs() {
    let bench = one_service("");
    bench.grid(&["push", "m"]).exits(0);
    bench
        .grid(&["restart", "app"])
        .exits(2)
        .prints("neither `run` nor `apply`");
    bench
        .grid(&["logs", "app"])
        .exits(2)
        .prints("neither `run` nor `units`");
    bench
        .grid(&["logs", "ap"])
        .exits(2)
        .prints("did you mean app?");
}

#[test]
fn a_restart_and_a_rollback_check_only_their_own_service_in_one_send() {
    let bench = one_service("");
    let directory = bench.mesh.display();
    let keys = |name: &str| {
        format!(
            "apply = ['true']\nlimits.check = '1s'\nfiles = [{{ path = 'version', content = '1' }}]\n\
             check = ['sh', '-c', 'echo {name} >>{directory}/checks; test ! -e {directory}/broken']\n"
        )
    };
    let services = format!(
        "{}[services.other]\nnode = 'm'\n{}",
        keys("app"),
        keys("other")
    );
    bench.file("mesh.toml", &(bench.read("mesh.toml") + &services));
    for version in ["'2'", "'3'", "'4'"] {
        let text = bench.read("mesh.toml");
        let (before, after) = text.split_once("content = ").unwrap();
        bench.file(
            "mesh.toml",
            &format!("{before}content = {version}{}", &after[3..]),
        );
        bench.grid(&["push", "m"]).exits(0);
    }
    for command in ["restart", "rollback"] {
        bench.file("checks", "");
        let sends = bench.read("m/log").lines().count();
        bench.grid(&[command, "app"]).exits(0);
        assert_eq!(bench.read("checks"), "app\n", "{command}");
        assert_eq!(bench.read("m/log").lines().count(), sends + 1, "{command}");
    }
    assert_eq!(bench.read("m/current/services/app/version"), "3");
    bench.file("broken", "");
    for command in ["rollback", "restart"] {
        bench.grid(&[command, "app"]).exits(4);
    }
}

#[test]
fn a_restart_and_a_rollback_repair_an_account_whose_login_they_cannot_test() {
    let bench = one_service("");
    let accounts = bench.path("accounts").display().to_string();
    let services = format!(
        "consumes = ['db']\napply = ['true']\nfiles = [{{ path = 'version', content = '1' }}]\n\
         [services.db]\nnode = 'm'\nprovides = {{ kind = 'custom', host = '127.0.0.1', port = 1, template = 'list.j2', \
         load = ['sh', '-c', 'cat >{accounts}'], check = ['cmp', '-', '{accounts}'] }}\n"
    );
    bench.file("mesh.toml", &(bench.read("mesh.toml") + &services));
    bench.file(
        "list.j2",
        "{% for one in accounts %}{{ one.username }}{% endfor %}",
    );
    bench.grid(&["push", "m"]).exits(0);
    bench.edit("content = '1'", "content = '2'");
    bench.grid(&["push", "m"]).exits(0);
    for command in ["restart", "rollback"] {
        bench.file("accounts", "");
        bench.grid(&[command, "app"]).exits(0);
        assert_eq!(bench.read("accounts"), "shop.app.1", "{command}");
    }
}
