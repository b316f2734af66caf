//! The scripts that open a database server to its consumers.

use std::collections::BTreeSet;

use super::ShellScript;
use crate::compose::World;
use crate::compose::parts::CLIENTS_FILE;
use crate::kinds::{Endpoint, Owner, Provider};
use crate::mesh::{Node, Provides, Service};
use crate::shell_library;
use crate::types::is_loopback;

pub(in crate::compose) struct OpenServer<'a> {
    host: &'a str,
    provides: &'a Provides,
    /// The port of the client. For Redis, this and `has_tls` are those of its admin.
    port: String,
    has_tls: bool,
    requires_tls: bool,
    mark: String,
    /// One line for each network, or for each machine with its address and name.
    clients: String,
    /// The script that asks a MySQL server for its addresses, if it has `admin`.
    pub admin_query: Option<String>,
}

impl<'a> OpenServer<'a> {
    /// `None` if consumers connect over the loopback interface, on which a new server listens already.
    pub fn new(world: &World<'_>, node: &'a Node, service: &'a Service) -> Option<Self> {
        let listener = service.setup.listener.as_ref()?;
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
        let connection = provides.connection(Endpoint {
            host: host.to_owned(),
            port: provides.port,
        });
        let admin_query = provides.provider.bind_address_script(owner, &connection);
        let admin = provides
            .provider
            .redis_admin_with_tls(provides.port, provides.tls);
        let (port, has_tls) = admin.unwrap_or((provides.port, false));
        (!is_loopback(host)).then(|| Self {
            admin_query,
            host,
            port: port.to_string(),
            has_tls,
            provides,
            requires_tls: enforces_tls(service) && !has_binding_without_tls(world, service),
            mark: owner.mark(),
            clients,
        })
    }

    /// The name and text of the file that the scripts read from the service's directory.
    pub fn file(&self) -> Option<(&'static str, &str)> {
        let lists_clients = self.provides.provider.traits().admits_by_address;
        lists_clients.then_some((CLIENTS_FILE, self.clients.as_str()))
    }

    /// The variables of the server's script. A change to one runs `apply`.
    pub(super) fn variables(&self) -> Vec<(&'static str, &str)> {
        let flag = |is_set| if is_set { "1" } else { "" };
        match self.provides.provider {
            Provider::Postgresql(_) => vec![
                ("host", self.host),
                ("port", &self.port),
                ("mark", &self.mark),
                ("requires_tls", flag(self.requires_tls)),
            ],
            Provider::Redis(_) => vec![("port", &self.port), ("has_tls", flag(self.has_tls))],
            _ => vec![("has_admin", flag(self.admin_query.is_some()))],
        }
    }

    /// Calls a function that the script of every server defines.
    pub(super) fn call(&self, function: &str, script: &mut ShellScript) {
        script.line("require_root \"configure the database server\"");
        for (name, value) in self.variables() {
            script.set(name, value);
        }
        match self.provides.provider {
            Provider::Rabbitmq(_) | Provider::Custom(_) => return,
            Provider::Postgresql(_) => script
                .set("clients", CLIENTS_FILE)
                .include(shell_library::BECOME)
                .include(include_str!("postgresql.sh")),
            Provider::Mysql(_) => script.include(include_str!("mysql.sh")),
            Provider::Redis(_) => script.include(include_str!("redis.sh")),
        };
        script.line(format!("({function}) || exit"));
    }
}

/// Whether grid's rules in `pg_hba.conf` come to require TLS. That change runs `apply`, and a declared one may restart
/// the server.
pub(in crate::compose) fn enforces_tls(service: &Service) -> bool {
    let Some(Provides {
        provider: Provider::Postgresql(server),
        tls: true,
        host,
        ..
    }) = &service.provides
    else {
        return false;
    };
    server.requires_tls()
        && service.setup.listener.is_some()
        && service.apply.is_none()
        && !host.as_deref().is_some_and(is_loopback)
}

/// Such a consumer stays admitted until it has acknowledged its new binding.
fn has_binding_without_tls(world: &World<'_>, provider: &Service) -> bool {
    world.bound_to(&provider.name).any(|(name, held)| {
        let entry = format!("services/{name}/bindings/{}/sslmode", provider.name);
        held.files.iter().all(|file| file.path.as_str() != entry)
    })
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
    let mut addresses: BTreeSet<_> = is_client.then_some(client.host()).into_iter().collect();
    addresses.extend(machine.earlier_addresses().filter(|_| is_client));
    if client.name != server.name {
        addresses
            .extend(machine.former_clients(client, |_, held| held.bindings.contains_key(name)));
    }
    let line = |address| format!("{address} {}\n", client.name);
    addresses.into_iter().map(line).collect()
}
