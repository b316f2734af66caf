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

/// The value of a global option in a command line that clap cannot parse.
pub(super) fn typed_option<'a>(words: &'a [String], option: &str) -> Option<&'a str> {
    let mut words = words.iter().take_while(|word| *word != "--");
    while let Some(word) = words.next() {
        match word.split_once('=') {
            Some((name, value)) if name == option => return Some(value),
            None if word == option => return words.next().map(String::as_str),
            _ => {}
        }
    }
    None
}

/// The environment of an incomplete command line.
pub(super) fn in_words(words: &[String]) -> Option<EnvironmentName> {
    let exported = std::env::var(VARIABLE).ok();
    let name = typed_option(words, "--env").or(exported.as_deref());
    name?.parse().ok()
}
