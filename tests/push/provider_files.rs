//! A consumer's new machine waits for the provider files that name it.

use super::rollouts::{assert_prints, rounds};
use crate::support::Bench;

/// `app` starts only on a machine that is in the provider's applied `clients`.
const MESH: &str = r#"
[mesh]
name = "shop"

[defaults]
courier = "local"

[nodes.data]
root = "machines/data"
[nodes.web1]
root = "machines/web1"
vars = { ip = "10.0.0.1" }
[nodes.web3]
root = "machines/web3"
vars = { ip = "10.0.0.3" }

[services.db]
node = "data"
files = [{ path = "clients", template = "clients.j2" }, { path = "tuning", content = "small" }]
apply = ["cp", "clients", "DIR/clients"]
provides = { kind = "custom", port = 1, template = "accounts.j2", load = ["true"], check = ["true"] }

[services.app]
nodes = ["web1"]
consumes = ["db"]
files = [{ path = "ip", template = "ip.j2" }]
apply = ["grep", "-qFf", "ip", "DIR/clients"]
"#;
const FROM_MESH: &str =
    "{% for n in mesh.services.app.nodes %}{{ mesh.nodes[n].vars.ip }}\n{% endfor %}";

/// Deploys, and then adds web3 to `app`.
fn extended(clients: &str) -> Bench {
    let bench = Bench::new("");
    bench.file(
        "mesh.toml",
        &MESH.replace("DIR", bench.mesh.to_str().unwrap()),
    );
    bench.file(
        "accounts.j2",
        "{% for a in accounts %}{{ a.password }}{% endfor %}",
    );
    bench.file("ip.j2", "{{ node.vars.ip }}");
    bench.file("clients.j2", clients);
    bench.grid(&["push", "--behind"]).exits(0);
    bench.edit("[\"web1\"]", "[\"web1\", \"web3\"]");
    bench
}

#[test]
fn a_new_machine_starts_after_the_provider_has_the_template_that_names_it() {
    for target in ["web3", "--all"] {
        let bench = extended(FROM_MESH);
        assert_eq!(
            rounds(&bench.grid(&["push", target, "--json"]).exits(0)),
            ["data", "web3"]
        );
    }
}

#[test]
fn a_new_machine_starts_after_the_provider_has_an_edit_that_names_it() {
    slow!();
    let bench = extended("10.0.0.1");
    bench.file("clients.j2", "10.0.0.1\n10.0.0.3 # web3\n");
    assert_eq!(
        rounds(&bench.grid(&["push", "web3", "--json"]).exits(0)),
        ["data", "web3"]
    );
}

#[test]
fn a_provider_on_hold_blocks_a_new_machine_only_with_files_that_name_it() {
    slow!();
    let bench = extended(FROM_MESH);
    bench.grid(&["hold", "data", "repair"]).exits(0);
    assert_prints(
        bench.grid(&["push", "web3"]),
        4,
        "app waits for db on data: data is on hold",
    );

    let bench = extended("10.0.0.1\n10.0.0.3\n");
    bench.edit("small", "large");
    bench.grid(&["hold", "data", "repair"]).exits(0);
    bench.grid(&["push", "web3"]).exits(0);
}

#[test]
fn a_migration_beside_the_provider_waits_for_the_files_that_name_its_machine() {
    let bench = extended(FROM_MESH);
    let clients = bench.path("clients");
    bench.edit("[nodes.data]", "[nodes.data]\nvars = { ip = '10.0.0.9' }");
    bench.edit(
        "[\"web1\", \"web3\"]",
        &format!("['data']\nmove = 'start-first'\nmigrate = ['grep', '-qFf', 'ip', {clients:?}]"),
    );
    bench.grid(&["push", "--behind"]).exits(0);
}
