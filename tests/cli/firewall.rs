//! The declaration of `firewall`. The bed `firewall` covers the rules on machines.

use crate::support::Bench;

const SERVICES: &str = r#"
[services.db]
node = "data"
packages = ["postgresql"]
provides.kind = "postgresql"
[services.app]
node = "box"
consumes = ["db"]
run.web = ["server"]
check.http = "/"
web = { domains = ["shop.example"], https = false, on = "edge", port = 8000 }
"#;
const WARNING: &str = "ports open to every network";

fn declare(defaults: &str) -> Bench {
    let bench = Bench::bare();
    let nodes = "[nodes.box]\n[nodes.data]\n[nodes.edge]";
    bench.file(
        "mesh.toml",
        &format!("[mesh]\nname = 'shop'\n[defaults]\n{defaults}\n{nodes}{SERVICES}"),
    );
    bench
}

fn firewalls(bench: &Bench) -> usize {
    let plan = bench.grid(&["plan"]).exits(0).all();
    plan.matches("start grid-firewall").count()
}

#[test]
fn new_ports_are_closed_unless_the_key_is_false() {
    let bench = declare("");
    assert!(!bench.grid(&["check"]).exits(0).all().contains(WARNING));
    assert_eq!(firewalls(&bench), 2);
    bench.edit("[nodes.box]", "[nodes.box]\nfirewall = false");
    assert_eq!(firewalls(&bench), 1);
    assert_eq!(firewalls(&declare("firewall = false")), 0);
}

#[test]
fn a_machine_that_may_lack_systemd_gets_a_firewall_only_with_the_key() {
    let bench = declare("");
    bench.edit("run.web = [\"server\"]", "apply = ['start']");
    bench
        .grid(&["check"])
        .exits(0)
        .prints(&format!("{WARNING}: 8000 (app on box);"));
    assert_eq!(firewalls(&bench), 1);
    bench.edit("[defaults]", "[defaults]\nfirewall = true");
    assert_eq!(firewalls(&bench), 2);
}

#[test]
fn readme_and_webapp_example_leave_no_port_open() {
    let (_, rest) = include_str!("../../README.md")
        .split_once("```toml\n")
        .unwrap();
    let (readme, _) = rest.split_once("```").unwrap();
    for declaration in [readme, include_str!("../../examples/webapp/mesh.toml")] {
        let bench = Bench::new(declaration);
        bench.file("server.js", "");
        bench.file("app/server.py", "");
        let output = bench.grid(&["check"]).exits(0).all();
        assert!(!output.contains(WARNING), "{output}");
    }
}

#[test]
fn only_a_machine_with_a_port_to_close_gets_the_service() {
    let bench = declare("firewall = true");
    assert_eq!(firewalls(&bench), 2);
    bench.edit("port = 8000", "port = 80");
    assert_eq!(firewalls(&bench), 1);
    bench.edit("provides.kind", "provides.public = true\nprovides.kind");
    assert_eq!(firewalls(&bench), 0);
}

#[test]
fn invalid_settings_are_reported() {
    for (lines, message) in [
        ("firewall.allow = ['10.0.0.0/33']", "invalid network"),
        ("firewall.allow = ['10.0.0.1 accept']", "invalid network"),
        ("firewall.alow = []", "allow"),
        ("firewall = 'yes'", "firewall"),
        ("firewall = true\n[services.grid-firewall]", "declared too"),
        (
            "firewall = true\nroot = 'relative'\n[services.grid-firewall]",
            "declared too",
        ),
    ] {
        let result = declare(lines).grid(&["check"]);
        assert_ne!(result.code(), 0, "{lines}");
        result.prints(message);
    }
}

#[test]
fn a_new_broker_is_closed() {
    let bench = Bench::bare();
    bench.file(
        "mesh.toml",
        "[mesh]\nname = 'shop'\n[nodes.box]\n[services.mq]\nnode = 'box'\n\
         packages = ['rabbitmq-server']\nprovides = { kind = 'rabbitmq', host = '127.0.0.1' }",
    );
    bench.grid(&["plan"]).exits(0).prints("start grid-firewall");
    bench.edit("[nodes.box]", "[nodes.box]\nfirewall.brokers = false");
    assert!(!bench.grid(&["plan"]).exits(0).all().contains("firewall"));
}
