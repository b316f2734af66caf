//! The commands of an emergency take no version from the checkout: `push --keep-versions`, `rollback` and `restart`.

use std::fs;

use crate::support::{Bench, Seen, all_current, kill_a_push_of_cygnus, one_service};

const POLICIES: [&str; 2] = ["", "rollout = { waves = [1] }"];

/// `app` and `side` each deliver a directory and have an account on `db`. `app` fails if its `code` is `bad`.
fn deployed(policy: &str) -> Bench {
    let bench = Bench::new(&format!(
        r#"
        [mesh]
        name = "shop"
        [nodes]
        a = {{ courier = "local", root = "a" }}
        b = {{ courier = "local", root = "b" }}
        [secrets]
        pay = {{ command = ["cat", "pay"] }}
        [services.db]
        node = "b"
        provides = {{ kind = "custom", port = 1, template = "list.j2", load = ["true"], check = ["true"] }}
        [services.app]
        nodes = ["a", "b"]
        consumes = ["db"]
        files = [{{ path = ".", source = "app/" }}]
        apply = ["sh", "-c", "! grep -q bad code"]
        {policy}
        [services.side]
        node = "a"
        consumes = ["db"]
        files = [{{ path = ".", source = "side/" }}, {{ path = "key", template = "key.j2" }}]
        apply = ["sh", "-c", "cat key; ! test -e $GRID_TEST_BROKEN"]
        "#
    ));
    bench.edit("$GRID_TEST_BROKEN", bench.path("broken").to_str().unwrap());
    bench.file(
        "list.j2",
        "{{ mark }}\n{% for account in accounts %}{{ account.password }}\n{% endfor %}",
    );
    bench.file("key.j2", "{{ secrets.pay }}");
    bench.file("pay", "payment-key");
    write(&bench, "app1 side1");
    grid(&bench, "push --all").exits(0);
    bench
}

fn grid(bench: &Bench, command: &str) -> Seen {
    bench.grid(&command.split(' ').collect::<Vec<_>>())
}

fn write(bench: &Bench, versions: &str) {
    let (app, side) = versions.split_once(' ').unwrap();
    bench.file("app/code", app);
    bench.file("side/code", side);
}

fn remove_sources(bench: &Bench) {
    for directory in ["app", "side"] {
        fs::remove_dir_all(bench.path(directory)).unwrap();
    }
    fs::remove_file(bench.path("key.j2")).unwrap();
}

fn running(bench: &Bench) -> String {
    let code = |name| bench.read(&format!("a/current/services/{name}/code"));
    format!("{} {}", code("app"), code("side"))
}

fn password(bench: &Bench, name: &str) -> String {
    bench.read(&format!("a/current/services/{name}/bindings/db/password"))
}

fn is_granted(bench: &Bench, password: &str) -> bool {
    let files = fs::read_dir(bench.path("b/current/services/db")).unwrap();
    let mut lists = files.map(|file| fs::read_to_string(file.unwrap().path()).unwrap());
    lists.any(|list| list.contains(password))
}

#[test]
fn the_advised_push_replaces_a_password_and_delivers_no_code() {
    for policy in POLICIES {
        let bench = deployed(policy);
        let leaked = password(&bench, "app");
        write(&bench, "app2 side2");
        let rotation = grid(&bench, "rotate db/app --cut").exits(0);
        rotation.prints("grid push --keep-versions");
        let push = grid(&bench, "push --keep-versions").exits(0);
        push.prints("left behind this checkout: a, b");
        assert_eq!(running(&bench), "app1 side1");
        assert!(!is_granted(&bench, &leaked) && is_granted(&bench, &password(&bench, "app")));
        grid(&bench, "status --exit-code")
            .exits(6)
            .prints("1 file of app changed");
        grid(&bench, "push b").exits(0);
        assert_eq!(running(&bench), "app2 side2");
        grid(&bench, "status --exit-code").exits(0);
        grid(&bench, "rollback app").exits(0);
        assert_eq!(running(&bench), "app1 side2");
    }
}

#[test]
fn a_secret_and_an_account_arrive_without_any_source() {
    for policy in POLICIES {
        let bench = deployed(policy);
        let old = password(&bench, "side");
        remove_sources(&bench);
        bench.file("pay", "second-key");
        grid(&bench, "rotate db/side").exits(0);
        grid(&bench, "push --keep-versions --dry-run").exits(0);
        grid(&bench, "push --keep-versions").exits(0);
        assert_eq!(bench.read("a/current/services/side/key"), "second-key");
        assert!(!is_granted(&bench, &old) && is_granted(&bench, &password(&bench, "side")));
        grid(&bench, "push --behind").exits(3);
    }
}

