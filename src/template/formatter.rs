//! Prints values, refusing maps and lists, which would appear in the engine's debug notation.
//!
//! A template can use a secret as a map key, so errors list keys only if no secret was read.

use std::fmt;

use minijinja::value::{Value, ValueKind};
use minijinja::{Error, ErrorKind, Output, State, escape_formatter};

use super::redact::is_quotable;

/// The most names that a message lists.
const MAX_LISTED: usize = 12;

/// Returns the keys of a value that cannot be iterated.
pub type KeyLister = fn(&Value) -> Option<Vec<String>>;

/// The source of the engine's error when a map or list is printed.
#[derive(Debug)]
enum Unprintable {
    Map(Vec<String>),
    List,
}

impl fmt::Display for Unprintable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Map(_) => "cannot print a map",
            Self::List => "cannot print a list",
        })
    }
}

impl std::error::Error for Unprintable {}

/// Prints a value, for [`minijinja::Environment::set_formatter`].
pub(super) fn print(
    out: &mut Output<'_>,
    state: &mut State<'_, '_>,
    value: &Value,
    names: KeyLister,
) -> Result<(), Error> {
    let unprintable = match value.kind() {
        ValueKind::Map => Unprintable::Map(keys_of(value, names)),
        ValueKind::Seq | ValueKind::Iterable => Unprintable::List,
        _ => return escape_formatter(out, state, value),
    };
    Err(Error::new(ErrorKind::InvalidOperation, unprintable.to_string()).with_source(unprintable))
}

/// Describes an error from the formatter; `None` for other errors. Map keys are listed only if `show_keys`.
pub fn describe_unprintable(error: &Error, source: &str, show_keys: bool) -> Option<String> {
    let unprintable = std::error::Error::source(error)?.downcast_ref::<Unprintable>()?;
    let inner = |text: &'static [char]| move |c: char| text.contains(&c) || c.is_whitespace();
    let written = error
        .range()
        .map(|range| super::guards::remove(source, &range));
    let expression = written
        .as_ref()
        .and_then(|(source, range)| source.get(range.clone()))
        .map(|text| text.trim_matches(inner(&['{', '}', '-', '+'])))
        .filter(|text| !text.is_empty() && is_quotable(text));
    let subject = match expression {
        Some(text) => format!("`{text}`"),
        None => "this value".to_owned(),
    };
    Some(match unprintable {
        Unprintable::List => {
            let example = expression.unwrap_or("…");
            format!(
                "{subject} is a list and cannot be printed; use `{example} | join(\", \")` or `{example} | tojson`"
            )
        }
        Unprintable::Map(names) => {
            let mut message = format!("{subject} is a map and cannot be printed");
            if show_keys && !names.is_empty() {
                message.push_str("; available: ");
                message.push_str(&list_names(names));
            }
            match expression {
                Some(text) if names.iter().any(|name| name == "name") => {
                    message.push_str(&format!("; did you mean `{text}.name`?"));
                }
                _ => message.push_str("; select one of its keys"),
            }
            message
        }
    })
}

/// The string keys of a value.
pub(super) fn keys_of(value: &Value, names: KeyLister) -> Vec<String> {
    names(value).unwrap_or_else(|| {
        let keys = value.try_iter().into_iter().flatten();
        keys.filter_map(|key| key.as_str().map(str::to_owned))
            .collect()
    })
}

/// Lists the first names and counts the rest.
pub(super) fn list_names(names: &[String]) -> String {
    let first = names.get(..MAX_LISTED).unwrap_or(names);
    let more = names.len().saturating_sub(first.len());
    match more {
        0 => first.join(", "),
        more => format!("{} and {more} more", first.join(", ")),
    }
}
