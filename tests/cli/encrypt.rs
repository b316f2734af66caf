//! The declaration of `encrypt`. The simulation covers the order of its sends, and the bed `encrypt` the packets.

use crate::support::Bench;

const MESH: &str = r#"
[nodes]
box.address = "198.51.100.1"
data.address = "198.51.100.2"
[services.db]
node = "data"
provides.kind = "redis"
[services.app]
node = "box"
consumes = ["db"]
run.web = ["server"]
web = { domains = ["shop.example"], https = false, on = "data" }
"#;
const NOTE: &str = "traffic would cross public addresses in clear";

fn declare(setting: &str) -> Bench {
    let bench = Bench::bare();
    bench.file(
        "mesh.toml",
        &format!("[mesh]\nname = 'shop'\n{setting}{MESH}"),
    );
    bench
}

#[test]
fn public_traffic_is_refused_until_the_key_is_set_either_way() {
    let bench = declare("");
    let links = "app to db (198.51.100.2), app-web to app (198.51.100.1)";
    for (command, code) in [("check", 3), ("plan", 4)] {
        bench
            .grid(&[command])
            .exits(code)
            .prints(&format!("{NOTE}: {links}"))
            .prints("set `encrypt = true` in [mesh]");
    }
    let named = declare("");
    named.edit("198.51.100.2", "data.example");
    named
        .grid(&["check"])
        .exits(3)
        .prints("tunnels need an IPv4 address");
    bench.edit("198.51.100.1", "100.64.0.1");
    bench.edit("198.51.100.2", "fd00::2");
    for bench in [bench, declare("encrypt = false"), declare("encrypt = true")] {
        assert!(!bench.grid(&["check"]).exits(0).all().contains("encrypt"));
    }
}

const LOOPBACK: &str = "host = '127.0.0.1', ";

/// `app` on `m` runs its second version. The address of `n` is public unless `edits` change it.
fn deployed(edits: &[(&str, &str)]) -> Bench {
    let bench = crate::support::one_service(
        "consumes.db.test_login = false\nfiles = [{ path = 'version', content = 'first' }]\n\
         [nodes.n]\ncourier = 'local'\nroot = 'n'\naddress = 'data.invalid'\n[services.db]\nnodes = ['n']\n\
         provides = { kind = 'custom', host = '127.0.0.1', port = 1, template = 'list', load = ['true'], check = ['true'] }",
    );
    bench.file("list", "");
    for (old, new) in edits {
        bench.edit(old, new);
    }
    bench.grid(&["push", "--all"]).exits(0);
    bench.edit("first", "second");
    bench.grid(&["push", "--all"]).exits(0);
    bench
}

#[test]
fn a_refused_address_stops_neither_a_new_account_nor_a_rollback() {
    let private = [(LOOPBACK, ""), ("data.invalid", "localhost")];
    for (edits, edit, host) in [
        (&[][..], (LOOPBACK, ""), "127.0.0.1"),
        (&private[..], ("localhost", "data.invalid"), "localhost"),
    ] {
        let bench = deployed(edits);
        let read = |path: &str| bench.read(&format!("m/current/services/app/{path}"));
        bench.edit(edit.0, edit.1);
        bench.edit("second", "third");
        for (push, code) in [("--behind", 4), ("--keep-versions", 0)] {
            let leaked = read("bindings/db/password");
            bench.grid(&["rotate", "db/app", "--cut", "--yes"]).exits(0);
            bench.grid(&["push", push]).exits(code);
            assert_ne!(read("bindings/db/password"), leaked);
            assert_eq!(
                [read("version"), read("bindings/db/host")],
                ["second", host]
            );
        }
        bench.grid(&["rollback", "app", "--yes"]).exits(0);
        bench.grid(&["push", "--all"]).exits(4).prints(NOTE);
        assert_eq!([read("version"), read("bindings/db/host")], ["first", host]);
        bench.edit("[mesh]", "[mesh]\nencrypt = false");
        bench.grid(&["rollback", "app", "--end"]).exits(0);
        bench.grid(&["push", "--all"]).exits(0);
        assert_eq!(read("bindings/db/host"), "data.invalid");
    }
}

#[test]
fn a_rolled_back_service_starts_on_no_refused_machine() {
    let bench = deployed(&[(LOOPBACK, ""), ("node = \"m\"", "node = 'n'")]);
    bench.edit("node = 'n'", "nodes = ['m', 'n']");
    bench.grid(&["rollback", "app", "--yes"]).exits(0);
    bench.grid(&["push", "--all"]).exits(4).prints(NOTE);
    assert_eq!(bench.read("n/current/services/app/version"), "first");
    assert!(!bench.path("m/current/services/app").exists());
    bench.edit("[mesh]", "[mesh]\nencrypt = false");
    bench.grid(&["push", "--all"]).exits(0);
    assert_eq!(bench.read("m/current/services/app/version"), "first");
}