#[test]
fn a_service_named_like_the_site_daemon_takes_secrets_accounts_and_rollbacks() {
    for policy in POLICIES {
        let bench = deployed(policy);
        bench.edit("[services.side]", "[services.site]");
        grid(&bench, "push --all").exits(0);
        let read = |file| bench.read(&format!("a/current/services/site/{file}"));
        write(&bench, "app1 side2");
        bench.file("pay", "second-key");
        grid(&bench, "push --keep-versions").exits(0);
        assert_eq!([read("key"), read("code")], ["second-key", "side1"]);
        let old = password(&bench, "site");
        grid(&bench, "rotate db/site").exits(0);
        grid(&bench, "push --keep-versions").exits(0);
        assert!(!is_granted(&bench, &old) && is_granted(&bench, &password(&bench, "site")));
        grid(&bench, "push --behind").exits(0);
        grid(&bench, "rollback site").exits(0);
        assert_eq!(read("code"), "side1");
    }
}

#[test]
fn no_service_or_machine_is_added_moved_or_removed() {
    let bench = deployed("");
    let before = bench.read("mesh.toml");
    bench.edit("node = \"b\"", "node = \"c\"");
    bench.edit("[nodes]", "[nodes]\nc = { courier = 'local', root = 'c' }");
    bench.edit("nodes = [\"a\", \"b\"]", "nodes = [\"b\", \"c\"]");
    bench.edit("[services.side]", "[services.new]");
    grid(&bench, "rotate db/app --cut").exits(0);
    grid(&bench, "push --all --keep-versions").exits(0);
    assert_eq!(running(&bench), "app1 side1");
    assert!(is_granted(&bench, &password(&bench, "app")));
    assert!(!bench.path("c").exists() && !bench.path("a/current/services/new").exists());
    bench.file("mesh.toml", &before);
    grid(&bench, "status --exit-code").exits(0);
    write(&bench, "app1 side2");
    grid(&bench, "push --behind").exits(0);
    grid(&bench, "rollback side").exits(0);
    assert_eq!(running(&bench), "app1 side1");
}

#[test]
fn a_revocation_removes_its_service() {
    let bench = deployed("");
    let old = password(&bench, "side");
    write(&bench, "app2 side2");
    let revocation = grid(&bench, "revoke db/side --yes").exits(0);
    revocation.prints("grid push --keep-versions");
    grid(&bench, "push --keep-versions").exits(0);
    assert!(!bench.path("a/current/services/side").exists() && !is_granted(&bench, &old));
    assert_eq!(bench.read("a/current/services/app/code"), "app1");
}

#[test]
fn a_service_whose_account_is_issued_again_starts_in_its_deployed_version() {
    for policy in POLICIES {
        let bench = deployed(policy);
        grid(&bench, "revoke db/app --yes").exits(0);
        grid(&bench, "push --keep-versions").exits(0);
        write(&bench, "app2 side2");
        grid(&bench, "issue db/app").prints("grid push --keep-versions");
        grid(&bench, "push --keep-versions").exits(0);
        assert!(is_granted(&bench, &password(&bench, "app")));
        assert_eq!(running(&bench), "app1 side1");
    }
}

#[test]
fn a_restart_from_a_checkout_without_a_revoked_service_keeps_its_rollback() {
    let bench = deployed("");
    write(&bench, "app1 side2");
    for command in [
        "push --all",
        "rollback side",
        "revoke db/side --yes",
        "push --keep-versions",
    ] {
        grid(&bench, command).exits(0);
    }
    let whole = bench.read("mesh.toml");
    bench.file("mesh.toml", whole.split("[services.side]").next().unwrap());
    grid(&bench, "restart app").exits(0);
    bench.file("mesh.toml", &whole);
    grid(&bench, "issue db/side").exits(0);
    grid(&bench, "push --behind").exits(0);
    assert_eq!(running(&bench), "app1 side1");
}

#[test]
fn a_service_that_cannot_take_its_account_fails_the_push() {
    let bench = deployed("");
    let leaked = password(&bench, "side");
    fs::remove_file(bench.path("pay")).unwrap();
    grid(&bench, "push --keep-versions").exits(0);
    grid(&bench, "rotate db/side --cut").exits(0);
    let push = grid(&bench, "push --keep-versions").exits(4);
    push.prints("side on a cannot take its new account on db")
        .prints("pay");
    assert!(!is_granted(&bench, &leaked));
    bench.file("pay", "payment-key");
    grid(&bench, "push --keep-versions").exits(0);
    assert!(is_granted(&bench, &password(&bench, "side")));
}

