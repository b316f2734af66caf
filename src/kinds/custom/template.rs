//! Renders a custom provider's templates.
//!
//! The engine's rendering errors may quote a password, so grid reports only the error kind, the line and, if it has no
//! string literal, the expression. Syntax errors keep their detail, because parsing has no values.

use minijinja::Environment;
use minijinja::value::Value;
use serde::{Deserialize, Serialize};

use crate::template::blocks::describe_block_error;
use crate::template::engine::engine;
use crate::template::error::TemplateError;
use crate::template::formatter::KeyLister;
use crate::template::formatter::describe_unprintable;
use crate::template::missing::missing;
use crate::template::redact::{type_mismatch, written_expression};
use crate::template::undeclared::{self, Unknown};
use crate::template::{depth, limits};
use crate::types::Secret;

/// All values in these templates are iterable, so their keys need no special listing.
const ITERATED: KeyLister = |_| None;

/// A syntactically valid template that is written inline in the declaration.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Inline(String);

impl TryFrom<String> for Inline {
    type Error = String;
    fn try_from(text: String) -> Result<Self, String> {
        depth::check(&text).map_err(|error| error.to_string())?;
        engine(ITERATED)
            .template_from_str(&text)
            .map(|_| ())
            .map_err(|error| describe_syntax_error(&error))?;
        Ok(Self(text))
    }
}

impl From<Inline> for String {
    fn from(inline: Inline) -> String {
        inline.0
    }
}

impl Inline {
    /// The names that neither the template nor `known` defines.
    pub(super) fn unknown(&self, known: &[&str]) -> Vec<Unknown> {
        unknown(&self.0, known)
    }

    /// Renders the template. Errors refer to `name`, and have a line number only if the template has several lines.
    pub(super) fn render(&self, name: &str, values: Value) -> Result<Secret, TemplateError> {
        render(name, &self.0, values).map_err(|mut error| {
            if self.0.lines().count() < 2 {
                error.line = None;
            }
            error
        })
    }
}

crate::types::inline_schema!(Inline, { "type": "string" });

/// The names that neither the template `source` nor `known` defines.
pub(super) fn unknown(source: &str, known: &[&str]) -> Vec<Unknown> {
    undeclared::unknown(&engine(ITERATED), source, known)
}

/// Renders the template `source`. Errors refer to `name`.
pub(super) fn render(name: &str, source: &str, values: Value) -> Result<Secret, TemplateError> {
    let mut engine = engine(ITERATED);
    let accounts = values.get_attr("accounts").ok().and_then(|list| list.len());
    limits::set_budget(&mut engine, accounts.unwrap_or(0));
    let invalid = |error| {
        limits::exceeded(&engine, name, &error).unwrap_or_else(|| {
            TemplateError::new(name, error.line(), describe_syntax_error(&error))
        })
    };
    let source = &*limits::prepare(name, source).map_err(invalid)?;
    let template = engine
        .template_from_named_str(name, source)
        .map_err(invalid)?;
    limits::render(&template, values.clone())
        .map(Secret::new)
        .map_err(|error| {
            if let Some(exceeded) = limits::exceeded(&engine, name, &error) {
                return exceeded;
            }
            let of = |_: &minijinja::Error| (name.to_owned(), source.to_owned());
            let again = |engine: &Environment<'static>, values: Value| {
                limits::render(&engine.template_from_str(source)?, values)
            };
            let found = missing(&error, &engine, &values, ITERATED, of, again);
            TemplateError::of_missing(found, |_| String::new()).unwrap_or_else(|| {
                // The context always contains passwords.
                let unprintable = describe_unprintable(&error, source, false);
                let why = unprintable.unwrap_or_else(|| describe_render_error(&error, source));
                TemplateError::new(name, error.line(), why)
            })
        })
}

fn describe_syntax_error(error: &minijinja::Error) -> String {
    let detail = error.detail().map(str::to_owned);
    describe_block_error(error)
        .or(detail)
        .unwrap_or_else(|| error.kind().to_string())
}

