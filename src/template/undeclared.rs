//! Finds undefined variables without rendering, including those in branches that no rendering has reached.
//!
//! The engine's own analysis also reports variables set inside `{% if %}` and those guarded by `default` or `is defined`.
//! These are excluded generously, so every reported variable fails when it is reached.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use minijinja::Environment;
use minijinja::machinery::Token;

use super::depth;

/// An undefined variable.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Unknown {
    pub name: String,
    /// The byte range of its first use.
    pub at: Range<usize>,
}

/// The variables that `source` requires and that are neither `known` nor built in, in source order. Empty on a syntax error.
pub(crate) fn unknown(engine: &Environment<'_>, source: &str, known: &[&str]) -> Vec<Unknown> {
    // With a `#jinja2:` line, the default delimiters may be plain text.
    let is_plain = super::header::translate(source).is_ok_and(|translated| translated == source);
    if !is_plain || depth::check(source).is_err() {
        return Vec::new();
    }
    let Ok(template) = engine.template_from_str(source) else {
        return Vec::new();
    };
    let undeclared = template.undeclared_variables(false);
    let globals: BTreeSet<&str> = engine.globals().map(|(name, _)| name).collect();
    let words = words(source);
    let exempt = exempt(&words);
    let mut first: BTreeMap<&str, usize> = BTreeMap::new();
    let before = std::iter::once("").chain(words.iter().map(|word| word.text));
    for (word, before) in words.iter().zip(before) {
        if before != "." {
            first.entry(word.text).or_insert(word.start);
        }
    }
    let unknown = undeclared.into_iter().filter(|name| {
        let name = name.as_str();
        !known.contains(&name) && !globals.contains(name) && !exempt.contains(name)
    });
    let mut unknown: Vec<Unknown> = unknown
        .filter_map(|name| {
            let start = *first.get(name.as_str())?;
            let at = start..start.saturating_add(name.len());
            Some(Unknown { name, at })
        })
        .collect();
    unknown.sort_by_key(|unknown| unknown.at.start);
    unknown
}

/// A token inside a tag.
struct Word<'a> {
    text: &'a str,
    start: usize,
}

/// The tokens inside the tags of `source`, with whitespace control removed from block delimiters.
fn words(source: &str) -> Vec<Word<'_>> {
    let words = depth::tokens(source).filter_map(|(token, range)| {
        let start = range.start;
        let text = match token {
            Token::TemplateData(_) => return None,
            Token::BlockStart => "{%",
            Token::BlockEnd => "%}",
            _ => source.get(range)?,
        };
        Some(Word { text, start })
    });
    words.collect()
}

/// The variables that the template defines or treats as optional.
fn exempt<'a>(words: &[Word<'a>]) -> BTreeSet<&'a str> {
    let mut exempt = BTreeSet::new();
    let text = |at: usize| words.get(at).map_or("", |word| word.text);
    for (at, word) in words.iter().enumerate() {
        let next = |by: usize| text(at.saturating_add(by));
        // `(name) | default`
        let after = match word.text {
            ")" => 1,
            _ => (1..).find(|by| next(*by) != ")").unwrap_or(1),
        };
        let next_after = |by: usize| next(after.saturating_add(by));
        let is_optional = match next_after(0) {
            "|" => matches!(next_after(1), "default" | "d"),
            "is" if next_after(1) == "not" => is_test(next_after(2)),
            "is" => is_test(next_after(1)),
            _ => false,
        };
        if is_optional {
            exempt.insert(word.text);
        }
        if word.text == "{%" && matches!(next(1), "set" | "macro" | "import" | "from") {
            let defined = words.iter().skip(at).skip(2).map(|word| word.text);
            exempt.extend(defined.take_while(|text| !matches!(*text, "=" | "%}")));
        }
    }
    exempt
}

