//! Lists the commands of a declaration, for the faults and lints that concern them.

use crate::mesh::{Mesh, SecretSource, Service};
use crate::types::Command;

/// A command's key, its owner as shown in messages, and the command.
pub(crate) type DeclaredCommand<'a> = (&'static str, String, &'a Command);

pub(crate) fn secret_commands(mesh: &Mesh) -> Vec<DeclaredCommand<'_>> {
    let commands = mesh.secrets.iter();
    commands
        .filter_map(|(name, secret)| match secret {
            SecretSource::Command(command) => {
                Some(("command", format!("[secrets.{name}]"), command))
            }
            _ => None,
        })
        .collect()
}

/// A service's commands, including those in `provides`.
pub(crate) fn commands(service: &Service) -> Vec<DeclaredCommand<'_>> {
    let own = [
        ("test", &service.test),
        ("apply", &service.apply),
        ("check", &service.check),
        ("remove", &service.remove),
    ];
    let own = own.into_iter();
    let own = own.filter_map(|(key, command)| Some((key, command.as_ref()?)));
    let mut all: Vec<_> = own
        .map(|(key, command)| (key, service.name.to_string(), command))
        .collect();
    if let Some(provides) = &service.provides {
        for (key, command) in provides.provider.kind().declared_commands() {
            all.push((
                key,
                format!("[services.{}.provides]", service.name),
                command,
            ));
        }
    }
    all
}

pub(crate) fn all_commands<'a>(mesh: &'a Mesh, service: &'a Service) -> Vec<DeclaredCommand<'a>> {
    let mut all = commands(service);
    let more = service.commands();
    all.extend(more.map(|(key, command)| (key, service.name.to_string(), command)));
    let migration = mesh.policies.get(&service.name).and_then(|policy| {
        Some((
            "migrate",
            service.name.to_string(),
            policy.migrate.as_ref()?,
        ))
    });
    all.extend(migration);
    all
}

/// The base name of a program.
pub(crate) fn program(argument: &str) -> &str {
    argument.rsplit('/').next().unwrap_or(argument)
}
