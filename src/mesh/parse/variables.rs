//! Parses `[vars]`, `[tags.NAME.vars]` and `[nodes.NAME.vars]`.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Number, Value};
use toml::de::DeValue;

use super::input::{Input, parse_name};
use super::items::Items;
use super::machine::Machines;
use super::raw;
use super::reader::read;
use super::source::Sources;
use crate::mesh::diagnostics::span::{Problem, Span};
use crate::mesh::model::variables::{Values, Variables};
use crate::types::{NodeName, Tag};

pub(crate) fn read_all(
    items: &Items<'_>,
    machines: &Machines,
    sources: &Sources,
    problems: &mut Vec<Problem>,
) -> Variables {
    let global = items.vars.iter().map(|(name, input)| (*name, *input));
    let mut variables = Variables {
        global: values(global, problems),
        ..Variables::default()
    };
    if let Some(vars) = items.defaults.and_then(|table| child(table, "vars")) {
        problems.push(Problem::new(
            vars.key,
            "`[defaults]` cannot have `vars`",
            "declare variables for all machines in `[vars]`",
        ));
    }
    for (name, input) in &items.tags {
        let tag = parse_name(name, *input, Tag::new, problems);
        match input.table("a tag") {
            Ok(table) => _ = read::<raw::TagSettings>(table, problems),
            Err(problem) => problems.push(problem),
        }
        variables.tags.extend(tag.zip(vars_of(*input, problems)));
    }
    for (name, input) in &items.nodes {
        if let Some(values) = vars_of(*input, problems)
            && let Ok(name) = NodeName::new(name)
        {
            variables.nodes.insert(name, values);
        }
    }
    report_conflicts(&variables, items, machines, sources, problems);
    variables
}

fn child<'a>(table: Input<'a>, key: &str) -> Option<Input<'a>> {
    table.table("").ok()?.get(key)
}

fn vars_of(parent: Input<'_>, problems: &mut Vec<Problem>) -> Option<Values> {
    let table = child(parent, "vars")?.table("`vars`");
    let table = table.map_err(|problem| problems.push(problem)).ok()?;
    Some(values(table.entries(), problems))
}

fn values<'a>(
    entries: impl Iterator<Item = (&'a str, Input<'a>)>,
    problems: &mut Vec<Problem>,
) -> Values {
    entries
        .map(|(name, input)| (name.to_owned(), value(input, problems)))
        .collect()
}

/// Converts a TOML value. Dates become strings. The parser limits the depth of the recursion.
fn value(input: Input<'_>, problems: &mut Vec<Problem>) -> Value {
    let converted = match input.value.get_ref() {
        DeValue::String(text) => Some(Value::from(text.as_ref())),
        DeValue::Boolean(flag) => Some(Value::from(*flag)),
        DeValue::Datetime(date) => Some(Value::from(date.to_string())),
        DeValue::Integer(number) => i64::from_str_radix(number.as_str(), number.radix())
            .ok()
            .map(Value::from),
        DeValue::Float(number) => {
            let number = number.as_str().parse().ok();
            number.and_then(Number::from_f64).map(Value::from)
        }
        DeValue::Array(items) => {
            let items = items.iter().map(|item| Input::element(input.file, item));
            Some(items.map(|item| value(item, problems)).collect())
        }
        DeValue::Table(_) => {
            let table = input.table("").ok();
            table.map(|table| {
                values(table.entries(), problems)
                    .into_iter()
                    .collect::<Value>()
            })
        }
    };
    converted.unwrap_or_else(|| {
        problems.push(Problem::new(
            input.span(),
            "a number must be finite and fit in 64 bits",
            "put the value in quotes",
        ));
        Value::Null
    })
}

/// Tags have no order, so two tags of a machine may disagree only on a variable that the machine sets itself.
fn report_conflicts(
    variables: &Variables,
    items: &Items<'_>,
    machines: &Machines,
    sources: &Sources,
    problems: &mut Vec<Problem>,
) {
    let span = |tag: &Tag, name: &str| {
        let table = items.tags.get(tag.as_str());
        let variable = table.and_then(|table| child(child(*table, "vars")?, name));
        variable.map_or(Span::new(0, 0..0), |variable| variable.key)
    };
    let mut reported = BTreeSet::new();
    for (machine, node) in &machines.nodes {
        let own = variables.nodes.get(machine);
        let mut seen = BTreeMap::new();
        for tag in &node.tags {
            for (name, value) in variables.tags.get(tag).into_iter().flatten() {
                let (other, other_value) = *seen.entry(name).or_insert((tag, value));
                if other_value != value
                    && !own.is_some_and(|own| own.contains_key(name))
                    && reported.insert((other, tag, name))
                {
                    problems.push(Problem::new(
                        span(tag, name),
                        format!("the tags @{other} and @{tag} of {machine} disagree on the variable `{name}`"),
                        format!(
                            "use the same value as at {}, or set `{name}` in `[nodes.{machine}.vars]`",
                            sources.reference(span(other, name))
                        ),
                    ));
                }
            }
        }
    }
}
