//! Refuses undefined values where the engine would turn them into `null`, `false` or an empty string.
//!
//! As in Jinja2, a list or map may hold an undefined value, so that `[a, b] | select("defined")` works. The error is raised
//! when the value is used.

use minijinja::value::ValueKind;
use minijinja::{Error, ErrorKind, State, Value};

use super::limits::{BYTES_PER_STEP, Limit, MAX_VALUE_DEPTH};

const ITEMS_PER_STEP: usize = 4;

/// The undefined values that a filter or test accepts.
#[derive(Debug, Clone, Copy)]
pub(super) enum Undefined {
    /// None, at any depth.
    Refused,
    /// Those inside a list or map, which is passed on without being read.
    Nested,
    Allowed,
    /// None in the items, or in their `attribute` if one is given by name or at this position.
    ByAttribute(Option<usize>),
    /// For `select` and its relatives, which read an item's truth if they get no test. Holds the position of the test.
    Selected(usize),
    /// For `in`, which reads only the keys of a map.
    Searched,
}

impl Undefined {
    /// Checks the arguments of a call. The first is the value that is filtered or tested.
    pub(super) fn check(self, state: &State<'_, '_>, arguments: &[Value]) -> Result<(), Error> {
        if matches!(self, Self::Allowed) {
            return Ok(());
        }
        for argument in arguments {
            defined(state, argument)?;
            if argument.is_kwargs() {
                for key in argument.try_iter()? {
                    defined(state, &argument.get_item(&key)?)?;
                }
            }
        }
        let Some(input) = arguments.first() else {
            return Ok(());
        };
        let positional = |at: usize| arguments.get(at).filter(|value| !value.is_kwargs());
        let named = |name: &str| {
            let named = arguments.last().filter(|value| value.is_kwargs())?;
            named.get_attr(name).ok().filter(|v| !v.is_undefined())
        };
        match self {
            Self::Allowed | Self::Nested => Ok(()),
            Self::Refused => arguments.iter().try_for_each(|v| fully_defined(state, v)),
            Self::Searched => arguments.iter().try_for_each(|v| searchable(state, v)),
            Self::Selected(test) if positional(test).is_some() => Ok(()),
            Self::Selected(_) => attributes(state, input, positional(1), defined),
            Self::ByAttribute(_) if named("default").is_some() => Ok(()),
            Self::ByAttribute(at) => {
                let attribute = at.and_then(positional).cloned().or(named("attribute"));
                attributes(state, input, attribute.as_ref(), fully_defined)
            }
        }
    }
}

/// Refuses an undefined value. The result of `a if false` is accepted, as everywhere in Jinja2.
pub(super) fn defined(state: &State<'_, '_>, value: &Value) -> Result<(), Error> {
    if value.is_undefined() {
        // The engine's own check tells the two apart, and records the expression that was undefined.
        minijinja::filters::bool(state, value).map(drop)
    } else {
        Ok(())
    }
}

/// Refuses a value that is or contains an undefined one.
pub(super) fn fully_defined(state: &State<'_, '_>, value: &Value) -> Result<(), Error> {
    walk(state, value, 0)
}

/// Like [`fully_defined`], but accepts every map, so that `name in mesh.nodes` takes constant time.
pub(super) fn searchable(state: &State<'_, '_>, value: &Value) -> Result<(), Error> {
    match value.kind() {
        ValueKind::Map => Ok(()),
        _ => fully_defined(state, value),
    }
}

/// Charges for the expanded size, since a list can repeat an item millions of times without using memory.
fn walk(state: &State<'_, '_>, value: &Value, depth: usize) -> Result<(), Error> {
    let Some(object) = value.as_object() else {
        if depth > 0
            && let Some(text) = value.as_str()
        {
            state.consume_fuel((text.len() / BYTES_PER_STEP) as u64)?;
        }
        return defined(state, value);
    };
    if depth > MAX_VALUE_DEPTH {
        return Err(Limit::ValueDepth.into());
    }
    charge_items(state, value)?;
    let is_map = value.kind() == ValueKind::Map;
    for item in object.try_iter().into_iter().flatten() {
        walk(state, &item, depth + 1)?;
        if is_map && let Some(entry) = object.get_value(&item) {
            walk(state, &entry, depth + 1)?;
        }
    }
    Ok(())
}

fn charge_items(state: &State<'_, '_>, value: &Value) -> Result<(), Error> {
    state.consume_fuel(value.len().unwrap_or(1).div_ceil(ITEMS_PER_STEP) as u64)
}

/// Checks each item, or the comma-separated `paths` in it.
fn attributes(
    state: &State<'_, '_>,
    items: &Value,
    paths: Option<&Value>,
    check: fn(&State<'_, '_>, &Value) -> Result<(), Error>,
) -> Result<(), Error> {
    let Some(object) = items.as_object() else {
        return Ok(());
    };
    charge_items(state, items)?;
    let paths = paths.and_then(Value::as_str);
    for item in object.try_iter().into_iter().flatten() {
        let Some(paths) = paths else {
            check(state, &item)?;
            continue;
        };
        for path in paths.split(',').map(str::trim).filter(|p| !p.is_empty()) {
            let mut value = item.clone();
            for part in path.split('.') {
                defined(state, &value)?;
                value = match part.parse() {
                    Ok(index) => value.get_item_by_index(index),
                    Err(_) => value.get_attr(part),
                }
                .map_err(|_| ErrorKind::UndefinedError)?;
            }
            check(state, &value)?;
        }
    }
    Ok(())
}
