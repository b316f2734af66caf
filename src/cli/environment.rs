//! The `--env` option. It is separate from [`super::GlobalArgs`], whose fields are fixed for callers that build it.

use clap::{Arg, ArgMatches};

use super::exit::CommandError;
use crate::types::EnvironmentName;

const ID: &str = "environment";
const VARIABLE: &str = "GRID_ENV";

pub(super) fn argument() -> Arg {
    Arg::new(ID)
        .long("env")
        .value_name("ENV")
        .env(VARIABLE)
        .hide_env_values(true)
        .global(true)
        .help_heading("Global options")
        .help("Overlay the declaration with env/ENV.toml and use that environment's store")
}

/// The selected environment. An empty `$GRID_ENV` counts as unset, but an empty `--env` is an error: a script with an
/// unset variable would otherwise deploy the base declaration.
pub(super) fn selected(matches: &ArgMatches) -> Result<Option<EnvironmentName>, CommandError> {
    let is_typed = matches.value_source(ID) == Some(clap::parser::ValueSource::CommandLine);
    let text = matches.get_one::<String>(ID);
    let parse = |text: &String| {
        EnvironmentName::new(text)
            .map_err(|cause| CommandError::usage(format!("invalid environment {text:?}: {cause}")))
    };
    text.filter(|text| is_typed || !text.is_empty())
        .map(parse)
        .transpose()
}

/// The environment of an incomplete command line.
pub(super) fn in_words(words: &[String]) -> Option<EnvironmentName> {
    let typed = words.windows(2).find_map(|pair| match pair {
        [option, value] if option == "--env" => Some(value.as_str()),
        [option, _] => option.strip_prefix("--env="),
        _ => None,
    });
    let exported = std::env::var(VARIABLE).ok();
    typed.or(exported.as_deref())?.parse().ok()
}

/// Adds `--env` to the commands that `text` suggests, so that a copied command acts on the same environment.
pub(super) fn qualify_commands(text: &str, environment: &EnvironmentName) -> String {
    let parts = text
        .split('`')
        .enumerate()
        .map(|(index, part)| match part.strip_prefix("grid ") {
            Some(arguments) if index > 0 && !arguments.contains("--env") => {
                format!("grid --env {environment} {arguments}")
            }
            _ => part.to_owned(),
        });
    parts.collect::<Vec<_>>().join("`")
}