fn describe_render_error(error: &minijinja::Error, source: &str) -> String {
    match type_mismatch(error).or(written_expression(error, source).as_deref()) {
        Some(more) => format!("{}: {more}", error.kind()),
        None => error.kind().to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PLANTED: &str = "hunter2-hunter2";

    fn why(source: &str) -> String {
        let account = minijinja::context! { username => "prod.billing.1", password => PLANTED };
        let values =
            minijinja::context! { password => PLANTED, accounts => vec![account], number => 7 };
        let error = render("list.j2", source, values).unwrap_err();
        assert!(!format!("{error} {error:?} {error:#?}").contains("hunter"));
        error.to_string()
    }

    #[test]
    fn an_error_names_the_template_and_the_line_and_prints_no_value() {
        let errors = [
            "a\nb {{ accounts[0].nme }}",
            "{{ passwort }}",
            "{{ password|upcase }}",
            "{{ password + 1 }}",
            "{{ password|int }}",
            "{{ password * password }}",
            "{{ password|tojson|float }}",
            "{{ password.upper().nope() }}",
            "{{ password() }}",
            "{{ {password: 1}[password].x }}",
            "{% for a, b, c in accounts %}{% endfor %}",
            "{% for a, b in [password] %}{% endfor %}",
            "{{ number[password] }}",
            "{{ range(password) }}",
            "{{ range(1, 2, password) }}",
            "{{ password|replace }}",
            "{{ accounts|map(password)|list }}",
            "{{ accounts|batch(password) }}",
            "{% include password %}",
            "{{ \"it is \" ~ password ~ nothing }}",
            "{{ password is defind }}",
            "{{ dict(password) }}",
            "{{ namespace(password) }}",
            "{{ password[password] }}",
            "{{ -password }}",
            "{{ 1 in 2 }}",
            "{% if %}",
            "{{ a b }}",
            "{{ 'a",
        ]
        .map(why);
        insta::assert_snapshot!(errors.join("\n"), @"
        list.j2:2: undefined value: `accounts[…]` has no `nme`; available: username, password
        list.j2:1: undefined value: `passwort` is not defined; available: password, accounts, number; did you mean `password`?
        list.j2:1: unknown filter: `upcase` is not defined; available: abs, attr, b64decode, b64encode, basename, batch, bool, capitalize, chain, checksum, combine, comment, count, d, default, dict2items, dictsort, difference, dirname, e, escape, extract, first, flatten, float, format, from_json, from_yaml, groupby, hash, human_readable, human_to_bytes, indent, int, intersect, items, items2dict, join, last, length, lines, list, log, lower, mandatory, map, max, md5, min, normpath, path_join, pow, pprint, product, quote, regex_escape, regex_findall, regex_replace, regex_search, reject, rejectattr, relpath, replace, reverse, root, round, safe, select, selectattr, sha1, slice, sort, split, splitext, string, subelements, sum, symmetric_difference, ternary, title, to_json, to_nice_json, to_nice_yaml, to_uuid, to_yaml, tojson, trim, truncate, type_debug, union, unique, upper, urlencode, urlsplit, wordwrap, zip
        list.j2:1: invalid operation: tried to use + operator on unsupported types string and number
        list.j2:1: invalid operation: int
        list.j2:1: invalid operation
        list.j2:1: invalid operation: float
        list.j2:1: unknown method: .nope()
        list.j2:1: invalid operation: password()
        list.j2:1: undefined value
        list.j2:1: cannot unpack: a, b, c
        list.j2:1: cannot unpack: a, b
        list.j2:1: undefined value: number[password]
        list.j2:1: invalid operation: range(password)
        list.j2:1: invalid operation: range(1, 2, password)
        list.j2:1: missing argument: replace
        list.j2:1: unknown filter: map(password)
        list.j2:1: invalid operation: batch(password)
        list.j2:1: template not found: include password
        list.j2:1: undefined value: `nothing` is not defined; available: password, accounts, number
        list.j2:1: unknown test: `defind` is not defined; did you mean `defined`?
        list.j2:1: invalid operation: dict(password)
        list.j2:1: invalid operation: namespace(password)
        list.j2:1: undefined value: password[password]
        list.j2:1: invalid operation
        list.j2:1: invalid operation
        list.j2:1: unexpected end of block
        list.j2:1: unexpected identifier, expected end of variable block
        list.j2:1: unexpected end of string
        ");
    }

    #[test]
    fn rendering_escapes_no_html_and_keeps_trailing_newline() {
        let said = render(
            "t",
            "{{ a }}<&>{{ b|tojson }}\n",
            minijinja::context! { a => "<&>", b => "\"" },
        );
        assert_eq!(said.unwrap().expose(), "<&><&>\"\\\"\"\n");
    }

    fn assert_limits_change_nothing(source: &str, values: &Value) {
        let mut unlimited = engine(ITERATED);
        unlimited.set_fuel(None);
        let expected = unlimited.render_str(source, values).unwrap();
        let rendered = render("t", source, values.clone()).unwrap();
        assert!(rendered.expose() == expected, "{source:.200}");
    }

    #[test]
    fn a_list_of_50000_accounts_renders_unchanged() {
        // Slow, and `slow!` exists only in the integration tests.
        if std::env::var("GRID_TEST_TIER").is_ok_and(|tier| tier != "all") {
            return;
        }
        let account =
            |n| minijinja::context! { username => format!("prod.s{n}.1"), password => PLANTED };
        let accounts: Value = (0..50_000).map(account).collect();
        assert_limits_change_nothing(
            "{% set ns = namespace(n=0) %}{% for a in accounts|sort(attribute='username') %}{% set ns.n = ns.n + 1 %}\
             {% for table in range(10) %}GRANT t{{ table }} TO {{ a.username|tojson }};\n{% endfor %}{% endfor %}{{ ns.n }}",
            &minijinja::context! { accounts => accounts },
        );
    }

    #[test]
    fn templates_within_the_limits_render_unchanged() {
        let values = minijinja::context! { x => 1 };
        for source in [
            &format!("{{{{ x{} }}}}", " + x".repeat(1000)),
            &format!("{{{{ x{} }}}}", "|abs".repeat(1000)),
            &format!("{{{{ {}x }}}}", "not ".repeat(1000)),
            &format!("{{{{ {}x }}}}", "0 if none else ".repeat(1000)),
            &format!("{{% if 0 %}}{}{{% endif %}}", "{% elif x %}a".repeat(1000)).repeat(2),
            &format!("{{{{ [{}]|sum }}}}", "x + 1, ".repeat(50_000)),
            "{% set n = namespace() %}é \n{%- set n.a = 'é%}' -%} \n{%set n.b=1,2%}\n{{ n|tojson }}\n",
            "{% set n = namespace() %}{% set n.a, n.b = 1, 2 %}{% set n.c %}c{% endset %}{{ n|tojson }}",
            "{% set n = namespace() %}{% set n.a = nothing %}{{ n.a is defined }}",
            "{% set n = namespace() %}{% set n.a = 'a b'|split|reverse %}{% set n.b = n.a|zip(n.a) %}{{ n|tojson }}",
            "{% set n = namespace() %}{% for a in 'abc' %}{% set n.a = loop %}{{ a }}{% endfor %}",
            "{% raw %}{% set n.a = 1 %}{% endraw %}{{ '{% set n.a = 1 %}' }}{# {% set n.a = 1 %} #}",
        ] {
            assert_limits_change_nothing(source, &values);
        }
    }

    #[test]
    fn an_error_after_a_namespace_assignment_points_into_the_source_as_written() {
        let source = "{% set n = namespace() %}{% set n.a = 1 %}\n{{ typo }}";
        let error = render("t", source, minijinja::context! { x => 1 }).unwrap_err();
        assert_eq!(error.line, Some(2));
        assert_eq!(&source[error.missing.unwrap().at], "typo");
    }

    #[test]
    fn inline_template_syntax_is_validated() {
        assert!(Inline::try_from("{{ host }}:{{ port }}".to_owned()).is_ok());
        insta::assert_snapshot!(Inline::try_from("{{ host }".to_owned()).unwrap_err(), @"unexpected `}`, expected end of variable block");
    }
}