#[test]
fn a_failed_or_halted_version_is_not_tried_by_a_rotation() {
    for policy in POLICIES {
        let bench = deployed(policy);
        write(&bench, "bad side1");
        grid(&bench, "push --all").exits(4);
        grid(&bench, "rotate db/app --cut").exits(0);
        grid(&bench, "push --keep-versions").exits(0);
        grid(&bench, "restart app").exits(0);
        assert_eq!(running(&bench), "app1 side1");
        assert!(is_granted(&bench, &password(&bench, "app")));
        grid(&bench, "push --behind").exits(4);
    }
}

#[test]
fn a_restart_delivers_no_account_and_shows_no_unreadable_secret() {
    let bench = deployed("");
    let old = password(&bench, "side");
    grid(&bench, "rotate db/side --cut").exits(0);
    fs::remove_file(bench.path("pay")).unwrap();
    grid(&bench, "restart app").exits(0);
    grid(&bench, "restart side").exits(0);
    assert!(password(&bench, "side") == old && is_granted(&bench, &old));
    bench.file("broken", "");
    let failed = grid(&bench, "restart side -v").exits(4).prints("withheld");
    let printed = failed.all() + &grid(&bench, "history --json").all();
    assert!(!printed.contains("payment-key"), "{printed}");
}

#[test]
fn a_rollback_needs_neither_sources_nor_a_neighbours_secret() {
    for policy in POLICIES {
        let bench = deployed(policy);
        write(&bench, "app2 side2");
        grid(&bench, "push --all").exits(0);
        remove_sources(&bench);
        fs::remove_file(bench.path("pay")).unwrap();
        grid(&bench, "rollback app --flush").exits(3);
        grid(&bench, "rollback app").exits(0);
        assert_eq!(running(&bench), "app1 side2");
    }
}

#[test]
fn a_rollback_delivers_a_neighbours_edit_only_with_flush() {
    let bench = deployed("");
    write(&bench, "app2 side1");
    grid(&bench, "push --all").exits(0);
    write(&bench, "app2 side2");
    grid(&bench, "rollback app").exits(0).prints("left behind");
    assert_eq!(running(&bench), "app1 side1");
    grid(&bench, "rollback app --to 1 --flush").exits(0);
    assert_eq!(running(&bench), "app1 side2");
}

#[test]
fn only_the_rollback_of_a_failed_version_ends_with_an_edit() {
    for policy in POLICIES {
        for (pushed, exit) in [("app2", 0), ("bad", 4)] {
            for laptop in [pushed, "app1", "edited"] {
                let bench = deployed(policy);
                write(&bench, &format!("{pushed} side1"));
                grid(&bench, "push --all").exits(exit);
                write(&bench, &format!("{laptop} side1"));
                grid(&bench, "rollback app --to 1").exits(0);
                grid(&bench, "push --keep-versions").exits(0);
                for declared in [pushed, laptop] {
                    write(&bench, &format!("{declared} side1"));
                    let is_held = pushed != "bad" && declared == "edited";
                    grid(&bench, "push --all").exits(if is_held { 4 } else { 0 });
                    let is_correction = pushed == "bad" && declared == "edited";
                    let expected = if is_correction {
                        "edited side1"
                    } else {
                        "app1 side1"
                    };
                    assert_eq!(running(&bench), expected, "{policy} {pushed} {laptop}");
                }
                write(&bench, "app3 side1");
                // The rollback of `bad` has only withdrawn it.
                if pushed != "bad" && laptop != "app1" {
                    grid(&bench, "push --behind").exits(4);
                    grid(&bench, "rollback app --end").exits(0);
                }
                grid(&bench, "push --behind").exits(0);
                assert_eq!(running(&bench), "app3 side1");
            }
        }
    }
}

#[test]
fn a_push_without_a_send_replaces_an_undelivered_version() {
    let bench = one_service(
        "files = [{ path = 'v', source = 'v' }]\napply = ['sh', '-c', '! grep -q bad v']",
    );
    for (version, code) in [("1", 0), ("2", 0), ("bad", 4), ("2", 0)] {
        bench.file("v", version);
        grid(&bench, "push --behind").exits(code);
    }
    grid(&bench, "rollback app").exits(0);
    assert_eq!(bench.read("m/current/services/app/v"), "1");
}

