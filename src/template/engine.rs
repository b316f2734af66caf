//! The template engine: Jinja2 (minijinja), strict about what is undefined, escaping nothing, keeping the last newline.

use minijinja::syntax::SyntaxConfig;
use minijinja::{AutoEscape, Environment, UndefinedBehavior};

use super::formatter::{Names, print};
use super::{guards, limits};

/// The filters that the engine has, for people; it shows them to nobody itself.
pub(super) const FILTERS: [&str; 49] = [
    "abs",
    "attr",
    "batch",
    "bool",
    "capitalize",
    "chain",
    "count",
    "d",
    "default",
    "dictsort",
    "e",
    "escape",
    "first",
    "float",
    "format",
    "groupby",
    "indent",
    "int",
    "items",
    "join",
    "last",
    "length",
    "lines",
    "list",
    "lower",
    "map",
    "max",
    "min",
    "pprint",
    "reject",
    "rejectattr",
    "replace",
    "reverse",
    "round",
    "safe",
    "select",
    "selectattr",
    "slice",
    "sort",
    "split",
    "string",
    "sum",
    "title",
    "tojson",
    "trim",
    "unique",
    "upper",
    "urlencode",
    "zip",
];
/// The tests that it has, for people: those that are words.
pub(super) const TESTS: [&str; 36] = [
    "boolean",
    "defined",
    "divisibleby",
    "endingwith",
    "eq",
    "equalto",
    "escaped",
    "even",
    "false",
    "filter",
    "float",
    "ge",
    "greaterthan",
    "gt",
    "in",
    "int",
    "integer",
    "iterable",
    "le",
    "lessthan",
    "lower",
    "lt",
    "mapping",
    "ne",
    "none",
    "number",
    "odd",
    "safe",
    "sameas",
    "sequence",
    "startingwith",
    "string",
    "test",
    "true",
    "undefined",
    "upper",
];

/// The engine for every template of the operator's, without any.
#[must_use]
pub fn engine(names: Names) -> Environment<'static> {
    let mut engine = Environment::new();
    engine.set_undefined_behavior(UndefinedBehavior::Strict);
    engine.set_auto_escape_callback(|_| AutoEscape::None);
    engine.set_unknown_method_callback(minijinja_contrib::pycompat::unknown_method_callback);
    engine.set_formatter(move |out, state, value| print(out, state, value, names));
    limits::set_budget(&mut engine, 0);
    guards::register(&mut engine);
    let syntax = SyntaxConfig::builder().keep_trailing_newline(true).build();
    if let Ok(syntax) = syntax {
        engine.set_syntax(syntax);
    }
    engine
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What the engine says it has, in the form of `{:?}`.
    fn named(what: &str) -> Vec<String> {
        let said = format!("{:?}", engine(|_| None));
        let (_, rest) = said.split_once(&format!("{what}: [")).unwrap();
        let (names, _) = rest.split_once(']').unwrap();
        let names = names.split('"').skip(1).step_by(2).map(str::to_owned);
        names
            .filter(|name| name.starts_with(|c: char| c.is_ascii_alphabetic()))
            .collect()
    }

    #[test]
    fn the_filters_and_tests_that_are_told_are_those_of_the_engine() {
        assert_eq!(named("filters"), FILTERS);
        assert_eq!(named("tests"), TESTS);
    }
}
