//! Providers without accounts. The bed `firewall` has a callee on another machine.

use std::net::TcpListener;

use crate::support::Bench;

const ACCOUNT_KEYS: &str =
    "kind = 'custom', template = 'list.j2', load = ['true'], check = ['true']";
const PASSWORD: &str = "b/current/services/app/bindings/search/password";

/// `app` on the machine `b` calls `search` on `a`, for which the returned socket listens.
fn declare() -> (Bench, TcpListener) {
    // No other test takes a freed port of this address.
    let server = TcpListener::bind("127.0.77.1:0").unwrap();
    let port = server.local_addr().unwrap().port();
    let bench = Bench::new(&format!(
        "mesh.name = 'shop'\n\
         [nodes.a]\ncourier = 'local'\naddress = '127.0.0.1'\nroot = 'a'\n\
         [nodes.b]\ncourier = 'local'\naddress = '127.0.0.1'\nroot = 'b'\n\
         [services.search]\nnode = 'a'\nlimits.check = '1s'\napply = ['true', 'callee']\n\
         provides = {{ kind = 'custom', host = '127.0.77.1', port = {port}, env.SEARCH = '{{{{ authority }}}}' }}\n\
         [services.app]\nnode = 'b'\napply = ['true', 'caller']\nconsumes = ['search']\n"
    ));
    bench.file(
        "list.j2",
        "{% for it in accounts %}{{ it.username }}{% endfor %}",
    );
    (bench, server)
}

#[test]
fn a_caller_gets_the_address_and_no_account() {
    let (bench, server) = declare();
    assert!(!bench.grid(&["check"]).exits(0).all().contains("note"));
    let push = bench
        .grid(&["push", "b"])
        .exits(0)
        .prints("connected to search for app from b")
        .all();
    assert!(!push.contains("mint"), "{push}");
    let address = server.local_addr().unwrap().to_string();
    assert!(
        bench
            .read("b/current/services/app/app.env")
            .contains(&address)
    );
    assert!(!bench.path(PASSWORD).exists());
    bench.grid(&["provisions"]).exits(0).prints("no accounts");
    for command in ["rotate", "revoke", "issue"] {
        bench
            .grid(&[command, "search/app"])
            .exits(2)
            .prints("search is a provider without accounts");
        bench
            .grid(&[command, "*/app"])
            .exits(2)
            .prints("matches no account");
    }
    bench
        .grid(&["issue", "search/laptop", "--outside"])
        .exits(2);
    bench.grid(&["rotate", "--all"]).exits(0);
    bench.grid(&["status", "--probe", "--exit-code"]).exits(0);
}

#[test]
fn a_change_of_either_side_and_the_probe_test_the_connection() {
    const WARNING: &str = "cannot connect to search";
    let (bench, server) = declare();
    bench.grid(&["push", "--all"]).exits(0);
    drop(server);
    for side in ["'caller'", "'callee'"] {
        bench.edit(side, "'changed'");
        bench.grid(&["push", "--behind"]).exits(0).prints(WARNING);
    }
    bench.grid(&["status", "--probe"]).prints(WARNING);
    bench.edit(
        "consumes = ['search']",
        "consumes.search.test_login = false",
    );
    assert!(
        !bench
            .grid(&["push", "--all"])
            .exits(0)
            .all()
            .contains(WARNING)
    );
}

#[test]
fn a_failed_connection_causes_no_login_to_a_machine_outside_the_push() {
    let (bench, server) = declare();
    bench.edit("root = 'a'", &format!("root = {:?}", bench.path("a")));
    bench.grid(&["push", "--all"]).exits(0);
    drop(server);
    let sshd = TcpListener::bind("127.0.0.1:0").unwrap();
    sshd.set_nonblocking(true).unwrap();
    let port = sshd.local_addr().unwrap().port();
    bench.edit("courier = 'local'", &format!("port = {port}"));
    bench.edit("'caller'", "'changed'");
    bench
        .grid(&["push", "b", "--timeout", "20s"])
        .exits(0)
        .prints("cannot connect to search");
    assert!(sshd.accept().is_err(), "the push has contacted a");

    // A machine whose release cannot be composed fails without a login.
    bench.file("broken.j2", "{{ undeclared.value }}");
    let notes =
        "[services.notes]\nnode = 'a'\nfiles = [{ path = 'text', template = 'broken.j2' }]\n";
    bench.edit("[services.app]", &format!("{notes}[services.app]"));
    bench.edit("'changed'", "'changed again'");
    bench
        .grid(&["push", "b", "--timeout", "20s"])
        .exits(4)
        .prints("cannot connect to search");
    assert!(sshd.accept().is_err(), "the push has contacted a");
}

