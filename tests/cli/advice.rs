//! The advice after a failure fits its cause. The bed `advice` has the cases that need systemd.

use crate::support::{Bench, one_service};

/// `app` on the machines `m` and `n`, whose check waits while the file `pause` exists.
fn deployed(keys: &str) -> Bench {
    let bench = one_service(&format!(
        "{keys}\nfiles = [{{ path = 'version', content = 'one' }}]\nCHECK\n[nodes.n]\ncourier = 'local'\nroot = 'n'"
    ));
    bench.edit("node = \"m\"", "nodes = ['m', 'n']");
    let pause = bench.path("pause");
    let script = format!("while [ -e {} ]; do sleep 0.1; done", pause.display());
    bench.edit("CHECK", &format!("check = ['sh', '-c', '{script}']"));
    bench.grid(&["push", "--all"]).exits(0);
    bench.edit("content = 'one'", "content = 'two'");
    bench
}

#[test]
fn a_halt_at_a_machine_that_has_finished_only_needs_a_resume() {
    let bench = deployed("rollout.waves = [1]");
    bench.file("pause", "");
    bench
        .grid(&["push", "--behind", "--timeout", "10s"])
        .exits(4);
    std::fs::remove_file(bench.path("pause")).unwrap();
    let advice = "next: m has finished its update of app, so run `grid push --resume`";
    let again = bench.grid(&["push", "--behind"]).exits(4).prints(advice);
    assert!(!again.all().contains("fix app"), "{}", again.all());
    bench.grid(&["status"]).prints(advice);
    bench.grid(&["push", "--resume"]).exits(0);
    assert_eq!(bench.read("n/current/services/app/version"), "two");
}

#[test]
fn only_a_service_with_a_rollout_awaits_a_wave() {
    for (keys, expected) in [
        (
            "migrate = ['true']",
            "app on m does not have its declared version yet",
        ),
        ("rollout.waves = [1]", "app on m awaits its wave"),
    ] {
        let bench = deployed(keys);
        let neighbour = "[services.other]\nnode = 'm'\napply = ['true']\n";
        bench.edit("content = 'two'", "content = 'one'");
        bench.file("mesh.toml", &(bench.read("mesh.toml") + neighbour));
        bench.grid(&["push", "--all"]).exits(0);
        bench.edit("content = 'one'", "content = 'two'");
        bench.edit("apply = ['true']", "apply = ['false']");
        bench.grid(&["push", "--behind"]).exits(4);
        bench.grid(&["status", "--json"]).prints(expected);
        bench.edit("apply = ['false']", "apply = ['true']");
        bench.grid(&["push", "--behind"]).exits(0);
        assert_eq!(bench.read("m/current/services/app/version"), "two");
    }
}

#[test]
fn a_new_admin_for_mysql_changes_apply_but_a_changed_one_does_not() {
    let bench = Bench::bare();
    let apply = |admin: &str| {
        bench.file(
            "mesh.toml",
            &format!(
                "mesh.name = 'shop'\nsecrets.root.command = ['echo', 'password']\n[nodes.box]\n\
                 [services.db]\nnode = 'box'\npackages = ['mariadb-server']\nprovides = {{ kind = 'mysql'{admin} }}\n"
            ),
        );
        let _ = std::fs::remove_dir_all(bench.path("out"));
        bench.grid(&["compose", "box", "--out", "out"]).exits(0);
        bench.read("out/commands/db/apply")
    };
    let with_admin = apply(", admin = { user = 'root', secret = 'root' }");
    assert!(with_admin.contains("has_admin='1'"), "{with_admin}");
    assert!(apply("").contains("has_admin=''"));
    assert_eq!(
        apply(", admin = { user = 'ops', secret = 'root', host = 'localhost' }"),
        with_admin
    );
}

#[test]
fn a_declared_apply_of_a_provider_is_told_to_exit() {
    let bench = crate::support::one_service(
        "provides = { kind = 'redis', host = '127.0.0.1', port = 1 }\napply = ['sleep', '20']\nlimits.apply = '1s'",
    );
    bench
        .grid(&["push", "--all"])
        .exits(4)
        .prints("`apply` must exit");
}
