//! The faults that a valid declaration shows by itself. `grid check` fails on them, and a push holds their service back.

pub(crate) mod declared_commands;
pub(crate) mod references;

use std::collections::BTreeMap;

use super::env_text::unexpanded_variable;
use super::model::UnnamedEnvironment;
use super::parse::environment;
use super::{Mesh, Service};
use crate::types::ServiceName;

/// Never repeats a value of `env`.
#[derive(Debug)]
pub(crate) struct Fault {
    pub service: ServiceName,
    pub message: String,
    pub remedy: String,
}

fn assigned(mesh: &Mesh) -> impl Iterator<Item = &Service> {
    let services = mesh.services.values();
    services.filter(|service| !service.nodes.is_empty())
}

/// The faults in the keys that are part of a version.
pub(crate) fn in_versions(mesh: &Mesh) -> Vec<Fault> {
    assigned(mesh)
        .flat_map(|service| unexpanded_variables(service).chain(unstated_network(service)))
        .collect()
}

/// All faults. Whether an environment may load a server that it does not inherit depends on the store.
pub(crate) fn all(mesh: &Mesh) -> Vec<Fault> {
    let mut faults = in_versions(mesh);
    if let Some(environment) = &mesh.unnamed_environment {
        let services = assigned(mesh).map(|service| &service.name);
        let inherited = services.filter(|name| environment.inherited_servers.contains(*name));
        faults.extend(inherited.map(|name| shared_server(mesh, environment, name)));
    }
    faults
}

/// No fence protects a server outside the mesh, and its accounts are marked only with the mesh name.
pub(crate) fn shared_server(
    mesh: &Mesh,
    environment: &UnnamedEnvironment,
    provider: &ServiceName,
) -> Fault {
    let (mesh, file) = (&mesh.name, environment::path(&environment.name));
    let environment = &environment.name;
    Fault {
        service: provider.clone(),
        message: format!(
            "environment {environment} inherits the mesh name, so on the server of {provider} it could replace the \
             passwords and use the databases of another environment"
        ),
        remedy: format!(
            "add `mesh.name = \"{mesh}-{environment}\"` to {file}, or `mesh.name = \"{mesh}\"` if no other \
             environment uses that server"
        ),
    }
}

fn unstated_network(service: &Service) -> Option<Fault> {
    let name = &service.name;
    service.has_unstated_network.then(|| Fault {
        service: name.clone(),
        message: format!(
            "`image` of {name} has neither `port` nor `network`, so every port of the container is public, even with \
             the firewall"
        ),
        remedy: "add `port = PORT` to `image`, or `network = \"private\"` if nothing connects to it, or \
                 `network = \"host\"` to keep the machine's network"
            .to_owned(),
    })
}

fn unexpanded_variables(service: &Service) -> impl Iterator<Item = Fault> {
    let application = &service.application;
    let of_dependencies = application.dependencies.iter();
    let of_dependencies = of_dependencies.map(|one| ("dependencies.env", &one.env));
    let tables = of_dependencies.chain([("env", &application.env)]);
    tables.flat_map(move |(key, env)| {
        env.iter().filter_map(move |(name, value)| {
            let variable = unexpanded_variable(name, value)?;
            Some(Fault {
                service: service.name.clone(),
                message: format!(
                    "`{key}.{name}` of {} refers to ${variable}, which grid does not expand",
                    service.name
                ),
                remedy: format!(
                    "{}; for the literal text, put `{{% raw %}}` and `{{% endraw %}}` around it",
                    replacement(name, &variable, env)
                ),
            })
        })
    })
}

/// The way to give the variable `name` of `env` the value of `variable`.
pub(crate) fn replacement(name: &str, variable: &str, env: &BTreeMap<String, String>) -> String {
    let from_variable = || from_secret(name, &format!("env = \"{variable}\""));
    match variable {
        "DATABASE_URL" | "REDIS_URL" | "AMQP_URL" => format!(
            "`consumes` sets {variable}, and \"{{{{ bindings.PROVIDER.uri }}}}\" is the same URL; for another server, {}",
            from_variable()
        ),
        "PORT" | "PATH" | "HOME" | "PWD" | "GRID_RELEASE" => {
            format!("set it in the command, like [\"sh\", \"-c\", \"{name}=${variable} exec …\"]")
        }
        _ if variable != name && env.contains_key(variable) => {
            format!("move that value to `[vars]`, and write \"{{{{ vars.{variable} }}}}\"")
        }
        _ => from_variable(),
    }
}

/// The way to give the variable `name` the value of a secret with this `source`.
pub(crate) fn from_secret(name: &str, source: &str) -> String {
    let secret = name
        .to_ascii_lowercase()
        .trim_matches('_')
        .replace('_', "-");
    format!(
        "write \"{{{{ secrets['{secret}'] }}}}\" in its place, and declare `[secrets.{secret}]` with `{source}`"
    )
}
