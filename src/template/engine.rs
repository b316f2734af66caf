//! Engine configuration: undefined values are errors, nothing is escaped, and the trailing newline is kept.

use minijinja::syntax::SyntaxConfig;
use minijinja::{AutoEscape, Environment, UndefinedBehavior};

use super::formatter::{KeyLister, print};
use super::{explain, filters, guards, limits};

/// The built-in filters, for suggestions; minijinja has no API to list them.
pub(super) const FILTERS: [&str; 57] = [
    "abs",
    "attr",
    "b64decode",
    "b64encode",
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
    "quote",
    "regex_replace",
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
    "to_json",
    "to_yaml",
    "tojson",
    "trim",
    "truncate",
    "unique",
    "upper",
    "urlencode",
    "wordwrap",
    "zip",
];
/// The built-in tests, without operators such as `==`.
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

/// A configured engine with no templates loaded.
#[must_use]
pub fn engine(names: KeyLister) -> Environment<'static> {
    let mut engine = Environment::new();
    engine.set_undefined_behavior(UndefinedBehavior::Strict);
    engine.set_auto_escape_callback(|_| AutoEscape::None);
    engine.set_unknown_method_callback(explain::python_method);
    engine.set_formatter(move |out, state, value| print(out, state, value, names));
    limits::set_budget(&mut engine, 0);
    guards::register(&mut engine);
    filters::register(&mut engine);
    let syntax = SyntaxConfig::builder().keep_trailing_newline(true).build();
    if let Ok(syntax) = syntax {
        engine.set_syntax(syntax);
    }
    engine
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The names in one field of the engine's debug output.
    fn registered(field: &str) -> Vec<String> {
        let debug = format!("{:?}", engine(|_| None));
        let (_, rest) = debug.split_once(&format!("{field}: [")).unwrap();
        let (names, _) = rest.split_once(']').unwrap();
        let names = names.split('"').skip(1).step_by(2).map(str::to_owned);
        names
            .filter(|name| name.starts_with(|c: char| c.is_ascii_alphabetic()))
            .collect()
    }

    #[test]
    fn suggested_filters_and_tests_match_the_engine() {
        assert_eq!(registered("filters"), FILTERS);
        assert_eq!(registered("tests"), TESTS);
    }
}
