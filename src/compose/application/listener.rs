//! The scripts that open a database server to its consumers.

use std::collections::BTreeSet;

use super::ShellScript;
use crate::compose::World;
use crate::kinds::Owner;
use crate::mesh::extensions::setup::{Listener, Server, is_loopback};
use crate::mesh::{Node, Service};
use crate::shell_library;

/// A file and not part of the script, because a consumer's new machine waits for the provider's files that name it.
const CLIENTS_FILE: &str = "grid-clients";

pub(in crate::compose) struct OpenServer<'a> {
    server: Server,
    host: &'a str,
    port: u16,
    mark: String,
    /// One line for each network, or for each machine with its address and name.
    clients: String,
}

impl<'a> OpenServer<'a> {
    /// `None` if consumers connect over the loopback interface, on which a new server listens already.
    pub fn new(
        world: &World<'_>,
        node: &'a Node,
        service: &'a Service,
        listener: &Listener,
    ) -> Option<Self> {
        let provides = service.provides.as_ref()?;
        let host = provides.host.as_deref().unwrap_or(node.host());
        let owner = Owner {
            mesh: &world.mesh.name,
            provider: &service.name,
        };
        let clients = match listener.networks.as_slice() {
            [] => {
                let machines = world.mesh.nodes.values();
                machines
                    .map(|client| client_lines(world, service, node, client))
                    .collect()
            }
            networks => networks.join("\n") + "\n",
        };
        (!is_loopback(host)).then(|| Self {
            server: listener.server,
            host,
            port: provides.port,
            mark: owner.mark(),
            clients,
        })
    }

    /// The name and text of the file that the scripts read from the service's directory.
    pub fn file(&self) -> Option<(&'static str, &str)> {
        (self.server == Server::Postgresql).then_some((CLIENTS_FILE, self.clients.as_str()))
    }

    /// Calls a function that the script of every server defines.
    pub(super) fn call(&self, function: &str, script: &mut ShellScript) {
        script.line("require_root \"configure the database server\"");
        match self.server {
            Server::Postgresql => script
                .set("host", self.host)
                .set("port", &self.port.to_string())
                .set("mark", &self.mark)
                .set("clients", CLIENTS_FILE)
                .include(shell_library::BECOME)
                .include(include_str!("postgresql.sh")),
            Server::Mysql => script.include(include_str!("mysql.sh")),
            Server::Redis => script
                .set("port", &self.port.to_string())
                .include(include_str!("redis.sh")),
        };
        script.line(format!("({function}) || exit"));
    }
}

/// The addresses from which `client` connects to `provider` on `server`. A machine stays admitted until it has
/// acknowledged the consumer's removal.
fn client_lines(world: &World<'_>, provider: &Service, server: &Node, client: &Node) -> String {
    let (name, machine) = (&provider.name, world.machine(&client.name));
    let is_client = world
        .services_on(&client.name)
        .any(|consumer| consumer.consumes.contains_key(name))
        || machine
            .possible()
            .any(|(_, consumer)| consumer.bindings.contains_key(name));
    let mut addresses = BTreeSet::from_iter(is_client.then_some(client.host()));
    if client.name != server.name {
        addresses
            .extend(machine.former_clients(client, |_, held| held.bindings.contains_key(name)));
    }
    let line = |address| format!("{address} {}\n", client.name);
    addresses.into_iter().map(line).collect()
}

/// Makes the `load` script of a Redis server change the admin password first, if its secret has changed.
pub(in crate::compose) fn with_password_change(load: &str, service: &Service, port: u16) -> String {
    let mut script = ShellScript::default();
    script
        .set("service", service.name.as_str())
        .set("port", &port.to_string())
        .include(include_str!("redis_password.sh"));
    script
        .line(format!("printf %s \"${{list%.}}\" | (\n{load}\n)"))
        .with_prelude()
}
