//! The scripts that open a database server to its consumers.

use std::collections::BTreeSet;

use super::ShellScript;
use crate::compose::World;
use crate::compose::parts::{CLIENTS_FILE, FilesByPath, Parts};
use crate::kinds::{Endpoint, Owner, Provider};
use crate::mesh::{Node, Provides, Service};
use crate::shell_library;
use crate::state::manifest::{FileEntry, Step};
use crate::state::sent::Machine;
use crate::state::steps::BIND_ADDRESS_FILE;
use crate::types::{Digest, is_loopback};

/// The command in `mysql.sh` that logs in without `admin`.
const DEFAULT_QUERY: &str =
    "\"$client\" --batch --skip-column-names --execute 'SELECT @@bind_address'";

#[derive(Clone)]
pub(in crate::compose) struct OpenServer<'a> {
    host: &'a str,
    provides: &'a Provides,
    requires_tls: bool,
    mark: String,
    /// One line for each network, or for each machine with its address and name.
    clients: String,
    /// The script that asks a MySQL server for its addresses, if it has `admin`.
    pub admin_query: Option<String>,
    /// The digest of the machine's `apply`, if nothing else makes it run.
    held_apply: Option<Digest>,
}

/// The digest of the `apply` on `machine`, unless new files, a new `provides` or a repair would run that script.
fn idle_apply(machine: &Machine, service: &Service, files: &[FileEntry]) -> Option<Digest> {
    let (name, held) = (&service.name, machine.holds(&service.name)?);
    let commands = format!("commands/{name}/");
    let own = files
        .iter()
        .filter(|file| !file.path.as_str().starts_with(&commands));
    let is_idle = own.map(|file| (&file.path, file)).collect::<FilesByPath>()
        == Parts::of(name, held, false).own
        && held.provides.as_ref() == service.provides.as_ref().map(|provides| &provides.provider)
        && machine.again.get(name).is_none_or(|due| *due <= held.again);
    let apply = held.command(name, Step::Apply.name()).filter(|_| is_idle);
    apply.map(|file| file.sha256)
}

impl<'a> OpenServer<'a> {
    /// `None` if consumers connect over the loopback interface, on which a new server listens already.
    /// `files` are the service's files in the new release.
    pub fn new(
        world: &World<'_>,
        node: &'a Node,
        service: &'a Service,
        files: &[FileEntry],
    ) -> Option<Self> {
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
        let held_apply = admin_query
            .as_ref()
            .and_then(|_| idle_apply(world.machine(&node.name), service, files));
        (!is_loopback(host)).then(|| Self {
            admin_query,
            held_apply,
            host,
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

    /// The machine's `apply`, if it dates from a release that ignored `admin`. `render` gives the script for a server.
    pub(super) fn apply_without_admin(
        &self,
        render: impl FnOnce(&Self) -> Option<String>,
    ) -> Option<String> {
        let held = self.held_apply?;
        let earlier = Self {
            admin_query: None,
            ..self.clone()
        };
        render(&earlier).filter(|script| Digest::of(script.as_bytes()) == held)
    }

    fn mysql_functions(&self) -> String {
        let functions = include_str!("mysql.sh");
        match self.admin_query {
            Some(_) => {
                let query = format!("sh \"${{0%/*}}/{BIND_ADDRESS_FILE}\" <grants.txt");
                functions.replace(DEFAULT_QUERY, &query)
            }
            None => functions.to_owned(),
        }
    }

    /// A variable for the type of the rules would change the `apply` of every server.
    fn postgresql_functions(&self) -> String {
        let rule = if self.requires_tls {
            "hostssl all all"
        } else {
            "host all all"
        };
        include_str!("postgresql.sh").replace("host all all", rule)
    }

    /// Calls a function that the script of every server defines.
    pub(super) fn call(&self, function: &str, script: &mut ShellScript) {
        script.line("require_root \"configure the database server\"");
        match self.provides.provider {
            Provider::Rabbitmq(_) | Provider::Custom(_) => return,
            Provider::Postgresql(_) => script
                .set("host", self.host)
                .set("port", &self.provides.port.to_string())
                .set("mark", &self.mark)
                .set("clients", CLIENTS_FILE)
                .include(shell_library::BECOME)
                .include(&self.postgresql_functions()),
            Provider::Mysql(_) => script.include(&self.mysql_functions()),
            Provider::Redis(_) => {
                include_for_redis(script, self.provides, include_str!("redis.sh"))
            }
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
    let held = world.fleet.values().flat_map(|machine| machine.possible());
    let mut consumers = held.filter(|(_, held)| held.bindings.contains_key(&provider.name));
    consumers.any(|(name, held)| {
        let entry = format!("services/{name}/bindings/{}/sslmode", provider.name);
        held.files.iter().all(|file| file.path.as_str() != entry)
    })
}

/// Appends `source`, whose client connects over the loopback interface. The certificate need not be valid there.
fn include_for_redis<'s>(
    script: &'s mut ShellScript,
    provides: &Provides,
    source: &str,
) -> &'s mut ShellScript {
    let admin = provides
        .provider
        .redis_admin_with_tls(provides.port, provides.tls);
    let (port, has_tls) = admin.unwrap_or((provides.port, false));
    let options = if has_tls {
        "-e --raw --tls --insecure"
    } else {
        "-e --raw"
    };
    script
        .set("port", &port.to_string())
        .include(&source.replace("-e --raw", options))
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
