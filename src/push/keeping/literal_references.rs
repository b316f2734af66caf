//! Refuses a version in which a reference to a secret, an account or a variable would arrive as literal text.

use std::collections::BTreeSet;

use serde_json::Value;

use super::declared_faults::refusal;
use super::refusals::Refusal;
use super::renamed_variables::bindings;
use crate::compose::Composer;
use crate::compose::environment::variables;
use crate::mesh::faults::Fault;
use crate::mesh::faults::declared_commands::all_commands;
use crate::mesh::faults::references::{is_declared_variable, named_in_expression, variables_in};
use crate::mesh::{FileContent, FileMode, Mesh, Service};

/// The message of a fault, and its remedy.
type Found = (String, String);

pub(super) fn find(composer: &Composer, mesh: &Mesh) -> Vec<Refusal> {
    let mut refusals = Vec::new();
    for service in mesh.services.values() {
        if service.nodes.is_empty() || service.route.is_some() {
            continue;
        }
        let mut found = in_commands(mesh, service);
        found.extend(in_contents(mesh, service));
        found.extend(in_variables(composer, mesh, service));
        refusals.extend(found.into_iter().map(|(message, remedy)| {
            refusal(Fault {
                service: service.name.clone(),
                message,
                remedy,
            })
        }));
    }
    refusals
}

fn in_commands(mesh: &Mesh, service: &Service) -> BTreeSet<Found> {
    let is_set = |variable: &&str| {
        is_declared_variable(mesh, service, variable) || {
            let bindings = bindings(mesh, service, |name| mesh.services.get(name));
            let of_accounts = variables(&bindings);
            of_accounts.iter().any(|(.., name)| name == variable)
        }
    };
    let mut found = BTreeSet::new();
    for (key, owner, command) in all_commands(mesh, service) {
        let words = command.words();
        let mut arguments = words.iter();
        if let Some(name) = arguments.find_map(|word| named_in_expression(mesh, service, word)) {
            found.insert((
                format!("`{key}` of {owner} refers to {name}, but commands are not rendered"),
                remedy(key, "NAME"),
            ));
        } else if let Some(name) = variables_in(words).find(is_set) {
            found.insert((
                format!("`{key}` of {owner} refers to ${name}, but commands run without a shell"),
                remedy(key, name),
            ));
        }
    }
    found
}

/// Only some commands get the service's variables. `:?` makes the shell fail instead of passing an empty value.
fn remedy(key: &str, variable: &str) -> String {
    let shell = format!(r#"["sh", "-c", 'exec PROGRAM "${{{variable}:?}}"']"#);
    let value = match key {
        "run" | "build" | "test" | "migrate" | "check" => {
            format!("with {variable} from `env` or `consumes`, run it in a shell, like {shell}")
        }
        "dependencies" => {
            format!("with {variable} in `dependencies.env`, run it in a shell, like {shell}")
        }
        "setup" => "`setup` gets no secrets or accounts, so move that work to `build`".to_owned(),
        _ => format!(
            "`{key}` does not get `env`, so let it read the value from a `template` in `files`"
        ),
    };
    format!("{value}; to pass the text literally, move the command into a script")
}

fn in_contents(mesh: &Mesh, service: &Service) -> impl Iterator<Item = Found> {
    service.files.iter().filter_map(move |file| {
        let FileContent::Inline(text) = &file.content else {
            return None;
        };
        let name = named_in_expression(mesh, service, text)
            .filter(|_| file.mode != Some(FileMode::SYMLINK))?;
        Some((
            format!(
                "`content` of {} of {} refers to {name}, but is not rendered",
                file.path.text(),
                service.name
            ),
            "move the text to a file, and name that in `template`, or in `source` for the literal text".to_owned(),
        ))
    })
}

/// Only the variables that the service's templates read on one of its machines.
fn in_variables(composer: &Composer, mesh: &Mesh, service: &Service) -> BTreeSet<Found> {
    let named = |value: &Value| named_in_value(mesh, service, value);
    // Capturing a version reads all its files.
    if mesh.variables.values().all(|value| named(value).is_none()) {
        return BTreeSet::new();
    }
    let Ok(version) = composer.versions.captured(mesh, service) else {
        return BTreeSet::new();
    };
    let nodes = service.nodes.iter().filter_map(|node| mesh.nodes.get(node));
    let values = nodes.flat_map(|node| version.variables.of(node));
    let found = values.filter_map(|(variable, value)| {
        let name = named(&value)?;
        Some((
            format!(
                "{} reads `vars.{variable}`, which refers to {name}, but variables are not rendered",
                service.name
            ),
            format!("move that expression to the template or `env` value that reads `vars.{variable}`"),
        ))
    });
    found.collect()
}

fn named_in_value(mesh: &Mesh, service: &Service, value: &Value) -> Option<String> {
    let named = |value| named_in_value(mesh, service, value);
    match value {
        Value::String(text) => named_in_expression(mesh, service, text),
        Value::Array(items) => items.iter().find_map(named),
        Value::Object(fields) => fields.values().find_map(named),
        Value::Null | Value::Bool(_) | Value::Number(_) => None,
    }
}