#[test]
fn a_rollback_leaves_out_an_edit_that_waits_for_the_key() {
    // The server to which `app` is bound leaves.
    let bench = deployed(&[("['n']", "['m', 'n']")]);
    bench.edit("['m', 'n']", "['n']");
    bench.edit(LOOPBACK, "");
    let host = bench.read("m/current/services/app/bindings/db/host");
    bench.grid(&["rollback", "app", "--yes"]).exits(0);
    assert_eq!(bench.read("m/current/services/app/bindings/db/host"), host);
    let push = bench.grid(&["push", "--all", "--yes"]).exits(4);
    push.prints("`encrypt = false`");
}

fn consumer_of(address: &str) -> Bench {
    let bench = crate::support::one_service(&format!(
        "consumes.db.test_login = false\npersist = ['uploads/']\n\
         [nodes.n]\ncourier = 'local'\nroot = 'n'\naddress = '{address}'\n[services.db]\nnode = 'n'\n\
         provides = {{ kind = 'custom', port = 1, template = 'list', load = ['true'], check = ['true'] }}",
    ));
    bench.file("list", "");
    bench
}

/// `app` has a file, and a connection in clear that no key accepts.
fn exposed() -> Bench {
    let bench = consumer_of("data.invalid");
    let key = "[mesh]\nencrypt = false";
    bench.edit("[mesh]", key);
    bench.grid(&["push", "--all"]).exits(0);
    bench.file(UPLOAD, "mine");
    bench.edit(key, "[mesh]");
    bench
}

const UPLOAD: &str = "m/current/services/app/uploads/photo";
const DEPLOYED: &str = "traffic crosses public addresses in clear: app to db";

#[test]
fn a_recovery_starts_the_deployed_connection_and_no_new_one() {
    for (lost, has_edits) in [
        (&["m", "n"][..], false),
        (&["m", "n", ".grid"], false),
        (&["m", "n"], true),
    ] {
        let bench = exposed();
        bench.grid(&["backup", "--all", "backups"]).exits(0);
        for directory in lost {
            std::fs::remove_dir_all(bench.path(directory)).unwrap();
        }
        if has_edits {
            bench.edit("persist =", "consumes.more.test_login = false\npersist =");
            bench.edit(
                "[services.db]",
                "[services.new]\nnode = 'm'\nconsumes.db.test_login = false\n[services.more]\nnode = 'n'\n\
                 provides = { kind = 'custom', port = 2, template = 'list', load = ['true'], check = ['true'] }\n\
                 [services.db]",
            );
        }
        let recovery = bench.grid(&["restore", "--all", "backups", "--yes"]);
        recovery.exits(0);
        assert_eq!(bench.read(UPLOAD), "mine");
        bench.grid(&["push", "--all"]).exits(4).prints(DEPLOYED);
        for refused in ["new", "app/bindings/more"] {
            assert!(!bench.path("m/current/services").join(refused).exists());
        }
    }
}

/// Backs up, loses m, and declares a machine with another name for `app`.
fn replace_machine(bench: &Bench) {
    bench.grid(&["backup", "--all", "backups"]).exits(0);
    std::fs::remove_dir_all(bench.path("m")).unwrap();
    bench.edit("[nodes.m]", "[nodes.spare]");
    bench.edit("root = \"m\"", "root = 'spare'");
    bench.edit("node = \"m\"", "node = 'spare'");
}

const RECOVERY: [&str; 4] = ["restore", "--all", "backups", "--yes"];

#[test]
fn a_deployed_connection_returns_on_a_machine_with_another_name() {
    for is_forgotten_first in [true, false] {
        let bench = exposed();
        replace_machine(&bench);
        if !is_forgotten_first {
            bench.grid(&RECOVERY).exits(4).prints("grid forget m");
        }
        bench.grid(&["forget", "m", "--yes"]).exits(0);
        bench.grid(&RECOVERY).exits(0);
        let upload = "spare/current/services/app/uploads/photo";
        assert_eq!(bench.read(upload), "mine");
    }
}

#[test]
fn a_deployed_connection_returns_although_its_client_was_unassigned_for_forget() {
    let bench = exposed();
    bench.grid(&["push", "--all"]).exits(4).prints(DEPLOYED);
    replace_machine(&bench);
    bench.edit("node = 'spare'", "nodes = []");
    bench.grid(&["forget", "m", "--yes"]).exits(0);
    bench.edit("nodes = []", "node = 'spare'");
    bench.grid(&RECOVERY).exits(0);
    let upload = "spare/current/services/app/uploads/photo";
    assert_eq!(bench.read(upload), "mine");
}