#[test]
fn a_rollback_withdraws_the_version_of_a_killed_push() {
    let bench = all_current();
    let deployed = || bench.read("machines/cygnus/grid/current/services/notice/notice.txt");
    bench.file("notice.txt", "second");
    grid(&bench, "push cygnus").exits(0);
    bench.file("notice.txt", "third");
    kill_a_push_of_cygnus(&bench);
    bench.file("notice.txt", "edited");
    grid(&bench, "rollback notice").exits(0);
    assert_eq!(deployed(), "second");
    bench.file("notice.txt", "third");
    grid(&bench, "push cygnus").exits(0);
    assert_eq!(deployed(), "second");
}

#[test]
fn a_service_that_only_waited_arrives_if_the_checkout_has_the_tried_version() {
    for (laptop, expected) in [("bad side2", "app1 side2"), ("bad side3", "app1 side1")] {
        let bench = deployed("");
        write(&bench, "bad side2");
        grid(&bench, "push --all").exits(4);
        assert_eq!(running(&bench), "app1 side1");
        write(&bench, laptop);
        grid(&bench, "rollback app --to 1").exits(0);
        assert_eq!(running(&bench), expected);
    }
}

#[test]
fn a_reinstalled_machine_gets_its_deployed_versions() {
    let bench = deployed("");
    write(&bench, "app2 side2");
    fs::remove_dir_all(bench.path("a")).unwrap();
    grid(&bench, "push a --keep-versions").exits(0);
    assert_eq!(running(&bench), "app1 side1");
}

#[test]
fn a_machine_without_its_token_loses_no_service() {
    for command in [
        "restart app",
        "push a --keep-versions",
        "rollback app --to 1",
    ] {
        let bench = deployed("");
        for file in ["a/token", "pay"] {
            fs::remove_file(bench.path(file)).unwrap();
        }
        grid(&bench, command)
            .exits(4)
            .prints("has lost its release");
        assert_eq!(running(&bench), "app1 side1");
        bench.file("pay", "payment-key");
        grid(&bench, "push a --keep-versions").exits(0);
        assert_eq!(running(&bench), "app1 side1");
    }
}

#[test]
fn a_restart_shows_no_secret_that_has_changed_since_its_delivery() {
    let bench = deployed("");
    let current = grid(&bench, "restart side -v").exits(0).all();
    assert!(
        !current.contains("withheld") && !current.contains("payment-key"),
        "{current}"
    );
    bench.file("pay", "second-key");
    let changed = grid(&bench, "restart side -v").exits(0).all();
    assert!(!changed.contains("payment-key"), "{changed}");
}

#[test]
fn an_edit_takes_no_provider_or_machine_from_a_service() {
    let bench = deployed("");
    let old = password(&bench, "side");
    let consumer = "node = \"a\"\n        consumes = [\"db\"]";
    bench.edit(consumer, "node = 'a'");
    bench.edit("nodes = [\"a\", \"b\"]", "node = 'a'");
    for command in ["push --keep-versions", "rollback app --to 1"] {
        grid(&bench, command).exits(0);
        assert!(password(&bench, "side") == old && is_granted(&bench, &old));
        assert_eq!(bench.read("b/current/services/app/code"), "app1");
    }
}

#[test]
fn a_provider_that_does_not_move_keeps_its_host() {
    let bench = deployed("");
    bench.edit("port = 1", "host = 'old', port = 1");
    write(&bench, "app2 side1");
    grid(&bench, "push --all").exits(0);
    bench.edit("node = \"b\"", "node = 'a'");
    bench.edit("host = 'old'", "host = 'new'");
    let host = || bench.read("a/current/services/app/bindings/db/host");
    for command in ["push --keep-versions", "rollback app"] {
        grid(&bench, command).exits(0);
        assert_eq!(host(), "old");
    }
    grid(&bench, "push --all").exits(0);
    assert_eq!(host(), "new");
}

#[test]
fn a_take_over_removes_no_refused_service() {
    let bench = deployed("");
    let old = password(&bench, "side");
    fs::remove_dir_all(bench.path(".grid")).unwrap();
    bench.edit("[services.side]", "[services.side]\nenv.KEY = '${KEY}'");
    write(&bench, "app2 side2");
    for _ in 0..2 {
        grid(&bench, "push --all --take-over")
            .exits(4)
            .prints("the take-over would remove side")
            .prints("{% raw %}");
        assert_eq!(running(&bench), "app1 side1");
        assert!(is_granted(&bench, &old));
    }
    bench.edit("${KEY}", "value");
    grid(&bench, "push --all --take-over").exits(0);
    assert_eq!(running(&bench), "app2 side2");
}
