//! Engine configuration: undefined values are errors, nothing is escaped, and the trailing newline is kept.

use std::sync::LazyLock;

use minijinja::syntax::SyntaxConfig;
use minijinja::{AutoEscape, Environment, UndefinedBehavior};

use super::formatter::{KeyLister, print};
use super::registry::Registry;
use super::{builtins, explain, filters, guards, limits};

/// Built once, because a custom provider needs an engine for each account.
static BASE: LazyLock<Registry> = LazyLock::new(base);

fn base() -> Registry {
    let mut engine = Environment::new();
    engine.set_undefined_behavior(UndefinedBehavior::Strict);
    engine.set_auto_escape_callback(|_| AutoEscape::None);
    engine.set_unknown_method_callback(explain::python_method);
    limits::set_budget(&mut engine, 0);
    guards::register(&mut engine);
    let syntax = SyntaxConfig::builder().keep_trailing_newline(true).build();
    if let Ok(syntax) = syntax {
        engine.set_syntax(syntax);
    }
    let mut registry = Registry::new(engine);
    builtins::register(&mut registry);
    filters::register(&mut registry);
    registry
}

/// A configured engine with no templates loaded.
pub fn engine(names: KeyLister) -> Environment<'static> {
    let mut engine = BASE.engine.clone();
    engine.set_formatter(move |out, state, value| print(out, state, value, names));
    engine
}

pub(super) fn filter_names() -> Vec<String> {
    BASE.filters.iter().map(|&name| name.to_owned()).collect()
}

/// Without operators such as `==`.
pub(super) fn test_names() -> Vec<String> {
    let names = BASE.tests.iter().map(|&name| name.to_owned());
    names
        .filter(|name| name.starts_with(char::is_alphabetic))
        .collect()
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
        assert_eq!(registered("filters"), filter_names());
        assert_eq!(registered("tests"), test_names());
    }
}