#[test]
fn a_caller_waits_for_an_undeployed_callee_or_gets_a_warning() {
    let (bench, _server) = declare();
    bench.edit("[nodes.a]", "[nodes.a]\nhold = 'repair'");
    bench.grid(&["push", "b"]).exits(4);
    assert!(!bench.path("b/current/services/app").exists());
    bench.edit("consumes = ['search']", "consumes.search.wait = false");
    bench
        .grid(&["push", "b"])
        .exits(0)
        .prints("search, which is not deployed yet");
    bench.edit("hold = 'repair'", "");
    bench
        .grid(&["push", "a"])
        .exits(0)
        .prints("connected to search");
}

#[test]
fn a_provider_drops_its_commands_only_after_its_accounts_are_closed() {
    let (bench, _server) = declare();
    bench.edit("kind = 'custom'", ACCOUNT_KEYS);
    bench.grid(&["push", "--all"]).exits(0);
    bench.edit(ACCOUNT_KEYS, "kind = 'custom'");
    bench
        .grid(&["push", "--all"])
        .exits(4)
        .prints("the accounts of app would never be closed")
        .prints("restore these keys");
    assert!(bench.path(PASSWORD).exists());

    bench.edit("kind = 'custom'", ACCOUNT_KEYS);
    bench.grid(&["revoke", "search/app"]).exits(0);
    bench.grid(&["push", "--all"]).exits(0);
    bench.edit(ACCOUNT_KEYS, "kind = 'custom'");
    bench.grid(&["issue", "search/app"]).exits(0);
    bench
        .grid(&["push", "--all"])
        .exits(0)
        .prints("connected to search");
    assert!(!bench.path(PASSWORD).exists());
}

#[test]
fn a_caller_gets_a_password_only_after_the_provider_has_loaded_it() {
    let (bench, _server) = declare();
    bench.grid(&["push", "--all"]).exits(0);
    bench.edit("kind = 'custom'", &ACCOUNT_KEYS.replace("true", "false"));
    bench.grid(&["push", "b"]).exits(4);
    assert!(!bench.path(PASSWORD).exists());
    bench.edit(&ACCOUNT_KEYS.replace("true", "false"), ACCOUNT_KEYS);
    bench.grid(&["push", "b"]).exits(0);
    assert!(bench.path(PASSWORD).exists());
}

#[test]
fn parts_of_the_long_form_are_errors() {
    for (keys, message) in [
        ("load = ['true']", "a server without accounts needs only"),
        (
            "template = 'list.j2', check = ['true']",
            "missing key `load`",
        ),
        ("uri = '{{ password }}'", "unknown variable {{ password }}"),
    ] {
        let (bench, _server) = declare();
        bench.edit("kind = 'custom'", &format!("kind = 'custom', {keys}"));
        bench.grid(&["check"]).exits(3).prints(message);
    }
}

#[test]
fn only_the_port_of_the_short_form_is_closed_or_named() {
    let (bench, _server) = declare();
    for (keys, is_covered) in [("kind = 'custom'", true), (ACCOUNT_KEYS, false)] {
        bench.file("mesh.toml", &format!("mesh.name = 'shop'\n[nodes.a]\n[services.search]\nnode = 'a'\nprovides = {{ {keys}, port = 7700 }}"));
        let check = bench.grid(&["check"]).exits(0).all();
        assert_eq!(
            check.contains("open to every network: 7700"),
            is_covered,
            "{check}"
        );
        bench.edit("[nodes.a]", "[nodes.a]\nfirewall = true");
        let plan = bench.grid(&["plan"]).exits(0).all();
        assert_eq!(plan.contains("start grid-firewall"), is_covered, "{plan}");
    }
}

#[test]
fn a_port_that_the_firewall_never_closes_gets_a_warning() {
    for (node, provides, is_open) in [
        ("firewall = true", "port = 80", true),
        ("firewall = true", "port = 443, host = '192.0.2.3'", true),
        ("firewall = true\nport = 2222", "port = 2222", true),
        ("firewall = true", "port = 7700", false),
        ("firewall = true", "port = 80, host = '127.0.0.1'", false),
        ("firewall = true", "port = 443, host = 'api.example'", false),
        ("firewall = false", "port = 80", false),
    ] {
        let bench = Bench::new(&format!(
            "mesh.name = 'shop'\n[nodes.a]\naddress = '192.0.2.3'\n{node}\n\
             [services.search]\nnode = 'a'\nprovides = {{ kind = 'custom', {provides} }}"
        ));
        for command in [&["check"][..], &["plan"], &["push", "--all", "--dry-run"]] {
            let output = bench.grid(command).exits(0).all();
            let warns = output.contains("of search is open to every network on a");
            assert_eq!(warns, is_open, "{node}, {provides}: {output}");
        }
    }
}