fn is_test(word: &str) -> bool {
    matches!(word, "defined" | "undefined")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(source: &str) -> String {
        let engine = crate::template::engine::engine(|_| None);
        let unknown = unknown(&engine, source, &["accounts"]);
        let found = unknown.iter().map(|unknown| {
            assert_eq!(source[unknown.at.clone()], unknown.name);
            format!("{} at {}", unknown.name, unknown.at.start)
        });
        found.collect::<Vec<_>>().join(", ")
    }

    #[test]
    fn defined_and_optional_variables_are_not_reported() {
        let exempt = [
            "{% if accounts %}{% set a = 1 %}{% else %}{%- set a = 2 %}{% endif %}{{ a }}",
            "{% if accounts %}{% set a, b = [1, 2] %}{% endif %}{{ a }}{{ b }}",
            "{% if accounts %}{% set a %}x{% endset %}{% endif %}{{ a }}",
            "{% if accounts %}{% macro a(x) %}{{ x }}{% endmacro %}{% endif %}{{ a(1) }}",
            "{{ a|default(\"\") }}",
            "{{ a | d('x') }}",
            "{{ (a)|default(1) }}",
            "{% if a is defined %}{{ a }}{% endif %}",
            "{% if a is not defined %}x{% elif a is undefined %}y{% endif %}",
            "{{ a if a is defined else 7 }}",
            "{% for a in accounts %}{{ a }}{{ loop.index }}{% endfor %}{{ range(3) }}",
            "{# {{ a }} #}a {{ \"a\" }}",
            "{% raw %}a{% endraw %}",
        ];
        for source in exempt {
            assert_eq!(found(source), "", "{source}");
        }
    }

    #[test]
    fn an_undefined_variable_is_reported_at_its_first_use() {
        assert_eq!(
            found("a {# a #}{{ accounts.a ~ \"a\" }}{{ b ~ a }}"),
            "b at 34, a at 38"
        );
        assert_eq!(
            found("{% if accounts %}{{ a }}{% endif %}{% set b = a %}"),
            "a at 20"
        );
        assert_eq!(found("{{ a.b|default(1) }}"), "a at 3");
        assert_eq!(found("{{ a|upper }} is defined"), "a at 3");
        assert_eq!(found("{{ \"}}\" ~ a }}"), "a at 10");
        assert_eq!(found("{{ a"), "");
    }

    #[test]
    fn strings_comments_and_raw_blocks_are_skipped() {
        let ends = [
            (r#"{{ "\"" ~ a }}"#, "a at 10"),
            (r#"{{ "\\" ~ a ~ "a" }}"#, "a at 10"),
            (r#"{{ '\'}}' ~ a }} a {{ b }}"#, "a at 12, b at 22"),
            (r#"{{ "it's" ~ a }}{{ 'b' }}"#, "a at 12"),
            ("{{ {'a': {}}['a'] ~ a }}", "a at 20"),
            ("{#}{{ a }} #}{{ b }}", "b at 16"),
            ("{#- {{ \"a -#}{%- if a -%}{% endif %}", "a at 20"),
            (
                "{%- raw -%} {{ a }} {% a %}{% \" {%- endraw -%}{{ a }}",
                "a at 49",
            ),
            (
                "{% raw %}{% set a = 1 %}{{ b is defined }}{% endraw %}{{ a }}{{ b }}",
                "a at 57, b at 64",
            ),
            ("{ {a} {{ a }", ""),
            ("é{{ 'é' ~ a }}", "a at 12"),
        ];
        for (source, names) in ends {
            assert_eq!(found(source), names, "{source}");
        }
    }

    /// A quadratic scan would take minutes.
    #[test]
    fn a_large_template_is_scanned_in_one_pass() {
        let many = 40_000;
        let tags = "{{ accounts }}\n".repeat(many);
        assert_eq!(found(&format!("{tags}{{{{ a }}}}")), "a at 600003");
        let names: String = (0..many).map(|n| format!("{{{{ a{n} }}}}\n")).collect();
        assert_eq!(found(&names).split(", ").count(), many);
        let brackets = format!("{{% raw %}}{}{{% endraw %}}", "{% set (".repeat(many));
        assert_eq!(found(&brackets), "");
    }
}