#[test]
fn a_connection_within_one_host_does_not_return_on_another() {
    let bench = consumer_of("data.invalid");
    bench.edit("[nodes.m]", "[nodes.m]\naddress = \"data.invalid\"");
    bench.grid(&["push", "--all"]).exits(0);
    bench.file(UPLOAD, "mine");
    replace_machine(&bench);
    bench.edit("\"data.invalid\"", "'spare.invalid'");
    bench.grid(&["forget", "m", "--yes"]).exits(0);
    bench.grid(&RECOVERY).exits(4).prints("app is refused");
    assert!(!bench.path("spare/current/services/app").exists());
}

#[test]
fn a_connection_that_was_private_returns_to_no_public_address() {
    for is_lost in [true, false] {
        let bench = consumer_of("data");
        bench.grid(&["push", "--all"]).exits(0);
        bench.file(UPLOAD, "mine");
        bench.grid(&["backup", "--all", "backups"]).exits(0);
        let start: &[&str] = if is_lost {
            std::fs::remove_dir_all(bench.path("m")).unwrap();
            &["restore", "--all", "backups", "--yes"]
        } else {
            bench.grid(&["revoke", "db/app", "--yes"]).exits(0);
            bench.grid(&["push", "--keep-versions"]).exits(0);
            bench.grid(&["issue", "db/app"]).exits(0);
            &["push", "--all"]
        };
        bench.edit("'data'", "'data.invalid'");
        let result = bench.grid(start).exits(4);
        let host = std::fs::read_to_string(bench.path("m/current/services/app/bindings/db/host"));
        assert!(!host.unwrap_or_default().contains("data.invalid"));
        result.prints("`encrypt = false`");
        bench.edit("[mesh]", "[mesh]\nencrypt = false");
        bench.grid(start).exits(0);
        assert_eq!(bench.read(UPLOAD), "mine");
    }
}

#[test]
fn a_deployed_connection_returns_after_a_revocation() {
    let bench = exposed();
    bench.grid(&["revoke", "db/app", "--yes"]).exits(0);
    bench.grid(&["push", "--keep-versions"]).exits(0);
    bench.grid(&["issue", "db/app"]).exits(0);
    bench.grid(&["push", "--behind"]).exits(4).prints(DEPLOYED);
    assert_eq!(bench.read(UPLOAD), "mine");
}

#[test]
fn a_provider_at_another_host_is_named_as_not_covered() {
    let bench = declare("encrypt = true");
    bench.edit(
        "provides.kind",
        "provides.host = 'db.example'\nprovides.tls = false\nprovides.kind",
    );
    bench
        .grid(&["check"])
        .exits(0)
        .prints("not app to db (db.example)");
}

#[test]
fn invalid_settings_and_addresses_are_reported() {
    for (old, new, message) in [
        ("encrypt = true", "encrypt.port = 0", "port"),
        ("encrypt = true", "encrypt.port = 65536", "port"),
        ("encrypt = true", "encrypt.prot = 1", "port"),
        ("198.51.100.1", "box.example", "needs an IPv4 address"),
        ("198.51.100.1", "2001:db8::1", "needs an IPv4 address"),
        ("198.51.100.1", "127.0.0.2", "needs an IPv4 address"),
        ("198.51.100.1", "198.51.100.2", "same address"),
        ("[nodes]", "[services.grid-tunnel]\n[nodes]", "declared too"),
        (
            "[nodes]",
            "[secrets.grid-tunnel]\ngenerate = 32\n[nodes]",
            "declared too",
        ),
    ] {
        let bench = declare("encrypt = true");
        bench.edit(old, new);
        let result = bench.grid(&["check"]);
        assert_ne!(result.code(), 0, "{new}");
        result.prints(message);
    }
}

#[test]
fn only_the_setting_adds_tunnels_to_the_plan_and_the_status() {
    let bench = declare("encrypt = true");
    bench
        .grid(&["plan"])
        .exits(0)
        .prints("test the handshakes of grid-tunnel");
    bench
        .grid(&["status"])
        .exits(0)
        .prints("still in clear: box <-> data");
    bench.edit("encrypt = true", "encrypt = false");
    assert!(!bench.grid(&["plan"]).exits(0).all().contains("tunnel"));
    assert!(!bench.grid(&["status"]).exits(0).all().contains("in clear"));
}
