//! Filters, tests and functions that a template asks for and the engine does not have.
//!
//! Threat: the name of one may be computed, as that which `map` applies. Only one that the engine says, which it has from the
//! template's text, is told, or one that stands in quotes there.

use minijinja::{Environment, Error};

use super::super::engine::{FILTERS, TESTS};
use super::{Missing, Sort, words_in};

/// What a template asked for that an error says the engine does not have.
pub(super) fn missing(
    sort: Sort,
    error: &Error,
    engine: &Environment<'_>,
    source: &str,
) -> Option<Missing> {
    let range = error.range()?;
    let expression = source.get(range.clone())?;
    let detail = error
        .detail()
        .map(|detail| detail.strip_suffix(" is unknown"));
    let name = match (sort, detail) {
        (Sort::Filter, Some(detail)) => detail?.strip_prefix("filter ")?,
        (Sort::Test, Some(detail)) => detail?.strip_prefix("test ")?,
        (Sort::Function, Some(detail)) => detail?,
        (Sort::Filter | Sort::Test, None) => applied(expression)?,
        (Sort::Value, _) | (Sort::Function, None) => return None,
    };
    let start = words_in(expression, name).next()?;
    let start = range.start.saturating_add(start);
    let there = match sort {
        Sort::Filter => FILTERS.map(str::to_owned).to_vec(),
        Sort::Test => TESTS.map(str::to_owned).to_vec(),
        _ => functions(engine, source),
    };
    Some(Missing {
        sort,
        of: None,
        name: name.to_owned(),
        there,
        at: start..start.saturating_add(name.len()),
    })
}

/// The filter or the test that `map("name")` or the like applies, where it is written there in quotes.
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

/// The functions of the engine, and the macros that a template makes.
fn functions(engine: &Environment<'_>, source: &str) -> Vec<String> {
    let is_inside = |c: char| c.is_ascii_alphanumeric() || c == '_';
    let made = words_in(source, "macro").filter_map(|at| {
        let name = source.get(at..)?.strip_prefix("macro")?.trim_start();
        let name = name.split(|c| !is_inside(c)).next()?;
        (!name.is_empty()).then(|| name.to_owned())
    });
    let own = engine.globals().map(|(name, _)| name.to_owned());
    made.chain(own).collect()
}
