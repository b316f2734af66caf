//! Finds references to secrets, accounts and variables in text that is neither rendered nor given to a shell.

use super::declared_commands::program;
use crate::mesh::{Mesh, Service};
use crate::template::keys::keys_of;

/// Programs that interpret `$` themselves or pass their arguments to a shell.
const EXPANDING_PROGRAMS: [&str; 8] = [
    "awk",
    "cross-env",
    "envsubst",
    "gawk",
    "jq",
    "make",
    "perl",
    "ssh",
];
/// Programs that take a script after an option such as `-c`.
const SHELLS: [&str; 10] = [
    "ash", "bash", "dash", "flock", "ksh", "runuser", "script", "sh", "su", "zsh",
];

/// The first declared secret, consumed provider or key of `env` that an expression in `text` names, as `secrets.NAME`.
pub(crate) fn named_in_expression(mesh: &Mesh, service: &Service, text: &str) -> Option<String> {
    text.split("{{").skip(1).find_map(|rest| {
        let expression = ["{{", rest.split_once("}}")?.0, "}}"].concat();
        let named = |object: &str, is_known: &dyn Fn(&str) -> bool| {
            let mut keys = keys_of(object, &expression)?.into_iter();
            Some(format!("{object}.{}", keys.find(|key| is_known(key))?))
        };
        named("secrets", &|key| is_secret(mesh, key))
            .or_else(|| named("bindings", &|key| is_consumed(service, key)))
            .or_else(|| named("env", &|key| service.application.env.contains_key(key)))
    })
}

/// Whether `variable` is a key of `env`, or is named after a declared secret or a consumed provider.
pub(crate) fn is_declared_variable(mesh: &Mesh, service: &Service, variable: &str) -> bool {
    let application = &service.application;
    let mut of_dependencies = application.dependencies.iter();
    let lower = variable.to_ascii_lowercase();
    application.env.contains_key(variable)
        || of_dependencies.any(|one| one.env.contains_key(variable))
        || [lower.replace('_', "-"), lower]
            .iter()
            .any(|name| is_secret(mesh, name) || is_consumed(service, name))
}

fn is_secret(mesh: &Mesh, name: &str) -> bool {
    mesh.secrets.keys().any(|secret| secret.as_str() == name)
}

fn is_consumed(service: &Service, name: &str) -> bool {
    let mut providers = service.consumes.keys();
    providers.any(|provider| provider.as_str() == name)
}

/// The variables that a command has as a whole argument or after `=`, outside scripts.
pub(crate) fn variables_in(words: &[String]) -> impl Iterator<Item = &str> {
    let shell = words.iter().position(|one| SHELLS.contains(&program(one)));
    let is_expanded = has_expanding_program(words);
    let arguments = words.iter().enumerate().take_while(move |(index, word)| {
        !(shell.is_some_and(|shell| shell < *index) && is_script_option(word))
    });
    // An argument with spaces is a script in some language.
    arguments
        .filter(move |(_, word)| !is_expanded && !word.contains(char::is_whitespace))
        .flat_map(|(_, word)| {
            let whole = leading_variable(word).filter(|(_, rest)| rest.is_empty());
            let values = word.match_indices('=');
            let values = values.filter_map(move |(at, _)| leading_variable(word.get(at + 1..)?));
            whole.into_iter().chain(values).map(|(name, _)| name)
        })
}

/// The name in a leading `$NAME`, `${NAME}` or `${NAME:-default}`, and the text after the reference.
fn leading_variable(text: &str) -> Option<(&str, &str)> {
    let text = text.strip_prefix('$')?;
    let Some(braced) = text.strip_prefix('{') else {
        return split_name(text);
    };
    let (inside, rest) = braced.split_once('}')?;
    Some((split_name(inside)?.0, rest))
}

fn split_name(text: &str) -> Option<(&str, &str)> {
    let end = text.find(|c: char| !c.is_ascii_alphanumeric() && c != '_');
    text.split_at_checked(end.unwrap_or(text.len()))
}

pub(crate) fn has_expanding_program(words: &[String]) -> bool {
    let mut programs = words.iter().map(|word| program(word));
    programs.any(|name| EXPANDING_PROGRAMS.contains(&name))
}

/// Whether `argument` is an option such as `-c` or `-ec`.
pub(crate) fn is_script_option(argument: &str) -> bool {
    let letters = argument
        .strip_prefix('-')
        .and_then(|rest| rest.strip_suffix('c'));
    letters.is_some_and(|letters| letters.chars().all(|c| c.is_ascii_lowercase()))
}
