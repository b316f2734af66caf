//! Provider kinds.

mod databases;
mod exec_options;
mod partial_loads;
mod rabbitmq;
mod rotation_age;
mod scripts;

use grid::testing::kinds::{Connection, Endpoint, Owner, Provider, Script};

/// The scripts for a server on the default port of the loopback address.
fn load_and_check(provider: &Provider, owner: Owner<'_>) -> [Script; 2] {
    let kind = provider.kind();
    let server = Endpoint {
        host: "127.0.0.1".to_owned(),
        port: kind.default_port(false).unwrap_or(1),
    };
    kind.scripts(owner, &Connection::new(server))
}
