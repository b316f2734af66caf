//! Errors for machines, services and secrets that are not written as named tables like `[nodes.atlas]`.

use std::cell::LazyCell;
use std::collections::{BTreeMap, HashMap};

use schemars::JsonSchema;
use toml::de::DeValue;

use super::input::{Input, Table};
use super::raw;
use super::raw::schema::keys_of;
use super::source::MAX_ERRORS;
use crate::mesh::diagnostics::span::{Problem, Span};
use crate::types::nearest;

/// A section whose entries are declared as `[section.NAME]`.
pub(crate) struct Section {
    subject: &'static str,
    section: &'static str,
    /// The keys that an entry accepts. Computed only to report an error.
    keys: LazyCell<Vec<String>>,
}

impl Section {
    pub fn machines() -> Self {
        Self {
            subject: "a machine",
            section: "nodes",
            keys: LazyCell::new(keys_of::<raw::Node>),
        }
    }

    pub fn services() -> Self {
        Self {
            subject: "a service",
            section: "services",
            keys: LazyCell::new(keys_of::<raw::Service>),
        }
    }

    pub fn secrets() -> Self {
        Self {
            subject: "a secret",
            section: "secrets",
            keys: LazyCell::new(keys_of::<raw::Secret>),
        }
    }

    /// The table of one entry, or a problem that shows the correct syntax.
    pub fn table<'a>(&self, input: Input<'a>) -> Result<Table<'a>, Problem> {
        input.table(self.subject).map_err(|problem| Problem {
            help: Some(self.syntax_hint(input)),
            ..problem
        })
    }

    fn syntax_hint(&self, input: Input<'_>) -> String {
        let (section, name) = (self.section, input.name);
        let is_key = name == "name" || self.keys.iter().any(|key| key == name);
        if is_list_of_tables(input) {
            format!("write `[{section}.{name}]`, with single brackets")
        } else if is_key {
            format!("put the keys below a `[{section}.NAME]` header")
        } else if section == "secrets" {
            // The value is probably the secret itself.
            format!(
                "give the secret's source with `file`, `command` or `env`, like `{name} = {{ file = \
                 \"secrets/{name}.age\" }}`"
            )
        } else {
            format!("write `[{section}.{name}]` with its keys below")
        }
    }
}

fn is_list_of_tables(input: Input<'_>) -> bool {
    let DeValue::Array(items) = input.value.get_ref() else {
        return false;
    };
    let mut items = items.iter();
    items.any(|item| matches!(item.get_ref(), DeValue::Table(_)))
}

/// The problem to report if `header` declares a section as an array of tables, like `[[nodes]]`.
pub(crate) fn array_header_problem(header: &str, span: Span) -> Option<Problem> {
    let key = header.trim().strip_prefix("[[")?.split(']').next()?.trim();
    let subject = match key {
        "nodes" => "a machine",
        "secrets" => "a secret",
        "services" => "a service",
        _ => return None,
    };
    Some(Problem::new(
        span,
        format!("`{key}` must be a table"),
        format!("write {subject} as `[{key}.NAME]`"),
    ))
}

/// Rewords the unknown-key problems in `found` that come from a dotted name: TOML reads `[nodes.atlas.example.com]` as
/// nested tables. `hint` receives the first part of the name and the full name.
pub(crate) fn explain_dotted_names<T: JsonSchema>(
    tables: &BTreeMap<&str, Input<'_>>,
    found: &mut [Problem],
    subject: &str,
    hint: impl Fn(&str, &str) -> String,
) {
    if found.is_empty() {
        return;
    }
    let known = keys_of::<T>();
    let mut found: HashMap<Span, &mut Problem> = found
        .iter_mut()
        .take(MAX_ERRORS)
        .map(|problem| (problem.span, problem))
        .collect();
    for (name, input) in tables {
        let Ok(table) = input.table(subject) else {
            continue;
        };
        for (key, child) in table.entries() {
            if let Some(problem) = found.get_mut(&child.key)
                && let Some(rest) = rest_of_name(child, &known)
            {
                problem.message =
                    format!("unknown key `{key}`: {subject} name cannot contain dots");
                problem.help = Some(hint(name, &format!("{name}.{rest}")));
            }
        }
    }
}

/// Rebuilds the part of a name after its first dot, from nested tables whose innermost has only `known` keys.
fn rest_of_name(input: Input<'_>, known: &[String]) -> Option<String> {
    let is_known = |key: &str| known.iter().any(|known| known == key);
    let mut name = input.name.to_owned();
    let mut table = input.table("").ok()?;
    if nearest(input.name, known.iter().map(String::as_str)).is_some() {
        return None; // A known key, possibly misspelled.
    }
    while let Some((key, child)) = table.entries().find(|(key, _)| !is_known(key)) {
        table = child.table("").ok()?;
        name = format!("{name}.{key}");
    }
    Some(name)
}
