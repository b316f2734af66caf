//! Unknown filters, tests and functions.
//!
//! The name passed to `map` or `select` may be computed from a secret, so only names in the template's source are reported.

use minijinja::{Environment, Error};

use super::super::engine::{filter_names, test_names};
use super::{NameKind, UndefinedName, words_in};

/// The unknown filter, test or function that caused `error`.
pub(super) fn missing(
    sort: NameKind,
    error: &Error,
    engine: &Environment<'_>,
    source: &str,
) -> Option<UndefinedName> {
    let range = error.range()?;
    let expression = source.get(range.clone())?;
    let detail = error
        .detail()
        .map(|detail| detail.strip_suffix(" is unknown"));
    let name = match (sort, detail) {
        (NameKind::Filter, Some(detail)) => detail?.strip_prefix("filter ")?,
        (NameKind::Test, Some(detail)) => detail?.strip_prefix("test ")?,
        (NameKind::Function, Some(detail)) => detail?,
        (NameKind::Filter | NameKind::Test, None) => applied(expression)?,
        (NameKind::Value, _) | (NameKind::Function, None) => return None,
    };
    let start = words_in(expression, name).next()?;
    let start = range.start.saturating_add(start);
    let there = match sort {
        NameKind::Filter => filter_names(),
        NameKind::Test => test_names(),
        _ => functions(engine, source),
    };
    Some(UndefinedName {
        sort,
        of: None,
        name: name.to_owned(),
        there,
        at: start..start.saturating_add(name.len()),
    })
}

/// The filter or test that `map("name")` or a similar filter applies, if it is a string literal.
fn applied(expression: &str) -> Option<&str> {
    let (filter, arguments) = expression.split_once('(')?;
    let nth = match filter.trim() {
        "selectattr" | "rejectattr" => 1,
        _ => 0,
    };
    let argument = arguments.split([',', ')']).nth(nth)?.trim();
    let in_quotes = |quote: char| argument.strip_prefix(quote)?.strip_suffix(quote);
    let name = in_quotes('"').or_else(|| in_quotes('\''))?;
    let is_name = |c: char| c.is_ascii_alphanumeric() || c == '_';
    (!name.is_empty() && name.chars().all(is_name)).then_some(name)
}

/// The template's macros and the built-in functions.
fn functions(engine: &Environment<'_>, source: &str) -> Vec<String> {
    let is_name_char = |c: char| c.is_ascii_alphanumeric() || c == '_';
    let macros = words_in(source, "macro").filter_map(|at| {
        let name = source.get(at..)?.strip_prefix("macro")?.trim_start();
        let name = name.split(|c| !is_name_char(c)).next()?;
        (!name.is_empty()).then(|| name.to_owned())
    });
    let builtins = engine.globals().map(|(name, _)| name.to_owned());
    macros.chain(builtins).collect()
}
