//! The facts about a machine that a kind needs for its bindings and scripts.

use crate::compose::World;
use crate::kinds::{Account, Binding, Connection, Endpoint, KindError, Owner, Provider};
use crate::mesh::{FilePath, Mesh, Node, Provides, Service};
use crate::provision::Provisions;
use crate::state::manifest::Bound;
use crate::types::ServiceName;

/// The binding of `consumer` on `node`. `None` if the provider is unassigned, or the generation is gone.
pub(crate) fn binding(
    mesh: &Mesh,
    provisions: &Provisions,
    node: &Node,
    consumer: &ServiceName,
    (provider, bound): (&ServiceName, &Bound),
) -> Option<Result<Binding, KindError>> {
    let provides = mesh.services.get(provider)?.provides.as_ref()?;
    let credential = provisions.get(provider, consumer)?.get(bound.generation)?;
    let account = Account {
        owner: Owner {
            mesh: &mesh.name,
            provider,
        },
        consumer,
        generation: bound.generation,
        secret: &credential.secret,
        salt: credential.salt,
        wants: &bound.wants,
    };
    let root = &node.root;
    let connection = Connection {
        directory: Some(format!(
            "{root}/current/services/{consumer}/bindings/{provider}"
        )),
        ..provides.connection(mesh.endpoint(provider)?)
    };
    Some(provides.provider.kind().binding(&connection, &account))
}

/// The connection of a provider's scripts on `node`.
pub(super) fn of_provider(
    world: &World<'_>,
    node: &Node,
    service: &Service,
    provides: &Provides,
) -> Connection {
    let endpoint = provides.declared_endpoint().unwrap_or_else(|| Endpoint {
        host: node.host().to_owned(),
        port: provides.port,
    });
    let mut connection = provides.connection(endpoint);
    connection.machine = node.name.to_string();
    if matches!(provides.provider, Provider::Redis(_)) {
        connection.delivered = configuration_files(world, node, service);
    }
    connection
}

/// The delivered files that may configure a Redis server. The provider's own are given by name, because a container may
/// mount them at another path.
fn configuration_files(world: &World<'_>, node: &Node, provider: &Service) -> Vec<String> {
    let own = provider.files.iter().filter_map(|file| {
        let path = match &file.path {
            FilePath::Release(path) => path.as_str(),
            FilePath::Absolute(path) => path.as_str(),
        };
        path.rsplit('/').next()
    });
    let files = world
        .services_on(&node.name)
        .flat_map(|service| &service.files);
    let installed = files.filter_map(|file| match &file.path {
        FilePath::Absolute(path) => Some(path.as_str()),
        FilePath::Release(_) => None,
    });
    // Unrelated files must not change the script, and with it reload the accounts.
    let is_related = |path: &&str| path.contains("redis") || path.contains("valkey");
    let is_configuration = |name: &&str| name.ends_with(".conf") || is_related(name);
    let files = own
        .filter(is_configuration)
        .chain(installed.filter(is_related));
    files.map(str::to_owned).collect()
}
