//! The `--env` option.

use clap::ArgMatches;
use clap::parser::ValueSource;

use super::GlobalArgs;
use super::exit::CommandError;
use crate::types::EnvironmentName;

pub(super) const VARIABLE: &str = "GRID_ENV";

/// The selected environment. An empty `$GRID_ENV` counts as unset, but an empty `--env` is an error: a script with an
/// unset variable would otherwise deploy the base declaration.
pub(super) fn selected(
    global: &GlobalArgs,
    matches: &ArgMatches,
) -> Result<Option<EnvironmentName>, CommandError> {
    let is_typed = matches.value_source("environment") == Some(ValueSource::CommandLine);
    let text = global.environment.as_ref();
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
