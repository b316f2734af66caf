//! The scripts that open a database server to its consumers.

use super::ShellScript;
use crate::compose::World;
use crate::kinds::Owner;
use crate::mesh::extensions::setup::{Listener, Server, is_loopback};
use crate::mesh::{Node, Service};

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
        // A machine stays admitted until it has acknowledged the consumer's removal.
        let is_client = |node: &&Node| {
            let mut declared = world.services_on(&node.name);
            let mut deployed = world.machine(&node.name).possible();
            declared.any(|consumer| consumer.consumes.contains_key(&service.name))
                || deployed.any(|(_, consumer)| consumer.bindings.contains_key(&service.name))
        };
        let clients = match listener.networks.as_slice() {
            [] => (world.mesh.nodes.values().filter(is_client))
                .map(|node| format!("{} {}\n", node.host(), node.name))
                .collect(),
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
                .include(include_str!("become.sh"))
                .include(include_str!("postgresql.sh")),
            Server::Mysql => script.include(include_str!("mysql.sh")),
            Server::Redis => script
                .set("port", &self.port.to_string())
                .include(include_str!("redis.sh")),
        };
        script.line(format!("({function}) || exit"));
    }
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
